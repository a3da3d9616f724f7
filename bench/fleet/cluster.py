"""Test hosts with an inventory, and the cost of commands that are run against them."""

import contextlib
import dataclasses
import json
import os
import shutil
import signal
import statistics
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

import figures

TESTBED = Path(__file__).resolve().parents[2] / "tests/testbed/testbed"
MB = 1e6
MANIFEST = """service: {service}
place: {place}
user: root
run: [bin/run]
upgrade: {{batch: {hosts}, observe: 0s}}
"""
Command = Sequence[str | Path]


@dataclasses.dataclass
class Cost:
    """Of the client. `bytes` counts both directions of its link, with packet headers."""

    wall: float
    cpu: float
    memory: float
    bytes: float


def median(costs: Sequence[Cost]) -> Cost:
    return Cost(*(statistics.median(column) for column in zip(*map(dataclasses.astuple, costs))))


class Cluster:
    def __init__(self, build: str, directory: Path, count: int) -> None:
        self.program = Path(build, "clusterctl")
        self.directory = directory
        self.hosts = [f"host{index + 1}" for index in range(count)]
        self.ssh_config = directory / "testbed/ssh_config"
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(directory), "LC_ALL": "C.UTF-8", "USER": "bench",
                            "TESTBED_DIR": str(directory / "testbed")}
        self.link = ""  # this machine's end of the veth pair that the testbed creates

    def testbed(self, *words: str) -> str:
        return subprocess.run([TESTBED, *words], env=self.environment, check=True, text=True,
                              stdout=subprocess.PIPE).stdout

    def start(self, containers: bool = False) -> None:
        self.testbed("up", str(len(self.hosts)), *(["--containers"] if containers else []))
        route = subprocess.check_output(["ip", "-j", "route", "get", self.testbed("addr", "1").strip()])
        self.link = json.loads(route)[0]["dev"]
        if self.link == "lo":
            raise RuntimeError("this benchmark needs root and namespaces")
        (self.directory / "inventory/services").mkdir(parents=True)
        # All hosts share this machine's CPUs, so a login can take longer than the default of 5 s.
        inventory = self.testbed("inventory").replace("ssh: {", "ssh: {connect_timeout: 60s, ")
        (self.directory / "inventory/cluster.yaml").write_text(inventory)
        self.bootstrap = self.measure(self.clusterctl("bootstrap"))

    def clusterctl(self, *words: str | Path) -> Command:
        return [self.program, "-i", self.directory / "inventory", "--yes", *words]

    def output(self, *words: str, check: bool = True) -> str:
        """Runs clusterctl, and returns its standard output."""
        done = subprocess.run(self.clusterctl(*words), env=self.environment, stdin=subprocess.DEVNULL, text=True,
                              capture_output=True)
        if check and done.returncode != 0:
            raise RuntimeError(f"{words!r} exited {done.returncode}:\n{done.stdout}{done.stderr}")
        return done.stdout

    def add_release(self, service: str, version: str, payload: Path | None = None,
                    place: str = "{group: all, per_host: 1}") -> Path:
        """Adds a release of a service that sleeps. Returns its source directory."""
        manifest = MANIFEST.format(service=service, place=place, hosts=len(self.hosts))
        (self.directory / f"inventory/services/{service}.yaml").write_text(manifest)
        source = self.directory / "sources" / service / version
        (source / "bin").mkdir(parents=True)
        (source / "bin/run").write_text(f"#!/bin/sh\n# {version}\nexec sleep 86400\n")
        (source / "bin/run").chmod(0o755)
        if payload:
            (source / "data").mkdir()
            shutil.copyfile(payload, source / "data/payload")
        self.measure(self.clusterctl("release", "add", service, version, source))
        return source

    def link_bytes(self) -> int:
        return sum(int(Path(f"/sys/class/net/{self.link}/statistics/{way}_bytes").read_text()) for way in ("tx", "rx"))

    @contextlib.contextmanager
    def throttled(self, rate: str) -> Iterator[None]:
        subprocess.run(["tc", "qdisc", "add", "dev", self.link, "root", "tbf", "rate", rate, "burst", "32kb",
                        "latency", "200ms"], check=True)
        try:
            yield
        finally:
            subprocess.run(["tc", "qdisc", "del", "dev", self.link, "root"], check=True)

    def measure(self, *commands: Command, interrupt_after: float = 0) -> Cost:
        """Runs the commands in parallel, and sends them SIGINT after `interrupt_after` bytes, if that is not 0."""
        with tempfile.TemporaryFile("w+") as output:
            bytes_before, began = self.link_bytes(), time.monotonic()
            children = [subprocess.Popen(command, env=self.environment, stdin=subprocess.DEVNULL, stdout=output,
                                         stderr=output) for command in commands]
            if interrupt_after:
                self._interrupt(children, bytes_before + interrupt_after)
            cpu = memory = 0.0
            for child in children:
                _, status, usage = os.wait4(child.pid, 0)
                child.returncode = os.waitstatus_to_exitcode(status)
                cpu += usage.ru_utime + usage.ru_stime
                memory += usage.ru_maxrss * 1024
            cost = Cost(time.monotonic() - began, cpu, memory, self.link_bytes() - bytes_before)
            for child in children:
                if child.returncode not in ((0, 130) if interrupt_after else (0,)):
                    output.seek(0)
                    raise RuntimeError(f"{child.args!r} exited {child.returncode}:\n{output.read()}")
        return cost

    def _interrupt(self, children: Sequence["subprocess.Popen[bytes]"], at_bytes: float) -> None:
        def running(child: "subprocess.Popen[bytes]") -> bool:
            return os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is None

        while self.link_bytes() < at_bytes and all(map(running, children)):
            time.sleep(0.05)
        for child in children:
            os.kill(child.pid, signal.SIGINT)


@contextlib.contextmanager
def cluster(options: figures.Options, count: int, containers: bool = False) -> Iterator[Cluster]:
    directory = Path(tempfile.mkdtemp(prefix="clusterctl-bench-"))
    hosts = Cluster(options.build, directory, count)
    try:
        hosts.start(containers)
        yield hosts
    finally:
        hosts.testbed("down")
        if options.keep:
            print(f"kept {directory}")
        else:
            shutil.rmtree(directory)
