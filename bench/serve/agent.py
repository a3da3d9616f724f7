"""The agent for Consul's clients beside a real one, each with a blocking query for every service."""

import concurrent.futures
import contextlib
import re
import socket
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path

from . import peers
from .cluster import Cluster, seconds_until

SERVICES = [f"listed{number}" for number in range(100)]
MANIFEST = """service: {service}
place: {{hosts: [host2], per_host: {count}}}
release: none
user: root
run: [/bin/sleep, infinity]
ports: {{main: {{socket: true}}}}
health: {{ready: {{exec: [/bin/true]}}}}
upgrade: {{drain: 0s, observe: 0s}}
"""
Measured = tuple[list[float], float]  # the milliseconds of each change, and the resident MB


@contextlib.contextmanager
def client(port: int, *prefix: str) -> Iterator[Callable[[], float]]:
    """Yields a function that waits for the next answer, and returns its time."""
    command = [*prefix, sys.executable, str(Path(__file__).with_name("agent_client.py")), str(port), *SERVICES]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        def next_answer() -> float:
            assert process.stdout
            return float(process.stdout.readline())

        try:
            next_answer()
            time.sleep(2)  # the other queries begin
            yield next_answer
        finally:
            process.kill()


def resident_mb(process: Path) -> float:
    return int(re.findall(r"VmRSS:\s*(\d+)", (process / "status").read_text())[0]) / 1024


def own(cluster: Cluster, runs: int) -> Measured:
    """A change counts from its arrival at another subscriber of the shim."""
    with (cluster.inventory / "cluster.yaml").open("a") as file:
        file.write("consul: {hosts: host1}\n")
    for service in SERVICES:
        (cluster.inventory / f"services/{service}.yaml").write_text(
            MANIFEST.format(service=service, count=2 if service == SERVICES[0] else 1))
    cluster.run("apply", "--set", f"{SERVICES[0]}=system")
    root = cluster.live_root(1)
    delays = []
    with (client(8500, "nsenter", f"--net={root.parent}/ns/net") as next_answer,
          socket.socket(socket.AF_UNIX) as subscriber, concurrent.futures.ThreadPoolExecutor(1) as pool):
        subscriber.connect(str(cluster.naming_socket))
        subscriber.sendall(b'{"watch":"%s"}\n' % SERVICES[0].encode())
        updates = subscriber.makefile()
        updates.readline()
        for run in range(runs):
            command = pool.submit(cluster.run, "undrain" if run % 2 else "drain", f"{SERVICES[0]}/1")
            updates.readline()
            changed = time.monotonic()
            delays.append(max(0.0, next_answer() - changed) * 1000)
            command.result()
        [status] = cluster.json("status", "clusterctl-consul")["instances"]
        return delays, resident_mb(root / f"proc/{status['pid']}")


def consul(directory: Path, runs: int) -> Measured:
    """One server and one client agent. A change counts from the request that switches maintenance mode."""
    server, ports = peers.free_ports("http", "serf_lan", "server"), peers.free_ports("http", "serf_lan", "server")
    unused = {"dns": -1, "serf_wan": -1, "grpc": -1}
    url = f"http://{peers.LOOPBACK}:{ports['http']}/v1"
    with (peers.agent("consul", "-config-file", directory / "consul-server",
                      {"node_name": "server", "server": True, "bootstrap_expect": 1, "ports": server | unused}),
          peers.agent("consul", "-config-file", directory / "consul-client",
                      {"node_name": "client", "ports": ports | unused, "retry_interval": "1s",
                       "retry_join": [f"{peers.LOOPBACK}:{server['serf_lan']}"],
                       "limits": {"http_max_conns_per_client": 1000},
                       "services": [{"name": name} for name in SERVICES]}) as process):
        seconds_until(lambda: len(peers.ask(f"{url}/catalog/services")) > len(SERVICES), every=0.2)
        delays = []
        with client(ports["http"]) as next_answer:
            for run in range(runs):
                switch = f"{url}/agent/service/maintenance/{SERVICES[0]}?enable={'false' if run % 2 else 'true'}"
                changed = time.monotonic()
                urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                    urllib.request.Request(switch, method="PUT")).close()
                while (answered := next_answer()) < changed:
                    pass
                delays.append((answered - changed) * 1000)
                time.sleep(0.5)  # each change has its own answer
            return delays, resident_mb(Path(f"/proc/{process.pid}"))
