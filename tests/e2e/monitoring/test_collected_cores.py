"""Cores on a host whose core_pattern names a collector. tests/vm/test_coredump.py has the real systemd-coredump.

The kernel is shared, so the host only reads another pattern, and the test files each core as the collector does.
"""

import os
import shutil
import subprocess
import time
import unittest
from dataclasses import dataclass
from pathlib import Path

from harness import SharedCluster, wait_for

KERNEL_PATTERN = Path("/proc/sys/kernel/core_pattern").read_text().strip()
SYSTEMD = "|/usr/lib/systemd/systemd-coredump %P %u %g %s %t %c %h"


@dataclass
class Crash:
    pid: int
    uid: int
    ticks: int
    boot: str
    micros: int
    core: bytes

    def systemd_name(self, suffix: str, **other: object) -> str:
        facts = {**vars(self), "boot": self.boot.replace("-", ""), **other}
        return "var/lib/systemd/coredump/core.a.b.{uid}.{boot}.{pid}.{micros}".format(**facts) + suffix


@unittest.skipUnless(KERNEL_PATTERN == "core", "the kernel must write the cores that the test files")
class CollectedCores(SharedCluster):
    HOSTS = 1
    OPTIONS = {"user": "root"}  # sudo would set the hard limit of cores to 0

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.c.bed.exec(1, "mkdir -p /var/lib/systemd/coredump /var/lib/apport/coredump && touch /etc/pattern && "
                          "mount --bind /etc/pattern /proc/sys/kernel/core_pattern && "
                          "mount -t tmpfs tools /usr/local/bin")

    def store(self, path: str, content: bytes) -> Path:
        file = self.c.bed.live_root(1) / path
        file.with_name(".new").write_bytes(content)
        return file.with_name(".new").rename(file)

    def crash(self, service: str, pattern: str) -> Crash:
        c, disk = self.c, self.c.bed.live_root(1)
        (disk / "etc/pattern").write_text(pattern + "\n")
        c.manifest(service, f"service: {service}\nplace: {{hosts: [host1]}}\nuser: auto\nrun: [bin/app, '999']\n"
                            "limits: {core: unlimited}\nupgrade: {observe: 0s}\n")
        c.release(service, "1", {"bin/app": Path("/bin/sleep").read_bytes()})
        c.run("deploy", service, "1")
        pid = c.instances(service)[f"{service}/0"]["pid"]
        uid, ticks, boot = c.bed.exec(1, f"cd /proc/{pid}; stat -c %u .; cut -d' ' -f22 stat; "
                                         "cat ../sys/kernel/random/boot_id").stdout.split()
        micros = int(time.time()) * 10**6
        c.bed.exec(1, "kill", "-SEGV", str(pid))
        wait_for(lambda: any(one.get("service") == service and one["kind"] == "exit" for one in c.events()))
        core, = Path(c.live_path(1, f"services/{service}/instances/0/data")).glob("core*")
        self.written = core.stat()
        return Crash(pid, int(uid), int(ticks), boot, micros, core.read_bytes())

    def assert_fetched(self, service: str, crash: Crash) -> None:
        listed, = wait_for(lambda: self.c.json("cores", service)["cores"])
        kept = Path(self.c.live_path(1, f"services/{service}/instances/0/core", listed["name"]))
        self.assertEqual((listed["pid"], kept.stat().st_mode & 0o777), (crash.pid, 0o600))
        fetched = self.c.json("cores", service, "--fetch", Path(self.c.directory, service))
        self.assertTrue(Path(fetched["core"]).read_bytes() == crash.core)
        kept.unlink()
        self.assertEqual(self.c.json("cores", service)["cores"], [])

    @unittest.skipUnless(shutil.which("zstd"), "it needs zstd")
    def test_systemd_coredump(self) -> None:
        crash = self.crash("packed", SYSTEMD)
        packed = subprocess.run(["zstd"], input=crash.core, capture_output=True, check=True).stdout
        for other in {"uid": crash.uid + 1}, {"boot": "0" * 32}, {"pid": crash.pid + 1}, {"micros": 10**15}:
            self.store(crash.systemd_name(".zst", **other), packed)
        self.store(crash.systemd_name(".zst"), packed[:-9])
        self.assertEqual(self.c.json("cores", "packed")["cores"], [])
        stored = self.store(crash.systemd_name(".zst"), packed)
        self.assert_fetched("packed", crash)
        self.assertEqual(stored.read_bytes(), packed)

    def test_another_format_from_a_socket(self) -> None:
        self.store("usr/local/bin/coredumpctl", b'#!/bin/sh\n[ $# = 3 ] && exec tail -c +4 "${3#*=}"\n').chmod(0o755)
        crash = self.crash("other", "@/run/systemd/coredump")
        self.store(crash.systemd_name(".lz4"), b"LZ4" + crash.core)
        self.assert_fetched("other", crash)

    def test_the_longer_time_of_ubuntu_20_04(self) -> None:
        crash = self.crash("focal", SYSTEMD)
        self.store(crash.systemd_name("", micros=crash.micros * 10**6), crash.core)
        self.assert_fetched("focal", crash)

    def test_apport(self) -> None:
        crash = self.crash("plain", "|/usr/share/apport/apport -p%p -- %E")
        for ticks, content in (crash.ticks - 1, crash.core[:4096]), (crash.ticks, crash.core):
            stored = self.store(f"var/lib/apport/coredump/core._bin_app.{crash.uid}.{crash.boot}.{crash.pid}.{ticks}",
                                content)
            os.utime(stored, ns=(self.written.st_mtime_ns,) * 2)
        self.assert_fetched("plain", crash)
        self.assertNotIn("core", [one["check"] for one in self.c.json("doctor", check=None)["findings"]])


if __name__ == "__main__":
    unittest.main()
