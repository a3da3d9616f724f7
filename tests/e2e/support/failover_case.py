"""A cluster with masters, in which hosts fail."""

import contextlib
import json
import os
import signal
import unittest
from pathlib import Path

from harness import Cluster, namespaces_permitted, wait_for
from serve_harness import Master

FAILOVER = "failover: {after: 4s}\n"


@unittest.skipUnless(namespaces_permitted(), "test hosts with power loss need root and namespaces")
class FailureCase(unittest.TestCase):
    HOSTS = 3

    def setUp(self):
        self.c = self.enterContext(Cluster(self.HOSTS))
        self.cluster_yaml = Path(self.c.inventory, "cluster.yaml").read_text()
        self.groups = {}

    def deploy(self, service, hosts, count=None, more=""):
        """Places `count` instances on the first of these hosts; by default, one on each."""
        self.groups[service] = [f"host{n}" for n in hosts]
        self.c.write("cluster.yaml", f"{self.cluster_yaml}groups: {json.dumps(self.groups)}\n")
        self.c.web(service, place=f"{{group: {service}, count: {count or len(hosts)}}}", more=more)
        self.c.release(service, "1.0.0")
        self.c.run("deploy", service, "1.0.0")

    def master(self, name="first", leads=True):
        master = self.enterContext(Master(self.c, "--name", name))
        if leads:
            master.await_leader()
        self.await_states(master, {n: "up" for n in range(1, self.HOSTS + 1)})
        return master

    def await_states(self, master, wanted):
        def states():
            found = {host["host"]: host["state"] for host in master.get("hosts")["hosts"]}
            return all(found[f"host{n}"] == state for n, state in wanted.items())

        wait_for(states, what=f"the host states {wanted}")

    def seen_on(self, host, service):
        """What clients on a host see, as "HOST STATE" per instance."""
        endpoints = self.c.registry_file(host)["services"][service]["endpoints"]
        return [f"{endpoint['host']} {endpoint['state']}" for endpoint in endpoints]

    def await_seen(self, host, service, *wanted):
        try:
            wait_for(lambda: self.seen_on(host, service) == list(wanted))
        except AssertionError:
            self.assertEqual(self.seen_on(host, service), list(wanted))

    def servers(self, host, service):
        return self.c.processes(host, f"^/usr/bin/python3 .*/{service}/.*bin/server")

    @contextlib.contextmanager
    def frozen(self, host):
        """Stops every process of the host. Its kernel still accepts connections."""
        namespace = os.readlink(f"/proc/{self.c.bed.pid(host)}/ns/pid")
        pids = []
        for name in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                if os.readlink(f"/proc/{name}/ns/pid") == namespace:
                    os.kill(int(name), signal.SIGSTOP)
                    pids.append(int(name))
        try:
            yield
        finally:
            for pid in pids:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGCONT)
