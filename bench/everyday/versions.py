"""Successive versions of an image, with one process and with three."""

import contextlib
import json
import statistics
from typing import NamedTuple

from figures import Figure

from .application import Application
from .site import Site


class Series(NamedTuple):
    cpu: float  # the median of the deploys after the first
    inodes: float  # of all versions


def deploy_series(processes: int, count: int, quick: bool) -> Series:
    with contextlib.ExitStack() as stack:
        site = Site(stack)
        app = Application(site.home, quick)
        server = {"ports": {"main": {"inside": 80}}, "health": {"ready": {"http": "main:/"}, "start_timeout": "5m"}}
        site.cluster.manifest("app", json.dumps({
            "service": "app", "place": {"hosts": ["host1"]}, "upgrade": {"observe": "0s"}, "image": True, "init": True,
            "user": "65534", "processes": {f"p{number}": server for number in range(processes)}}))

        def deploy(version: str) -> None:
            site.cluster.run("deploy", "app", version, "--image", site.tag(version), timeout=1800)

        costs = []
        for _ in range(count):
            version = app.edit()
            site.publish(app.image(), version)
            costs.append(site.measure(deploy, version))
    return Series(statistics.median(cost.cpu for cost in costs[1:]), sum(cost.host_inodes for cost in costs))


def compare(quick: bool) -> list[Figure]:
    one = deploy_series(1, 2 if quick else 6, quick)
    three = deploy_series(3, 10, quick)
    return [Figure("next version: CPU", "s", one.cpu),
            Figure("next version of three processes: CPU", "s", three.cpu, one.cpu,
                   target="1.2 x one process", limit=1.2 * one.cpu),
            Figure("ten versions of three processes", "inodes", three.inodes)]
