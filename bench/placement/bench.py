"""The CPU time of planning a `rebalance` of 500 hosts. The floor is that of a tenth."""

import statistics
import subprocess
from pathlib import Path

from figures import Figure, Options

NAME = "placement"
ABOUT = "planning a rebalance of 500 hosts and 5,000 instances, against a tenth of that"
PACKAGES: list[str] = []


def run(options: Options) -> list[Figure]:
    subprocess.run(["cmake", "--build", options.build, "--target", "rebalance_plan"], check=True,
                   stdout=subprocess.DEVNULL)
    output = subprocess.check_output([Path(options.build, "bench/placement/rebalance_plan")], text=True)
    rounds = [line.split() for line in output.splitlines()]
    tenth, _, whole, moves = (statistics.median(map(float, column)) for column in zip(*rounds))
    return [Figure("planning a rebalance of 500 hosts", "ms", 1000 * whole, floor=1000 * tenth,
                   target="≤ 2 s, and ≤ 12 × floor", limit=1000 * min(2, 12 * tenth), notes=[f"{moves:.0f} moves"])]
