"""A pipeline and an installed master undo no decision of an operator, and miss no edit in silence."""

import shutil
import unittest

from ci_runner import Runner
from harness import SharedCluster
from ingress_harness import self_signed
from sleeper import sleeper

SHOP = """service: shop
place: {hosts: [host1]}
user: nobody
run: [bin/run]
upgrade: {observe: 0s, drain: 0s}
env: {MODE: good, SIZE: "{{vars.size}}"}
processes: {site: {}, worker: {}}
"""


class Decisions(SharedCluster):
    HOSTS = 1

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        c = cls.c
        cls.cert, key = self_signed(c.directory, f"IP:{c.bed.addr(1)}")
        c.write("url", "http://127.0.0.1:9/first")
        c.append("cluster.yaml", f"serve: {{listen: '0.0.0.0:8470', tls: {{cert: {cls.cert}, key: {key}}}}}\n"
                 "vars: {size: small}\n"
                 "secrets: {url: {file: url}}\nalerts: [{on: [brake], webhook: '{{secret.url}}'}]\n")
        c.manifest("shop", SHOP)
        c.run("deploy", "shop", "1", "--from", sleeper(f"{c.directory}/build", 1))
        c.run("serve", "--install")
        cls.token = c.run("token", "add", "ci", "--role", "deploy", "--service", "shop").stdout.strip()

    def push(self, version, *options, check=0):
        ci = Runner(self.c.directory, f"https://{self.c.bed.addr(1)}:8470", self.token)
        shutil.copytree(self.c.inventory, ci.home / "inventory")
        return ci.run("deploy", "shop", version, "--from", sleeper(ci.home / "build", version), *options, check=check,
                      SSL_CERT_FILE=str(self.cert)).stderr

    def running(self):
        return self.c.run("run", "--inside", "shop-site", "--", "printenv", "CLUSTERCTL_VERSION", "MODE").stdout.split()

    def test_a_pipeline_keeps_a_rollback_and_a_retire(self):
        c = self.c
        c.edit("../cluster", "small", "large")
        self.assertIn("a value of `vars`", self.push("2", "--version-only", check=7))
        c.edit("../cluster", "large", "small")
        c.edit("shop", "good", "bad")
        self.assertIn("'clusterctl deploy shop 2' over SSH", self.push("2", "--version-only", check=7))
        c.run("apply", "shop")
        c.run("rollback", "shop")
        c.edit("shop", "bad", "good")
        c.run("sync")
        c.edit("shop", "good", "bad")
        self.assertIn("rolled back", self.push("2", "--version-only", check=7))
        c.run("apply", "shop")
        c.run("rollback", "shop")
        c.run("retire", "shop-worker", "-y")
        self.assertIn("rolled back", self.push("2", "--version-only", check=7))
        self.push("2")
        c.edit("shop", "bad", "good")
        self.push("3", "--version-only")
        self.assertEqual(self.running(), ["3", "good"])
        c.edit("shop", "good", "better")
        c.run("sync")
        self.push("4")
        self.assertEqual(self.running(), ["4", "better"])
        self.assertEqual(list(c.instances("shop")), ["shop-site/0"])

        for old, new in ("nobody", "root"), ("root", "nobody"):
            c.edit("shop", old, new)
            c.run("apply", "shop")
        c.run("rollback", "shop")
        self.assertIn("runs as root", self.push("5", check=77))

    def test_apply_stores_the_secret_of_a_webhook_and_names_an_edit_of_serve(self):
        c = self.c
        self.assertNotIn("serve --install", c.run("apply").stderr)
        c.write("url", "http://127.0.0.1:9/second")
        self.assertIn("no instance was changed", c.run("apply").stdout)
        c.bed.exec(1, "grep -r 9/second /opt/clusterctl/shim/secrets/clusterctl-alerts")
        self.assertIn("apply: nothing to do", c.run("apply").stdout)
        c.edit("../cluster", "8470", "8471")
        self.addCleanup(c.edit, "../cluster", "8471", "8470")
        self.assertIn("'clusterctl serve --install'", c.run("plan").stderr)


if __name__ == "__main__":
    unittest.main()
