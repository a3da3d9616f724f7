"""Two clients write to the same Patroni cluster, through a link and through HAProxy."""

import importlib
import json
import os
import statistics
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

from figures import Figure, Options

NAME = "primary"
ABOUT = "the seconds without writes when PostgreSQL's primary changes, beside HAProxy with Patroni's usual check"
PACKAGES = ["postgresql", "python3-psycopg2", "python3-etcd", "python3-psutil", "python3-prettytable", "python3-click",
            "python3-dateutil", "mmdebstrap"]
WRITERS = ("writer", "proxied")
PROXY_CONFIG = """listen db
  bind 127.0.0.1:5000
  retries 2
  timeout connect 4s
  timeout check 5s
  timeout client 30m
  timeout server 30m
  option httpchk GET /primary
  default-server inter 3s fall 3 rise 2 on-marked-down shutdown-sessions
{{#services.db}}
  server {{host}} {{address}}:{{port.main}} check port {{port.api}}
{{/services.db}}
"""
PROXY_SETTLES_IN = 12  # three of its checks, and one more


class Sample(NamedTuple):
    pause: float
    delay: float  # from the promotion until the client has logged in to the new primary


def await_promotion(cluster: Any, old: int) -> tuple[float, str]:
    end = time.monotonic() + 180
    while time.monotonic() < end:
        for host in {1, 2, 3} - {old}:
            if cluster.passes(host, "/primary"):
                return time.time(), cluster.bed.addr(host)
        time.sleep(0.03)
    raise TimeoutError("no standby was promoted")


def measure(cluster: Any, begin: Callable[[int], Any], end: Callable[[int], Any]) -> list[Sample]:
    """One sample for each writer."""
    old = cluster.await_members()
    time.sleep(PROXY_SETTLES_IN)
    began = time.time() - 1
    with ThreadPoolExecutor() as pool:
        promotion = pool.submit(await_promotion, cluster, old)
        begin(old)
        promoted, address = promotion.result()
    samples = []
    for name in WRITERS:
        cluster.await_write(name)
        times = [at for at, _ in cluster.logged("written", name) if at > began]
        arrived = min(at for at, server in cluster.logged("connected", name) if at > began and server == address)
        samples.append(Sample(max(b - a for a, b in zip(times, times[1:])), max(0.0, arrived - promoted)))
    end(old)
    return samples


def figures_of(event: str, runs: list[list[Sample]]) -> list[Figure]:
    ours, theirs = (Sample(*(statistics.median(one) for one in zip(*column))) for column in zip(*runs))
    pause = Figure(f"{event}: no writes", "s", ours.pause, peers={"HAProxy": theirs.pause},
                   notes=[", ".join(f"{one[0].pause:.1f}" for one in runs)])
    if event == "switchover":
        pause.target, pause.limit = "half of HAProxy's", theirs.pause / 2
    return [pause, Figure(f"{event}: follows after", "s", ours.delay, peers={"HAProxy": theirs.delay},
                          target="within 1 s", limit=1)]


def run(options: Options) -> list[Figure]:
    os.environ["BUILD_DIR"] = options.build
    sys.path.append(str(Path(__file__).parents[2] / "tests/e2e/support"))
    with importlib.import_module("patroni_cluster").PatroniCluster(4, fast=False) as cluster:
        cluster.set_up()
        cluster.template("haproxy.mustache", PROXY_CONFIG)
        cluster.manifest("proxy", json.dumps({
            "service": "proxy", "release": "none", "place": {"hosts": ["host4"]}, "depends_on": ["db"],
            "run": ["/usr/sbin/haproxy", "-f", "{{conf_dir}}/haproxy.cfg"],
            "config": [{"template": "haproxy.mustache", "path": "haproxy.cfg"}]}))
        cluster.run("deploy", "proxy")
        cluster.deploy_writer("writer")
        cluster.deploy_writer("proxied", "127.0.0.1:5000")
        events: dict[str, tuple[Any, Any]] = {
            "switchover": (lambda _: cluster.follow("Change the primary"), lambda _: None),
            "power-loss": (cluster.bed.kill, cluster.bed.boot),
            "partition": (cluster.isolate, cluster.rejoin)}
        figures = []
        for event in filter(options.wants, events):
            figures += figures_of(event, [measure(cluster, *events[event]) for _ in range(1 if options.quick else 3)])
        cluster.await_members()
        return [*figures, Figure("acknowledged rows lost", "rows", len(cluster.lost_rows()), target="none", limit=0)]
