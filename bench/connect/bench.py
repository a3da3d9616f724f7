"""A link beside HAProxy in TCP mode and a direct connection, from one test host to others."""

import contextlib
import os
import re
import resource
import shutil
import statistics
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from figures import Figure, Options
from serve.cluster import TESTBED, Cluster, seconds_until

NAME = "connect"
ABOUT = "a link beside HAProxy and a direct connection: speed, memory, a power loss"
PACKAGES = ["gcc", "libc6-dev", "haproxy"]

LOAD = "/opt/clusterctl/services/client/1/bin/load"
SERVER = "run: [bin/load, serve]\nports: {main: auto}\nhealth: {ready: {tcp: main}}\n"
SERVICES = {
    "single": "place: {hosts: [host2]}\n" + SERVER,
    "trio": "place: {hosts: [host3, host4, host5]}\n" + SERVER,
    "client": "place: {hosts: [host1]}\nrun: [/bin/sleep, infinity]\nconnect: {single: single, trio: trio}\n",
}
HAPROXY_CONFIG = """global
  maxconn {most}
  {threads}
defaults
  mode tcp
  balance leastconn
  maxconn {most}
  timeout connect 200ms
  timeout client 1h
  timeout server 1h
  retries 3
  option redispatch 1
"""
# The name, the client's mode, its connections, the unit, and how many of the client's units make one.
SPEEDS = [("requests", "r", 32, "thousand", 1e3), ("connections", "c", 16, "thousand", 1e3),
          ("bytes", "b", 4, "GB", 1e9)]
# A proxy needs two descriptors for each connection.
HELD = min(10_000, resource.getrlimit(resource.RLIMIT_NOFILE)[1] // 2 - 100)


@dataclass
class Way:
    """One way from host 1 to the servers."""

    address: str
    ports: dict[str, int]
    process: Path | None = None  # the proxy's directory in /proc

    def cpu_seconds(self) -> float:
        if self.process is None:
            return 0
        fields = (self.process / "stat").read_text().rpartition(")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def megabytes(self, kind: str) -> float:
        assert self.process
        return int(re.findall(rf"(?m)^{kind}: +(\d+)", (self.process / "smaps_rollup").read_text())[0]) * 1024 / 1e6


class Setup:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.deploy()
        self.root = cluster.live_root(1)
        self.endpoints = {name: cluster.json("resolve", name)["endpoints"] for name in ("single", "trio")}
        links = cluster.json("status", "client", "--limit", "host1")["hosts"][0]["links"]
        self.ours = Way("127.0.0.1", {link["name"]: link["local_port"] for link in links},
                        self.process("^clusterctl-shim forward"))
        [single] = self.endpoints["single"]
        self.direct = Way(single["address"], {"single": single["ports"]["main"]})
        self.haproxy = self.start_haproxy(7000, "")

    def start_haproxy(self, first_port: int, threads: str) -> Way:
        ports = {name: first_port + offset for offset, name in enumerate(self.endpoints)}
        config = HAPROXY_CONFIG.format(most=HELD + 10, threads=threads)
        for name, port in ports.items():
            config += f"listen {name}\n  bind 127.0.0.1:{port}\n"
            config += "".join(f"  server {one['host']} {one['address']}:{one['ports']['main']}\n"
                              for one in self.endpoints[name])
        (self.root / "tmp/haproxy.cfg").write_text(config)
        self.cluster.testbed("exec", "1", "/usr/sbin/haproxy", "-D", "-f", "/tmp/haproxy.cfg")
        return Way("127.0.0.1", ports, self.process("^/usr/sbin/haproxy"))

    def deploy(self) -> None:
        release = self.cluster.directory / "release"
        (release / "bin").mkdir(parents=True)
        subprocess.run(["cc", "-O2", "-o", release / "bin/load", Path(__file__).with_name("load.c")], check=True)
        for name, keys in SERVICES.items():
            (self.cluster.inventory / f"services/{name}.yaml").write_text(f"service: {name}\nuser: nobody\n{keys}")
            self.cluster.run("release", "add", name, "1", str(release))
            self.cluster.run("deploy", name, "1")

    def process(self, pattern: str) -> Path:
        return self.root / "proc" / self.cluster.testbed("exec", "1", "pgrep", "-n", "-f", pattern).strip()

    def client(self, way: Way, service: str, mode: str, count: int, seconds: float) -> "subprocess.Popen[str]":
        words = [LOAD, mode, way.address, str(way.ports[service]), str(count), str(seconds)]
        return subprocess.Popen([str(TESTBED), "exec", "1", *words], env=self.cluster.environment, text=True,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def numbers_from(client: "subprocess.Popen[str]") -> list[int]:
    output = client.communicate()[0]
    if client.returncode != 0:
        raise RuntimeError(f"{client.args!r} exited with {client.returncode}")
    return [int(word) for word in output.split()]


def speed(setup: Setup, options: Options) -> list[Figure]:
    rounds, seconds = (1, 0.5) if options.quick else (5, 1.0)
    ways = [setup.ours, setup.haproxy, setup.start_haproxy(7010, "nbthread 1"), setup.direct]
    found = []
    for name, mode, count, unit, size in SPEEDS:
        rates: list[list[float]] = [[] for _ in ways]
        cpu = [way.cpu_seconds() for way in ways]
        for _ in range(rounds):
            for way, results in zip(ways, rates):
                results.append(numbers_from(setup.client(way, "single", mode, count, seconds))[0] / size / seconds)
        ours, haproxy, one_thread, direct = (statistics.median(results) for results in rates)
        found.append(Figure(f"{name} per second", unit, ours, direct, {"HAProxy": haproxy, "1 thread": one_thread},
                            "at least HAProxy", haproxy, more_is_better=True))
        costs = [1000 * (way.cpu_seconds() - before) / (sum(results) * seconds)
                 for way, before, results in zip(ways, cpu, rates)]
        found.append(Figure(f"{name}: CPU of the proxy", f"ms/{unit}", costs[0],
                            peers={"HAProxy": costs[1], "1 thread": costs[2]}))
    return found


def memory(setup: Setup, name: str, limit: float, held: int) -> Figure:
    sizes = []
    for way in setup.ours, setup.haproxy:
        with setup.client(way, "single", "h", held, 0) as client:
            assert client.stdout
            if client.stdout.readline() != "held\n":
                raise RuntimeError(f"could not open {held} connections to {way}")
            sizes.append((way.megabytes("Pss"), way.megabytes("Rss")))
        assert way.process
        descriptors = way.process / "fd"
        seconds_until(lambda: len(os.listdir(descriptors)) < 100, every=0.1)
    return Figure(name, "MB", sizes[0][0], peers={"HAProxy": sizes[1][0]}, target=f"at most {limit} MB", limit=limit,
                  notes=[f"RSS {sizes[0][1]:.1f} MB; HAProxy {sizes[1][1]:.1f} MB"])


def power_loss(setup: Setup, options: Options) -> list[Figure]:
    """No master runs, so the lost endpoint stays published. The full run outlasts the time for which it is avoided."""
    setup.cluster.testbed("kill", "5")
    clients = [setup.client(way, "trio", "p", 1, 2 if options.quick else 12) for way in (setup.ours, setup.haproxy)]
    ours, haproxy = map(numbers_from, clients)
    return [Figure("power loss: slowest new connection", "ms", ours[0] / 1000, peers={"HAProxy": haproxy[0] / 1000},
                   target="at most 400 ms", limit=400),
            Figure("power loss: failed connections", "", ours[1], peers={"HAProxy": haproxy[1]},
                   target="none", limit=0)]


def against_baseline(setup: Setup, baseline: Setup, options: Options) -> list[Figure]:
    """Each round runs both links, in alternating order, so that a drift of the machine affects both alike."""
    rounds, seconds = (2, 0.5) if options.quick else (16, 1.0)
    found = []
    for name, mode, count, unit, size in SPEEDS:
        rates: dict[Setup, list[float]] = {setup: [], baseline: []}
        for turn in range(rounds):
            for one in (setup, baseline) if turn % 2 else (baseline, setup):
                done = numbers_from(one.client(one.ours, "single", mode, count, seconds))[0]
                rates[one].append(done / size / seconds)
        shares = [100 * ours / theirs for ours, theirs in zip(rates[setup], rates[baseline])]
        low, median, high = statistics.quantiles(shares)
        ours, theirs = statistics.median(rates[setup]), statistics.median(rates[baseline])
        found.append(Figure(f"{name} per second, against the baseline", "%", median, target="at least 97%", limit=97,
                            more_is_better=True,
                            notes=[f"quartiles {low:.0f}% and {high:.0f}%; {ours:.2f} and {theirs:.2f} {unit}"]))
    return found


@contextlib.contextmanager
def running(build: str, options: Options) -> Iterator[Setup]:
    directory = Path(tempfile.mkdtemp(prefix="clusterctl-bench-"))
    cluster = Cluster(build, directory)
    try:
        with cluster.running():
            yield Setup(cluster)
    finally:
        if not options.keep:
            shutil.rmtree(directory)


def run(options: Options) -> list[Figure]:
    if "baseline" in options.only and not options.baseline:
        raise ValueError("the part `baseline` needs --baseline DIR")
    found = []
    with running(options.build, options) as setup:
        if options.wants("memory"):
            found.append(memory(setup, "memory (PSS), idle", 1, 0))
            found.append(memory(setup, f"memory (PSS), {HELD:,} connections", 20, HELD))
        if options.wants("speed"):
            found += speed(setup, options)
        if options.baseline and options.wants("baseline"):
            with running(options.baseline, options) as baseline:
                found += against_baseline(setup, baseline, options)
        if options.wants("loss"):
            found += power_loss(setup, options)
    return found
