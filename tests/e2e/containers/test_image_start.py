"""An image starts as its author expects, on a test host."""

import shutil
import struct
import tarfile
import unittest
from pathlib import Path

import images
from harness import wait_for
from image_case import ImageTest
from images import IDLE, Image, file, layer, link, programs

SECOND = 10 ** 9
NET_RAW = 1 << 13


def with_tools(*entries: tuple[tarfile.TarInfo, bytes], **config: object) -> Image:
    return Image([*images.base(), programs("stat", "grep"), layer(*entries)], **{"Cmd": ["sh", "-c", IDLE], **config})


def copy_of(program: str) -> bytes:
    return Path(shutil.which(program) or program).read_bytes()


class Start(ImageTest):
    def inside(self, service: str, script: str) -> list[str]:
        return self.c.run("run", "--inside", service, "--", "sh", "-c", script).stdout.split()

    def test_files_accounts_and_mounts_are_those_of_docker(self) -> None:
        self.c.bed.exec(1, "mkdir -p '/srv/a/b c' && mount -t tmpfs -o mode=777 disk '/srv/a/b c' && "
                           "echo below >'/srv/a/b c/file'")
        self.manifest("files", user="auto", mounts=[{"host": "/srv/a", "inside": "/a", "read_only": True}])
        linked = file("one", "1"), file("two", "2"), link("twin", "two", tarfile.LNKTYPE)
        for version in "1", "2":  # the second is copied from the first one's tree
            self.deploy("files", with_tools(*linked, file("version", version)), version)
        self.assertEqual(self.inside("files", "stat -c %h /one /two /twin; id -un; id -gn; cat /a/b*/file;"
                                              "(echo >'/a/b c/new') 2>/dev/null || echo refused"),
                         ["1", "2", "2", "files", "files", "below", "refused"])
        self.assertEqual(self.inside("files", "ls /.dockerenv; readlink /etc/mtab"), ["/.dockerenv", "/proc/mounts"])
        self.c.run("verify", "files")

    def test_privileges_need_a_key_and_ping_needs_none(self) -> None:
        needs_net_raw = struct.pack("<5I", 0x02000001, NET_RAW, 0, 0, 0).decode()
        image = with_tools(file("usr/bin/sudo", copy_of("id"), 0o4755),
                           file("usr/bin/ping", copy_of("cat"), 0o755,
                                pax_headers={"SCHILY.xattr.security.capability": needs_net_raw}), User="redis")
        self.manifest("helper")
        self.assertIn("`setuid: true`", self.deploy("helper", image))
        script = "sudo -u; ping /proc/self/status | grep CapPrm; cat /proc/sys/net/ipv4/ping_group_range"
        self.assertEqual(self.inside("helper", script), ["999", "CapPrm:", "0" * 16, "0", "2147483647"])
        self.manifest("helper", setuid=True)
        self.assertNotIn("`setuid: true`", self.c.run("deploy", "helper", "1").stderr)
        self.assertEqual(self.inside("helper", script)[:3], ["0", "CapPrm:", f"{NET_RAW:016x}"])
        self.manifest("helper", user="root")
        self.c.run("deploy", "helper", "1")
        self.assertEqual(int(self.inside("helper", script)[2], 16) & NET_RAW, 0)

    def test_the_check_waits_for_the_entry_point_and_sets_the_timeout(self) -> None:
        self.manifest("slow", ports={"main": {"inside": 6379}})
        start = "trap 'echo stopped by 37; exit' 37; sleep 1; echo entered >>/tmp/order; redis-server & wait"
        check = {"Test": ["CMD-SHELL", "echo checked >>/tmp/order"], "StartPeriod": 3600 * SECOND, "Retries": 1}
        self.deploy("slow", Image([*images.base(), programs("redis-server")], Cmd=["sh", "-c", start],
                                  Healthcheck=check, StopSignal="SIGRTMIN+3"))
        self.assertEqual(self.inside("slow", "cat /tmp/order")[:2], ["entered", "checked"])
        stored = Path(self.c.live_path(1, "services/slow/instances/0/current/spec.json")).read_text()
        self.assertRegex(stored, r'"start_timeout": ?3660000')
        pids = self.pids("slow")
        self.c.run("deploy", "slow", "1")
        self.assertEqual(self.pids("slow"), pids)
        self.c.run("stop", "slow", "--yes")
        self.await_log("slow", "stopped by 37")

    def test_a_container_that_cannot_be_set_up_is_retried_beyond_the_limit(self) -> None:
        self.c.bed.exec(1, "mkdir /srv/needed")
        self.manifest("patient", mounts=[{"host": "/srv/needed", "inside": "/needed"}],
                      restart={"backoff": "10ms..1s", "limit": "2 in 1h"})
        self.deploy("patient", images.shell())
        pid = self.await_ready("patient")["pid"]
        self.c.bed.exec(1, f"rmdir /srv/needed; kill -KILL {pid}")
        wait_for(lambda: self.c.run("events", "patient").stdout.count("could not be set up") > 3, what="the retries")
        self.c.bed.exec(1, "mkdir /srv/needed")
        self.await_ready("patient", pid)


if __name__ == "__main__":
    unittest.main()
