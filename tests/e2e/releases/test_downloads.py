"""A machine with an empty store downloads a release only if a host needs its files."""

import os
import shutil
import unittest
from pathlib import Path

from harness import SharedCluster
from shim_harness import ShimError, ShimTest

WAIT = "#!/bin/sh\nexec sleep 100000\n"


class Stream(ShimTest):
    def test_one_request_reads_all_files(self):
        self.install()
        client = self.connect()
        large = os.urandom(300_000)
        client.push("svc", "1", {"d": (b"end", True), "a": (large, False), "b": "a", "c": (b"", False)})

        def read():
            return client.finish(client.begin("release-read", service="svc", version="1", path="."))[2]

        self.assertEqual(read(), large + b"end")
        file = Path(self.root, "services/svc/1/a")
        file.chmod(0o644)
        file.write_bytes(large + b"more")
        self.assertRaisesRegex(ShimError, "a: content differs", read)


class EmptyStore(SharedCluster):
    HOSTS = 2

    def deploy_and_empty_store(self, service, versions, files):
        self.c.manifest(service, f"service: {service}\nplace: {{hosts: [host1, host2]}}\nrun: [bin/run]\n"
                                 "upgrade: {observe: 0s}\n")
        for version in versions:
            self.c.release(service, version, {"bin/run": WAIT, "version": version, **files})
            self.c.run("deploy", service, version)
        store = Path(self.c.directory, "releases", service)
        shutil.rmtree(store)
        return store

    def test_only_a_damaged_copy_causes_a_download(self):
        content = os.urandom(300_000)
        store = self.deploy_and_empty_store("web", "12", {"a": "", "large": content, "z": ""})
        for command in "rollback web --dry-run", "rollback web", "deploy web 2":
            self.assertNotIn("fetching", self.c.run(*command.split()).stderr)
        self.assertFalse((store / "1").exists())
        file = Path(self.c.live_path(1, "services/web/2/large"))
        for version in "12":
            (file.parents[1] / version / "large").write_bytes(bytes(len(content)))
        done = self.c.run("deploy", "web", "2", "--timings")
        self.assertRegex(done.stderr, "host1: .*large: content differs")
        self.assertRegex(done.stdout, r"\ndownload +1 ")
        self.assertEqual(file.read_bytes(), content)

    def test_a_new_manifest_is_still_checked_against_the_programs(self):
        store = self.deploy_and_empty_store("tool", "1", {"bin/other": "#!/usr/bin/env no-such-language\n"})
        self.c.edit("tool", "bin/run", "bin/other")
        for more in ["--dry-run"], []:
            self.assertIn("no-such-language", self.c.run("deploy", "tool", "1", *more, check=77).stderr)
        self.assertFalse(store.exists())

    def test_a_command_a_new_manifest_and_a_move_need_none(self):
        store = self.deploy_and_empty_store("app", "1", {})
        self.c.kill_shim(1)
        self.c.run("run", "app", "--", "true")
        self.c.edit("app", "hosts: [host1, host2]}", "group: all, count: 1}\nenv: {NEW: setting}")
        self.c.run("deploy", "app", "1", "--yes")
        self.c.run("migrate", "app/0", "--to", "host2", "--yes")
        self.assertEqual(self.c.instances("app")["app/0"]["host"], "host2")
        self.assertFalse(store.exists())


if __name__ == "__main__":
    unittest.main()
