"""Each rule of the trial fails a short run that breaks it."""

import subprocess
import sys
import unittest
from pathlib import Path


class Rules(unittest.TestCase):
    def test_each_deliberate_fault_is_a_breach(self):
        faults = {"drop_a_request": "while no fault was active", "delete_an_order": "1 acknowledged orders are lost",
                  "silence_an_outage": "no alert had arrived", "leave_an_edit_undeployed": "the plan is not empty"}
        done = subprocess.run([sys.executable, "-B", Path(__file__).with_name("run.py"), "0", "--only", *faults],
                              stdout=subprocess.PIPE, text=True, timeout=900)
        self.assertEqual(done.returncode, 1, done.stdout)
        for breach in faults.values():
            self.assertRegex(done.stdout, f"FAILED: .*{breach}")

    def test_the_fleets_client_notices_an_outage(self):
        done = subprocess.run([sys.executable, "-B", Path(__file__).with_name("run.py"), "0", "--fleet", "--only",
                               "stop_a_service"], stdout=subprocess.PIPE, text=True, timeout=900)
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertRegex(done.stdout, r"FAILED: stop_a_service: \d+ of \d+ requests")


if __name__ == "__main__":
    unittest.main()
