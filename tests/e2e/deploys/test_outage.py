"""Commands during an outage, beside a broken host or a broken manifest. See simulated.py."""

import json
import os
import re
import shutil
import subprocess
import unittest

import sudoku_front
from harness import TOP, Cluster, namespaces_permitted, wait_for
from simulated import Scenarios, simulated_hosts

SOLVER, WEB = "sudoku-solver", "web-server"
PROCESSES = "processes: {web: {}, worker: {place: {hosts: [host2]}}}\n"


@simulated_hosts
class Outage(Scenarios):
    def crash(self, service, version):
        """From now on, this version of the service crashes."""
        usual = self.c.bed.behavior
        self.c.bed.behavior = lambda process, host: (
            {"crashes": True, "exit_status": 3} if (process["service"], process["version"]) == (service, version)
            else usual(process, host))
        for host in 1, 2, 3:
            for process in self.c.bed.processes(host):
                if (process["service"], process["version"]) == (service, version):
                    self.c.bed.ask("kill-process", host=host, pid=process["pid"])
        self.c.bed.ask("sleep", ms=6000)

    def application(self):
        self.c.web("app", more=PROCESSES)
        for version in "1", "2", "3":
            self.c.release("app", version)
            for process in "app-web", "app-worker":
                self.c.bed.programs[process, version] = self.c.bed.programs["app", version]
        for version in "1", "2":
            self.c.run("deploy", "app", version)

    def test_a_hotfix_whose_only_worker_fails_on_a_good_host_is_not_recorded(self):
        self.application()
        for version in "2", "3":
            self.crash("app-worker", version)
        done = self.c.run("deploy", "app", "3", check=3)
        self.assertIn("app-worker now: no instance serves", done.stdout)
        self.assertEqual(self.c.versions("app-web"), ["2", "2"])
        self.c.run("rollback", "app")
        self.assertEqual(self.c.versions("app-web") + self.c.versions("app-worker"), ["1"] * 3)

    def test_an_instance_in_a_crash_loop_does_not_block_its_own_rollback(self):
        self.deployed("api", "1", "2", order="stop-first")
        usual = self.c.bed.behavior
        self.c.bed.behavior = lambda process, host: (
            {"lifetime_ms": 4000, "exit_status": 9} if process["version"] == "2" else usual(process, host))
        self.c.bed.ask("break-disk", host=2)
        for host in 1, 2:
            self.c.bed.ask("kill-process", host=host, pid=self.c.bed.processes(host)[0]["pid"])
        self.c.bed.ask("sleep", ms=30_000)
        self.c.wait_for(lambda: not self.c.bed.processes(1))
        self.c.wait_for(lambda: any(one["ready"] for one in self.c.bed.processes(1)))
        self.assertIn("api now: 1 instance serves version 1", self.c.run("rollback", "api", check=2).stdout)

    def test_status_advises_no_rollback_for_an_instance_that_a_hotfix_has_passed(self):
        self.deployed("api", "1", "2", place="{hosts: [host1, host2, host3]}")
        self.c.release("api", "3")
        self.c.bed.ask("fill-disk", host=3)
        self.crash("api", "2")
        self.assertIn("on host3, then repeat the command", self.c.run("deploy", "api", "3", check=2).stdout)
        advice = [step["command"] for problem in self.c.json("status", check=None)["problems"]
                  for step in problem["next"]]
        self.assertIn("clusterctl stop api/2", advice)
        self.assertEqual([one for one in advice if "rollback" in one], [])

    def test_an_applications_hotfix_passes_the_full_host_of_its_only_worker(self):
        self.application()
        self.c.bed.ask("fill-disk", host=2)
        self.crash("app-web", "2")
        self.assertIn("app-worker", self.c.run("deploy", "app", "3", check=2).stdout)
        self.assertEqual([one["version"] for one in self.c.endpoints("app-web") if one["state"] == "ready"], ["3"])

    def test_an_instance_that_a_rollback_has_passed_is_replaced_before_it_gets_clients(self):
        self.deployed("api", "1", "2")
        self.c.bed.ask("break-disk", host=2)
        self.crash("api", "2")
        self.c.run("rollback", "api", check=2)
        self.c.bed.ask("mend-disk", host=2)
        self.c.run("sync")
        self.assertEqual(self.c.versions("api"), ["1", "1"])

    def test_a_second_rollback_is_refused_and_names_both_directions(self):
        self.deployed("api", "1", "2", "3")
        self.c.run("rollback", "api")
        refusal = self.c.run("rollback", "api", check=77).stderr
        self.assertEqual(self.c.versions("api"), ["2", "2"])
        self.assertIn("'clusterctl rollback api 1'", refusal)
        self.assertIn("'clusterctl rollback api 3'", refusal)
        self.c.run("rollback", "api", "3")
        self.assertEqual(self.c.versions("api"), ["3", "3"])

    def test_an_interrupt_advises_no_skipping_of_hosts_that_answer(self):
        self.deployed("api", "1", place="{hosts: [host1, host2, host3]}")
        self.c.release("api", "2")
        _, done = self.c.run_faulty(2, "interrupt", "deploy", "api", "2", name="publish")
        self.assertEqual(done.returncode, 130)
        self.assertIn("deploy api 2", done.stdout + done.stderr)
        self.assertNotIn("--skip-unreachable", done.stdout + done.stderr)

    def test_a_broken_manifest_of_its_own_blocks_no_command_that_uses_what_is_deployed(self):
        self.deployed("api", "1", "2", place="{group: all, count: 1}")
        self.c.append("services/api.yaml", "<<<<<<< HEAD\n")
        for command in (["rollback", "api"], ["migrate", "api/0", "--to", "host3"], ["drain", "host3"],
                        ["undrain", "host3"]):
            self.assertIn("going on with what is deployed", self.c.run(*command, "--yes").stderr)
        self.assertIn("no operation is in progress", self.c.run("lock", "break", "api", "--yes", check=1).stderr)
        self.assertEqual(self.c.versions("api"), ["1"])

    def dependent_on_a_full_host(self):
        self.deployed("api", "1", "2")
        self.c.web("front", place="{hosts: [host1, host3]}", more="depends_on: [api]\non_change: {api: reload}\n")
        self.c.edit("front", "app.conf.mustache", "peers.mustache")
        self.c.template("peers.mustache", "{{#services.api}}{{port.main}} {{/services.api}}")
        self.c.release("front", "1")
        self.c.run("deploy", "front", "1")
        self.c.bed.ask("fill-disk", host=3)

    def test_a_stopped_dependent_instance_on_a_full_host_blocks_no_rollback(self):
        self.dependent_on_a_full_host()
        self.assertIn("stop it to go on without it", self.c.run("rollback", "api", check=3).stdout)
        self.c.run("stop", "front/1", "--yes", check=2)
        self.c.run("rollback", "api", check=None)
        self.assertEqual(self.c.versions("api"), ["1", "1"])

    def test_a_pending_reload_on_a_full_host_blocks_no_other_service(self):
        self.deployed("aside", place="{hosts: [host1]}", more="env: {LEVEL: one}\n")
        self.dependent_on_a_full_host()
        self.c.run("stop", "api/1", "--yes", check=2)
        self.c.edit("aside", "LEVEL: one", "LEVEL: two")
        self.assertNotIn("was edited", self.c.run("plan").stdout)
        self.c.run("apply", "--yes", check=None)
        self.assertEqual(self.c.get(self.c.endpoints("aside")[0])[1]["env"]["LEVEL"], "two")

    def test_an_error_in_another_manifest_blocks_no_emergency(self):
        self.c.append("cluster.yaml", "groups: {pool: [host1, host2]}\n")
        self.deployed("api", "1", "2", place="{group: pool, count: 2}")
        self.deployed("other", more="depends_on: [api]\n")
        pids = self.pids("other")
        self.c.append("services/other.yaml", "limits: {memroy: 1G}\n")
        for command in "rollback api", "restart api", "scale api 3", "drain api/0", "undrain api/0", "stop api/2", \
                       "start api/2":
            self.assertIn("other", self.c.run(*command.split(), "--yes").stderr, command)
        for command in "deploy api 2", "apply", "validate":
            self.c.run(*command.split(), check=65)
        self.c.edit("other", "memroy", "memory")
        self.assertEqual((self.c.versions("api"), self.pids("other")), (["1"] * 3, pids))

    def test_an_interrupt_restores_the_variable_that_was_being_spread(self):
        self.c.append("cluster.yaml", "vars: {db: good}\n")
        self.deployed("api", place="{hosts: [host1], per_host: 4}", more='env: {DB: "{{vars.db}}"}\n')
        with open(f"{self.c.inventory}/cluster.yaml") as file:
            self.c.write("cluster.yaml", file.read().replace("db: good", "db: wrong"))

        def values():
            return [self.c.get(one)[1]["env"]["DB"] for one in self.c.endpoints("api")]

        running = self.c.start("apply", "--yes")
        self.c.wait_for(lambda: "wrong" in values())
        self.c.run("rollback", "api", "--interrupt")
        self.assertEqual((running.wait(), values()), (3, ["good"] * 4))

    def test_a_rollback_names_a_tag_that_it_keeps(self):
        self.deployed("api", "1", "2")
        self.c.append("services/api.yaml", "tags: [wrong]\n")
        self.c.run("apply", "api")
        self.assertEqual(self.c.json("rollback", "api")["kept"], ["tags"])

    def test_a_reload_takes_an_instance_that_is_starting_last(self):
        self.deployed("api", place="{hosts: [host1, host2, host3]}", start_timeout="30s")
        self.c.bed.behavior = lambda _process, _host: {"never_ready": True}
        self.c.bed.ask("kill-process", host=1, pid=self.c.bed.processes(1)[0]["pid"])
        self.c.bed.ask("sleep", ms=1000)
        report = self.c.json("reload", "api", check=2)
        self.assertEqual([one["instance"] for one in report["failures"]], ["api/0"])
        self.assertEqual(report["done"], ["api/1", "api/2"])


@unittest.skipUnless(namespaces_permitted(), "a small disk needs root and namespaces")
class Sudoku(unittest.TestCase):
    def test_one_rollback_ends_the_outage_beside_a_full_disk(self):
        c = self.enterContext(Cluster(3, disk_size={3: "300M"}))
        for part in "services", "templates":
            shutil.copytree(os.path.join(TOP, "examples/sudoku/inventory", part), os.path.join(c.inventory, part),
                            dirs_exist_ok=True)
        c.append("cluster.yaml", "groups: {solvers: [host1, host2, host3], front: [host1]}\n")
        sudoku_front.add_releases(c)
        for service in SOLVER, WEB:
            c.run("deploy", service, "1.0.0")
        c.edit(SOLVER, "run: [bin/", """run: [/bin/sh, -c, 'test ! -e /etc/poison && exec "$0" "$@"', bin/""")
        c.edit(SOLVER, "bin/sudoku-solver,", '"{{release_dir}}/bin/sudoku-solver",')
        c.append(f"services/{SOLVER}.yaml", "upgrade: {observe: 0s}\n")
        c.run("deploy", SOLVER, "1.1.0")
        for host in 1, 2, 3:
            c.bed.exec(host, "touch", "/etc/poison")
        c.run("signal", "KILL", SOLVER, "--yes")
        c.use_up_reserve(3)
        c.bed.exec(3, "cat /dev/zero >/opt/clusterctl/filler", check=False)
        wait_for(lambda: all(one["state"] != "ready" for one in c.instances(SOLVER).values()), what="the outage")

        said = c.run("rollback", SOLVER, check=2).stdout
        self.assertNotIn("repeat the command", said)
        finish = re.search(r"make room on host3, then run 'clusterctl ([^']+)'", said)[1]
        load = [sudoku_front.example("sudoku-load", "bin", "sudoku-load"), "--rate", "20", "--duration", "1s",
                "--timeout", "20s", "-o", "json", "--target", ",".join(map(sudoku_front.url_of, c.endpoints(WEB)))]
        result = json.loads(subprocess.run(load, stdout=subprocess.PIPE).stdout)
        self.assertEqual((result["ok"], result["failed"]), (20, 0), result)

        c.bed.exec(3, "rm", "/opt/clusterctl/filler")
        c.run(*finish.split())
        self.assertEqual([one["version"] for one in c.endpoints(SOLVER)], ["1.0.0"] * 3)


if __name__ == "__main__":
    unittest.main()
