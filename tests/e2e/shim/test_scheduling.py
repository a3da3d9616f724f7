"""`limits.nice`, `limits.cpus` and `limits.oom_score`, for programs and containers that do not run as root."""

import os
import unittest

import images
from image_case import ImageTest

CPU = max(os.sched_getaffinity(0))
LIMITS = {"nice": -5, "cpus": CPU, "oom_score": 321}
# A child reports, because it must inherit them.
REPORT = ["bash", "-c", '(read -a stat </proc/self/stat; while read -r key value; do [ $key = Cpus_allowed_list: ] && '
          'echo "has ${stat[18]} $value $(cat /proc/self/oom_score_adj)"; done </proc/self/status); exec sleep 9999']


class SchedulingTest(ImageTest):
    def program(self, name, limits):
        self.manifest(name, image=False, release="none", run=REPORT, limits=limits)
        self.c.edit(name, '"image": false, ', "")

    def test_a_program(self):
        self.program("plain", LIMITS)
        self.c.run("deploy", "plain")
        self.await_log("plain", f"has -5 {CPU} 321")
        self.program("plain", {**LIMITS, "nice": 7})
        self.c.run("apply", "plain", "--yes")
        self.await_log("plain", f"has 7 {CPU} 321")

    def test_a_container(self):
        self.manifest("boxed", run=REPORT, user="auto", limits=LIMITS)
        self.deploy("boxed", images.Image(images.base()))
        self.await_log("boxed", f"has -5 {CPU} 321")

    def test_a_cpu_that_the_host_lacks_fails_the_start(self):
        self.program("greedy", {"cpus": [CPU, 1023]})
        done = self.c.run("deploy", "greedy", check=3)
        self.assertIn("cannot apply limits.cpus", done.stdout + done.stderr)


if __name__ == "__main__":
    unittest.main()
