"""Upgrades the ingress of a release under load. run.py calls it."""

import json
import subprocess
import unittest

from compat_cluster import CompatCluster
from ingress_harness import ECHO, load, self_signed

SITE = "shop.example.test"
check = unittest.TestCase()


def upgrade_ingress(old, new):
    """Returns the number of requests, of which none has failed."""
    with CompatCluster(old) as c:
        cert, key = self_signed(c.directory, f"DNS:{SITE}")
        c.write_hosts(c.bed.addr, "ingress: {hosts: host1, trusted_proxies: 192.0.2.1}\n")
        c.manifest("web", json.dumps({
            "service": "web", "place": {"hosts": ["host2", "host3"]}, "run": ["bin/echo"], "user": "root",
            "ports": {"http": "auto"}, "health": {"ready": {"http": "http:/"}},
            "secrets": {"cert": {"file": str(cert)}, "key": {"file": str(key)}},
            "route": {"host": SITE, "tls": {"cert": "{{secret.cert}}", "key": "{{secret.key}}"}}}))
        for version in "1", "2":
            c.release("web", version, {"bin/echo": ECHO})
        c.run("apply", "--set", "web=1")

        def answer_without_server_name():
            return subprocess.run(["curl", "-sk", "--noproxy", "*", "-m", "60", "-o", "/dev/null", "-d", "a", "-H",
                                   f"Host: {SITE}", "-w", "%{http_code}", f"https://{c.bed.addr(1)}/"],
                                  capture_output=True, text=True).stdout

        with load([c.bed.addr(1)], SITE) as answers:
            c.binary = str(new)
            before = {name: one["pid"] for name, one in c.instances().items()}
            c.run("bootstrap")
            c.run("apply")
            check.assertEqual({name: one["pid"] for name, one in c.instances().items()}, before)
            c.run("deploy", "web", "2")
            check.assertEqual(answer_without_server_name(), "200")
        return len(answers)
