"""A host that was down when it ceased to keep a service's secrets loses them when it is back."""

import json
import unittest
from pathlib import Path

from harness import SharedCluster


class FormerKeepers(SharedCluster):
    HOSTS = 2

    def service(self, name, group, value):
        self.c.write(f"{name}.key", value)
        self.c.manifest(name, json.dumps({
            "service": name, "release": "none", "place": {"group": group, "count": 1}, "run": ["/bin/sleep", "9999"],
            "secrets": {"key": {"file": f"{name}.key"}}, "env": {"KEY": "{{secret.key}}"}, "failover": {},
            "upgrade": {"observe": "0s", "drain": "0s"}}))

    def kept(self, host):
        return {path.name for path in Path(self.c.live_path(host, "shim/secrets")).iterdir()} - {"clusterctl-digests"}

    def test_sync_removes_them_from_a_spare_host(self):
        names = {"narrowed", "rotated", "retired", "spare"}
        self.c.append("cluster.yaml", "groups: {first: [host1]}\n")
        for name in names:
            self.service(name, "first", "first-value")
            self.c.run("deploy", name)
            self.service(name, "all", "first-value")
            self.c.run("deploy", name)
        self.assertEqual(self.kept(2), names)
        self.c.bed.kill(2)
        for name in "rotated", "spare":
            self.service(name, "all", "second-value")
            self.c.run("deploy", name, "--skip-unreachable", check=(0, 4))
        for name, value in ("narrowed", "first-value"), ("rotated", "second-value"):
            self.service(name, "first", value)
            self.assertIn("host2", self.c.run("deploy", name, check=(0, 4)).stderr)
        self.c.run("retire", "retired", "--yes", "--skip-unreachable", check=(0, 4))
        self.c.bed.boot(2)
        self.c.await_host(2)
        self.assertIn("secrets of narrowed", self.c.run("sync", "--dry-run", check=None).stdout)
        self.assertEqual(self.kept(2), names)
        self.c.run("sync")
        self.assertEqual((self.kept(1), self.kept(2)), (names - {"retired"}, {"spare"}))
        self.assertNotIn("secrets", self.c.run("sync").stdout)


if __name__ == "__main__":
    unittest.main()
