"""Pushes of large releases."""

import os
import subprocess
from pathlib import Path

import figures

from . import peers
from .cluster import MB, Cluster, median
from .services import against

PACKAGE, PROGRAM = "mariadb-server-core", "usr/sbin/mariadbd"


def two_builds(directory: Path) -> list[Path]:
    """An older and a newer build of one program; fewer if apt does not offer two."""
    if given := os.environ.get("BENCH_BUILDS"):
        return [Path(path) for path in given.split(",")]
    offered = subprocess.check_output(["apt-cache", "madison", PACKAGE], text=True).splitlines()
    newest_first = list(dict.fromkeys(line.split("|")[1].strip() for line in offered))
    builds = []
    for index, version in enumerate(reversed(newest_first[:2])):
        place = directory / f"build{index}"
        place.mkdir()
        subprocess.run(["apt-get", "download", f"{PACKAGE}={version}"], cwd=place, check=True, capture_output=True)
        subprocess.run(["dpkg-deb", "-x", next(place.glob("*.deb")), place], check=True)
        builds.append(place / PROGRAM)
    return builds


def random_file(directory: Path, megabytes: int) -> Path:
    path = directory / "payload"
    with path.open("wb") as file:
        for _ in range(megabytes):
            file.write(os.urandom(int(MB)))
    return path


def patch(hosts: Cluster, _quick: bool) -> list[figures.Figure]:
    builds = two_builds(hosts.directory)
    if len(builds) != 2:
        print(f"skipped: apt does not offer two versions of {PACKAGE}; set BENCH_BUILDS=OLD,NEW")
        return []
    old, new = (hosts.add_release("db", str(index), build) for index, build in enumerate(builds))
    hosts.measure(hosts.clusterctl("release", "push", "db", "0"))
    peers.rsync(hosts, old, "db")
    push = hosts.clusterctl("release", "push", "db", "1")
    with hosts.throttled("20mbit"):
        first = hosts.measure(push)
        hosts.testbed("exec", "1", "rm -r /opt/clusterctl/services/db/1")
        cached = hosts.measure(push)
        rsync = peers.rsync(hosts, new, "db", "-z")
    times = {"rsync -z": rsync.wall} if rsync else {}
    return [
        figures.Figure("next build at 20 Mbit/s, bytes", "MB", first.bytes / MB, None,
                       {"rsync -z": rsync.bytes / MB} if rsync else {}, "half of rsync -z",
                       rsync.bytes / MB / 2 if rsync else None),
        figures.Figure("next build at 20 Mbit/s, computing the patch", "s", first.wall, None, times,
                       notes=[f"client: {first.cpu:.2f} s of CPU, {first.memory / MB:.0f} MB of memory"]),
        figures.Figure("next build at 20 Mbit/s, cached patch", "s", cached.wall, None, times, "rsync -z",
                       rsync.wall if rsync else None)]


def packs(hosts: Cluster, _quick: bool) -> list[figures.Figure]:
    """The cost of a patch on a fast link, of a chain to its hosts, and of the shim's upload."""
    shim = hosts.program.with_name("clusterctl-shim").stat().st_size
    rows = [against("bootstrap, bytes for each host", hosts.bootstrap.bytes / len(hosts.hosts) / MB, shim / MB, 0.5,
                    "the shim", "MB"), chain_memory(hosts)]
    if len(builds := two_builds(hosts.directory)) != 2:
        print(f"skipped: apt does not offer two versions of {PACKAGE}; set BENCH_BUILDS=OLD,NEW")
        return rows
    costs = {}
    for service, limit in ("fast", ()), ("slow", ("--bwlimit", "10M")):
        for index, build in enumerate(builds):
            version = f"{service}{index}"  # hosts would share a release that both services have
            hosts.add_release(service, version, build)
            costs[service] = hosts.measure(hosts.clusterctl(*limit, "release", "push", service, version))
    patch_row = against("the client's CPU for a patch on a fast link", costs["fast"].cpu, costs["slow"].cpu, 0.25,
                        "a slow link")
    patch_row.notes = [f"{costs['fast'].bytes / MB:.1f} MB against {costs['slow'].bytes / MB:.1f} MB"]
    return [*rows, patch_row]


def chain_memory(hosts: Cluster) -> figures.Figure:
    hosts.add_release("wide", "1", random_file(hosts.directory, 100))
    peak = 0
    with subprocess.Popen(hosts.clusterctl("-q", "--bwlimit", "20M", "release", "push", "wide", "1"),
                          env=hosts.environment, stdout=subprocess.DEVNULL) as push:
        while push.poll() is None:
            sizes = hosts.testbed("exec", "2", "ps -e -o rss=,args= | awk '$3 == \"chain\" {print $1}'")
            peak = max([peak, *map(int, sizes.split())])
    if push.returncode != 0 or peak == 0:
        raise RuntimeError(f"the push exited {push.returncode}, and its chain took {peak} KiB")
    return figures.Figure("a host's memory for a chain of 100 MB", "MB", peak * 1024 / MB, target="16 MB", limit=16)


def bulk(hosts: Cluster, quick: bool) -> list[figures.Figure]:
    megabytes = 4 if quick else 48
    ours, theirs = [], []
    for turn in range(1 if quick else 3):
        source = hosts.add_release(f"bulk{turn}", "1", random_file(hosts.directory, megabytes))
        ours.append(hosts.measure(hosts.clusterctl("release", "push", f"bulk{turn}", "1")))
        if cost := peers.rsync(hosts, source, f"bulk{turn}"):
            theirs.append(cost)
    rsync = median(theirs).wall if theirs else None
    return [figures.Figure(f"{megabytes} MB to {len(hosts.hosts)} hosts", "s", median(ours).wall, None,
                           {"rsync": rsync} if rsync else {}, "0.9 x rsync", 0.9 * rsync if rsync else None)]


def memory(hosts: Cluster, quick: bool) -> list[figures.Figure]:
    """All hosts share one disk, so the large push is interrupted once every queue has been full for a while.

    By then it has reached only the first hosts. A smaller push to all of them shows what their connections retain.
    """
    megabytes = 20 if quick else 500
    hosts.add_release("large", "1", random_file(hosts.directory, megabytes))
    cost = hosts.measure(hosts.clusterctl("release", "push", "large", "1"), interrupt_after=8 * MB * len(hosts.hosts))
    hosts.add_release("small", "1", random_file(hosts.directory, 8))
    whole = hosts.measure(hosts.clusterctl("release", "push", "small", "1"))
    return [figures.Figure(f"client memory, {size} MB to {len(hosts.hosts)} hosts", "MB", one.memory / MB,
                           target="128 MB", limit=128, notes=[f"{ending} after {one.bytes / MB:.0f} MB"])
            for size, one, ending in [(megabytes, cost, "interrupted"), (8, whole, "complete")]]
