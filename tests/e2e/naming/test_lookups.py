"""Clients that ask the naming socket before each request, and have neither a watch nor a lasting connection."""

import unittest
from pathlib import Path

from harness import SharedCluster, wait_for

ASK = """#!/usr/bin/python3 -IS
import os, socket, sys, time
while True:
    with socket.socket(socket.AF_UNIX) as naming:
        naming.connect(os.environ["CLUSTERCTL_NAMING"])
        naming.sendall(b'{"resolve":"%s"}\\n' % sys.argv[1].encode())
        naming.recv(4096)
    print("asked", flush=True)
    if sys.argv[2:] == ["once"]:
        break
    time.sleep(0.1)
"""


class LookupsTest(SharedCluster):
    HOSTS = 2

    def deploy_client(self, service: str, script: str) -> None:
        self.c.release(service, "1", {"bin/ask": ASK, "bin/run": f'#!/bin/sh\ncd "${{0%/run}}"\n{script}\n'})
        self.c.manifest(service,
                        f"service: {service}\nplace: {{hosts: [host2]}}\nrun: [bin/run]\nupgrade: {{observe: 0s}}")
        self.c.run("deploy", service, "1")
        wait_for(lambda: "asked" in self.c.run("logs", service).stdout, what="a lookup")

    def test_retire_refuses_while_the_client_runs(self) -> None:
        self.deployed("rates", place="{hosts: [host1]}")
        self.deploy_client("program", "exec ./ask rates")
        self.deploy_client("script", "while sleep 0.1; do ./ask rates once; done")
        refusal = self.c.run("retire", "rates", "--yes", check=77).stderr
        for client in "program", "script":
            self.assertRegex(refusal, rf"recent lookup on the naming socket: {client}/0 \(\S+, pid \d+\) on host2")
            self.c.run("stop", client, "--yes")
        self.c.run("retire", "rates", "--yes")

    def test_plan_and_apply_name_the_clients_of_a_deleted_manifest(self) -> None:
        self.deployed("quotes", place="{hosts: [host1]}")
        self.deploy_client("orders", "exec ./ask quotes")
        Path(self.c.inventory, "services/quotes.yaml").unlink()
        for command, status in (["plan"], 0), (["apply", "--dry-run"], 0), (["apply"], 64), (["apply", "--yes"], 0):
            self.assertIn("quotes is in use:\n  recent lookup on the naming socket: orders/0 ",
                          self.c.run(*command, "quotes", check=status).stdout)
        self.assertEqual(self.c.processes(1, "services/quotes/.*bin/serve[r]"), [])


if __name__ == "__main__":
    unittest.main()
