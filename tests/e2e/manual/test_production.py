"""From a first try without root to a shim that runs as root."""

import re
import unittest
from pathlib import Path

from harness import TOP, wait_for
from ingress_harness import fetch_plain
from network_harness import NetworkCase
from recipe_steps import paste


class RootShimTest(NetworkCase):
    def rootless(self, hosts):
        c = self.cluster(hosts)
        c.edit("../cluster", "become: sudo", "become: none")
        c.edit("../cluster", "/opt/clusterctl", "~/.clusterctl")
        self.server(1, stateful=True)
        self.client(hosts, run=["sh", "-c", "echo runs as $(id -un); exec sleep 9999"])
        for service in "db", "app":
            c.edit(service, '"user": "auto", ', "")
            c.run("deploy", service)
        return c

    def change_to_root(self):
        self.c.edit("../cluster", "become: none", "become: sudo")
        self.assertIn("would run as root", self.c.run("bootstrap", "--dry-run").stdout)
        page = Path(TOP, "docs/hosts.md").read_text().partition("### Changing to a root shim")[2]
        self.assertIn("now runs as root", paste(self.c, re.search(r"```sh\n(.*?)```", page, re.S)[1]))

    def crontab(self):
        return self.c.bed.exec(1, "crontab -u deploy -l", check=False).stdout

    def pids(self):
        instances = self.c.instances(check=None)
        return instances["db/0"]["pid"], instances["app/0"]["pid"]

    def test_services_keep_their_processes_links_logs_and_data(self):
        c = self.rootless(1)
        c.run("run", "db", "--", "sh", "-c", "umask 77; echo orders >rows")
        c.bed.exec(1, "chmod 700 /home/deploy")
        pids = self.pids()
        self.change_to_root()
        self.assertEqual((self.pids(), self.crontab()), (pids, ""))
        self.assertIn("db runs as deploy: add `user: deploy`", c.run("plan", check=77).stderr)
        for service in "db", "app":
            c.edit(service, '"release"', '"user": "deploy", "release"')
        self.assertTrue(c.json("plan")["empty"])
        self.assertIn("has no release", c.run("verify", "-v").stdout)

        c.bed.exec(1, f"kill -9 {pids[1]}")
        wait_for(lambda: c.run("logs", "app").stdout.count("runs as deploy") == 2, what="the restart")
        c.edit("db", '"user": "deploy"', '"user": "auto"')
        c.edit("db", "5432", "5433")
        c.run("deploy", "db")
        self.assertEqual(c.run("run", "db", "--", "cat", "rows").stdout, "orders\n")
        self.assertIn("host1", self.greeting(1, self.link_port()))
        c.run("rollback", "db")
        self.assertEqual(c.run("run", "--inside", "db", "--", "cat", "rows").stdout, "orders\n")

    def test_with_masters_a_proxy_and_a_reboot(self):
        c = self.rootless(3)
        c.bed.exec(2, "sysctl", "net.ipv4.ip_unprivileged_port_start=80")
        c.append("cluster.yaml", "ingress: {hosts: [host2]}\n")
        c.web(place="{hosts: [host1]}", more="route: {host: shop.test}\n")
        c.release("web", "1")
        c.run("apply", "--yes", "--set", "web=1")
        c.run("serve", "--install")
        pids = self.pids()
        c.edit("../cluster", "become: none", "become: sudo")
        c.bed.exec(2, "mount --bind /bin/false /usr/sbin/haproxy")
        self.assertIn("was left without root", c.run("bootstrap", check=2).stdout)
        self.assertIn("is incomplete", c.run("doctor", check=None).stdout)
        c.bed.exec(2, "umount /usr/sbin/haproxy")
        c.run("bootstrap")
        self.assertNotIn("Permission denied", c.run("events").stdout)
        c.run("sync")
        wait_for(lambda: not c.json("status", check=None)["problems"], what="the end of all problems")
        self.assertEqual(self.pids(), pids)
        c.run("restart", "app", "web", "--yes")
        self.assertEqual(fetch_plain(c.bed.addr(2), "shop.test").status, 200)
        c.bed.shutdown(3)
        c.bed.boot(3)
        c.await_host(3)
        wait_for(lambda: c.processes(3, "^sleep 9999"), what="the start at boot")
        self.assertEqual(set(re.findall(r"runs as (\w+)", c.run("logs", "app").stdout)), {"deploy"})

    def test_unbootstrap_with_sudo_removes_the_logins_boot_hook(self):
        c = self.rootless(1)
        self.assertIn("clusterctl-demo", self.crontab())
        c.edit("../cluster", "become: none", "become: sudo")
        c.run("unbootstrap", "host1", "--yes")
        self.assertEqual(self.crontab(), "")


if __name__ == "__main__":
    unittest.main()
