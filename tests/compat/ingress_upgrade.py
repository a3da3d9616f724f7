"""Upgrades the ingress of a release under load. run.py calls it."""

import json
import subprocess
import unittest

from compat_cluster import CompatCluster, wait_for
from ingress_harness import ECHO, fetch_plain, load, self_signed

SITE = "shop.example.test"
check = unittest.TestCase()


def upgrade_ingress(old, new):
    """Returns the number of requests, of which none has failed."""
    with CompatCluster(old) as c:
        cert, key = self_signed(c.directory, f"DNS:{SITE}")
        (c.path / "users").write_bytes(b"staff:" + subprocess.check_output(["openssl", "passwd", "-6", "test"]))

        def write_manifest(*routes):
            c.manifest("web", json.dumps({
                "service": "web", "place": {"hosts": ["host2", "host3"]}, "run": ["bin/echo"],
                "ports": {"http": "auto"}, "health": {"ready": {"http": "http:/"}},
                "secrets": {"cert": {"file": str(cert)}, "key": {"file": str(key)},
                            "staff": {"file": f"{c.path}/users"}},
                "route": [{"host": SITE, "tls": {"cert": "{{secret.cert}}", "key": "{{secret.key}}"}}, *routes]}))

        def run(binary, *words, **options):
            c.binary = str(binary)
            return c.run(*words, **options)

        def pids():
            return {name: one["pid"] for name, one in c.instances().items()}

        c.write_hosts(c.bed.addr, "ingress: {hosts: host1}\n")
        write_manifest()
        for version in "1", "2":
            c.release("web", version, {"bin/echo": ECHO})
        run(old, "apply", "--set", "web=1")
        before, private = pids(), {"host": "staff.example.test", "basic_auth": "{{secret.staff}}"}
        with load([c.bed.addr(1)], SITE) as answers:
            write_manifest(private)
            check.assertIn("clusterctl bootstrap", run(new, "deploy", "web", "1", "--dry-run", check=77).stderr)
            write_manifest()
            run(new, "bootstrap")
            wait_for(lambda: "x-request-id" in answers[-1]["headers"], what="the new config")
            check.assertEqual((pids(), c.json("plan")["empty"]), (before, True))
            run(old, "deploy", "web", "2")
            write_manifest(private)
            run(new, "deploy", "web", "1")
            write_manifest()
            check.assertIn("register ingress has format 2", run(old, "sync", check=None).stderr)
            check.assertEqual(fetch_plain(c.bed.addr(1), private["host"]).status, 401)
            run(new, "apply")
            run(old, "sync")
        return len(answers)


def upgrade_listener(old, new):
    """The same for releases before 0.7.0: the ingress keeps HTTP/2, and the old binary undoes nothing."""
    with CompatCluster(old) as c:
        cert, key = self_signed(c.directory, f"DNS:{SITE}")
        c.write_hosts(c.bed.addr, "ingress: {hosts: host1, trusted_proxies: 192.0.2.1}\n")
        c.manifest("web", json.dumps({
            "service": "web", "place": {"hosts": ["host2", "host3"]}, "run": ["bin/echo"],
            "ports": {"http": "auto"}, "health": {"ready": {"http": "http:/"}},
            "secrets": {"cert": {"file": str(cert)}, "key": {"file": str(key)}},
            "route": {"host": SITE, "tls": {"cert": "{{secret.cert}}", "key": "{{secret.key}}"}}}))
        for version in "1", "2":
            c.release("web", version, {"bin/echo": ECHO})
        c.run("apply", "--set", "web=1")

        def answer_without_server_name():
            return subprocess.run(["curl", "-sk", "--noproxy", "*", "-m", "60", "-o", "/dev/null", "-d", "a", "-H",
                                   f"Host: {SITE}", "-w", "%{http_code} %{http_version}", f"https://{c.bed.addr(1)}/"],
                                  capture_output=True, text=True).stdout

        with load([c.bed.addr(1)], SITE) as answers:
            c.binary = str(new)
            c.run("sync")
            c.run("bootstrap")
            check.assertTrue(c.json("plan")["empty"])
            c.run("sync")
            for binary, version in (old, "2"), (new, "1"):
                c.binary = str(binary)
                c.run("deploy", "web", version)
                c.run("sync")
                check.assertEqual(answer_without_server_name(), "200 2")
        return len(answers)
