"""Long logs and a large input, beside the same bytes through ssh."""

import importlib
import json
import os
import statistics
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from figures import Figure

from .site import MB, TIMEOUT, Site, number_after

LINE = 200  # bytes


class Usage(NamedTuple):
    cpu: float  # of the client, the host and the master
    memory: float  # the client's peak, in MB


def usage_of(site: Site, command: Sequence[str], given: str | Path = os.devnull, **variables: str) -> Usage:
    """Its output is in the file `output` afterwards."""
    before = site.cpu_seconds()
    with open(given, "rb") as source, open(site.home / "output", "wb") as output:
        subprocess.run(["time", "-f", "%M", "-o", site.home / "peak", *command], stdin=source, stdout=output,
                       env={**site.cluster.environment(), **variables}, cwd=site.home / "elsewhere", check=True,
                       timeout=TIMEOUT)
    return Usage(site.cpu_seconds() - before, int((site.home / "peak").read_text()) * 1024 / MB)


def medians(usages: Sequence[Usage]) -> Usage:
    return Usage(*(statistics.median(column) for column in zip(*usages)))


def deploy(site: Site, script: str) -> None:
    (site.home / "elsewhere").mkdir()
    site.cluster.manifest("app", json.dumps({
        "service": "app", "release": "none", "place": {"hosts": ["host1"]}, "logs": {"max_size": "1G"},
        "run": ["sh", "-c", script]}))
    site.cluster.run("deploy", "app")


def logs(site: Site, quick: bool) -> list[Figure]:
    cluster, size, rounds = site.cluster, 20 if quick else 200, 1 if quick else 3
    lines = int(size * MB / LINE)

    def read(command: Sequence[str], **variables: str) -> Usage:
        usage = usage_of(site, command, **variables)
        if (found := (site.home / "output").read_bytes().count(b"\n")) < lines:
            raise RuntimeError(f"{command} printed {found} of {lines} lines")
        return usage

    deploy(site, f"seq -f %0{LINE - 30}.0f {lines}; exec sleep 1d")
    cluster.wait_for(lambda: f"0{lines}\n" in cluster.run("logs", "app", "-n", "1").stdout, TIMEOUT)
    since, cat = ("logs", "app", "--since", "1h"), "cat /opt/clusterctl/services/app/instances/0/log/*"
    ours, ssh = map(medians, zip(*((read(cluster.command(*since)), read(site.bed.ssh_command(1, cat, user="root")))
                                   for _ in range(rounds))))
    idle = usage_of(site, cluster.command("logs", "app", "-n", "1"))
    token = cluster.run("token", "add", "reader").stdout.strip()
    with importlib.import_module("serve_harness").Master(cluster) as site.master:
        cluster.wait_for(lambda: site.master.get("overview")["hosts"]["up"] == 1)
        status = Path(f"/proc/{site.master.process.pid}/status")
        before = number_after("VmHWM:", status)
        remote = medians([read([cluster.command()[0], *since], CLUSTERCTL_SERVER=site.master.url,
                               CLUSTERCTL_TOKEN=token) for _ in range(rounds)])
        growth = (number_after("VmHWM:", status) - before) * 1024 / MB
    name = f"logs --since, {size} MB"
    return [*(Figure(f"{name}{way}: CPU", "s", usage.cpu, ssh.cpu, target="2 x ssh cat", limit=2 * ssh.cpu)
              for way, usage in (("", ours), (", token", remote))),
            *(Figure(f"{name}{whose} more memory", "MB", more, target="under 40 MB", limit=40)
              for whose, more in ((": the client's", ours.memory - idle.memory),
                                  (", token: the client's", remote.memory - idle.memory),
                                  (", token: the master's", growth)))]


def stdin(site: Site, quick: bool) -> list[Figure]:
    size, dump = 20 if quick else 200, site.home / "dump"

    def load(command: Sequence[str]) -> Usage:
        usage = usage_of(site, command, dump)
        if int((site.home / "output").read_text()) != size * MB:
            raise RuntimeError(f"{command} did not get all of its input")
        return usage

    dump.write_bytes(os.urandom(int(size * MB)))
    deploy(site, "exec sleep 1d")
    ours, ssh = map(medians, zip(*((load(site.cluster.command("run", "app", "--stdin", "--", "wc", "-c")),
                                    load(site.bed.ssh_command(1, "wc -c"))) for _ in range(1 if quick else 5))))
    return [Figure(f"run --stdin, {size} MB: CPU", "s", ours.cpu, ssh.cpu, target="1.5 x ssh", limit=1.5 * ssh.cpu)]
