"""The lists that divide the project's tests among the steps of CI."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / "tools"))

from testrun import catalog  # noqa: E402


class SelectionTest(unittest.TestCase):
    def test_each_folder_of_end_to_end_tests_has_a_quick_one(self):
        folders = {script.parent.name for script in TOP.glob("tests/e2e/*/test_*.py")}
        listed = {pattern.split("/")[1] for pattern in catalog.patterns_in(TOP / "tests/quick.txt")}
        self.assertEqual(folders - listed, set(), "add a test of these folders to tests/quick.txt")

    def test_a_later_step_has_each_ctest_test_that_the_first_leaves_out(self):
        def configured(preset, unit):
            subprocess.run(["cmake", "-S", TOP, "--preset", preset, "-B", builds / preset, f"-DCLUSTERCTL_UNIT={unit}"],
                           check=True, capture_output=True)
            return catalog.ctest_tests(builds / preset, unit_only=False)

        def names(tests):
            return {test.name.partition("/")[2] for test in tests}

        builds = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        debug = configured("debug", "ON")
        patterns = catalog.patterns_in(TOP / "tests/release_only.txt")
        left_out = names(test for test in debug if any(catalog.matches(test.name, one) for one in patterns))
        self.assertIn("ops_sweep", left_out)
        self.assertEqual(left_out - names(configured("release", "OFF") + configured("asan", "lower")), set())


if __name__ == "__main__":
    unittest.main()
