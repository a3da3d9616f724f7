#!/usr/bin/python3
"""Runs the Python test scripts and the ctest tests in parallel, longest first. `./dev test` calls this."""

import argparse
import dataclasses
import os
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path

sys.dont_write_bytecode = True

import build_time  # noqa: E402
from testrun import catalog, load, pool, schedule, skips  # noqa: E402
from testrun.model import FAILED, PASSED, TOP, Job, Result, Test, UsageError  # noqa: E402
from testrun.report import Report  # noqa: E402

CPUS = len(os.sched_getaffinity(0))
STRESS_ROUNDS = 20
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def positive(text: str) -> int:
    if not text.isdigit() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"expected a whole number of at least 1, not '{text}'")
    return int(text)


def directory(text: str) -> Path:
    if not Path(text).is_dir():
        raise argparse.ArgumentTypeError(f"{text} is not a directory")
    return Path(text).resolve()


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("patterns", nargs="*", metavar="PATTERN", help="part of a test's name (* and ? work), or a script's path")
    add("--build", type=directory, default=str(TOP / "build/release"), metavar="DIR",
        help="run the scripts against this build, and its ctest tests (default: build/release)")
    add("--unit-build", type=directory, action="append", default=[], metavar="DIR",
        help="also run the unit tests of this build; may be repeated")
    add("--part", choices=["quick", "rest"],
        help="without a pattern: the short selection of `./dev test` (tests/quick.txt), or the other tests")
    add("--compile", action="store_true", help="first build what the selected tests need")
    add("-j", "--jobs", type=positive, default=3 * CPUS, metavar="N",
        help="jobs at once (default: 3 per CPU, because end-to-end tests often wait)")
    add("--timeout", type=positive, default=3600 if is_full_run() else 900, metavar="SECONDS",
        help="limit for one test (default: 900, or 3600 with --full, where some tests compile)")
    add("--stress", action="store_true",
        help=f"repeat the tests under CPU load until one fails, at most {STRESS_ROUNDS} times")
    add("--list", action="store_true", help="print the names of the selected tests and exit")
    add("--update-costs", action="store_true", help="copy the last run's times into tests/costs.tsv and exit")
    add("--tests-dir", type=directory, default=str(TOP / "tests"), help=argparse.SUPPRESS)
    return parser.parse_intermixed_args()


def is_full_run() -> bool:
    return os.environ.get("TEST_VARIANTS") == "all"


def find_tests(options: argparse.Namespace) -> list[Test]:
    tests = catalog.script_tests(options.tests_dir, options.build)
    tests += catalog.ctest_tests(options.build, unit_only=False)
    for build in options.unit_build:
        tests += catalog.ctest_tests(build, unit_only=True)
    return tests


def choose_tests(everything: Sequence[Test], options: argparse.Namespace) -> list[Test]:
    if options.patterns or is_full_run():
        return catalog.select(everything, options.patterns)
    return catalog.part_of_ci(everything, options.part, options.tests_dir)


def build_step(build: Path, targets: Sequence[str]) -> Test:
    command = ("env", "GLIBC_TUNABLES=glibc.malloc.hugetlb=1", "ninja", "-C", str(build), f"-j{CPUS}", *targets)
    return Test(f"build/{build.name}", build, tuple(targets), command=command, background=True)


def build_now(step: Test, report: Report) -> bool:
    print(f"\n== {step.name}", flush=True)
    assert step.build
    build_time.announce(step.build, step.targets)
    wall, cpu = time.monotonic(), sum(os.times()[2:4])
    with subprocess.Popen(step.command) as ninja:
        try:
            succeeded = ninja.wait() == 0
        finally:
            ninja.terminate()
    report.add([Result(step.name, PASSED if succeeded else FAILED, time.monotonic() - wall,
                       sum(os.times()[2:4]) - cpu, "the compiler's messages are above")])
    return succeeded


def plan_builds(tests: Sequence[Test], jobs: list[Job], options: argparse.Namespace) -> tuple[list[Test], list[Job]]:
    """The builds that come first, and all jobs. A full run compiles the unit builds while the scripts run."""
    if options.patterns or (options.part == "quick" and not is_full_run()):
        needed = {build: sorted({target for test in tests if test.build == build for target in test.targets})
                  for build in (options.build, *options.unit_build)}
        return [build_step(build, targets) for build, targets in needed.items() if targets], jobs
    steps = {build: build_step(build, []) for build in options.unit_build}
    jobs = [dataclasses.replace(job, after=steps[job.tests[0].build].name) if job.tests[0].build in steps else job
            for job in jobs]
    return [build_step(options.build, [])], [Job((step,), 0) for step in steps.values()] + jobs


def update_costs(costs_file: Path, times_file: Path, tests: Sequence[Test]) -> None:
    """Keeps the costs of tests that did not run, and drops those of tests that no longer exist."""
    if not times_file.exists():
        raise UsageError(f"{times_file} does not exist; run the tests first")
    names = {name for test in tests for name in (test.name, schedule.fixture_name(test.group))}
    costs = {**schedule.read_costs(costs_file), **schedule.read_costs(times_file)}
    own = ("build/", f"{times_file.parent.name}/")
    other_builds = {name for name in costs if "." not in name and not name.startswith(own)}
    schedule.write_costs(costs_file, {name: costs[name] for name in costs.keys() & (names | other_builds)})


def stop(number: int, _frame: object) -> None:
    for one in STOP_SIGNALS:  # a second signal must not cut the clean-up short
        signal.signal(one, signal.SIG_IGN)
    raise KeyboardInterrupt(number)


def stress(jobs: Sequence[Job], options: argparse.Namespace, report: Report) -> None:
    with load.busy_processes(2 * CPUS):
        for number in range(1, STRESS_ROUNDS + 1):
            print(f"\n== round {number} of {STRESS_ROUNDS}, under CPU load", flush=True)
            report.jobs_left = len(jobs)
            pool.run_jobs(jobs, options.jobs, options.timeout, report.job_ended)
            if any(result.outcome == FAILED for result in report.results):
                return


def run(tests: Sequence[Test], costs: schedule.Costs, times_file: Path, options: argparse.Namespace) -> int:
    report = Report(skips.expected_reasons(options.tests_dir))
    jobs = schedule.make_jobs(tests, costs)
    builds, jobs = plan_builds(tests, jobs, options) if options.compile else ([], jobs)
    report.jobs_left = len(jobs)
    status = 0
    try:
        if all(build_now(step, report) for step in builds):
            print(f"\n== {len(tests)} tests in {len(jobs)} jobs, {options.jobs} at once", flush=True)
            if options.stress:
                stress(jobs, options, report)
            else:
                pool.run_jobs(jobs, options.jobs, options.timeout, report.job_ended)
    except KeyboardInterrupt as interruption:
        status = 128 + interruption.args[0]
        report.results.append(Result("the run", FAILED, detail=f"interrupted with {report.jobs_left} jobs left"))
    if not options.stress:  # times under load would spoil the schedule
        schedule.write_costs(times_file, schedule.measured(report.results))
    failures = report.summarize()
    return status or int(failures > 0)


def main() -> int:
    options = parse_arguments()
    if options.stress and not options.patterns:
        raise UsageError("--stress needs a pattern that selects the tests to repeat")
    costs_file, times_file = options.tests_dir / "costs.tsv", options.build / "test-times.tsv"
    everything = find_tests(options)
    costs = schedule.read_costs(costs_file)
    tests = choose_tests(everything, options)
    if options.list:
        print("\n".join(test.name for test in tests))
    elif options.update_costs:
        update_costs(costs_file, times_file, everything)
    else:
        for one in STOP_SIGNALS:
            signal.signal(one, stop)
        return run(tests, costs, times_file, options)
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except UsageError as error:
        print(f"run_tests: {error}", file=sys.stderr)
        sys.exit(64)
