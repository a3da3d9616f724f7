"""The process that imports test scripts.

    worker.py list SCRIPT...              prints {script: ["Class.method", ...]}; null if the import fails
    worker.py import SCRIPT               shows why the import fails
    worker.py run RECORDS SCRIPT CASE...  runs the cases and appends one JSON line per event to RECORDS
"""

import contextlib
import importlib.util
import json
import sys
import time
import unittest
from pathlib import Path
from types import ModuleType

sys.path[0] = str(Path(__file__).resolve().parents[1])

from testrun import cpu  # noqa: E402
from testrun.model import FAILED, PASSED, SKIPPED, SUPPORT  # noqa: E402


def load(script: str) -> ModuleType:
    path = Path(script)
    sys.path[:0] = [str(path.parent), str(SUPPORT)]
    spec = importlib.util.spec_from_file_location(path.stem, path)
    assert spec and spec.loader
    module = sys.modules[path.stem] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def cases_of(script: str) -> list[str] | None:
    try:
        with contextlib.redirect_stdout(sys.stderr):
            module = load(script)
    except (Exception, SystemExit):
        return None
    classes = {name: value for name, value in sorted(vars(module).items())
               if isinstance(value, type) and issubclass(value, unittest.TestCase)}
    return [f"{name}.{method}" for name, value in classes.items()
            for method in unittest.defaultTestLoader.getTestCaseNames(value)]


class Recorder(unittest.TestResult):
    """Writes each result at once, so that the results survive a crash of a later test."""

    def __init__(self, records: str) -> None:
        super().__init__()
        self.records = records
        self.began = (time.monotonic(), cpu.seconds())

    def write(self, **record: object) -> None:
        with open(self.records, "a") as file:
            print(json.dumps(record), file=file)

    def take_outcome(self) -> tuple[str, str]:
        """The outcome and its details since the previous call."""
        problems = [f"{test}\n{text}" for test, text in self.errors + self.failures]
        problems += [f"{test}\nexpected to fail, but passed" for test in self.unexpectedSuccesses]
        reasons = [reason for _, reason in self.skipped]
        self.errors, self.failures, self.unexpectedSuccesses, self.skipped = [], [], [], []
        if problems:
            return FAILED, "\n".join(problems)
        return (SKIPPED, reasons[0]) if reasons else (PASSED, "")

    def startTest(self, test: unittest.TestCase) -> None:
        self.began = (time.monotonic(), cpu.seconds())

    def stopTest(self, test: unittest.TestCase) -> None:
        outcome, detail = self.take_outcome()
        self.write(method=test.id().rpartition(".")[2], outcome=outcome, detail=detail,
                   wall=time.monotonic() - self.began[0], cpu=cpu.seconds() - self.began[1])


def run(records: str, script: str, cases: list[str]) -> None:
    recorder = Recorder(records)
    unittest.defaultTestLoader.loadTestsFromNames(cases, load(script)).run(recorder)
    outcome, detail = recorder.take_outcome()
    recorder.write(fixture=outcome, detail=detail)


if __name__ == "__main__":
    mode, *arguments = sys.argv[1:]
    if mode == "list":
        print(json.dumps({script: cases_of(script) for script in arguments}))
    elif mode == "import":
        load(arguments[0])
        sys.exit("the script can be imported alone, but not together with the other scripts")
    else:
        run(arguments[0], arguments[1], arguments[2:])
