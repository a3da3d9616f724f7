#!/usr/bin/python3
"""build_time.py DIR [TARGET...]: before a long build, says what it compiles and about how long that takes."""

import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

# CPU time without optimizer or sanitizers, on a small virtual machine.
SECONDS_PER_UNIT = 1.0
BYTES_PER_SECOND = 35_000
OPTIMIZER_FACTOR, SANITIZER_FACTOR = 4.0, 1.5
LONG_SECONDS = 30
NAMED_TARGETS = 3


@dataclass(frozen=True)
class Unit:
    """One run of the compiler."""

    size: int  # bytes of its .cc files
    command: str

    @property
    def seconds(self) -> float:
        levels = re.findall(r" -O(\w)", self.command)  # the last one counts
        factor = (OPTIMIZER_FACTOR if levels and levels[-1] != "0" else
                  SANITIZER_FACTOR if " -fsanitize=" in self.command else 1.0)
        return factor * (SECONDS_PER_UNIT + self.size / BYTES_PER_SECOND)


def source_size(source: Path) -> int:
    """A unity file counts as the files that it includes. A file that the build has yet to generate counts as empty."""
    if not source.exists():
        return 0
    if source.parent.name != "Unity":
        return source.stat().st_size
    return sum(source_size(Path(name)) for name in re.findall(r'#include "(.*)"', source.read_text()))


def outdated_units(build: Path, targets: Sequence[str]) -> list[Unit]:
    database = build / "compile_commands.json"
    if not database.exists():
        return []
    # Under its own name, build.ninja would end the dry run at the step that checks whether CMake must run again.
    with tempfile.NamedTemporaryFile("w", suffix=".ninja") as manifest:
        print("include build.ninja", file=manifest, flush=True)
        steps = subprocess.run(["ninja", "-C", str(build), "-f", manifest.name, "-n", *targets], capture_output=True,
                               text=True).stdout
    outputs = set(re.findall(r"Building \w+ object (\S+)", steps))
    return [Unit(source_size(Path(entry["file"])), entry["command"]) for entry in json.loads(database.read_text())
            if any(os.path.relpath(Path(entry["directory"], output).resolve(), build) in outputs
                   for output in re.findall(r" -o (\S+)", entry["command"]))]


def forecast(build: str, targets: Sequence[str], units: Sequence[Unit], cpus: int) -> str:
    """The announcement; empty for a short build."""
    times = [unit.seconds for unit in units]
    seconds = max([sum(times) / cpus, *times])
    if seconds < LONG_SECONDS:
        return ""
    names = [Path(target).name for target in targets]
    what = ", ".join(names[:NAMED_TARGETS]) or "all programs"
    if len(names) > NAMED_TARGETS:
        what += f" and {len(names) - NAMED_TARGETS} more"
    minutes = max(1, round(seconds / 60))
    return (f"Building {what} in build/{build}. This takes about {minutes} minute{'s' * (minutes > 1)} "
            f"on {cpus} CPU{'s' * (cpus > 1)}, or less if the compiler cache has parts of it.")


def announce(build: Path, targets: Sequence[str]) -> None:
    if text := forecast(build.name, targets, outdated_units(build, targets), len(os.sched_getaffinity(0))):
        print(text, flush=True)


if __name__ == "__main__":
    announce(Path(sys.argv[1]).resolve(), sys.argv[2:])
