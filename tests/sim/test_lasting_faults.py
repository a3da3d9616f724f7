#!/usr/bin/env python3
"""Days on which the faults stay; see lasting_faults.py. FAULT_SEEDS=1-500 chooses other days."""

import os
import unittest

from harness import IS_FULL
from lasting_faults import Story, live_day


class LastingFaults(unittest.TestCase):
    def check(self, story):
        broken, log = live_day(story)
        self.assertFalse(broken, "\n" + log)

    def check_seeds(self, seeds):
        first, _, last = seeds.partition("-")
        for seed in range(int(first), int(last or first) + 1):
            with self.subTest(seed=seed):
                self.check(Story.of(seed))

    def test_a_rollback_ends_an_outage_beside_a_broken_host(self):
        self.check(Story("plain", 3, "order: start-first", "broken host", 2, "everywhere", False, "rollback"))

    def test_the_advice_leads_past_a_bad_host_and_a_bad_previous_version(self):
        for trouble, victim in ("dead host", 0), ("no new start", 1):
            self.check(Story("stateful", 2, "batch: 1", trouble, victim, "everywhere", True, "rollback"))

    def test_a_few_days(self):
        self.check_seeds("1-4")

    def test_many_days(self):
        self.check_seeds(os.environ.get("FAULT_SEEDS", "5-1000" if IS_FULL else "5-150"))


if __name__ == "__main__":
    unittest.main()
