"""How a roll-out goes: canary, observe window, budgets, drains, what is put back. See simulated.py."""

import functools
import json
import os
import signal
import socket
import threading
import unittest

from harness import SERVER
from simulated import Scenarios, real_hosts


class RolloutTest(Scenarios):
    def web(self, service, upgrade, place="{hosts: [host1, host2, host3]}"):
        self.c.web(service, place=place)
        path = f"{self.c.inventory}/services/{service}.yaml"
        with open(path) as file:
            lines = [line for line in file if not line.startswith("upgrade:")]
        observe = "" if "observe" in upgrade else "observe: 0s, "
        self.c.manifest(service, "".join(lines) + f"upgrade: {{{observe}{upgrade}}}\n")

    def deployed(self, service, upgrade, **more):
        self.web(service, upgrade, **more)
        self.c.release(service, "1.0.0")
        self.c.run("deploy", service, "1.0.0")

    def running(self, service):
        return {i: (s["pid"], s["version"]) for i, s in self.c.instances(service).items()}

    def release_that_dies(self, service, condition="True"):
        self.c.release(service, "1.1.0", dies_if=condition)

    def release_that_needs(self, service, version):
        """One that does not start on hosts where spoil() was called."""
        self.c.release(service, version, crashes_if=f"exists('/opt/clusterctl/fail-{service}')")

    def spoil(self, service, host):
        self.c.bed.exec(host, "touch", f"/opt/clusterctl/fail-{service}")

    def mend(self, service, host):
        self.c.bed.exec(host, "rm", f"/opt/clusterctl/fail-{service}")

    @real_hosts
    def test_a_canary_that_dies_while_it_is_observed_is_all_that_was_ever_tried(self):
        self.deployed("canary", "canary: 1, batch: 100%, drain: 1s")
        before, endpoints = self.running("canary"), self.c.endpoints("canary")
        self.c.edit("canary", "observe: 0s", "observe: 60s")
        self.c.release("canary", "1.1.0", dies_if="True", dies_after=3)
        done = self.c.run("deploy", "canary", "1.1.0", check=3)
        self.assertIn("ended by itself", done.stdout)
        self.assertIn("out of puzzles", done.stdout)
        self.assertEqual(self.running("canary"), before)
        self.assertEqual(self.c.endpoints("canary"), endpoints)
        started = [e for e in self.c.events()
                   if e.get("service") == "canary" and e["kind"] == "start" and e.get("version") == "1.1.0"]
        self.assertEqual({e["index"] for e in started}, {0})

    def test_a_good_version_passes_canary_and_observation(self):
        self.deployed("passes", "canary: 1, batch: 100%, observe: 300ms, drain: 1s")
        self.c.release("passes", "1.1.0")
        done = self.c.run("deploy", "passes", "1.1.0")
        self.assertIn("canary: passes/0", done.stderr)
        self.assertEqual(self.c.versions("passes"), ["1.1.0"] * 3)

    def test_one_that_crashes_again_and_again_is_replaced_not_joined(self):
        # Its shim started the old version again beside the new one, at the end of its back-off.
        self.web("looping", "order: stop-first, drain: 1s", place="{hosts: [host1]}")
        self.c.edit("looping", "100ms..2s", "5m..5m")
        self.release_that_needs("looping", "1.0.0")
        self.c.run("deploy", "looping", "1.0.0")
        self.spoil("looping", 1)
        self.c.bed.exec(1, "pkill", "-KILL", "-f", "services/looping/1.0.0/")
        self.wait_for_states("looping", [("1.0.0", "backoff", True)])
        self.c.release("looping", "1.1.0", mode="crash")
        self.c.run("deploy", "looping", "1.1.0", check=3)
        self.wait_for_states("looping", [("1.0.0", "backoff", True)])  # as it was
        self.c.release("looping", "1.2.0")
        self.c.run("deploy", "looping", "1.2.0")
        self.wait_for_states("looping", [("1.2.0", "ready", True)])
        self.assertEqual(len(self.c.processes(1, "services/looping/")), 1)

    def wait_for_states(self, service, expected):
        def states():
            found = self.c.json("status", service, check=None)["instances"]
            return [(one["version"], one["state"], one["wanted"]) for one in found]
        self.c.wait_for(lambda: states() == expected, what=f"{service}: {expected}")

    def test_while_it_goes_on_status_does_not_call_its_instances_strays(self):
        self.c.web("inwork", start_timeout="60s", place="{hosts: [host1]}")
        self.c.release("inwork", "1.0.0", mode="never-ready")
        self.c.release("inwork", "1.1.0", mode="never-ready")
        self.check_starting("inwork", "1.0.0")  # its first
        self.c.release("inwork", "0.9.0")
        self.c.run("deploy", "inwork", "0.9.0")
        self.check_starting("inwork", "1.1.0")  # beside another

    def check_starting(self, service, version):
        def started():
            found = self.c.json("status", service, check=None)["instances"]
            return [one for one in found if one["version"] == version and one["pid"]]
        deploy = self.c.start("deploy", service, version)
        found = self.c.wait_for(started, what=f"the start of {version}")
        self.assertEqual([one["note"] for one in found], ["of the rollout"])
        deploy.send_signal(signal.SIGINT)
        deploy.communicate(timeout=60)
        self.assertEqual(deploy.returncode, 130)
        self.c.wait_for(lambda: not started(), what="the end of what was begun")

    def test_a_failure_in_the_last_wave_undoes_the_waves_before_it(self):
        self.deployed("whole", "batch: 1, observe: 1s, drain: 1s")
        before = self.c.versions("whole")
        self.release_that_dies("whole", "index == 2")
        done = self.c.run("deploy", "whole", "1.1.0", check=3)
        self.assertIn("whole/2 on host3", done.stdout)
        self.assertEqual(self.c.versions("whole"), before)
        for host in (1, 2, 3):
            self.assertEqual(len(self.c.processes(host, "services/whole/")), 1)

    def test_what_an_interrupted_run_had_done_is_not_called_put_back(self):
        self.deployed("goeson", "batch: 1, observe: 1s, drain: 1s")
        self.release_that_dies("goeson", "index == 2")
        first = self.c.start("deploy", "goeson", "1.1.0")
        self.c.wait_for(lambda: len(self.c.processes(2, "services/goeson/")) == 2, what="the second one begun")
        first.send_signal(signal.SIGINT)
        first.communicate(timeout=60)
        self.assertEqual(first.returncode, 130)
        kept = self.c.versions("goeson").count("1.1.0")
        done = self.c.run("deploy", "goeson", "1.1.0", check=5)
        self.assertIn("the changes of this run were undone, but goeson/0", done.stdout)
        self.assertIn("to roll back the last change, run 'clusterctl rollback goeson --change ", done.stdout)
        self.assertEqual(self.c.versions("goeson").count("1.1.0"), kept)
        self.assertEqual(self.c.json("status", "goeson", check=None)["services"]["goeson"]["rolling_to"], "1.1.0")
        self.c.run("deploy", "goeson", "1.0.0")
        self.assertEqual(self.c.versions("goeson"), ["1.0.0"] * 3)

    def test_failures_within_the_budget_are_put_back_alone(self):
        self.deployed("budget", "batch: 100%, observe: 1s, max_failures: 1, drain: 1s")
        self.release_that_dies("budget", "index == 0")
        done = self.c.run("deploy", "budget", "1.1.0", check=2)
        self.assertIn("budget/0 on host1", done.stdout)
        self.assertIn("1 could not be changed", done.stdout)
        self.assertEqual(self.c.versions("budget"), ["1.0.0", "1.1.0", "1.1.0"])
        self.assertEqual(len(self.c.processes(1, "services/budget/")), 1)

    def test_failures_within_the_budget_stop_first_start_the_old_again(self):
        self.deployed("budgetstop", "batch: 100%, order: stop-first, observe: 1s, max_failures: 1, drain: 1s")
        self.release_that_dies("budgetstop", "index == 0")
        self.c.run("deploy", "budgetstop", "1.1.0", check=2)
        self.assertEqual(self.c.versions("budgetstop"), ["1.0.0", "1.1.0", "1.1.0"])

    def old_one_lost(self, service, upgrade, dies):
        """1.0.0 would not start again on host 1, and the instance `dies` fails with 1.1.0."""
        self.web(service, upgrade)
        self.c.edit(service, "start_timeout: 15s", "start_timeout: 5s")
        self.release_that_needs(service, "1.0.0")
        self.c.run("deploy", service, "1.0.0")
        self.spoil(service, 1)
        self.release_that_dies(service, f"index == {dies}")
        return self.c.run("deploy", service, "1.1.0", check=5)

    def test_a_new_one_goes_on_where_the_old_one_does_not_come_back(self):
        done = self.old_one_lost("stands", "batch: 1, observe: 1s, drain: 1s", dies=1)
        self.assertIn("stands/0 stays at 1.1.0", done.stdout)
        self.assertEqual(self.c.versions("stands"), ["1.0.0", "1.0.0", "1.1.0"])
        self.assertEqual(len(self.c.processes(1, "services/stands/")), 1)

    def test_one_that_is_down_after_a_failure_within_the_budget_is_told(self):
        done = self.old_one_lost("told", "batch: 100%, order: stop-first, observe: 1s, max_failures: 1, drain: 1s", dies=0)
        self.assertIn("told/0 on host1: its old process did not become ready again", done.stdout)
        self.assertEqual(self.c.versions("told"), ["1.1.0", "1.1.0"])
        self.mend("told", 1)
        self.c.release("told", "1.2.0")
        self.c.run("deploy", "told", "1.2.0")
        self.assertEqual(self.c.versions("told"), ["1.2.0"] * 3)

    def test_a_roll_back_publishes_what_was_stopped_first_only_when_it_runs_again(self):
        self.deployed("order", "batch: 1, order: stop-first, observe: 1s, drain: 1s")
        self.release_that_dies("order", "index == 1")
        seen = {}
        def look():
            seen.update(self.c.json("resolve", "--consistent", "order"))
        # The first one is that of order/1 itself.
        _, done = self.c.run_faulty(2, "exec", "deploy", "order", "1.1.0", name="undo start", command=look)
        self.assertEqual(done.returncode, 3, done.stdout + done.stderr)
        self.assertEqual([e["instance"] for e in seen["endpoints"]], ["order/1", "order/2"])
        self.assertEqual(self.c.versions("order"), ["1.0.0"] * 3)

    @real_hosts
    def test_what_is_taken_off_is_not_published_again_after_an_interrupt(self):
        patient = SERVER.format(version="1.0.0", mode="good").replace(
            'print("bye", flush=True)', 'while not os.path.exists("/opt/clusterctl/leave"): time.sleep(0.02)')
        self.web("fewer", "drain: 1s")
        self.c.edit("fewer", "grace: 3s", "grace: 60s")
        self.c.release("fewer", "1.0.0", {"bin/server": patient})
        self.c.run("deploy", "fewer", "1.0.0")
        self.c.edit("fewer", "[host1, host2, host3]", "[host1, host2]")
        apply = self.c.start("apply", "-y", "fewer")
        self.c.wait_for(lambda: self.c.instances("fewer").get("fewer/2", {}).get("state") == "stopping", what="the stop of fewer/2")
        apply.send_signal(signal.SIGINT)
        self.c.bed.exec(3, "touch", "/opt/clusterctl/leave")
        out, err = apply.communicate(timeout=60)
        self.assertEqual(apply.returncode, 0, out + err)
        self.assertEqual([e["instance"] for e in self.c.endpoints("fewer")], ["fewer/0", "fewer/1"])
        self.assertIn("nothing to do", self.c.run("apply", "fewer").stdout)
        for host in (1, 2):
            self.c.bed.exec(host, "touch", "/opt/clusterctl/leave")

    def test_no_rollback_stops_there_and_leaves_what_is_done(self):
        self.deployed("stays", "batch: 1, observe: 1s, drain: 1s")
        self.release_that_dies("stays", "index == 1")
        done = self.c.run("deploy", "stays", "1.1.0", "--no-rollback", check=5)
        self.assertIn("not rolled back, except for the instances that failed", done.stdout)
        self.assertEqual(self.c.versions("stays"), ["1.0.0", "1.0.0", "1.1.0"])
        self.c.run("deploy", "stays", "1.0.0")
        self.assertEqual(self.c.versions("stays"), ["1.0.0"] * 3)

    @real_hosts
    def test_the_old_one_is_not_stopped_while_clients_are_connected(self):
        self.deployed("clients", "drain: 5m", place="{hosts: [host1]}")
        endpoint = self.c.endpoints("clients")[0]
        self.c.release("clients", "1.1.0")
        client = socket.create_connection((endpoint["address"], endpoint["ports"]["main"]), timeout=20)
        with client:
            deploy = self.c.start("deploy", "clients", "1.1.0")
            self.c.wait_for(lambda: self.c.endpoints("clients")[0]["version"] == "1.1.0", what="the new one published")
            client.sendall(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n")
            self.assertIn(b"200", client.recv(4096))
            self.assertIsNone(deploy.poll())
            self.assertEqual(len(self.c.processes(1, "services/clients/")), 2)
        out, err = deploy.communicate(timeout=120)  # well before its drain is up
        self.assertEqual(deploy.returncode, 0, out + err)
        self.assertEqual(len(self.c.processes(1, "services/clients/")), 1)

    @real_hosts
    def test_a_drain_ends_when_its_time_is_up(self):
        self.deployed("stubborn", "drain: 1200ms", place="{hosts: [host1]}")
        endpoint = self.c.endpoints("stubborn")[0]
        self.c.release("stubborn", "1.1.0")
        with socket.create_connection((endpoint["address"], endpoint["ports"]["main"]), timeout=20):
            done = self.c.run("deploy", "stubborn", "1.1.0")
        self.assertIn("1 connection still open after", done.stderr)

    def test_a_restart_obeys_upgrade_and_stops_at_the_canary_that_fails(self):
        self.web("rolling", "canary: 1, batch: 100%, drain: 1s")
        self.release_that_needs("rolling", "1.0.0")
        self.c.run("deploy", "rolling", "1.0.0")
        before = self.running("rolling")
        done = self.c.run("restart", "rolling")
        self.assertIn("canary: rolling/0", done.stderr)
        after = self.running("rolling")
        self.assertTrue(all(after[i][0] != before[i][0] for i in before))
        self.assertEqual(len(self.c.endpoints("rolling")), 3)
        self.spoil("rolling", 1)
        done = self.c.run("restart", "rolling", check=2)
        self.assertIn("rolling/0 on host1", done.stdout)
        self.assertEqual({i: v for i, v in self.running("rolling").items() if i != "rolling/0"},
                         {i: v for i, v in after.items() if i != "rolling/0"})
        self.assertEqual([e["instance"] for e in self.c.endpoints("rolling")], ["rolling/1", "rolling/2"])
        self.mend("rolling", 1)
        self.c.run("restart", "rolling/0")
        self.assertEqual(len(self.c.endpoints("rolling")), 3)

    @real_hosts
    def test_what_was_put_back_where_nothing_was_does_not_come_with_the_next_boot(self):
        self.web("firsttime", "observe: 2s, drain: 1s", place="{hosts: [host1, host3]}")
        self.release_that_dies("firsttime", "index == 0")
        done = self.c.run("deploy", "firsttime", "1.1.0", check=3)
        self.assertIn("out of puzzles", done.stdout)
        self.c.bed.kill(3)
        self.c.bed.boot(3)
        self.c.wait_for(lambda: self.c.run("status", "-l", "host3", check=None).returncode == 0, 60, "host3 is back")
        events = self.c.run("events", "-l", "host3", "--since", "1m").stdout
        self.assertIn("shim-start", events)
        self.assertEqual(self.c.processes(3, "services/firsttime/"), [])
        self.assertEqual(self.c.json("status", "firsttime", check=None)["instances"], [])

    def test_a_failure_among_what_a_killed_run_had_begun_leaves_the_old_one_in_its_place(self):
        for step in self.c.variants("observe", "drain"):  # clients are with the old one, and with the new one
            with self.subTest(step):
                self.check_failure_after_a_kill(f"begun-{step}", step)

    def check_failure_after_a_kill(self, service, step):
        self.deployed(service, "observe: 5s, drain: 1s, max_failures: 1", place="{hosts: [host1, host2]}")
        before = self.running(service)
        self.c.release(service, "1.1.0")
        _, done = self.c.run_faulty(1, "kill", "deploy", service, "1.1.0", name=step)
        self.assertEqual(done.returncode, -9)
        deploy = self.c.start("deploy", service, "1.1.0")
        told = next(line for line in deploy.stderr if "observing 1 new instance" in line)
        self.c.bed.exec(1, "pkill", "-KILL", "-f", f"services/{service}/1.1.0/")
        out, errors = deploy.communicate(timeout=120)
        self.assertEqual(deploy.returncode, 2, told + out + errors)
        self.assertIn(f"{service}/0 on host1", out)
        after = self.running(service)
        self.assertEqual(after[f"{service}/0"], before[f"{service}/0"])
        self.assertEqual(after[f"{service}/1"][1], "1.1.0")
        self.assertEqual(self.c.versions(service), ["1.0.0", "1.1.0"])

    @real_hosts
    def test_what_is_put_back_runs_although_it_had_ended_meanwhile(self):
        """A shim that knows nothing any more starts what is current: the new one, which had become ready."""
        self.deployed("ended", "order: start-first, drain: 1s", place="{hosts: [host2]}")
        self.release_that_needs("ended", "1.1.0")
        script = """R=/opt/clusterctl; S=$R/shim/current; touch $R/fail-ended
            set -- $($S info --root $R | jq '.anchor, .pid'); kill -STOP $1
            pkill -9 -f '[s]ervices/ended'; kill -9 $2 $1
            echo garbage > $R/shim/state/state.json; $S start --root $R"""
        _, done = self.c.run_faulty(1, "exec", "deploy", "ended", "1.1.0", name="drain",
                                    command=lambda: self.c.bed.exec(2, "sh", "-c", script))
        self.assertEqual(done.returncode, 3, done.stdout + done.stderr)
        self.assertEqual(self.c.versions("ended"), ["1.0.0"])

    def test_what_is_started_where_it_never_was_is_installed_there(self):
        self.deployed("elsewhere", "drain: 1s", place="{hosts: [host1, host3]}")
        self.c.run("stop", "-y", "elsewhere/1")
        self.c.edit("elsewhere", "[host1, host3]", "[host1, host2]")
        self.c.run("apply", "-y", "elsewhere")
        self.c.run("start", "elsewhere/1")
        self.assertEqual([e["host"] for e in self.c.endpoints("elsewhere")], ["host1", "host2"])

    def test_an_instance_goes_where_its_fixed_port_is_free(self):
        for name, place in ("fills", "{hosts: [host1, host2]}"), ("evades", "{group: all, count: 1}"):
            self.c.web(name, place=place, order="stop-first")
            self.c.edit(name, "{main: auto}", "{main: 8150}")
            self.c.release(name, "1")
            self.c.run("deploy", name, "1")
        self.assertEqual([e["host"] for e in self.c.endpoints("evades")], ["host3"])


class PortsTest(Scenarios):
    HOSTS = 1

    def service(self, name, port, **more):
        self.c.web(name, place="{hosts: [host1]}", order="stop-first", **more)
        self.c.edit(name, "{main: auto}", f"{{main: {port}}}")

    @real_hosts
    def test_a_fixed_port_that_was_given_up_is_free_for_others(self):
        self.service("first", 8100)
        self.c.release("first", "1")
        self.c.run("deploy", "first", "1")
        self.c.edit("first", "main: 8100", "main: 8101")
        self.c.run("apply", "first")
        self.service("second", 8100)
        self.c.release("second", "1")
        self.c.run("deploy", "second", "1")
        self.assertEqual([e["ports"]["main"] for e in self.c.endpoints("second")], [8100])

    def test_a_fixed_port_changes_hands_within_one_apply(self):
        for name, port in ("later", 8130), ("earlier", 8131):
            self.service(name, port)
            self.c.release(name, "1")
            self.c.run("deploy", name, "1")
        def ports():
            return {name: e["ports"]["main"] for name in ("earlier", "later") for e in self.c.endpoints(name)}
        self.c.edit("later", "main: 8130", "main: 8132")
        self.c.edit("earlier", "main: 8131", "main: 8130")
        self.c.run("apply")
        self.assertEqual(ports(), {"earlier": 8130, "later": 8132})
        self.c.edit("later", "main: 8132", "main: 8130")
        self.c.edit("earlier", "main: 8130", "main: 8132")
        refused = self.c.run("apply", check=65)
        self.assertIn("earlier takes port 8132 on host1 from later, later takes port 8130 on host1 from earlier",
                      refused.stderr)
        self.assertEqual(ports(), {"earlier": 8130, "later": 8132})
        os.unlink(f"{self.c.inventory}/services/later.yaml")
        self.c.run("-y", "apply")
        self.assertEqual(ports(), {"earlier": 8132})

    def test_a_fixed_port_that_another_has_is_told_before_anything_is_stopped(self):
        for name, port in ("holder", 8140), ("taker", 8141):
            self.service(name, port)
            self.c.release(name, "1")
            self.c.run("deploy", name, "1")
        self.c.release("taker", "2")
        pids = self.pids("taker")

        def refused(*commands):
            said = {self.c.run(*command, check=65).stderr.splitlines()[-1] for command in commands}
            self.assertEqual(self.pids("taker"), pids)
            told, = said
            self.assertIn("taker/0 is to have port 8140 on host1, and holder/0 has it, ", told)
            return told
        deploys = [["deploy", "taker", "2"], ["--dry-run", "deploy", "taker", "2"]]
        applies = [["plan", "taker"], ["apply", "taker"], ["--dry-run", "apply", "taker"]]
        self.c.edit("taker", "main: 8141", "main: 8140")
        self.assertIn("give one of them another port", refused(["plan"], ["apply"], *applies, *deploys))
        self.c.edit("holder", "{main: 8140}", "{main: 8141, admin: auto}")
        self.assertIn("'clusterctl apply' brings it to that first", refused(*applies, *deploys))
        self.c.edit("holder", "{main: 8141, admin: auto}", "{main: 8142}")
        self.c.run("stop", "-y", "holder")
        self.assertIn("'clusterctl start holder', then 'clusterctl apply' gives", refused(["plan"], ["apply"], *deploys))
        os.rename(f"{self.c.inventory}/services/holder.yaml", f"{self.c.directory}/holder.yaml")
        self.assertIn("left the inventory: 'clusterctl apply' removes it", refused(*applies, *deploys))
        os.rename(f"{self.c.directory}/holder.yaml", f"{self.c.inventory}/services/holder.yaml")
        self.c.run("start", "holder")
        self.c.run("apply")
        self.assertEqual([e["ports"]["main"] for name in ("holder", "taker") for e in self.c.endpoints(name)], [8142, 8140])

    @real_hosts
    def test_a_fixed_port_that_a_stranger_has_is_told_before_anything_is_stopped(self):
        self.service("moves", 8180)
        self.c.release("moves", "1")
        self.c.run("deploy", "moves", "1")
        pids = self.pids("moves")
        self.c.bed.exec(1, self.c.listen(8181))
        self.c.edit("moves", "main: 8180", "main: 8181")
        for command in ["deploy", "moves", "1"], ["apply", "moves"], ["--dry-run", "apply", "moves"]:
            self.assertIn("moves/0 is to have port 8181 on host1, and another process there, which is no service ",
                          self.c.run(*command, check=65).stderr)
        self.assertEqual(self.pids("moves"), pids)
        self.c.edit("moves", "main: 8181", "main: 8180")

    @real_hosts
    def test_a_chosen_port_that_a_stranger_took_meanwhile_is_replaced_by_the_start(self):
        self.deployed("crowded", place="{hosts: [host1]}")
        port = self.c.endpoints("crowded")[0]["ports"]["main"]
        for edited in False, True:
            self.c.run("stop", "-y", "crowded")
            self.c.bed.exec(1, self.c.listen(port))
            if edited:  # then it is for a deploy to start it with that
                self.c.edit("crowded", "start_timeout: 15s", "start_timeout: 14s")
                self.assertIn("'clusterctl deploy crowded 1.0.0' gives it another",
                              self.c.run("start", "crowded", check=2).stdout)
                self.assertRegex(self.c.run("doctor", check=2).stdout, "service: crowded/0: .*port")
                self.c.run("apply", "crowded")
            else:
                self.assertIn("others have taken theirs", self.c.run("start", "crowded").stderr)
            at, = self.c.endpoints("crowded")
            self.assertNotEqual(at["ports"]["main"], port)
            self.assertEqual(self.c.versions("crowded"), ["1.0.0"])
            port = at["ports"]["main"]

    @real_hosts
    def test_a_first_deploy_that_is_put_back_leaves_its_port_free(self):
        self.service("never", 8110, start_timeout="2s")
        self.c.release("never", "1", mode="never-ready")
        self.c.run("deploy", "never", "1", check=3)
        self.service("instead", 8110)
        self.c.edit("never", "main: 8110", "main: 8111")
        self.c.release("instead", "1")
        self.c.run("deploy", "instead", "1")

    def deploy_patiently(self, service, version):
        self.c.edit(service, "start_timeout: 5s", "start_timeout: 60s")
        self.c.run("deploy", service, version)
        self.c.edit(service, "start_timeout: 60s", "start_timeout: 5s")

    @real_hosts
    def test_a_version_that_is_not_ready_is_not_let_off_by_the_one_that_has_the_same_socket(self):
        self.service("shared", "{socket: true}", start_timeout="5s")
        self.c.edit("shared", "order: stop-first, ", "")
        self.c.release("shared", "1")
        self.c.release("shared", "2", mode="never-ready")
        self.c.release("shared", "3", {"bin/server": "#!/bin/sh\nexec sleep 100000\n"})
        self.c.release("shared", "4")
        self.c.run("deploy", "shared", "3", check=3)  # the kernel takes connections for it all the same
        self.deploy_patiently("shared", "1")
        for version, why in ("2", "503"), ("3", "takes every connection"):
            with self.subTest(version=version):
                self.assertIn(why, self.c.run("deploy", "shared", version, check=3).stdout)
                self.assertEqual(self.c.versions("shared"), ["1"])
        self.deploy_patiently("shared", "4")
        self.assertEqual(self.c.versions("shared"), ["4"])

    @real_hosts
    def test_the_port_of_a_passed_socket_is_free_once_nobody_is_given_it(self):
        for name, port in ("lends", "{socket: true, port: 8155}"), ("borrows", 8156):
            self.service(name, port)
            self.c.release(name, "1")
            self.c.run("deploy", name, "1")
        self.c.edit("lends", "{socket: true, port: 8155}", "auto")
        self.c.edit("borrows", "main: 8156", "main: 8155")
        self.c.run("apply", "-y", "lends")
        self.c.run("apply", "-y", "borrows")
        self.assertEqual([e["ports"]["main"] for e in self.c.endpoints("borrows")], [8155])
        # Nor does a deploy that was put back keep the one it was to have.
        self.c.edit("lends", "main: auto", "main: {socket: true, port: 8157}")
        self.c.release("lends", "2", mode="crash")
        self.c.run("deploy", "lends", "2", check=3)
        self.c.edit("borrows", "main: 8155", "main: 8157")
        self.c.run("apply", "-y", "borrows")
        self.assertEqual([e["ports"]["main"] for e in self.c.endpoints("borrows")], [8157])

    @real_hosts
    def test_a_deploy_does_not_fail_for_a_supervisor_that_is_killed_while_it_starts_one(self):
        self.service("killed", 8190)
        self.c.release("killed", "1")
        self.c.run("deploy", "killed", "1")
        self.c.release("killed", "2", {"bin/server": SERVER.format(version="2", mode="good").replace(
            "server = http", 'while os.path.exists("/flags/wait"): __import__("time").sleep(0.1)\nserver = http', 1)})
        self.c.bed.exec(1, "touch /flags/wait")
        deploy = self.c.start("deploy", "killed", "2")
        self.c.wait_for(lambda: self.c.instances("killed")["killed/0"]["state"] == "starting", what="the start")
        self.c.bed.exec(1, "pkill -KILL -f '[c]lusterctl-shim supervise'; rm /flags/wait")
        out, err = deploy.communicate()
        self.assertEqual(deploy.returncode, 0, out + err)
        self.assertEqual(self.c.versions("killed"), ["2"])

    @real_hosts
    def test_a_single_one_whose_socket_stays_open_is_restarted_without_being_called_down(self):
        self.service("queue", "{socket: true}")
        files = {"bin/server": SERVER.format(version="1", mode="good").replace(
            "server = http", 'while os.path.exists("/flags/slow"): __import__("time").sleep(0.1)\nserver = http', 1)}
        self.c.release("queue", "1", files)
        self.c.run("deploy", "queue", "1")
        self.c.bed.exec(1, "touch /flags/slow")
        restart = self.c.start("restart", "queue")
        self.c.wait_for(lambda: self.c.instances("queue")["queue/0"]["state"] == "starting", what="the restart")
        self.c.run("sync")
        told = self.c.registry_file(1)["services"]["queue"]["endpoints"]
        self.assertIsNone(restart.poll())
        self.c.bed.exec(1, "rm /flags/slow")
        self.assertEqual([e["state"] for e in told + self.c.endpoints("queue")], ["ready", "ready"])
        out, err = restart.communicate()
        self.assertEqual(restart.returncode, 0, out + err)

    @real_hosts
    def test_no_other_port_is_tried_for_a_fixed_one_that_is_held(self):
        self.service("held", 8170)
        self.c.release("held", "1")
        self.c.release("held", "2")
        self.c.run("deploy", "held", "1")
        self.c.run("stop", "held", "-y")
        self.c.bed.exec(1, self.c.listen(8170))
        self.c.run("start", "held", check=2)
        done = self.c.run("deploy", "held", "2", check=None)
        self.assertIn("port 8170 (main) is held by another process", done.stdout)
        self.assertNotIn("trying another", done.stdout + done.stderr)

    def test_a_fixed_port_that_becomes_auto_is_given_up_to_who_takes_it(self):
        for name, port in ("waives", 8145), ("claims", 8146):
            self.service(name, port)
            self.c.release(name, "1")
            self.c.run("deploy", name, "1")
        self.c.edit("waives", "main: 8145", "main: auto")
        self.assertIn("port main 8145 → auto", self.c.run("plan", "waives", check=None).stdout)
        self.c.edit("claims", "main: 8146", "main: 8145")
        self.c.run("apply", "-y")
        self.assertEqual([e["ports"]["main"] for e in self.c.endpoints("claims")], [8145])
        given, = self.c.endpoints("waives")
        self.assertIn(given["ports"]["main"], range(21000, 30000))
        self.assertEqual(self.c.run("plan", "waives").returncode, 0)  # and stays there

    @real_hosts
    def test_a_fixed_port_becomes_a_passed_socket(self):
        self.service("passed", 8120)
        self.c.release("passed", "1")
        self.c.run("deploy", "passed", "1")
        self.c.edit("passed", "main: 8120", "main: {socket: true, port: 8120}")
        self.c.edit("passed", "order: stop-first, ", "")
        self.assertIn("passed/0", self.c.run("apply", "passed").stdout)
        endpoint, = self.c.endpoints("passed")
        self.assertEqual(endpoint["ports"]["main"], 8120)
        self.assertIn("LISTEN_FDS", self.c.get(endpoint)[1]["env"])


class UnreachableTest(Scenarios):
    def setUp(self):
        super().setUp()
        self.addCleanup(lambda: self.c.bed.heal(3))

    def test_a_host_that_cannot_be_reached_is_refused_or_left_out_as_max_unreachable_says(self):
        place = "{hosts: [host1, host3]}"
        self.c.web("away", place=place)
        self.c.release("away", "1.0.0")
        self.c.release("away", "1.1.0")
        self.c.run("deploy", "away", "1.0.0")
        self.c.bed.cut(3)
        done = self.c.run("deploy", "away", "1.1.0", check=4)
        self.assertIn("nothing was changed", done.stderr)
        self.assertEqual({e["version"] for e in self.c.endpoints("away")}, {"1.0.0"})
        self.c.edit("away", "drain: 1s", "drain: 1s, max_unreachable: 1")
        done = self.c.run("deploy", "away", "1.1.0", check=4)
        self.assertIn("skipped: host3", done.stdout)
        self.c.bed.heal(3)
        self.c.run("deploy", "away", "1.1.0")
        self.assertEqual(self.c.versions("away"), ["1.1.0", "1.1.0"])

    def test_a_host_that_is_lost_after_its_turn_is_told_at_the_end(self):
        place = "{hosts: [host3, host1]}"
        self.deployed("behind", "1.0.0", place=place)
        self.c.release("behind", "1.1.0")
        _, done = self.c.run_faulty(2, "exec", "deploy", "behind", "1.1.0", name="start",
                                    command=lambda: self.c.bed.cut(3))
        self.assertEqual(done.returncode, 4, done.stdout + done.stderr)
        self.assertIn("1 of 2 instances ready", done.stdout)
        self.assertIn("behind/0 on host3: ", done.stdout)

    @real_hosts
    def test_a_host_that_was_away_is_told_all_names_before_anything_starts_there(self):
        self.deployed("founder", place="{hosts: [host1]}")  # only all hosts together can initialize the registry
        self.c.bed.cut(3)
        self.deployed("provider", place="{hosts: [host1]}")
        self.c.bed.heal(3)
        self.c.await_host(3)
        self.c.web("seeker", place="{hosts: [host3]}")
        self.c.release("seeker", "1.0.0", {"bin/server": SERVER.format(version="1.0.0", mode="good").replace(
            "conf_path =", 'assert "provider" in open("/opt/clusterctl/registry/registry.json").read()\nconf_path =')})
        self.c.run("deploy", "seeker", "1.0.0")

    def test_a_retire_that_left_out_a_host_is_told_until_it_is_finished(self):
        self.deployed("leaves", place="{hosts: [host3]}")
        self.c.bed.cut(3)
        self.c.run("retire", "leaves", "-y", "--skip-unreachable", check=4)
        self.c.bed.heal(3)
        for command in ["status"], ["plan"], ["apply"], ["apply", "leaves"], ["sync"]:
            done = self.c.run(*command)
            self.assertIn("leaves: retired in part; 'clusterctl retire leaves' removes the remaining instances, "
                          "'clusterctl deploy leaves 1.0.0' brings the service back", done.stdout + done.stderr, command)
        self.assertIn("0 of 1 instance ready", self.c.run("status", "leaves").stdout)
        manifest = f"{self.c.inventory}/services/leaves.yaml"
        os.rename(manifest, manifest + ".away")
        self.assertIn("leaves: retired in part", self.c.run("status").stdout)
        os.rename(manifest + ".away", manifest)
        self.assertEqual(self.c.endpoints("leaves"), [])
        self.c.run("deploy", "leaves", "1.0.0")
        self.assertEqual(self.c.versions("leaves"), ["1.0.0"])
        self.assertNotIn("retire", self.c.run("status", "leaves").stdout + self.c.run("plan", "leaves").stdout)
        self.c.run("retire", "leaves", "-y")
        self.assertIn("leaves: retired; 'clusterctl deploy leaves VERSION' brings it back", self.c.run("plan").stdout)

    def test_what_is_wanted_no_more_on_a_host_that_is_left_out_is_not_published(self):
        self.deployed("shrinks", place="{hosts: [host1, host3]}")
        self.c.release("shrinks", "1.1.0")
        self.c.edit("shrinks", "[host1, host3]", "[host1]")
        self.c.bed.cut(3)
        self.c.run("deploy", "shrinks", "1.1.0", "--skip-unreachable", check=4)
        self.assertEqual([e["instance"] for e in self.c.endpoints("shrinks")], ["shrinks/0"])

    def test_apply_takes_what_a_lost_host_had_out_of_the_registry(self):
        self.deployed("lost", place="{hosts: [host1, host3]}")
        self.c.edit("lost", "[host1, host3]", "[host1]")
        self.c.bed.cut(3)
        said = self.c.run("apply", "lost", "--skip-unreachable", "--dry-run", check=None).stdout
        self.assertIn("lost/1 on host3: stop and remove", said)
        self.c.run("apply", "-y", "lost", "--skip-unreachable", check=4)
        self.assertEqual([e["instance"] for e in self.c.endpoints("lost")], ["lost/0"])

    def test_what_was_left_on_a_host_that_place_no_longer_names_is_taken_off_by_the_next_apply(self):
        self.deployed("dropped", place="{hosts: [host1, host3]}")
        self.c.release("dropped", "1.1.0")
        self.c.edit("dropped", "[host1, host3]", "[host1]")
        self.c.bed.cut(3)
        self.c.run("deploy", "dropped", "1.1.0", "--skip-unreachable", check=4)
        self.c.bed.heal(3)
        self.c.await_host(3)
        self.assertEqual(len(self.c.processes(3, "services/dropped/")), 1)
        self.c.run("apply", "-y", "dropped")
        self.assertEqual(self.c.processes(3, "services/dropped/"), [])
        self.assertEqual(self.c.versions("dropped"), ["1.1.0"])

    def test_what_was_withdrawn_and_then_missed_a_deploy_is_shown_with_what_helps(self):
        self.deployed("behind", place="{hosts: [host1, host3]}", order="stop-first")
        there = {status["host"]: name for name, status in self.c.instances("behind").items()}
        self.c.run_faulty(1, "kill", "restart", there["host3"], name="drain")
        self.c.bed.cut(3)
        self.c.release("behind", "1.1.0")
        self.c.run("deploy", "behind", "1.1.0", "--skip-unreachable", check=4)
        self.c.bed.heal(3)
        self.c.await_host(3)
        self.assertEqual(len(self.c.endpoints("behind")), 1)
        said = self.c.run("status", "behind").stdout
        self.assertIn("not published to clients; the registry has 1.1.0: see 'clusterctl plan behind'", said)
        self.c.run("apply", "-y", "behind")
        self.assertEqual(self.c.versions("behind"), ["1.1.0"] * 2)
        self.assertEqual(len(self.c.endpoints("behind")), 2)

    def test_what_was_left_on_a_host_is_taken_off_although_an_apply_lost_it_on_the_way(self):
        self.deployed("missed", place="{hosts: [host1, host3]}")
        self.c.edit("missed", "[host1, host3]", "[host1]")
        self.c.bed.cut(3)
        self.c.run("deploy", "missed", "1.0.0", "--skip-unreachable", check=4)
        self.c.bed.heal(3)
        self.c.await_host(3)
        sshd = functools.partial(self.c.bed.exec, 3, "pkill -9 ^sshd; /usr/sbin/sshd -E /var/log/sshd.log")
        self.c.run_faulty(1, "exec", "deploy", "missed", "1.0.0", name="lock", command=sshd)
        self.assertEqual(len(self.c.processes(3, "services/missed/")), 1)
        self.c.run("apply", "-y", "missed")
        self.assertEqual(self.c.processes(3, "services/missed/"), [])

    def lose_host3_midway(self, service, upgrade, before=(3, "start")):
        """Three instances one after the other; the last one's host is lost just before it is begun, or another step,
        and that is known at once: its sshd is gone."""
        self.c.web(service, place="{hosts: [host1, host2, host3]}")
        self.c.edit(service, "drain: 1s", f"drain: 1s{upgrade}")
        for version in ("1.0.0", "1.1.0"):
            self.c.release(service, version)
        self.c.run("deploy", service, "1.0.0")
        _, done = self.c.run_faulty(before[0], "exec", "deploy", service, "1.1.0", name=before[1],
                                    command=lambda: self.c.bed.exec(3, "pkill -KILL sshd"))
        return done

    def near(self, service):
        """Versions of the endpoints on the hosts that are there."""
        return [self.c.get(e)[1]["version"] for e in self.c.endpoints(service) if e["host"] != "host3"]

    def check_repaired(self, service, before):
        self.c.bed.kill(3)
        self.c.bed.boot(3)
        self.c.wait_for(lambda: self.c.run("status", check=None).returncode == 0, 60, "host3 is back")
        self.c.run("deploy", service, "1.1.0")
        self.assertEqual(self.c.versions(service), ["1.1.0"] * 3)
        for host in (1, 2, 3):
            self.assertEqual(len(self.c.processes(host, f"services/{service}/")), 1)
        outcomes = [(e["outcome"], e["detail"]) for e in self.c.json("history", service)["entries"]]
        self.assertEqual([outcome for outcome, _ in outcomes], ["done", before, "done"])
        self.assertIn("host3", outcomes[1][1])

    @real_hosts
    def test_a_shim_that_is_killed_before_an_order_takes_it_when_it_is_back(self):
        self.deployed("revived", place="{hosts: [host1]}")
        kill = self.c.testbed_command("exec", 1, "pkill -9 -f '^clusterctl-shim supervise'")
        for step in self.c.variants("restart", "observe"):
            with self.subTest(step=step):
                before = self.c.instances("revived")["revived/0"]["pid"]
                _, done = self.c.run_faulty(1, "exec", "restart", "revived", name=step, command=kill)
                self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
                self.assertEqual(len(self.c.endpoints("revived")), 1)
                self.assertNotEqual(self.c.instances("revived")["revived/0"]["pid"], before)
        _, done = self.c.run_faulty(1, "exec", "stop", "-y", "revived", name="stop", command=kill)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(self.c.processes(1, "services/revived/"), [])

    def test_a_host_that_is_lost_before_it_is_told_to_stop_is_unreachable_not_failed(self):
        self.deployed("told", place="{hosts: [host1, host3]}")
        _, done = self.c.run_faulty(1, "exec", "stop", "-y", "told", name="stop",
                                    command=lambda: self.c.bed.exec(3, "pkill -KILL sshd"))
        self.assertEqual(done.returncode, 4, done.stdout + done.stderr)
        self.assertIn("told/1 on host3", done.stdout)
        self.c.bed.kill(3)
        self.c.bed.boot(3)
        self.c.wait_for(lambda: self.c.run("status", check=None).returncode == 0, 60, "host3 is back")
        self.c.run("stop", "-y", "told")
        for host in (1, 3):
            self.assertEqual(self.c.processes(host, "services/told/"), [])

    def test_a_host_lost_while_it_is_left_undoes_no_move(self):
        self.deployed("leaves", place="{group: all, count: 1}")
        self.c.run("migrate", "leaves/0", "--to", "host3")
        _, done = self.c.run_faulty(1, "exec", "migrate", "leaves/0", "--to", "host2", name="forget",
                                    command=lambda: self.c.bed.exec(3, "pkill -KILL sshd"))
        self.assertEqual(done.returncode, 4, done.stdout + done.stderr)
        self.assertIn("leaves/0 moved: host3 → host2", done.stdout)
        self.assertRegex(done.stdout, "leaves/0 on host3: .* completes its removal")
        self.assertEqual([e["host"] for e in self.c.endpoints("leaves")], ["host2"])
        self.c.bed.kill(3)
        self.c.bed.boot(3)
        self.c.wait_for(lambda: self.c.run("status", check=None).returncode == 0, 60, "host3 is back")
        self.c.run("apply", "-y", "leaves")
        self.assertEqual(self.c.processes(3, "services/leaves/"), [])
        self.assertEqual(self.c.versions("leaves"), ["1.0.0"])

    def test_a_host_lost_midway_is_left_out_within_the_budget(self):
        done = self.lose_host3_midway("midway", ", max_unreachable: 1")
        self.assertEqual(done.returncode, 4, done.stdout + done.stderr)
        self.assertIn("1 unreachable on host3", done.stdout)
        self.assertEqual(self.near("midway"), ["1.1.0", "1.1.0"])
        self.check_repaired("midway", "partial")

    def test_a_host_lost_while_it_is_pushed_to_is_left_out_within_the_budget(self):
        done = self.lose_host3_midway("pushed", ", max_unreachable: 1", before=(1, "push"))
        self.assertEqual(done.returncode, 4, done.stdout + done.stderr)
        self.assertIn("host3: skipped: ", done.stderr)
        self.assertEqual(self.near("pushed"), ["1.1.0", "1.1.0"])
        self.check_repaired("pushed", "partial")

    @real_hosts
    def test_what_was_starting_on_a_host_that_was_lost_is_not_counted_as_ready(self):
        self.deployed("starting", place="{hosts: [host1, host2, host3]}", more="user: root\n")
        self.c.edit("starting", "drain: 1s", "drain: 1s, max_unreachable: 1")
        ends_sshd = SERVER.format(version="1.1.0", mode="good").replace(
            'if MODE == "crash":', 'os.system("[ $CLUSTERCTL_HOST = host3 ] && mkdir once && pkill -KILL sshd")\nif MODE == "crash":')
        self.c.release("starting", "1.1.0", {"bin/server": ends_sshd})
        done = self.c.run("deploy", "starting", "1.1.0", check=4)
        self.assertIn("2 of 3 instances ready", done.stdout)
        self.check_repaired("starting", "partial")

    def test_a_first_deploy_is_put_back_although_a_host_was_lost_before_its_turn(self):
        self.c.web("firstly", place="{hosts: [host1, host2, host3]}")
        self.c.release("firstly", "1.0.0")
        _, done = self.c.run_faulty(1, "exec", "deploy", "firstly", "1.0.0", name="start",
                                    command=lambda: self.c.bed.exec(3, "pkill -KILL sshd"))
        self.assertEqual(done.returncode, 3, done.stdout + done.stderr)
        self.c.bed.kill(3)
        self.c.bed.boot(3)

    @real_hosts
    def test_names_that_a_host_missed_come_with_an_apply_that_has_nothing_to_do(self):
        self.deployed("heard", place="{hosts: [host1, host2]}")
        # A host gets one warning, and what another test has left on it would come first.
        self.c.await_host(3)
        self.c.run("sync", check=None)
        self.c.bed.cut(3)
        self.assertIn("host3: did not receive the new endpoints", self.c.run("stop", "-y", "heard/1").stderr)
        self.c.bed.heal(3)
        self.c.await_host(3)
        self.assertIn("nothing to do", self.c.run("apply", "heard").stdout)
        names = self.c.bed.exec(3, "cat", "/opt/clusterctl/registry/services/heard.json").stdout
        self.assertEqual([one["instance"] for one in json.loads(names)["endpoints"]], ["heard/0"])

    def test_what_comes_back_with_its_host_after_a_retire_is_not_published(self):
        self.deployed("halfgone", place="{hosts: [host1, host3]}")
        self.c.bed.cut(3)
        self.c.run("retire", "-y", "halfgone", "--skip-unreachable", check=4)
        self.c.bed.heal(3)
        self.c.await_host(3)
        self.c.run("sync")
        self.assertEqual(self.c.endpoints("halfgone"), [])
        self.c.run("retire", "-y", "halfgone")
        self.assertEqual(self.c.processes(3, "services/halfgone/"), [])

    @real_hosts
    def test_a_host_lost_midway_undoes_the_roll_out_beyond_the_budget(self):
        done = self.lose_host3_midway("beyond", "")
        self.assertEqual(done.returncode, 3, done.stdout + done.stderr)
        self.assertEqual(self.near("beyond"), ["1.0.0", "1.0.0"])
        self.check_repaired("beyond", "rolled-back")


# Asks whoever the names on this host say, each time anew, and one of them over a connection that it keeps for a while;
# until the file is gone. Prints what failed.
CLIENT = """
import http.client, json, os, sys, time
names, service, until, patience = sys.argv[1:]
def endpoints():
    return json.load(open(names))["services"][service]["endpoints"]
def ask(connection):
    connection.request("GET", "/")
    response = connection.getresponse()
    response.read()
    assert response.status == 200, response.status
first = endpoints()[0]
kept, leave_at = http.client.HTTPConnection(first["address"], first["ports"]["main"], timeout=30), None
failed, count = [], 0
while os.path.exists(until):
    if leave_at is None and os.path.exists(until + ".begun"):
        leave_at = time.monotonic() + float(patience)
    if leave_at and time.monotonic() > leave_at:
        kept.close()
    else:
        try:
            ask(kept)
        except Exception as problem:
            failed.append("kept: %r" % problem)
            leave_at = 1
    for one in endpoints():
        count += 1
        try:
            connection = http.client.HTTPConnection(one["address"], one["ports"]["main"], timeout=30)
            ask(connection)
            connection.close()
        except Exception as problem:
            failed.append("%s: %r" % (one["instance"], problem))
    time.sleep(0.01)
print(json.dumps({"count": count, "failed": failed[:5]}))
"""


class AfterAKillTest(Scenarios):
    """What the next command does with what a killed deploy left: nobody who follows the names is let down."""

    def client(self, service):
        root = "/opt/clusterctl/"
        self.c.bed.exec(3, "rm", "-f", root + "clients.begun")
        self.c.bed.exec(3, "touch", root + "clients")
        found = {}
        thread = threading.Thread(target=lambda: found.update(json.loads(self.c.bed.exec(
            3, "/usr/bin/python3", "-c", CLIENT, root + "registry/registry.json", service, root + "clients", "2").stdout)))
        thread.start()

        def end():
            self.c.bed.exec(3, "rm", root + "clients")
            thread.join()
            return found
        return lambda: self.c.bed.exec(3, "touch", root + "clients.begun"), end

    def check_goes_on(self, service, *command):
        begin, end = self.client(service)
        try:
            begin()
            self.c.run(*command)
        finally:
            found = end()
        self.assertEqual(found["failed"], [], command)
        self.assertGreater(found["count"], 5)

    @real_hosts
    def test_names_that_were_not_told_are_told_before_anything_is_stopped(self):
        self.c.web("told", place="{hosts: [host1, host2]}")
        self.c.edit("told", "drain: 1s", "drain: 20s")
        for version in ("1.0.0", "2.0.0"):
            self.c.release("told", version)
        for command in (["deploy", "told", "2.0.0"], ["sync"], ["restart", "told"], ["start", "told"]):
            self.c.run("deploy", "told", "1.0.0")
            _, done = self.c.run_faulty(1, "kill", "deploy", "told", "2.0.0", name="names")
            self.assertEqual(done.returncode, -9)
            self.check_goes_on("told", *command)

    def test_a_move_or_a_failure_does_not_end_it(self):
        self.deployed("half", "0.1.0")  # on host1 and host2, whatever else runs there
        self.c.web("half", place="{group: all, count: 2}")
        for version in ("1.0.0", "2.0.0"):
            self.c.release("half", version)
        self.c.release("half", "3.0.0", mode="crash")
        self.c.run("deploy", "half", "1.0.0")
        _, done = self.c.run_faulty(2, "kill", "deploy", "half", "2.0.0", name="start")
        self.assertEqual(done.returncode, -9)
        done = self.c.run("migrate", "half/1", "--to", "host3")
        self.assertIn("a rollout of 2.0.0 by ", done.stderr)
        self.assertIn("a move does not resume it", done.stderr)
        self.assertEqual(self.c.json("status", "half")["services"]["half"]["rolling_to"], "2.0.0")
        entries = self.c.json("history", "half")["entries"]
        self.assertEqual([one["outcome"] for one in entries], ["done", "done", "interrupted", "done"])
        done = self.c.run("deploy", "half", "3.0.0", check=3)
        self.assertIn("all is as before: 1.0.0, but half/0 at 2.0.0", done.stdout)
        self.assertEqual(self.c.json("status", "half")["services"]["half"]["rolling_to"], "2.0.0")
        self.assertRegex(self.c.run("sync").stdout, "half: the rollout of 2.0.0 by .* is incomplete")
        self.c.run("deploy", "half", "2.0.0")
        self.assertEqual(self.c.versions("half"), ["2.0.0"] * 2)
        self.assertEqual(self.c.json("status", "half")["services"]["half"]["rolling_to"], "")

    def test_what_was_begun_is_observed_to_its_end(self):
        self.c.web("watched", place="{hosts: [host1, host2]}")
        self.c.edit("watched", "observe: 0s", "observe: 500ms")
        for version in ("1.0.0", "2.0.0"):
            self.c.release("watched", version)
        self.c.run("deploy", "watched", "1.0.0")
        _, done = self.c.run_faulty(1, "kill", "deploy", "watched", "2.0.0", name="observe")
        self.assertEqual(done.returncode, -9)
        # One that crashed since then was no failure of the roll-out, as long as it is steady now.
        self.c.bed.exec(1, "pkill", "-KILL", "-f", "services/watched/2.0.0/")
        self.c.wait_for(lambda: any(one["restarts"] == 1 and one["state"] == "ready"
                                    for one in self.c.json("status", "watched", check=None)["instances"]), what="its restart")
        done = self.c.run("deploy", "watched", "2.0.0")
        self.assertEqual(done.stderr.count("observing 1 new instance for 500 ms"), 2, done.stderr)
        self.assertIn("watched 2.0.0: 2 of 2 instances ready", done.stdout)

    def test_sync_ends_what_was_put_back(self):
        self.c.web("undone", start_timeout="60s")
        self.c.release("undone", "1.0.0")
        self.c.run("deploy", "undone", "1.0.0")
        self.c.release("undone", "2.0.0", mode="never-ready")
        deploy = self.c.start("deploy", "undone", "2.0.0")
        self.c.wait_for(lambda: self.c.processes(1, "services/undone/2.0.0/"), what="the deploy that waits")
        deploy.send_signal(signal.SIGINT)
        deploy.communicate(timeout=60)
        said = self.c.run("sync")  # all was put back at once
        self.assertNotIn("undone", said.stdout + said.stderr)
        _, done = self.c.run_faulty(1, "kill", "deploy", "undone", "2.0.0", name="start")
        self.assertEqual(done.returncode, -9)
        self.assertIn("is cancelled, and version 1.0.0 remains deployed", self.c.run("sync").stderr)
        again = self.c.run("sync")
        self.assertNotIn("undone", again.stdout + again.stderr)

    def test_sync_brings_back_what_a_killed_roll_out_had_stopped_first(self):
        self.c.web("first", start_timeout="60s", order="stop-first", batch=1)
        self.c.release("first", "1.0.0")
        self.c.release("first", "2.0.0", mode="never-ready")
        self.c.release("first", "3.0.0")

        def kill_early():
            deploy = self.c.start("deploy", "first", "2.0.0")
            self.c.wait_for(lambda: self.c.processes(1, "services/first/2.0.0/"), what="the new one, which is not ready")
            deploy.kill()
            deploy.communicate()

        def kill_between():
            self.c.run_faulty(1, "kill", "deploy", "first", "3.0.0", name="start")

        def kill_and_unlock():
            kill_between()
            self.c.run("lock", "break", "first", "-y")

        def kill_half_way():
            self.c.run_faulty(2, "kill", "deploy", "first", "3.0.0", name="start")

        def kill_late():
            self.c.run_faulty(2, "kill", "deploy", "first", "3.0.0", name="publish")

        for kill, versions in self.c.variants((kill_half_way, ["1.0.0", "3.0.0"]), (kill_and_unlock, ["1.0.0"] * 2),
                                              (kill_early, ["1.0.0"] * 2), (kill_between, ["1.0.0"] * 2),
                                              (kill_late, ["3.0.0"] * 2), least=2):
            with self.subTest(kill.__name__):
                self.c.run("deploy", "first", "1.0.0")
                kill()
                self.c.run("sync")
                self.assertEqual(self.c.versions("first"), versions)


if __name__ == "__main__":
    unittest.main()
