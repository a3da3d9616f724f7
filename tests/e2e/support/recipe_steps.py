"""Follows the code blocks of a page in docs/recipes."""

import re
import shlex
import subprocess
import tempfile
from pathlib import Path

import yaml
from harness import CLUSTERCTL


def read_recipe(name):
    return (Path(__file__).resolve().parents[3] / "docs/recipes" / name).read_text("utf-8")


def manifest_of_the_guide():
    """The manifest that `init` writes for its database, with the added lines."""
    added = re.search(r"# Add to (\S+/shop-db.yaml)\n.*?(?=```)", read_recipe("../production.md"), re.S)
    with tempfile.TemporaryDirectory() as home:
        subprocess.run([CLUSTERCTL, "init", "shop", "--run=serve", "--with=postgres"], cwd=home, env={"HOME": home},
                       check=True, capture_output=True)
        return yaml.safe_load(Path(home, "shop", added[1]).read_text() + added[0])


def sections_of(page):
    return dict(re.findall(r"^## (.*?)\n(.*?)(?=^## |\Z)", page, re.M | re.S))


def paste(cluster, block, *options):
    """Runs it as a user's shell does, without -e. Each clusterctl command also gets `options`."""
    script = f'clusterctl() {{ {shlex.join([CLUSTERCTL, *options])} "$@"; }}\n{block}'
    done = subprocess.run(["sh", "-c", script], cwd=cluster.directory, env=cluster.environment(), text=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=900)
    assert done.returncode == 0, f"{block}exit {done.returncode}\n{done.stdout}"
    return done.stdout


def follow_steps(cluster, text):
    """Runs the shell blocks. Any other block must name its file in the inventory, and is written there."""
    for language, block in re.findall(r"```(\w+)\n(.*?)```", text, re.S):
        if language == "sh":
            paste(cluster, block)
        else:
            cluster.write(re.search(r"inventory/(\S+)", block)[1], block)
