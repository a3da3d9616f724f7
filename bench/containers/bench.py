"""Container images on a test host, beside Docker. The hosts, Docker and the images come from the end-to-end tests."""

import functools
import importlib
import io
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

from figures import Figure, Options

NAME = "containers"
ABOUT = "images: the size of an upgrade, and restarts, requests and memory beside Docker"
PACKAGES = ["mmdebstrap", "time", "wrk"]
MB = 1e6


class Setup:
    def __init__(self, options: Options) -> None:
        os.environ["BUILD_DIR"] = options.build
        sys.path.append(str(Path(__file__).parents[2] / "tests/e2e/support"))
        self.images = importlib.import_module("images")
        self.cluster = importlib.import_module("harness").Cluster(2, fast=False, containers=True)
        self.home = Path(self.cluster.directory)
        self.root: Path = self.cluster.bed.live_root(1)
        self.quick = options.quick

    @functools.cached_property
    def docker(self) -> Any:
        docker = importlib.import_module("docker_host").Docker(self.cluster.bed)
        docker.load("shell:1", self.images.shell())
        docker.load("nginx:1", self.images.nginx("1"))
        docker("network", "create", "project")  # as Compose does
        return docker

    def docker_run(self, name: str, *words: str) -> None:
        self.docker("run", "--detach", "--network", "project", "--name", name, *words)

    def docker_pid(self, name: str) -> int:
        return int(self.docker("inspect", "--format", "{{.State.Pid}}", name))

    def medians(self, rounds: int, *ways: Callable[[], float]) -> list[float]:
        """The ways take turns, so that other load affects them alike."""
        results = [[way() for way in ways] for _ in range(1 if self.quick else rounds)]
        return [statistics.median(column) for column in zip(*results)]

    def manifest(self, service: str, **keys: object) -> None:
        self.cluster.manifest(service,
                              json.dumps({"service": service, "image": True, "place": {"hosts": ["host1"]}, **keys}))

    def add(self, service: str, version: str, image: Any) -> None:
        with tempfile.TemporaryDirectory(dir=self.home) as layout:
            self.cluster.run("release", "add", service, version, "--image", image.oci(layout), timeout=900)

    def deploy(self, service: str, image: Any, **keys: object) -> None:
        self.manifest(service, **keys)
        self.add(service, "1", image)
        self.cluster.run("deploy", service, "1", timeout=900)

    def on_host(self, script: str) -> str:
        return str(self.cluster.bed.ssh(1, "bash -e", user="root", input=script).stdout)

    def processes(self, service: str) -> list[int]:
        """The holder, the runner, its helpers, and last the program."""
        pids = [self.cluster.instances(service)[f"{service}/0"]["pid"]]
        for _ in "holder", "runner":
            pids += map(int, (self.root / f"proc/{pids[-1]}/task/{pids[-1]}/children").read_text().split())
        return pids


def rebuild(layer: str, target: Path) -> None:
    with tarfile.open(layer) as old, tarfile.open(target, "w") as new:
        for entry in old:
            content = old.extractfile(entry) if entry.isreg() else None
            if content and entry.name.endswith("/postgresql.conf.sample"):
                edited = content.read() + b"max_connections = 200\n"
                content, entry.size = io.BytesIO(edited), len(edited)
            entry.mtime += 86400
            entry.pax_headers = {key: value for key, value in entry.pax_headers.items() if key != "mtime"}
            new.addfile(entry, content)


def patch(setup: Setup) -> list[Figure]:
    debian = importlib.import_module("debian_image")
    setup.deploy("db", debian.postgresql(), stateful=True, volumes={"data": debian.DATA},
                 env={"POSTGRES_PASSWORD": "bench"},
                 ports={"main": {"inside": 5432}}, health={"start_timeout": "5m"})
    rebuild(debian.system_layer(), setup.home / "layer.tar")
    setup.add("db", "2", debian.postgresql(setup.home / "layer.tar"))
    counter = setup.root / "sys/class/net/eth0/statistics/rx_bytes"
    before = int(counter.read_text())
    setup.cluster.run("deploy", "db", "2", timeout=900)
    sent = (int(counter.read_text()) - before) / MB
    setup.cluster.run("stop", "db", "--yes")
    layer = len(subprocess.check_output(["gzip", "-6c", setup.home / "layer.tar"])) / MB
    return [Figure("sent for a rebuilt layer", "MB", sent, layer, target="a tenth of the layer", limit=layer / 10)]


def make_bare_bundle(setup: Setup, service: str) -> None:
    runner = setup.processes(service)[1]
    config = json.loads((setup.root / f"proc/{runner}/root/run/user/0/container/config.json").read_text())
    shutil.copytree(setup.root / f"proc/{runner}/root/run/user/0/container/rootfs", setup.root / "bare/rootfs",
                    symlinks=True)
    config["hooks"] = {}
    config["root"]["path"] = "rootfs"
    config["process"]["args"] = ["bash", "-c", "echo $EPOCHREALTIME"]
    config["mounts"] = [mount for mount in config["mounts"] if mount["type"] != "bind"]
    config["linux"].update(cgroupsPath="/bare",
                           namespaces=[{"type": one["type"]} for one in config["linux"]["namespaces"]])
    (setup.root / "bare/config.json").write_text(json.dumps(config))


def restart(setup: Setup) -> list[Figure]:
    def milliseconds(script: str) -> float:
        begun, ended = map(float, setup.on_host(script).split())
        return 1000 * (ended - begun)

    def after_kill(program: int) -> float:
        return milliseconds(f"exec 3<>/started; echo $EPOCHREALTIME; kill -9 {program}; read -u3 at; echo $at")

    def after_crash(service: str) -> float:
        setup.cluster.run("restart", service)  # only the first crash has no backoff
        return after_kill(setup.processes(service)[-1])

    def under_docker() -> float:
        setup.on_host("exec 3<>/started; docker restart --time 0 crashing; read -u3")
        return after_kill(setup.docker_pid("crashing"))

    command = ["bash", "-c", f"echo $EPOCHREALTIME 1<>/started; {setup.images.IDLE}"]
    os.mkfifo(setup.root / "started")
    for network in "private", "host":
        setup.deploy(network, setup.images.shell(), network=network,
                     mounts=[{"host": "/started", "inside": "/started"}],
                     run=command, upgrade={"drain": "0s"})
    setup.docker_run("crashing", "--restart", "always", "--volume", "/started:/started", "shell:1", *command)
    make_bare_bundle(setup, "private")
    private, host, docker, bare = setup.medians(
        15, lambda: after_crash("private"), lambda: after_crash("host"), under_docker,
        lambda: milliseconds("echo $EPOCHREALTIME; exec runc run -b /bare bare"))
    setup.docker("rm", "--force", "crashing")
    return [Figure("restart after a crash", "ms", private, bare, {"Docker": docker}, "faster than Docker", docker),
            Figure("the same with the host's network", "ms", host, bare, target="1.5 x runc run", limit=1.5 * bare)]


def client(setup: Setup) -> list[Figure]:
    scale = 10 if setup.quick else 100
    files = [setup.images.file(f"srv/{number % 200}/{number}", os.urandom(size))
             for number, size in enumerate([5_000_000 * scale] + [25_000] * 200 * scale)]
    setup.manifest("large")
    command = setup.cluster.command("deploy", "large", "1", "--image", "-")
    subprocess.run(["time", "-f", "%M", "-o", setup.home / "peak", *command], input=setup.images.shell(*files).saved(),
                   env=setup.cluster.environment(), check=True, capture_output=True)
    peak = int((setup.home / "peak").read_text()) * 1024 / MB
    return [Figure(f"client memory, image of {10 * scale} MB", "MB", peak, target="at most 200 MB", limit=200)]


def wrk(address: str, network_of: int = 1, connection: str = "keep-alive") -> str:
    """A command that sends requests for a second, from the network of that process."""
    return f"nsenter -n -t {network_of} wrk -t1 -c32 -d1s -H 'Connection: {connection}' http://{address}/peer"


def read_wrk(output: str, pattern: str) -> float:
    if "errors" in output or "Non-2xx" in output:
        raise RuntimeError(output)
    return float(re.findall(pattern, output)[0])


def requests(setup: Setup) -> list[Figure]:
    def rate(host: int, command: str) -> Callable[[], float]:
        return lambda: read_wrk(setup.cluster.bed.exec(host, command).stdout, r"Requests/sec: +(\S+)")

    def memory(pids: list[int]) -> float:
        return sum(int(re.findall(r"Pss: +(\d+)", (setup.root / f"proc/{pid}/smaps_rollup").read_text())[0])
                   for pid in pids) * 1024 / MB

    setup.deploy("published", setup.images.nginx("1"), ports={"main": {"inside": 80, "port": 8080}})
    setup.deploy("direct", setup.images.nginx("1"), ports={"main": 80}, network="host",
                 health={"ready": {"tcp": "main"}})
    setup.deploy("linked", setup.images.shell(), connect={"published": "published"})
    setup.docker_run("published", "--publish", "0.0.0.0:8081:80", "nginx:1")
    setup.docker_run("linked", "shell:1")
    lookup = ["getent", "hosts", "published"]
    link = setup.cluster.run("run", "--inside", "linked", "--", *lookup).stdout.split()[0]
    neighbor = setup.docker("exec", "linked", *lookup).split()[0]
    port, docker_port, direct, between, docker_between = setup.medians(
        9, *(rate(2, wrk(f"{setup.cluster.bed.addr(1)}:{number}")) for number in (8080, 8081, 80)),
        rate(1, wrk(link, setup.processes("linked")[-1])), rate(1, wrk(neighbor, setup.docker_pid("linked"))))
    docker_helpers = setup.on_host(f"ps -o ppid= {setup.docker_pid('published')}; pgrep -x docker-proxy").split()
    return [Figure("requests through a published port", "/s", port, direct, {"Docker": docker_port},
                   more_is_better=True),
            Figure("requests between two containers", "/s", between, peers={"Docker": docker_between},
                   more_is_better=True),
            Figure("helpers of a container (PSS)", "MB", memory(setup.processes("published")[:-1]),
                   peers={"Docker": memory(list(map(int, docker_helpers)))}, target="at most 4 MB", limit=4),
            Figure("helpers with the host's network", "MB", memory(setup.processes("direct")[:-1]))]


def outbound(setup: Setup) -> list[Figure]:
    def cost(program: int, connection: str) -> float:
        usage = "grep usage_usec /sys/fs/cgroup/cpu.stat"
        output = setup.on_host(f"{usage}; {wrk(setup.cluster.bed.addr(2), program, connection)}; {usage}")
        before, after = map(int, re.findall(r"usage_usec (\d+)", output))
        return (after - before) / read_wrk(output, r"(\d+) requests in")

    setup.deploy("far", setup.images.nginx("1"), ports={"main": 80}, network="host", place={"hosts": ["host2"]},
                 health={"ready": {"tcp": "main"}})
    setup.deploy("caller", setup.images.shell(), network="nat")
    setup.docker_run("caller", "shell:1")
    programs = setup.processes("caller")[-1], setup.docker_pid("caller"), 1
    found = []
    for name, connection in ("CPU of an outbound request", "keep-alive"), ("the same with a new connection", "close"):
        ours, docker, host = setup.medians(9, *(functools.partial(cost, pid, connection) for pid in programs))
        found.append(Figure(name, "us", ours, host, {"Docker": docker}, "1.2 x Docker", 1.2 * docker))
    return found


def run(options: Options) -> list[Figure]:
    setup = Setup(options)
    with setup.cluster:
        return [figure for part in (restart, requests, outbound, patch, client)
                if not options.only or part.__name__ in options.only
                for figure in part(setup)]
