"""tools/build_time.py, which announces a long build."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

TOOLS = Path(__file__).resolve().parents[2] / "tools"
sys.path.insert(0, str(TOOLS))

from build_time import BYTES_PER_SECOND, Unit, forecast  # noqa: E402

MINUTE = 59 * BYTES_PER_SECOND
PROJECT = """
cmake_minimum_required(VERSION 4.4)
project(sample C)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
file(GLOB SOURCES CONFIGURE_DEPENDS large*.c)
add_library(large STATIC ${SOURCES})
set_target_properties(large PROPERTIES UNITY_BUILD ON)
add_library(small STATIC small.c)
"""


class BuildTimeTest(unittest.TestCase):
    def test_more_cpus_help_until_one_unit_is_the_limit(self):
        units = [Unit(2 * MINUTE, "c++ -O0")] * 6
        for cpus, text in (1, "12 minutes on 1 CPU,"), (3, "4 minutes on 3 CPUs"), (64, "2 minutes on 64 CPUs"):
            self.assertIn(text, forecast("debug", [], units, cpus))

    def test_the_last_optimization_level_counts(self):
        self.assertIn("1 minute on", forecast("release", [], [Unit(MINUTE, "c++ -O2 -O0")], 1))
        self.assertIn("4 minutes on", forecast("release", [], [Unit(MINUTE, "c++ -O2 -Os")], 1))

    def test_only_a_long_build_that_is_still_to_do_is_announced(self):
        def output(*command):
            return subprocess.run(command, cwd=top, check=True, capture_output=True, text=True).stdout

        top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (top / "CMakeLists.txt").write_text(PROJECT)
        (top / "small.c").write_text("int small;\n")
        for name in "large1", "large2":
            (top / f"{name}.c").write_text(f"int {name};" + " " * MINUTE)
        (top / "other-disk").mkdir()
        (top / "build").symlink_to("other-disk")
        output("cmake", "-G", "Ninja", "-B", "build/sample")
        announce = (sys.executable, TOOLS / "build_time.py", "build/sample")
        self.assertIn("Building large in build/sample. This takes about 2 minutes", output(*announce, "large"))
        self.assertEqual(output(*announce, "small"), "")
        output("ninja", "-C", "build/sample")
        self.assertEqual(output(*announce), "")


if __name__ == "__main__":
    unittest.main()
