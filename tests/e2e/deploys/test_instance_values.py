"""Values for one host or one instance, and the filters that keep a value as text in a config file."""

import json
import unittest
from pathlib import Path
from xml.etree import ElementTree

from failover_case import FAILOVER, FailureCase
from harness import SharedCluster, wait_for
from serve_harness import Master
from simulated import Scenarios

VALUES = """
env: {CACHE: "{{vars.cache}}", ROLE: "{{vars.role}}", SITE: "{{vars.site}}"}
vars: {role: follower}
vars_for:
  - {hosts: [host3], vars: {cache: 8G}}
  - {instances: [0], vars: {role: seed}}
"""
SHARED = "vars: {cache: 1G, site: east}\n"


def values(cluster, service):
    environments = {one["instance"]: cluster.get(one)[1]["env"] for one in cluster.endpoints(service)
                    if one["state"] == "ready"}
    return {name: f"{env['CACHE']} {env['ROLE']}" for name, env in environments.items()}


class VarsFor(Scenarios):
    def furnish(self):
        self.c.append("cluster.yaml", SHARED + "groups: {pool: [host1, host2, host3]}\n")

    def test_an_edit_replaces_only_the_instances_that_it_selects(self):
        self.deployed("edited", place="{hosts: [host1, host2, host3]}", more=VALUES)
        first = {"edited/0": "1G seed", "edited/1": "1G follower", "edited/2": "8G follower"}
        self.assertEqual(values(self.c, "edited"), first)
        before = self.pids("edited")
        self.c.edit("edited", "cache: 8G", "cache: 16G")
        self.c.run("apply", "edited", "--yes")
        self.assertEqual(values(self.c, "edited"), {**first, "edited/2": "16G follower"})
        self.assertEqual([name for name, pid in self.pids("edited").items() if pid != before[name]], ["edited/2"])
        self.assertIn("vars_for.cache", self.c.run("history", "edited").stdout)
        self.c.run("rollback", "edited", "--yes")
        self.assertEqual(values(self.c, "edited"), first)

    def test_a_move_renders_for_the_new_host_from_the_deployed_manifest(self):
        self.deployed("moved", place="{group: pool, count: 2}", more=VALUES)
        self.c.edit("moved", "cache: 8G", "cache: unapplied")
        self.c.run("migrate", "moved/0", "--to", "host3", "--yes")
        self.assertEqual(values(self.c, "moved"), {"moved/0": "8G seed", "moved/1": "1G follower"})
        self.c.run("restart", "moved", "--yes")
        self.assertEqual(values(self.c, "moved"), {"moved/0": "8G seed", "moved/1": "1G follower"})

    def test_a_sample_has_the_host_of_its_instance(self):
        self.c.web("sampled", place="{hosts: [host1, host3]}", more=VALUES)
        self.assertEqual(self.c.json("render", "sampled/1", "--sample")["generation"]["env"]["CACHE"], "8G")


class Failover(FailureCase):
    def test_a_replacement_gets_the_values_of_its_new_host(self):
        self.cluster_yaml += SHARED
        self.deploy("web", [2, 3], count=1, more=FAILOVER + VALUES)
        self.assertEqual(values(self.c, "web"), {"web/0": "1G seed"})
        self.master()
        self.c.bed.kill(2)
        self.await_seen(1, "web", "host3 ready")
        endpoint, = self.c.registry_file(1)["services"]["web"]["endpoints"]
        environment = self.c.get(endpoint)[1]["env"]
        self.assertEqual((environment["CACHE"], environment["ROLE"]), ("8G", "seed"))


class Filters(SharedCluster):
    HOSTS = 1
    PASSWORD = "Zq7<&>\"'\\ü\tXk9"
    KEY = "Jv3 first & line\nsecond <Wm5>"
    PRINTS = '#!/bin/sh\ncat "$1"/app.xml "$1"/app.json\necho done\n{}\n'

    def test_values_stay_text_and_stay_masked(self):
        secret = Path(self.c.inventory, "password")
        secret.write_text(self.PASSWORD)
        self.c.template("xml",
                        "<db key='{{vars.key | xml}}' again=\"{{vars.key|xml}}\">{{secret.password | xml}}</db>\n")
        self.c.template("json", '{"key": "{{vars.key | json}}", "login": "web:{{secret.password | json}}"}\n')
        self.c.manifest("db", json.dumps({
            "service": "db", "place": {"hosts": ["host1"]}, "run": ["bin/run", "{{conf_dir}}"],
            "config": [{"template": "xml", "path": "app.xml"}, {"template": "json", "path": "app.json"}],
            "secrets": ["key", {"password": {"file": "password"}}], "upgrade": {"observe": "1s"},
            "vars_for": [{"instances": [0], "vars": {"key": self.KEY}}]}))
        self.c.release("db", "1", {"bin/run": self.PRINTS.format("exec sleep 1000")})
        self.c.run("deploy", "db", "1")

        def deployed(name):
            return self.c.run("run", "--inside", "db/0", "--", "od", "-An", "-v", "-tx1", "{{conf_dir}}/" + name).stdout

        element = ElementTree.fromstring(bytes.fromhex(deployed("app.xml")))
        self.assertEqual((element.text, element.attrib), (self.PASSWORD, {"key": self.KEY, "again": self.KEY}))
        self.assertEqual(json.loads(bytes.fromhex(deployed("app.json"))),
                         {"key": self.KEY, "login": "web:" + self.PASSWORD})

        wait_for(lambda: "done" in self.c.run("logs", "db").stdout, what="the output")
        with Master(self.c) as master:
            master.await_leader()
            shown = [json.dumps(master.get("logs", service="db"))]
        shown += [self.c.run(*command).stdout for command in (
            ["render", "db/0"], ["render", "db", "--manifest"], ["-o", "json", "render", "db/0"])]
        secret.write_text(self.PASSWORD.replace("Zq7", "Zq7Zq7"))
        self.c.edit("db", "Jv3", "Jv3Jv3")
        shown += [self.c.run("render", "db/0", "--diff").stdout, self.c.run("plan", "--diff", check=(0, 2)).stdout]
        self.c.release("db", "2", {"bin/run": self.PRINTS.format("exit 1")})
        evidence = Path(self.c.directory, "evidence")
        failed = self.c.run("deploy", "db", "2", "--evidence", evidence, check=3)
        shown += [failed.stdout + failed.stderr,
                  "".join(path.read_text() for path in evidence.rglob("*") if path.is_file())]
        for text in shown:
            self.assertIn("secret)", text)
            self.assertNotRegex(text, "Zq7|Xk9|Jv3|Wm5")


if __name__ == "__main__":
    unittest.main()
