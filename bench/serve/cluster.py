"""Test hosts with a small service, and masters that watch them."""

import contextlib
import json
import os
import re
import subprocess
import time
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

TESTBED = Path(__file__).resolve().parents[2] / "tests/testbed/testbed"
HOSTS = 5
AFTER = 10
MANIFEST = """service: {service}
place: {place}
user: root
run: [bin/server]
ports: {{main: auto}}
health: {{ready: {ready}}}
"""
SERVER = """#!/usr/bin/python3 -S
import os, socket
server = socket.create_server(("", int(os.environ["PORT_MAIN"])))
while True:
    server.accept()[0].close()
"""
HTTP_SERVER = r"""#!/usr/bin/python3 -S
import contextlib, os, socket
server = socket.create_server(("", int(os.environ["PORT_MAIN"])))
while True:
    with contextlib.suppress(OSError), server.accept()[0] as client:
        client.recv(4096)
        client.sendall(b"HTTP/1.0 200 OK\r\n\r\n")
"""


def seconds_until(condition: Callable[[], object], began: float | None = None, every: float = 0.005) -> float:
    """`began` is a time.monotonic(); by default, now."""
    began = began or time.monotonic()
    while not condition():
        if time.monotonic() - began > 180:
            raise TimeoutError("the condition did not hold within 3 minutes")
        time.sleep(every)
    return time.monotonic() - began


def get_json(url: str) -> Any:
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=10) as reply:
        return json.load(reply)


class Master:
    def __init__(self, cluster: "Cluster", name: str) -> None:
        self.log = cluster.directory / f"{name}.log"
        with self.log.open("w") as log:
            self.process = subprocess.Popen(cluster.command("serve", "--listen", "127.0.0.1:0", "--name", name),
                                            env=cluster.environment, stdin=subprocess.DEVNULL, stderr=log)
        seconds_until(lambda: "log in at" in self.log.read_text())
        self.url: str = re.findall(r"listening on (\S+)", self.log.read_text())[0]
        seconds_until(lambda: self.health()["loaded"] and self.health()["leader"])

    def health(self) -> Any:
        return get_json(f"{self.url}/healthz")

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Cluster:
    def __init__(self, build: str, directory: Path) -> None:
        self.program = Path(build, "clusterctl")
        self.directory = directory
        self.inventory = directory / "inventory"
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(directory), "LC_ALL": "C.UTF-8", "USER": "bench",
                            "TESTBED_DIR": str(directory / "testbed")}
        self._masters: list[Master] = []
        self._observer = Path()

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        try:
            self.testbed("up", str(HOSTS))
            (self.inventory / "services").mkdir(parents=True)
            (self.inventory / "cluster.yaml").write_text(self.testbed("inventory") + "groups: {pair: [host4, host5]}\n")
            self._observer = self.live_root(1) / "opt/clusterctl"
            yield
        finally:
            for master in self._masters:
                master.kill()
            self.testbed("down")

    def testbed(self, *words: str) -> str:
        return subprocess.check_output([TESTBED, *words], env=self.environment, text=True)

    def live_root(self, host: int) -> Path:
        hosts = json.loads(self.testbed("list"))
        return Path(f"/proc/{hosts['hosts'][host - 1]['pid']}/root")

    def command(self, *words: str) -> list[str]:
        return [str(self.program), "-i", str(self.inventory), "--yes", *words]

    def run(self, *words: str) -> str:
        return subprocess.check_output(self.command(*words), env=self.environment, text=True,
                                       stderr=subprocess.DEVNULL)

    def json(self, *words: str) -> Any:
        return json.loads(self.run("-o", "json", *words))

    def deploy(self, service: str, place: str, more: str = "", http: bool = False) -> None:
        manifest = MANIFEST.format(service=service, place=place, ready='{http: "main:/"}' if http else "{tcp: main}")
        (self.inventory / f"services/{service}.yaml").write_text(manifest + more)
        program = self.directory / service / "bin/server"
        program.parent.mkdir(parents=True)
        program.write_text(HTTP_SERVER if http else SERVER)
        program.chmod(0o755)
        self.run("release", "add", service, "1", str(self.directory / service))
        self.run("deploy", service, "1")

    def start_master(self) -> Master:
        self._masters.append(Master(self, f"master{len(self._masters) + 1}"))
        return self._masters[-1]

    @property
    def naming_socket(self) -> Path:
        """Of host 1, which no measurement disturbs."""
        return self._observer / "run/naming.sock"

    def ready_hosts(self, service: str) -> list[str]:
        """As clients on host 1 see them."""
        known = json.loads((self._observer / "registry/registry.json").read_text())
        return [one["host"] for one in known["services"][service]["endpoints"] if one["state"] == "ready"]
