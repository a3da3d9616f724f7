"""Copying a data directory through the shim. Two instances on one shim stand in for two hosts."""

import json
import os
import re
import socket
import stat
import unittest

from shim_harness import (CALLER, CANCEL, DATA, END, ITEM, REPLY, SHIM, WAITER, ShimError, ShimTest, read, read_bytes,
                          sha256, wait_until)

SOURCE, TARGET = {"service": "svc", "index": 0}, {"service": "svc", "index": 1}


def write(path, content):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    with open(path, "wb") as file:
        file.write(content)


def describe(top):
    """Returns all that a copy must preserve, by relative path."""
    found = {}
    for path in [top] + [os.path.join(at, name) for at, dirs, files in os.walk(top) for name in dirs + files]:
        info = os.lstat(path)
        content = None
        if stat.S_ISREG(info.st_mode):
            content = sha256(read_bytes(path))
        elif stat.S_ISLNK(info.st_mode):
            content = os.readlink(path)
        found[os.path.relpath(path, top)] = (info.st_mode, info.st_uid, info.st_gid, info.st_mtime_ns, info.st_nlink,
                                             content)
    return found


class DataCopy(ShimTest):
    def setUp(self):
        super().setUp()
        self.install()
        self.reader, self.writer = self.connect(120), self.connect(120)
        self.source, self.target = (f"{self.root}/services/svc/instances/{index}/data" for index in (0, 1))

    def begin_write(self):
        number = self.writer.begin("data-write", instance=TARGET, caller=CALLER)
        self.assertEqual(self.writer.frame_of(number)[0], ITEM)
        return number

    def relay(self, change=lambda data: data):
        """Returns the summaries of the source and of the target."""
        writing = self.begin_write()
        reading = self.reader.begin("data-read", instance=SOURCE, caller=CALLER)
        while (frame := self.reader.frame_of(reading))[0] != REPLY:
            if frame[0] == DATA:
                self.writer.send(DATA, writing, change(frame[1]))
        self.writer.send(END, writing)
        return json.loads(frame[1]), self.writer.finish(writing)[0]

    def commit(self, digest):
        return self.writer.ask("data-commit", instance=TARGET, digest=digest, caller=CALLER)

    def staged(self):
        parent = os.path.dirname(self.target)
        return [name for name in os.listdir(parent) if "incoming" in name] if os.path.exists(parent) else []

    def test_copies_a_tree_exactly_and_sets_existing_data_aside(self):
        write(self.source + "/db/table", os.urandom(200000))
        write(self.source + "/odd \n\udcff", b"")
        write(self.source + "/sparse", b"x")
        os.truncate(self.source + "/sparse", 8 << 20)
        os.mkdir(self.source + "/empty", 0o500)
        os.mkfifo(self.source + "/fifo")
        os.symlink("../nowhere", self.source + "/link")
        os.link(self.source + "/db/table", self.source + "/same")
        if os.getuid() == 0:
            os.chown(self.source + "/same", 4242, 65534)
        os.chmod(self.source + "/same", 0o4750)
        os.utime(self.source + "/db", ns=(0, 1_000_000_000_123_000_000))
        with socket.socket(socket.AF_UNIX) as stale:
            stale.bind(self.source + "/s")
        expected = describe(self.source)
        del expected["s"]
        write(self.target + "/previous", b"kept")

        sent, received = self.relay()
        self.assertEqual(sent, received)
        self.assertEqual((sent["entries"], sent["bytes"]), (8, 200000 + (8 << 20)))
        self.assertEqual(os.listdir(self.target), ["previous"])
        aside = self.commit(sent["digest"])["set_aside"]
        self.assertEqual(describe(self.target), expected)
        self.assertEqual((read(aside + "/previous"), self.staged()), ("kept", []))
        self.assertLess(os.stat(self.target + "/sparse").st_blocks * 512, 1 << 20)

    def test_a_large_copy_needs_little_memory(self):
        write(self.source + "/large", os.urandom(1 << 20) * 48)
        status = f"/proc/{self.shim_pid()}/status"

        def peak_kib():
            return int(re.search(r"VmHWM:\s*(\d+)", read(status))[1])

        before = peak_kib()
        sent, _ = self.relay()
        self.assertEqual(self.commit(sent["digest"]), {})
        self.assertEqual(describe(self.target), describe(self.source))
        if b"__asan" not in read_bytes(SHIM):  # AddressSanitizer holds on to freed memory
            self.assertLess(peak_kib() - before, 16 << 10)

    def test_a_damaged_or_abandoned_copy_is_not_installed(self):
        write(self.source + "/file", b"original")
        sent, _ = self.relay(lambda data: data.replace(b"original", b"modified"))
        with self.assertRaisesRegex(ShimError, "corrupt.*differs from its source"):
            self.commit(sent["digest"])
        with self.assertRaisesRegex(ShimError, "corrupt.*incomplete"):
            self.relay(lambda data: data[:-1])
        self.assertEqual(self.staged(), [])
        writing = self.begin_write()
        wait_until(self.staged)
        self.writer.send(CANCEL, writing)
        wait_until(lambda: not self.staged())
        with self.assertRaisesRegex(ShimError, "not-found"):
            self.commit(sent["digest"])
        self.assertFalse(os.path.exists(self.target))

    def test_is_refused_while_the_instance_runs(self):
        info = self.reader.ask("data-info", instance=SOURCE)
        self.assertEqual((info["empty"], info["bytes"]), (True, 0))
        self.deploy(self.reader, {"run": (WAITER, True)}, ["run"])
        for op in ("data-read", "data-write", "data-commit"):
            with self.assertRaisesRegex(ShimError, "refused.*stop it first"):
                self.reader.ask(op, instance=SOURCE, digest=sha256(b""), caller=CALLER)
        write(self.source + "/file", b"x" * (8 << 20))
        os.utime(self.source + "/file", (0, 86400))
        info = self.reader.ask("data-info", instance=SOURCE)
        self.assertEqual((info["empty"], info["bytes"], info["written_at"]), (False, 8 << 20, "1970-01-02T00:00:00Z"))

        self.writer.ask("stop", instance=SOURCE, hold=True, caller=dict(CALLER, token=7))
        with self.assertRaisesRegex(ShimError, "locked"):
            self.reader.ask("data-read", instance=SOURCE, caller=dict(CALLER, token=6))
        reading = self.reader.begin("data-read", instance=SOURCE, caller=CALLER)
        self.reader.frame_of(reading)
        self.writer.ask("start", instance=SOURCE, caller=CALLER)
        with self.assertRaisesRegex(ShimError, "refused.*was started"):
            self.reader.finish(reading)


if __name__ == "__main__":
    unittest.main()
