"""The end of an outage: a rollback while all instances crash, beside that of one instance."""

import json
import subprocess
import time
from pathlib import Path

from figures import Figure, Options

from .cluster import Cluster, cluster
from .services import SERVER, Services, against

# Version 1 is slow to start, and instance 0 of the service `hanging` hangs during the outage.
GOOD = SERVER.replace("sleep", 'sleep 86400 if -e "/run/outage" && $ENV{CLUSTERCTL_INSTANCE} eq "hanging/0";\nsleep')
BAD = """#!/usr/bin/perl
use IO::Socket::INET;
my $server = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 99, ReuseAddr => 1) or die;
select undef, undef, undef, 0.5 until -e "/run/outage";
exit 1;
"""


def deploy_both_versions(fleet: Services, service: str, count: int) -> None:
    fleet.set_count(service, count)
    with open(fleet.hosts.directory / f"inventory/services/{service}.yaml", "a") as manifest:
        manifest.write("upgrade: {batch: 100%, observe: 0s}\n")
    for version, program in ("1", GOOD), ("2", BAD):
        fleet.add_release(service, program, version)
        fleet.hosts.output("deploy", service, version)


def await_crashes(hosts: Cluster) -> None:
    deadline = time.monotonic() + 60
    while any(one["state"] != "backoff"
              for one in json.loads(hosts.output("-o", "json", "status", check=False))["instances"]):
        if time.monotonic() > deadline:
            raise RuntimeError("some instances do not crash")
        time.sleep(0.5)


def seconds_until_serving(hosts: Cluster, service: str, count: int) -> float:
    """From the start of `rollback` until host1 lists `count` ready endpoints of version 1."""
    registry = Path(hosts.testbed("root", "1").strip(), "opt/clusterctl/registry/registry.json")
    began = time.monotonic()
    with subprocess.Popen(hosts.clusterctl("rollback", service), env=hosts.environment, stdin=subprocess.DEVNULL,
                          stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL):
        while time.monotonic() < began + 120:
            endpoints = json.loads(registry.read_text())["services"][service]["endpoints"]
            if sum(one["state"] == "ready" and one["version"] == "1" for one in endpoints) >= count:
                return time.monotonic() - began
            time.sleep(0.02)
    raise RuntimeError(f"fewer than {count} instances of {service} serve")


def run(options: Options) -> list[Figure]:
    size = 2 if options.quick else 6
    with cluster(options, size) as hosts:
        fleet = Services(hosts, 0)
        fleet.set_level(1)
        for service, count in ("one", 1), ("many", 2 * size), ("hanging", 2 * size):
            deploy_both_versions(fleet, service, count)
        for number in range(1, size + 1):
            hosts.testbed("exec", str(number), "touch /run/outage")
        await_crashes(hosts)
        floor = seconds_until_serving(hosts, "one", 1)
        return [against(name, seconds_until_serving(hosts, service, count), floor, 1.5, "one instance")
                for name, service, count in ((f"rollback of {2 * size} crashing instances", "many", 2 * size),
                                             ("the same, while one start hangs", "hanging", 2 * size - 1))]
