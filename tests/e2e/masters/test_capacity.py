"""What hosts have reserved, whether one can be lost, and the way back after a failover."""

import json
import unittest
from pathlib import Path

from failover_case import FAILOVER, FailureCase
from harness import wait_for

GIB = 1 << 30


class CapacityTest(FailureCase):
    def test_capacity_is_shown_and_a_failover_is_undone(self):
        for host, size in (1, 2), (2, 4), (3, 16):
            self.c.set_memory(host, size)
        self.deploy("web", [1, 2, 3], count=1, more=FAILOVER + "limits: {memory: 6G, cpu: 0.5}\n")
        self.c.edit("web", "6G", "1G")  # only the deployed limit counts
        loss = {"can_lose_any_host": False,
                "critical_hosts": [{"host": "host3", "stuck": [], "overcommitted": ["web/0"]}]}
        top = self.c.json("top", "-n", "1", "--interval", "100ms")
        self.assertEqual([(host["memory_reserved"], host["cpus_reserved"]) for host in top["hosts"]],
                         [(0, 0), (0, 0), (6 * GIB, 0.5)])
        self.assertEqual(top["host_loss"], loss)
        text = self.c.run("top", "-n", "1", "--interval", "100ms").stdout
        self.assertIn("without host3: web/0 would overcommit", text)
        self.assertIsNone(self.c.json("top", "-n", "1", "--interval", "100ms", "--limit", "host3")["host_loss"])

        master = self.master()
        wait_for(lambda: master.get("hosts")["host_loss"] == loss, what="the master's answer")
        wait_for(lambda: master.get("hosts/host3")["cpus"] > 0, what="the number of CPUs")
        self.assertEqual(master.get("hosts/host3")["memory_reserved"], 6 * GIB)
        self.assertEqual(master.get("problems")["problems"], [])

        self.c.bed.kill(3)
        master.await_log("web/0: failed over to host2")
        self.c.bed.boot(3)
        self.await_states(master, {3: "up"})
        # The master records the move in the background.
        wait_for(lambda: "web/0" in self.c.run("registry", "show", "host/host3", check=None).stdout, what="the record")
        self.c.run("undrain", "host3", "--back", "-y", "--lock-wait", "60s")
        self.await_seen(1, "web", "host3 ready")

    def test_no_answer_or_advice_assumes_that_a_stateful_service_moves_freely(self):
        for host in 1, 2:
            self.c.set_memory(host, 4)
        self.deploy("db", [1, 2], count=1, more="stateful: true\nlimits: {memory: 3G}\n")
        self.c.web("pinned", place="{hosts: [host1]}", more="limits: {memory: 2G}\n")
        self.c.release("pinned", "1.0.0")
        self.assertIn("add up to 5.0 GiB; lower a limit", self.c.run("deploy", "pinned", "1.0.0", "--dry-run").stderr)

        def top(*target):
            return self.c.run("top", *target, "-n", "1", "--interval", "100ms").stdout

        either_answer = "be lost|have room"
        self.assertNotRegex(top(), either_answer)
        self.deploy("web", [2, 3], count=1, more=FAILOVER)
        self.assertIn("without any one host, the others have room", top())
        self.assertIn("host1 cannot be lost: db has no `failover`", top())
        self.assertNotRegex(top("db"), either_answer)

    def test_a_deploy_takes_the_sizes_from_the_leader_and_a_saved_plan_keeps_its_host(self):
        self.cluster_yaml += "registry: {hosts: [host1]}\n"
        for host, size in (1, 4), (2, 8), (3, 16):
            self.c.set_memory(host, size)
        self.deploy("first", [1, 2, 3], count=1, more="limits: {memory: 1G}\n")
        self.c.edit("first", "count: 1", "count: 2")
        saved = Path(self.c.inventory).parent / "plan.json"
        self.assertIn("first/1: goes to host2: that host has the lowest reserved share",
                      self.c.run("plan", "--out", str(saved), "--verbose").stderr)
        self.assertEqual(json.loads(saved.read_text())["services"][0]["placement"]["first/1"], "host2")
        saved.write_text(saved.read_text().replace('"host2"', '"host1"'))  # as 0.9.0 ranks them
        self.c.run("apply", "--plan", str(saved))
        self.await_seen(1, "first", "host3 ready", "host1 ready")

        self.c.web("second", place="{group: all, count: 1}", more="limits: {memory: 6G}\n")
        self.c.release("second", "1.0.0")
        self.master()

        def avoids_host2():
            said = self.c.run("deploy", "second", "1.0.0", "--dry-run", "--verbose").stderr
            self.assertIn("second/0: goes to host3", said)
            return "host2" not in said

        wait_for(avoids_host2, what="a choice without a login to host2")  # on a busy machine, the leader may be late


if __name__ == "__main__":
    unittest.main()
