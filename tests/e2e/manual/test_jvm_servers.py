"""Follows the sections on Tomcat and ZooKeeper of docs/recipes/java.md, with Debian's packages."""

import socket
import unittest
import zipfile
from pathlib import Path

from harness import Cluster, namespaces_permitted, wait_for
from recipe_steps import follow_steps, read_recipe, sections_of

MEMBERS = (1, 2, 3)


def exchange(cluster: Cluster, address: str, port: int, request: str) -> str:
    """The whole answer, or "" if the server does not give one."""
    with cluster.bed.tcp_socket(1) as client:
        client.settimeout(30)
        try:
            client.connect((address, port))
            client.sendall(request.encode())
            return client.makefile().read()
        except (ConnectionError, socket.timeout):
            return ""


@unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
class TomcatTest(unittest.TestCase):
    def build(self, version: str, index: str) -> str:
        war = Path(self.c.directory, "target/site.war")
        war.parent.mkdir(exist_ok=True)
        with zipfile.ZipFile(war, "w") as archive:
            archive.writestr("index.jsp", index)
            archive.writestr("static.html", version)
            archive.writestr("compiled.jsp", f'<%= "{version}" %>')
        return str(war)

    def pages(self, endpoints: list[dict]) -> set[str]:
        return {exchange(self.c, one["address"], one["ports"]["http"], f"GET /{page} HTTP/1.0\r\n\r\n").split("\n")[-1]
                for one in endpoints for page in ("static.html", "compiled.jsp")}

    def test_the_pages_of_a_rejected_war_are_never_served(self) -> None:
        c = self.c = self.enterContext(Cluster(2))
        c.append("cluster.yaml", "groups: {apps: [host1, host2]}\n")
        self.build("1.0.0", "welcome")
        follow_steps(c, sections_of(read_recipe("java.md"))["A WAR in Tomcat"])
        first = c.endpoints("site")

        c.edit("site", "start_timeout: 2m", "start_timeout: 30s")
        c.run("release", "add", "site", "1.1.0", self.build("1.1.0", "<%= 1 / 0 %>"))
        with c.start("deploy", "site", "1.1.0") as deploy:
            wait_for(lambda: "/ by zero" in c.run("logs", "site", "--grep", "by zero").stdout, what="the new WAR")
            self.assertEqual((c.endpoints("site"), self.pages(first)), (first, {"1.0.0"}))
            deploy.communicate()
        self.assertNotEqual(deploy.returncode, 0)
        self.assertEqual(self.pages(c.endpoints("site")), {"1.0.0"})

        c.edit("site", "start_timeout: 30s", "start_timeout: 2m")
        c.run("restart", "site")
        self.assertEqual(self.pages(c.endpoints("site")), {"1.0.0"})
        c.run("release", "add", "site", "1.2.0", self.build("1.2.0", "welcome"))
        c.run("deploy", "site", "1.2.0")
        self.assertEqual(self.pages(c.endpoints("site")), {"1.2.0"})


@unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
class ZooKeeperTest(unittest.TestCase):
    def ask(self, host: int) -> str:
        return exchange(self.c, self.c.bed.addr(host), 2181, "srvr")

    def client(self, host: int, command: str) -> str:
        return self.c.bed.exec(1, "java -cp /usr/share/java/zookeeper.jar org.apache.zookeeper.ZooKeeperMain "
                                  f"-server {self.c.bed.addr(host)}:2181 {command}").stdout

    def test_an_upgrade_keeps_the_majority(self) -> None:
        c = self.c = self.enterContext(Cluster(3))
        c.append("cluster.yaml", "groups: {coordinators: [host1, host2, host3]}\n")
        follow_steps(c, sections_of(read_recipe("java.md"))["ZooKeeper"])
        self.client(1, "create /order kept")
        earlier = len(c.events())

        c.edit("zookeeper", "-Xmx512m", "-Xmx256m")
        with c.start("apply", "zookeeper", "--yes") as upgrade:
            def has_ended() -> bool:
                down = [host for host in MEMBERS if not self.ask(host)]
                # Asked again, because one may have returned before the next was stopped.
                self.assertTrue(len(down) < 2 or any(self.ask(host) for host in down), down)
                return upgrade.poll() is not None

            wait_for(has_ended, seconds=600, what="the upgrade")
            output = upgrade.communicate()
        self.assertEqual(upgrade.returncode, 0, output)
        kinds = [one["kind"] for one in c.events()[earlier:] if "pre_start" not in one["text"]]
        self.assertEqual([kind for kind in kinds if kind in ("exit", "ready")], ["exit", "ready"] * 3)
        self.assertIn("kept", self.client(3, "get /order").split())

        c.run("stop", "zookeeper/0", "--yes")
        c.run("restart", "zookeeper/1", check=77)
        # A member that runs without a majority is not ready, so "ready" above means that it has rejoined.
        c.run("signal", "STOP", "zookeeper/1")
        wait_for(lambda: any(line.startswith("zookeeper/2") and "check" in line
                             for line in c.run("status", "zookeeper", check=None).stdout.splitlines()),
                 what="its failing check")


if __name__ == "__main__":
    unittest.main()
