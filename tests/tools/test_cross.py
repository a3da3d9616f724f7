"""The inputs of the aarch64 build. The build itself is slow, so only `./dev package` and `./dev vm` run all of it."""

import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / "packaging"))
import cross  # noqa: E402
from commands import output_of  # noqa: E402


class SysrootTest(unittest.TestCase):
    def test_it_has_every_library_that_the_build_looks_for(self):
        with tempfile.TemporaryDirectory() as build:
            output_of("cmake", "-S", TOP, "-B", build, "-G", "Ninja", "-DBUILD_TESTING=OFF")
            cache = Path(build, "CMakeCache.txt").read_text()
        libraries = re.findall(r"(?m):FILEPATH=(/usr/lib/.*\.(?:a|so))$", cache)
        packages = {line.split(":")[0] for line in output_of("dpkg-query", "--search", *libraries).splitlines()}
        self.assertIn("libssl-dev", packages)
        self.assertEqual(packages - set(cross.LIBRARIES), set())


class CompilerTest(unittest.TestCase):
    def test_no_package_is_built_without_the_shim_for_aarch64_unless_asked(self):
        work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, output in ("dpkg", "amd64"), ("javac", "javac 17"):
            (work / name).write_text(f"#!/bin/sh\necho {output}\n")
            (work / name).chmod(0o755)
        done = subprocess.run([sys.executable, "-B", TOP / "packaging/build.py", "--out", work / "dist"],
                              env={"PATH": str(work)}, capture_output=True, text=True)
        self.assertEqual(done.returncode, 1)
        self.assertIn("or pass --no-aarch64", done.stderr)
        self.assertFalse((work / "dist").exists())


if __name__ == "__main__":
    unittest.main()
