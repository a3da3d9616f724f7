"""Services that change side by side, on real hosts. `ops_sim parallel` injects the faults."""

import re
import unittest

from harness import Cluster, namespaces_permitted, wait_for
from terminal import Terminal

SERVICES = [f"s{number}" for number in range(1, 5)]
# It leaves a mark of its start, and becomes ready once the host has the marks of MEET starts. So it fails unless
# that many services start there together.
MEETING = """#!/bin/sh
[ -e "/flags/broken-$CLUSTERCTL_SERVICE" ] && exit 1
mkdir -p "/flags/meeting-$ROUND" && touch "/flags/meeting-$ROUND/$$"
until [ "$(ls "/flags/meeting-$ROUND" | wc -l)" -ge "$MEET" ]; do sleep 0.1; done
touch "ready-$ROUND"
exec sleep 100000
"""
MANIFEST = """
    place: {group: all, count: 1}
    run: [bin/run]
    env: {ROUND: "{{vars.round}}", MEET: "{{vars.meet}}"}
    health: {ready: {exec: [/usr/bin/test, -e, "ready-{{vars.round}}"]}, start_timeout: 60s}
    upgrade: {observe: 0s}
    user: root
    stateful: false
    """


@unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
class SideBySide(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(2))
        with open(f"{self.c.inventory}/cluster.yaml") as file:
            self.settings = file.read()
        self.set_round(1, meet=1)
        for service in SERVICES:
            self.c.manifest(service, f"    service: {service}{MANIFEST}")
            self.c.release(service, "1", {"bin/run": MEETING})
        self.c.run("apply", "--parallel", 4, *(f"--set={service}=1" for service in SERVICES))

    def set_round(self, number, meet):
        self.c.write("cluster.yaml", f"{self.settings}vars: {{round: {number}, meet: {meet}}}\n")

    def hosts(self):
        return {one["instance"]: one["host"] for one in self.c.instances(check=None).values()}

    def test_apply_starts_them_together_and_names_each_line(self):
        self.set_round(2, meet=2)
        self.assertIn("s[1-4]: 4 instances to replace", self.c.run("plan").stdout)
        self.assertEqual(self.c.run("plan", "--verbose").stdout.count(": 1 instance to replace"), 4)
        done = self.c.run("apply", "--parallel", 4)
        for line in done.stderr.splitlines():
            self.assertRegex(line, r"\bs[1-4]\b|cluster.yaml")
        self.assertEqual(re.findall(r"^(s\d) 1: 1 of 1 instance ready", done.stdout, re.M), SERVICES)

        self.set_round(3, meet=9)
        terminal = Terminal(self.c, "apply", "--parallel", 4)
        terminal.until("".join(rf". {service}/0 on host\d: replace, keeping version 1 [^\n]*\n" for service in SERVICES)
                       + "  0 of 4 services done, 4 in progress")
        terminal.type("\x03")
        terminal.until("apply: ended early")
        self.assertEqual(terminal.close(), 130)
        self.set_round(2, meet=2)
        self.assertTrue(self.c.json("plan")["empty"])

    def test_a_drain_exits_5_if_only_some_moves_fail(self):
        leaving = sorted(name.split("/")[0] for name, host in self.hosts().items() if host == "host1")
        for service in leaving:
            self.c.bed.exec(2, "touch", f"/flags/broken-{service}")
        self.assertFalse(self.c.json("drain", "host1", "--yes", "--parallel", 2, check=3)["drained"])
        self.c.bed.exec(2, "rm", f"/flags/broken-{leaving[1]}")
        report = self.c.json("drain", "host1", "--yes", "--parallel", 2, check=5)
        self.assertEqual([(one["service"], one["done"]) for one in report["services"]],
                         [(leaving[0], False), (leaving[1], True)])
        self.assertTrue(report["drained"])

    def test_restart_ends_with_the_failure_and_finishes_the_others(self):
        self.c.bed.exec(1, "touch", "/flags/broken-s1")
        self.c.bed.exec(2, "touch", "/flags/broken-s1")
        report = self.c.json("restart", *SERVICES, "--parallel", 4, check=2)
        self.assertEqual(([one["instance"] for one in report["failures"]], report["done"]),
                         (["s1/0"], ["s2/0", "s3/0", "s4/0"]))
        self.c.run("restart", "s2", "--parallel", 0, check=64)


# After its first start, it becomes ready only if at most four instances are starting a second later.
CROWD_SHY = """#!/bin/sh
mkdir -p /flags/starting; touch /flags/starting/$$
trap 'rm -f /flags/starting/$$; exit' TERM
sleep 1
if [ ! -e has-run ] || [ "$(ls /flags/starting | wc -l)" -le 4 ]; then
  rm /flags/starting/$$; touch has-run
  exec /usr/bin/python3 -S -c 'import os, socket
server = socket.create_server(("", int(os.environ["PORT_MAIN"])))
while True: server.accept()[0].close()'
fi
sleep 100000 & wait
"""


@unittest.skipUnless(namespaces_permitted(), "a power loss needs root and namespaces")
class AfterBoot(unittest.TestCase):
    def test_instances_that_miss_their_timeout_together_return_in_turns(self):
        with Cluster(1) as c:
            c.manifest("shy", """
                service: shy
                place: {hosts: [host1], per_host: 8}
                run: [bin/run]
                ports: {main: auto}
                health: {ready: {tcp: main}, start_timeout: 10s}
                restart: {backoff: 5ms..10ms}
                upgrade: {observe: 0s}
                """)
            c.release("shy", "1", {"bin/run": CROWD_SHY})
            c.run("deploy", "shy", "1")
            c.bed.kill(1)
            c.bed.boot(1)
            c.await_host(1)
            wait_for(lambda: [one["state"] for one in c.instances("shy", check=None).values()] == ["ready"] * 8, 120)
            self.assertTrue(any("waits for its turn" in one["text"] for one in c.events()))


if __name__ == "__main__":
    unittest.main()
