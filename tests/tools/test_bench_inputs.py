"""The benchmarks install what they need."""

import runpy
import shutil
import tempfile
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]


class NewCloneTest(unittest.TestCase):
    def test_the_everyday_application_gets_its_packages(self):
        with tempfile.TemporaryDirectory() as directory:
            clone = Path(directory)
            for part in "web", "bench/everyday":
                shutil.copytree(TOP / part, clone / part, ignore=shutil.ignore_patterns("node_modules"))
            application = runpy.run_path(str(clone / "bench/everyday/application.py"))["Application"](clone, quick=True)
            self.assertTrue((application.directory / "packages/0/node_modules/package.json").is_file())
