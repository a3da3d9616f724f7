"""Masters on test hosts: health, failure detection and failover. Several tests reproduce failures that other cluster
managers have had, and name the report."""

import json
import os
import signal
import unittest
from pathlib import Path

from failover_case import FAILOVER, FailureCase
from harness import wait_for


class HealthTest(FailureCase):
    def test_a_crash_loop_and_its_recovery_reach_other_hosts_without_a_command(self):
        self.deploy("web", [1, 2])
        master = self.master()
        program = self.c.live_path(2, "services/web/1.0.0/bin")
        os.rename(program, program + ".away")
        self.c.bed.exec(2, "kill", "-KILL", *map(str, self.servers(2, "web")))
        self.await_seen(3, "web", "host1 ready", "host2 unhealthy")
        os.rename(program + ".away", program)
        self.c.run("restart", "web/1")
        self.await_seen(3, "web", "host1 ready", "host2 ready")
        self.c.bed.exec(1, "kill", "-KILL", *map(str, self.servers(1, "web")))
        master.await_log("web/0: published as ready")
        self.await_seen(3, "web", "host1 ready", "host2 ready")

    def test_the_master_keeps_the_last_valid_inventory_and_hands_over_on_sigterm(self):
        self.deploy("web", [1])
        first = self.master()
        second = self.master("second", leads=False)
        self.c.manifest("broken", "service: [")
        first.await_log("keeping the last valid inventory")
        self.c.web("broken")
        first.await_log("reloaded the inventory")
        leader, other = (first, second) if first.health()["leads"] else (second, first)
        self.assertEqual(leader.stop(), 0)
        other.await_leader()
        self.assertEqual(other.stop(), 0)
        self.assertEqual(self.c.json("registry", "show", "leader")["value"]["name"], "")

    def test_the_leader_recovers_from_a_killed_deploy(self):
        self.c.web("web", place="{hosts: [host1]}", order="stop-first")
        for version in "1.0.0", "2.0.0":
            self.c.release("web", version)
        self.c.run("deploy", "web", "1.0.0")
        self.c.run_faulty(1, "kill", "deploy", "web", "2.0.0", name="start")
        self.assertEqual(self.seen_on(2, "web"), [])
        self.master()
        self.await_seen(2, "web", "host1 ready")
        self.assertEqual(self.c.versions("web"), ["1.0.0"])


class HostLossTest(FailureCase):
    def test_a_dead_host_is_replaced_and_its_other_endpoints_return_with_it(self):
        """The second half is kubernetes/kubernetes#80968."""
        self.deploy("web", [1, 3, 2], count=2, more=FAILOVER)
        self.deploy("fixed", [2, 3], count=2)
        master = self.master()
        self.c.bed.kill(3)
        self.await_seen(1, "fixed", "host2 ready", "host3 unhealthy")
        self.await_seen(1, "web", "host1 ready", "host2 ready")
        self.assertEqual(self.c.versions("web"), ["1.0.0", "1.0.0"])
        master.await_log("web/1: failed over to host2, because host3 is down")

        status = self.c.run("status", check=4).stdout
        for line in ("host3 is down since", "web: moved to other hosts",
                     "clusterctl migrate fixed --from host3 --skip-unreachable",
                     "the leader is the master named first"):
            self.assertIn(line, status)
        self.assertIn("host3 is down since", self.c.run("doctor", check=None).stdout)
        self.assertEqual([one["host"] for one in self.c.json("resolve", "fixed")["outages"]], ["host3"])
        wait_for(lambda: "web/1 moved from host3" in self.c.run("history", "web").stdout, what="the history entry")
        self.assertIn("fixed/1 withdrawn: host3 is down", self.c.run("history", "fixed").stdout)

        self.c.bed.boot(3)
        self.await_seen(1, "fixed", "host2 ready", "host3 ready")
        master.await_log("web/1 removed from host3")
        self.assertEqual(self.servers(3, "web"), [])
        self.await_seen(3, "web", "host1 ready", "host2 ready")
        self.assertEqual(self.c.json("status")["outages"], [])

    def test_a_failover_and_an_api_deploy_use_the_stored_secret(self):
        def served():
            answers = [self.c.get(endpoint)[1] for endpoint in self.c.endpoints("web")]
            return [(answer["version"], answer["env"]["PASSWORD"]) for answer in answers]

        source = Path(self.c.directory, "password")
        source.write_text("hunter2\n")
        self.deploy("web", [3, 2], count=1, more=FAILOVER + f"secrets: {{password: {{file: {source}}}}}\n"
                    'env: {PASSWORD: "{{secret.password}}"}\n')
        source.unlink()
        self.c.release("web", "2.0.0")
        master = self.master()
        operation = master.act("services/web/deploy", version="2.0.0")
        self.assertEqual(served(), [("2.0.0", "hunter2")])
        self.assertEqual(self.seen_on(1, "web"), ["host3 ready"])

        self.c.bed.kill(3)
        self.await_seen(1, "web", "host2 ready")
        self.assertEqual(served(), [("2.0.0", "hunter2")])
        self.assertNotIn("hunter2", master.log() + json.dumps(operation))

    def test_a_long_freeze_ends_with_one_copy_of_each_instance(self):
        """moby/moby#38321. The detector's own test covers the short freeze, whose length a busy machine cannot keep."""
        self.deploy("web", [1, 3, 2], count=2, more=FAILOVER)
        master = self.master()
        with self.frozen(3):
            self.await_seen(1, "web", "host1 ready", "host2 ready")
        master.await_log("web/1 removed from host3")
        self.assertEqual([len(self.servers(host, "web")) for host in (1, 2, 3)], [1, 1, 0])
        self.await_seen(3, "web", "host1 ready", "host2 ready")

    def test_without_a_master_status_and_doctor_name_a_command_that_works(self):
        self.deploy("web", [1, 3, 2], count=2)
        self.c.bed.shutdown(3)
        move = "migrate web --from host3 --skip-unreachable"
        for command in "status", "doctor":
            self.assertEqual(self.c.json(command, check=None)["outages"][0]["notes"],
                             [f"web/1: to move web off host3, run 'clusterctl {move}'"])
        self.c.run(*move.split(), check=None)
        self.assertEqual(self.seen_on(1, "web"), ["host1 ready", "host2 ready"])


class FaultyMasterTest(FailureCase):
    def test_a_hung_leader_restarts_nothing_and_moves_nothing_when_it_resumes(self):
        """hashicorp/nomad#17974 and moby/swarmkit#2091."""
        self.deploy("web", [1, 2, 3], count=2, more=FAILOVER)
        pids = [self.servers(host, "web") for host in (1, 2, 3)]
        first = self.master()
        first.process.send_signal(signal.SIGSTOP)
        second = self.master("second")
        first.process.send_signal(signal.SIGCONT)
        wait_for(lambda: first.health()["leader"] == "second", what="the old leader's retreat")
        second.stop()
        first.await_leader()
        self.await_states(first, {1: "up", 2: "up", 3: "up"})
        self.assertNotIn(": down", first.log() + second.log())
        self.assertEqual([self.servers(host, "web") for host in (1, 2, 3)], pids)

    def test_nothing_stops_without_a_quorum_and_without_a_master(self):
        """coreos/fleet#1289."""
        self.deploy("web", [1, 2, 3], count=1, more=FAILOVER)
        pids = self.servers(1, "web")
        master = self.master()
        master.get("overview")  # its token needs a quorum
        for host in 2, 3:
            self.c.bed.kill(host)
        master.await_log("deciding nothing until the registry answers")
        self.assertFalse(master.health()["leads"])
        wait_for(lambda: master.get("timeline", q="no-quorum")["entries"], what="the row of the lost quorum")
        self.assertTrue(master.get("timeline", q=f"{master.get('overview')['master']['name']} leads")["entries"])
        self.assertEqual(master.stop(), 0)
        self.assertEqual((self.servers(1, "web"), self.seen_on(1, "web")), (pids, ["host1 ready"]))

    def test_one_way_cuts_loss_and_a_half_connected_master_cause_no_flapping(self):
        """hashicorp/consul#1212."""
        self.deploy("web", [1, 3, 2], count=2, more=FAILOVER)
        master = self.master()
        before = self.c.json("resolve", "web")["revision"]
        chain = "add table inet faults; add chain inet faults in { type filter hook input priority 0; }; "
        self.c.bed.exec(1, "nft", chain + "add rule inet faults in numgen random mod 100 < 5 drop")
        self.c.bed.exec(3, "nft", chain + f"add rule inet faults in ip saddr {self.c.bed.addr(1)} drop")
        self.c.bed.cut(3, 0)
        master.await_log("host3: cut-off")
        self.assertEqual([one["down_since"] for one in self.c.json("status", check=4)["outages"]], [None])
        self.c.bed.heal(3, 0)
        master.await_log("host3: up again")
        self.assertNotIn(": down", master.log())
        self.assertEqual(self.c.json("resolve", "web")["revision"], before)


class MassLossTest(FailureCase):
    HOSTS = 6

    def test_the_brake_is_visible_and_can_be_released(self):
        """Netflix/eureka#1073."""
        self.deploy("web", [1, 4, 5, 2], count=3, more=FAILOVER)
        master = self.master()
        self.c.run("failover", "pause")
        for host in 4, 5, 6:
            self.c.bed.kill(host)
        master.await_log("the brake is on")
        self.await_seen(1, "web", "host1 ready", "host4 unhealthy", "host5 unhealthy")
        state = wait_for(lambda: (found := self.c.json("status", check=4)["master"])["brake"] and found)
        self.assertIn("3 of 6 hosts are down", state["brake"])
        self.assertTrue(state["failover_paused_by"])
        self.assertEqual(self.c.json("failover", "resume"),
                         {"format": 1, "paused": False, "released": True, "until": None})
        # The third instance's host depends on whether the two losses fall due in one failover or in two.
        spread = [sorted(["host1 ready", "host2 ready", f"{third} ready"]) for third in ("host1", "host2")]
        wait_for(lambda: sorted(self.seen_on(1, "web")) in spread, what="three ready instances on host1 and host2")
        self.assertIsNone(self.c.json("status", check=4)["master"]["brake"])


if __name__ == "__main__":
    unittest.main()
