"""What grows between the 500th and the 1,000th deploy of a small program, by a pipeline through an installed master."""

import contextlib
import importlib
import json
import os
from pathlib import Path
from typing import Any

from figures import Figure

from .site import Site, du, number_after

PORT = 8470
# Histories, each with its own limit, and the registers.
RECORDS = {"the registry": ["shim/acceptor"], "journal, logs and charts": [
    "shim/journal", "shim/series", "services/*/instances/*/log"]}


def start_pipeline(site: Site) -> Any:
    """Returns a repository whose commands have a token."""
    cluster = site.cluster
    repo = importlib.import_module("repositories").Repository(site.home / "app", cluster.environment())
    repo.write({"page": "", "inventory/cluster.yaml": Path(cluster.inventory, "cluster.yaml").read_text()})
    repo.add_settings(keep_releases=10, secrets={"key": {"env": "KEY"}})
    repo.commit({"inventory/services/app.yaml": json.dumps({
        "service": "app", "place": {"hosts": ["host1"]}, "run": ["sleep", "1d"], "user": "nobody",
        "build": {"run": "true"}, "env": {"KEY": "{{secret.key}}"}, "upgrade": {"observe": "0s", "drain": "0s"},
        "health": {"ready": {"exec": ["/bin/true"]}}, "hooks": {"pre_deploy": ["/bin/true"]}})})
    repo.run("deploy", KEY="a-secret-key")
    repo.run("serve", "--install", KEY="a-secret-key")
    token = repo.run("token", "add", "ci", "--role", "deploy", "--service", "app").stdout.strip()
    repo.environment.update(CLUSTERCTL_SERVER=f"http://127.0.0.1:{PORT}", CLUSTERCTL_TOKEN=token)
    repo.prefix = ["nsenter", "--net", "--target", str(site.bed.pid(1))]
    return repo


def observe(site: Site, store: Path) -> dict[tuple[str, str], float]:
    """By name and unit."""
    root = site.root / "opt/clusterctl"
    found: dict[tuple[str, str], float] = {}
    for unit, option in ("KB", "-k"), ("inodes", "--inodes"):
        records = {(name, unit): du(option, *(path for pattern in patterns for path in root.glob(pattern)))
                   for name, patterns in RECORDS.items()}
        found.update(records)
        found["the host's other files", unit] = du(option, root) - sum(records.values())
        found["the pipeline's store", unit] = du(option, store)
    for name, pattern in ("the shim", "^clusterctl-shim supervise"), ("the master", "serve --installed"):
        process = site.root / "proc" / site.bed.exec(1, "pgrep", "-of", pattern).stdout.strip()
        found[f"{name}'s memory", "KB"] = number_after("RssAnon:", process / "status")
        found[name, "descriptors"] = len(os.listdir(process / "fd"))
    return found


def measure(quick: bool) -> list[Figure]:
    half = 25 if quick else 500
    with contextlib.ExitStack() as stack:
        site = Site(stack)
        repo = start_pipeline(site)
        states = []
        for _ in range(2):
            for _ in range(half):
                repo.commit()
                repo.run("deploy")
            states.append(observe(site, repo.path / "releases"))
    figures = [Figure(f"growth in {half} deploys: {name}", unit, states[1][name, unit] - before,
                      notes=[f"from {before:,.0f} {unit}"]) for (name, unit), before in states[0].items()]
    for figure in figures:
        if figure.unit != "KB":
            figure.target, figure.limit = "none beyond 10 of noise", 10
        elif figure.name.endswith("memory"):
            figure.target, figure.limit = "none", 0
    return figures
