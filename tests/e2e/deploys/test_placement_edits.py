"""Edits of `place` and `hosts` that would harm what runs now."""

import json
import re
import unittest
from pathlib import Path

from harness import SharedCluster
from ingress_case import SHOP
from site_case import SiteCase


class SecondInstance(SiteCase):
    def test_visitors_are_not_sent_to_an_empty_data_directory(self):
        def scale(count, *options, check=0):
            self.service("web", {"host": SHOP}, count, shared=["uploads"], upgrade={"observe": "0s"})
            return self.c.run("apply", "-y", "--set", "web=1", *options, check=check).stderr

        self.ingress()
        scale(1)
        scale(2, "--dry-run")
        self.c.run("run", "web", "--", "/bin/sh", "-c", "echo picture >uploads/first")
        self.assertIn("without the files of the first", scale(2, check=77))
        scale(2, "--without-data")
        self.assertEqual(len(self.c.endpoints("web")), 2)


class DeletedHost(SharedCluster):
    HOSTS = 2

    def test_its_worker_and_job_do_not_run_twice(self):
        c = self.c
        c.append("cluster.yaml", "registry: {hosts: [host1]}\n")
        for name, keys in ("worker", {}), ("job", {"schedule": "@daily"}):
            c.manifest(name, json.dumps({"service": name, "release": "none", "run": ["sleep", "100000"],
                                         "place": {"hosts": ["host2"]}, "upgrade": {"observe": "0s"}, **keys}))
            c.run("deploy", name)
            c.edit(name, "host2", "host1")
        c.write("cluster.yaml", re.sub(r"(?m)^ *host2:.*\n", "", Path(c.inventory, "cluster.yaml").read_text()))
        for name in "worker", "job":
            self.assertIn("would keep running on host2", c.run("apply", name, "-y", check=77).stderr)
        c.bed.kill(2)
        c.run("apply", "worker", "-y")
        c.run("apply", "job", "-y", "--skip-unreachable")


if __name__ == "__main__":
    unittest.main()
