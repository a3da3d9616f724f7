#!/usr/bin/env python3
"""`release add --unpack`. It needs no hosts."""

import io
import json
import os
import pathlib
import stat
import subprocess
import tarfile
import tempfile
import unittest
import zipfile

from harness import CLUSTERCTL

SCRIPT = b"#!/bin/sh\n"


def entry(name, content=b"", kind=tarfile.REGTYPE, link="", mode=0o644):
    info = tarfile.TarInfo(name)
    info.size, info.type, info.linkname, info.mode = len(content), kind, link, mode
    return info, io.BytesIO(content)


def sample(top=""):
    return [entry(top or ".", kind=tarfile.DIRTYPE), entry(top + "bin/run", SCRIPT, mode=0o750),
            entry(top + "grüße.txt", b"text"), entry(top + "run", kind=tarfile.SYMTYPE, link="bin/run"),
            entry(top + "same.txt", kind=tarfile.LNKTYPE, link=top + "grüße.txt")]


def stored_zstd(data):
    """One zstd frame with a 128 KiB window and one uncompressed block (RFC 8878)."""
    return b"\x28\xb5\x2f\xfd\x00\x38" + (len(data) << 3 | 1).to_bytes(3, "little") + data


class UnpackTest(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.top / "inventory").mkdir()
        (self.top / "tmp").mkdir()
        (self.top / "inventory/cluster.yaml").write_text(
            "cluster: demo\nreleases: ../releases\nhosts: {host1: {address: 127.0.0.1}}\n")

    def tar(self, name, entries):
        with tarfile.open(self.top / name, "w:gz" if name.endswith(".gz") else "w") as archive:
            for info, content in entries():
                archive.addfile(info, content)
        return self.top / name

    def add(self, version, path, *options, check=0):
        done = subprocess.run([CLUSTERCTL, "-o", "json", "release", "add", "app", version, path, *options], text=True,
                              cwd=self.top, env={"TMPDIR": str(self.top / "tmp")}, capture_output=True, check=False)
        self.assertEqual(done.returncode, check, done.stderr)
        self.assertEqual(os.listdir(self.top / "tmp"), [])
        return json.loads(done.stdout) if check == 0 else done.stderr

    def test_every_format_gives_the_same_release(self):
        first = self.add("gz", self.tar("a.tar.gz", sample), "--unpack")
        self.assertEqual([(file["path"], file["link"] or file["mode"]) for file in first["files"]],
                         [("bin/run", "0555"), ("grüße.txt", "0444"), ("run", "bin/run"), ("same.txt", "0444")])
        (self.top / "a.tar.zst").write_bytes(stored_zstd(self.tar("a.tar", sample).read_bytes()))
        with zipfile.ZipFile(self.top / "a.zip", "w") as archive:
            for name, mode, content in [("bin/run", stat.S_IFREG | 0o755, SCRIPT), ("run", stat.S_IFLNK, b"bin/run"),
                                        ("grüße.txt", stat.S_IFREG, b"text"), ("same.txt", stat.S_IFREG, b"text")]:
                info = zipfile.ZipInfo(name)
                info.external_attr = (mode | 0o644) << 16
                archive.writestr(info, content, zipfile.ZIP_DEFLATED)
        self.tar("top.tar.gz", lambda: sample("app-1/"))
        for name, *options in [["a.tar"], ["a.tar.zst"], ["a.zip"], ["top.tar.gz", "--strip-components", "1"]]:
            with self.subTest(name):
                self.assertEqual(self.add(name, name, "--unpack", *options)["digest"], first["digest"])

    def test_without_the_option_an_archive_stays_a_file_with_a_hint(self):
        added = self.add("1", self.tar("a.tar.gz", sample))
        self.assertEqual([file["path"] for file in added["files"]], ["a.tar.gz"])
        self.assertIn("--unpack", " ".join(added["warnings"]))

    def test_entries_that_escape_or_are_no_files_are_refused(self):
        outside = str(self.top / "outside")
        os.mkdir(outside)
        for why, entries in [
                ("leads out", [entry("../../outside/x")]),
                ("leads out", [entry(outside + "/x")]),
                ("leads out", [entry("x", kind=tarfile.LNKTYPE, link="../../inventory/cluster.yaml")]),
                ("bad.tar: up is a symbolic link", [entry("x"), entry("up", kind=tarfile.SYMTYPE, link="..")]),
                ("entries below it", [entry("d", kind=tarfile.SYMTYPE, link=outside), entry("d/x")]),
                ("no file of the archive", [entry("x", kind=tarfile.LNKTYPE, link="none")]),
                ("FIFO", [entry("x", kind=tarfile.FIFOTYPE)]),
                ("set-ID", [entry("x", mode=0o4755)])]:
            with self.subTest(entries[-1][0].name):
                self.assertIn(why, self.add("1", self.tar("bad.tar", entries.copy), "--unpack", check=65))
                self.assertEqual(os.listdir(outside), [])
        self.assertFalse((self.top / "releases/app/1").exists())

    def test_the_size_limit_counts_hard_links(self):
        path = self.tar("a.tar", lambda: [entry("a", bytes(600)), entry("b", kind=tarfile.LNKTYPE, link="a")])
        self.assertIn("--max-size", self.add("1", path, "--unpack", "--max-size", "1K", check=65))
        self.add("1", path, "--unpack", "--max-size", "2K")

    def test_a_tar_that_is_cut_between_entries_is_refused(self):
        path = self.tar("a.tar", lambda: [entry("a", b"1"), entry("b", b"2")])
        path.write_bytes(path.read_bytes()[:1024])
        self.assertIn("truncated", self.add("1", path, "--unpack", check=65))

    def test_a_zstd_frame_with_a_long_window_is_read(self):
        path = self.tar("a.tar", sample)
        path.write_bytes(stored_zstd(path.read_bytes()).replace(b"\x00\x38", b"\x00\xa8", 1))  # 2 GiB
        self.assertEqual(len(self.add("1", path, "--unpack")["files"]), 4)

    def test_stripping_warns_only_where_tar_differs(self):
        for version, top, warnings in [("1", "app/", 0), ("2", "./app/", 1)]:
            added = self.add(version, self.tar("a.tar", sample(top).copy), "--unpack", "--strip-components", "1")
            self.assertEqual(sum("where tar gives app/bin/run" in one for one in added["warnings"]), warnings)

    def test_damaged_archives_and_wrong_options_are_refused(self):
        path = self.tar("a.tar.gz", sample)
        self.assertIn("would drop", self.add("1", path, "--unpack", "--strip-components", "1", check=65))
        self.add("1", path, "--strip-components", "1", check=64)
        self.add("1", path, "--unpack", "--max-size", "much", check=64)
        self.assertIn("directory", self.add("1", "inventory", "--unpack", check=65))
        whole = path.read_bytes()
        for name, content in [("checksum", whole[:-8] + bytes(4) + whole[-4:]), ("cut", whole[:-20]), ("text", b"hi")]:
            with self.subTest(name):
                path.write_bytes(content)
                self.assertIn("a.tar.gz: ", self.add("1", path, "--unpack", check=65))


if __name__ == "__main__":
    unittest.main()
