#!/usr/bin/env python3
"""Kills every process of the shim at random points, under load, and checks what must hold.

FAULT_SECONDS: for how long each test goes on (default 20). FAULT_SEED: of the random choices.
FAULT_KEEP: a directory to which the journal and the acts of a failed test are copied.
"""

import unittest

from shim_faults import FaultCase


class Faults(FaultCase):
    def test_one_process_at_a_time_loses_nothing(self):
        self.kill_one_process_at_a_time()

    def test_both_at_once_doubles_nothing(self):
        self.kill_both_at_once()


if __name__ == "__main__":
    unittest.main()
