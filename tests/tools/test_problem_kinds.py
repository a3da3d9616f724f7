"""Each kind of problem is documented. A new one can fail `status --fail-on`, so it also needs a line in the upgrade
steps and a Prometheus rule. tests/unit/serve/problems_test.cc checks next steps and metrics."""

import re
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]

# Add no kind here.
KINDS_OF_0_11_0 = set("""
    no-quorum no-leader locked-out undelivered brake failover-paused failover inventory host disk registry service-down
    primary instance data crashing crowded blocked backup backup-gap missed-run rollout canary certificate route errors
    difference alert""".split())


def find(pattern, path):
    return re.findall(pattern, (TOP / path).read_text("utf-8"))


def kinds():
    [names] = find(r"(?s)kProblemKindNames = [^{]*\{(.*?)\}", "src/serve/core/problem_kind.h")
    return set(re.findall(r'"(.+?)"', names))


class ProblemKindsTest(unittest.TestCase):
    def test_the_reference_and_the_api_list_each(self):
        table = find(r"(?s)## Kinds\n(.*?)\n## ", "docs/reference/problem-kinds.md")[0]
        self.assertEqual(set(re.findall(r"(?m)^\| `([a-z-]+)", table)), kinds())
        [names] = find(r"enum: \[(no-quorum, no-leader[^]]*)\]", "src/serve/api/openapi.yaml")
        self.assertEqual({*re.findall(r"[a-z-]+", names), "alert"}, kinds())

    def test_the_upgrade_steps_name_each_new_one(self):
        lines = " ".join(find(r"The new problem ((?:`[a-z-]+`(?: or )?)+)", "CHANGELOG.md"))
        self.assertEqual(kinds() - KINDS_OF_0_11_0 - set(re.findall(r"`(.+?)`", lines)), set())

    def test_a_prometheus_rule_names_each_new_one(self):
        named = "|".join(find(r'kind=~?"(.+?)"', "examples/monitoring/alerts.yml")).split("|")
        self.assertEqual(kinds() - KINDS_OF_0_11_0 - set(named), set())


if __name__ == "__main__":
    unittest.main()
