"""The deploy of one changed file, beside `rsync --link-dest` and Docker."""

import contextlib
import importlib
import json
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from figures import Figure, Options

from . import growth, streams, versions
from .application import Application
from .site import MB, TIMEOUT, Cost, Site, disk_usage, number_after

NAME = "everyday"
ABOUT = "one changed file in a Node application or in its image, beside rsync and Docker; logs and input beside ssh"
PACKAGES = ["rsync", "skopeo", "docker-registry", "time"]


def peer_port(version: str) -> int:
    return 8000 + int(version)


class Comparison:
    def __init__(self, site: Site, kind: str, quick: bool) -> None:
        self.site, self.is_image = site, kind == "image"
        self.app = Application(site.home, quick)
        self.rounds = 1 if quick else 3
        program = ({"image": True, "init": True, "user": "65534", "ports": {"main": {"inside": 80}}} if self.is_image
                   else {"run": ["node", "{{release_dir}}/server.js", "{{port.main}}"], "user": "nobody",
                         "ports": {"main": "auto"}})
        site.cluster.manifest("app", json.dumps({
            "service": "app", "place": {"hosts": ["host1"]}, "upgrade": {"observe": "0s"},
            "health": {"ready": {"http": "main:/"}, "start_timeout": "5m"}, **program}))

    def median(self, deploy: Callable[[str], None], empty_store: bool = False,
               port_of: Callable[[str], int | None] | None = None) -> Cost:
        """The first deploy installs the version to start from, and does not count."""
        costs = []
        for _ in range(1 + self.rounds):
            version = self.app.edit()
            if self.is_image:
                self.site.publish(self.app.image(), version)
            if empty_store:
                shutil.rmtree(self.site.store)
                shutil.rmtree(self.site.home / ".cache", ignore_errors=True)
            costs.append(self.site.measure(deploy, version, port_of or self.site.published_port))
        return Cost(*(statistics.median(column) for column in zip(*costs[1:])))

    def arguments(self, version: str) -> list[str]:
        source = ["--image", self.site.tag(version)] if self.is_image else ["--from", str(self.app.directory)]
        return ["deploy", "app", version, *source]

    def over_ssh(self, version: str) -> None:
        self.site.cluster.run(*self.arguments(version), timeout=TIMEOUT)

    def with_token(self) -> tuple[Cost, float]:
        """Also returns the master's peak memory in MB."""
        site, cluster = self.site, self.site.cluster
        token = cluster.run("token", "add", "ci", "--role", "deploy", "--service", "app").stdout.strip()

        def deploy(version: str) -> None:
            variables = {**cluster.environment(), "CLUSTERCTL_SERVER": site.master.url, "CLUSTERCTL_TOKEN": token}
            done = subprocess.run([cluster.command()[0], *self.arguments(version)], env=variables, text=True,
                                  cwd=tempfile.mkdtemp(dir=site.home), capture_output=True, timeout=TIMEOUT)
            if done.returncode != 0:
                raise RuntimeError(done.stderr)

        with importlib.import_module("serve_harness").Master(cluster) as site.master:
            cluster.wait_for(lambda: site.master.get("overview")["hosts"]["up"] == 1)
            cost = self.median(deploy)
            peak = number_after("VmHWM:", Path(f"/proc/{site.master.process.pid}/status")) * 1024 / MB
        site.master = None
        return cost, peak

    def with_rsync(self) -> Cost:
        bed = self.site.bed

        def deploy(version: str) -> None:
            subprocess.run(["rsync", "--archive", "--checksum", f"--link-dest=/opt/app-{int(version) - 1}",
                            "--rsh", f"ssh -F {bed.ssh_config}", f"{self.app.directory}/",
                            f"root@host1:/opt/app-{version}"], check=True, capture_output=True)
            bed.ssh(1, f"setsid --fork node /opt/app-{version}/server.js {peer_port(version)} "
                       "</dev/null >/dev/null 2>&1")

        return self.median(deploy, port_of=peer_port)

    def with_docker(self) -> Cost:
        self.site.start_docker()

        def deploy(version: str) -> None:
            self.site.bed.ssh(1, f"/opt/docker/docker run --detach --init --publish {peer_port(version)}:80 "
                                 f"{self.site.tag(version)}", user="root", timeout=TIMEOUT)

        return self.median(deploy, port_of=peer_port)


def compare(site: Site, kind: str, quick: bool) -> list[Figure]:
    comparison = Comparison(site, kind, quick)
    costs = {"warm store": comparison.median(comparison.over_ssh),
             "empty store": comparison.median(comparison.over_ssh, empty_store=True)}
    size = disk_usage(site.store)
    costs["token"], peak = comparison.with_token()
    site.cluster.run("stop", "app", "--yes")
    peer, theirs = ("Docker", comparison.with_docker()) if comparison.is_image else ("rsync", comparison.with_rsync())
    figures = []
    for way, cost in costs.items():
        name = f"{kind}, {way}"
        cpu = Figure(f"{name}: CPU", "s", cost.cpu, peers={peer: theirs.cpu})
        host = Figure(f"{name}: host's growth", "MB", cost.host_growth, peers={peer: theirs.host_growth})
        store = Figure(f"{name}: store's growth", "MB", cost.store_growth)
        if way == "warm store" and not comparison.is_image:
            cpu.target, cpu.limit = "rsync", theirs.cpu
        for disk in [host] if way == "empty store" else [host, store]:
            disk.target, disk.limit = "a tenth of the release", size / 10
        figures += [Figure(f"{name}: ready", "s", cost.ready, peers={peer: theirs.ready}), cpu,
                    Figure(f"{name}: sent", "MB", cost.sent, peers={peer: theirs.sent}), host, store,
                    Figure(f"{name}: host's inodes", "inodes", cost.host_inodes, peers={peer: theirs.host_inodes})]
    return [*figures, Figure(f"{kind}: master's peak memory", "MB", peak, target="at most 200 MB", limit=200),
            Figure(f"{kind}: release", "MB", size, notes=[f"{comparison.app.files:,} files in node_modules"])]


def run(options: Options) -> list[Figure]:
    os.environ["BUILD_DIR"] = options.build
    sys.path.append(str(Path(__file__).parents[2] / "tests/e2e/support"))
    figures = []
    for kind in filter(options.wants, ["directory", "image"]):
        with contextlib.ExitStack() as stack:
            figures += compare(Site(stack), kind, options.quick)
    for name, part in ("logs", streams.logs), ("stdin", streams.stdin):
        if options.wants(name):
            with contextlib.ExitStack() as stack:
                figures += part(Site(stack), options.quick)
    if options.wants("versions"):
        figures += versions.compare(options.quick)
    if options.wants("growth"):
        figures += growth.measure(options.quick)
    return figures
