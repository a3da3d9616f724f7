"""A large dump on one test host, beside a bare pipe into restic."""

import importlib
import json
import os
import re
import statistics
import sys
import threading
import time
from pathlib import Path
from typing import Any

from figures import Figure, Options

NAME = "backups"
ABOUT = "a dump of 1 GB beside a bare pipe into restic; the memory and the disk space that it takes"
PACKAGES = ["restic"]
MB = 1e6
RESTIC = "RESTIC_PASSWORD=password restic -q -r /opt/bare"
MEASURE = ("du -sb /opt/clusterctl; for pid in $(pgrep -f '^[^ ]*clusterctl-shim'); do "
           "grep Pss_Anon /proc/$pid/smaps_rollup; done")


def usage(cluster: Any) -> tuple[float, float]:
    """The private memory of all processes of the shim, and the size of ROOT, in MB."""
    text = cluster.bed.exec(1, MEASURE, check=False).stdout
    return sum(map(int, re.findall(r"(\d+) kB", text))) * 1024 / MB, int(text.split()[0]) / MB


def time_bare_pipe(cluster: Any) -> float:
    cluster.bed.exec(1, f"rm -rf /opt/bare; {RESTIC} init")
    began = time.monotonic()
    cluster.bed.exec(1, f"cat /opt/rows | {RESTIC} backup --stdin", timeout=900)
    return time.monotonic() - began


def time_backup(cluster: Any, service: str) -> float:
    cluster.bed.exec(1, "rm -rf /opt/vault /opt/dump; echo first >/opt/dump")
    cluster.manifest(service, json.dumps({
        "service": service, "release": "none", "stateful": True, "place": {"hosts": ["host1"]},
        "run": ["sleep", "100000"], "backup": {"schedule": "@yearly", "dump": ["cat", "/opt/dump"], "load": ["cat"]}}))
    cluster.run("deploy", service)
    cluster.bed.exec(1, "ln -sf rows /opt/dump")
    began = time.monotonic()
    cluster.run("data", "backup", service, timeout=900)
    return time.monotonic() - began


def run(options: Options) -> list[Figure]:
    os.environ["BUILD_DIR"] = options.build
    sys.path.append(str(Path(__file__).parents[2] / "tests/e2e/support"))
    with importlib.import_module("harness").Cluster(1, fast=False) as cluster:
        cluster.append("cluster.yaml", "backups: {repository: /opt/vault, env: {RESTIC_PASSWORD: password}}\n")
        cluster.bed.exec(1, "head -c 500000000 /dev/urandom | basenc --base16 -w0 >/opt/rows; sync", timeout=900)
        cluster.run("bootstrap")
        samples, done = [usage(cluster)], threading.Event()

        def sample() -> None:
            while not done.wait(2):
                samples.append(usage(cluster))

        sampler = threading.Thread(target=sample)
        sampler.start()
        try:
            times = [(time_backup(cluster, f"db{i}"), time_bare_pipe(cluster))
                     for i in range(1 if options.quick else 3)]
        finally:
            done.set()
            sampler.join()
    ours, bare = (statistics.median(column) for column in zip(*times))
    memory, disk = (max(column) - column[0] for column in zip(*samples))
    return [Figure("a dump of 1 GB", "s", ours, bare, target="1.2 x a bare pipe", limit=1.2 * bare),
            Figure("more memory in the shim", "MB", memory, target="at most 2 MB", limit=2),
            Figure("more space below ROOT", "MB", disk, target="at most 10 MB", limit=10)]
