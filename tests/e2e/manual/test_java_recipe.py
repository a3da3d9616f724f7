"""Follows docs/recipes/java.md with a JVM and the PostgreSQL recipe, while the Java sample sends requests."""

import re
import unittest
from pathlib import Path

from backups import BackupCluster
from harness import namespaces_permitted, wait_for
from naming_install import deploy_java_sample, install_libraries
from recipe_steps import follow_steps, paste, read_recipe, sections_of
from testbed import TestbedError

DRIVER = "/usr/share/java/postgresql.jar"


@unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
class JavaRecipeTest(unittest.TestCase):
    def build(self, version):
        paste(self.c, f"javac -d orders {Path(__file__).resolve().parent}/java/Orders.java && mkdir -p target &&"
                      f"printf {version} >orders/version && (cd orders && jar --extract --file {DRIVER}) &&"
                      "jar --create --file target/orders.jar --main-class Orders -C orders .")

    def client_log(self):
        return self.c.run("logs", "client", "--lines=10000").stdout

    def await_answers(self, version):
        """Waits until the client has had an answer from each process that runs now."""
        running = {(version, one["host"], str(one["pid"])) for one in self.c.instances("orders").values()}
        self.assertEqual(len(running), 2)
        try:
            wait_for(lambda: running <= set(re.findall(r" 200 (\S+) (\S+) (\d+) web@shop", self.client_log())))
        except AssertionError:
            self.fail(f"not all of {running} have answered:\n{self.client_log()[-2000:]}")

    def test_sign_off_an_upgrade_a_crash_and_a_move(self):
        c = self.c = self.enterContext(BackupCluster(3))
        c.edit("../cluster", "groups: {", "groups: {apps: [host1, host2, host3], ")
        c.edit("../cluster", ", db_password: {env: DB_PASSWORD}", "")  # each recipe must name the source itself
        follow_steps(c, sections_of(read_recipe("postgresql.md"))["The server"])
        self.build("1.0.0")
        steps, dumps = read_recipe("java.md").split("## Thread dumps and heap dumps")
        follow_steps(c, steps)
        deploy_java_sample(c, install_libraries(c.directory))
        self.await_answers("1.0.0")

        paste(c, "ssh-keygen -q -t ed25519 -N '' -f qa && echo qa@example.com $(cat qa.pub) >inventory/signers")
        c.append("cluster.yaml", "sign_off: {required: true, allowed_signers: signers}\n")
        self.build("1.1.0")
        c.run("release", "add", "orders", "1.1.0", f"{c.directory}/target/orders.jar")
        c.run("deploy", "orders", "1.1.0", check=77)
        c.run("release", "sign", "orders", "1.1.0", "--key", f"{c.directory}/qa")
        c.run("deploy", "orders", "1.1.0")
        self.await_answers("1.1.0")

        crashing = c.endpoints("orders")[0]
        with self.assertRaisesRegex(TestbedError, "closed connection"):
            c.get({**crashing, "ports": {"main": crashing["ports"]["http"]}}, "/exhaust")
        wait_for(lambda: [(one["state"], one["restarts"]) for one in c.instances("orders", check=None).values()] ==
                 [("ready", 1), ("ready", 0)], what="the restart")
        self.assertIn("OutOfMemoryError", str(c.events()))
        self.await_answers("1.1.0")
        for command in re.findall(r"^\$ (.*)", dumps, re.MULTILINE):
            paste(c, command)
        self.assertTrue(Path(c.directory, "oom.hprof").read_bytes().startswith(b"JAVA PROFILE"))
        wait_for(lambda: "Full thread dump" in c.run("logs", "orders/0", "--grep", "thread dump").stdout)

        c.kill_shim(1)  # the client must connect to its socket again
        [free] = {"host1", "host2", "host3"} - {one["host"] for one in c.endpoints("orders")}
        c.run("migrate", "orders/0", "--to", free)
        self.await_answers("1.1.0")
        self.assertIn(f" 200 1.1.0 {free} ", self.client_log())
        self.assertNotIn("failed: ", self.client_log())
        self.assertEqual(c.instances("client")["client/0"]["restarts"], 0)


if __name__ == "__main__":
    unittest.main()
