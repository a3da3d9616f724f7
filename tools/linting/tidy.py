"""Runs clang-tidy on many files at once.

Most of clang-tidy's time goes into library headers, so the files of a component are checked as one translation unit.
If their file-local names collide, the unit is split into as few parts as are likely to compile.
"""

import json
import os
import re
import shlex
import subprocess
import tempfile
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path


def compiler_flags(builds: Sequence[Path]) -> list[str]:
    """The include paths and macros of all targets together. GCC's options and precompiled headers are dropped."""
    flags: dict[str, str] = {}
    for build in builds:
        for entry in json.loads((build / "compile_commands.json").read_text()):
            for word in shlex.split(entry["command"].replace(" -isystem ", " -isystem")):
                if word.startswith(("-I", "-isystem", "-D", "--gcc-install-dir")):
                    flags.setdefault(word.partition("=")[0], word)
    flags.pop("-isystem/usr/include", None)  # an assembly file has it, and it breaks #include_next
    return ["-std=c++23", "-ferror-limit=0", *flags.values()]


def _component(name: str) -> str:
    """src/ops/engine/x.cc -> src/ops; tests/unit/ops/x.cc -> tests/unit/ops."""
    return "/".join(Path(name).parent.parts[:3 if name.startswith("tests/") else 2])


def joined_folders(builds: Sequence[Path]) -> dict[Path, str]:
    """For each folder that a build compiles in a unity file, the name of that file. One with more folders wins."""
    folders_of: dict[str, set[Path]] = {}
    for build in builds:
        for entry in json.loads((build / "compile_commands.json").read_text()):
            if "/Unity/" in entry["file"]:
                included = re.findall(r'#include "(.*)"', Path(entry["file"]).read_text())
                folders_of[entry["file"]] = {Path(name).parent for name in included}
    return {folder: unit for unit in sorted(folders_of, key=lambda unit: len(folders_of[unit]))
            for folder in folders_of[unit]}


def _group(files: Sequence[str], key: Callable[[str], object]) -> list[list[str]]:
    """The largest group comes first, so that no CPU is left with it at the end."""
    groups: dict[object, list[str]] = {}
    for name in files:
        groups.setdefault(key(name), []).append(name)
    return sorted(groups.values(), key=len, reverse=True)


def split(root: Path, files: Sequence[str], joined: Mapping[Path, str], output: str) -> list[list[str]]:
    """Divides a unit that did not compile: as a build does, else by folder, by files with errors, or by file."""
    blamed = re.findall(r"^(.*?):\d+:\d+: error: .*\[clang-diagnostic-error\]", output, re.M)
    keys: list[Callable[[str], object]] = [lambda name: joined.get((root / name).parent), os.path.dirname,
                                           lambda name: str(root / name) in blamed, str]
    return next(parts for key in keys if len(parts := _group(files, key)) > 1)


def _check_unit(root: Path, files: Sequence[str], flags: Sequence[str], joined: Mapping[Path, str]) -> str:
    with tempfile.NamedTemporaryFile("w", suffix=".cc") as unit:
        unit.write("".join(f'#include "{root / name}"\n' for name in files))
        unit.flush()
        only_these = json.dumps([{"name": f"/{name}"} for name in files])
        done = subprocess.run(["clang-tidy-22", "--quiet", f"--config-file={root / '.clang-tidy'}",
                               "--header-filter=.*", f"--line-filter={only_these}", unit.name, "--", *flags],
                              capture_output=True, text=True)
    if done.returncode == 0:
        return ""
    if "[clang-diagnostic-error]" in done.stdout and len(files) > 1:
        return "".join(_check_unit(root, part, flags, joined) for part in split(root, files, joined, done.stdout))
    return done.stdout or done.stderr or f"clang-tidy failed on {' '.join(files)}: exit status {done.returncode}\n"


def check(root: Path, files: Sequence[str], builds: Sequence[Path]) -> str:
    """The findings; empty if there are none."""
    flags, joined = compiler_flags(builds), joined_folders(builds)
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        return "".join(pool.map(lambda unit: _check_unit(root, unit, flags, joined), _group(files, _component)))
