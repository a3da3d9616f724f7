"""A service that only sleeps."""

from pathlib import Path

SLEEPER = "place: {group: all, count: 2}\nuser: nobody\nrun: [bin/run]\nupgrade: {observe: 0s, drain: 0s}\n"


def sleeper(directory, version, lines=""):
    program = Path(directory, "bin/run")
    program.parent.mkdir(parents=True, exist_ok=True)
    program.write_text(f"#!/bin/sh\n# {version}\n{lines}\nexec sleep 9999\n")
    program.chmod(0o755)
    return str(directory)
