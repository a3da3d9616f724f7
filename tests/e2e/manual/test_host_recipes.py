"""Follows the recipes "Hosts with public addresses" and "Patch and reboot"."""

import os
import subprocess
import unittest
from pathlib import Path

from harness import BUILD_DIR, TOP, wait_for
from host_shutdown import EXEC_STOP
from manual_sections import read_sections
from network_harness import NetworkCase

# Test hosts have no systemd. wg-quick uses wireguard-go if the kernel has no WireGuard.
SYSTEMCTL = """exec >/var/log/wg-quick 2>&1
[ "$1" != reload-or-restart ] || wg-quick up wg0 || bash -c 'wg syncconf wg0 <(wg-quick strip wg0)'"""


class RecipeCase(NetworkCase):
    def install(self, host, name, script):
        path = self.c.bed.root(host) / "var/usr-local/bin" / name
        path.write_text(f"#!/bin/sh\n{script}\n")
        path.chmod(0o755)

    def start_blocks(self, page, heading, without=""):
        script = "".join(text for language, text in read_sections(f"docs/{page}")[heading] if language == "sh")
        script = script.replace(without, "")
        for host in 1, 2, 3:
            script = script.replace(f"203.0.113.1{host}", self.c.bed.addr(host))
        self.output = Path(self.c.directory, "output")
        with self.output.open("w") as output:
            return subprocess.Popen(["sh", "-c", script], cwd=self.c.directory, stdin=subprocess.DEVNULL,
                                    stdout=output, stderr=output,
                                    env={**self.c.environment(), "PATH": f"{BUILD_DIR}:{os.environ['PATH']}"})

    def deploy_site(self, ingress_hosts):
        self.c.append("cluster.yaml", f"ingress: {{hosts: {ingress_hosts}}}\n")
        self.c.web(place="{group: all, count: 1}", more="user: auto\nroute: {host: shop.test}\n")
        self.c.release("web", "1")
        self.c.run("apply", "--yes", "--set", "web=1")

    def fetch(self, host):
        return subprocess.run(["curl", "-sfm", "30", "--noproxy", "*", "-H", "Host: shop.test", self.c.bed.addr(host)],
                              capture_output=True, text=True).stdout


class PublicAddressesTest(RecipeCase):
    def follow(self, heading, without="", check=0):
        self.assertEqual(self.start_blocks("networks.md", heading, without).wait(300), check,
                         self.output.read_text())

    def test_hosts_come_and_go_and_the_others_stay_connected(self):
        c = self.cluster(3, containers=True)
        third = "\nhost3 203.0.113.13 10.99.0.3"
        for host in 1, 2, 3:
            self.install(host, "systemctl", SYSTEMCTL)
        self.follow("Connect the hosts", without=third)
        self.follow("Connect the hosts")
        self.assertIn("SSH", self.greeting(1, 22, "10.99.0.3"))
        c.bed.shutdown(3)
        for without, check in ("", 1), (third, 0):
            self.follow("Connect the hosts", without, check)
            self.assertIn("SSH", self.greeting(1, 22, "10.99.0.2"))
            self.assertEqual("10.99.0.3" in c.bed.exec(1, "wg show wg0 allowed-ips").stdout, not without)

    def test_only_ssh_the_tunnel_and_the_ingress_stay_open(self):
        c = self.cluster(3, containers=True)  # for /dev/net/tun
        self.server(1)
        self.client(2)
        self.deploy_site("[host1, host2]")
        web = c.endpoints("web")[0]  # it listens on all addresses
        for host in 1, 2, 3:
            self.install(host, "systemctl", SYSTEMCTL)
            self.advertise(host, f"10.99.0.{host}")
        for heading in ("Connect the hosts", "Connect the hosts", "Publish the private addresses",
                        "Close the public ports"):
            self.follow(heading)

        self.assertEqual(self.greeting(2, self.link_port()), "host1 10.99.0.2")
        for host in 1, 2:
            self.assertIn('"version": "1"', self.fetch(host))
        self.assertIsNone(self.greeting(0, 5432, c.bed.addr(1), timeout=1))
        with c.bed.tcp_socket(int(web["host"][-1]) % 3 + 1) as connection:
            connection.settimeout(1)
            self.assertRaises(TimeoutError, connection.connect, (web["address"], web["ports"]["main"]))
        self.assertEqual(c.json("status", "--strict")["problems"], [])


class PatchAndRebootTest(RecipeCase):
    def test_hosts_reboot_in_turn_and_no_data_is_copied(self):
        c = self.cluster(3)
        os.symlink(f"{TOP}/playbooks", f"{c.directory}/playbooks")
        self.server(1, stateful=True, place={"group": "all", "count": 1})
        self.client(2)
        self.deploy_site("[host1, host2]")
        c.run("stop", "app", "--yes")
        c.run("serve", "--install")
        for host in 1, 2, 3:
            self.install(host, "apt-get", 'echo "$*" >>/var/log/apt')
            self.install(host, "systemd-run", "touch /var/reboot")

        play = self.start_blocks("playbooks.md", "Patch and reboot")
        self.addCleanup(play.kill)
        for host in 1, 2, 3:
            wait_for(lambda: play.poll() is not None or self.output.read_text().count("the host has booted") >= host
                     and (c.bed.root(host) / "var/reboot").exists(), 180, "the reboot")
            self.assertIsNone(play.poll(), self.output.read_text())
            self.assertIn("upgrade", (c.bed.root(host) / "var/log/apt").read_text())
            c.bed.exec(host, "sh", "-ec", EXEC_STOP)
            c.bed.kill(host)
            self.assertIn('"version": "1"', self.fetch(2 if host == 1 else 1))
            self.assertTrue(c.json("registry", "status", check=4)["quorum"])
            c.bed.boot(host)
        self.assertEqual(play.wait(180), 0, self.output.read_text())
        self.assertEqual([os.path.exists(c.root_path(host, "services/db/instances"))
                          for host in (1, 2, 3)].count(True), 1)
        self.assertEqual({name for name, one in c.instances().items() if one["state"] != "ready"}, {"app/0"})

        (c.bed.root(1) / "var/reboot").unlink()
        c.bed.kill(3)
        c.run("play", f"{TOP}/playbooks/patch-and-reboot.yaml", "--yes", check=4)
        self.assertFalse((c.bed.root(1) / "var/reboot").exists())


if __name__ == "__main__":
    unittest.main()
