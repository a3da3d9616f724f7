"""A rack of a large fleet loses power, beside one host among five. Both have three installed masters."""

import concurrent.futures
import contextlib
import dataclasses
import datetime
import http.client
import importlib
import json
import os
import re
import socket
import statistics
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from figures import Figure, Options
from supervisor.record import wait_for

from .cluster import TESTBED, Cluster, cluster

MASTERS = (1, 2, 3)  # also the registry's members
MASTER_PORT = 8470
LIMIT = 1.5
PATIENCE = 180


@dataclasses.dataclass(frozen=True)
class Layout:
    """The service has one instance on each of the last hosts, and the last rack loses power."""

    hosts: int
    per_rack: int
    instances: int

    @property
    def app(self) -> range:
        return range(self.hosts - self.instances + 1, self.hosts + 1)

    @property
    def lost(self) -> range:
        return self.app[-self.per_rack:]


FLEET = Layout(hosts=200, per_rack=20, instances=100)
QUICK_FLEET = Layout(hosts=8, per_rack=2, instances=4)
FIVE = Layout(hosts=5, per_rack=1, instances=2)


@dataclasses.dataclass
class Loss:
    """The lists have the seconds of each lost host, since its last heartbeat unless the name says otherwise."""

    withdrawn: list[float]
    withdrawn_since_power_loss: list[float]
    replaced: list[float]
    false_verdicts: list[str]
    stalls: int
    leader_memory: dict[str, float]  # in MiB, by the field of /proc/PID/status
    load: float


class Fleet:
    def __init__(self, hosts: Cluster, layout: Layout) -> None:
        self.hosts, self.layout = hosts, layout
        self.bed = importlib.import_module("testbed").Testbed(directory=hosts.directory / "testbed")
        self.token = ""

    def install(self) -> None:
        hosts, layout = self.hosts, self.layout
        inventory = hosts.directory / "inventory/cluster.yaml"
        labeled = re.sub(r"(?m)^  host(\d+): \{",
                         lambda host: f"{host[0]}labels: {{rack: r{(int(host[1]) - 1) // layout.per_rack + 1}}}, ",
                         inventory.read_text())
        # By default, the registry and the masters would be spread over racks.
        inventory.write_text(labeled + f'groups: {{app: "host[{layout.app[0]}-{layout.app[-1]}]"}}\n'
                             f"registry: {{hosts: {[f'host{master}' for master in MASTERS]}}}\n")
        hosts.add_release("app", "1", place=f"{{group: app, count: {layout.instances}, spread: rack}}")
        with (hosts.directory / "inventory/services/app.yaml").open("a") as manifest:
            manifest.write("failover: true\n")
        hosts.output("serve", "--install")
        hosts.output("deploy", "app", "1")
        self.token = hosts.output("token", "add", "bench", "--role", "read").strip()
        wait_for(lambda: all(map(self.sees_every_host, MASTERS)), PATIENCE, "every master sees every host", step=0.2)

    def ask(self, master: int, path: str) -> Any:
        """The API listens on the loopback device of the master's host."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", MASTER_PORT)) as connection:
            connection.sock = self.bed.tcp_socket(master)
            connection.sock.settimeout(PATIENCE)
            connection.sock.connect((connection.host, connection.port))
            connection.request("GET", path, headers={"Authorization": f"Bearer {self.token}"})
            return json.load(connection.getresponse())

    def sees_every_host(self, master: int) -> bool:
        """The answer is an error until the master has read the new token."""
        return bool(self.ask(master, "/api/v1/overview").get("hosts", {}).get("up") == self.layout.hosts)

    def root(self, host: int) -> Path:
        return Path(self.bed.live_root(host), "opt/clusterctl")

    def ready_instances(self) -> Iterator[dict[str, str]]:
        """Yields the host of each ready instance after every change, as a client on a surviving host sees it."""
        with socket.socket(socket.AF_UNIX) as subscriber:
            subscriber.settimeout(PATIENCE)
            subscriber.connect(str(self.root(self.layout.app[0]) / "run/naming.sock"))
            subscriber.sendall(b'{"watch":"app"}\n')
            for line in subscriber.makefile():
                yield {one["instance"]: one["host"] for one in json.loads(line)["endpoints"] if one["state"] == "ready"}

    def cut_power(self) -> float:
        """Returns the time of the loss. The testbed kills hosts in turn, so a firewall first silences them all."""
        backend = importlib.import_module("tblib.namespaced").Backend(self.bed.state, self.bed.state.load())
        backend.set_cuts([[host] for host in self.layout.lost])
        lost_at = time.time()
        for host in self.layout.lost:
            self.bed.kill(host)
        return lost_at

    def last_heartbeats(self) -> dict[str, float]:
        """As the leader has recorded them for the hosts that are down."""
        status = json.loads(self.hosts.output("-o", "json", "status", "app", check=False))
        return {one["host"]: datetime.datetime.fromisoformat(one["down_since"]).timestamp()
                for one in status["outages"] if one["down_since"]}

    def master_logs(self) -> str:
        return "".join(path.read_text() for master in MASTERS
                       for path in self.root(master).glob("services/clusterctl-master/instances/*/log/*"))

    def leader_memory(self) -> dict[str, float]:
        [leader] = [master for master in MASTERS if self.ask(master, "/healthz")["leads"]]
        pid = self.bed.exec(leader, "pgrep", "-of", "serve --installed").stdout.strip()
        status = Path(self.bed.live_root(leader), "proc", pid, "status").read_text()
        return {name: int(size) / 1024 for name, size in re.findall(r"(VmRSS|VmHWM):\s+(\d+)", status)}


def time_failover(updates: Iterator[dict[str, str]], lost: dict[str, str]) -> tuple[dict[str, float], dict[str, float]]:
    """Returns when the instance of each lost host was withdrawn, and when it was ready elsewhere."""
    withdrawn: dict[str, float] = {}
    replaced: dict[str, float] = {}
    for ready in updates:
        now = time.time()
        for instance, host in lost.items():
            if ready.get(instance) != host:
                withdrawn.setdefault(host, now)
            if ready.get(instance, host) != host:
                replaced.setdefault(host, now)
        if len(replaced) == len(lost):
            return withdrawn, replaced
    raise RuntimeError("the naming socket closed before every instance was replaced")


def lose_rack(fleet: Fleet) -> Loss:
    rack = {f"host{number}" for number in fleet.layout.lost}
    updates = fleet.ready_instances()
    placed = next(ready for ready in updates if len(ready) == fleet.layout.instances)
    lost = {instance: host for instance, host in placed.items() if host in rack}
    if sorted(lost.values()) != sorted(rack):
        raise RuntimeError(f"expected one instance on each host of the rack, and found {lost}")
    verdicts_before = down_verdicts(fleet.master_logs())
    with concurrent.futures.ThreadPoolExecutor() as pool:
        failover = pool.submit(time_failover, updates, lost)
        lost_at = fleet.cut_power()
        withdrawn, replaced = failover.result()
    load, memory, logs = os.getloadavg()[0], fleet.leader_memory(), fleet.master_logs()
    verdicts = down_verdicts(logs)
    if not rack <= set(verdicts):
        raise RuntimeError("the masters' logs lack a verdict on a lost host, so they cannot show false ones")
    # A master that stalls times every silence again, and then records a heartbeat that never came.
    heard = {host: min(at, lost_at) for host, at in fleet.last_heartbeats().items()}
    return Loss(withdrawn=[withdrawn[host] - heard[host] for host in rack],
                withdrawn_since_power_loss=[withdrawn[host] - lost_at for host in rack],
                replaced=[replaced[host] - heard[host] for host in rack],
                false_verdicts=[host for host in verdicts if host not in rack]
                + [host for host in verdicts_before if host in rack],
                stalls=logs.count("this master stalled"), leader_memory=memory, load=load)


def down_verdicts(logs: str) -> list[str]:
    """The host of each verdict."""
    return re.findall(r"(host\d+): down: ", logs)


def measure(options: Options, layout: Layout) -> Loss:
    with cluster(options, layout.hosts) as hosts:
        fleet = Fleet(hosts, layout)
        fleet.install()
        return lose_rack(fleet)


def times(name: str, ours: list[float], floor: list[float], limit: float | None = None) -> Figure:
    median = statistics.median(floor)
    return Figure(name, "s", statistics.median(ours), median, target=f"{limit} x one host among five" if limit else "",
                  limit=limit and limit * median,
                  notes=[f"median of {len(ours)}, from {min(ours):.2f} to {max(ours):.2f}"])


def run(options: Options) -> list[Figure]:
    sys.path.append(str(TESTBED.parent))
    layout = QUICK_FLEET if options.quick else FLEET
    singles = [measure(options, FIVE) for _ in range(1 if options.quick else 3)]
    rack = measure(options, layout)
    false_verdicts = [host for loss in (rack, *singles) for host in loss.false_verdicts]
    lost = f"{layout.per_rack} of {layout.hosts} hosts lost"
    return [
        times(f"{lost}: last heartbeat until withdrawn", rack.withdrawn, [one.withdrawn[0] for one in singles], LIMIT),
        times(f"{lost}: power loss until withdrawn", rack.withdrawn_since_power_loss,
              [one.withdrawn_since_power_loss[0] for one in singles]),
        times(f"{lost}: last heartbeat until replaced", rack.replaced, [one.replaced[0] for one in singles]),
        Figure("living hosts called down", "verdicts", len(false_verdicts), target="0", limit=0,
               notes=[f"{rack.stalls} stalls of a master; load {rack.load:.1f} after the failover",
                      *sorted(set(false_verdicts))]),
        *(Figure(name, "MiB", rack.leader_memory[field], statistics.median(one.leader_memory[field] for one in singles))
          for name, field in [("the leader's memory (RSS)", "VmRSS"), ("the leader's peak memory", "VmHWM")])]
