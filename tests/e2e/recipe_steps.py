"""Follows the code blocks of a page in docs/recipes."""

import re
import shlex
from pathlib import Path


def read_recipe(name):
    return (Path(__file__).resolve().parents[2] / "docs/recipes" / name).read_text("utf-8")


def sections_of(page):
    return dict(re.findall(r"^## (.*?)\n(.*?)(?=^## |\Z)", page, re.M | re.S))


def follow_steps(cluster, text):
    """Runs each line of the shell blocks. Any other block must name its file in the inventory, and is written there."""
    for language, block in re.findall(r"```(\w+)\n(.*?)```", text, re.S):
        if language != "sh":
            cluster.write(re.search(r"inventory/(\S+)", block)[1], block)
            continue
        for line in block.splitlines():
            cluster.run(*shlex.split(line, comments=True)[1:], check=0)
