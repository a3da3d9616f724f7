"""Locks, history, dependencies, clients, retire: scenarios (see simulated.py)."""

import functools
import json
import os
import re
import signal
import subprocess
import unittest

from harness import SERVER, interrupt
from simulated import Scenarios, real_hosts

JOB = "https://ci.example.com/jobs/4711"

# Connects to every address of its config and holds the connections; ready by its own port.
CLIENT = """#!/usr/bin/python3
import os, socket, sys, threading, http.server
held = []
for line in open(sys.argv[1]):
    if line.startswith("store = "):
        host, port = line.split("=")[1].strip().rsplit(":", 1)
        held.append(socket.create_connection((host, int(port)), 5))

class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *args): pass
    def do_GET(self):
        self.send_response(200); self.send_header("Content-Length", "0"); self.end_headers()

http.server.ThreadingHTTPServer(("0.0.0.0", int(os.environ["PORT_MAIN"])), Handler).serve_forever()
"""

# Holds one connection until it is killed.
HOLD = "import socket, time; s = socket.create_connection(({address!r}, {port})); print('on', flush=True); time.sleep(600)"


class ChangeTest(Scenarios):
    def start_as_ci(self, *args):
        """As a job of GitLab would run it, in the background."""
        process = self.c.start(*args, ci_job=JOB)
        self.addCleanup(self.end, process)
        return process

    @staticmethod
    def end(process):
        if process.poll() is None:
            process.kill()
        process.wait()
        process.stdout.close()
        process.stderr.close()

    def lock_of(self, service):
        return next(iter(self.c.json("lock", "show", service)["locks"]), None)

    def history_of(self, service):
        found = self.c.json("history", service)
        self.assertTrue(found["intact"], found["problems"])
        return found["entries"]

    def hung_deploy(self, service, version="1.1.0"):
        """A deploy that waits for an instance that is never ready; its lock is held by now."""
        self.c.release(service, version, mode="never-ready")
        process = self.start_as_ci("deploy", service, version)
        self.c.wait_for(lambda: self.c.processes(1, f"services/{service}/{version}/"), what="the start of the new version")
        return process

    # ---- locks ----
    @real_hosts
    def test_the_second_is_told_who_is_at_work(self):
        self.deployed("busy", start_timeout="60s")
        process = self.hung_deploy("busy")
        lock = self.lock_of("busy")
        self.assertEqual((lock["ci_job"], lock["action"], lock["to"]), (JOB, "deploy", "1.1.0"))
        self.assertFalse(lock["expired"])
        self.assertLessEqual(lock["expires_in_ms"], 15000)
        shown = self.c.run("lock", "show").stdout
        for text in ("busy", JOB, "deploy busy 1.1.0", "expires in"):
            self.assertIn(text, shown)
        for command in (["deploy", "busy", "1.0.0"], ["restart", "busy"], ["stop", "-y", "busy/0"]):
            refused = self.c.run(*command, check=6)
            self.assertIn(JOB, refused.stderr)
        waiting = self.c.start("--lock-wait", "60s", "restart", "busy")
        self.addCleanup(self.end, waiting)
        interrupt(process)
        self.assertEqual(process.wait(60), 130)
        self.assertEqual(waiting.wait(60), 0, "the one that waited goes on")
        self.assertIsNone(self.lock_of("busy"))
        self.assertEqual([(e["action"], e["outcome"]) for e in self.history_of("busy")],
                         [("deploy", "done"), ("deploy", "interrupted"), ("restart", "done")])

    @real_hosts
    def test_a_killed_job_is_recorded_and_finished_by_its_successor(self):
        self.deployed("killed", start_timeout="60s")
        process = self.hung_deploy("killed")
        process.kill()
        process.wait()
        self.c.release("killed", "1.2.0")
        done = self.c.run("deploy", "killed", "1.2.0")
        self.assertIn("took over the lock that was left behind by", done.stderr)
        self.assertIn(JOB, done.stderr)
        self.assertIn("1.1.0", done.stderr)
        self.assertEqual(self.c.versions("killed"), ["1.2.0", "1.2.0"])
        self.assertEqual(len(self.c.processes(1, "services/killed/")), 1)
        first, killed, last = self.history_of("killed")
        self.assertEqual((killed["outcome"], killed["to"], killed["ci_job"]), ("interrupted", "1.1.0", JOB))
        self.assertIn("@", killed["recorded_by"])
        self.assertEqual((last["outcome"], last["from"], last["to"]), ("done", "1.0.0", "1.2.0"))

    def test_a_rollback_after_a_deploy_that_was_killed_before_it_began_stays_where_it_was(self):
        self.deployed("hardly", "1.0.0", "1.1.0")
        self.c.release("hardly", "1.2.0")
        self.c.run_faulty(1, "kill", "deploy", "hardly", "1.2.0", name="mark begun")
        self.c.run("rollback", "hardly")
        self.assertEqual(self.c.versions("hardly"), ["1.1.0", "1.1.0"])

    def test_a_rollback_after_a_deploy_that_was_put_back_stays_where_it_was(self):
        """As in CI: deploy, and when that fails rollback."""
        self.deployed("reflex", "1.0.0", "1.1.0")
        self.c.release("reflex", "1.2.0", mode="crash")
        self.c.run("deploy", "reflex", "1.2.0", check=3)
        done = self.c.run("rollback", "reflex")
        self.assertIn("to 1.2.0, failed, so this returns to 1.1.0, the last known good", done.stderr)
        self.assertEqual(self.c.versions("reflex"), ["1.1.0", "1.1.0"])
        # The same where the version stays, and only the manifest is new.
        self.c.append("services/reflex.yaml", "env: {A: b}\n")
        for step, action in (("start", "interrupt"), ("mark begun", "kill")):
            with self.subTest(action=action):
                self.c.run_faulty(1, action, "deploy", "reflex", "1.1.0", name=step)
                self.c.run("rollback", "reflex")
                self.assertEqual(self.c.versions("reflex"), ["1.1.0", "1.1.0"])
        self.c.run("rollback", "reflex", check=77)
        self.c.run("rollback", "reflex", "1.0.0")
        self.assertEqual(self.c.versions("reflex"), ["1.0.0", "1.0.0"])

    def test_a_restart_after_a_killed_roll_out_stops_what_it_left(self):
        self.deployed("left", start_timeout="60s")
        process = self.hung_deploy("left")
        process.kill()
        process.wait()
        done = self.c.run("restart", "left")
        self.assertIn("took over the lock that was left behind by", done.stderr)
        self.assertRegex(done.stderr, r"left/0: stopping generation 2 \(version 1.1.0\) on host1, left over")
        self.assertIn("the incomplete rollout of version 1.1.0", done.stderr)
        self.assertIn("is cancelled, and version 1.0.0 remains deployed", done.stderr)
        self.assertEqual(self.c.processes(1, "services/left/1.1.0/"), [])
        self.assertEqual(self.c.versions("left"), ["1.0.0", "1.0.0"])
        self.assertNotIn("incomplete", self.c.run("status", "left").stdout)

    def test_a_restart_of_one_after_a_killed_roll_out_is_of_what_clients_were_sent_to(self):
        self.deployed("sides", batch=2)
        self.c.release("sides", "1.1.0")
        _, done = self.c.run_faulty(1, "kill", "deploy", "sides", "1.1.0", name="publish")
        self.assertEqual(done.returncode, -9)
        self.c.run("restart", "sides/0")
        self.assertEqual(self.c.versions("sides"), ["1.0.0", "1.0.0"])
        self.assertNotIn("incomplete", self.c.run("status", "sides").stdout)

    def test_sync_leaves_what_clients_are_sent_to_alone_and_nothing_beside_it(self):
        self.deployed("beside", place="{hosts: [host1]}")
        self.c.release("beside", "1.1.0")
        for lock_is_left in True, False:  # as by Ctrl-C
            with self.subTest(lock_is_left=lock_is_left):
                _, done = self.c.run_faulty(1, "kill", "deploy", "beside", "1.1.0", name="publish")
                self.assertEqual(done.returncode, -9)
                self.assertEqual(len(self.c.processes(1, "services/beside/")), 2)
                if not lock_is_left:
                    self.c.run("lock", "break", "-y", "beside")
                self.assertRegex(self.c.run("sync", "--dry-run").stdout, "beside: .* would be .*recovered")
                self.assertEqual(len(self.c.processes(1, "services/beside/")), 2)
                self.assertIn("is cancelled, and version 1.0.0 remains deployed", self.c.run("sync").stderr)
                self.assertEqual(len(self.c.processes(1, "services/beside/")), 1)
                self.assertEqual(self.c.versions("beside"), ["1.0.0"])
                self.assertNotIn("incomplete", self.c.run("status", "beside").stdout)

    def test_a_killed_roll_out_of_the_version_that_runs_already_is_not_taken_for_done(self):
        self.deployed("same")
        self.c.append("services/same.yaml", "env: {A: b}\n")
        _, done = self.c.run_faulty(2, "kill", "deploy", "same", "1.0.0", name="start")
        self.assertEqual(done.returncode, -9)
        self.assertIn("to finish, run 'clusterctl deploy same 1.0.0'", self.c.run("sync").stderr)
        self.assertRegex(self.c.run("status", "same").stdout, "the rollout of .* is incomplete")
        self.c.run("deploy", "same", "1.0.0")
        self.assertEqual({self.c.get(one)[1]["env"].get("A") for one in self.c.endpoints("same")}, {"b"})
        self.assertNotIn("interrupted", self.c.run("status", "same").stdout)

    def interrupted_on_its_way(self, service):
        """1.1.0 runs on host 3 in place of host 2, where 1.0.0 still runs, too; and 1.0.0 on host 1."""
        self.c.release(service, "1.1.0")
        self.c.edit(service, "[host1, host2]", "[host1, host3]")
        _, done = self.c.run_faulty(2, "interrupt", "deploy", service, "1.1.0", name="start")
        self.assertEqual(done.returncode, 130, done.stdout + done.stderr)

    def test_a_sync_takes_off_both_generations_that_two_killed_commands_left(self):
        self.deployed("doubly", place="{group: all, count: 1}")
        self.c.release("doubly", "1.1.0")
        there = self.c.endpoints("doubly")[0]["host"]
        to = next(host for host in ("host1", "host2", "host3") if host != there)
        self.c.run_faulty(1, "kill", "deploy", "doubly", "1.1.0", name="publish")
        self.c.run_faulty(1, "kill", "migrate", "doubly/0", "--to", to, name="drain")
        self.c.run("sync")
        self.assertEqual(self.c.processes(int(there[-1]), "services/doubly/"), [])
        self.assertEqual([one["host"] for one in self.c.endpoints("doubly")], [to])

    def test_a_rollback_takes_off_what_an_interrupted_roll_out_brought_elsewhere(self):
        self.deployed("astray")
        self.interrupted_on_its_way("astray")
        self.assertIn("this command replaces it with 1.0.0", self.c.run("rollback", "astray").stderr)
        self.assertEqual(self.c.versions("astray"), ["1.0.0"] * 2)
        self.assertEqual(self.c.processes(3, "services/astray/"), [])

    def test_a_rollback_replaces_an_interrupted_change_of_settings(self):
        self.deployed("tuned")
        self.c.append("services/tuned.yaml", "env: {A: b}\n")
        self.c.run_faulty(1, "kill", "apply", "tuned", name="publish")
        self.assertIn("this command replaces it with other settings", self.c.run("rollback", "tuned").stderr)

    def test_a_roll_out_that_was_interrupted_on_its_way_can_be_sent_on(self):
        self.c.web("onward", order="stop-first")
        self.c.edit("onward", "{main: auto}", "{main: 19870}")
        self.c.release("onward", "1.0.0")
        self.c.run("deploy", "onward", "1.0.0")
        self.interrupted_on_its_way("onward")
        self.c.edit("onward", "[host1, host3]", "[host3]")
        self.c.run("deploy", "onward", "1.1.0")
        self.assertEqual(self.c.versions("onward"), ["1.1.0"])
        self.assertEqual([self.c.processes(host, "services/onward/") for host in (1, 2)], [[], []])

    def test_an_apply_with_nothing_to_do_ends_what_a_killed_one_left(self):
        self.deployed("ends")
        self.c.append("services/ends.yaml", "env: {A: b}\n")
        # All is done but for the record.
        _, done = self.c.run_faulty(1, "kill", "apply", "ends", name="record")
        self.assertEqual(done.returncode, -9)
        plan = self.c.run("plan", "ends").stdout
        self.assertIn("ends: an interrupted operation left a stale lock", plan)
        self.assertIn("plan: nothing to do", plan)
        self.assertIsNotNone(self.lock_of("ends"))
        dry = self.c.run("apply", "ends", "--dry-run").stdout
        self.assertIn("interrupted operations would be completed", dry)
        self.assertIsNotNone(self.lock_of("ends"))
        before = self.pids("ends")
        done = self.c.run("apply", "ends")
        self.assertIn("took over the lock that was left behind by", done.stderr)
        self.assertIn("is incomplete, and this command completes it", done.stderr)
        self.assertIsNone(self.lock_of("ends"))
        self.assertEqual(self.pids("ends"), before)
        self.assertEqual([e["outcome"] for e in self.history_of("ends")], ["done", "interrupted", "done"])
        self.assertNotIn("incomplete", self.c.run("status", "ends").stdout)
        # What runs now is what a roll-back would come from.
        self.assertIn("ends 1.0.0: 2 of 2 instances ready", self.c.run("rollback", "ends").stdout)
        self.assertNotIn("A", self.c.get(self.c.endpoints("ends")[0])[1]["env"])

    def test_a_first_deploy_that_was_killed_is_told_by_apply(self):
        self.c.web("first")
        self.c.release("first", "1.0.0")
        self.c.run_faulty(1, "kill", "deploy", "first", "1.0.0", name="publish")
        done = self.c.run("apply", "first")
        self.assertIn("took over the lock", done.stderr)
        self.assertIn("to finish, run 'clusterctl deploy first 1.0.0'", done.stdout)
        self.assertIsNone(self.lock_of("first"))
        self.assertIn("to finish, run", self.c.run("apply", "first").stdout)
        self.c.run("deploy", "first", "1.0.0")
        self.assertEqual(self.c.versions("first"), ["1.0.0", "1.0.0"])

    @real_hosts
    def test_a_paused_owner_cannot_act_when_it_wakes(self):
        self.deployed("paused", start_timeout="120s")
        process = self.hung_deploy("paused")
        process.send_signal(signal.SIGSTOP)
        lock = self.c.wait_for(lambda: (lambda l: l if l and l["expired"] else None)(self.lock_of("paused")), 40,
                               "the lock expires")
        self.assertGreater(lock["age_ms"], 15000)
        self.assertIn("expired", self.c.run("lock", "show", "paused").stdout)
        self.c.release("paused", "1.2.0")
        done = self.c.run("deploy", "paused", "1.2.0")
        self.assertIn("took over", done.stderr)
        before = self.c.instances("paused")
        process.send_signal(signal.SIGCONT)
        out, err = process.communicate(timeout=60)
        self.assertEqual(process.returncode, 5, out + err)
        self.assertIn("lock", out + err)
        self.assertEqual({i: s["pid"] for i, s in self.c.instances("paused").items()},
                         {i: s["pid"] for i, s in before.items()})
        self.assertEqual(self.c.versions("paused"), ["1.2.0", "1.2.0"])
        self.assertEqual([(e["to"], e["outcome"]) for e in self.history_of("paused")],
                         [("1.0.0", "done"), ("1.1.0", "interrupted"), ("1.2.0", "done")])

    @real_hosts
    def test_lock_break_takes_it_from_whoever_holds_it(self):
        self.deployed("stuck", start_timeout="60s")
        self.c.run("lock", "break", "-y", "stuck", check=1)
        self.assertIn("no service", self.c.run("lock", "break", "-y", "no-such", check=65).stderr)
        process = self.hung_deploy("stuck")
        self.assertIn("-y", self.c.run("lock", "break", "stuck", check=64).stderr)
        self.c.run("lock", "break", "--dry-run", "stuck")
        self.assertIsNotNone(self.lock_of("stuck"))
        self.c.run("lock", "break", "-y", "stuck")
        self.assertIsNone(self.lock_of("stuck"))
        interrupt(process)  # it may wait for its instance for long yet
        out, err = process.communicate(timeout=60)
        self.assertEqual(process.returncode, 5, out + err)
        self.assertRegex(out + err, "lock on stuck was lost|the lock was lost|was taken over by another operation")
        self.assertEqual([(e["action"], e["outcome"]) for e in self.history_of("stuck")],
                         [("deploy", "done"), ("deploy", "interrupted"), ("lock break", "done")])
        self.c.run("deploy", "stuck", "1.0.0")
        self.assertEqual(self.c.versions("stuck"), ["1.0.0", "1.0.0"])

    # ---- others at work between the first look and the lock ----
    def meanwhile(self, step, others, *command):
        """Runs `command`, and the command `others` from its beginning to its end just before that step."""
        steps, done = self.c.run_faulty(1, "exec", *command, name=step, command=lambda: self.c.run(*others))
        self.assertIn(step, steps)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done

    def test_a_restart_leaves_alone_what_was_stopped_while_it_waited_for_the_lock(self):
        self.deployed("waits")
        done = self.meanwhile("lock", ["stop", "-y", "waits/0"], "restart", "waits")
        self.assertIn("waits/0: stays stopped until", done.stdout)
        self.assertIn("1 of 1 instance done", done.stdout)
        self.assertEqual(self.c.instances("waits")["waits/0"]["state"], "stopped")
        self.assertEqual([e["instance"] for e in self.c.endpoints("waits")], ["waits/1"])

    def test_a_restart_follows_what_was_moved_while_it_waited_for_the_lock(self):
        self.deployed("moves")
        self.c.edit("moves", "[host1, host2]", "[host2, host3]")
        self.meanwhile("lock", ["apply", "moves"], "restart", "moves/0")
        self.assertEqual({e["instance"]: e["host"] for e in self.c.endpoints("moves")},
                         {"moves/0": "host3", "moves/1": "host2"})
        self.assertEqual(self.c.versions("moves"), ["1.0.0", "1.0.0"])

    def test_an_apply_does_not_take_back_what_was_deployed_meanwhile(self):
        self.deployed("newer")
        self.c.release("newer", "1.1.0")
        self.c.edit("newer", "grace: 3s", "grace: 4s")
        deploy = functools.partial(self.c.run, "deploy", "newer", "1.1.0")
        _, done = self.c.run_faulty(1, "exec", "apply", "-y", "newer", name="lock", command=deploy)
        self.assertEqual(done.returncode, 7, done.stdout + done.stderr)
        self.assertIn("1.1.0 was deployed since the plan was made", done.stderr)
        self.assertEqual(self.c.versions("newer"), ["1.1.0", "1.1.0"])

    def test_a_rollback_does_not_take_back_what_was_deployed_meanwhile(self):
        self.deployed("back")
        for version in ("1.1.0", "1.2.0"):
            self.c.release("back", version)
        self.c.run("deploy", "back", "1.1.0")
        deploy = functools.partial(self.c.run, "deploy", "back", "1.2.0")
        _, done = self.c.run_faulty(1, "exec", "rollback", "back", name="lock", command=deploy)
        self.assertEqual(done.returncode, 7, done.stdout + done.stderr)
        self.assertEqual(self.c.versions("back"), ["1.2.0", "1.2.0"])

    def test_a_reload_starts_nothing_beside_what_another_command_starts(self):
        store, user = self.store_with_users("mends", "reload", "host2")
        self.c.edit(user, "10 in 1m", "2 in 1m")
        self.breakable(user, "1.0.1")
        self.c.run("deploy", user, "1.0.1")
        self.given_up(user, 2)
        self.c.bed.exec(2, f"rm /flags/{user}")
        self.c.release(user, "1.0.2")
        self.c.release(store, "1.1.0")
        deploy = functools.partial(self.c.run, "deploy", store, "1.1.0")
        _, done = self.c.run_faulty(1, "exec", "deploy", user, "1.0.2", name="start", command=deploy)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(len(self.c.processes(2, f"services/{user}/")), 1)
        self.assert_follows(store, user)

    def test_a_sync_does_not_undo_a_stop_or_a_start_that_ends_meanwhile(self):
        self.deployed("undone")
        self.meanwhile("reconcile", ["stop", "-y", "undone/0"], "sync")
        self.assertEqual([e["instance"] for e in self.c.endpoints("undone")], ["undone/1"])
        self.assertIn("undone/0: stays stopped until", self.c.run("restart", "undone").stdout)
        self.meanwhile("reconcile", ["start", "undone/0"], "sync")
        self.assertEqual(self.c.versions("undone"), ["1.0.0", "1.0.0"])
        self.assertNotIn("stays stopped", self.c.run("restart", "undone").stdout)

    def test_a_stop_tells_every_host_before_it_stops_anything(self):
        self.deployed("leaves")
        told = {}
        self.c.run_faulty(1, "exec", "stop", "-y", "leaves/0", name="hold", command=lambda: told.update(self.c.registry_file(3)))
        self.assertEqual([e["instance"] for e in told["services"]["leaves"]["endpoints"]], ["leaves/1"])

    # ---- history ----
    @real_hosts
    def test_history_tells_who_did_what_and_how_it_ended(self):
        self.deployed("told")
        self.c.release("told", "1.1.0", mode="crash")
        self.c.run("deploy", "told", "1.1.0", check=3)
        self.c.run("stop", "-y", "told/1")
        entries = self.history_of("told")
        self.assertEqual([(e["number"], e["action"], e["outcome"]) for e in entries],
                         [(1, "deploy", "done"), (2, "deploy", "rolled-back"), (3, "stop", "done")])
        self.assertEqual((entries[0]["from"], entries[0]["to"]), ("", "1.0.0"))
        self.assertEqual((entries[1]["from"], entries[1]["to"]), ("1.0.0", "1.1.0"))
        self.assertIn("exit status 3", entries[1]["detail"])
        self.assertEqual(entries[0]["command"].split()[0], "clusterctl")
        self.assertRegex(entries[0]["who"], "@")
        text = self.c.run("history", "told").stdout
        self.assertIn("told#2 deploy 1.0.0 → 1.1.0: rolled-back", text)
        self.assertIn("the chain holds", text.splitlines()[-1])
        self.assertEqual(len(self.c.json("history", "-n", "1", "told")["entries"]), 1)
        self.c.run("deploy", "--dry-run", "told", "1.0.0")
        self.assertEqual(len(self.history_of("told")), 3)

    # ---- dependencies ----
    def chain(self, prefix):
        """base ← middle ← top, all on host 1."""
        names = [f"{prefix}-{part}" for part in ("c-base", "b-middle", "a-top")]
        for needs, name in zip([None, *names], names):
            self.c.web(name, place="{hosts: [host1]}", more=f"depends_on: [{needs}]\n" if needs else "")
            self.c.release(name, "1.0.0")
        for name in names:
            self.c.run("deploy", name, "1.0.0")
        return names

    @staticmethod
    def order_in(text, names, word):
        found = re.findall(rf"^(?:.*?)({'|'.join(names)})/0.*{word}", text, re.M)
        return list(dict.fromkeys(found))

    @real_hosts
    def test_services_start_in_order_and_stop_in_reverse(self):
        base, middle, top = names = self.chain("chain")
        done = self.c.run("stop", "-y", *names)
        self.assertEqual(self.order_in(done.stderr, names, "stopped"), [top, middle, base], done.stderr)
        done = self.c.run("start", *names)
        self.assertEqual(self.order_in(done.stderr, names, "ready"), [base, middle, top], done.stderr)
        # Who needs one that does not come up is left alone, and nobody else.
        self.deployed("free")
        names.append("free")
        self.c.run("stop", "-y", *names)
        path = self.c.root_path(1, f"services/{middle}/1.0.0/bin/server")
        os.unlink(path)  # the other services share that file
        with open(path, "w") as file:
            file.write("# changed\n")
        done = self.c.run("start", *names, check=2)
        self.assertEqual(self.order_in(done.stderr, names, "ready"), [base, "free"], done.stderr)
        self.assertIn(f"{top}/0 on host1: not started: it needs {middle}", done.stdout)
        self.assertEqual(self.c.processes(1, f"services/{top}/"), [])
        self.assertEqual(self.history_of(top)[-1]["outcome"], "failed")
        self.assertIn("not begun", self.history_of(top)[-1]["detail"])

    def test_deps_shows_the_graph(self):
        base, middle, top = self.chain("graph")
        self.assertIn(f"└─ {middle}\n   └─ {base}\n", self.c.run("deps", top).stdout)
        self.assertIn(f"{base}, needed by\n└─ {middle}\n   └─ {top}\n", self.c.run("deps", base, "--reverse").stdout)
        self.assertIn(f'"{top}" -> "{middle}";', self.c.run("deps", "--dot").stdout)
        found = self.c.json("deps", top)
        self.assertEqual(found["start_order"], [base, middle, top])
        self.assertEqual(found["stop_order"], [top, middle, base])

    def test_a_cycle_is_refused_with_its_path(self):
        names = ["loop-a", "loop-b", "loop-c"]
        for name, needs in zip(names, names[1:] + names[:1]):
            self.c.web(name, more=f"depends_on: [{needs}]\n")
        try:
            refused = self.c.run("deps", check=65)
            self.assertIn("loop-a → loop-b → loop-c → loop-a", refused.stderr)
        finally:
            for name in names:
                os.remove(os.path.join(self.c.inventory, f"services/{name}.yaml"))

    # ---- clients, retire ----
    def store_with_client(self, prefix):
        store, user = f"{prefix}-store", f"{prefix}-user"
        self.deployed(store, place="{hosts: [host1]}")
        self.c.template(f"{user}.conf.mustache",
                        f"{{{{#services.{store}}}}}store = {{{{address}}}}:{{{{port.main}}}}\n"
                        f"{{{{/services.{store}}}}}")
        self.c.web(user, place="{hosts: [host2]}", more=f"depends_on: [{store}]\n")
        manifest = os.path.join(self.c.inventory, f"services/{user}.yaml")
        with open(manifest) as file:
            text = file.read()
        with open(manifest, "w") as file:
            file.write(text.replace("template: app.conf.mustache", f"template: {user}.conf.mustache"))
        self.c.release(user, "1.0.0", {"bin/server": CLIENT})
        self.c.run("deploy", user, "1.0.0")
        return store, user

    def hold_connection(self, host, address, port):
        process = subprocess.Popen(self.c.bed.exec_command(host, "/usr/bin/python3", "-c", HOLD.format(address=address, port=port)),
                                   stdout=subprocess.PIPE, text=True)
        self.addCleanup(lambda: (process.kill(), process.wait(), process.stdout.close()))
        self.assertEqual(process.stdout.readline(), "on\n")
        return process

    @real_hosts
    def test_clients_are_found_on_every_host(self):
        store, user = self.store_with_client("seen")
        endpoint = self.c.endpoints(store)[0]
        port = endpoint["ports"]["main"]
        self.hold_connection(3, endpoint["address"], port)
        self.hold_connection(1, "127.0.0.1", port)
        self.c.run("clients", store + "x", check=65)
        found = self.c.json("clients", store)["clients"]
        self.assertEqual({(c["host"], c["instance"]) for c in found},
                         {("host2", f"{user}/0"), ("host3", None), ("host1", None)}, found)
        for client in found:
            self.assertEqual((client["connected_to"], client["port"]), (f"{store}/0", "main"))
            self.assertIn(client["command"], ("server", "python3"))
            self.assertGreater(client["pid"], 0)
        text = self.c.run("clients", store).stdout
        self.assertIn(f"{store}: 3 clients now", text.splitlines()[-1])

    @real_hosts
    def test_a_client_that_comes_later_is_seen_by_a_watch(self):
        self.deployed("watched", place="{hosts: [host1]}")
        endpoint = self.c.endpoints("watched")[0]
        watch = self.c.start("-o", "jsonl", "clients", "watched", "--for", "60s")
        self.addCleanup(self.end, watch)
        self.hold_connection(3, endpoint["address"], endpoint["ports"]["main"])
        seen = json.loads(watch.stdout.readline())
        self.assertEqual((seen["host"], seen["connected_to"]), ("host3", "watched/0"))
        interrupt(watch)
        self.assertEqual(watch.wait(30), 130)

    @real_hosts
    def test_a_retired_client_blocks_no_retire(self):
        for service in reversed(self.store_with_client("former")):
            self.c.run("retire", "-y", service)
            self.assert_gone(service)

    @real_hosts
    def test_retire_is_refused_while_something_uses_it(self):
        store, user = self.store_with_client("used")
        refused = self.c.run("retire", "-y", store, check=77)
        self.assertIn(f"{user} depends on it", refused.stderr)
        self.assertRegex(refused.stderr, rf"connected to {store}/0: {user}/0 \(server, pid \d+\) on host2")
        told = self.c.json("retire", "-y", store, check=77)
        self.assertEqual((told["dependants"], told["removed"], told["exit"]), ([user], [], 77))
        self.assertEqual([one["instance"] for one in told["clients"]], [f"{user}/0"])
        self.assertEqual(len(self.c.endpoints(store)), 1)
        self.assertIn("-y", self.c.run("retire", "--force", store, check=64).stderr)
        self.c.run("retire", "--force", "--dry-run", store)
        self.assertEqual(len(self.c.endpoints(store)), 1)
        done = self.c.run("retire", "--force", "-y", store)
        self.assertIn("1 instance removed", done.stdout)
        self.assert_gone(store)
        self.assertEqual([(e["action"], e["outcome"]) for e in self.history_of(store)],
                         [("deploy", "done"), ("retire", "done")])
        # Again: there is nothing left that could be in use.
        self.c.run("retire", "-y", store)
        # It can come back.
        self.c.run("deploy", store, "1.0.0")
        self.assertEqual(self.c.versions(store), ["1.0.0"])

    def assert_gone(self, service):
        self.assertEqual(self.c.instances(service), {})
        for host in (1, 2, 3):
            self.assertEqual(self.c.processes(host, f"services/{service}/"), [])
            self.assertEqual(self.c.registry_file(host)["services"].get(service, {}).get("endpoints", []), [])

    def test_retire_that_is_killed_is_finished_by_the_next(self):
        for phase in ("withdrawing", "draining", "removing"):
            with self.subTest(phase=phase):
                service = f"half-{phase}"
                self.deployed(service)
                process = self.c.start("retire", "-y", service)
                self.addCleanup(self.end, process)
                for line in process.stderr:
                    if phase in line:
                        break
                process.kill()
                process.wait()
                self.c.run("retire", "-y", service)
                self.assert_gone(service)
                self.assertEqual(self.history_of(service)[-1]["outcome"], "done")

    def test_what_a_killed_retire_took_off_does_not_start_again(self):
        self.deployed("leaving")
        self.c.run_faulty(1, "kill", "retire", "-y", "leaving", name="delete keys")
        for command in ["sync"], ["apply", "-y", "leaving"], ["status"]:
            done = self.c.run(*command)
            self.assertIn("leaving: retired in part", done.stdout + done.stderr)
        self.assertEqual(self.c.processes(1, "services/leaving/"), [])
        self.c.run("retire", "-y", "leaving")
        self.assert_gone("leaving")

    def test_retire_of_what_the_inventory_no_longer_has(self):
        self.deployed("dropped")
        os.remove(os.path.join(self.c.inventory, "services/dropped.yaml"))
        self.c.run("retire", "-y", "dropped")
        for host in (1, 2):
            self.assertEqual(self.c.processes(host, "services/dropped/"), [])
        self.assertEqual(self.history_of("dropped")[-1]["action"], "retire")
        self.c.run("retire", "-y", "never-there", check=65)

    # ---- dependants ----
    def store_with_users(self, prefix, action, hosts="host1, host2, host3"):
        """A store on host 1 and users of it on all hosts, each with the store's endpoints in its config."""
        store, user = f"{prefix}-store", f"{prefix}-user"
        self.deployed(store, place="{hosts: [host1]}")
        self.c.template(f"{user}.conf.mustache",
                        f"{{{{#services.{store}}}}}store = {{{{address}}}}:{{{{port.main}}}}\n"
                        f"{{{{/services.{store}}}}}")
        self.c.web(user, place=f"{{hosts: [{hosts}]}}", batch="100%",
                   more=f"depends_on: [{store}]\non_change: {{{store}: {action}}}\n")
        manifest = os.path.join(self.c.inventory, f"services/{user}.yaml")
        with open(manifest) as file:
            text = file.read()
        with open(manifest, "w") as file:
            file.write(text.replace("template: app.conf.mustache", f"template: {user}.conf.mustache"))
        self.c.release(user, "1.0.0")
        self.c.run("deploy", user, "1.0.0")
        return store, user

    def test_who_is_to_get_new_files_only_is_not_restarted_for_another_that_restarts(self):
        store, user = self.store_with_users("chain", "restart", "host2")
        both = "chain-witness"  # of both; it comes after the user
        self.c.web(both, place="{hosts: [host3]}",
                   more=f"depends_on: [{store}, {user}]\non_change: {{{store}: none, {user}: restart}}\n")
        self.c.edit(both, "template: app.conf.mustache", f"template: {user}.conf.mustache")
        self.c.release(both, "1.0.0")
        self.c.run("deploy", both, "1.0.0")
        before = self.pids(both), self.pids(user)
        self.c.edit(store, "[host1]", "[host1, host3]")
        self.c.run("apply", "-y", store)
        self.assertEqual([conf.count("store = ") for conf in self.confs(both).values()], [2])
        self.assertEqual(self.pids(both), before[0])
        self.assertNotEqual(self.pids(user), before[1])

    @real_hosts
    def test_a_dependant_that_leaves_with_its_host_is_not_published_again(self):
        store, user = self.store_with_users("goes", "restart")
        self.c.edit(store, "[host1]", "[host1, host3]")
        self.c.run("apply", "-y", store)
        self.assertNotIn("were not changed", self.c.run("unbootstrap", "-y", "host3").stderr)
        for service in store, user:
            self.assertNotIn("host3", [e["host"] for e in self.c.endpoints(service)])
        self.c.run("bootstrap", "host3")
        self.c.run("apply", "-y", store)
        self.c.run("apply", "-y", user)

    def confs(self, user):
        """What each instance was told when it began, or reads now."""
        return {e["instance"]: self.c.get(e)[1]["conf"] for e in self.c.endpoints(user)}

    def assert_follows(self, store, user):
        told = self.c.endpoints(store)[0]
        line = f"store = {told['address']}:{told['ports']['main']}\n"
        self.assertEqual(set(self.confs(user).values()), {line})

    def down_at_once(self, user):
        """The most instances that were down at one time, as the journals of the hosts tell."""
        events = [e for e in self.c.events() if e.get("service") == user and e["kind"] in ("exit", "ready")]
        down, most = set(), 0
        for event in sorted(events, key=lambda e: e["at"]):
            (down.add if event["kind"] == "exit" else down.discard)(event["index"])
            most = max(most, len(down))
        return most

    def test_dependants_restart_in_batches_and_never_all_at_once(self):
        store, user = self.store_with_users("batch", "restart")
        before = {i: s["pid"] for i, s in self.c.instances(user).items()}
        self.c.release(store, "1.1.0")
        done = self.c.run("deploy", store, "1.1.0")
        self.assertIn("restarted with the new endpoints", done.stderr)
        after = {i: s["pid"] for i, s in self.c.instances(user).items()}
        self.assertEqual(len(after), 3)
        self.assertFalse(set(before.values()) & set(after.values()))
        self.assert_follows(store, user)
        self.assertLessEqual(self.down_at_once(user), 2, "batch: 100% of three, and one is left alone")
        self.assertIn(("on-change restart", "done"), [(e["action"], e["outcome"]) for e in self.history_of(user)])

    def interrupted_at_first_restart(self, user, *args):
        """-> what it wrote after Ctrl-C when the first of the users was restarted."""
        process = self.c.start(*args)
        for line in process.stderr:
            if line.startswith(f"  {user}/") and "restarted with the new endpoints" in line:
                break
        interrupt(process)
        out, errors = process.communicate(timeout=120)
        self.assertEqual(process.returncode, 130, out + errors)
        self.assertRegex(errors, rf"the next command tries again with {user}/(\[1-2\]|2): interrupted")
        return out + errors

    def test_an_interrupt_ends_the_restart_of_dependants_after_a_batch(self):
        store, user = self.store_with_users("hear", "restart")
        self.c.edit(user, "batch: 100%", "batch: 1")
        self.c.release(store, "1.1.0")
        self.interrupted_at_first_restart(user, "deploy", store, "1.1.0")
        self.assertEqual(self.c.versions(store), ["1.0.0"])
        self.assert_follows(store, user)  # those that had followed were put back
        self.c.run("-y", "stop", store)
        text = self.interrupted_at_first_restart(user, "start", store)
        self.assertNotIn("before it was begun", text)
        self.assertIn(f"{user}/2: its config follows", self.c.run("sync").stdout)
        self.assert_follows(store, user)

    def test_two_changes_at_once_reach_who_depends_on_both(self):
        """Whoever finds it locked for the other leaves it to him."""
        for store in ("east", "west"):
            self.deployed(store)
            self.c.release(store, "1.1.0")
        self.c.template("joint.conf.mustache", "".join(
            f"{{{{#services.{store}}}}}{{{{address}}}}:{{{{port.main}}}}\n{{{{/services.{store}}}}}" for store in ("east", "west")))
        self.c.web("joint", place="{hosts: [host3]}",
                   more="depends_on: [east, west]\non_change: {east: restart, west: restart}\n")
        self.c.edit("joint", "template: app.conf", "template: joint.conf")
        self.c.edit("joint", "observe: 0s", "observe: 2s")
        self.c.release("joint", "1.0.0")
        self.c.run("deploy", "joint", "1.0.0")
        before = self.c.instances("joint")["joint/0"]["pid"]
        first = self.c.start("deploy", "east", "1.1.0")
        self.c.wait_for(lambda: self.c.instances("joint")["joint/0"]["pid"] not in (0, None, before), what="its restart")
        second = self.c.start("deploy", "west", "1.1.0")
        for process in (first, second):
            out, errors = process.communicate(timeout=180)
            self.assertEqual(process.returncode, 0, out + errors)
            self.assertNotIn("was not brought up to date", errors)
        conf, = self.confs("joint").values()
        self.assertEqual(conf.split(), [f"{one['address']}:{one['ports']['main']}"
                                        for store in ("east", "west") for one in self.c.endpoints(store)])

    def test_what_serves_while_the_next_is_observed_follows_too(self):
        store, user = self.store_with_users("beside-next", "reload", "host2")
        self.c.edit(user, "observe: 0s", "observe: 12s")
        for service in (store, user):
            self.c.release(service, "1.1.0")
        rolling = self.c.start("deploy", user, "1.1.0")
        self.c.wait_for(lambda: len(self.c.processes(2, f"services/{user}/")) == 2, what="the next one")
        self.c.run("deploy", store, "1.1.0")
        self.assertEqual(self.c.versions(user), ["1.0.0"])
        self.assert_follows(store, user)
        out, errors = rolling.communicate(timeout=120)
        self.assertEqual(rolling.returncode, 0, out + errors)
        self.assert_follows(store, user)

    def test_a_command_does_not_wait_for_itself(self):
        store, user = self.store_with_users("itself", "restart", "host2")
        for action in ("stop", "start", "restart"):
            self.assertNotIn("waiting for", self.c.run(action, *(["-y"] if action == "stop" else []), store, user).stderr)

    def test_who_the_command_acts_on_itself_follows_before_anything_stops(self):
        store, user = self.store_with_users("own", "restart", "host1, host2")
        self.c.edit(store, "[host1]", "[host1, host2]")
        self.c.run("apply", "-y", store)
        first, second = (f"store = {one['address']}:{one['ports']['main']}\n" for one in self.c.endpoints(store))
        self.assertEqual(set(self.confs(user).values()), {first + second})
        # The two instances of the dependent service drain first.
        _, done = self.c.run_faulty(3, "kill", "restart", f"{store}/0", f"{user}/0", name="drain")
        self.assertEqual(done.returncode, -9, done.stderr)
        self.assertEqual(set(self.confs(user).values()), {second})
        self.c.run("restart", f"{store}/0", f"{user}/0")
        self.assertEqual(set(self.confs(user).values()), {first + second})
        followed = [e["command"] for e in self.history_of(user) if e["action"] == "on-change restart"]
        self.c.run("restart", f"{store}/0")
        self.c.run("restart", f"{store}/1")
        again = [e["command"] for e in self.history_of(user) if e["action"] == "on-change restart"]
        self.assertEqual(len(again), len(followed) + 2, again)  # one for each command

    def test_what_is_well_again_is_published_before_others_are_withdrawn(self):
        self.c.web("well", place="{hosts: [host1, host2]}")
        self.breakable("well")
        self.c.run("deploy", "well", "1.0.0")
        self.c.bed.exec(2, "touch /flags/well")
        self.c.run("signal", "KILL", "well/1")
        self.assertIn("well/1 unhealthy", self.c.run("sync").stdout)
        self.c.bed.exec(2, "rm /flags/well")
        self.c.wait_for(lambda: self.c.instances("well")["well/1"]["state"] == "ready", what="it is well again")
        self.assertEqual([one["state"] for one in self.c.endpoints("well")], ["ready", "unhealthy"])
        seen = {}
        _, done = self.c.run_faulty(1, "exec", "restart", "well", name="drain", command=lambda: seen.update(self.c.registry_file(3)))
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        told = seen["services"]["well"]["endpoints"]
        self.assertEqual([(one["instance"], one["state"]) for one in told], [("well/1", "ready")])

    def test_what_a_killed_command_withdrew_of_dependants_is_published_by_the_next(self):
        store, user = self.store_with_users("half", "restart")
        self.c.release(store, "1.1.0")
        killed = self.c.start("deploy", store, "1.1.0")
        self.c.wait_for(lambda: len(self.c.endpoints(user)) < 3, what="a dependant that is withdrawn")
        killed.kill()
        killed.communicate()
        self.assertLess(len(self.c.endpoints(user)), 3)
        self.c.run("deploy", store, "1.1.0")
        self.assertEqual(len(self.c.endpoints(user)), 3)
        self.assert_follows(store, user)

    def test_what_was_stopped_stays_so(self):
        """It gets the new config, and is not started by what others do; nor by a restart of all."""
        store, user = self.store_with_users("rest", "restart")
        self.c.run("-y", "stop", f"{user}/0")
        foreseen = self.c.json("deploy", store, "1.0.0", "--force", "--dry-run")["dependants"]
        self.assertEqual([(one["on_change"], sorted(one["instances"])) for one in foreseen],
                         [("restart", [f"{user}/1", f"{user}/2"]), ("none", [f"{user}/0"])])
        self.c.release(store, "1.1.0")
        done = self.c.run("deploy", store, "1.1.0")
        self.assertIn(f"{user}/0: config follows the new endpoints\n", done.stderr)
        self.assertIn(f"{user}/0: stays stopped", self.c.run("restart", user).stdout)
        self.assertEqual(self.c.json("restart", f"{user}/0")["held"], [f"{user}/0"])
        self.c.run("sync")
        self.assertEqual(self.c.instances(user)[f"{user}/0"]["state"], "stopped")
        self.assertEqual(len(self.c.endpoints(user)), 2)
        self.c.run("start", f"{user}/0")
        self.assert_follows(store, user)

    def test_what_was_stopped_without_a_quorum_is_not_started_by_a_change_of_what_it_needs(self):
        store, user = self.store_with_users("unsaid", "restart")
        self.c.run("-y", "stop", f"{user}/0", "--without-quorum")
        self.c.release(store, "1.1.0")
        self.c.run("deploy", store, "1.1.0")
        self.assertEqual(self.c.instances(user)[f"{user}/0"]["state"], "stopped")
        self.assertEqual(len(self.c.endpoints(user)), 2)

    def test_what_was_started_without_a_quorum_follows_a_change_of_what_it_needs(self):
        for action, told in self.c.variants(("reload", "config follows the new endpoints, reloaded"),
                                            ("restart", "restarted with the new endpoints")):
            with self.subTest(action=action):
                store, user = self.store_with_users(f"again-{action}", action)
                self.c.run("-y", "stop", f"{user}/0")
                self.c.run("start", f"{user}/0", "--without-quorum")
                self.c.release(store, "1.1.0")
                foreseen = self.c.json("deploy", store, "1.1.0", "--dry-run")["dependants"]
                self.assertEqual([(one["on_change"], len(one["instances"])) for one in foreseen], [(action, 3)])
                self.assertIn(f"{user}/0: {told}\n", self.c.run("deploy", store, "1.1.0").stderr)
                self.assert_follows(store, user)

    def test_a_dependant_follows_endpoints_and_waits_with_variables_for_its_own_change(self):
        """A new password that stands in a file, and is read by nobody, would be lost."""
        with open(os.path.join(self.c.inventory, "cluster.yaml")) as file:
            before = file.read()
        self.c.append("cluster.yaml", "vars: {password: opensesame}\nsecrets: [password]\n")
        store, user = self.store_with_users("vars", "reload", "host2")
        template = f"templates/{user}.conf.mustache"
        self.c.append(template, "{{vars.password}}\n")
        self.c.run("apply", "-y", user)
        self.c.write("cluster.yaml", before + "vars: {password: shibboleth}\nsecrets: [password]\n")
        self.c.release(store, "1.1.0")
        self.c.run("deploy", store, "1.1.0")
        told = self.c.endpoints(store)[0]
        line = f"store = {told['address']}:{told['ports']['main']}\n"
        self.assertEqual(self.c.get(self.c.endpoints(user)[0])[1]["conf"], f"{line}opensesame\n")
        plan = self.c.run("--diff", "plan", user, check=None).stdout
        self.assertIn("config", plan)
        self.assertNotIn("opensesame", plan)  # a secret still, though no inventory has it
        self.c.run("apply", "-y", user)
        self.assertEqual(self.c.get(self.c.endpoints(user)[0])[1]["conf"], f"{line}shibboleth\n")

    def test_a_dependant_follows_as_it_was_deployed_whatever_its_manifest_says_by_now(self):
        store, user = self.store_with_users("edited", "reload", "host2")
        manifest = os.path.join(self.c.inventory, "services", f"{user}.yaml")
        with open(manifest) as file:
            deployed = file.read()
        for now in (deployed.replace(f"depends_on: [{store}]\non_change: {{{store}: reload}}\n", "")
                            .replace(f"{user}.conf.mustache", "app.conf.mustache"), None):
            os.unlink(manifest)
            if now:
                self.c.write(f"services/{user}.yaml", now)
            self.c.run("deploy", store, "1.0.0", "--force")
            self.assert_follows(store, user)

    def user_that_wants(self, prefix, condition):
        """A store and three users of it, one restarted after the other, that start only where `condition` holds."""
        store, user = self.store_with_users(prefix, "restart")
        self.c.append(f"templates/{user}.conf.mustache", f"{{{{#services.{store}}}}}v{{{{version}}}}\n{{{{/services.{store}}}}}")
        self.c.edit(user, "batch: 100%", "batch: 1")
        self.c.release(user, "1.0.1", crashes_if=f"not ({condition})")
        self.c.run("deploy", user, "1.0.1")
        self.c.release(store, "1.1.0")
        return store, user

    def assert_undone(self, store, user):
        """A deploy of 1.1.0, since one of the users does not run with it: all have what they had."""
        done = self.c.run("deploy", store, "1.1.0", check=3)
        self.assertIn(f"{user} does not run with the new endpoints: {user}/", done.stdout)
        told, = self.c.endpoints(store)
        self.assertEqual(told["version"], "1.0.0")
        self.assertEqual(len(self.c.endpoints(user)), 3)
        self.assertEqual(set(self.confs(user).values()), {f"store = {told['address']}:{told['ports']['main']}\nv1.0.0\n"})
        self.c.run("sync")

    def test_a_roll_out_that_a_dependant_does_not_run_with_is_undone(self):
        store, user = self.user_that_wants("picky", "host != 'host2' or 'v1.1.0' not in conf")
        self.assert_undone(store, user)
        self.c.run("stop", "-y", f"{user}/1")
        self.c.run("deploy", store, "1.1.0")
        self.assertTrue(all("v1.1.0" in conf for conf in self.confs(user).values()))
        self.assertEqual(len(self.c.endpoints(user)), 2)

    def test_endpoints_that_one_does_not_start_with_are_kept_from_the_others_until_there_are_others(self):
        store, user = self.user_that_wants("fussy", "'store' in conf")
        told = self.c.run("stop", "-y", store, check=2).stderr
        self.assertIn("did not stay ready with them, so the others keep the old ones", told)
        for _ in range(2):
            self.assertEqual({e["instance"] for e in self.c.endpoints(user)}, {f"{user}/1", f"{user}/2"})
            self.c.run("sync", check=2)
        self.c.run("start", store)
        self.assertEqual(len(self.c.endpoints(user)), 3)
        self.assertEqual(len(set(self.confs(user).values())), 1)

    def test_the_last_that_serves_is_left_alone_while_another_is_down(self):
        store, user = self.store_with_users("alone", "restart", "host1, host2")
        self.c.edit(store, "[host1]", "[host1, host3]")
        self.c.run("apply", "-y", store)
        self.c.run("stop", "-y", f"{store}/1")
        self.breakable(user, "1.0.1")
        self.c.run("deploy", user, "1.0.1")
        self.c.bed.exec(1, f"touch /flags/{user}")
        self.c.run("signal", "KILL", user, "--host", "host1")
        self.c.wait_for(lambda: self.c.instances(user)[f"{user}/0"]["state"] != "ready", what="it is down")
        pid = self.pids(user)[f"{user}/1"]
        for command in ["start", f"{store}/1"], ["sync"], ["stop", "-y", f"{store}/1"], ["sync"]:
            self.c.run(*command, check=None)
            self.assertEqual(self.pids(user)[f"{user}/1"], pid, command)
        self.c.run("stop", "-y", f"{store}/0", check=None)  # nothing is left of what it knew
        self.c.run("start", f"{store}/1", check=None)
        self.assert_named(store, user)

    def test_old_endpoints_are_kept_only_while_one_of_them_serves(self):
        store, user = self.user_that_wants("pinned", "not exists('/flags/pinned')")
        self.c.edit(store, "[host1]", "[host1, host2]")
        self.c.edit(store, "{main: auto}", "{main: 8199}")  # the same on both
        self.c.edit(store, "start-first", "stop-first")
        self.c.run("apply", "-y", store)
        self.c.run("stop", "-y", f"{store}/1")
        self.c.bed.exec(1, "touch /flags/pinned")
        self.c.run("start", f"{store}/1", check=2)
        self.assertEqual(len(self.c.endpoints(user)), 2)  # the others know the first store still
        self.assertEqual(len(set(self.confs(user).values())), 1)
        self.c.run("stop", "-y", f"{store}/0", check=None)
        self.assertEqual(len(self.c.endpoints(user)), 2)
        self.assert_named(store, user)
        self.c.bed.exec(1, "rm /flags/pinned")
        self.c.run("restart", f"{user}/0")
        self.c.run("start", f"{store}/0")
        self.assertEqual(len(self.c.endpoints(user)), 3)
        self.assert_named(store, user)

    def assert_named(self, store, user):
        """All know those that serve, and no other."""
        wanted = [f"{one['address']}:{one['ports']['main']}" for one in self.c.endpoints(store)]
        for conf in self.confs(user).values():
            self.assertEqual([line.split()[-1] for line in conf.splitlines() if "store" in line], wanted)

    def test_one_that_lives_some_seconds_with_new_endpoints_has_not_accepted_them(self):
        store, user = self.store_with_users("brief", "restart")
        self.c.append(f"templates/{user}.conf.mustache", f"{{{{#services.{store}}}}}v{{{{version}}}}\n{{{{/services.{store}}}}}")
        self.c.edit(user, "batch: 100%", "batch: 1")
        self.c.edit(user, "observe: 0s", "observe: 4s")
        self.c.edit(user, 'limit: "10 in 1m"', 'limit: "1000 in 1m"')  # however long this takes, it is not given up
        self.c.release(user, "1.0.1", dies_if="'v1.1.0' in conf", dies_after=2)
        self.c.run("deploy", user, "1.0.1")
        self.c.release(store, "1.1.0")
        others = {i: one["pid"] for i, one in self.c.instances(user).items() if i != f"{user}/0"}
        self.assert_undone(store, user)
        found = self.c.instances(user)
        self.assertEqual({i: found[i]["pid"] for i in others}, others)

    def test_a_dependant_out_of_reach_is_told_and_follows_later(self):
        store, user = self.store_with_users("late", "reload", "host2, host3")
        other = self.store_with_users("other", "none")[0]
        self.c.bed.cut(3, 0)
        try:
            self.c.release(store, "1.1.0")
            done = self.c.run("deploy", store, "1.1.0", "--skip-unreachable")
            self.assertRegex(done.stderr, rf"{user}/1.*still has the old endpoints")
        finally:
            self.c.bed.heal(3)
        self.assertEqual(len(set(self.confs(user).values())), 2)
        self.c.run("restart", other)
        self.assert_follows(store, user)

    def test_dependants_are_told_before_what_a_killed_roll_out_left_is_stopped(self):
        """Else each would have nobody until its turn."""
        store, user = self.store_with_users("orphaned", "restart", "host1, host2")
        self.c.release(store, "1.1.0")
        for command in ["sync"], ["deploy", store, "1.1.0"]:
            with self.subTest(command):
                self.c.run("deploy", store, "1.0.0")
                self.c.run_faulty(1, "kill", "deploy", store, "1.1.0", name="dependants")
                said = self.c.run(*command).stderr
                self.assertGreater(said.index("stopping generation"), said.rindex("restarted with the new endpoints"), said)
                self.assert_named(store, user)

    def test_a_dependant_whose_host_is_lost_on_the_way_undoes_nothing(self):
        store, user = self.store_with_users("parted", "restart", "host1, host3")
        self.c.edit(store, "[host1]", "[host1, host2]")
        self.c.run("apply", "-y", store)
        self.c.release(store, "1.1.0")
        try:
            _, done = self.c.run_faulty(1, "exec", "deploy", store, "1.1.0", name="publish",
                                        command=lambda: self.c.bed.cut(3, 0))
            self.assertIn(done.returncode, (0, 4), done.stdout + done.stderr)
            self.assertEqual(self.c.versions(store), ["1.1.0", "1.1.0"])
        finally:
            self.c.bed.heal(3)
        self.c.run("sync")
        self.assertEqual(len(self.c.endpoints(user)), 2)
        self.assert_named(store, user)

    def test_an_interrupted_reload_of_dependants_names_those_that_are_left(self):
        store, user = self.store_with_users("cut", "reload")
        self.c.edit(user, "batch: 100%", "batch: 1")
        self.c.run("-y", "stop", store)
        _, done = self.c.run_faulty(1, "interrupt", "start", store, name="dependants")
        self.assertEqual(done.returncode, 130, done.stdout + done.stderr)
        told = [line for line in done.stderr.splitlines() if "was not brought up to date" in line]
        self.assertEqual(len(told), 1, told)
        self.assertIn(f"the next command tries again with {user}/[0-2]: interrupted", told[0])
        self.assertIn(f"{user}/2: its config follows", self.c.run("sync").stdout)
        self.assert_follows(store, user)

    def test_a_dependant_follows_also_after_a_deploy_of_its_own_was_undone(self):
        store, user = self.store_with_users("undone", "reload")
        self.c.release(user, "1.1.0", mode="crash")
        self.c.run("deploy", user, "1.1.0", check=3)
        self.c.release(store, "1.1.0")
        self.c.run("deploy", store, "1.1.0")
        self.assert_follows(store, user)

    def breakable(self, service, version="1.0.0"):
        """A release whose processes end at once while /flags/SERVICE exists on their host."""
        self.c.release(service, version, crashes_if=f"exists('/flags/{service}')")

    def given_up(self, service, host=1):
        """Its instance there crashes until its shim starts it no more."""
        self.c.bed.exec(host, f"touch /flags/{service}")
        self.c.run("signal", "KILL", service, "--host", f"host{host}")
        self.c.wait_for(lambda: self.c.instances(service)[f"{service}/0"]["state"] == "failed", what="given up")

    def test_what_a_deploy_has_mended_is_ready_in_the_registry(self):
        self.c.web("mended", place="{hosts: [host1]}", order="stop-first")
        self.c.edit("mended", "main: auto", "main: 8123")
        self.c.edit("mended", "10 in 1m", "2 in 1m")
        self.breakable("mended")
        self.c.run("deploy", "mended", "1.0.0")
        self.given_up("mended")
        self.c.run("sync", check=None)
        self.c.release("mended", "1.1.0")
        self.c.run("deploy", "mended", "1.1.0")
        self.assertEqual([(e["version"], e["state"]) for e in self.c.endpoints("mended")], [("1.1.0", "ready")])
        self.assertNotIn("mended", self.c.run("sync").stdout)

    def test_what_was_undone_does_not_start_at_the_next_boot(self):
        self.c.web("undone-boot", place="{hosts: [host1]}")
        self.c.edit("undone-boot", "10 in 1m", "2 in 1m")
        self.c.edit("undone-boot", "observe: 0s", "observe: 3s")
        self.breakable("undone-boot")
        self.c.run("deploy", "undone-boot", "1.0.0")
        self.given_up("undone-boot")
        self.c.release("undone-boot", "1.1.0", mode="crash")
        self.c.run("deploy", "undone-boot", "1.1.0", check=None)
        self.assertEqual(self.c.instances("undone-boot")["undone-boot/0"]["version"], "1.0.0")

    @real_hosts
    def test_a_dependant_that_dies_of_a_reload_stops_the_rest(self):
        store, user = self.store_with_users("sighup", "reload")
        self.c.edit(user, "batch: 100%", "batch: 1")
        self.c.edit(user, "10 in 1m", "2 in 1m")
        self.c.append(f"templates/{user}.conf.mustache", f"{{{{#services.{store}}}}}v{{{{version}}}}\n{{{{/services.{store}}}}}")
        server = SERVER.format(version="1.0.1", mode="good").replace(
            "signal.signal(signal.SIGHUP,", "check = lambda: 'v1.1.0' in open(conf_path).read() and os._exit(5)\ncheck()\n"
            "signal.signal(signal.SIGHUP, lambda *_: threading.Timer(0.1, check).start()) or (")
        self.c.release(user, "1.0.1", {"bin/server": server})
        self.c.run("deploy", user, "1.0.1")
        self.c.release(store, "1.1.0")
        self.assert_undone(store, user)

    @real_hosts
    def test_a_dependant_that_cannot_be_restarted_keeps_its_old_files(self):
        store, user = self.store_with_users("refuses", "restart", "host2")
        before = self.confs(user)
        program = f"/opt/clusterctl/services/{user}/1.0.0/bin/server"
        self.c.bed.exec(2, f"cp {program} /flags/saved; chmod u+w {program}; echo '# by hand' >>{program}")
        self.c.release(store, "1.1.0")
        self.c.run("deploy", store, "1.1.0", check=3)
        self.assertEqual(self.confs(user), before)
        self.c.run("-y", "stop", store, check=2)
        self.assertEqual(self.confs(user), before)
        self.c.bed.exec(2, f"cat /flags/saved >{program}; chmod 555 {program}")
        self.assertIn("its config follows", self.c.run("sync").stdout)
        self.assertNotEqual(self.confs(user), before)

    def test_what_a_killed_command_took_from_its_clients_the_next_one_gives_back(self):
        self.deployed("given", order="stop-first")
        self.deployed("unrelated", place="{hosts: [host2]}")
        self.c.run_faulty(1, "kill", "restart", "given", name="drain")
        self.assertEqual(len(self.c.endpoints("given")), 1)
        self.assertIn("not published to clients", self.c.run("status", "given").stdout)
        self.c.run("restart", "unrelated")
        self.assertEqual(len(self.c.endpoints("given")), 2)
        self.assertNotIn("not published to clients", self.c.run("status", "given").stdout)

    def test_what_a_killed_command_withdrew_comes_back_though_a_reload_took_its_lock(self):
        store, user = self.store_with_users("twice", "reload", "host2, host3")
        self.c.edit(user, "batch: 100%", "batch: 1")
        self.c.edit(user, "order: start-first", "order: stop-first")
        self.c.run("apply", "-y", user)
        self.c.run_faulty(1, "kill", "restart", user, name="drain")
        self.assertEqual(len(self.c.endpoints(user)), 1)
        self.c.release(store, "1.1.0")
        self.c.run("deploy", store, "1.1.0")
        self.assertEqual(len(self.c.endpoints(user)), 2)
        self.assert_follows(store, user)

    def test_one_that_was_down_before_holds_no_other_back(self):
        for action in self.c.variants("restart", "reload"):
            with self.subTest(action):
                store, user = self.store_with_users(f"dead-{action}", action)
                self.c.edit(user, "batch: 100%", "batch: 1")
                self.c.edit(user, "start_timeout: 15s", "start_timeout: 2s")
                self.breakable(user, "1.0.1")
                self.c.run("deploy", user, "1.0.1")
                self.c.bed.exec(1, f"touch /flags/{user}")
                self.c.run("signal", "KILL", user, "--host", "host1")
                self.c.wait_for(lambda: self.c.instances(user)[f"{user}/0"]["state"] != "ready", what="it is down")
                self.c.release(store, "1.1.0")
                self.c.run("deploy", store, "1.1.0", check=None)
                self.c.run("sync", check=None)
                told = self.c.endpoints(store)[0]
                line = f"store = {told['address']}:{told['ports']['main']}\n"
                others = [one for one in self.c.endpoints(user) if one["host"] != "host1"]
                self.assertEqual([self.c.get(one)[1]["conf"] for one in others], [line] * 2)

    def test_a_dependant_in_a_backoff_gets_the_files_for_its_next_start(self):
        store, user = self.store_with_users("waiting", "restart")
        self.c.edit(user, "backoff: 100ms..2s", "backoff: 5m..5m")
        self.breakable(user, "1.0.1")
        self.c.run("deploy", user, "1.0.1")
        self.c.bed.exec(1, f"touch /flags/{user}")
        self.c.run("signal", "KILL", user, "--host", "host1")
        self.c.wait_for(lambda: self.c.instances(user)[f"{user}/0"]["state"] == "backoff", what="it waits")
        self.c.release(store, "1.1.0")
        self.assertIn(f"{user}/0: config follows the new endpoints\n", self.c.run("deploy", store, "1.1.0").stderr)
        self.c.bed.exec(1, f"rm /flags/{user}")
        self.c.run("restart", f"{user}/0")
        self.assertEqual(len(self.c.endpoints(user)), 3)
        self.assert_follows(store, user)

    def test_an_edit_of_on_change_alone_counts_once_it_is_deployed(self):
        store, user = self.store_with_users("policy", "reload")
        self.c.edit(user, f"{store}: reload", f"{store}: restart")
        self.c.run("apply", "-y", user)
        self.assertIn("restarted with the new endpoints", self.c.run("deploy", store, "1.0.0", "--force").stderr)

    def test_a_dependant_that_does_not_come_up_stops_the_rest(self):
        store, user = self.store_with_users("stuck-dep", "restart")
        self.c.edit(user, "10 in 1m", "1 in 1m")  # in a backoff it would only get files
        self.c.release(user, "1.0.1", crashes_if="exists('/flags/stuck-dep')")
        self.c.run("deploy", user, "1.0.1")
        self.c.bed.exec(1, "touch /flags/stuck-dep")
        self.c.edit(user, "batch: 100%", "batch: 1")
        self.c.release(store, "1.1.0")
        self.c.run("deploy", store, "1.1.0", check=3)
        found = self.c.instances(user)
        self.assertEqual([found[f"{user}/{i}"]["state"] for i in (1, 2)], ["ready", "ready"])
        self.assertEqual(len(self.c.endpoints(user)), 2)
        self.assert_follows(store, user)
        # It does not run with those of before either: that holds back no other.
        self.c.wait_for(lambda: self.c.instances(user)[f"{user}/0"]["state"] == "failed")
        self.assertIn(f"{user}/0: is down, as it was before", self.c.run("deploy", store, "1.1.0", check=None).stderr)
        self.assertEqual(self.c.versions(store), ["1.1.0"])
        self.assert_follows(store, user)
        self.c.bed.exec(1, "rm /flags/stuck-dep")
        self.c.run("restart", f"{user}/0")
        self.assertEqual(len(self.c.endpoints(user)), 3)
        self.assert_follows(store, user)

    @real_hosts
    def test_the_only_one_that_serves_stays_published_while_it_follows(self):
        store, user = self.store_with_users("sole", "restart", "host2")
        told = self.c.start("-o", "jsonl", "watch", user)
        self.addCleanup(self.end, told)
        self.assertIn(f"{user}/0", told.stdout.readline())
        self.c.release(store, "1.1.0")
        self.c.run("deploy", store, "1.1.0")
        self.assert_follows(store, user)
        told.terminate()
        lists = [json.loads(line)["endpoints"] for line in told.stdout]
        self.assertNotIn([], lists)


if __name__ == "__main__":
    unittest.main()
