"""The bytes that the leader sends to each further host, beside those of the first upload."""

import os
import subprocess
from pathlib import Path

from figures import Figure, Options

from .cluster import MB, Cluster, cluster
from .services import against
from .transfers import random_file


def received(hosts: Cluster, numbers: range) -> float:
    """The mean of these hosts, in MB."""
    counter = "cat /sys/class/net/eth0/statistics/rx_bytes"
    return sum(int(hosts.testbed("exec", str(number), counter)) for number in numbers) / len(numbers) / MB


def push(hosts: Cluster, version: str, payload: Path, name: str) -> Figure:
    # The first three hosts have the masters, whose heartbeats and fetch are no copies.
    further = range(4, len(hosts.hosts) + 1)
    hosts.add_release("large", version, payload)
    before, first = received(hosts, further), hosts.link_bytes()
    done = subprocess.run(hosts.clusterctl("-v", "release", "push", "large", version), env=hosts.environment,
                          capture_output=True, text=True, check=True)
    if done.stderr.count("copied by the leader") != len(hosts.hosts) - 1:
        raise RuntimeError(f"the leader did not copy it to every further host:\n{done.stderr}")
    return against(f"each further host, {name}", received(hosts, further) - before, (hosts.link_bytes() - first) / MB,
                   1.1, "the first upload", "MB")


def run(options: Options) -> list[Figure]:
    megabytes = 4 if options.quick else 40
    with cluster(options, 4 if options.quick else 6) as hosts:
        with (hosts.directory / "inventory/cluster.yaml").open("a") as settings:
            settings.write("transfers: direct\n")
        hosts.output("serve", "--install")
        payload = random_file(hosts.directory, megabytes)
        rows = [push(hosts, "1", payload, f"a first version of {megabytes} MB")]
        with payload.open("r+b") as file:
            file.seek(int(megabytes * MB / 2))
            file.write(os.urandom(400_000))
        return [*rows, push(hosts, "2", payload, "0.4 MB changed")]
