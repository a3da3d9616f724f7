"""The size of the batches of deploys, rollbacks and restarts. See simulated.py."""

import itertools
import unittest

from simulated import SimulatedFaults

SIXTEEN = "{hosts: [host1, host2], per_host: 8}"


class Batches(SimulatedFaults):
    def service(self, *lines, place=SIXTEEN):
        self.c.write("services/web.yaml", "\n".join([
            "service: web", f"place: {place}", "run: [bin/server]", "ports: {main: auto}", "user: auto",
            "health: {ready: {tcp: main}}", *lines, ""]))
        for version in "1", "2":
            self.c.release("web", version)
        self.c.run("deploy", "web", "1")

    def batches(self, *command):
        """Runs the command, and returns how many instances it has started between the exits of old ones."""
        seen = len(self.c.events())
        self.c.run(*command)
        kinds = [one["kind"] for one in self.c.events()[seen:] if one["kind"] != "ready"]
        return [len(list(run)) for kind, run in itertools.groupby(kinds) if kind == "start"]

    def test_default_batches_grow_after_the_first_and_a_rollback_begins_large(self):
        self.service()
        self.assertEqual(self.batches("deploy", "web", "2"), [1, 4, 4, 4, 3])
        self.assertEqual(self.batches("rollback", "web"), [4, 4, 4, 4])

    def test_a_host_runs_at_most_a_quarter_of_its_instances_twice(self):
        self.service(place="{hosts: [host1, host2, host3], per_host: 6}")
        self.assertEqual(max(self.batches("deploy", "web", "2")), 3)

    def test_batches_that_stop_first_are_a_tenth_and_a_rollback_begins_with_one(self):
        self.service("upgrade: {order: stop-first}", place="{hosts: [host1, host2], per_host: 10}")
        self.assertEqual(self.batches("deploy", "web", "2"), [1] + [2] * 9 + [1])
        self.assertEqual(self.batches("rollback", "web"), [1] + [2] * 9 + [1])

    def test_a_written_batch_holds_unless_the_command_has_one(self):
        self.service("upgrade: {batch: 1}")
        self.assertEqual(self.batches("deploy", "web", "2"), [1] * 16)
        self.assertEqual(self.batches("rollback", "web", "--batch", "50%"), [8, 8])
        self.assertEqual(self.batches("deploy", "web", "2", "--batch", "6"), [6, 6, 4])
        self.assertEqual(len(self.c.json("restart", "web", "--batch", "8")["done"]), 16)
        self.c.run("restart", "web", "--batch", "0", check=64)

    def test_a_stateful_service_keeps_one_at_a_time(self):
        self.service("stateful: true", place="{hosts: [host1, host2], per_host: 10}")
        self.assertEqual(self.batches("deploy", "web", "2"), [1] * 20)


if __name__ == "__main__":
    unittest.main()
