"""The cost of the balancer's choice among 1,000 endpoints. The floor is its cost among 3."""

import statistics
import subprocess
import tempfile
from pathlib import Path

from figures import Figure, Options

NAME = "balancer"
ABOUT = "a choice among 1,000 endpoints against one among 3, in C++ and Java"
PACKAGES = ["default-jdk-headless"]

HERE = Path(__file__).resolve().parent
TOP = HERE.parents[1]


def measure(language: str, command: list[str]) -> Figure:
    rounds = [line.split() for line in subprocess.check_output(command, text=True).splitlines()]
    few, many = (statistics.median(map(float, column)) for column in zip(*rounds))
    return Figure(f"a call among 1,000 endpoints, {language}", "ns", many, floor=few, target="≤ 2 × floor",
                  limit=2 * few)


def run(options: Options) -> list[Figure]:
    figures = []
    with tempfile.TemporaryDirectory(prefix="cctl-bench-") as work:
        if options.wants("c++"):
            subprocess.run(["c++", "-std=c++17", "-O2", "-pthread", f"-I{TOP}/include", f"-I{TOP}/src",
                            f"{HERE}/choice.cc", f"{TOP}/src/naming/balancer.cc", "-o", f"{work}/choice"], check=True)
            figures.append(measure("C++", [f"{work}/choice"]))
        if options.wants("java"):
            subprocess.run(["javac", "-sourcepath", f"{TOP}/java", "-d", work, f"{HERE}/Choice.java"], check=True)
            figures.append(measure("Java", ["java", "-cp", work, "Choice"]))
    return figures
