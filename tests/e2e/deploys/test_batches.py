"""The size of the batches of deploys, rollbacks and restarts. See simulated.py."""

import itertools
import re
import signal
import unittest
from pathlib import Path

from harness import SharedCluster, wait_for
from simulated import Scenarios, simulated_hosts

SIXTEEN = "{hosts: [host1, host2], per_host: 8}"


@simulated_hosts
class Batches(Scenarios):
    def service(self, *lines, place=SIXTEEN):
        self.c.write("services/web.yaml", "\n".join([
            "service: web", f"place: {place}", "run: [bin/server]", "ports: {main: auto}", "user: auto",
            "health: {ready: {tcp: main}}", *lines, ""]))
        for version in "1", "2":
            self.c.release("web", version)
        self.c.run("deploy", "web", "1")

    def batches(self, *command):
        """Runs the command, and returns how many instances it has started between the exits of old ones."""
        seen = len(self.c.events())
        self.c.run(*command)
        kinds = [one["kind"] for one in self.c.events()[seen:] if one["kind"] != "ready"]
        return [len(list(run)) for kind, run in itertools.groupby(kinds) if kind == "start"]

    def test_default_batches_grow_after_the_first_and_a_rollback_begins_large(self):
        self.service()
        self.assertEqual(self.batches("deploy", "web", "2"), [1, 4, 4, 4, 3])
        self.assertEqual(self.batches("rollback", "web"), [4, 4, 4, 4])

    def test_a_host_runs_at_most_a_quarter_of_its_instances_twice(self):
        self.service(place="{hosts: [host1, host2, host3], per_host: 6}")
        self.assertEqual(max(self.batches("deploy", "web", "2")), 3)

    def test_batches_that_stop_first_are_a_tenth_and_a_rollback_begins_with_one(self):
        self.service("upgrade: {order: stop-first}", place="{hosts: [host1, host2], per_host: 10}")
        self.assertEqual(self.batches("deploy", "web", "2"), [1] + [2] * 9 + [1])
        self.assertEqual(self.batches("rollback", "web"), [1] + [2] * 9 + [1])

    def test_a_written_batch_holds_unless_the_command_has_one(self):
        self.service("upgrade: {batch: 1}")
        self.assertEqual(self.batches("deploy", "web", "2"), [1] * 16)
        self.assertEqual(self.batches("rollback", "web", "--batch", "50%"), [8, 8])
        self.assertEqual(self.batches("deploy", "web", "2", "--batch", "6"), [6, 6, 4])
        self.assertEqual(len(self.c.json("restart", "web", "--batch", "8")["done"]), 16)
        self.c.run("restart", "web", "--batch", "0", check=64)

    def test_a_stateful_service_keeps_one_at_a_time(self):
        self.service("stateful: true", place="{hosts: [host1, host2], per_host: 10}")
        self.assertEqual(self.batches("deploy", "web", "2"), [1] * 20)


class EarlyStarts(SharedCluster):
    def hold_second_drain(self, service):
        """Begins an upgrade of three instances. Returns it once the third has started, and the connection at which the
        second one's drain waits."""
        c = self.c
        c.web(service, place="{hosts: [host1, host2, host3]}")
        manifest = Path(c.inventory, f"services/{service}.yaml")
        manifest.write_text(re.sub(r"upgrade:.*", "upgrade: {observe: 0s, drain: 10m}", manifest.read_text()))
        for version in "12":
            c.release(service, version)
        c.run("deploy", service, "1")
        second = c.endpoints(service)[1]
        connection = self.enterContext(c.bed.tcp_socket(1))
        connection.connect((second["address"], second["ports"]["main"]))
        deploy = self.enterContext(c.start("deploy", service, "2"))
        self.addCleanup(deploy.kill)
        wait_for(lambda: self.running(service) == [["2"], ["1", "2"], ["1", "2"]], what="the third start")
        self.assertEqual([one["version"] for one in c.endpoints(service)], ["2", "2", "1"])
        return deploy, connection

    def running(self, service):
        return [[version for version in "12" if self.c.processes(host, f"services/{service}/[{version}]/")]
                for host in (1, 2, 3)]

    def test_one_batch_drains_while_the_next_starts(self):
        deploy, connection = self.hold_second_drain("web")
        connection.close()
        self.assertEqual(deploy.wait(120), 0)
        self.assertEqual((self.running("web"), self.c.versions("web")), ([["2"]] * 3, ["2"] * 3))

    def test_a_failure_of_the_draining_batch_also_undoes_the_next(self):
        deploy, connection = self.hold_second_drain("crashing")
        [pid] = self.c.processes(2, "services/crashing/[2]/")
        self.c.bed.exec(2, "kill", "-KILL", str(pid))
        wait_for(lambda: pid not in self.c.processes(2, "services/crashing/[2]/"), what="the crash")
        connection.close()
        self.assertEqual(deploy.wait(120), 3)
        self.assertEqual((self.running("crashing"), self.c.versions("crashing")), ([["1"]] * 3, ["1"] * 3))

    def test_an_interrupt_undoes_both_batches(self):
        deploy, _ = self.hold_second_drain("interrupted")
        deploy.send_signal(signal.SIGINT)
        self.assertEqual(deploy.wait(120), 130)
        self.assertEqual(self.running("interrupted"), [[one["version"]] for one in self.c.endpoints("interrupted")])
        self.assertEqual(self.running("interrupted")[1:], [["1"], ["1"]])


if __name__ == "__main__":
    unittest.main()
