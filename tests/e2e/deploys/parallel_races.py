#!/usr/bin/python3
"""Changes services side by side under the thread sanitizer.

Usage: parallel_races.py SANITIZED_CLUSTERCTL. The shims come from the release build.
"""

import sys
import unittest

from harness import Cluster

SERVICES = [f"s{number}" for number in range(1, 6)]


class ParallelRaceTest(unittest.TestCase):
    program = ""

    def run_sanitized(self, cluster, *args):
        done = cluster.execute([self.program, *cluster.command("--yes", *args)[1:]], 600)
        self.assertNotIn("ThreadSanitizer", done.stderr)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_apply_restart_and_drain(self):
        with Cluster(3) as c:
            c.run("bootstrap")
            for service in SERVICES:
                c.web(service, place="{group: all, count: 2}", start_timeout="60s",
                      more="depends_on: [s1]\n" if service == "s5" else "")
                for version in "12":
                    c.release(service, version)
            for version in "12":
                self.run_sanitized(c, "apply", "--parallel", 4, *(f"--set={service}={version}" for service in SERVICES))
            self.run_sanitized(c, "restart", "--host", "host1", "--parallel", 4)
            self.run_sanitized(c, "drain", "host1", "--parallel", 4)


if __name__ == "__main__":
    ParallelRaceTest.program = sys.argv.pop(1)
    unittest.main()
