"""Upgrades the shims below running containers. run.py calls it."""

import json
import unittest
from pathlib import Path

from compat_cluster import CompatCluster, wait_for
import images

check = unittest.TestCase()

# Counts over one connection through its link, and uses a new one for each step too. Any failure ends it.
COUNTER = """trap exit TERM; exec 3<>/dev/tcp/db/6379
while sleep 0.1; do
  echo INCR steps >&3; read -u3 count
  exec 4<>/dev/tcp/db/6379; echo PING >&4; read -u4
  echo "$count" >>/data/counts
done"""


def upgrade_containers(old: Path, new: Path) -> None:
    with CompatCluster(old, containers=True) as c:
        def deploy(service: str, host: str, image: images.Image, **keys: object) -> None:
            c.manifest(service, json.dumps({"service": service, "image": True, "place": {"hosts": [host]},
                                            "stateful": True, "volumes": {"data": "/data"}, **keys}))
            c.run("deploy", service, "1", "--image", image.oci(c.path / service))

        def processes() -> dict[str, tuple[int, int]]:
            return {name: (one["pid"], one["restarts"]) for name, one in c.instances().items()}

        def inside(script: str) -> str:
            return str(c.run("run", "--inside", "app", "--", "bash", "-ec", script).stdout)

        def check_network() -> None:
            counts = inside("cat /data/counts").split()
            check.assertEqual(counts[0], ":1")
            wait_for(lambda: len(inside("cat /data/counts").split()) > len(counts) + 5, what="more steps")
            check.assertIn("SSH-", inside(f"read -t 30 line </dev/tcp/{c.bed.addr(3)}/22; echo $line"))

        deploy("db", "host2", images.redis(), ports={"main": {"inside": 6379}})
        deploy("app", "host1", images.shell(), user="auto", connect={"db": "db"}, run=["bash", "-ec", COUNTER])
        before = processes()

        c.binary = str(new)
        c.run("bootstrap")
        check.assertEqual({host["shim_version"] for host in c.json("status")["hosts"]}, {c.json("version")["version"]})
        c.run("apply")
        check_network()
        check.assertEqual((processes(), c.json("plan")["empty"]), (before, True))

        c.run("restart", "db", "--yes")
        c.run("restart", "app", "--yes")
        check_network()
