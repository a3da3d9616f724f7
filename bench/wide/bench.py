"""Every command, on a usual cluster and on one ten times larger."""

import contextlib
import functools
import os
import random
import sys
from collections.abc import Callable
from pathlib import Path

import figures
from figures import Figure, Options

from .entries import ENTRIES, ROUTES
from .site import CommandFailed, Cost, Site

NAME = "wide"
ABOUT = "every command, the API's costliest routes and the naming socket, at ten times the input"
PACKAGES: list[str] = []
SCALE = 10
MOST_GROWTH = 12
# Less is noise.
LEAST_CPU = 0.005  # in seconds
LEAST_BYTES = 1000
LISTINGS = ["history", "data list", "release list --cluster", "release prune --dry-run", "lock show"]

Costs = dict[str, Cost | CommandFailed]


def measure_all(options: Options, seed: int, scale: int) -> Costs:
    costs: Costs = {}

    def measure(name: str, work: Callable[[], Cost]) -> None:
        try:
            costs[name] = work()
        except CommandFailed as failure:
            costs[name] = failure

    with contextlib.ExitStack() as stack:
        site = Site(stack, seed, range(3, 6) if options.quick else range(20, 31), scale)
        print(f"  seed {seed}: {site.services} services, {site.files} files", flush=True)
        entries = [entry for entry in ENTRIES if options.wants(entry.row)]
        for entry in entries:
            measure(entry.line, functools.partial(site.run, entry))
        if options.wants("naming"):
            measure("naming socket", site.resolve_on_host)
        site.start_master()
        for entry in (entry for entry in entries if entry.by_token):
            measure(f"{entry.line}, with a token", functools.partial(site.run, entry))
        for route in ROUTES if options.wants("routes") else []:
            measure(f"GET {route}", functools.partial(site.get, route))
    return costs


def growth(usual: Cost, large: Cost) -> float:
    return max(large.cpu / max(usual.cpu, LEAST_CPU), large.carried / max(usual.carried, LEAST_BYTES))


def print_costs(pairs: dict[str, tuple[Cost, Cost]]) -> None:
    rows = [["usual → larger", "growth", "CPU ms", "memory MB", "kB", "round trips"]]
    for name, pair in pairs.items():
        usual, large = ((1000 * cost.cpu, cost.memory, cost.carried / 1000, cost.round_trips) for cost in pair)
        rows.append([name, figures.number(growth(*pair)),
                     *(f"{one:,.0f} → {other:,.0f}" for one, other in zip(usual, large))])
    figures.print_table(rows)


def run(options: Options) -> list[Figure]:
    os.environ["BUILD_DIR"] = options.build
    sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests/e2e/support"))
    seed = random.randrange(10**6) if options.seed is None else options.seed
    usual, large = measure_all(options, seed, 1), measure_all(options, seed, SCALE)
    measured, pairs = [], {}
    for name, one in usual.items():
        other = large[name]
        if isinstance(one, Cost) and isinstance(other, Cost):
            pairs[name] = one, other
        else:
            measured.append(Figure(name, "x", None, notes=[str(other if isinstance(one, Cost) else one)]))
    pairs = dict(sorted(pairs.items(), key=lambda item: -growth(*item[1])))
    print_costs(pairs)
    measured += [Figure(f"{name}: CPU time or bytes", "x", growth(*pair), target="grows with its input",
                        limit=MOST_GROWTH) for name, pair in list(pairs.items())[:10]]
    measured += [Figure(f"{name}: round trips", "x", pairs[name][1].round_trips / pairs["status"][1].round_trips,
                        target="about those of status", limit=1.5)
                 for name in LISTINGS if {name, "status"} <= pairs.keys()]
    return measured
