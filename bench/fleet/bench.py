"""Commands and transfers on many hosts, beside clush, Ansible and rsync. See README.md in this directory."""

import os

import figures

from . import chain, commands, far, rack, recovery, relay, rollout, services, transfers, with_leader
from .cluster import cluster

NAME = "fleet"
ABOUT = "deploys and transfers on 20 to 200 hosts, beside clush, Ansible and rsync"
PACKAGES = ["clustershell", "ansible-core", "rsync", "netcat-openbsd"]


def run(options: figures.Options) -> list[figures.Figure]:
    sizes = sorted(int(n) for n in os.environ.get("BENCH_HOSTS", "3" if options.quick else "20,50,200").split(","))
    parts = options.only or ("commands", "leader", "rack", "services", "recovery", "rollout", "far", "relay", "patch",
                             "bulk", "memory", "chain", "packs", "apply")
    rows = []
    if "commands" in parts:
        rows += commands.run(options, sizes)
    if "leader" in parts:
        rows += with_leader.run(options)
    if "rack" in parts:
        rows += rack.run(options)
    if "services" in parts:
        rows += services.run(options)
    if "recovery" in parts:
        rows += recovery.run(options)
    if "rollout" in parts:
        rows += rollout.run(options)
    if "relay" in parts:
        rows += relay.run(options)
    if "chain" in parts:
        rows += chain.run(options)
    if "apply" in parts:
        rows += services.default_apply(options)
    if "far" in parts:
        rows += far.run(options)
    for name, part, hosts in [("patch", transfers.patch, 1), ("bulk", transfers.bulk, min(10, sizes[-1])),
                              ("memory", transfers.memory, sizes[-1]), ("packs", transfers.packs, 8)]:
        if name in parts:
            with cluster(options, hosts) as hosts_under_test:
                rows += part(hosts_under_test, options.quick)
    return rows
