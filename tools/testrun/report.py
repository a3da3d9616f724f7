"""Prints progress while the tests run, and the summary at the end."""

import time
from collections import Counter
from collections.abc import Sequence

from .model import FAILED, FIXTURE, PASSED, SKIPPED, Job, Result
from .skips import fail_if_unexpected

SLOWEST = 10


def clock(seconds: float) -> str:
    return f"{round(seconds) // 60}:{round(seconds) % 60:02}"


def phase_of(name: str) -> str:
    """Each build is a phase. Tests are grouped by the first part of their name."""
    return name if name.startswith("build/") else name.partition("/")[0] if "/" in name else "other"


class Report:
    def __init__(self, expected_skips: Sequence[str]) -> None:
        self.expected_skips = expected_skips
        self.began = time.monotonic()
        self.jobs_left = 0
        self.results: list[Result] = []
        self.spans: dict[str, tuple[float, float]] = {}  # phase -> its first start and last end

    def add(self, results: list[Result]) -> None:
        """Adds the results of a step that has just ended."""
        self.results += results
        end = time.monotonic() - self.began
        start = max(0.0, end - sum(one.wall for one in results))
        phase = phase_of(results[0].name)
        self.spans[phase] = (min(start, self.spans.get(phase, (start, end))[0]), end)

    def job_ended(self, job: Job, results: list[Result]) -> None:
        results = [fail_if_unexpected(one, self.expected_skips) for one in results]
        self.add(results)
        self.jobs_left -= 1
        failed = [one.name for one in results if one.outcome == FAILED]
        name = job.tests[0].name if len(job.tests) == 1 else f"{job.tests[0].group} ({len(job.tests)} tests)"
        print(f"{clock(time.monotonic() - self.began):>6} {self.jobs_left:4} left  {'FAIL' if failed else 'ok':4} "
              f"{sum(one.wall for one in results):6.1f} s  {name}", flush=True)
        for one in failed if len(job.tests) > 1 else []:
            print(f"{'':18}failed: {one}", flush=True)

    def summarize(self) -> int:
        """Prints the summary and returns the number of failures."""
        tests = [one for one in self.results
                 if one.outcome == FAILED or (one.outcome != FIXTURE and not one.name.startswith("build/"))]
        self._print_phases()
        print("\n== slowest tests (wall, CPU)")
        for one in sorted(tests, key=lambda one: -one.wall)[:SLOWEST]:
            print(f"{one.wall:7.1f} s {one.cpu:6.1f} s  {one.name}")
        skipped = Counter(one.detail for one in tests if one.outcome == SKIPPED)
        if skipped:
            print("\n== skipped")
            for reason, count in skipped.most_common():
                print(f"{count:4}  {reason}")
        failures = [one for one in tests if one.outcome == FAILED]
        for one in failures:
            print(f"\n== FAILED: {one.name}\n{one.detail.strip()}")
        print(f"\n{sum(one.outcome == PASSED for one in tests)} passed, {len(failures)} failed", flush=True)
        return len(failures)

    def _print_phases(self) -> None:
        print(f"\n== phases (minutes:seconds; they overlap)\n{'':16}{'start':>7}{'wall':>7}{'CPU':>7}")
        for phase, (start, end) in sorted(self.spans.items(), key=lambda item: item[1]):
            cpu = sum(one.cpu for one in self.results if phase_of(one.name) == phase)
            print(f"{phase:16}{clock(start):>7}{clock(end - start):>7}{clock(cpu):>7}")
        print(f"{'total':23}{clock(time.monotonic() - self.began):>7}"
              f"{clock(sum(one.cpu for one in self.results)):>7}")
