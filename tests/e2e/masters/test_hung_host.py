"""A host has no heartbeat, and its sshd still answers. `cluster_sim hung rules` covers the variants."""

import unittest

from alert_receiver import Receiver
from failover_case import FAILOVER, FailureCase
from harness import wait_for


class HungHostTest(FailureCase):
    def test_the_answer_of_the_service_decides(self):
        receiver = self.enterContext(Receiver())
        self.cluster_yaml += f"alerts: [{{on: [host-down], webhook: {{url: '{receiver.url}'}}}}]\n"
        self.deploy("web", [3, 2, 1], count=2, more=FAILOVER)
        placed = [one["host"] for one in self.c.endpoints("web")]
        self.assertIn("host3", placed)
        master = self.master()
        shims, servers = self.c.shim_pids(3), self.servers(3, "web")

        def master_notes():
            return " ".join(note for one in master.get("problems")["problems"] for note in one["notes"])

        self.c.bed.exec(3, "kill", "-STOP", *map(str, shims))
        wait_for(lambda: "it answers a witness" in master_notes(), what="the finding")
        self.assertEqual(self.seen_on(1, "web"), [f"{host} ready" for host in placed])

        self.c.bed.exec(3, "kill", "-STOP", *map(str, servers))
        wait_for(lambda: sorted(self.seen_on(1, "web")) == ["host1 ready", "host2 ready"], what="the failover")
        wait_for(lambda: any("got no answer in time" in str(message) for _, _, message in list(receiver.requests)),
                 what="the alert")

        self.c.bed.exec(3, "kill", "-CONT", *map(str, shims + servers))
        wait_for(lambda: not self.servers(3, "web"), what="the removal of the old copy")


if __name__ == "__main__":
    unittest.main()
