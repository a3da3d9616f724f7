"""In CI, a skipped test fails unless its reason is listed. Otherwise a missing package would hide its tests."""

import dataclasses
import os
from collections.abc import Sequence
from fnmatch import fnmatchcase
from pathlib import Path

from .model import FAILED, SKIPPED, Result

LIST_NAME = "expected_skips.txt"


def expected_reasons(tests_dir: Path) -> list[str]:
    """The patterns of the reasons for which this run may skip a test."""
    if os.environ.get("CI", "").lower() in ("", "0", "false"):
        return ["*"]
    file = tests_dir / LIST_NAME
    lines = file.read_text().splitlines() if file.exists() else []
    return [line for line in map(str.strip, lines) if line and not line.startswith("#")]


def fail_if_unexpected(result: Result, reasons: Sequence[str]) -> Result:
    if result.outcome != SKIPPED or any(fnmatchcase(result.detail, reason) for reason in reasons):
        return result
    return dataclasses.replace(result, outcome=FAILED, detail=(
        f"unexpected skip in CI: {result.detail}\nProvide what the test needs, or add this reason to {LIST_NAME}."))
