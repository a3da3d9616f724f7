"""examples/environments on test hosts, with Debian's nginx, Redis and etcd."""

import json
import shutil
import subprocess
import unittest
from pathlib import Path

from harness import TOP, SharedCluster, wait_for
from proxy_load import get_from_proxy, requests_to_proxy

EXAMPLE = Path(TOP, "examples", "environments")
PASSWORD = "0f6c2d9ab41e7753"


class EnvironmentsExample(SharedCluster):
    """The inventory extends the example's staging environment with the addresses of the test hosts."""

    def setUp(self):
        c = self.c
        c.append("cluster.yaml", f"extends: {json.dumps(str(EXAMPLE / 'staging'))}\n")
        environment = dict(c.environment(), REDIS_PASSWORD=PASSWORD)
        c.environment = lambda: environment
        self.app = Path(shutil.copytree(EXAMPLE / "app", Path(c.directory, "app")))

    def get(self, path="/"):
        return get_from_proxy(self.c, path)

    def redis(self, *command):
        """The number of Redis's host, and the reply."""
        (endpoint,) = self.c.endpoints("redis")
        host = int(endpoint["host"][-1])
        return host, self.c.bed.exec(host, "env", f"REDISCLI_AUTH={PASSWORD}", "redis-cli", *command).stdout.split()

    def add_release(self, version, migration):
        (self.app / "migrations" / f"for-{version}.redis").write_text(migration + "\n")
        self.c.run("release", "add", "app", version, self.app)

    def deploy_the_stack(self):
        c = self.c
        for environment in ("staging", "production"):
            self.assertEqual(c.run("validate", inventory=str(EXAMPLE / environment)).stderr, "")
        c.run("release", "add", "app", "1.0.0", self.app)
        c.run("apply", "--set", "app=1.0.0", timeout=400)
        self.assertTrue(c.json("plan")["empty"])
        self.assertEqual(self.get(), (200, {"version": "1.0.0", "visits": 1}))

        # The app asks the first member, so it finds a value written to the last only if they form one cluster.
        put = ["etcdctl", "put", "banner", "hello"]
        wait_for(lambda: c.bed.exec(3, *put, check=False).returncode == 0, 120, "a write to etcd")
        wait_for(lambda: self.get("/banner") == (200, {"version": "1.0.0", "banner": "hello"}), 120, "the banner")

    def upgrade_under_load(self):
        self.add_release("1.1.0", "HINCRBY stats upgrades 1")
        nginx = self.pids("nginx")
        with requests_to_proxy(self.c) as responses:
            self.c.run("deploy", "app", "1.1.0")
            responses.append(self.get())
        self.assertEqual({body["version"] for _, body in responses}, {"1.0.0", "1.1.0"})
        self.assertEqual(self.redis("hget", "stats", "upgrades")[1], ["1"])
        self.assertEqual(self.pids("nginx"), nginx)

    def reject_a_failing_migration(self):
        self.add_release("1.2.0", "INCR stats")
        app = self.pids("app")
        done = self.c.run("deploy", "app", "1.2.0", check=3)
        self.assertIn("for-1.2.0.redis failed: Redis: -WRONGTYPE", done.stdout + done.stderr)
        self.assertEqual(self.pids("app"), app)
        self.assertEqual(self.get()[1]["version"], "1.1.0")

    def drain_the_host_of_redis(self):
        source, _ = self.redis("ping")
        with requests_to_proxy(self.c) as responses:
            self.c.run("drain", f"host{source}", "--leave", "--yes", timeout=400)
        visits = responses[0][1]["visits"] + len(responses) - 1
        target, keys = self.redis("keys", "*")
        self.assertNotEqual(target, source)
        self.assertEqual(set(keys) - {"reports"}, {"migrations", "stats"})  # the job may have run, at 02:30
        self.assertEqual(self.redis("scard", "migrations")[1], ["2"])
        self.assertEqual(self.get(), (200, {"version": "1.1.0", "visits": visits + 1}))
        report = self.c.run("start", "app-report", "--now")
        self.assertIn(f": {visits + 1} visits", report.stdout)

    def test_deploy_upgrade_and_drain(self):
        self.deploy_the_stack()
        self.upgrade_under_load()
        self.reject_a_failing_migration()
        self.drain_the_host_of_redis()
        found = subprocess.run(["grep", "-rl", PASSWORD, self.c.directory], capture_output=True, text=True)
        self.assertEqual((found.returncode, found.stdout), (1, ""), "the password reached the operator's disk")


if __name__ == "__main__":
    unittest.main()
