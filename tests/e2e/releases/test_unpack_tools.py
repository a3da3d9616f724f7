#!/usr/bin/env python3
"""`release add --unpack` against tar and unzip: the same files, and the same verdict on damage. It needs no hosts."""

import gzip
import io
import json
import os
import pathlib
import random
import shutil
import stat
import subprocess
import tarfile
import tempfile
import unittest
import zipfile

from harness import CLUSTERCTL

DECOMPOSED = "cafe\u0301"
APPLE_DOUBLE = b"\0\5\26\7\0\2\0\0Mac OS X        \0\0"


def content_of(top):
    return {str(path.relative_to(top)): os.readlink(path) if path.is_symlink() else path.read_bytes()
            for path in top.rglob("*") if path.is_symlink() or path.is_file()}


def flipped(data, at):
    changed = bytearray(data)
    changed[at] ^= 1
    return bytes(changed)


def zstd(data):
    return subprocess.run(["zstd", "-c"], input=data, capture_output=True, check=True).stdout


def tar_of(files):
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as archive:
        for name, content in files.items():
            info = tarfile.TarInfo(name)
            info.size = len(content)
            archive.addfile(info, io.BytesIO(content))
    return out.getvalue()


def zip_of(files):
    """A str is the target of a link."""
    out = io.BytesIO()
    with zipfile.ZipFile(out, "w") as archive:
        for name, content in files.items():
            info = zipfile.ZipInfo(name)
            kind = stat.S_IFLNK if isinstance(content, str) else stat.S_IFDIR if name.endswith("/") else stat.S_IFREG
            info.external_attr = (kind | 0o644) << 16
            archive.writestr(info, content)
    return out.getvalue()


@unittest.skipUnless(all(map(shutil.which, ("zip", "unzip", "zstd"))), "zip, unzip or zstd is not installed")
class UnpackLikeTheTools(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.top / "inventory").mkdir()
        (self.top / "inventory/cluster.yaml").write_text("cluster: demo\nreleases: ../releases\nhosts: {host1: {}}\n")
        self.count = 0

    def run_in(self, directory, *command, check=False):
        return subprocess.run(command, cwd=directory, env={"PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8"},
                              stdin=subprocess.DEVNULL, capture_output=True, check=check)

    def unpack(self, data, *options):
        """The tool's files, the release's files, and clusterctl's answer. A refusal gives None for the files."""
        self.count += 1
        archive, out = self.top / "archive", self.top / f"out{self.count}"
        archive.write_bytes(data)
        out.mkdir()
        tool = self.run_in(out, *(["unzip", "-q"] if b"PK\5\6" in data[-22:] else ["tar", "-xf"]), archive)
        ours = self.run_in(self.top, CLUSTERCTL, "-o", "json", "release", "add", "app", str(self.count), archive,
                           "--unpack", *options)
        release = self.top / f"releases/app/{self.count}"
        self.assertEqual(ours.returncode, 0 if release.exists() else 65, ours.stderr)
        return (None if tool.returncode else content_of(out),
                None if ours.returncode else content_of(release / "files"), ours)

    def assert_same(self, data):
        theirs, ours, answer = self.unpack(data)
        self.assertTrue(theirs)
        self.assertTrue(ours == theirs, answer.stderr)  # a diff of these would take long

    def test_names_sizes_and_bytes_are_kept(self):
        source = self.top / "source"
        source.mkdir()
        (source / DECOMPOSED).write_text("decomposed")
        (source / "caf\u00e9").write_text("composed")
        (source / "link").symlink_to(DECOMPOSED)
        os.link(source / DECOMPOSED, source / "same")
        for name, start in ("ends-in-a-hole", b"data"), ("only-a-hole", b""):
            (source / name).write_bytes(start)
            os.truncate(source / name, 600_000)
        for command in (["tar", "--format=pax", "--sparse", "-cf-", "."], ["tar", "--sparse", "-czf-", "."],
                        ["tar", "--zstd", "-cf-", DECOMPOSED, DECOMPOSED]):
            with self.subTest(command):
                self.assert_same(self.run_in(source, *command, check=True).stdout)
        for zip64 in "-fz-", "-fz":
            self.run_in(source, "zip", "-qry", zip64, f"../a{zip64}.zip", ".", check=True)
            self.assert_same((self.top / f"a{zip64}.zip").read_bytes())
        self.assert_same(zip_of({DECOMPOSED: b"a", "caf\u00e9": b"b", "link": DECOMPOSED}))

    def test_streams_of_several_parts_are_read_whole(self):
        tar = tar_of({"a": b"one", "b": b"two"})
        skippable = b"\x50\x2a\x4d\x18\1\0\0\0x"
        self.assert_same(gzip.compress(tar[:1024]) + gzip.compress(tar[1024:]) + bytes(100))
        self.assert_same(zstd(tar[:1024]) + skippable + zstd(tar[1024:]))
        self.assertEqual(self.unpack(skippable + zstd(tar))[1], {"a": b"one", "b": b"two"})

    def test_what_they_reject_is_refused_as_damaged(self):
        small = tar_of({"a": b"one", "b": b"two"})
        # The last entry ends before a block of 128 KiB does, so the checksum follows what tar needs.
        large = zstd(tar_of({"data": random.Random(1).randbytes(125_000)}))
        zipped = zip_of({"first": b"content", "link": "target", "last": b""})
        for name, data in {
                "zstd checksum": flipped(large, 20_000), "zstd without its checksum": large[:-4],
                "second gzip member": gzip.compress(small[:1024]) + flipped(gzip.compress(small[1024:]), 0),
                "tar header": flipped(small, 1024), "tar data cut": small[:1537],
                "zip data": flipped(zipped, zipped.index(b"content")),
                "zip name": flipped(zipped, zipped.index(b"first")),
                "zip method": flipped(zipped, 9),
                "zip link": flipped(zipped, zipped.index(b"target")),
                "zip directory": flipped(zipped, zipped.rindex(b"PK\1\2"))}.items():
            with self.subTest(name):
                theirs, ours, answer = self.unpack(data)
                self.assertEqual((theirs, ours), (None, None))
                self.assertIn(b"damaged", answer.stderr)

    def test_macos_metadata_is_skipped_with_one_note(self):
        files = {"app/a.sql": b"select 1;", "app/._notes": b"no metadata"}
        for data in (tar_of({"._app": APPLE_DOUBLE, "app/._a.sql": APPLE_DOUBLE, **files}),
                     zip_of({**files, "__MACOSX/": b"", "__MACOSX/._app": APPLE_DOUBLE, "__MACOSX/app/": b"",
                             "__MACOSX/app/._a.sql": APPLE_DOUBLE})):
            _, ours, answer = self.unpack(data, "--strip-components", "1")
            self.assertEqual(ours, {"a.sql": b"select 1;", "._notes": b"no metadata"}, answer.stderr)
            note, = (one for one in json.loads(answer.stdout)["warnings"] if "._" in one)
            self.assertIn("2 files with macOS metadata", note)


if __name__ == "__main__":
    unittest.main()
