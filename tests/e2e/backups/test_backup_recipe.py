"""Follows docs/recipes/backup.md with PostgreSQL, MariaDB, SQLite and uploads."""

import json
import re
import subprocess
import tempfile
import unittest

import images
import yaml
from backups import PASSWORD, ROOT, VAULT, BackupCluster
from recipe_steps import manifest_of_the_guide, paste, read_recipe, sections_of

PAGE = read_recipe("backup.md")
SECTIONS = sections_of(PAGE)


# What the manual of 0.7.0 had in place of `database`.
SCRIPTED_POSTGRES = {"dump": ["pg_dumpall", "--clean", "--if-exists"], "load": ["false"]}
SCRIPTED_MARIADB = {"dump": ["mariadb-dump", "-h127.0.0.1", "-uroot", "--single-transaction", "--routines", "--events",
                             "--add-drop-database", "--all-databases", "--flush-privileges"], "load": ["false"]}


def back_up_by_script(c, database, scripts):
    """Returns the ID of the snapshot."""
    built_in, scripted = f'"database": "{database}"', json.dumps(scripts)[1:-1]
    c.edit("db", built_in, scripted)
    c.text("apply", "db", "-y")
    snapshot = c.snapshots("db")[-1]["id"]
    c.edit("db", scripted, built_in)
    c.text("apply", "db", "-y")
    return snapshot


def lines_for(program):
    return yaml.safe_load(re.search(rf"```yaml\n(# {program}.*?)```", PAGE, re.S)[1])["backup"]


def commands_of(heading):
    return re.search(r"```sh\n(.*?)```", SECTIONS[heading], re.S)[1]


def follow(c, heading):
    return paste(c, commands_of(heading), "--yes")


def describe(c, service, **keys):
    c.manifest(service, json.dumps({"service": service, "stateful": True,
                                    "place": {"group": "database", "count": 1}, **keys}))


def inside(c, service, *command):
    return c.run("run", "--inside", service, "--", *command).stdout.strip()


class RecipeTest(unittest.TestCase):
    def cluster_with_postgres(self):
        c = self.enterContext(BackupCluster(3, containers=True))
        describe(c, "db", image=True, ports={"main": 5432},
                 env={"POSTGRES_USER": "shop", "POSTGRES_DB": "shop", "PGUSER": "shop"},
                 volumes={"data": "/var/lib/postgresql/data", "exports": "/exports"}, health={"ready": {"tcp": "main"}},
                 mounts=[{"host": "/usr", "inside": "/usr", "read_only": True}],
                 backup={**manifest_of_the_guide()["backup"], "volume": "data"})
        image = images.postgres("create table orders (n int primary key); insert into orders values (0);"
                                "create table drafts ()")
        c.run("release", "add", "db", "15", "--image", image.oci(tempfile.mkdtemp(dir=c.directory)))
        describe(c, "client", stateful=False, release="none", place={"hosts": ["host1"]}, run=["sleep", "100000"],
                 connect={"db": "db"}, env={"PGHOST": "{{connect.db.host}}", "PGPORT": "{{connect.db.port}}"})
        return c

    def test_postgresql_in_an_image(self):
        def query(sql):
            return inside(c, "client", "psql", "-U", "shop", "-Atc", sql)

        c = self.cluster_with_postgres()
        self.assertIn("do not cover the volume exports", c.text("deploy", "db", "15"))
        c.run("deploy", "client")
        query("insert into orders select generate_series(1, 200000)")
        query("create role reader; grant select on orders to reader; drop table drafts")
        query("create database other")
        inside(c, "db", "sh", "-c", "echo kept >/exports/report")
        scripted = back_up_by_script(c, "postgres", SCRIPTED_POSTGRES)
        query("create table items (n int references orders); delete from orders where n > 5")
        follow(c, "Prove it")
        self.assertEqual(query("select count(*) from orders"), "6")
        c.text("data", "restore", "db/0", "-y", "--snapshot", scripted)
        self.assertEqual(query("select count(*), to_regclass('items') from orders"), "200001|")
        self.assertEqual(inside(c, "db", "cat", "/exports/report"), "kept")

        query("insert into orders values (-1)")
        c.bed.kill(2)
        self.assertIn("clusterctl data restore db/0", json.dumps(c.problems("db")["host"]["next"]))
        follow(c, "Lose a host")
        self.assertEqual(query("select count(*), min(n) from orders"), "200001|0")
        self.assertEqual(query("select has_table_privilege('reader', 'orders', 'select'), to_regclass('drafts'), "
                               "has_database_privilege('other', 'connect')"), "t||t")

        alone = commands_of("Restore with restic alone").replace("s3:https://s3.example.com/acme", VAULT)
        alone = f"ORIGIN={c.snapshots('db')[-1]['origin']}\n{alone}"
        listing = c.bed.exec(1, f"cd /tmp; export RESTIC_PASSWORD={PASSWORD}\n{alone}grep COPY shop.dump")
        self.assertIn("COPY public.orders", listing.stdout)

        lost, c = c, self.cluster_with_postgres()
        subprocess.run(["cp", "-a", f"{lost.bed.live_root(1)}{VAULT}/demo", f"{c.bed.live_root(1)}{VAULT}"], check=True)
        self.assertIn("waits for its data", follow(c, "Lose all hosts"))
        c.run("deploy", "client")
        self.assertEqual(query("select count(*) from orders"), "200001")

    def test_mariadb(self):
        c = self.enterContext(BackupCluster(2))
        options = ["--no-defaults", "--datadir={{data_dir}}", "--innodb-log-file-size=4M"]
        install = f"[ -d mysql ] || mariadb-install-db {' '.join(options)} --auth-root-authentication-method=normal"
        create = "create database if not exists shop; create user if not exists app@localhost identified by 'today'"
        describe(c, "db", release="none", user="auto", ports={"main": 3306}, backup=lines_for("MariaDB"),
                 env={"MYSQL_HOST": "127.0.0.1", "MYSQL_TCP_PORT": "{{port.main}}"},
                 hooks={"pre_start": {"run": ["sh", "-c", install], "timeout": "3m"}},
                 health={"ready": {"exec": ["mariadb", "-uroot", "-e", create]}},
                 run=["mariadbd", *options, "--port={{port.main}}", "--socket={{data_dir}}/socket"])
        c.text("deploy", "db")
        inside(c, "db", "mariadb", "-uroot", "shop", "-e", "create table orders as select * from seq_1_to_1000;"
               "alter user app@localhost identified by 'former';"
               "create user report@localhost identified by 'sesame'; grant select on orders to report@localhost")
        c.text("data", "restore", "db/0", "-y", "--snapshot", back_up_by_script(c, "mariadb", SCRIPTED_MARIADB))
        follow(c, "Restore")
        follow(c, "Prove it")
        self.assertEqual(inside(c, "db", "mariadb", "-ureport", "-psesame", "shop", "-Ne",
                                "select max(seq) from orders"), "1000")
        self.assertEqual(inside(c, "db", "mariadb", "-uroot", "shop", "-Ne", "select count(*) from orders"), "1000")
        self.assertEqual(inside(c, "db", "mariadb", "-uapp", "-ptoday", "-Ne", "select 1"), "1")

    def test_a_busy_sqlite_file(self):
        c = self.enterContext(BackupCluster(2))
        busy = ("{ echo '.timeout 60000'; echo 'pragma journal_mode=wal; create table if not exists t as "
                "select randomblob(200) as b from generate_series(1, 5000); create index if not exists i on t(b);'; "
                "while sleep 0.05; do echo 'update t set b = randomblob(200) where random() % 50 = 0;'; "
                "done; } | sqlite3 db")
        describe(c, "db", release="none", user="auto", run=["sh", "-c", busy], backup=lines_for("SQLite"))
        c.text("deploy", "db")
        c.text("data", "backup", "db")
        follow(c, "Restore")
        self.assertEqual(inside(c, "db", "sqlite3", "-cmd", ".timeout 60000", "db",
                                "pragma integrity_check; select count(*) from t"), "ok\n5000")

    def test_uploads_in_volumes(self):
        c = self.enterContext(BackupCluster(3, containers=True))
        describe(c, "db", image=True, network="host", user="auto", volumes={"a": "/a", "ab": "/ab"},
                 backup=lines_for("SQLite"))
        c.text("deploy", "db", "1", "--image", images.shell().oci(tempfile.mkdtemp(dir=c.directory)))
        inside(c, "db", "sh", "-c", "umask 77; echo 1 >/a/photo; echo 2 >/ab/photo")
        c.text("data", "backup", "db")
        c.bed.exec(2, f"rm {ROOT}/services/db/instances/0/data/a/photo")
        one_file = re.search(r"restic dump \S+", read_recipe("../stateful.md"))[0]
        saved = c.bed.exec(1, f"RESTIC_PASSWORD={PASSWORD} RESTIC_REPOSITORY={VAULT}/demo/db/0 {one_file} "
                              f"{c.snapshots('db')[-1]['id']} /data/a/photo")
        self.assertEqual(saved.stdout, "1\n")
        self.assertIn("volume a are gone", c.text("data", "backup", "db", check=77))
        c.bed.exec(2, f"rm {ROOT}/services/db/instances/0/data/*/photo")
        self.assertIn("all of its files are gone", c.text("data", "backup", "db", check=77))
        c.bed.kill(2)
        follow(c, "Lose a host")
        self.assertEqual(inside(c, "db", "cat", "/a/photo", "/ab/photo"), "1\n2")


if __name__ == "__main__":
    unittest.main()
