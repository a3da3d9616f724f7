"""The master's reaction times on test hosts. Each function returns the seconds of one run."""

import datetime
import json
import os
import random
import re
import signal
import socket
import subprocess
import sys
import time

from .cluster import AFTER, HOSTS, Cluster, Master, seconds_until

LOSS_RULES = ("add table inet loss; "
              "add chain inet loss in { type filter hook input priority 0; }; "
              "add chain inet loss out { type filter hook output priority 0; }; "
              "add rule inet loss in iif != lo numgen random mod 100 < 5 drop; "
              "add rule inet loss out oif != lo numgen random mod 100 < 5 drop")


def prepare(cluster: Cluster, crashes: int) -> None:
    cluster.deploy("fixed", "{hosts: [host4, host5]}")
    cluster.deploy("moving", "{group: pair, count: 1}", f"failover: {{after: {AFTER}s}}\n")
    cluster.deploy("crashing", f"{{hosts: [host2], per_host: {crashes}}}")


def at_a_random_phase() -> None:
    """Keeps a failure from always coming at the same point between two heartbeats."""
    time.sleep(1 + random.random())


def start_time(cluster: Cluster, host: str) -> float:
    events = map(json.loads, cluster.run("-o", "jsonl", "-l", host, "events", "moving").splitlines())
    last = {event["kind"]: datetime.datetime.fromisoformat(event["at"]) for event in events}
    return (last["ready"] - last["start"]).total_seconds()


def power_loss(cluster: Cluster, master: Master) -> tuple[float, float]:
    """Until clients have the new list; and until they have the replacement, less its own start time."""
    [victim] = cluster.ready_hosts("moving")
    number = victim.removeprefix("host")
    removals = master.log.read_text().count("removed from")
    at_a_random_phase()
    began = time.monotonic()  # the testbed's own start-up counts against the master
    cluster.testbed("kill", number)
    withdrawn = seconds_until(lambda: victim not in cluster.ready_hosts("fixed"), began)
    replaced = seconds_until(lambda: set(cluster.ready_hosts("moving")) - {victim}, began)
    own_start = start_time(cluster, cluster.ready_hosts("moving")[0])
    cluster.testbed("boot", number)
    seconds_until(lambda: victim in cluster.ready_hosts("fixed"))
    seconds_until(lambda: master.log.read_text().count("removed from") > removals)
    return withdrawn, replaced - own_start


def prepare_hang(cluster: Cluster) -> None:
    cluster.deploy("checked", "{hosts: [host4, host5]}", http=True)
    cluster.deploy("leaving", "{group: pair, count: 1}", "failover: true\n", http=True)


def hang(cluster: Cluster, master: Master) -> tuple[float, float]:
    """A host's shim and services stop, and its sshd does not. Until clients have left, and until the replacement."""
    [victim] = cluster.ready_hosts("leaving")
    number = victim.removeprefix("host")
    pids = cluster.testbed("exec", number, "pgrep -f '[c]lusterctl-shim|bin/[s]erver'").split()
    at_a_random_phase()
    began = time.monotonic()
    cluster.testbed("exec", number, "kill", "-STOP", *pids)
    withdrawn = seconds_until(lambda: victim not in cluster.ready_hosts("checked"), began)
    replaced = seconds_until(lambda: set(cluster.ready_hosts("leaving")) - {victim}, began)
    logged = len(master.log.read_text())
    cluster.testbed("exec", number, "kill", "-CONT", *pids)
    seconds_until(lambda: victim in cluster.ready_hosts("checked"))
    seconds_until(lambda: re.search("leaving/0.* removed from", master.log.read_text()[logged:]))
    return withdrawn, replaced


def crash(cluster: Cluster, index: int) -> float:
    [status] = cluster.json("status", f"crashing/{index}")["instances"]
    process = os.open(cluster.live_root(2) / f"proc/{status['pid']}", os.O_RDONLY)
    with socket.socket(socket.AF_UNIX) as subscriber:
        subscriber.settimeout(30)
        subscriber.connect(str(cluster.naming_socket))
        subscriber.sendall(b'{"watch":"crashing"}\n')
        updates = subscriber.makefile()
        updates.readline()
        at_a_random_phase()
        began = time.monotonic()
        signal.pidfd_send_signal(process, signal.SIGKILL)
        os.close(process)
        while json.loads(updates.readline())["endpoints"][index]["state"] == "ready":
            pass
        return time.monotonic() - began


def leader_change(cluster: Cluster, leader: Master) -> tuple[float, Master]:
    """Also returns the new leader."""
    successor = cluster.start_master()
    at_a_random_phase()
    leader.kill()
    return seconds_until(lambda: successor.health()["leads"], every=0.02), successor


def false_verdicts(cluster: Cluster, master: Master, seconds: int) -> tuple[int, int]:
    """How often a host was declared down, and how often unreachable, with packet loss and busy CPUs."""
    logged = len(master.log.read_text())
    hosts = [str(number + 1) for number in range(HOSTS)]
    idle_cpus = (os.cpu_count() or 1) - int(os.getloadavg()[0])
    burners = [subprocess.Popen([sys.executable, "-c", "while True: pass"]) for _ in range(idle_cpus)]
    try:
        for host in hosts:
            cluster.testbed("exec", host, "nft", LOSS_RULES)
        time.sleep(seconds)
        if master.process.poll() is not None:
            raise RuntimeError("the master has exited")
    finally:
        for burner in burners:
            burner.kill()
            burner.wait()
    for host in hosts:
        cluster.testbed("exec", host, "nft", "delete table inet loss")
    log = master.log.read_text()[logged:]
    return log.count(": down: "), sum(log.count(f": {state}: ") for state in ("cut-off", "shim-down", "sshd-down"))
