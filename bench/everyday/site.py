"""One test host, an image registry and a master, and what a deploy costs them."""

import concurrent.futures
import contextlib
import functools
import http.client
import importlib
import json
import os
import re
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

MB = 1e6
TIMEOUT = 1800


class Cost(NamedTuple):
    ready: float
    cpu: float
    sent: float
    host_growth: float
    store_growth: float
    host_inodes: float


def number_after(name: str, path: Path) -> int:
    return int(re.findall(rf"{name}\s+(\d+)", path.read_text())[0])


def du(unit: str, *paths: Path) -> int:
    """Hard links count once."""
    lines = subprocess.run(["du", "-sx", unit, *paths], capture_output=True, text=True).stdout.splitlines()
    return sum(int(line.split()[0]) for line in lines)


def disk_usage(*paths: Path) -> float:
    """In MB."""
    return du("-B1", *paths) / MB


class Site:
    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.stack = stack
        self.cluster = stack.enter_context(importlib.import_module("harness").Cluster(1, fast=False, containers=True))
        self.bed = self.cluster.bed
        self.home = Path(self.cluster.directory)
        self.store = self.home / "releases"
        self.root: Path = self.bed.live_root(1)
        self.master: Any = None
        self.cluster.run("bootstrap")

    @functools.cached_property
    def registry(self) -> str:
        """Its address, which is in the test host's network."""
        config, log = self.home / "registry.json", self.home / "registry.log"
        own_address = self.bed.exec(1, "getent hosts operator").stdout.split()[0]
        config.write_text(json.dumps({"version": "0.1", "http": {"addr": f"{own_address}:0"},
                                      "storage": {"filesystem": {"rootdirectory": str(self.home / "blobs")}}}))
        with log.open("w") as output:
            process = subprocess.Popen(["docker-registry", "serve", config], stdout=output, stderr=output)
        self.stack.enter_context(process)
        self.stack.callback(process.kill)
        address: str = self.cluster.wait_for(lambda: re.findall(r"listening on ([\d.:]+)", log.read_text()))[0]
        settings = self.home / ".config/containers/registries.conf"
        settings.parent.mkdir(parents=True, exist_ok=True)
        settings.write_text(f'[[registry]]\nlocation = "{address}"\ninsecure = true\n')
        return address

    def start_docker(self) -> Any:
        settings = json.dumps({"insecure-registries": [self.registry]})
        self.bed.exec(1, f"mkdir -p /etc/docker; echo '{settings}' >/etc/docker/daemon.json")
        return importlib.import_module("docker_host").Docker(self.bed)

    def tag(self, version: str) -> str:
        return f"{self.registry}/app:{version}"

    def publish(self, image: Any, version: str) -> None:
        """skopeo compresses only the layers that it has not pushed before."""
        with tempfile.TemporaryDirectory(dir=self.home) as layout:
            subprocess.run(["skopeo", "copy", "--quiet", image.oci(layout), f"docker://{self.tag(version)}"],
                           env=self.cluster.environment(), check=True)

    def cpu_seconds(self) -> float:
        """Of the commands that have ended, the whole host, and the master."""
        own = os.times()
        seconds = own.children_user + own.children_system
        if self.master:
            fields = Path(f"/proc/{self.master.process.pid}/stat").read_text().rpartition(")")[2].split()
            seconds += sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")
        return seconds + number_after("usage_usec", self.root / "sys/fs/cgroup/cpu.stat") / 1e6

    def traffic(self) -> float:
        """In MB. A client reaches the registry and the master through the loopback device."""
        host = self.root / "sys/class/net/eth0/statistics"
        counters = host / "rx_bytes", host / "tx_bytes", Path("/sys/class/net/lo/statistics/tx_bytes")
        return sum(int(counter.read_text()) for counter in counters) / MB

    def disks(self) -> tuple[float, float, float]:
        host = self.root / "opt", self.root / "var/lib/docker"
        return disk_usage(*host), disk_usage(self.store), du("--inodes", *host)

    def await_cleanup(self) -> None:
        """Removing the previous version's tree is part of a deploy's cost."""
        services = self.root / "opt/clusterctl/services"

        def is_clean() -> bool:
            versions = {tree.parent.name for tree in services.glob("*/*/.attributes")}
            return len(versions) <= 1 and not any(services.glob("*/.incoming-*"))

        self.cluster.wait_for(is_clean, 600)

    def published_port(self, version: str) -> int | None:
        """Of the service `app` at this version."""
        with contextlib.suppress(FileNotFoundError, KeyError):
            for endpoint in self.cluster.registry_file(1)["services"]["app"]["endpoints"]:
                if endpoint["version"] == version:
                    return int(endpoint["ports"]["main"])
        return None

    def answers(self, port: int | None, version: str) -> bool:
        if port is None:
            return False
        connection = http.client.HTTPConnection(self.bed.addr(1), port, timeout=5)
        with contextlib.closing(connection), contextlib.suppress(OSError):
            connection.request("GET", "/")
            return connection.getresponse().read().decode() == version
        return False

    def measure(self, deploy: Callable[[str], None], version: str,
                port_of: Callable[[str], int | None] | None = None) -> Cost:
        """With `port_of`, the deploy is ready at the version's first answer there. Otherwise it is when it ends."""
        disks = self.disks()
        before = (time.monotonic(), self.cpu_seconds(), self.traffic(), *disks)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            deploying = pool.submit(deploy, version)

            def is_ready() -> bool:
                if deploying.done():
                    deploying.result()  # raises its error
                return self.answers(port_of(version), version) if port_of else deploying.done()

            self.cluster.wait_for(is_ready, TIMEOUT)
            ready = time.monotonic()
            deploying.result()
        self.await_cleanup()
        after = (ready, self.cpu_seconds(), self.traffic(), *self.disks())
        return Cost(*(new - old for new, old in zip(after, before)))
