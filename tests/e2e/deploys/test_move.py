"""migrate, drain and undrain: scenarios (see simulated.py)."""

import functools
import os
import shutil
import threading
import unittest

from harness import TOP
from simulated import Scenarios, real_hosts

GROUPS = """
groups: {pool: "host[1-3]", pair: "host[1-2]"}
"""


class MoveTest(Scenarios):
    """Every test leaves no host drained."""

    def furnish(self):
        self.c.append("cluster.yaml", GROUPS)

    def tearDown(self):
        for host in ("host1", "host2", "host3"):
            self.c.run("undrain", host)
        services = os.path.join(self.c.inventory, "services")
        for name in os.listdir(services):
            os.unlink(os.path.join(services, name))
        self.c.run("apply", "-y")

    def hosts(self, service):
        return {i: s["host"] for i, s in self.c.instances(service).items()}

    @real_hosts
    def test_migrate_moves_one_and_touches_no_other(self):
        self.deployed("mig", place="{group: pool, count: 2}")
        before = self.c.instances("mig")
        self.assertEqual(self.hosts("mig"), {"mig/0": "host1", "mig/1": "host2"})
        dry = self.c.run("migrate", "mig/0", "--from", "host1", "--to", "host3", "--dry-run")
        self.assertIn("mig/0 would move: host1 → host3", dry.stdout)
        self.assertEqual(self.hosts("mig"), {"mig/0": "host1", "mig/1": "host2"})
        done = self.c.run("migrate", "mig/0", "--from", "host1", "--to", "host3")
        self.assertIn("mig/0 moved: host1 → host3", done.stdout)
        self.assertEqual(self.hosts("mig"), {"mig/0": "host3", "mig/1": "host2"})
        self.assertEqual(self.c.instances("mig")["mig/1"]["pid"], before["mig/1"]["pid"])
        self.assertEqual({e["host"] for e in self.c.endpoints("mig")}, {"host2", "host3"})
        self.assertEqual(self.c.processes(1, "services/mig/"), [])
        # It stays there: placement is sticky.
        self.assertIn("nothing to do", self.c.run("apply", "mig").stdout)
        self.c.run("migrate", "mig/0", "--from", "host1", "--to", "host2", check=64)
        before = self.hosts("mig")
        self.assertIn("mig/0: is on ", self.c.run("migrate", "mig/0", "--to", before["mig/0"]).stderr)
        self.assertEqual(self.hosts("mig"), before)

    @real_hosts
    def test_what_cannot_leave_is_refused_left_or_stopped(self):
        self.deployed("pinned", place="{hosts: [host1, host2]}")
        refused = self.c.run("drain", "host1", "-y", check=77)
        self.assertIn("pinned/0 cannot leave host1", refused.stderr)
        self.assertIn("clusterctl apply pinned", refused.stderr)
        self.assertFalse(any(h["drained"] for h in self.c.json("status")["hosts"]))
        self.c.run("migrate", "pinned/0", "--to", "host2", check=77)
        self.c.run("drain", "host1", "--stop", check=64)  # no terminal, no -y
        self.c.run("drain", "host1", "-y", "--leave")
        self.assertEqual(len(self.c.endpoints("pinned")), 2)
        self.c.run("drain", "host1", "-y", "--stop")
        self.assertEqual([e["instance"] for e in self.c.endpoints("pinned")], ["pinned/1"])
        self.assertEqual(self.c.processes(1, "services/pinned/"), [])
        self.assertIn("pinned/0: started", self.c.run("undrain", "host1").stdout)
        self.assertEqual(len(self.c.endpoints("pinned")), 2)

    def test_what_a_drain_stopped_comes_back_as_what_was_deployed_meanwhile(self):
        self.deployed("later", place="{hosts: [host1, host2]}")
        self.c.run("drain", "host1", "-y", "--stop")
        self.c.release("later", "1.1.0")
        self.c.run("deploy", "later", "1.1.0")
        self.assertEqual(self.c.versions("later"), ["1.1.0"])
        self.c.run("undrain", "host1")
        self.assertEqual(self.c.versions("later"), ["1.1.0"] * 2)
        # Clients never saw the other.
        published = self.c.json("history", "later")["entries"][-1]
        self.assertEqual((published["action"], published["to"]), ("undrain", "1.1.0"))
        self.assertEqual(len(self.c.processes(1, "services/later/")), 1)

    def test_what_was_deployed_meanwhile_and_does_not_start_keeps_no_other_down(self):
        for service, more in {"bad": "", "good": "", "needsbad": "depends_on: [bad]\n"}.items():
            self.c.web(service, place="{hosts: [host1]}", more=more)
            self.c.release(service, "1.0.0")
            self.c.run("deploy", service, "1.0.0")
        self.c.run("drain", "host1", "-y", "--stop")
        for service, mode in {"bad": "crash", "good": "good", "needsbad": "good"}.items():
            self.c.release(service, "1.1.0", mode=mode)
            self.c.run("deploy", service, "1.1.0")
        done = self.c.run("undrain", "host1", check=2)
        self.assertIn("good/0: started", done.stdout)
        self.assertIn("bad/0 on host1", done.stdout)
        self.assertIn("needsbad/0 on host1: not started: it needs bad", done.stdout)
        self.assertIn("host1: still drained", done.stdout)
        self.c.release("bad", "1.2.0")
        self.c.run("deploy", "bad", "1.2.0")
        done = self.c.run("undrain", "host1")
        self.assertRegex(done.stderr, "(?s)bad/0: ready on host1.*needsbad/0: ready on host1")
        self.assertEqual([self.c.versions(one) for one in ("bad", "needsbad")], [["1.2.0"], ["1.1.0"]])
        # It was seen to be good now, not when it was deployed.
        self.assertEqual(self.c.json("status")["services"]["bad"]["last_good"], "1.2.0")

    def test_what_needs_something_comes_back_after_it_whatever_was_deployed_meanwhile(self):
        self.c.web("zapi", place="{hosts: [host1]}")
        self.c.web("auser", place="{hosts: [host1]}", more="depends_on: [zapi]\n")
        for service in ("zapi", "auser"):
            self.c.release(service, "1.0.0")
            self.c.run("deploy", service, "1.0.0")
        self.c.run("drain", "host1", "-y", "--stop")
        self.c.release("zapi", "1.1.0")
        self.c.run("deploy", "zapi", "1.1.0")
        foreseen = self.c.run("undrain", "host1", "--dry-run").stdout
        self.assertRegex(foreseen, "(?s)zapi/0: would start.*auser/0: would start")
        done = self.c.run("undrain", "host1")
        self.assertRegex(done.stderr, "(?s)zapi/0: ready on host1.*auser/0: ready on host1")

    def test_what_was_deployed_meanwhile_comes_back_although_that_of_before_cannot(self):
        spoiled = "/opt/clusterctl/old"
        self.c.web("fixed", place="{hosts: [host1]}")
        self.c.release("fixed", "1.0.0", crashes_if=f"exists('{spoiled}')")
        self.c.run("deploy", "fixed", "1.0.0")
        self.c.run("drain", "host1", "-y", "--stop")
        self.c.bed.exec(1, "touch", spoiled)
        self.c.release("fixed", "1.1.0")
        self.c.run("deploy", "fixed", "1.1.0")
        _, done = self.c.run_faulty(1, "interrupt", "undrain", "host1", name="publish")
        self.assertEqual(done.returncode, 130, done.stdout + done.stderr)
        self.assertIn("host1: still drained", done.stdout)
        self.assertEqual(self.c.endpoints("fixed"), [])
        _, done = self.c.run_faulty(1, "kill", "undrain", "host1", name="start")
        self.assertEqual(done.returncode, -9)
        self.c.run("undrain", "host1")
        self.assertEqual(self.c.versions("fixed"), ["1.1.0"])

    def test_what_a_drain_stopped_runs_once_it_may_go_elsewhere(self):
        self.deployed("store", place="{hosts: [host1, host2]}")
        self.c.run("drain", "host1", "-y", "--stop")
        self.c.edit("store", "[host1, host2]", "[host2, host3]")
        self.c.run("apply", "-y", "store")
        self.assertEqual(self.hosts("store"), {"store/0": "host3", "store/1": "host2"})
        self.assertEqual(len(self.c.endpoints("store")), 2)
        self.c.run("undrain", "host1")
        self.assertEqual({one["note"] for one in self.c.instances("store").values()}, {""})

    def test_drain_moves_all_and_keeps_new_ones_away(self):
        self.deployed("one", place="{group: pool, count: 2}")
        self.deployed("two", place="{group: pair, count: 1}")
        done = self.c.json("drain", "host1", "-y")
        self.assertTrue(done["drained"])
        self.assertEqual(self.c.processes(1, "services/one/") + self.c.processes(1, "services/two/"), [])
        self.assertEqual(self.hosts("two"), {"two/0": "host2"})
        self.deployed("three", place="{group: pool, count: 3}")
        self.assertNotIn("host1", self.hosts("three").values())
        self.assertIn("host1: drained by", self.c.run("status").stdout)
        self.c.run("undrain", "host1")
        self.assertNotIn("drained", self.c.run("status").stdout)

    def test_an_undrained_host_gets_its_share_back_on_request(self):
        self.deployed("even", place="{group: pool, count: 3}")
        before = self.hosts("even")
        self.c.run("drain", "host1", "-y")
        self.assertNotIn("host1", self.hosts("even").values())
        done = self.c.run("undrain", "host1")
        self.assertRegex(done.stdout, r"even/\d could come back: host[23] → host1")
        self.assertIn("until 'clusterctl undrain --back host1'", done.stdout)
        self.assertNotIn("host1", self.hosts("even").values())
        self.assertIn("nothing to do", self.c.run("apply", "even").stdout)
        dry = self.c.run("undrain", "--back", "host1", "--dry-run")
        self.assertRegex(dry.stdout, r"even/\d would move: host[23] → host1")
        self.assertNotIn("host1", self.hosts("even").values())
        done = self.c.run("undrain", "--back", "host1")
        self.assertRegex(done.stdout, r"even/\d moved: host[23] → host1")
        self.assertIn("host1: was not drained; 1 instance moved there in", done.stdout)
        self.assertEqual(sorted(self.hosts("even").values()), sorted(before.values()))
        self.assertEqual(self.c.versions("even"), ["1.0.0"] * 3)
        self.assertIn("0 instances moved there", self.c.run("undrain", "--back", "host1").stdout)

    def test_a_drain_with_nothing_to_move_ends_what_a_killed_one_left(self):
        self.deployed("gone", place="{group: pool, count: 2}")
        _, done = self.c.run_faulty(1, "kill", "drain", "-y", "host1", name="tell hosts")
        self.assertEqual(done.returncode, -9)
        _, done = self.c.run_faulty(1, "kill", "restart", "gone/1", name="restart")
        self.assertEqual([lock["service"] for lock in self.c.json("lock", "show")["locks"]], ["gone", "host host1"])
        done = self.c.run("drain", "-y", "host1")
        self.assertIn("took over the lock that was left behind by", done.stderr)
        self.assertEqual(self.c.json("lock", "show")["locks"], [])

    @real_hosts
    def test_host_by_host_goes_past_those_that_have_nothing(self):
        self.deployed("lone", place="{hosts: [host2]}")
        pid = self.c.instances("lone")["lone/0"]["pid"]
        done = self.c.run("restart", "--host", "host1")
        self.assertIn("host1: nothing of this cluster is placed there", done.stderr)
        self.assertEqual(self.c.instances("lone")["lone/0"]["pid"], pid)
        self.assertIn("0 of 0 instances done", self.c.run("stop", "--host", "host1", "-y").stdout)
        done = self.c.run("play", os.path.join(TOP, "playbooks", "restart-host-by-host.yaml"))
        self.assertIn("restart host by host: 6 steps done", done.stdout)
        self.assertNotEqual(self.c.instances("lone")["lone/0"]["pid"], pid)

    def test_what_a_killed_drain_was_to_stop_is_stopped_by_the_next(self):
        self.deployed("noted", place="{hosts: [host1, host2]}")
        _, done = self.c.run_faulty(1, "kill", "drain", "-y", "--stop", "host1", name="stop")
        self.assertEqual(done.returncode, -9)
        self.assertEqual(len(self.c.processes(1, "services/noted/")), 1)
        self.c.run("drain", "-y", "--stop", "host1")
        self.assertEqual(self.c.processes(1, "services/noted/"), [])
        self.c.run("undrain", "host1")
        self.assertEqual(self.c.versions("noted"), ["1.0.0", "1.0.0"])

    def check_nothing_left(self, service, host, *command):
        self.assertEqual(len(self.c.processes(host, f"services/{service}/")), 1)
        self.c.run(*command)
        self.assertEqual(self.c.processes(host, f"services/{service}/"), [])
        self.assertEqual([i["note"] for i in self.c.json("status", service)["instances"]], [""] * 2)

    def test_what_a_killed_move_had_begun_elsewhere_is_taken_off(self):
        for service, command in self.c.variants(("lefta", ["apply", "-y", "lefta"]), ("leftb", ["sync"])):
            self.deployed(service, place="{hosts: [host1, host2]}")
            self.c.edit(service, "{hosts: [host1, host2]}", "{group: pool, count: 2}")
            self.c.run("apply", "-y", service)  # which restarts nothing
            _, done = self.c.run_faulty(1, "kill", "migrate", f"{service}/0", "--to", "host3", name="publish")
            self.assertEqual(done.returncode, -9)
            self.check_nothing_left(service, 3, *command)
            self.assertEqual(self.c.json("status", service)["services"][service]["rolling_to"], "")
            self.assertEqual(self.hosts(service), {f"{service}/0": "host1", f"{service}/1": "host2"})

    def test_a_second_copy_that_a_killed_move_left_is_stopped_with_the_first(self):
        # The copy that clients were sent to stays: the old one before "publish", the new one before "drain".
        for step, stays, goes in self.c.variants(("publish", 1, 3), ("drain", 3, 1)):
            service = f"twice-{step}"
            self.deployed(service, place="{group: pool, count: 2}")
            for command, ready in (["stop", "-y"], 1), (["restart"], 2), (["start"], 2):
                _, done = self.c.run_faulty(1, "kill", "migrate", f"{service}/0", "--to", "host3", name=step)
                self.assertEqual(done.returncode, -9)
                self.assertEqual(len(self.c.processes(3, f"services/{service}/")), 1)
                self.c.run(*command, f"{service}/0")
                self.assertEqual(self.c.processes(goes, f"services/{service}/"), [])
                self.assertEqual(len(self.c.processes(stays, f"services/{service}/")), ready - 1)
                self.assertEqual(len(self.c.endpoints(service)), ready)
                self.assertEqual(self.c.json("status", service)["services"][service]["rolling_to"], "")
                self.c.run("start", service)
                self.assertEqual(self.c.versions(service), ["1.0.0"] * 2)
                self.c.run("migrate", f"{service}/0", "--to", "host1")
            self.c.run("retire", "-y", service)  # its load would place the next one elsewhere

    def test_what_had_moved_when_its_move_was_killed_is_restarted_where_it_is(self):
        for service, command in self.c.variants(("moveda", ["restart"]), ("movedb", ["sync"])):
            self.deployed(service, place="{group: pool, count: 2}")
            _, done = self.c.run_faulty(1, "kill", "migrate", f"{service}/0", "--to", "host3", name="record")
            self.assertEqual(done.returncode, -9)
            self.c.run(*command, *([service] if command == ["restart"] else []))
            self.assertEqual(self.hosts(service), {f"{service}/0": "host3", f"{service}/1": "host2"})
            self.assertEqual(self.c.versions(service), ["1.0.0"] * 2)

    def test_sync_ends_a_move_that_was_killed_where_clients_are(self):
        self.deployed("known", place="{group: pool, count: 2}")
        for step in self.c.variants("drain", "forget"):
            _, done = self.c.run_faulty(1, "kill", "migrate", "known/0", "--to", "host3", name=step)
            self.assertEqual(done.returncode, -9)
            self.check_nothing_left("known", 1, "sync")
            self.assertEqual(self.hosts("known"), {"known/0": "host3", "known/1": "host2"})
            self.assertEqual(self.c.versions("known"), ["1.0.0"] * 2)
            self.assertEqual(self.c.run("sync").stdout, "")
            self.c.run("migrate", "known/0", "--to", "host1")

    def test_sync_takes_off_what_comes_back_after_a_killed_move_was_ended_without_it(self):
        self.deployed("awhile", place="{group: pool, count: 2}")

        def endpoints():
            return sorted(one["host"] for one in self.c.endpoints("awhile"))

        # Before clients are told of the new place, after that, and when the new host is lost after that.
        for step, away, stays in self.c.variants(("publish", 3, "host1"), ("forget", 1, "host3"), ("publish", 1, "host3"),
                                                 ("forget", 3, "host1"), least=2):
            with self.subTest(step=step, away=away):
                _, done = self.c.run_faulty(1, "kill", "migrate", "awhile/0", "--to", "host3", name=step)
                self.assertEqual(done.returncode, -9)
                self.c.bed.cut(away)
                self.c.run("sync", check=4)
                self.assertEqual(endpoints(), sorted([stays, "host2"]))
                self.c.bed.heal(away)
                self.assertIn(f"awhile/0 removed from host{away}: it runs on {stays}", self.c.run("sync").stdout)
                self.assertEqual(self.c.processes(away, "services/awhile/"), [])
                self.assertEqual(endpoints(), sorted([stays, "host2"]))
                self.assertEqual(self.c.run("sync").stdout, "")
                if stays == "host3":
                    self.c.run("migrate", "awhile/0", "--to", "host1")

    def test_the_only_copy_stays_though_a_command_after_the_killed_move_did_not_reach_it(self):
        self.deployed("solo", place="{group: pool, count: 1}")
        for follows, command in self.c.variants((["sync"], ["restart"]), (["restart", "solo"], ["retire", "-y"])):
            with self.subTest(follows):
                _, done = self.c.run_faulty(1, "kill", "migrate", "solo/0", "--to", "host2", name="record")
                self.assertEqual(done.returncode, -9)
                self.c.bed.cut(2)
                self.c.run(*command, "solo", check=4)
                self.assertEqual([one["host"] for one in self.c.endpoints("solo")], ["host2"])
                self.c.bed.heal(2)
                self.c.await_host(2)
                self.c.run(*follows)
                self.assertEqual([one["host"] for one in self.c.endpoints("solo")], ["host2"])
                self.assertEqual(self.hosts("solo"), {"solo/0": "host2"})
                self.assertEqual(len(self.c.processes(2, "services/solo/")), 1)
                self.assertEqual(self.c.run("sync").stdout, "")
                self.c.run("migrate", "solo/0", "--to", "host1")

    def test_what_a_killed_move_has_brought_stays_there_for_a_deploy_without_the_old_host(self):
        """And whoever drains the new one moves it on: a host that is drained may be switched off."""
        self.deployed("rescued", place="{group: pool, count: 1}")
        for step, command in self.c.variants(("publish", ["apply", "-y", "rescued"]), ("drain", ["deploy", "rescued", "1.0.0"]),
                                             ("publish", ["deploy", "rescued", "1.0.0"])):
            with self.subTest(step=step, command=command[0]):
                _, done = self.c.run_faulty(1, "kill", "migrate", "rescued/0", "--to", "host3", name=step)
                self.assertEqual(done.returncode, -9)
                heal = self.out_of_reach(1)
                self.assertIn(self.c.run(*command, "--skip-unreachable", check=None).returncode, (0, 4))
                self.assertEqual([one["host"] for one in self.c.endpoints("rescued")], ["host3"])
                self.c.run("drain", "-y", "host3", "--skip-unreachable", check=None)
                self.assertEqual(self.c.processes(3, "services/rescued/"), [])
                self.assertEqual([one["host"] for one in self.c.endpoints("rescued")], ["host2"])
                heal()
                self.c.run("undrain", "host3")
                self.c.run("sync")
                self.assertEqual(self.c.processes(1, "services/rescued/"), [])
                self.c.run("migrate", "rescued/0", "--to", "host1")

    def test_a_stop_ends_also_what_was_left_on_a_host_that_was_away(self):
        self.deployed("halts", place="{group: pool, count: 1}")
        for back_before_the_stop in self.c.variants(False, True):
            heal = self.out_of_reach(1)
            self.c.run("migrate", "halts/0", "--to", "host2", "--skip-unreachable", check=4)
            if back_before_the_stop:
                heal()
            self.c.run("stop", "-y", "halts", check=0 if back_before_the_stop else 4)
            if not back_before_the_stop:
                heal()
                self.assertIn("halts/0 removed from host1: it is stopped on host2", self.c.run("sync").stdout)
            self.assertEqual(self.c.processes(1, "services/halts/"), [])
            self.c.run("start", "halts")
            self.c.run("migrate", "halts/0", "--to", "host1")

    @real_hosts
    def test_what_a_killed_move_had_begun_is_ended_though_others_came_first_without_its_host(self):
        self.deployed("orphan", place="{group: pool, count: 1}")
        for first, then in self.c.variants((["sync"], ["stop", "-y", "orphan"]), (["sync"], ["restart", "orphan"]),
                                           (["apply", "-y", "orphan", "--skip-unreachable"], ["stop", "-y", "orphan"])):
            with self.subTest(first=first, then=then):
                self.c.run_faulty(1, "kill", "migrate", "orphan/0", "--to", "host3", name="publish")
                heal = self.out_of_reach(3)
                self.c.run(*first, check=None)
                if then[0] == "stop":
                    self.assertIn("old processes might still be running", self.c.run(*then, check=4).stderr)
                    self.c.run("verify", "orphan", check=4)
                    self.c.run("start", "orphan", check=None)
                heal()
                self.assertEqual(len(self.c.processes(3, "services/orphan/")), 1)
                self.c.run(*then)
                self.assertEqual(self.c.processes(3, "services/orphan/"), [])
                self.c.run("start", "orphan")

    def test_a_drain_that_was_killed_is_told_until_it_is_ended(self):
        self.deployed("remains", place="{group: pool, count: 1}")
        for ends in self.c.variants(["undrain", "host1"], ["drain", "-y", "host1"]):
            self.c.run_faulty(1, "kill", "drain", "-y", "host1", name="push")
            text = "began to drain it at"
            self.assertIn(text, self.c.run("status").stdout)
            self.assertIn(text, self.c.run("sync").stderr)
            self.c.run(*ends)
            self.assertNotIn(text, self.c.run("status").stdout)
            self.assertNotIn(text, self.c.run("sync").stderr)

    @real_hosts
    def test_sync_takes_off_what_comes_back_with_the_host_that_it_was_to_move_to(self):
        self.deployed("lost", place="{group: pool, count: 2}")
        _, done = self.c.run_faulty(1, "exec", "migrate", "lost/0", "--to", "host3", name="publish",
                                    command=lambda: self.c.bed.kill(3))
        self.assertNotEqual(done.returncode, 0)
        self.c.bed.boot(3)
        self.c.await_host(3)
        self.c.run("sync")
        self.assertEqual(self.c.processes(3, "services/lost/"), [])
        self.assertEqual(self.hosts("lost"), {"lost/0": "host1", "lost/1": "host2"})

    def test_what_runs_on_a_host_that_was_away_while_it_was_drained_is_taken_off(self):
        self.deployed("away", place="{group: pool, count: 2}")
        self.c.bed.cut(2)
        self.addCleanup(self.c.bed.heal, 2)
        self.c.run("drain", "-y", "host2", "--skip-unreachable", check=4)
        self.c.bed.heal(2)
        self.c.await_host(2)
        self.assertIn("remove", self.c.run("plan", "away", check=None).stdout)
        dry = self.c.run("drain", "-y", "host2", "--dry-run")
        self.assertRegex(dry.stderr, r"away/1: .* on host2 would be stopped")
        self.check_nothing_left("away", 2, "drain", "-y", "host2")
        self.assertEqual(self.hosts("away"), {"away/0": "host1", "away/1": "host3"})

    def test_the_same_migrate_again_takes_off_what_it_had_to_leave_behind(self):
        self.deployed("behind", place="{group: pool, count: 2}")
        command = ["migrate", "behind/1", "--to", "host3"]
        heal = self.out_of_reach(2)
        self.c.run(*command, "--skip-unreachable", check=4)
        heal()
        self.assertRegex(self.c.run(*command, "--dry-run").stderr, r"behind/1: .* on host2 would be stopped")
        self.check_nothing_left("behind", 2, *command)
        self.assertIn("behind/1: nothing to move", self.c.run(*command).stdout)

    def test_a_service_is_not_retired_while_a_host_is_away_where_it_was_left(self):
        self.deployed("quits", place="{group: pool, count: 2}")
        heal = self.out_of_reach(2)
        self.c.run("drain", "-y", "host2", "--skip-unreachable", check=4)
        for options in (["--skip-unreachable"], []):
            self.assertIn("host2", self.c.run("retire", "-y", "quits", *options, check=4).stderr)
        heal()
        self.assertEqual(len(self.c.processes(2, "services/quits/")), 1)
        os.unlink(os.path.join(self.c.inventory, "services", "quits.yaml"))
        self.c.run("apply", "-y", "quits")
        self.assertEqual(self.c.processes(2, "services/quits/"), [])

    def deployed_on_host1_alone(self, service, **manifest):
        """It starts on no other host."""
        self.c.web(service, **manifest)
        self.c.release(service, "1.0.0", crashes_if="host != 'host1'")
        self.c.run("deploy", service, "1.0.0")
        self.assertEqual(self.hosts(service), {f"{service}/0": "host1"})

    def test_a_move_that_fails_leaves_all_as_it_was(self):
        self.deployed_on_host1_alone("stays", place="{group: pool, count: 1}")
        before = self.c.endpoints("stays")
        for upgrade in ("drain: 1s", "drain: 1s, max_failures: 1"):  # which moves have no use for
            self.c.edit("stays", "drain: 1s", upgrade)
            done = self.c.run("drain", "host1", "-y", check=3)
            self.assertIn("stays/0 NOT moved", done.stdout)
            self.assertEqual(self.c.endpoints("stays"), before)
            self.assertFalse(any(h["drained"] for h in self.c.json("status")["hosts"]))

    def test_a_move_that_is_interrupted_while_the_old_one_drains_leaves_all_as_it_was(self):
        self.deployed("torn", place="{group: pool, count: 2}")
        before = self.c.endpoints("torn")
        _, done = self.c.run_faulty(1, "interrupt", "migrate", "torn/0", "--to", "host3", name="drain")
        self.assertEqual(done.returncode, 130, done.stdout + done.stderr)
        self.assertIn("torn/0 NOT moved", done.stdout)
        self.assertEqual(self.c.endpoints("torn"), before)
        self.assertEqual(self.c.processes(3, "services/torn/"), [])
        self.assertEqual(self.c.json("status", "torn")["services"]["torn"]["rolling_to"], "")

    def test_the_old_one_stays_when_the_new_ones_host_is_lost_while_it_drains(self):
        self.deployed("lost", place="{group: pool, count: 2}")
        before = self.c.endpoints("lost")
        try:
            _, done = self.c.run_faulty(1, "exec", "migrate", "lost/0", "--to", "host3", name="drain",
                                        command=lambda: self.c.bed.cut(3))
        finally:
            self.c.bed.heal(3)
        self.assertEqual(done.returncode, 5, done.stdout + done.stderr)
        self.assertIn("lost/0 only partly moved", done.stdout)
        self.assertEqual(self.c.endpoints("lost"), before)
        self.assertEqual(len(self.c.processes(1, "services/lost/")), 1)
        self.c.run("apply", "-y", "lost")
        self.assertEqual(self.c.processes(3, "services/lost/"), [])

    def test_a_drain_that_is_interrupted_in_its_first_move_leaves_the_host_open(self):
        self.deployed("kept", place="{group: pool, count: 2}")
        before = self.c.endpoints("kept")
        _, done = self.c.run_faulty(1, "interrupt", "drain", "-y", "host1", name="drain")
        self.assertEqual(done.returncode, 130, done.stdout + done.stderr)
        self.assertIn("host1: not drained; all is as before", done.stdout)
        self.assertEqual(self.c.endpoints("kept"), before)
        self.assertFalse(any(h["drained"] for h in self.c.json("status")["hosts"]))

    def test_what_fails_within_the_budget_of_an_apply_stays_where_it_was(self):
        self.deployed_on_host1_alone("tried", place="{hosts: [host1]}")
        before = self.c.endpoints("tried")
        self.c.edit("tried", "drain: 1s", "drain: 1s, max_failures: 1")
        self.c.edit("tried", "[host1]", "[host2]")
        done = self.c.run("apply", "-y", "tried", check=2)
        self.assertIn("1 could not be changed", done.stdout)
        self.assertNotIn("applied everything", done.stdout)
        self.assertEqual(self.c.endpoints("tried"), before)
        self.assertIn("~ tried/0 from host1 to host2", self.c.run("plan", "tried").stdout)

    def out_of_reach(self, host):
        self.c.bed.cut(host)

        def heal():
            self.c.bed.heal(host)
            self.c.await_host(host)
        self.addCleanup(heal)
        return heal

    def test_nothing_is_stopped_for_a_host_that_is_out_of_reach(self):
        self.deployed("safe", place="{group: pool, count: 1}")
        self.deployed("firm", place="{hosts: [host1]}")
        before = {service: self.c.instances(service) for service in ("safe", "firm")}
        endpoints = self.c.endpoints("firm")
        heal = self.out_of_reach(2)
        done = self.c.run("migrate", "safe/0", "--to", "host2", "--skip-unreachable", check=4)
        self.assertIn("nothing was moved: safe/0 cannot go to host2, which is unreachable", done.stderr)
        self.c.edit("firm", "[host1]", "[host2]")
        self.c.run("apply", "-y", "firm", "--skip-unreachable", check=4)
        for service, instances in before.items():
            now = self.c.json("status", service, check=4)["instances"]
            self.assertEqual([(i["pid"], i["host"]) for i in now], [(i["pid"], i["host"]) for i in instances.values()])
        self.assertEqual(self.c.endpoints("firm"), endpoints)
        self.c.edit("firm", "[host2]", "[host1]")
        self.c.run("drain", "host1", "-y", "--leave")
        self.assertEqual([e["host"] for e in self.c.endpoints("safe")], ["host3"])
        heal()

    def test_a_first_deploy_that_comes_while_a_drain_begins_is_moved_as_well(self):
        self.c.web("late", place="{group: pair, count: 1}")
        self.c.release("late", "1.0.0")
        deploy = functools.partial(self.c.run, "deploy", "late", "1.0.0")
        _, done = self.c.run_faulty(1, "exec", "drain", "-y", "host1", name="mark host", command=deploy)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("late/0 moved: host1 → host2", done.stdout)
        self.assertEqual(self.hosts("late"), {"late/0": "host2"})

    def test_nothing_comes_to_a_host_that_is_drained_at_the_same_time(self):
        """Whoever is told that a host is drained may switch it off."""
        self.deployed("roams", place="{group: pool, count: 1}")
        drain = functools.partial(self.c.run, "drain", "-y", "host2")
        # Once it is on its way, the drain does not say yes.
        _, done = self.c.run_faulty(1, "exec", "migrate", "roams/0", "--to", "host2", name="start",
                                    command=lambda: drain(check=6))
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(self.hosts("roams"), {"roams/0": "host2"})
        self.c.run("migrate", "roams/0", "--to", "host1")
        # Until then another host is chosen.
        _, done = self.c.run_faulty(1, "exec", "migrate", "roams/0", "--to", "host2", name="lock", command=drain)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("roams/0 moved: host1 → host3", done.stdout)
        self.assertEqual(self.hosts("roams"), {"roams/0": "host3"})

    def test_what_has_moved_is_told_though_the_next_has_lost_its_only_other_host(self):
        self.deployed("first", place="{group: pool, count: 1}")
        self.deployed("second", place="{group: pair, count: 1}")
        self.c.run("migrate", "second/0", "--to", "host1")
        drain = functools.partial(self.c.run, "drain", "-y", "host2")
        _, done = self.c.run_faulty(2, "exec", "drain", "-y", "host1", name="lock", command=drain)
        self.assertEqual(done.returncode, 5, done.stdout + done.stderr)
        self.assertIn("first/0 moved: host1", done.stdout)
        self.assertIn("second/0 NOT moved: host1", done.stdout)
        self.assertIn("host1: drained in part", done.stdout)
        self.assertEqual(self.hosts("second"), {"second/0": "host1"})

    def test_a_host_is_drained_or_opened_by_one_at_a_time(self):
        self.deployed("both", place="{group: pool, count: 1}")
        def refused(*commands):
            return lambda: [self.c.run(*command, check=6) for command in commands]
        for step in ("lock", "mark host"):
            with self.subTest(step=step):
                others = refused(["drain", "-y", "host1"], ["undrain", "host1"], ["undrain", "host1", "--dry-run"])
                _, done = self.c.run_faulty(1, "exec", "drain", "-y", "host1", name=step, command=others)
                self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
                self.assertEqual([h["host"] for h in self.c.json("status")["hosts"] if h["drained"]], ["host1"])
                self.assertNotEqual(self.hosts("both"), {"both/0": "host1"})
                _, done = self.c.run_faulty(1, "exec", "undrain", "host1", name="unmark host",
                                            command=refused(["drain", "-y", "host1"]))
                self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
                self.c.run("migrate", "both/0", "--to", "host1")
        # Whoever may wait finds it drained.
        waiting = []
        def undrain():
            waiting.append(self.c.start("--lock-wait", "60s", "undrain", "host1"))
            self.assertTrue(any("waiting for" in line for line in waiting[0].stderr))
        _, done = self.c.run_faulty(1, "exec", "drain", "-y", "host1", name="mark host", command=undrain)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertIn("host1: open again", waiting[0].communicate(timeout=120)[0])

    def test_a_drain_that_stops_what_is_on_a_host_out_of_reach(self):
        """Nothing is half done without --skip-unreachable; with it, what could not be stopped is told and is stopped by
        the next."""
        self.deployed("stuck", place="{hosts: [host1, host2]}")
        heal = self.out_of_reach(2)
        self.assertIn("nothing was changed", self.c.run("drain", "-y", "host2", "--stop", check=4).stdout)
        self.assertFalse(any(h["drained"] for h in self.c.json("status", check=4)["hosts"]))
        done = self.c.run("drain", "-y", "host2", "--stop", "--skip-unreachable", check=4)
        self.assertIn("stuck/1 on host2: not stopped: its host is unreachable", done.stdout)
        heal()
        self.c.run("drain", "-y", "host2", "--stop")
        self.assertEqual(self.c.processes(2, "services/stuck/"), [])

    def test_an_interrupted_undrain_can_be_repeated(self):
        for service in ("backa", "backb"):
            self.deployed(service, place="{hosts: [host1]}")
        self.c.run("drain", "host1", "-y", "--stop")
        _, done = self.c.run_faulty(1, "interrupt", "undrain", "host1", name="let go")
        self.assertEqual(done.returncode, 130, done.stdout + done.stderr)
        self.assertIn("host1: still drained", done.stdout)
        done = self.c.run("undrain", "host1")
        self.assertIn("host1: open again", done.stdout)
        for service in ("backa", "backb"):
            self.assertEqual(self.c.versions(service), ["1.0.0"])

    def test_an_undrain_that_was_killed_before_it_started_or_published_what_was_stopped_can_be_repeated(self):
        self.deployed("halfback", place="{hosts: [host1]}")
        for step, told in (("start", "halfback/0 is stopped, by .*, and the registry had it as running"),
                           ("publish", "halfback/0 published again: it is ready, and was not in the registry")):
            with self.subTest(step=step):
                self.c.run("drain", "host1", "-y", "--stop")
                self.assertEqual(self.c.processes(1, "services/halfback/"), [])
                _, done = self.c.run_faulty(1, "kill", "undrain", "host1", name=step)
                self.assertEqual(done.returncode, -9, done.stdout + done.stderr)
                done = self.c.run("undrain", "host1")
                self.assertIn("host1: open again", done.stdout)
                self.assertRegex(done.stderr, told)
                self.assertEqual(self.c.versions("halfback"), ["1.0.0"])

    def test_an_undrain_after_which_one_is_not_ready_can_be_repeated(self):
        spoiled = "/opt/clusterctl/spoiled"
        services = {"upa": "", "upb": "", "needsupa": "depends_on: [upa]\n"}
        for service, more in services.items():
            self.c.web(service, place="{hosts: [host1]}", more=more)
            self.c.release(service, "1.0.0", crashes_if=f"exists('{spoiled}')" if service == "upa" else "False")
            self.c.run("deploy", service, "1.0.0")
        self.assertRegex(self.c.run("drain", "host1", "-y", "--stop").stdout, "0 instances moved in .*, 3 stopped;")
        self.c.bed.exec(1, "touch", spoiled)
        # It keeps nothing else down than who needs it.
        done = self.c.run("undrain", "host1", check=2)
        self.assertIn("upb/0: started", done.stdout)
        self.assertIn("upa/0 on host1", done.stdout)
        self.assertIn("needsupa/0 on host1: not started: it needs upa, of which upa/0 is not ready", done.stdout)
        self.assertIn("host1: still drained", done.stdout)
        done = self.c.run("undrain", "host1", check=2)
        self.assertIn("upa/0 on host1: is not ready", done.stdout)
        self.assertIn("needsupa/0 on host1: not started: it needs upa", done.stdout)
        self.assertIn("host1: still drained", done.stdout)
        # What nothing waits for keeps no host closed.
        self.c.run("retire", "-y", "needsupa")
        done = self.c.run("undrain", "host1", check=2)
        self.assertIn("upa/0 on host1: is not ready", done.stdout)
        self.assertIn("host1: open again", done.stdout)
        self.assertEqual(self.c.versions("upb"), ["1.0.0"])
        self.c.bed.exec(1, "rm", spoiled)

    def test_a_drain_takes_along_what_a_killed_migrate_had_brought_there(self):
        self.deployed("half", place="{group: pool, count: 1}")
        self.c.run_faulty(1, "kill", "migrate", "half/0", "--from", "host1", "--to", "host2", name="drain")
        self.assertEqual([e["host"] for e in self.c.endpoints("half")], ["host2"])
        self.c.run("drain", "-y", "host2")
        self.assertEqual(self.c.processes(2, "services/half/"), [])
        at, = self.c.endpoints("half")
        self.assertEqual((at["host"] != "host2", self.c.get(at)[0]), (True, 200))

    def test_a_move_of_another_ends_one_that_was_killed(self):
        self.deployed("pair", place="{group: pool, count: 2}")
        self.c.run_faulty(1, "kill", "migrate", "pair/0", "--to", "host3", name="dependants")
        self.assertEqual([e["host"] for e in self.c.endpoints("pair")], ["host3", "host2"])
        self.c.run("migrate", "pair/1", "--to", "host1")
        self.assertEqual(self.hosts("pair"), {"pair/0": "host3", "pair/1": "host1"})
        self.assertEqual([e["host"] for e in self.c.endpoints("pair")], ["host3", "host1"])
        self.assertEqual(len(self.c.processes(1, "services/pair/")), 1)
        self.assertIn("is on host1 already", self.c.run("migrate", "pair/1", "--from", "host2", "--to", "host1").stderr)
        # Also one of the very same.
        self.c.run_faulty(1, "kill", "migrate", "pair/0", "--to", "host2", name="dependants")
        self.c.run("migrate", "pair/0", "--to", "host3")
        self.assertEqual(self.hosts("pair"), {"pair/0": "host3", "pair/1": "host1"})
        self.assertEqual(self.c.processes(2, "services/pair/"), [])

    def test_a_drain_leaves_alone_what_somebody_moved_away_meanwhile(self):
        for service in "drained", "drifts":
            self.deployed(service, place="{group: pool, count: 1}")
        away = functools.partial(self.c.run, "migrate", "drifts/0", "--to", "host3")
        _, done = self.c.run_faulty(1, "exec", "drain", "-y", "host1", name="start", command=away)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(self.hosts("drifts"), {"drifts/0": "host3"})
        self.assertIn("host1: drained, 1 instance moved", done.stdout)

    def test_an_undrain_leaves_down_what_a_person_has_stopped(self):
        for service in "ours", "theirs":
            self.deployed(service, place="{hosts: [host1]}")
        self.c.run("drain", "-y", "host1", "--stop")
        self.c.run("stop", "-y", "theirs")
        self.c.run("undrain", "host1")
        self.assertEqual(self.c.versions("ours"), ["1.0.0"])
        self.assertEqual(self.c.instances("theirs")["theirs/0"]["state"], "stopped")

    @real_hosts
    def test_a_client_in_a_container_is_seen_by_the_address_of_its_host(self):
        """As container engines do it: a network of its own behind the host's address."""
        self.deployed("boxed", place="{hosts: [host1]}")
        at, = self.c.endpoints("boxed")
        client = f"import socket, time; s = socket.create_connection(('{at['address']}', {at['ports']['main']})); time.sleep(60)"
        script = f"""
            unshare -n sleep 60 & box=$!
            until [ "$(readlink /proc/$box/ns/net)" != "$(readlink /proc/self/ns/net)" ]; do :; done
            ip link add out type veth peer name in netns $box
            ip addr add 172.30.0.1/24 dev out; ip link set out up
            nsenter -t $box -n sh -c 'ip addr add 172.30.0.2/24 dev in; ip link set in up; ip route add default via 172.30.0.1'
            echo 1 > /proc/sys/net/ipv4/ip_forward
            nft add table ip box
            nft 'add chain ip box out {{ type nat hook postrouting priority 100; }}'
            nft add rule ip box out ip saddr 172.30.0.0/24 masquerade
            nsenter -t $box -n python3 -c "{client}"
            """
        box = threading.Thread(target=lambda: self.c.bed.exec(2, script, check=False, timeout=90))
        box.start()
        self.addCleanup(box.join)
        self.addCleanup(self.c.bed.exec, 2, "pkill", "-f", "sleep 60|time.sleep", check=False)
        seen = self.c.wait_for(lambda: self.c.json("clients", "boxed")["clients"], what="the client")
        self.assertEqual([one["address"] for one in seen], [self.c.bed.addr(2)])
        self.c.run("retire", "-y", "boxed", check=77)

    def test_a_drain_stops_nothing_that_left_the_host_meanwhile(self):
        self.deployed("leaver", place="{hosts: [host1]}")
        def leave():
            self.c.edit("leaver", "host1", "host2")
            self.c.run("apply", "-y", "leaver")
        _, done = self.c.run_faulty(1, "exec", "drain", "host1", "-y", "--stop", name="note what is stopped", command=leave)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(self.hosts("leaver"), {"leaver/0": "host2"})
        self.assertEqual(self.c.versions("leaver"), ["1.0.0"])

    def test_what_serves_elsewhere_is_restarted_after_what_the_undrain_starts(self):
        """Else nothing of it would serve for a moment."""
        self.deployed("needed", place="{hosts: [host1]}")
        self.c.template("needs.conf.mustache", "{{#services.needed}}{{address}}:{{port.main}}\n{{/services.needed}}")
        self.c.web("needs", place="{hosts: [host1, host2]}", more="depends_on: [needed]\non_change: {needed: restart}\n")
        self.c.edit("needs", "template: app", "template: needs")
        self.c.release("needs", "1.0.0")
        self.c.run("deploy", "needs", "1.0.0")
        self.c.run("drain", "-y", "host1", "--stop")
        since = len(self.c.events())
        self.c.run("undrain", "host1")
        self.assertEqual(self.c.versions("needs"), ["1.0.0", "1.0.0"])
        events = self.c.events()[since:]
        def times(index, kind):
            return [e["at"] for e in events if (e["service"], e["index"], e["kind"]) == ("needs", index, kind)]
        self.assertLess(times(0, "ready")[0], times(1, "exit")[0])

    def test_a_drain_stops_the_others_where_a_service_left_the_inventory(self):
        for service in ("old", "new"):
            self.deployed(service, place="{hosts: [host1]}")
        os.unlink(os.path.join(self.c.inventory, "services", "old.yaml"))
        for options in (["--dry-run"], []):
            done = self.c.run("drain", "host1", "-y", "--stop", *options, check=2)
            self.assertIn("old/0 on host1: left the inventory; 'clusterctl apply old' removes it", done.stdout)
        self.assertEqual(self.c.processes(1, "services/new/"), [])
        self.c.run("apply", "-y", "old")
        self.c.run("drain", "host1", "-y", "--stop")
        self.assertEqual(self.c.processes(1, "services/old/"), [])

    def test_what_was_stopped_and_taken_off_is_not_held_when_it_comes_again(self):
        self.deployed("again", place="{group: pool, count: 2}")
        self.c.run("stop", "-y", "again/1")
        self.c.edit("again", "count: 2", "count: 1")
        self.c.run("apply", "-y", "again")
        self.c.edit("again", "count: 1", "count: 2")
        self.c.run("apply", "-y", "again")
        self.assertEqual(self.c.versions("again"), ["1.0.0"] * 2)

    @real_hosts
    def test_from_a_machine_without_the_releases(self):
        """A runner that has the inventory and nothing else fetches what it needs from a host that has it."""
        self.deployed("far", place="{group: pool, count: 2}")
        store = os.path.join(self.c.directory, "releases")

        def from_nothing(text, *command):
            shutil.rmtree(store)
            dry = self.c.run(*command, "--dry-run")
            self.assertIn("far 1.0.0 is not in the local store", dry.stderr)
            self.assertFalse(os.path.exists(store))
            done = self.c.run(*command)
            self.assertIn("fetching far 1.0.0 from a host that has it", done.stderr)
            self.assertIn(text, done.stdout)
            self.assertIn("exactly as added", self.c.run("release", "verify", "far", "1.0.0").stdout)
            self.assertEqual(self.c.versions("far"), ["1.0.0", "1.0.0"])

        from_nothing("far/0 moved: host1 → host3", "migrate", "far/0", "--to", "host3")
        self.c.append("services/far.yaml", "env: {NEW: setting}\n")
        shutil.rmtree(store)  # these hosts have the release
        self.assertIn("far 1.0.0: 2 of 2 instances ready", self.c.run("apply", "far").stdout)
        self.assertIn("host3: drained", self.c.run("drain", "host3", "-y").stdout)
        self.assertEqual(self.hosts("far"), {"far/0": "host1", "far/1": "host2"})
        self.c.run("stop", "far", "-y")
        self.c.run("start", "far")
        self.assertFalse(os.path.exists(store))

    def test_what_is_deployed_is_moved_not_what_the_manifest_says_by_now(self):
        self.deployed("edited", place="{group: pool, count: 2}")
        self.c.append("services/edited.yaml", "env: {PENDING: edit}\n")
        host = self.hosts("edited")["edited/1"]
        self.c.run("migrate", "edited/1")
        self.assertNotEqual(self.hosts("edited")["edited/1"], host)
        for endpoint in self.c.endpoints("edited"):
            self.assertNotIn("PENDING", self.c.get(endpoint)[1]["env"])
        self.assertIn("2 instances to replace", self.c.run("plan", "edited").stdout)


if __name__ == "__main__":
    unittest.main()
