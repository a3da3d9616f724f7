"""Finds the tests, selects them by pattern, and works out which build targets each one needs."""

import fnmatch
import json
import re
import subprocess
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path

from .model import SUPPORT, TOP, Test, UsageError

WORKER = Path(__file__).with_name("worker.py")
SCRIPTS = ("*/test_*.py", "e2e/*/test_*.py", "check_naming_install.py")

# A script needs the target if its text, or that of a helper that it imports, matches. Programs in tests/drivers
# need no entry: a script that uses one contains its name.
TARGET_HINTS = {
    "ops_sim": r"\bops_sim\b",
    "clusterctl_sim": r"\b(from|import) simulated\b",
    "clusterctl": r"\bharness\b|\b(from|import) simulated\b|[\"']clusterctl[\"']",
    "shim_stripped": r"clusterctl-shim",
    "clusterctl_faults": r"\brun_faulty\b|\bFAULTS\b",
    "clusterctl_naming": r"clusterctl.naming",
    "registry_sim": r"\bregistry_sim\b",
    "sudoku_programs": r"sudoku",
}


def script_tests(tests_dir: Path, build: Path) -> list[Test]:
    """Every test method of the Python scripts. A script that cannot be imported becomes one failing test."""
    scripts = sorted(script for pattern in SCRIPTS for script in tests_dir.glob(pattern))
    listing = subprocess.run(["env", f"BUILD_DIR={build}", sys.executable, "-B", WORKER, "list", *scripts],
                             stdout=subprocess.PIPE, check=True)
    cases: dict[str, list[str] | None] = json.loads(listing.stdout)
    tests = []
    for script in scripts:
        name = str(script.relative_to(tests_dir).with_suffix(""))
        targets = script_targets(script)
        found = cases[str(script)]
        if found is None:
            tests.append(Test(f"{name}.import", build, command=(sys.executable, "-B", str(WORKER), "import",
                                                                str(script))))
        else:
            tests += [Test(f"{name}.{case}", build, targets, script, case) for case in found]
    return tests


def script_targets(script: Path) -> tuple[str, ...]:
    text = "\n".join(_sources(script, set()))
    drivers = {path.stem: rf"\b{path.stem}\b" for path in (TOP / "tests/drivers").glob("*.cc")}
    return tuple(target for target, hint in {**drivers, **TARGET_HINTS}.items() if re.search(hint, text))


def _sources(script: Path, seen: set[Path]) -> Iterable[str]:
    """The text of a script and of its helpers. The harnesses are skipped, because they mention every program."""
    if script in seen or script.stem in ("harness", "simulated") or not script.exists():
        return
    seen.add(script)
    text = script.read_text()
    yield text
    for module in re.findall(r"^(?:from|import) (\w+)", text, re.M):
        for folder in (script.parent, SUPPORT):
            yield from _sources(folder / f"{module}.py", seen)


def ctest_tests(build: Path, unit_only: bool) -> list[Test]:
    """The tests that CMake registered in a build directory."""
    return list(_ctest_folder(build, build, unit_only))


def _ctest_folder(build: Path, folder: Path, unit_only: bool) -> Iterable[Test]:
    # `ctest --show-only` omits the command of a program that is not built yet, so read ctest's own input.
    listing = folder / "CTestTestfile.cmake"
    text = listing.read_text() if listing.exists() else ""
    for name, arguments in re.findall(r'^add_test\("([^"]+)" (.*)\)$', text, re.M):
        labelled = rf'^set_tests_properties\("{re.escape(name)}" .*LABELS "[^"]*\bunit\b'
        if unit_only and not re.search(labelled, text, re.M):
            continue
        paths = [Path(one).resolve() for one in re.findall(r'"(/[^"]+)"', arguments)]
        targets = tuple(str(one.relative_to(build)) for one in paths if build in one.parents)
        command = ("ctest", "--test-dir", str(folder), "--output-on-failure", "--no-tests=error", "-R",
                   f"^{re.escape(name)}$")
        yield Test(f"{build.name}/{name}", build, targets, command=command)
    for name in re.findall(r'^subdirs\("(.*)"\)$', text, re.M):
        yield from _ctest_folder(build, folder / name, unit_only)


def select(tests: Sequence[Test], patterns: Sequence[str]) -> list[Test]:
    """The tests whose name contains a pattern; all of them if there is no pattern."""
    for pattern in patterns:
        if not any(matches(test.name, pattern) for test in tests):
            raise UsageError(f"no test matches '{pattern}'; --list '*' prints the names of all tests")
    return [test for test in tests if not patterns or any(matches(test.name, one) for one in patterns)]


def patterns_in(listing: Path) -> list[str]:
    """The file has one pattern on each line, and may be missing."""
    lines = listing.read_text().splitlines() if listing.exists() else []
    return [line for line in lines if line and not line.startswith("#")]


def listed(tests: Sequence[Test], listing: Path) -> set[Test]:
    """The tests that the file's patterns select. Each pattern must select one."""
    patterns = patterns_in(listing)
    try:
        return set(select(tests, patterns)) if patterns else set()
    except UsageError as error:
        raise UsageError(f"{listing}: {error}") from None


def part_of_ci(everything: Sequence[Test], part: str | None, lists: Path) -> list[Test]:
    """The tests of a run without --full: all of them, or one part.

    A test of a script belongs to one part: to `quick` if quick.txt lists it, and otherwise to `rest`. The ctest tests
    differ from build to build, so `rest` has all of its build's, and `quick` those that release_only.txt lacks.
    """
    left_out = listed(everything, lists / "full_only.txt")
    if part is not None:
        quick = listed(everything, lists / "quick.txt")
        left_out |= {test for test in everything if test.script and (test in quick) != (part == "quick")}
    if part == "quick":
        left_out |= {test for test in listed(everything, lists / "release_only.txt") if not test.script}
    return [test for test in everything if test not in left_out]


def matches(name: str, pattern: str) -> bool:
    if pattern.endswith(".py"):  # the path of a script
        pattern = pattern.rpartition("tests/")[2].removesuffix("py")
    return fnmatch.fnmatchcase(name, f"*{pattern}*")
