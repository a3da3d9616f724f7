"""HAProxy's CPU time for a request, with the shim's config and with the same config without the relay."""

import contextlib
import re
import shutil
import socket
import statistics
import subprocess
from collections.abc import Iterator
from pathlib import Path

from figures import Figure
from serve.cluster import Cluster, seconds_until

REQUESTS = 2000
RELAY_RULES = re.compile(r"^\.if .*\n(  .*\n)*?  .*txn\.relayed.*\n(  .*\n)*\.endif\n", re.M)


@contextlib.contextmanager
def proxy(files: Path, copy: Path, has_relay: bool) -> Iterator[tuple[int, int]]:
    """Runs a copy of the host's proxy on loopback. Yields its PID and its HTTPS port."""
    shutil.copytree(files, copy, ignore=shutil.ignore_patterns("*.sock", "after-*"))
    config = (copy / "haproxy.cfg").read_text()
    if not has_relay:
        config, removed = RELAY_RULES.subn("", config)
        assert removed == 3, "the rules of the relay have changed"
    with socket.create_server(("127.0.0.1", 0)) as listener:
        config = config.replace("  bind fd@3\n", "").replace("fd@4", f"fd@{listener.fileno()}")
        (copy / "haproxy.cfg").write_text(config.replace(" strict-sni", ""))
        with subprocess.Popen(["haproxy", "-db", "-f", "haproxy.cfg"], cwd=copy, pass_fds=[listener.fileno()],
                              stdout=subprocess.DEVNULL) as process:
            try:
                seconds_until((copy / "api.sock").exists)
                yield process.pid, listener.getsockname()[1]
            finally:
                process.kill()


def microseconds_each(pid: int, port: int, body: Path | None) -> float:
    def used() -> int:
        return sum(int(path.read_text().split()[0]) for path in Path(f"/proc/{pid}/task").glob("*/schedstat"))

    options = ["-p", str(body)] if body else []
    before = used()
    report = subprocess.check_output(["ab", "-qk", "-c", "8", "-n", str(REQUESTS), "-H", "Host: site.test", *options,
                                      f"https://127.0.0.1:{port}/"], text=True)
    assert "Non-2xx" not in report and re.search(rf"Keep-Alive requests: +{REQUESTS}", report), report
    return (used() - before) / REQUESTS / 1000


def request_costs(cluster: Cluster, quick: bool) -> list[Figure]:
    files, body = cluster.live_root(1) / "opt/clusterctl/ingress", cluster.directory / "body"
    body.write_bytes(bytes(1000))
    figures = []
    with proxy(files, cluster.directory / "ours", True) as ours, \
            proxy(files, cluster.directory / "floor", False) as floor:
        for method, factor, target in (("GET", 1.05, "the same, within 5% of noise"),
                                       ("POST", 1.5, "1.5 times that without the relay")):
            sent = body if method == "POST" else None
            rounds = [[microseconds_each(*one, sent) for one in (ours, floor)] for _ in range(1 if quick else 21)]
            cost, least = (statistics.median(times) for times in zip(*rounds))
            figures.append(Figure(f"CPU time of a {method}", "us", cost, least, target=target, limit=factor * least))
    return figures
