"""Follows docs/production.md on a bare Debian 13 with systemd, and then updates and reboots that host."""

import fcntl
import unittest
from concurrent.futures import ThreadPoolExecutor

from guide_case import GuideCase
from harness import wait_for


class BareDebian(GuideCase):
    OPTIONS = {"systemd": [1], "fast": False}
    PROGRAMS = "/mnt/machine-usr"  # the host lacks this machine's programs

    def test_node(self):
        self.follow_with_dockerfile()

    def as_root(self, script):
        return self.c.bed.ssh(1, script, user="root", timeout=600).stdout

    def shell(self, script, *arguments, **options):
        if "--install-packages" not in script:
            return super().shell(script, *arguments, **options)
        # The lock is held until the second apt-get has started, so the first one has met it.
        bed = self.c.bed
        self.as_root("mkdir -p /var/lib/apt/lists && echo 'deb file:/gone ./' >/etc/apt/sources.list.d/dead.list")
        calls, apt = bed.root(1) / "srv/calls", bed.root(1) / "usr/local/bin/apt-get"
        calls.touch()
        apt.write_text('#!/bin/sh\necho >>/srv/calls\nexec /usr/bin/apt-get "$@"\n')
        apt.chmod(0o755)
        with ThreadPoolExecutor() as pool, open(bed.root(1) / "var/lib/apt/lists/lock", "w") as lock:
            fcntl.lockf(lock, fcntl.LOCK_EX)
            command = pool.submit(super().shell, script, *arguments, **options)
            wait_for(lambda: command.done() or calls.stat().st_size > 1, 300, "a second attempt")
        return command.result()

    def update_a_library(self):
        pids = "clusterctl -o json status | jq -c '[.instances[].pid]'"
        before = self.shell(pids)
        self.as_root("NEEDRESTART_SUSPEND=1 apt-get install -y --reinstall libssl3t64 && needrestart -r a -l")
        wait_for(lambda: "clusterctl" not in self.as_root("needrestart -b -l"), 120, "the proxy's reload")
        self.assertIn("HAProxy was updated, and is reloaded", self.shell("clusterctl events"))
        self.assertEqual(self.shell(pids), before)

    def follow_guide(self, files, program):
        self.assertEqual(self.as_root("command -v haproxy runc restic nft python3 || true"), "")
        self.repo.commit({**files, "text": "one"})
        token = self.follow_steps()
        self.assertEqual(self.as_root("command -v criu python3 || true"), "")  # runc recommends them

        self.update_a_library()
        self.assertEqual(self.visit(), "one 2")

        self.c.bed.shutdown(1)
        self.c.bed.boot(1)
        wait_for(lambda: self.shell("clusterctl status --fail-on warning >&2 && echo well || true"), 180, "the boot")
        self.assertEqual(self.visit(), "one 3")
        self.push({"text": "two"}, token)
        self.assertEqual(self.visit(), "two 4")
        self.assertEqual(self.as_root("systemctl list-units --failed --no-legend 'clusterctl*'"), "")


if __name__ == "__main__":
    unittest.main()
