"""The order of a shutdown, and the endpoints and instances of a host after a boot."""

import json
import unittest
from pathlib import Path

from harness import wait_for
from host_shutdown import EXEC_STOP
from network_harness import NetworkCase


class BootTest(NetworkCase):
    def test_a_service_stops_before_its_dependency(self):
        c = self.cluster(1)
        self.server(1)
        self.client(1, ["/bin/bash", "-c",
                        "trap 'head -1 </dev/tcp/127.0.0.1/$LINK >last; exit' TERM; >last; sleep 9999 & wait"],
                    health={"ready": {"exec": ["/usr/bin/test", "-e", "last"]}})
        c.run("apply", "--yes", "--set", "db=system")
        c.bed.exec(1, "sh", "-ec", EXEC_STOP)
        self.assertEqual(Path(c.root_path(1, "services/app/instances/0/data/last")).read_text(),
                         f"host1 {c.bed.addr(1)}\n")
        self.assertEqual(c.processes(1, "socketserver"), [])

    def test_an_instance_is_retried_until_its_address_arrives(self):
        c = self.cluster(1)
        private = self.second_address(1)
        self.add_address(1, private)
        self.advertise(1, private)
        self.server(1, restart={"backoff": "10ms..20ms", "limit": "2 in 1m"})
        c.run("deploy", "db")
        c.bed.kill(1)
        c.bed.boot(1)
        wait_for(lambda: "crash loop" in c.run("events", check=None).stdout, what="the crash loop")
        self.add_address(1, private)
        self.assertEqual(wait_for(lambda: self.greeting(1, 5432, private), what="the server"), f"host1 {private}")


class PowerCutTest(NetworkCase):
    def test_acknowledged_endpoints_survive(self):
        c = self.cluster(3, real_disks=True)
        c.append("cluster.yaml", "registry: {hosts: [host1]}\n")
        self.server(1)
        self.client(3)
        c.run("apply", "--yes", "--set", "db=system")
        port = self.link_port()
        for host in 2, 1, 2:
            self.server(host)
            c.run("deploy", "db")
            unsynced = c.bed.root(3) / "unsynced"
            unsynced.write_text("lost")
            c.bed.kill(3)
            self.assertFalse(unsynced.exists() and unsynced.read_text())
            c.bed.boot(3)
            self.assertEqual(wait_for(lambda: self.greeting(3, port), what="the link"), f"host{host} {c.bed.addr(3)}")
            known = json.loads(Path(c.root_path(3, "registry/services/db.json")).read_text())
            self.assertEqual(known["revision"], c.json("resolve", "db")["revision"])


if __name__ == "__main__":
    unittest.main()
