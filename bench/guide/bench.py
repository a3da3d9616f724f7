"""The everyday commands for the guide's application at a distance."""

import collections
import concurrent.futures
import contextlib
import http.client
import importlib
import json
import os
import statistics
import sys
import threading
import time
from pathlib import Path
from typing import Any

from figures import Figure, Options

NAME = "guide"
ABOUT = "deploy, rollback and run for the guide's application, 80 ms away"
PACKAGES = ["buildah", "skopeo", "haproxy", "runc", "nftables", "nodejs", "netcat-openbsd", "time"]

ROUND_TRIP = 0.08
COMMANDS = {"deploy": ["deploy", "--timings", "-o", "json"],
            "unchanged deploy": ["deploy", "--timings", "-o", "json"],
            "rollback": ["rollback", "shop"],
            "run": ["run", "shop", "--", "node", "--version"]}

Sample = dict[tuple[str, str], float]  # by name and unit


def longest_wait(app: Any, finished: threading.Event) -> float:
    """Of a visitor who opens a new connection ten times a second."""
    longest = 0.0
    while not finished.wait(0.1):
        began = time.monotonic()
        with contextlib.closing(http.client.HTTPConnection(app.address, timeout=60)) as connection:
            connection.request("GET", "/", headers={"Host": app.domain})
            if (status := connection.getresponse().status) != 200:
                raise RuntimeError(f"a visitor got the status {status}")
        longest = max(longest, time.monotonic() - began)
    return longest


def time_command(app: Any, name: str) -> Sample:
    usage, finished = Path(app.cluster.directory, "usage"), threading.Event()
    app.repo.prefix = ["time", "--format=%e %M", f"--output={usage}"]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        visitor = pool.submit(longest_wait, app, finished)
        try:
            output = app.repo.run(*COMMANDS[name]).stdout
        finally:
            finished.set()
    seconds, kilobytes = map(float, usage.read_text().split())
    phases = json.loads(output)["timings"] if "--timings" in COMMANDS[name] else []
    return {(name, "s"): seconds, (f"{name}: memory", "MB"): kilobytes / 1000,
            (f"{name}: longest wait of a visitor", "s"): visitor.result(),
            **{(f"{name}, phase {one['step']}", "s"): one["ms"] / 1000 for one in phases}}


def time_commands(app: Any) -> Sample:
    app.repo.commit({"text": str(time.time())})
    app.repo.run("release", "build", "shop")
    return {key: value for name in COMMANDS for key, value in time_command(app, name).items()}


def count_round_trips(app: Any) -> Sample:
    """Here `deploy` builds, so that its checks before the build count."""
    app.repo.commit({"text": str(time.time())})
    sample: Sample = {}
    for name, words in COMMANDS.items():
        before = app.line.round_trips, app.line.connections
        app.repo.run(*words)
        sample[name, "round trips"] = app.line.round_trips - before[0]
        sample[name, "logins"] = app.line.connections - before[1]
    return sample


def remove_fixed_waits(app: Any) -> None:
    """A command polls while it waits, and those round trips delay nothing."""
    app.repo.edit("services/shop.yaml", "upgrade: .*", "upgrade: {observe: 0s}\nstop: {signal: KILL}")
    app.repo.commit()
    app.repo.run("deploy")


def run(options: Options) -> list[Figure]:
    os.environ["BUILD_DIR"] = options.build
    sys.path.append(str(Path(__file__).parents[2] / "tests/e2e/support"))
    create = importlib.import_module("distant_application").DistantApplication
    results: dict[tuple[str, str], list[float]] = collections.defaultdict(list)
    with contextlib.ExitStack() as stack:
        app = create(stack)
        app.install()
        app.line.round_trip = ROUND_TRIP
        for part, measure in ("times", time_commands), ("trips", count_round_trips):
            if not options.wants(part):
                continue
            if part == "trips":
                remove_fixed_waits(app)
            for _ in range(1 if options.quick else 3):
                for key, value in measure(app).items():
                    results[key].append(value)
    return [Figure(*key, statistics.median(values)) for key, values in results.items()]
