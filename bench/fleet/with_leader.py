"""Commands for a service on three hosts, in a small and a large fleet with installed masters."""

import collections
import statistics
import subprocess
import time

import figures

from .cluster import Cluster, cluster

PLACE = "{group: all, count: 3}"
LIMIT = 1.2


def await_leader(hosts: Cluster) -> None:
    """Until the status of a service no longer asks every host. It may fail while the masters log in to them."""
    deadline = time.monotonic() + 120
    while True:
        status = subprocess.run(hosts.clusterctl("status", "app"), env=hosts.environment, text=True,
                                capture_output=True)
        if status.returncode == 0 and f"of {len(hosts.hosts)} hosts" not in status.stdout:
            return
        if time.monotonic() > deadline:
            raise TimeoutError("no leader has answered within 2 minutes")
        time.sleep(0.2)


def measure(hosts: Cluster, rounds: int) -> dict[str, float]:
    for version in range(rounds + 1):
        hosts.add_release("app", str(version), place=PLACE)
    hosts.measure(hosts.clusterctl("serve", "--install"))
    await_leader(hosts)
    hosts.measure(hosts.clusterctl("deploy", "app", "0"))
    samples = collections.defaultdict(list)
    for version in range(1, rounds + 1):
        for words in (["deploy", "app", str(version)], ["restart", "app/0"], *[["status", "app"]] * 3):
            samples[words[0]].append(hosts.measure(hosts.clusterctl(*words)).wall)
    return {name: statistics.median(times) for name, times in samples.items()}


def run(options: figures.Options) -> list[figures.Figure]:
    few, many = (8, 12) if options.quick else (10, 100)
    results = {}
    for size in (few, many):
        with cluster(options, size) as hosts:
            results[size] = measure(hosts, 1 if options.quick else 11)
    return [figures.Figure(f"{name} with a leader, {many} hosts against {few}", "s", results[many][name], floor,
                           target=f"{LIMIT} x", limit=LIMIT * floor) for name, floor in results[few].items()]
