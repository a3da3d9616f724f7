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
            self.service("web", {"host": SHOP}, count, shared=["uploads", "log"], upgrade={"observe": "0s"})
            return self.c.run("apply", "-y", "--set", "web=1", *options, check=check).stderr

        self.ingress()
        scale(1)
        self.c.run("run", "web", "--", "/bin/sh", "-c", "mkdir uploads/cache && touch log/app.log uploads/cache/a")
        scale(2, "--dry-run")
        self.c.run("run", "web", "--", "/bin/sh", "-c", "echo picture >uploads/first")
        self.assertIn("without the files of the first, such as uploads/first on", scale(2, check=77))
        self.assertIn("uploads/first", scale(2, "--without-data"))
        self.assertEqual(len(self.c.endpoints("web")), 2)


class FilesAndProcesses(SharedCluster):
    HOSTS = 2

    def describe(self, name, **keys):
        self.c.manifest(name, json.dumps({"service": name, "run": ["/bin/sleep", "100000"], "shared": ["uploads"],
                                          "place": {"group": "all", "count": 1}, "upgrade": {"observe": "0s"}, **keys}))

    def test_a_move_leaves_no_shared_files(self):
        self.describe("shop")
        self.c.release("shop", "1")
        self.c.run("deploy", "shop", "1")
        self.c.run("run", "shop", "--", "/bin/sh", "-c", "echo line >uploads/app.log; touch uploads/.keep")
        self.c.run("migrate", "shop/0", "--dry-run")
        self.c.run("run", "shop", "--", "/bin/sh", "-c", "echo rows >app.db")
        self.assertIn("app.db", self.c.run("migrate", "shop/0", "-y", check=77).stderr)
        self.c.run("run", "shop", "--", "/bin/sh", "-c", "rm app.db; echo picture >uploads/first")
        self.c.run("migrate", "shop/0", "-y", check=77)
        self.describe("shop", stateful=True)
        self.c.run("apply", "shop")
        self.c.run("migrate", "shop/0", "-y")
        self.assertEqual(self.c.run("run", "shop", "--", "/bin/cat", "uploads/first").stdout, "picture\n")

    def test_a_new_path_does_not_hide_files_of_the_release(self):
        self.describe("wiki")
        self.c.release("wiki", "1", {"data/products": "all", "data/users": "all", "files/index.html": ""})
        self.c.run("deploy", "wiki", "1")
        self.describe("wiki", shared=["data", "files"])
        self.assertIn("would hide the release's data/products", self.c.run("apply", "wiki", check=77).stderr)
        self.c.run("run", "wiki", "--", "/bin/sh", "-c", "mkdir data && echo all >data/products")
        self.assertIn("data/users", self.c.run("apply", "wiki", check=77).stderr)
        self.c.run("run", "wiki", "--", "/bin/sh", "-c", "echo all >data/users")
        self.c.run("apply", "wiki")

    def test_a_first_deploy_does_not_hide_committed_files(self):
        self.describe("docs", build={"run": "true"})
        self.c.release("docs", "1", {"uploads/default.png": "picture"})
        self.assertIn("hide the release's uploads/default.png", self.c.run("deploy", "docs", "1", check=77).stderr)
        self.c.run("deploy", "docs", "1", "--without-data")
        self.c.run("deploy", "docs", "1")

    def test_a_new_worker_does_not_inherit_an_empty_copy_of_files(self):
        self.describe("album", processes={"web": {}})
        self.c.release("album", "1")
        self.c.run("deploy", "album", "1")
        self.c.run("run", "album-web", "--", "/bin/sh", "-c", "echo picture >uploads/first")
        for own, code in ({}, 77), ({"shared": []}, 0):
            self.describe("album", processes={"web": {}, "resize": own})
            self.c.run("deploy", "album", "1", check=code)

    def test_a_rollback_that_leaves_a_new_process_is_partial(self):
        for version, names in ("1", ["web"]), ("2", ["web", "queue"]):
            self.describe("mail", shared=[], processes=dict.fromkeys(names, {}))
            self.c.release("mail", version)
            self.c.run("deploy", "mail", version)
        self.assertIn("rolling back from version 2 to 1", self.c.run("rollback", "mail", check=5).stderr)
        for _ in range(2):
            self.c.run("rollback", "mail", check=5)
            self.assertEqual(self.c.instances("mail-web")["mail-web/0"]["version"], "1")
        self.c.run("stop", "mail-queue", "-y")
        self.c.run("rollback", "mail")
        self.assertEqual(self.c.instances("mail-web")["mail-web/0"]["version"], "1")

    def test_a_job_does_not_inherit_an_empty_copy(self):
        self.c.release("blog", "1")
        for own, code in ({}, 77), ({"shared": ["uploads"]}, 0):
            self.describe("blog", processes={"web": {}, "report": {"schedule": "@daily", **own}})
            self.c.run("deploy", "blog", "1", "--dry-run", check=code)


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
