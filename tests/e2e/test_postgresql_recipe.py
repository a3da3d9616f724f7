"""Follows docs/recipes/postgresql.md with Debian's PostgreSQL and restic."""

import os
import unittest

from backups import BackupCluster
from recipe_steps import follow_steps, read_recipe, sections_of

PAGE = read_recipe("postgresql.md")
SECTIONS = sections_of(PAGE)


@unittest.skipUnless(os.environ.get("TEST_VARIANTS") == "all", "runs with --full")
class RecipeTest(unittest.TestCase):
    def follow(self, heading):
        follow_steps(self.c, SECTIONS[heading])

    def query(self, sql):
        return self.c.run("run", "--inside", "postgres", "--", "psql", "-Atc", sql, "shop").stdout.strip()

    def test_the_rows_come_back_after_the_loss_of_the_host(self):
        c = self.c = self.enterContext(BackupCluster(3))
        self.follow("The server")
        self.query("create table orders as select generate_series(1, 1000) as n")

        self.follow("Move the server")
        self.assertEqual(c.endpoints("postgres")[0]["host"], "host3")
        self.assertRegex(c.run("logs", "postgres").stdout, "database system was shut down at")
        self.query("insert into orders select generate_series(1001, 2000)")
        c.run("data", "backup", "postgres")
        self.query("insert into orders values (0)")

        c.bed.kill(3)
        self.follow("Restore after the loss of its host")
        self.assertEqual(self.query("select count(*), min(n), max(n) from orders"), "2000|1|2000")


if __name__ == "__main__":
    unittest.main()
