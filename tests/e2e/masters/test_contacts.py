"""While a leader runs, a command logs in only to the hosts that it affects. The cluster simulator has the failures."""

import unittest
from pathlib import Path

from failover_case import FailureCase
from harness import wait_for


class ContactsTest(FailureCase):
    HOSTS = 4

    def versions_seen_on(self, host):
        return [one["version"] for one in self.c.registry_file(host)["services"]["web"]["endpoints"]]

    def test_a_host_that_only_the_leader_can_log_in_to_follows_a_rollout(self):
        self.deploy("web", [1])
        self.c.release("web", "1.1.0")
        master = self.master()
        known_hosts = Path(self.c.bed.known_hosts)
        lines = known_hosts.read_text().splitlines(keepends=True)
        known_hosts.write_text("".join(line for line in lines if self.c.bed.addr(4) not in line))

        # On a busy machine, the leader may answer too late.
        wait_for(lambda: self.c.run("status", "web", check=None).returncode == 0, what="a status without host4")
        self.c.run("deploy", "web", "1.1.0", check=None)
        wait_for(lambda: self.versions_seen_on(4) == ["1.1.0"], what="the new endpoints on host4")
        wait_for(lambda: "host4" not in self.c.run("restart", "web").stderr, what="a restart without host4")
        self.assertEqual(len(self.c.json("status", "web", check=4)["hosts"]), 4)

        master.stop()
        self.assertIn("host4", self.c.run("status", "web", check=4).stdout)
        self.assertIn("host4", self.c.run("restart", "web").stderr)

    def test_an_interrupted_rollout_reaches_all_hosts_after_the_leader_is_lost(self):
        self.deploy("web", [1])
        self.c.release("web", "1.1.0")
        master = self.master()
        self.c.run_faulty(1, "exec", "deploy", "web", "1.1.0", name="dependants",
                          command=f"kill -KILL {master.process.pid}; kill -TERM $PPID")
        self.assertEqual(self.c.versions("web"), ["1.0.0"])
        wait_for(lambda: self.versions_seen_on(4) == ["1.0.0"], what="the restored endpoints on host4")

    def test_status_shows_an_orphan_on_a_host_that_the_registry_does_not_name(self):
        self.deploy("web", [1, 4], count=1)
        self.master()
        shown = []
        self.c.run_faulty(1, "exec", "migrate", "web/0", "--to", "host4", name="publish",
                          command=lambda: shown.append(self.c.run("status", "web").stdout))
        self.assertRegex(shown[0], r"web/0 +host4")


if __name__ == "__main__":
    unittest.main()
