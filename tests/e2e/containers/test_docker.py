"""Containers beside a real Docker on one test host."""

import fnmatch
import json
import os
import socket
import subprocess
import time
import unittest
from pathlib import Path
from typing import Any

import docker_host
import images
from docker_host import Docker
from harness import wait_for
from nat_case import NAME_SERVER, NatTest
from probe_image import PROBE, probe_image

MANUAL = Path(__file__).parents[3] / "docs/reference/containers.md"
IDLE_SECONDS = int(os.environ.get("IDLE_SECONDS", 240))

# Words of a row in the manual's table, and the observations that the row explains.
DIFFERENCES = {
    "`setuid: true`": ["NoNewPrivs", "set-user-ID"],
    "`net_raw` and `mknod`": ["capability 13 in *", "capability 27 in *", "raw socket"],
    "user namespace": ["user namespace"],
    "`PYTHONUNBUFFERED`": ["env CLUSTERCTL_*", "env PORT_*", "env PYTHONUNBUFFERED"],
    "open files and core dumps": ["RLIMIT_NOFILE", "RLIMIT_CORE"],
    "`/dev/shm`": ["size of /dev/shm"],
    "extended attributes": ["attributes /files/noted"],
    "host name": ["host name", "env HOSTNAME"],
    "`host.docker.internal`": ["name host.docker.internal", "name listed.test"],
    "all UDP clients": ["UDP client"],
    "A link carries only TCP": ["neighbor by UDP"],
    "`out0`": ["interfaces"],
}


class Comparison(NatTest):
    OPTIONS = docker_host.CLUSTER_OPTIONS
    maxDiff = None

    def start_peers(self) -> None:
        bed = self.c.bed
        for words in [PROBE, "peer"], [NAME_SERVER, bed.addr(2), "c0000207"]:
            server = self.enterContext(subprocess.Popen(bed.exec_command(2, "/usr/bin/python3", "-c", *words),
                                                        stdout=subprocess.PIPE))
            self.addCleanup(server.kill)
            self.assertTrue(server.stdout.readline())
        (bed.live_root(1) / "etc/resolv.conf").write_text(f"nameserver {bed.addr(2)}\nsearch corp.test\n")
        bed.exec(1, "echo 192.0.2.9 listed.test >>/etc/hosts")

    def start_both(self, docker: Docker, name: str, *options: str, **keys: Any) -> None:
        """clusterctl gets the image from the real `docker save`."""
        docker("run", "--detach", "--name", name, "--network", "project", "--volume", "/usr:/usr:ro", *options,
               "probe:1", *keys.get("run", []))
        self.manifest(name, mounts=[{"host": "/usr", "inside": "/usr", "read_only": True}], **keys)
        saved = subprocess.check_output(["docker", "save", "probe:1"], env=docker.environment())
        self.piped("deploy", name, "1", "--image", "-", data=saved)
        wait_for(lambda: "listening" in docker("logs", name), what=f"Docker's {name}")

    def start_probes(self, docker: Docker, user: str, port: int) -> list[socket.socket]:
        """Returns a connection to our probe, and one to Docker's."""
        self.start_both(docker, user, "--user", user, "--volume", f"{user}:/data", "--publish", f"{port + 1}:80",
                        "--publish", f"{port + 101}:7000/udp",
                        user=user, connect={"db": "db"}, volumes={"data": "/data"}, stateful=True,
                        ports={"main": {"inside": 80, "port": port},
                               "echo": {"inside": 7000, "port": port + 100, "protocol": "udp"}})
        return [self.enterContext(socket.create_connection((self.c.bed.addr(1), one), 120)) for one in (port, port + 1)]

    def report(self, probe: socket.socket) -> dict[str, Any]:
        address, port = probe.getpeername()
        probe.sendall(b"\n")
        with probe.makefile() as answer, socket.socket(type=socket.SOCK_DGRAM) as client:
            client.settimeout(60)
            client.sendto(b"\n", (address, port + 100))
            return {**json.loads(answer.readline()), "UDP client": client.recv(100).decode()}

    def test_the_manual_lists_every_difference_that_a_program_sees(self) -> None:
        self.start_peers()
        docker = Docker(self.c.bed)
        docker.load("probe:1", probe_image(self.c.bed.addr(2)))
        docker("network", "create", "project")
        self.start_both(docker, "db", run=["peer"], ports={"main": {"inside": 7000}})
        pairs = {user: self.start_probes(docker, user, port) for user, port in (("root", 8000), ("app", 8002))}
        reports = {user: list(map(self.report, pair)) for user, pair in pairs.items()}

        patterns = sum(DIFFERENCES.values(), [])
        unexplained = [f"{key} as {user}: {ours.get(key)} here, {theirs.get(key)} under Docker"
                       for user, (ours, theirs) in reports.items() for key in sorted({*ours, *theirs})
                       if ours.get(key) != theirs.get(key) and not any(fnmatch.fnmatch(key, one) for one in patterns)]
        self.assertFalse(len(unexplained), "\n".join(unexplained))
        table = MANUAL.read_text().split("## Differences from Docker")[1].split("\n## ")[0]
        self.assertEqual([words for words in DIFFERENCES if words not in table], [])

        time.sleep(IDLE_SECONDS)  # the silence is what is tested: it outlasts the timeouts of UDP flows
        self.assertEqual({user: list(map(self.report, pair)) for user, pair in pairs.items()}, reports)


class Beside(NatTest):
    OPTIONS = docker_host.CLUSTER_OPTIONS

    def test_both_reach_out_when_docker_comes_later_and_restarts(self) -> None:
        bed = self.c.bed

        def check_docker() -> None:
            self.assertIn("SSH-", docker("run", "--rm", "shell:1", "bash", "-c",
                                         f"read -t 30 line </dev/tcp/{bed.addr(2)}/22 && echo $line"))

        self.manifest("web", ports={"main": {"inside": 80}}, network="nat")
        self.deploy("web", images.nginx("1"))
        docker = Docker(bed)
        docker.load("shell:1", images.shell())
        for change in lambda: None, docker.restart, lambda: self.c.run("restart", "web"):
            change()
            self.assertIn("-P FORWARD DROP", bed.exec(1, "iptables -S FORWARD").stdout)
            self.assertIn("SSH-", self.connects("web", bed.addr(2), 22))
            self.assertEqual(self.client_address("web", 2), bed.addr(2))
            check_docker()
        self.c.run("unbootstrap", "host1", "--yes")
        check_docker()


if __name__ == "__main__":
    unittest.main()
