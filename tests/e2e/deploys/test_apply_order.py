"""Which services a default `apply` changes together: scenarios (see simulated.py)."""

import itertools
import re
import unittest

from simulated import Scenarios, simulated_hosts


@simulated_hosts
class DefaultOrder(Scenarios):
    def edited(self, **special):
        """Deploys the services s1 to s4, and then edits them all. `special` has the arguments of some manifests."""
        self.services = [f"s{number}" for number in range(1, 5)]
        for service in self.services:
            self.deployed(service, **special.get(service, {}))
            self.c.append(f"services/{service}.yaml", "env: {LEVEL: two}\n")
        self.c.bed.ask("use-lanes")  # simulated threads otherwise run one after another

    def overlaps(self, *options):
        """The pairs of services whose lines about instances are interleaved."""
        lines = re.findall(r"\b(s\d)/\d", self.c.run("-v", "apply", *options).stderr)
        spans = {one: (lines.index(one), len(lines) - lines[::-1].index(one)) for one in self.services}
        return {(one, other) for one, other in itertools.combinations(self.services, 2)
                if spans[one][0] < spans[other][1] - 1 and spans[other][0] < spans[one][1] - 1}

    def test_the_first_goes_alone_and_the_others_together(self):
        self.edited()
        self.assertEqual(self.overlaps(), {("s2", "s3"), ("s2", "s4"), ("s3", "s4")})

    def test_parallel_1_changes_one_at_a_time(self):
        self.edited()
        self.assertEqual(self.overlaps("--parallel", 1), set())

    def test_a_service_with_a_gap_goes_alone(self):
        self.edited(s2={"place": "{hosts: [host1]}", "order": "stop-first"})
        self.assertEqual(self.overlaps(), {("s3", "s4")})

    def test_a_stateful_service_goes_alone(self):
        self.edited(s4={"order": "stop-first", "more": "stateful: true\n"})
        self.assertEqual(self.overlaps(), {("s2", "s3")})


if __name__ == "__main__":
    unittest.main()
