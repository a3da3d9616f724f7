"""Follows docs/recipes/postgresql.md with Debian's PostgreSQL and restic."""

import shutil
import subprocess
import unittest

from backups import BackupCluster
from conda_forge import install_from_conda_forge
from recipe_steps import follow_steps, read_recipe, sections_of

PAGE = read_recipe("postgresql.md")
SECTIONS = sections_of(PAGE)


class RecipeTest(unittest.TestCase):
    def follow(self, heading):
        follow_steps(self.c, SECTIONS[heading])

    def query(self, sql):
        return self.c.run("run", "--inside", "postgres", "--", "psql", "-Atc", sql, "shop").stdout.strip()

    def test_the_rows_come_back_after_the_loss_of_the_host(self):
        c = self.c = self.enterContext(BackupCluster(3))
        self.follow("The server")
        self.query("create table orders as select generate_series(1, 1000) as n")

        self.follow("Roles, extensions and databases")
        self.query("grant select on orders to report")

        self.follow("Move the server")
        self.assertEqual(c.endpoints("postgres")[0]["host"], "host3")
        self.assertRegex(c.run("logs", "postgres").stdout, "database system was shut down at")
        self.query("insert into orders select generate_series(1001, 2000)")
        c.run("data", "backup", "postgres")
        self.query("insert into orders values (0)")

        c.bed.kill(3)
        self.follow("Restore after the loss of its host")
        self.assertEqual(self.query("select count(*), min(n), max(n) from orders"), "2000|1|2000")
        self.assertEqual(self.query("select has_table_privilege('report', 'orders', 'select'), "
                                    "to_regclass('pg_stat_statements')"), "t|pg_stat_statements")

    @unittest.skipUnless(shutil.which("micromamba"), "Debian has one major version, so another comes from conda-forge")
    def test_a_major_upgrade(self):
        c = self.c = self.enterContext(BackupCluster(2))
        newer = f"{c.directory}/newer"
        install_from_conda_forge(newer, "postgresql=17")
        subprocess.run(["cp", "-a", newer, c.bed.live_root(2) / "opt/17"], check=True)
        # It looks for its time zones where it was installed.
        c.bed.exec(2, f"mkdir -p {c.directory} /opt/both/15; ln -sT /opt/17 {newer}; ln -s /opt/17 /opt/both/17; "
                      "mount --bind /usr/lib/postgresql/15 /opt/both/15; mount --rbind /opt/both /usr/lib/postgresql")
        # That build cannot notify.
        follow_steps(c, SECTIONS["The server"].replace("{notify: true}", "{exec: [pg_isready], timeout: 30s}"))
        self.query("create table orders as select generate_series(1, 1000) as n")
        self.follow("Upgrade to a new major version")
        self.assertRegex(self.query("select count(*), version() from orders"), r"^1000\|PostgreSQL 17")


if __name__ == "__main__":
    unittest.main()
