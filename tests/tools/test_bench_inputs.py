"""The benchmarks install what they need, and cover every command."""

import os
import re
import runpy
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]


class WideTest(unittest.TestCase):
    def test_each_command_has_an_entry_or_a_reason_for_none(self):
        table = (TOP / "src/model/commands/command_table.cc").read_text()
        wide = runpy.run_path(str(TOP / "bench/wide/entries.py"))
        self.assertCountEqual([*{entry.row for entry in wide["ENTRIES"]}, *wide["WITHOUT_ENTRY"]],
                              re.findall(r'\.name = "(.+?)"', table))


class NewCloneTest(unittest.TestCase):
    def test_the_everyday_application_gets_its_packages(self):
        with tempfile.TemporaryDirectory() as directory:
            clone = Path(directory)
            for part in "web", "bench/everyday":
                shutil.copytree(TOP / part, clone / part, ignore=shutil.ignore_patterns("node_modules"))
            application = runpy.run_path(str(clone / "bench/everyday/application.py"))["Application"](clone, quick=True)
            self.assertTrue((application.directory / "packages/0/node_modules/package.json").is_file())

    def test_every_benchmark_loads_beside_the_python_package_of_supervisord(self):
        with tempfile.TemporaryDirectory() as directory:
            Path(directory, "supervisor").mkdir()
            Path(directory, "supervisor/__init__.py").touch()
            listed = subprocess.run([sys.executable, "-B", TOP / "bench/run.py", "--list"], capture_output=True,
                                    text=True, env={**os.environ, "PYTHONPATH": directory})
        self.assertEqual(listed.returncode, 0, listed.stderr)
        self.assertIn("fleet", listed.stdout)
