"""logs -f and events -f: what is followed goes on over kills and upgrades of the shim, and lost links."""

import json
import re
import shutil
import unittest

from followed import Followed
from harness import Cluster, namespaces_permitted, wait_for

ROOT = "/opt/clusterctl"

COUNTS = """#!/bin/sh
n=0
while :; do n=$((n + 1)); echo "number $n"; sleep 0.01; done
"""

MANIFEST = """
service: counts
place: {hosts: [host1]}
run: [bin/counts]
logs: {max_size: 20K, keep: 20}
"""


@unittest.skipUnless(namespaces_permitted(), "test hosts that can be cut need root and namespaces")
class StreamsTest(unittest.TestCase):
    def setUp(self):
        self.c = Cluster(1)
        self.addCleanup(self.c.close)
        self.c.manifest("counts", MANIFEST)
        self.c.release("counts", "1", {"bin/counts": COUNTS})
        self.c.run("deploy", "counts", "1")

    def info(self):
        said = self.c.bed.exec(1, ROOT + "/shim/current", "info", "--root", ROOT)
        return json.loads(said.stdout)

    def kill(self, which):
        before = self.info()
        self.c.bed.exec(1, "kill", "-9", str(before[which]))
        wait_for(lambda: self.info()["pid"] not in (0, 1, before["pid"]), what="another supervisor")

    def upgrade(self):
        """As bootstrap does it, with another executable."""
        here = self.c.live_path(1, "newer")
        shutil.copy(self.c.live_path(1, "shim", "current"), here)
        with open(here, "ab") as file:
            file.write(b"\0")
        before = self.info()
        self.c.bed.exec(1, ROOT + "/newer", "install", "--root", ROOT, "--cluster",
                        before["cluster"], "--host", "host1")
        self.assertNotEqual(self.info()["digest"], before["digest"])

    def test_the_last_lines_of_what_writes_faster_than_is_read(self):
        self.c.release("counts", "2", {"bin/counts": f"#!/bin/sh\nexec yes {'y' * 100}\n"})
        self.c.edit("counts", "max_size: 20K", "max_size: 8M")
        self.c.run("deploy", "counts", "2")
        self.assertEqual(self.c.run("logs", "counts/0", "-n", "3").stdout.count("\n"), 3)

    def test_a_search_prints_every_line_of_long_logs_in_order(self):
        count, text = 12_000, "x" * 800  # more than 8 MiB, and several windows, for each instance
        self.c.release("long", "1", {"bin/long": f"#!/bin/sh\nseq -f '%05g {text}' {count}\nexec sleep 9999\n"})
        self.c.write("services/long.yaml", "service: long\nplace: {hosts: [host1], per_host: 2}\nrun: [bin/long]\n"
                                           "upgrade: {observe: 0s}\n")
        self.c.run("deploy", "long", "1")
        wait_for(lambda: self.c.run("logs", "long", "-n", "1").stdout.count(f" {count} ") == 2, what="the last lines")
        for options, first in (["--since", "1h", "--grep", "x"], 1), (["--until", "0s", "-n", "11000"], 1001):
            lines = [line.split() for line in self.c.run("logs", "long", *options).stdout.splitlines()]
            times = [words[1] for words in lines]
            self.assertTrue(times == sorted(times))
            for instance in "long/0:", "long/1:":
                numbers = [int(words[3]) for words in lines if words[0] == instance]
                self.assertTrue(numbers == list(range(first, count + 1)), (options, len(numbers)))

    def test_logs_and_events_go_on_where_they_were(self):
        logs = Followed(self.c, "logs", "counts", "-f", "-n", "5")
        events = Followed(self.c, "-o", "jsonl", "events", "-f", "--since", "1h")
        def starts():
            return sum('"shim-start"' in line for line in events.lines)
        pid = self.c.instances("counts")["counts/0"]["pid"]
        try:
            logs.more()
            wait_for(starts, what="the first events")
            before = starts()
            for act in (lambda: self.kill("pid"), lambda: self.kill("anchor"), self.upgrade, lambda: self.kill("pid")):
                act()
                logs.more()
            wait_for(lambda: starts() >= before + 4, what=f"events {events.errors}")
        finally:
            codes = logs.end(), events.end()
        self.assertEqual(codes, (0, 0), (logs.errors, events.errors, logs.lines[-3:]))
        numbers = [int(re.search(r"number (\d+)$", line)[1]) for line in logs.lines]
        self.assertEqual(numbers, list(range(numbers[0], numbers[0] + len(numbers))))
        self.assertGreater(len(numbers), 20)
        self.assertIn("trying again", "\n".join(logs.errors))
        self.assertNotIn("host1: host1:", "\n".join(logs.errors))
        told = [json.loads(line) for line in events.lines]
        sequence = [event["seq"] for event in told]
        self.assertEqual(sequence, list(range(sequence[0], sequence[0] + len(sequence))))
        self.assertGreaterEqual(sum(event["kind"] == "shim-start" for event in told), 4)
        self.assertEqual(self.c.instances("counts")["counts/0"]["pid"], pid)


if __name__ == "__main__":
    unittest.main()
