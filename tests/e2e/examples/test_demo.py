"""examples/sudoku on test hosts, with the programs and the steps of ./dev demo."""

import os
import sys
import tempfile
import unittest

from harness import BUILD_DIR, TOP, Testbed, namespaces_permitted

sys.path.insert(0, os.path.join(TOP, "examples"))

from demo import HOSTS, Demo  # noqa: E402


@unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
class SudokuExample(unittest.TestCase):
    def test_an_upgrade_under_load_loses_no_request(self):
        demo = Demo(BUILD_DIR, self.enterContext(tempfile.TemporaryDirectory()))
        bed = Testbed(HOSTS, fast=True).up()
        self.addCleanup(bed.down)
        demo.prepare(bed)
        demo.clusterctl("deploy", "sudoku-solver", "1.0.0")
        demo.clusterctl("deploy", "web-server", "1.0.0")
        load = self.enterContext(demo.start_load(rate=20))
        self.addCleanup(load.kill)
        demo.clusterctl("deploy", "sudoku-solver", "1.1.0")
        self.assertEqual(demo.summary(load), 0)
        solvers = demo.json("resolve", "sudoku-solver")["endpoints"]
        self.assertEqual([one["version"] for one in solvers], ["1.1.0"] * 3)


if __name__ == "__main__":
    unittest.main()
