"""Follows docs/recipes/redis.md and etcd.md with Debian's packages, on hosts that have private addresses."""

import re
import shlex
import unittest
from pathlib import Path
from unittest import mock

from network_harness import NetworkCase

RECIPES = Path(__file__).resolve().parents[2] / "docs/recipes"


class StoreRecipesTest(NetworkCase):
    def setUp(self):
        c = self.cluster(3)
        for host in 1, 2, 3:
            self.add_address(host, self.second_address(host))
            self.advertise(host, self.second_address(host))
        c.append("cluster.yaml", "groups: {cache: [host2, host3], coordinators: [host1, host2, host3]}\n")
        self.enterContext(mock.patch.object(c, "environment",
                                            return_value={**c.environment(), "REDIS_PASSWORD": "sesame"}))

    def follow(self, page):
        for language, block in re.findall(r"```(\w+)\n(.*?)```", (RECIPES / page).read_text("utf-8"), re.S):
            if language == "sh":
                for line in block.splitlines():
                    self.c.run("--yes", *shlex.split(line, comments=True)[1:])
            elif path := re.search(r"inventory/(\S+)", block):
                self.c.write(path[1], block)

    def check_only_private(self, port):
        with self.c.bed.tcp_socket(1) as client:
            self.assertRaises(ConnectionRefusedError, client.connect, (self.c.bed.addr(3), port))

    def test_redis(self):
        self.follow("redis.md")
        self.assertEqual(self.c.bed.exec(1, f"redis-cli -h {self.second_address(3)} -a sesame ping").stdout, "PONG\n")
        self.check_only_private(6379)

    def test_etcd(self):
        self.follow("etcd.md")
        members = self.c.bed.exec(1, f"etcdctl --endpoints {self.second_address(3)}:2379 member list").stdout
        self.assertEqual(members.count(", started,"), 3, members)
        self.check_only_private(2379)


if __name__ == "__main__":
    unittest.main()
