#!/usr/bin/env python3
"""`validate` against other judges of the same text: the JSON Schemas, and Debian's crontab. It needs no hosts."""

import json
import pathlib
import shutil
import subprocess
import tempfile
import unittest

import jsonschema

from harness import CLUSTERCTL, TOP

MANIFEST = {"service": "s", "release": "none", "place": {"hosts": ["h"]}, "run": ["/bin/true"]}
CLUSTER = {"cluster": "demo", "hosts": {"h": None}}


class SyntaxAgreement(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.top / "services").mkdir()
        (self.top / "templates").mkdir()
        (self.top / "templates/t").write_text("text\n")

    def validate(self, cluster=CLUSTER, service=MANIFEST):
        (self.top / "cluster.yaml").write_text(json.dumps(cluster))
        (self.top / "services/s.yaml").write_text(json.dumps(service))
        done = subprocess.run([CLUSTERCTL, "-i", self.top, "-o", "json", "validate"], capture_output=True, check=False)
        return json.loads(done.stdout)

    def assert_schema_agrees(self, kind, keys_with, values):
        schema = jsonschema.Draft7Validator(json.loads(pathlib.Path(TOP, f"inventory/schemas/{kind}.json").read_text()))
        verdicts = set()
        for value in values:
            document = {**(CLUSTER if kind == "cluster" else MANIFEST), **keys_with(value)}
            answer = self.validate(**{kind: document})
            verdicts.add(answer["valid"])
            with self.subTest(keys_with(value)):
                self.assertEqual(schema.is_valid(document), answer["valid"], answer["problems"])
        self.assertEqual(verdicts, {True, False}, answer)

    def test_the_schemas_accept_the_same_forms_of_values(self):
        for keys_with, values in (
                (lambda v: {"stop": {"grace": v}}, ["2s", "1500ms", "02m", "1.5s", ".s", "1m30s", "2S", "2", 2]),
                (lambda v: {"limits": {"core": v}}, ["2G", "64K", "4096", 4096, "1.5G", "2g", "2GB", "2T", -1]),
                (lambda v: {"limits": {"cpu": v}}, [2, 0.5, "1.5", ".5", "1.", "1e1", 0, -1, "two"]),
                (lambda v: {"umask": v}, ["027", "0o27", "7", "0777", 22, "1777", "08", -1]),
                (lambda v: {"config": [{"template": "t", "path": "t", "mode": v}]},
                 ["0640", "0o640", "640", 640, "64", "4755", "00640"]),
                (lambda v: {"upgrade": {"batch": v}}, [2, "2", "25%", "100%", 0, "0%", "101%", "02", 10001]),
                (lambda v: {"place": {"hosts": ["h"], "per_host": v}}, [1, "1", "01", "+1", 1.5])):
            self.assert_schema_agrees("service", keys_with, values)
        self.assert_schema_agrees("cluster", lambda v: {"ports": v}, ["21000-21999", "0-10", "021000-21999", "80"])
        self.assert_schema_agrees(
            "cluster", lambda v: {"alerts": [{"on": ["disk"], "exec": ["/bin/true"], "thresholds": {"disk": v}}]},
            ["1%", "99%", "0%", "100%", "090%", 90])

    @unittest.skipUnless(shutil.which("crontab"), "cron is not installed")
    def test_schedules_that_crontab_accepts_are_valid_and_doubtful_ones_get_a_warning(self):
        for schedule, warning in {
                "*/60 * * * *": "", "0 */24 * * *": "", "0 0 1 */12 1-7/8": "", " @daily ": "", "007 *,5 * * *": "",
                "*/90 * * * *": "matches only 0", "*/99999999999 * * * *": "matches only 0",
                "0 22-2,5 * * *": "runs backward", "0 0 * nov-feb *": "never runs", "0 0 30 2 *": "never runs",
                "0 0 * * 5#2": 'is read as "5"', "1-5-7 * * * *": 'is read as "1-5"',
                "*/0 * * * *": None, "1, * * * *": None, "0 0 * * 5L": None, "0 0 ? * *": None}.items():
            with self.subTest(schedule):
                (self.top / "crontab").write_text(f"{schedule} true\n")
                checked = subprocess.run(["crontab", "-n", self.top / "crontab"], capture_output=True, check=False)
                answer = self.validate(service={**MANIFEST, "schedule": schedule})
                self.assertEqual([checked.returncode == 0, answer["valid"]], [warning is not None] * 2)
                said = " ".join(one["message"] for one in answer["warnings"] if "schedule" in one["message"])
                self.assertTrue(warning in said if warning else not said, said)


if __name__ == "__main__":
    unittest.main()
