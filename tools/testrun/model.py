"""The values that the parts of the runner pass to each other."""

from dataclasses import dataclass
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
SUPPORT = TOP / "tests/e2e/support"  # the fixtures that any script may import

PASSED, FAILED, SKIPPED = "passed", "failed", "skipped"
FIXTURE = "fixture"  # not a test: the time that a class spent in set-up and tear-down


class UsageError(Exception):
    """The request cannot be carried out. The message says why."""


@dataclass(frozen=True)
class Test:
    """One method of a Python test script, or one command whose exit status is the result."""

    name: str
    build: Path | None = None  # the build directory that the test uses
    targets: tuple[str, ...] = ()  # the build targets that it needs there
    script: Path | None = None
    case: str = ""  # "Class.method" in the script
    command: tuple[str, ...] = ()
    background: bool = False  # needs only CPU, so it runs at low priority while other tests wait

    @property
    def group(self) -> str:
        """Tests of one group can share a process and its class fixture."""
        return self.name.rpartition(".")[0] if self.case else self.name


@dataclass(frozen=True)
class Job:
    """Tests that run in one process, in this order."""

    tests: tuple[Test, ...]
    seconds: float  # expected wall time
    after: str = ""  # the name of a test that must pass first


@dataclass(frozen=True)
class Result:
    name: str
    outcome: str
    wall: float = 0.0
    cpu: float = 0.0
    detail: str = ""
