"""Scheduled backups of files stop one member at a time."""

import json
import re
import time
import unittest
from pathlib import Path

from backups import BackupCluster
from harness import namespaces_permitted, wait_for
from serve_harness import Master

MEMBER = """
trap 'echo $(date +%s.%N) down >>/var/flags/changes; exit' TERM
date >>rows; echo $(date +%s.%N) up >>/var/flags/changes
while :; do sleep 9999 & wait; done
"""


@unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
class TurnsTest(unittest.TestCase):
    def changes(self):
        logs = {host: Path(self.c.bed.live_root(host), "var/flags/changes").read_text() for host in (1, 2, 3)}
        return sorted((float(at), what, host) for host, log in logs.items()
                      for at, what in re.findall(r"(\S+) (\w+)\n", log))

    def backups(self):
        return [one["backup"] for one in self.c.instances("member", check=None).values()]

    def test_the_leader_gives_turns_and_keeps_min_serving(self):
        self.c = c = self.enterContext(BackupCluster(3))
        c.manifest("member", json.dumps({
            "service": "member", "release": "none", "stateful": True, "user": "root",
            "place": {"group": "all", "count": 3},
            "run": ["sh", "-c", MEMBER], "upgrade": {"min_serving": 2, "observe": "0s", "drain": "1s"},
            "health": {"ready": {"exec": ["sh", "-c", "tail -1 /var/flags/changes | grep -q up"]}},
            "hooks": {"pre_stop": ["sh", "-c", "echo $(date +%s.%N) hook >>/var/flags/changes"]},
            "backup": {"schedule": "0 0 29 2 *", "max_stop": "1m"}}))
        c.text("deploy", "member")
        master = self.enterContext(Master(c))
        master.await_leader()
        c.run("stop", "member/2", "--yes")
        c.edit("member", "0 0 29 2 *", "*/5 * * * * *")
        c.text("apply", "member", "--yes", "--allow-degraded")
        before = len(self.changes())
        wait_for(lambda: all("waits_since" in one for one in self.backups()[:2]), 180, "two backups that wait")
        problem = wait_for(lambda: c.problems("member").get("backup"), 180, "the problem")
        self.assertIn("needs 2 other instances serving", problem["text"])
        self.assertIn("--allow-degraded", c.run("data", "backup", "member/0", check=77).stdout)
        self.assertEqual(self.changes()[before:], [])

        c.text("start", "member/2")
        before += 1
        wait_for(lambda: len({host for _, what, host in self.changes()[before:] if what == "up"}) == 3, 300,
                 "a backup of each")
        changes = [one[1:] for one in self.changes()[before:]]
        turns = [(what, host) for _, host in changes[::3] for what in ("hook", "down", "up")]
        self.assertEqual(changes, turns[:len(changes)])

    def test_without_a_master_a_member_tries_its_peers_before_it_stops(self):
        self.c = c = self.enterContext(BackupCluster(3))
        server = "[ ! -e /etc/broken ] || exit 1; nc -lk $PORT &"
        c.manifest("member", json.dumps({
            "service": "member", "release": "none", "stateful": True, "user": "root", "ports": {"main": 7000},
            "place": {"group": "all", "count": 3}, "run": ["sh", "-c", server + MEMBER],
            "upgrade": {"min_serving": 2, "observe": "0s"}, "backup": {"schedule": "0 0 29 2 *"}}))
        c.text("deploy", "member")
        c.edit("member", "0 0 29 2 *", "*/30 * * * * *")
        c.bed.exec(3, "touch", "/etc/broken")
        c.text("apply", "member", "--yes", "--allow-degraded", check=2)  # member/2 fails after its first backup
        since = time.time()

        def stops():
            return [host for at, what, host in self.changes() if at > since and what == "down" and host != 3]

        wait_for(lambda: stops() or all("waits_since" in one for one in self.backups()[:2]), 120, "two waiting backups")
        wait_for(lambda: stops() or time.time() > since + 70, 120, "the turns of two rounds")
        self.assertEqual(stops(), [])


if __name__ == "__main__":
    unittest.main()
