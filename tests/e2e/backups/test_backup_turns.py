"""Scheduled backups of files stop one member at a time."""

import json
import re
import unittest
from pathlib import Path

from backups import BackupCluster
from harness import namespaces_permitted, wait_for
from serve_harness import Master

MEMBER = """
trap 'echo $(date +%s.%N) down >>/var/tmp/changes; exit' TERM
date >>rows; echo $(date +%s.%N) up >>/var/tmp/changes
while :; do sleep 9999 & wait; done
"""


@unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
class TurnsTest(unittest.TestCase):
    def changes(self):
        logs = {host: Path(self.c.bed.live_root(host), "var/tmp/changes").read_text() for host in (1, 2, 3)}
        return sorted((float(at), what, host) for host, log in logs.items()
                      for at, what in re.findall(r"(\S+) (\w+)\n", log))

    def backups(self):
        return [one["backup"] for one in self.c.instances("member", check=None).values()]

    def test_the_leader_gives_turns_and_keeps_min_serving(self):
        self.c = c = self.enterContext(BackupCluster(3))
        c.manifest("member", json.dumps({
            "service": "member", "release": "none", "stateful": True, "user": "root", "place": {"group": "all"},
            "run": ["sh", "-c", MEMBER], "upgrade": {"min_serving": 2, "observe": "0s", "drain": "1s"},
            "health": {"ready": {"exec": ["sh", "-c", "tail -1 /var/tmp/changes | grep -q up"]}},
            "hooks": {"pre_stop": ["sh", "-c", "echo $(date +%s.%N) hook >>/var/tmp/changes"]},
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
        self.assertEqual(self.changes()[before:], [])

        c.text("start", "member/2")
        before = len(self.changes())
        wait_for(lambda: len({host for _, what, host in self.changes()[before:] if what == "up"}) == 3, 300,
                 "a backup of each")
        changes = [one[1:] for one in self.changes()[before:]]
        turns = [(what, host) for _, host in changes[::3] for what in ("hook", "down", "up")]
        self.assertEqual(changes, turns[:len(changes)])


if __name__ == "__main__":
    unittest.main()
