"""The JSON Schemas and the key reference: they are current, accept valid files and reject wrong ones."""

import json
import re
import sys
import unittest
from pathlib import Path

import jsonschema
import yaml

TOP = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / "packaging"))
import key_reference  # noqa: E402


class Loader(yaml.SafeLoader):
    """As in YAML 1.2, `on` and `no` are strings."""


Loader.add_constructor("tag:yaml.org,2002:bool",
                       lambda _, node: {"true": True, "false": False}.get(node.value, node.value))

SCHEMAS = {kind: json.loads((TOP / f"inventory/schemas/{kind}.json").read_text()) for kind in key_reference.TITLES}
VALID = {"cluster": {"cluster": "c", "hosts": {"h": None}},
         "service": {"service": "s", "place": {"group": "all"}, "run": ["x"]},
         "playbook": {"play": "p", "steps": [{"sync": {}}]}}


def errors(schema, document):
    return [error.message for error in jsonschema.Draft7Validator(schema).iter_errors(document)]


class KeyReferenceTest(unittest.TestCase):
    def test_generated_files_are_current(self):
        stale = [str(path) for path, text in key_reference.generated_files().items() if path.read_text("utf-8") != text]
        self.assertEqual(stale, [], "run packaging/key_reference.py")

    def test_schemas_are_valid(self):
        for kind, schema in SCHEMAS.items():
            jsonschema.Draft7Validator.check_schema(schema)
            self.assertEqual(errors(schema, VALID[kind]), [])

    def test_files_of_the_repository_are_accepted(self):
        roots = [TOP / "inventory", TOP / "playbooks", TOP / "examples"]
        for kind, pattern in (("cluster", r"/cluster\.yaml$"), ("service", r"/services/[^/]+$"),
                              ("playbook", r"/playbooks/[^/]+$")):
            paths = [path for root in roots for path in root.rglob("*.yaml") if re.search(pattern, str(path))]
            self.assertTrue(paths, kind)
            for path in paths:
                self.assertEqual(errors(SCHEMAS[kind], yaml.load(path.read_text("utf-8"), Loader)), [], path)

    def test_every_key_has_a_purpose_and_a_valid_example(self):
        for kind, schema in SCHEMAS.items():
            keys = key_reference.keys_of(kind)
            for path, entry in keys.items():
                self.assertTrue(entry.text and entry.example, path)
                (value,) = yaml.load(entry.example_line(), Loader).values()
                of_key = {**schema, "required": [], "anyOf": [{}],
                          "properties": {**schema["properties"], "example": key_reference.key_schema(path, keys)}}
                self.assertEqual(errors(of_key, {"example": value}), [], path)

    def test_wrong_files_are_rejected(self):
        wrong = {
            "cluster": ["nope: 1", "cluster: Demo", "hosts: {h: {adress: x}}", "hosts: {h: {ssh: {port: 70000}}}",
                        "ssh: {engine: putty}", "alerts: [{on: [crash]}]", "ports: 80"],
            "service": ["run: bin/x", "stop: {grace: 5}", "ports: {main: {sockets: true}}", "ports: {main: any}",
                        "health: {ready: {period: 1s}}", "config: [{file: a}]", "logs: {mode: rw}"],
            "playbook": ["steps: [{deploy: {service: s}}]", "steps: [{check: {instances: all, timeout: 1s}}]",
                         "steps: [{sync: {}, on_failure: [{reboot: {}}]}]", "steps: [{wait: {state: up}}]"],
        }
        for kind, texts in wrong.items():
            self.assertTrue(errors(SCHEMAS[kind], {}))
            for text in texts:
                self.assertTrue(errors(SCHEMAS[kind], {**VALID[kind], **yaml.load(text, Loader)}), text)

    def test_schema_comments_of_the_inventory_name_the_right_file(self):
        for name, kind in (("cluster.yaml", "cluster"), ("services/hello.yaml", "service")):
            path = TOP / "inventory" / name
            target = re.match(r"# yaml-language-server: \$schema=(\S+)\n", path.read_text("utf-8"))[1]
            self.assertEqual(json.loads((path.parent / target).read_text()), SCHEMAS[kind])


if __name__ == "__main__":
    unittest.main()
