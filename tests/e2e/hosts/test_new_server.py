"""A new server's package manager, addresses and updates. Each test needs its own cluster."""

import json
import unittest
from pathlib import Path

from harness import wait_for
from ingress_case import SHOP, IngressCase
from ingress_harness import ECHO, fetch_plain

IPV6 = "2001:db8::2"


class NewServer(IngressCase):
    HOSTS = 1

    def assert_serves(self):
        self.assertEqual(fetch_plain(self.addresses[0], SHOP).status, 200)

    def script(self, name, text):
        path = self.c.bed.live_root(1) / "usr/local/sbin" / name
        path.write_text(f"#!/bin/sh\n{text}\n")
        path.chmod(0o755)

    def hide(self, *programs):
        """Test hosts have a read-only /usr, so their package managers only uncover programs."""
        for program in programs:
            self.c.bed.exec(1, f"[ ! -e {program} ] || mount --bind /dev/null {program}")


class Apt(NewServer):
    def test_locks_and_a_dead_source(self):
        self.ingress()
        self.hide("/usr/sbin/haproxy")
        self.script("apt-get", """echo >>/run/calls
            case "$(wc -l </run/calls) $*" in
            [13]*) echo 'E: Could not get lock /var/lib/apt/lists/lock'; exit 100 ;;
            2*update) echo 'E: The repository does not have a Release file.'; exit 100 ;;
            4*--no-install-recommends*haproxy) umount /usr/sbin/haproxy ;;
            esac""")
        self.c.run("bootstrap", "--install-packages")
        self.c.bed.exec(1, "haproxy -v")


class Dnf(NewServer):
    def test_crun_replaces_runc_and_restic_needs_epel(self):
        self.hide("/usr/bin/apt-get", "/usr/sbin/runc", "/usr/bin/runc", "/usr/bin/crun", "/usr/bin/restic")
        self.script("dnf", 'case "$*" in *" crun") cp /bin/true /usr/local/bin/crun ;; *) exit 1 ;; esac')
        manifest = {"service": "db", "image": True, "place": {"hosts": ["host1"]}}
        self.c.manifest("db", json.dumps(manifest))
        self.c.run("bootstrap", "--install-packages")
        self.c.append("cluster.yaml", "backups: {repository: /srv/backups, env: {RESTIC_PASSWORD_FILE: /srv/key}}\n")
        self.c.manifest("db", json.dumps({**manifest, "stateful": True, "volumes": {"data": "/data"},
                                          "backup": {"schedule": "@daily"}}))
        self.assertIn("restic comes from EPEL", self.c.run("bootstrap", "--install-packages", check=2).stderr)


class DualStackCase(NewServer):
    def reach_by_ipv6(self, address="dual", more=""):
        """This machine has no IPv6 route to the host, so the last hop starts there."""
        Path(self.c.directory, ".ssh").mkdir(exist_ok=True)
        self.c.write("../.ssh/config", f"Host dual\n HostName {IPV6}\n")
        self.c.write("cluster.yaml", self.cluster_file.replace(
            f"address: {self.addresses[0]}",
            f"address: '{address}', ssh: {{port: 2222, proxy_jump: deploy@{self.addresses[0]}}}{more}")
            + "ingress: {hosts: all}\n")

    def recorded(self):
        """After the installer has run, as it does at an upgrade."""
        if self.c.shim_pids(1):
            self.c.kill_shim(1)
        return self.c.json("--accept-new", "bootstrap")["hosts"][0]["advertise"]

    def add_ipv6(self):
        self.c.bed.exec(1, f"sysctl -w net.ipv6.conf.all.disable_ipv6=0 && ip address add {IPV6}/64 dev eth0 nodad && "
                           f"/usr/sbin/sshd -o 'ListenAddress=[{IPV6}]:2222' -o PidFile=none")


class KnownDualStack(DualStackCase):
    def test_a_known_host_publishes_an_ipv6_literal(self):
        self.add_ipv6()
        self.assertEqual(self.recorded(), self.addresses[0])
        self.reach_by_ipv6(IPV6)
        self.recorded()
        self.c.manifest("job", json.dumps({"service": "job", "place": {"hosts": ["host1"]}, "run": ["/bin/sleep", "1d"],
                                           "env": {"OWN": "{{host.address}}"}, "upgrade": {"observe": "0s"}}))
        self.c.release("job", "1", {"bin/echo": ECHO})
        self.c.run("deploy", "job", "1")
        self.assertEqual(self.c.run("run", "job", "--", "/usr/bin/printenv", "OWN").stdout.strip(), IPV6)


class DualStack(DualStackCase):
    def test_a_new_host_takes_ipv4_and_a_known_one_keeps_its_address(self):
        self.add_ipv6()
        self.reach_by_ipv6(IPV6)
        self.assertEqual(self.recorded(), self.addresses[0])
        self.assertEqual(self.recorded(), self.addresses[0], "after an upgrade")
        self.service("web", {"host": SHOP})
        self.c.run("apply", "--set", "web=1")
        self.assert_serves()

        self.reach_by_ipv6(more=f", advertise: '{IPV6}'")
        self.assertEqual(self.recorded(), IPV6)
        self.reach_by_ipv6()
        self.assertEqual(self.recorded(), IPV6)
        self.ingress()
        self.assertEqual(self.recorded(), self.addresses[0])


class UnreachableRoute(NewServer):
    HOSTS = 2

    def test_a_first_deploy_and_a_move_fail(self):
        self.ingress(["host1"])
        self.c.run("apply")
        self.service("web", {"host": SHOP}, place={"hosts": ["host2"]})
        self.c.release("web", "local", {"bin/echo": ECHO.replace('(""', '("127.0.0.1"')})
        self.c.bed.cut(1, 2)
        for version, cause in ("local", "accepts no connection"), ("1", "the ingress on host1 cannot reach"):
            output = self.c.run("deploy", "web", version, check=3).stdout
            self.assertIn(cause, output)
            self.assertNotIn(f"://{SHOP}", output)
        self.c.bed.heal(1)
        self.c.run("deploy", "web", "1")
        self.assert_serves()

        self.service("web", {"host": SHOP})
        self.c.run("apply")
        self.c.run("migrate", "web/0", "--to", "host1")
        self.c.bed.cut(1, 2)
        self.assertIn("cannot reach", self.c.run("migrate", "web/0", "--to", "host2", check=3).stdout)
        self.assert_serves()


class UpdatedProxy(NewServer):
    def update(self, program):
        self.c.bed.exec(1, f"cd /usr/local/sbin && cp {program} new && mv new haproxy")

    def test_it_is_reloaded_once_the_new_program_works(self):
        self.update("/usr/sbin/haproxy")
        self.ingress()
        self.service("web", {"host": SHOP})
        self.c.run("apply", "--set", "web=1")
        [pid] = self.pids("clusterctl-ingress").values()
        self.update("/bin/false")
        wait_for(lambda: "the old one runs on" in self.c.run("events").stdout, what="the failed check")
        self.assert_serves()
        self.update("/usr/sbin/haproxy")
        wait_for(lambda: "deleted" not in self.c.bed.exec(1, f"readlink /proc/{pid}/exe").stdout, 120, "the reload")
        self.assert_serves()


if __name__ == "__main__":
    unittest.main()
