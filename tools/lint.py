#!/usr/bin/python3
"""Lints every source file that is not on the exemption list, or the given files. `./dev lint` calls this."""

import argparse
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

sys.dont_write_bytecode = True

from linting import exempt, sources, tidy  # noqa: E402
from linting.sources import C, CXX, JAVA, PYTHON, SHELL, TYPESCRIPT  # noqa: E402

LANGUAGES = {"clang-format": (CXX, C), "flake8": (PYTHON,), "mypy": (PYTHON,), "shellcheck": (SHELL,),
             "clang-tidy": (CXX,), "eslint": (TYPESCRIPT,), "javac": (JAVA,)}
JAVA_LIBRARY = str(Path(__file__).resolve().parents[1] / "java")  # the samples and the tests import it


def findings_of(root: Path, *command: str) -> str:
    done = subprocess.run(command, cwd=root, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return "" if done.returncode == 0 else done.stdout or f"{command[0]}: exit status {done.returncode}\n"


def project_of(name: str) -> tuple[str, ...]:
    """The top-level folder, or the example. Scripts of different projects may share a name."""
    parts = Path(name).parts
    return parts[:2] if parts[0] == "examples" else parts[:1]


def run_linter(linter: str, root: Path, files: Sequence[str], builds: Sequence[Path]) -> str:
    if linter == "clang-tidy":
        return tidy.check(root, files, builds)
    if linter == "clang-format":
        return findings_of(root, "clang-format-22", "--dry-run", "--Werror", *files)
    if linter == "mypy":
        folders = sorted({project_of(name) for name in files})
        return "".join(findings_of(root, sys.executable, "-m", linter, "--scripts-are-modules",
                                   *(name for name in files if project_of(name) == folder)) for folder in folders)
    if linter == "eslint":  # together with tsc; both always check all of web/
        return findings_of(root, str(root / "web/run"), "lint")
    if linter == "javac":
        with tempfile.TemporaryDirectory() as classes:
            return findings_of(root, linter, "-Xlint:all", "-Werror", "-d", classes, "-sourcepath",
                               ":".join({JAVA_LIBRARY, *(str(Path(name).parent) for name in files)}), *files)
    if linter == "flake8":
        return findings_of(root, sys.executable, "-m", linter, *files)
    return findings_of(root, linter, "--format=gcc", *files)


def files_for(linter: str, root: Path, files: Sequence[str]) -> list[str]:
    return [name for name in files if sources.language(root / name) in LANGUAGES[linter]
            and not (linter == "mypy" and name.startswith("tests/"))]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("files", nargs="*", type=Path, metavar="FILE", help="lint these files, even if they are exempt")
    add("--only", choices=list(LANGUAGES), action="append", help="run only this linter; may be repeated")
    add("--build", type=Path, action="append", default=[], metavar="DIR",
        help="a configured build directory, for clang-tidy's include paths; may be repeated")
    add("--follow-moves", action="store_true", help="update the exemption list after files were moved or deleted")
    add("--root", type=Path, default=Path(__file__).resolve().parents[1], help=argparse.SUPPRESS)
    options = parser.parse_intermixed_args()
    for path in options.files:
        if not (path.is_file() and path.resolve().is_relative_to(options.root) and sources.language(path)):
            parser.error(f"{path} is not a C++, C, Python or shell file of this project")
    for build in options.build:
        if not (build / "compile_commands.json").exists():
            parser.error(f"{build} has no compile_commands.json; ./dev lint configures the build first")
    if options.follow_moves and not exempt.has_history(options.root):
        parser.error("--follow-moves needs the git history; run git fetch --unshallow")
    return options


def choose_files(options: argparse.Namespace) -> list[str]:
    if options.files:
        return [str(path.resolve().relative_to(options.root)) for path in options.files]
    skipped = exempt.read(options.root)[1]
    return [name for name in sources.all_sources(options.root) if name not in skipped]


def main() -> int:
    options = parse_arguments()
    root = options.root
    if options.follow_moves:
        exempt.write(root, exempt.read(root)[0], exempt.entitled(root))
        return 0
    chosen = choose_files(options)
    failed = False
    for linter in options.only or LANGUAGES:
        if files := files_for(linter, root, chosen):
            findings = run_linter(linter, root, files, options.build)
            print(f"{findings}{linter}: {'FAILED' if findings else 'ok'} (files: {len(files)})", flush=True)
            failed = failed or bool(findings)
    return int(failed)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except FileNotFoundError as error:
        sys.exit(f"lint: {error.filename} was not found; ./dev lint installs the linters")
