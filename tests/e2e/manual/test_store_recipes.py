"""Follows docs/recipes/redis.md and etcd.md with Debian's packages, on hosts that have private addresses."""

import unittest
from pathlib import Path
from unittest import mock

from harness import wait_for
from network_harness import NetworkCase
from recipe_steps import follow_steps, read_recipe


class StoreRecipesTest(NetworkCase):
    def setUp(self):
        c = self.cluster(4)
        for host in 1, 2, 3, 4:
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
        c.bed.exec(1, f"{client} set imported yes; {client} save")
        c.run("stop", "redis", "-y")
        c.bed.exec(3, f"rm -r {data}/appendonlydir")  # as after the import of a dump.rdb
        c.run("start", "redis")
        self.assertEqual(c.bed.exec(1, f"{client} get imported").stdout, "yes\n")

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

    def test_a_dead_member_of_etcd_is_replaced(self):
        def etcdctl(host, line):
            return self.c.bed.exec(1, f"etcdctl --endpoints {self.second_address(host)}:2379 {line}",
                                   check=False).stdout

        follow_steps(self.c, read_recipe("etcd.md"))
        etcdctl(1, "put order kept")
        self.c.bed.kill(3)
        [dead] = [line.split(",")[0] for line in etcdctl(1, "member list").splitlines() if "host3" in line]
        for line in f"remove {dead}", f"add host4 --peer-urls=http://{self.second_address(4)}:2380":
            wait_for(lambda: etcdctl(1, f"member {line}"), what=line)
        cluster = Path(self.c.inventory, "cluster.yaml")
        cluster.write_text(cluster.read_text().replace("coordinators: [host1, host2, host3]",
                                                       "coordinators: [host1, host2, host4]"))
        self.c.edit("etcd", "STATE: new", "STATE: existing")
        self.c.run("apply", "etcd", "--skip-unreachable", "--without-data", "--yes", check=4)
        self.assertEqual(etcdctl(4, "get order").split(), ["order", "kept"])
        self.assertEqual(etcdctl(4, "member list").count(", started,"), 3)


if __name__ == "__main__":
    unittest.main()
