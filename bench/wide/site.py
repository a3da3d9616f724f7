"""A cluster of three test hosts whose content comes from a seed, and what a command costs there.

The scale multiplies the services, the files of `web`'s release, its log lines, and the files in the data of `db`.
"""

import contextlib
import http.client
import importlib
import json
import os
import random
import shlex
import socket
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

from long_line import Line

from .entries import Entry

# Long enough that requests which a command sends together do not count as a chain.
ROUND_TRIP = 0.02
QUICKLY = {"observe": "0s", "drain": "0s"}


class Cost(NamedTuple):
    cpu: float  # seconds of the client, and of the master if there is one
    memory: float  # the client's peak in MB, which is at least that of this process
    carried: int  # bytes between the client and the hosts or the master
    round_trips: int


class CommandFailed(Exception):
    pass


class Site:
    def __init__(self, stack: contextlib.ExitStack, seed: int, usual_services: range, scale: int) -> None:
        self.stack, self.random = stack, random.Random(seed)
        self.services = scale * self.random.choice(usual_services)
        self.file_sizes = scale * self.random.choices(range(4000), k=self.random.randrange(40, 80))
        self.files = len(self.file_sizes)
        self.cluster = stack.enter_context(importlib.import_module("harness").Cluster(3))
        self.home = Path(self.cluster.directory)
        self.environment: dict[str, str] = self.cluster.environment()
        self.master: Any = None
        self.write_files()
        self.cluster.run("apply", "--yes", "--parallel", 20, *self.write_manifests(), timeout=3600)
        self.line = Line(ROUND_TRIP)
        self.inventory = self.distant_inventory()

    def write_files(self) -> None:
        source = self.home / "source"
        source.mkdir()
        for number, size in enumerate(self.file_sizes):
            (source / f"file{number}").write_bytes(self.random.randbytes(size))
        for version in "01":
            self.cluster.run("release", "add", "web", version, source)
            (source / "file0").write_text(version)
        steps = [{"exec": {"hosts": "all", "command": ["true"]}}, {"verify": {"service": "web"}}] * 2
        (self.home / "playbook.yaml").write_text(json.dumps({"play": "wide", "steps": steps}))
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.home / "key"], check=True)
        (self.home / "signers").write_text("wide " + (self.home / "key.pub").read_text())
        self.cluster.append("cluster.yaml", "registry: {hosts: [host1, host2, host3]}\n"
                                            "sign_off: {allowed_signers: ../signers, required: false}\n")

    def write_manifests(self) -> list[str]:
        """Returns the options that deploy them."""
        idle = {"place": {"group": "all", "count": 1}, "release": "none", "run": ["/bin/sleep", "1d"]}
        manifests: dict[str, dict[str, Any]] = {
            f"s{number}-{self.random.randbytes(3).hex()}": {
                **idle, "ports": {}, "env": {"NOTE": self.random.randbytes(self.random.randrange(200)).hex()}}
            for number in range(self.services)}
        manifests["old"] = idle
        manifests["db"] = {**idle, "place": {"hosts": ["host1"]}, "stateful": True, "run": [
            "/bin/sh", "-c", f"cd {{{{data_dir}}}}; seq {self.files} | split -l 1 -a 4; exec sleep 1d"]}
        manifests["web"] = {"place": {"group": "all", "count": 2}, "reload": {"signal": "CONT"},
                            "run": ["/bin/sh", "-c", f"seq {20 * self.files}; exec sleep 1d"]}
        for name, manifest in manifests.items():
            self.cluster.manifest(name, json.dumps({"service": name, "upgrade": QUICKLY, **manifest}))
        return [f"--set={name}={'1' if name == 'web' else 'system'}" for name in manifests]

    def distant_inventory(self) -> Path:
        """A copy of the inventory that reaches the hosts through the line."""
        bed, near, far = self.cluster.bed, Path(self.cluster.inventory), self.home / "far"
        text = (near / "cluster.yaml").read_text()
        for host in 1, 2, 3:
            port = self.stack.enter_context(self.line.to(bed.addr(host), 22))
            key = Path(bed.root(host), "etc/ssh/ssh_host_ed25519_key.pub").read_text()
            with open(bed.known_hosts, "a") as known:
                known.write(f"[127.0.0.1]:{port} {key}")
            text = text.replace(f"{{address: {bed.addr(host)}}}",
                                f"{{address: 127.0.0.1, advertise: {bed.addr(host)}, ssh: {{port: {port}}}}}")
        far.mkdir()
        (far / "cluster.yaml").write_text(text)
        for folder in "services", "templates":
            (far / folder).symlink_to(near / folder)
        return far

    def start_master(self) -> None:
        """From now on, the line leads to a master, and commands use a token."""
        self.master = self.stack.enter_context(importlib.import_module("serve_harness").Master(self.cluster))
        self.master.await_leader()
        self.master_port = self.stack.enter_context(self.line.to("127.0.0.1", self.master.port))
        self.environment.update(CLUSTERCTL_SERVER=f"http://127.0.0.1:{self.master_port}",
                                CLUSTERCTL_TOKEN=self.master.token())

    def master_cpu(self) -> float:
        return time.clock_gettime(~self.master.process.pid << 3 | 2) if self.master else 0  # clock_getcpuclockid(3)

    def measure(self, work: Callable[[], tuple[float, float]]) -> Cost:
        """`work` returns the client's CPU time and memory."""
        master_cpu, carried, round_trips = self.master_cpu(), self.line.carried, self.line.round_trips
        cpu, memory = work()
        return Cost(cpu + self.master_cpu() - master_cpu, memory, self.line.carried - carried,
                    self.line.round_trips - round_trips)

    def execute(self, line: str, reads: str = "", writes: str = "") -> tuple[float, float]:
        errors = self.home / "errors"
        command = self.cluster.command("--yes", *shlex.split(line), inventory=str(self.inventory))
        with (open(self.home / (reads or os.devnull)) as source, open(self.home / (writes or "output"), "w") as output,
              errors.open("w") as error):
            process = subprocess.Popen(command, cwd=self.home, env=self.environment, stdin=source, stdout=output,
                                       stderr=error)
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
        if process.returncode != 0:
            said = errors.read_text() + (self.home / "output").read_text()
            raise CommandFailed(f"exit {process.returncode}: {said.strip()[-300:]}")
        return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1000

    def run(self, entry: Entry) -> Cost:
        for line in entry.first:
            self.execute(line)
        cost = self.measure(lambda: self.execute(entry.line, entry.reads, entry.writes))
        if entry.then:
            self.execute(entry.then)
        return cost

    def get(self, route: str) -> Cost:
        def request() -> tuple[float, float]:
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.master_port)) as connection:
                connection.request("GET", f"/api/v1/{route}", None, {"Authorization": f"Bearer {self.master.token()}"})
                reply = connection.getresponse()
                body = reply.read()
            if reply.status != 200:
                raise CommandFailed(f"status {reply.status}: {body[:300]!r}")
            return 0, 0

        return self.measure(request)

    def resolve_on_host(self) -> Cost:
        """A thousand lookups on the naming socket, with the shim's CPU time."""
        def shim_cpu() -> float:
            lines = (Path(self.cluster.bed.live_root(1), f"proc/{pid}/schedstat").read_text() for pid in shims)
            return sum(int(line.split()[0]) for line in lines) / 1e9

        shims, lookups, carried = self.cluster.shim_pids(1), 1000, 0
        directory = os.open(self.cluster.live_path(1, "run"), os.O_PATH)  # the whole path is too long for a socket
        self.stack.callback(os.close, directory)
        before = shim_cpu()
        with socket.socket(socket.AF_UNIX) as naming, naming.makefile("rb") as replies:
            naming.connect(f"/proc/self/fd/{directory}/naming.sock")
            for _ in range(lookups):
                naming.sendall(b'{"resolve":"web"}\n')
                carried += len(replies.readline())
        return Cost(shim_cpu() - before, 0, carried, lookups)
