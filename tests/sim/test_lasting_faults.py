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

    def test_a_rollback_does_not_wait_for_a_shim_that_hangs_during_the_push(self):
        self.check(Story("plain", 3, "order: start-first", "hung shim", 0, "nowhere", False, "rollback", 3))

    def test_a_rollback_that_failed_after_a_failed_fix_can_be_repeated(self):
        self.check(Story("plain", 2, "order: stop-first", "no new start", 1, "everywhere", False, "late hotfix",
                         allows_degraded=True))

    def test_an_undo_that_has_lost_ssh_withdraws_no_member_of_a_replica_set(self):
        self.check(Story("replica set", 3, "batch: 1", "lost SSH to all", 0, "nowhere", False, "hotfix", 22))

    def test_a_deploy_that_loses_a_host_during_the_push_names_a_way_on(self):
        self.check(Story("replica set", 3, "batch: 1", "lost SSH", 1, "nowhere", False, "hotfix", 3, True))

    def test_a_deploy_watches_a_repaired_instance_before_it_stops_the_only_stable_one(self):
        self.check(Story("plain", 2, "order: stop-first", "hanging start", 1, "partly", False, "late hotfix",
                         has_leader=True))

    def test_a_shim_that_hangs_before_its_instance_is_published_undoes_no_rollback(self):
        self.check(Story("dependency", 3, "order: stop-first", "hung shim", 2, "everywhere", False, "rollback", 11))

    def test_a_few_days(self):
        self.check_seeds("1-4")

    def test_many_days(self):
        self.check_seeds(os.environ.get("FAULT_SEEDS", "5-1000" if IS_FULL else "5-150"))


class Mutants(unittest.TestCase):
    """Each story holds with all rules, and the oracle must notice if one is missing; see dropRule() in cli/main.cc."""

    def check(self, rule, harm, story):
        broken, log = live_day(story)
        self.assertFalse(broken, "\n" + log)
        broken, log = live_day(story, without_rule=rule)
        self.assertIn(harm, [one.partition(":")[0] for one in broken], "\n" + log)

    def test_a_rollback_that_has_cost_an_instance_stops(self):
        self.check("stops_after_loss", "fewer",
                   Story("plain", 3, "order: stop-first", "no new start anywhere", 0, "nowhere", False, "rollback"))

    def test_a_rollback_that_loses_ssh_leaves_the_instances_published(self):
        self.check("keeps_unreachable_published", "outage",
                   Story("plain", 2, "order: stop-first", "lost SSH to all", 0, "nowhere", False, "rollback", 8))

    def test_a_hotfix_that_crashes_late_fails_and_one_rollback_passes_it(self):
        self.check("watches_recovery", "untrue",
                   Story("plain", 3, "order: start-first", "stopped", 0, "everywhere", False, "late hotfix"))

    def test_a_second_rollback_changes_nothing(self):
        self.check("refuses_second_rollback", "back",
                   Story("plain", 3, "order: start-first", "stopped", 0, "nowhere", False, "rollback",
                         has_colleague=True))

    def test_a_rollback_displaces_a_doomed_failover(self):
        self.check("displaces_repairs", "slow",
                   Story("plain", 3, "order: start-first", "dead host", 1, "everywhere", False, "rollback",
                         has_leader=True))

    def test_an_instance_that_a_rollback_has_passed_loses_its_clients(self):
        self.check("remembers_passed_instances", "stale",
                   Story("plain", 3, "order: start-first", "no new start", 1, "nowhere", False, "rollback",
                         has_leader=True))

    def test_a_recovery_publishes_without_waiting_for_dependent_services(self):
        self.check("publishes_before_dependents", "late",
                   Story("dependency", 3, "order: start-first", "stopped", 0, "everywhere", False, "rollback"))

    def test_a_hotfix_passes_the_full_host_of_the_only_worker(self):
        self.check("passes_unfit_process", "partial",
                   Story("application", 3, "order: start-first", "full disk", 1, "everywhere", False, "hotfix"))

    def test_a_rollback_works_with_a_broken_manifest(self):
        self.check("ignores_broken_manifests", "partial",
                   Story("plain", 3, "order: start-first", "stopped", 0, "everywhere", False, "rollback",
                         has_broken_manifest=True))

    def test_a_rollback_gives_up_on_a_shim_that_hangs(self):
        self.check("gives_up_on_hung_hosts", "slow",
                   Story("plain", 3, "order: start-first", "hung shim", 1, "nowhere", False, "rollback", 8))


if __name__ == "__main__":
    unittest.main()
