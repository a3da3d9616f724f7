"""The demo's master, and the power loss that it handles."""

import json
import re
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

SERVICE = "sudoku-solver"


def wait_until(condition: Callable[[], object], what: str) -> None:
    end = time.monotonic() + 60
    while not condition():
        if time.monotonic() > end:
            raise SystemExit(f"demo: {what} did not happen within a minute")
        time.sleep(0.05)


class DemoMaster:
    def __init__(self, clusterctl: str, directory: str) -> None:
        self.clusterctl = clusterctl
        self.directory = Path(directory)
        self.log = self.directory / "master.log"
        self.alerts = self.directory / "alerts.log"
        self.process: subprocess.Popen[bytes] | None = None

    def configure(self) -> None:
        """Asks for failover, and for alerts in a file."""
        self.alerts.touch()
        with (self.directory / f"inventory/services/{SERVICE}.yaml").open("a") as manifest:
            manifest.write("failover: {after: 5s}\n")
        with (self.directory / "inventory/cluster.yaml").open("a") as cluster:
            cluster.write(f"alerts: [{{on: [host-down, failover], exec: [/usr/bin/tee, -a, {self.alerts}]}}]\n")

    def start(self) -> None:
        print("$ clusterctl serve &", flush=True)
        with self.log.open("w") as log:
            self.process = subprocess.Popen([self.clusterctl, "serve", "--listen", "127.0.0.1:0"], cwd=self.directory,
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)
        wait_until(lambda: "leads, in term" in self.log.read_text() and self.link(), "the master's start")

    def stop(self) -> None:
        if self.process:
            self.process.terminate()
            self.process.wait()

    def link(self) -> str:
        return "".join(re.findall(r"log in at (\S+)", self.log.read_text()))

    def show_power_loss(self, host: str, power_off: Callable[[], object], clients_file: Path) -> None:
        """`clients_file` is the registry.json of a host that stays up."""
        def ready_hosts() -> list[Any]:
            endpoints = json.loads(clients_file.read_text())["services"][SERVICE]["endpoints"]
            return sorted(one["host"] for one in endpoints if one["state"] == "ready")

        def show(condition: Callable[[], object], what: str) -> None:
            wait_until(condition, what)
            print(f"{time.monotonic() - began:5.1f} s  {what}; clients use {', '.join(ready_hosts())}", flush=True)

        count = len(ready_hosts())
        logged = len(self.log.read_text())
        began = time.monotonic()
        power_off()
        show(lambda: True, f"{host} loses power")
        show(lambda: host not in ready_hosts(), "its solver is withdrawn")
        show(lambda: len(ready_hosts()) == count, "the replacement is published")
        wait_until(lambda: "failed over" in self.alerts.read_text(), "the alert about the failover")
        print(f"\nThe master's log:\n{self.log.read_text()[logged:]}\nThe alerts:")
        for line in self.alerts.read_text().splitlines():
            print(json.loads(line)["text"])
