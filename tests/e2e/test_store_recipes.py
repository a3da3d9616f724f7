"""Follows docs/recipes/redis.md and etcd.md with Debian's packages, on hosts that have private addresses."""

import unittest
from unittest import mock

from network_harness import NetworkCase
from recipe_steps import follow_steps, read_recipe


class StoreRecipesTest(NetworkCase):
    def setUp(self):
        c = self.cluster(3)
        for host in 1, 2, 3:
            self.add_address(host, self.second_address(host))
            self.advertise(host, self.second_address(host))
        c.append("cluster.yaml", "groups: {cache: [host2, host3], coordinators: [host1, host2, host3]}\n")
        self.enterContext(mock.patch.object(c, "environment",
                                            return_value={**c.environment(), "REDIS_PASSWORD": "sesame"}))

    def check_only_private(self, port):
        with self.c.bed.tcp_socket(1) as client:
            self.assertRaises(ConnectionRefusedError, client.connect, (self.c.bed.addr(3), port))

    def test_redis(self):
        follow_steps(self.c, read_recipe("redis.md").partition("Clients reach it")[0])
        self.assertEqual(self.c.bed.exec(1, f"redis-cli -h {self.second_address(3)} -a sesame ping").stdout, "PONG\n")
        self.check_only_private(6379)

        c, data = self.c, "/opt/clusterctl/services/redis/instances/0/data"
        client = f"redis-cli -h {self.second_address(3)} -a sesame"
        c.bed.exec(1, f"{client} set order kept")
        c.run("stop", "redis", "-y")
        log = c.bed.exec(3, f"ls {data}/appendonlydir/*incr.aof").stdout.strip()
        c.bed.exec(3, rf"printf '*3\r\n$3\r\nse' >>{log}; truncate -s +5000 {log}; cp {log} /opt/torn")
        c.run("start", "redis")
        self.assertEqual(c.bed.exec(1, f"{client} get order").stdout, "kept\n")
        c.bed.exec(3, f"cmp /opt/torn {data}/torn-*.aof")

        c.run("stop", "redis", "-y")
        c.bed.exec(3, f"dd if=/dev/zero of={log} bs=4 count=1 conv=notrunc; cp {log} /opt/damaged")
        self.assertNotEqual(c.run("start", "redis", check=None).returncode, 0)
        c.bed.exec(3, f"cmp /opt/damaged {log}")

    def test_etcd(self):
        follow_steps(self.c, read_recipe("etcd.md"))
        members = self.c.bed.exec(1, f"etcdctl --endpoints {self.second_address(3)}:2379 member list").stdout
        self.assertEqual(members.count(", started,"), 3, members)
        self.check_only_private(2379)


if __name__ == "__main__":
    unittest.main()
