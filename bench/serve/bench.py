"""The master and its dashboard.

Parts: loss, hang, agent, peers (with loss or agent), crash, leader, page, verdicts, simulated, and on request scale
and capacity.
"""

import concurrent.futures
import contextlib
import json
import shutil
import statistics
import subprocess
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from figures import Figure, Options

from . import agent, failures, page, peers
from .cluster import AFTER, Cluster

NAME = "serve"
ABOUT = "the master beside Consul and Nomad: failure detection, failover, scale and the dashboard"
PACKAGES = ["chromium"]
Peers = tuple[dict[str, float], dict[str, float]]
Fleet = tuple[int, int, int]  # hosts, instances of each service, and hosts that are lost
USUAL_FLEET = (1000, 100, 100)
SCALE_FLEETS = [(500, 100, 50), USUAL_FLEET, (5000, 100, 10), (5000, 100, 500), (1000, 10_000, 100)]


def wants(options: Options, part: str) -> bool:
    return not options.only or part in options.only


def row(name: str, unit: str, values: list[float], limit: float | None,
        others: dict[str, float] | None = None) -> Figure:
    return Figure(name, unit, statistics.median(values), peers=others or {},
                  target=f"{limit:g} {unit}" if limit else "", limit=limit,
                  notes=[f"median of {len(values)}, from {min(values):.3g} to {max(values):.3g}"])


def measure_peers(directory: Path, runs: int) -> Peers:
    """Their times until clients have moved, and until a replacement runs."""
    moved: dict[str, float] = {}
    replaced: dict[str, float] = {}
    if shutil.which("consul"):
        moved["consul"] = statistics.median(peers.consul(directory, runs))
    if shutil.which("nomad"):
        losses = peers.nomad(directory, runs)
        moved["nomad"] = statistics.median(one[0] for one in losses)
        replaced["nomad"] = statistics.median(one[1] for one in losses)
    return moved, replaced


def on_test_hosts(options: Options, directory: Path, runs: int) -> Iterator[Figure]:
    cluster = Cluster(options.build, directory)
    with cluster.running():
        failures.prepare(cluster, runs)
        master = cluster.start_master()
        if wants(options, "loss"):
            with concurrent.futures.ThreadPoolExecutor() as pool:  # all of them mostly wait
                others = pool.submit(measure_peers, directory, runs) if wants(options, "peers") else None
                losses = [failures.power_loss(cluster, master) for _ in range(runs)]
                moved, restarted = others.result() if others else ({}, {})
            withdrawn, replaced = [one[0] for one in losses], [one[1] for one in losses]
            yield row("power loss until other hosts' clients have the new list", "s", withdrawn, 3.2, moved)
            yield row("power loss until a replacement is published, less its start", "s", replaced, AFTER + 1,
                      restarted)
        if wants(options, "hang"):
            failures.prepare_hang(cluster)
            hangs = [failures.hang(cluster, master) for _ in range(runs)]
            yield row("hung host until other hosts' clients have the new list", "s", [one[0] for one in hangs], 10)
            yield row("hung host until a replacement is published", "s", [one[1] for one in hangs], 20)
        if wants(options, "crash"):
            yield row("crash until a subscriber on another host knows", "ms",
                      [failures.crash(cluster, index) * 1000 for index in range(runs)], 20)
        if wants(options, "leader"):
            changes = []
            for _ in range(runs):
                seconds, master = failures.leader_change(cluster, master)
                changes.append(seconds)
            yield row("leader killed until another leads", "s", changes, 4)
        if wants(options, "page"):
            token = cluster.run("token", "add", "bench", "--role", "operate").strip()
            page.deploy_services(cluster.inventory, "host1", cluster.run)
            yield from page.crash_to_page(master.url, token, runs) + page.asset_size(master.url)
            yield from page.log_memory(master.url, token)
        if wants(options, "verdicts"):
            window = 20 if options.quick else 600
            down, unreachable = failures.false_verdicts(cluster, master, window)
            yield Figure(f"false verdicts in {window} s with 5% packet loss and busy CPUs", "hosts", down, target="0",
                         limit=0, notes=[f"{unreachable} alerts of an unreachable host, which move nothing"])


def beside_consul(options: Options, directory: Path, runs: int) -> Iterator[Figure]:
    cluster = Cluster(options.build, directory)
    with cluster.running():
        delays, memory = agent.own(cluster, runs)
    peer = agent.consul(directory, runs) if wants(options, "peers") and shutil.which("consul") else None
    yield row("agent: a change until the answer to a blocking query", "ms", delays, 50,
              {"consul": statistics.median(peer[0])} if peer else None)
    yield row("agent: resident memory with 100 watched services", "MB", [memory], 20,
              {"consul": peer[1]} if peer else None)


@contextlib.contextmanager
def simulated_master(build: str, *sizes: int) -> Iterator[tuple[Any, Callable[[str], Any]]]:
    """Yields its greeting, and a function that sends it a command."""
    with subprocess.Popen([Path(build, "bench/serve/simulated_master"), *map(str, sizes)], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        def answer() -> Any:
            assert process.stdout
            return json.loads(process.stdout.readline())

        def ask(command: str) -> Any:
            print(command, file=process.stdin, flush=True)
            return answer()

        yield answer(), ask


def on_simulated_hosts(options: Options, fleet: Fleet, runs: int) -> Iterator[Figure]:
    hosts, per_service, lost = fleet
    has_targets = fleet == USUAL_FLEET
    idle, losses = [], []
    for run in range(runs):
        with simulated_master(options.build, hosts, per_service) as (greeting, ask):
            ask("idle 5")  # the witnesses qualify; without one, a verdict takes three times as long
            if run == 0:
                idle.append(ask("idle 30"))  # includes one full read of the registry
                if has_targets and wants(options, "page"):
                    yield from page.overview_usable(greeting["url"], greeting["token"], runs)
            losses.append(ask(f"lose {lost}"))
    size = f"{hosts:,} simulated hosts, services of {per_service:,}"
    for name, unit, results, key, limit in [
            ("idle CPU", "%", idle, "cpu_percent", 5), ("idle memory", "MB", idle, "memory_mb", 200),
            (f"{lost} lost, until withdrawn", "s", losses, "withdrawn", None),
            (f"{lost} lost, until all replacements are published", "s", losses, "seconds", losses[0]["after"] + 10),
            (f"{lost} lost, sent to hosts", "MB", losses, "pushed_mb", None)]:
        yield row(f"{size}: {name}", unit, [one[key] for one in results], limit if has_targets else None)


def seconds_for_hosts(greeting: Any) -> float:
    """The list of hosts includes whether any one of them can be lost."""
    request = urllib.request.Request(f"{greeting['url']}/api/v1/hosts?limit=1",
                                     headers={"Authorization": f"Bearer {greeting['token']}"})
    began = time.monotonic()
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
        assert json.load(response)["host_loss"]
    return time.monotonic() - began


def loss_while_asked(greeting: Any, ask: Callable[[str], Any], lost: int) -> Any:
    """Asks for the capacity every second meanwhile."""
    done = threading.Event()

    def keep_asking() -> None:
        while not done.wait(1):
            seconds_for_hosts(greeting)

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        asking = pool.submit(keep_asking)
        try:
            loss = ask(f"lose {lost}")
        finally:
            done.set()
        asking.result()
    return loss


def capacity(options: Options, runs: int) -> Iterator[Figure]:
    """With 99% reserved, no host has room, so the loss of each one is played through."""
    hosts, per_service, lost = SCALE_FLEETS[0]
    for reserved in 50, 99:
        answers, quiet, asked = [], [], []
        for _ in range(runs):
            with simulated_master(options.build, hosts, per_service, reserved) as (_greeting, ask):
                ask("idle 5")
                quiet.append(ask(f"lose {lost}")["seconds"])
            with simulated_master(options.build, hosts, per_service, reserved) as (greeting, ask):
                ask("idle 5")
                answers.append(seconds_for_hosts(greeting))
                asked.append(loss_while_asked(greeting, ask, lost)["seconds"])
        size = f"{hosts} simulated hosts, {reserved}% reserved"
        yield row(f"{size}: can any one host be lost?", "s", answers, 1)
        yield row(f"{size}: {lost} lost and replaced while that is asked", "s", asked, None,
                  {"not asked": statistics.median(quiet)})


def run(options: Options) -> list[Figure]:
    runs = 2 if options.quick else 10
    measured: list[Figure] = []
    if any(wants(options, part) for part in ("loss", "hang", "crash", "leader", "page", "verdicts")):
        with tempfile.TemporaryDirectory(prefix="clusterctl-bench-") as directory:
            measured += on_test_hosts(options, Path(directory), runs)
    if wants(options, "agent"):
        with tempfile.TemporaryDirectory(prefix="clusterctl-bench-") as directory:
            measured += beside_consul(options, Path(directory), runs)
    fleets = {USUAL_FLEET: runs} if wants(options, "simulated") else {}
    if "scale" in options.only:
        fleets |= dict.fromkeys(SCALE_FLEETS, 1 if options.quick else 3)
    has_capacity = "scale" in options.only or "capacity" in options.only
    if fleets or has_capacity:
        subprocess.run(["cmake", "--build", options.build, "--target", "simulated_master"], check=True,
                       stdout=subprocess.DEVNULL)
    for fleet, count in fleets.items():
        measured += on_simulated_hosts(options, fleet, count)
    if has_capacity:
        measured += capacity(options, 1 if options.quick else 3)
    return measured
