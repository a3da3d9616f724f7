"""One release of 200 MB as ten processes and as one, on three test hosts with installed masters."""

import importlib
import json
import os
import statistics
import sys
import time
from datetime import datetime
from pathlib import Path
from typing import Any

from figures import Figure, Options

NAME = "application"
ABOUT = "a release of 200 MB as ten processes beside one: disk space, bytes sent, and the time until it is installed"
PACKAGES: list[str] = []
MB = 1e6
HOSTS = (1, 2, 3)
PROGRAMS = 10


def traffic(cluster: Any) -> float:
    """All bytes that the hosts have received: the upload, the leader's fetches and its copies."""
    return sum(int(cluster.bed.exec(host, "cat /sys/class/net/eth0/statistics/rx_bytes").stdout) for host in HOSTS) / MB


def disk_space(cluster: Any, name: str) -> float:
    """Hard links count once."""
    command = f"du -csB1 /opt/clusterctl/services/{name}-* | tail -1"
    return sum(int(cluster.bed.exec(host, command).stdout.split()[0]) for host in HOSTS) / MB


def deploy(cluster: Any, name: str, processes: int, size: int) -> tuple[float, float, float]:
    """Disk space, traffic, and the seconds until the last host has installed the release for the last process."""
    cluster.manifest(name, json.dumps({
        "service": name, "place": {"group": "all", "per_host": 1}, "user": "auto", "run": ["sleep", "1d"],
        "upgrade": {"observe": "0s", "batch": "100%"}, "processes": {f"p{i}": {} for i in range(processes)}}))
    cluster.release(name, "1", {f"bin/program{i}": os.urandom(size // PROGRAMS) for i in range(PROGRAMS)})
    before, began = traffic(cluster), time.time()
    cluster.run("deploy", name, "1", timeout=900)
    sent = traffic(cluster) - before
    installed = max(datetime.fromisoformat(one["at"]).timestamp() for one in cluster.events()
                    if one["kind"] == "install" and one["service"].startswith(name + "-"))
    return disk_space(cluster, name), sent, installed - began


def run(options: Options) -> list[Figure]:
    os.environ["BUILD_DIR"] = options.build
    sys.path.append(str(Path(__file__).parents[2] / "tests/e2e/support"))
    size = int((20 if options.quick else 200) * MB)
    with importlib.import_module("harness").Cluster(len(HOSTS), fast=False) as cluster:
        cluster.run("serve", "--install", timeout=900)
        rounds = [(deploy(cluster, f"one{i}", 1, size), deploy(cluster, f"ten{i}", 10, size))
                  for i in range(1 if options.quick else 3)]
    one, ten = ([statistics.median(column) for column in zip(*runs)] for runs in zip(*rounds))
    return [Figure(f"ten processes, {name}", unit, ten[i], one[i], target=f"{factor} x one process",
                   limit=factor * one[i])
            for i, (name, unit, factor) in enumerate(
                [("disk space", "MB", 1.1), ("bytes sent", "MB", 1.1), ("until installed", "s", 1.5)])]
