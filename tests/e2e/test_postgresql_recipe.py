"""Follows docs/recipes/postgresql.md with Debian's PostgreSQL and restic."""

import os
import re
import unittest

from harness import Cluster
from recipe_steps import follow_steps, read_recipe

PAGE = read_recipe("postgresql.md")
SECTIONS = dict(re.findall(r"^## (.*?)\n(.*?)(?=^## |\Z)", PAGE, re.M | re.S))


class ClusterWithPasswords(Cluster):
    def environment(self):
        return {**super().environment(), "DB_PASSWORD": "database-password", "RESTIC_PASSWORD": "restic-password"}


@unittest.skipUnless(os.environ.get("TEST_VARIANTS") == "all", "runs with --full")
class RecipeTest(unittest.TestCase):
    def follow(self, heading, exits=(0,)):
        follow_steps(self.c, SECTIONS[heading], exits)

    def query(self, sql):
        return self.c.run("run", "backup", "--", "psql", "-Atc", sql).stdout.strip()

    def test_the_rows_come_back_after_the_loss_of_the_host(self):
        c = self.c = self.enterContext(ClusterWithPasswords(3))
        c.append("cluster.yaml", "groups: {database: [host2, host3]}\n")
        self.follow("The server")
        self.follow("Backups")
        self.query("create table orders as select generate_series(1, 1000) as n")

        self.follow("Move the server")
        self.assertEqual(c.endpoints("postgres")[0]["host"], "host3")
        self.assertRegex(c.run("logs", "postgres").stdout, "database system was shut down at")
        self.query("insert into orders select generate_series(1001, 2000)")
        self.follow("Backups")
        self.query("insert into orders values (0)")

        c.bed.kill(3)
        self.follow("Restore after the loss of its host", exits=(0, 4))
        self.assertEqual(self.query("select count(*), min(n), max(n) from orders"), "2000|1|2000")
        self.assertEqual(c.instances("backup", check=None)["backup/0"]["state"], "ready")


if __name__ == "__main__":
    unittest.main()
