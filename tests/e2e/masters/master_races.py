#!/usr/bin/python3
"""Runs two masters under the thread sanitizer, with API load, failovers and a change of leader.

Usage: master_races.py SANITIZED_CLUSTERCTL. The commands and the shims come from the release build.
"""

import concurrent.futures
import contextlib
import sys
import threading
import unittest

from failover_case import FAILOVER, FailureCase
from harness import wait_for
from serve_harness import Master

READS = ["/metrics", "/v1/health/service/web?stale", "/api/v1/services/web",
         *(f"/api/v1/{name}" for name in "overview problems instances hosts endpoints status history timeline".split())]


@contextlib.contextmanager
def api_load(master):
    ended = threading.Event()

    def read():
        answered = 0
        while not ended.is_set():
            answered += sum(master.request("GET", path).status == 200 for path in READS)
        return answered

    master.token()
    with concurrent.futures.ThreadPoolExecutor() as pool, master.stream():
        readers = [pool.submit(read) for _ in range(2)]
        try:
            yield
        finally:
            ended.set()
        assert all(reader.result() > 0 for reader in readers)


class MasterRaceTest(FailureCase):
    HOSTS = 5
    program = ""

    def await_web_on(self, *hosts):
        wanted = sorted(f"host{n} ready" for n in hosts)
        wait_for(lambda: sorted(self.seen_on(1, "web")) == wanted, 120, f"web on {hosts}")

    def test_failovers_under_api_load(self):
        self.deploy("web", [4, 5, 3, 2], count=2, more=FAILOVER)
        masters = [self.enterContext(Master(self.c, "--name", name, program=self.program)) for name in ("a", "b")]
        wait_for(lambda: any(master.health()["leads"] for master in masters), what="a leader")
        leader, follower = sorted(masters, key=lambda master: not master.health()["leads"])
        for master in masters:
            self.await_states(master, {n: "up" for n in range(1, 6)})

        with api_load(follower):
            with api_load(leader):
                leader.act("services/web/restart")
                self.c.bed.kill(4)
                self.await_web_on(5, 3)
            self.assertEqual(leader.stop(), 0, leader.log())
            follower.await_leader()
            self.c.bed.kill(5)
            self.await_web_on(3, 2)
            self.c.bed.boot(4)
            follower.await_log(r"web/\d removed from host4")
        self.assertEqual(follower.stop(), 0, follower.log())
        for master in masters:
            self.assertNotIn("ThreadSanitizer", master.log())


if __name__ == "__main__":
    MasterRaceTest.program = sys.argv.pop(1)
    unittest.main()
