"""{{tmp_dir}} on a real host."""

import stat
import unittest
from pathlib import Path

from harness import SharedCluster, wait_for

PROGRAM = """#!/bin/sh
echo "found:" $(ls -A "$TMPDIR")
touch "$TMPDIR/unpacked" && exec sleep 9999
"""


class TmpDirTest(SharedCluster):
    HOSTS = 1

    def deploy(self, service: str, version: str = "1") -> Path:
        """Returns the new directory, once the program has written to it."""
        self.c.release(service, version, {"bin/run": PROGRAM})
        self.c.manifest(service, f"service: {service}\n" + """
place: {hosts: [host1]}
user: auto
run: [bin/run]
env: {TMPDIR: "{{tmp_dir}}"}
hooks: {pre_start: [touch, "{{tmp_dir}}/prepared"]}
health: {ready: {exec: [test, -e, "{{tmp_dir}}/unpacked"]}}
restart: {backoff: 100ms}
upgrade: {observe: 0s, drain: 0s}
""")
        self.c.run("deploy", service, version)
        return self.home(service) / (self.home(service) / "current").readlink() / "tmp"

    def home(self, service: str) -> Path:
        return Path(self.c.live_path(1, f"services/{service}/instances/0"))

    def crash(self, service: str) -> None:
        self.c.run("signal", "KILL", f"{service}/0")
        wait_for(lambda: self.c.run("logs", service).stdout.count("found: prepared\n") == 2, what="an empty directory")

    def test_it_is_private_empty_at_each_start_and_removed_with_its_generation(self) -> None:
        c, first = self.c, self.deploy("store")
        self.assertEqual((stat.S_IMODE(first.stat().st_mode), first.stat().st_uid),
                         (0o700, (self.home("store") / "data").stat().st_uid))
        self.assertEqual(c.run("run", "store", "--", "sh", "-c", 'touch "$TMPDIR/own"; ls "$TMPDIR"').stdout, "own\n")

        before = self.pids("store")
        c.kill_shim(1)
        c.run("bootstrap", "host1")
        self.assertEqual(self.pids("store"), before)
        self.assertEqual(sorted(one.name for one in first.iterdir()), ["prepared", "unpacked"])

        self.crash("store")
        self.assertNotEqual(self.deploy("store", "2"), first)
        wait_for(lambda: not first.exists(), what="the removal of the replaced generation's files")
        c.run("retire", "store", "--yes")
        wait_for(lambda: not c.bed.exec(1, "find /opt/clusterctl/services/store -name unpacked", check=False).stdout,
                 what="the removal")

    def test_its_removal_follows_no_link_and_crosses_no_mount(self) -> None:
        c = self.c
        self.deploy("linked")
        c.bed.exec(1, "mkdir /opt/kept && touch /opt/kept/file"
                      " && cd /opt/clusterctl/services/linked/instances/0/current/tmp"
                      f" && ln -s /opt/kept link && mkdir -p a-mount {'deep/' * 300} && mount --bind /opt/kept a-mount")
        self.crash("linked")
        wait_for(lambda: [one.name for one in self.home("linked").glob(".discarded-*/*")] == ["a-mount"],
                 what="the removal of all else")
        c.run("retire", "linked", "--yes")
        c.bed.exec(1, "test -e /opt/kept/file")


if __name__ == "__main__":
    unittest.main()
