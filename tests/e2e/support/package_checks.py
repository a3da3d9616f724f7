"""Inspects the binaries of a package."""

import re
import subprocess


def output_of(*command, code=0, **options):
    done = subprocess.run(list(map(str, command)), capture_output=True, text=True, stdin=subprocess.DEVNULL, **options)
    if done.returncode != code:
        raise AssertionError(f"{command}: exit {done.returncode}, not {code}\n{done.stdout}\n{done.stderr}")
    return done.stdout


def glibc_versions_after_2_34(program):
    needed = set(re.findall(r"Name: GLIBC_(\S+)", output_of("readelf", "--version-info", program)))
    assert "2.34" in needed, needed
    return {version for version in needed if not re.fullmatch(r"2\.([12]?\d|3[0-4])(\.\d+)?", version)}
