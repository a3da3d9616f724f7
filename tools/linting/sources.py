"""Finds the project's source files and their language."""

import os
import re
import subprocess
from pathlib import Path

CXX, C, JAVA, PYTHON, SHELL, TYPESCRIPT = "C++", "C", "Java", "Python", "shell", "TypeScript"
SUFFIXES = {".cc": CXX, ".h": CXX, ".c": C, ".java": JAVA, ".py": PYTHON, ".sh": SHELL,
            ".ts": TYPESCRIPT, ".tsx": TYPESCRIPT, ".js": TYPESCRIPT}
NOT_SOURCES = {"build", "dist", ".git", ".cache", "__pycache__", "node_modules"}


def language(path: Path) -> str | None:
    if path.suffix:
        return SUFFIXES.get(path.suffix)
    with open(path, "rb") as file:
        interpreter = re.match(rb"#!.*\b(?:(python3)|(?:ba|da)?sh)\b", file.readline(200))
    if not interpreter:
        return None
    return PYTHON if interpreter[1] else SHELL


def all_sources(root: Path) -> list[str]:
    """Paths relative to the root, including files that are not committed yet."""
    if (root / ".git").exists():
        names = subprocess.run(["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], cwd=root,
                               stdout=subprocess.PIPE, text=True, check=True).stdout.split("\0")
    else:
        names = []
        for folder, folders, files in os.walk(root):
            folders[:] = [name for name in folders if name not in NOT_SOURCES]
            names += [str(Path(folder, name).relative_to(root)) for name in files]
    return sorted({name for name in names if (root / name).is_file() and language(root / name)})
