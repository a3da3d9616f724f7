"""Creates and unpacks etcd.tar.gz: a cluster whose registry was migrated to etcd.

It has the layout of data.tar.gz, and etcd's snapshot as operator/etcd.db.
"""

import contextlib
import os
import random
import subprocess

import stored_data
from compat_cluster import HERE, wait_for


def etcdctl(*words):
    return subprocess.run(["etcdctl", *map(str, words)], env={**os.environ, "ETCDCTL_API": "3"}, capture_output=True)


@contextlib.contextmanager
def running_etcd(c, snapshot=None, advertise=stored_data.fixed_address):
    """Runs etcd on a random loopback address, names it in the inventory, and yields its URL."""
    address = "127." + ".".join(str(random.randint(1, 250)) for _ in range(3))
    url, peer = f"http://{address}:12370", f"http://{address}:12380"
    member = [f"--data-dir={c.path}/etcd", f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}"]
    if snapshot:
        etcdctl("snapshot", "restore", snapshot, *member).check_returncode()
    server = subprocess.Popen(["etcd", *member, f"--listen-peer-urls={peer}", f"--listen-client-urls={url}",
                               f"--advertise-client-urls={url}"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        wait_for(lambda: etcdctl("--endpoints", url, "get", "x").returncode == 0, what="etcd's start")
        c.write_hosts(advertise, f"registry: {{engine: etcd, endpoints: ['{url}']}}\n")
        yield url
    finally:
        server.kill()
        server.wait()


def record(c, release):
    stored_data.hide_machine_name(c)
    stored_data.add_fixed_addresses(c)
    c.write_hosts(stored_data.fixed_address)
    c.web(start_timeout="60s")
    for version in "12":
        c.release("web", version)
    c.run("deploy", "web", "1")
    with running_etcd(c) as url:
        c.run("registry", "migrate", "--to", "etcd", "--yes")
        c.run("deploy", "web", "2")
        answers = stored_data.collect_answers(c, ("history", "resolve web"), ())
        etcdctl("--endpoints", url, "snapshot", "save", c.path / "etcd.db").check_returncode()
    stored_data.pack(c, HERE / release / "etcd.tar.gz", ("inventory", "releases", "etcd.db"), answers)


@contextlib.contextmanager
def restored(c, release):
    """Yields the recorded answers while etcd serves the recorded snapshot."""
    answers = stored_data.restore(c, HERE / release / "etcd.tar.gz")
    with running_etcd(c, c.path / "etcd.db"):
        yield answers
