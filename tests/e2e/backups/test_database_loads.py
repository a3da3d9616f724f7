"""What `backup.database` saves, it can load: into the same service, and into one with other names."""

import json
import tempfile
import unittest
from pathlib import Path

import images
from backup_case import WithRepository

MARIADB_ENTRYPOINT = """#!/bin/sh -e
options="--no-defaults --datadir=/data --innodb-log-file-size=32M --user=root"
if [ ! -d /data/mysql ]; then
  mariadb-install-db $options --auth-root-authentication-method=normal --skip-test-db --skip-name-resolve
  cat >/tmp/init.sql <<END
drop user if exists root@'127.0.0.1', root@'::1';
alter user root@localhost identified by '$MARIADB_ROOT_PASSWORD';
create database $MARIADB_DATABASE;
create user $MARIADB_DATABASE@localhost identified by 'of-$MARIADB_DATABASE';
grant all on $MARIADB_DATABASE.* to $MARIADB_DATABASE@localhost;
END
  options="$options --init-file=/tmp/init.sql"
fi
exec mariadbd $options --skip-name-resolve
"""


@images.needs_containers
class Databases(WithRepository):
    HOSTS = 1
    OPTIONS = {"containers": True}

    def deploy(self, service, image, database, **keys):
        self.c.manifest(service, json.dumps({
            "service": service, "image": True, "stateful": True, "place": {"hosts": ["host1"]},
            "mounts": [{"host": "/usr", "inside": "/usr", "read_only": True}], "upgrade": {"observe": "0s"},
            "backup": {"database": database, "schedule": "0 0 29 2 *"}, **keys}))
        self.c.text("deploy", service, "1", "--image", image.oci(tempfile.mkdtemp(dir=self.c.directory)))

    def inside(self, service, *command):
        return self.c.run("run", "--inside", service, "--", *command).stdout.strip()

    def refresh(self, target, source):
        self.c.text("data", "backup", source)
        return self.c.text("data", "restore", f"{target}/0", "--from", f"demo/{source}/0", "-y")

    def postgres(self, name, first_start):
        self.deploy(name, images.postgres(first_start), "postgres", volumes={"data": "/var/lib/postgresql"},
                    env={"POSTGRES_USER": name, "POSTGRES_DB": name, "PGUSER": name},
                    health={"ready": {"exec": ["pg_isready", "-h", "localhost"], "timeout": "10s"}})
        return lambda sql, role=name: self.inside(name, "psql", "-qAt", "-U", role, "-d", name, "-c", sql)

    def mariadb(self, name):
        files = images.layer(*(images.link(one, f"usr/{one}") for one in ("bin", "sbin", "lib", "lib64")),
                             images.directory("usr"), images.directory("tmp", 0o1777), images.directory("run/mysqld"),
                             images.file("etc/passwd", "root:x:0:0::/root:\n"),
                             images.file("entrypoint", MARIADB_ENTRYPOINT, 0o755))
        self.deploy(name, images.Image([files], Entrypoint=["/entrypoint"], Env=["PATH=/usr/sbin:/usr/bin"]), "mariadb",
                    volumes={"data": "/data"}, env={"MARIADB_DATABASE": name, "MARIADB_ROOT_PASSWORD": f"root-{name}"},
                    health={"ready": {"exec": ["mariadb", "-uroot", f"-proot-{name}", "-e", "do 0"], "timeout": "10s"}})
        return lambda sql: self.inside(name, "mariadb", f"-u{name}", f"-pof-{name}", name, "-Ne", sql)

    def test_a_first_start_with_a_template_and_with_grants(self):
        sql = self.postgres("places", "create database template_gis is_template true; create role admins;"
                                      "create role app login in role admins;\n\\c postgres\n"
                                      "grant create on schema public to app")
        sql("create table towns as select 1 n; grant select on towns to app; revoke admins from app;"
            "alter role app createdb")
        self.c.text("data", "backup", "places")
        sql("drop table towns")
        self.c.text("data", "restore", "places/0", "-y")
        self.assertEqual(sql("select n, pg_has_role('admins', 'member'), rolcreatedb, datistemplate from towns, "
                             "pg_roles, pg_database where rolname = 'app' and datname = 'template_gis'", "app"),
                         "1|f|t|t")

    def test_postgresql_refreshes_a_service_with_other_names(self):
        shop = self.postgres("shop", "create role web login superuser password 'production'")
        staging = self.postgres("staging", "create role web login password 'test'; alter database staging owner to web")
        shop("create role reader login password 'production'; create schema sales;"
             " create type sales.mood as enum ('glad');"
             "create table sales.orders (n serial, mood sales.mood); insert into sales.orders default values;"
             "create view total as select count(*) from sales.orders")
        shown = self.refresh("staging", "shop")
        self.assertIn("database shop was loaded as staging, for the role web", shown)
        self.assertNotIn("has no database", shown)
        self.assertEqual(staging("insert into sales.orders default values; alter table sales.orders add note text;"
                                 "alter type sales.mood rename to humor; table total", "web"), "2")
        theirs = shop("select rolpassword from pg_authid where rolname = 'web'")
        self.assertEqual(staging(f"select rolsuper, rolpassword = '{theirs}' from pg_authid where rolname = 'web'"),
                         "f|f")
        self.assertEqual(staging("select rolpassword is null from pg_authid where rolname = 'reader'"), "t")
        shop("create database reports")
        self.assertIn("the snapshot has no database staging", self.refresh("staging", "shop"))
        self.assertEqual(self.inside("staging", "psql", "-At", "-d", "shop", "-c", "table total"), "1")

    def test_a_new_role_gets_the_search_path_and_learns_what_it_lacks(self):
        first_start = "create role {0}_app login; alter database {0} owner to {0}_app"
        live, copy = (self.postgres(name, first_start.format(name)) for name in ("live", "copy"))
        live("alter role live_app bypassrls")
        live("create schema live_app; create table orders as select 7", "live_app")
        self.assertIn("the role copy_app lacks BYPASSRLS, which live_app has", self.refresh("copy", "live"))
        self.assertEqual(copy("table orders", "copy_app"), "7")

        live('create schema "Sales"; alter role live_app set search_path = "Sales", public;'
             'create table "Sales".items as select 8', "live_app")
        live("alter role live_app nobypassrls")
        self.assertNotIn("copy_app lacks", self.refresh("copy", "live"))
        self.assertEqual(copy("table items", "copy_app"), "8")

    def test_mariadb_loads_nested_views_and_names_what_uses_the_old_name(self):
        real, stage = self.mariadb("prod"), self.mariadb("stage")
        real("create table orders as select 7 id; create function twice(n int) returns int deterministic return 2 * n;"
             "create view paid as select id from orders; create view report as select twice(id) from paid;"
             "create view explicit as select prod.twice(1); create procedure purge_all() delete from prod.orders;"
             "create trigger sound before insert on orders for each row set new.id = 1")
        shown = self.refresh("stage", "prod")
        self.assertEqual(stage("select * from report"), "14")
        self.assertIn("database: procedure purge_all\n", shown)
        self.assertIn("these views do not work, and fail backups: stage.explicit\n", shown)

        real("create trigger prod.stamp before update on prod.orders for each row set new.id = 2")
        self.c.text("data", "backup", "prod")
        self.assertIn("trigger stamp",
                      self.c.text("data", "restore", "stage/0", "--from", "demo/prod/0", "-y", check=3))

    def test_a_dump_uses_the_script_of_the_shim_and_not_of_the_generation(self):
        self.postgres("aged", "select")
        spec, = Path(self.c.live_path(1, "services/aged/instances/0/generations")).glob("*/spec.json")
        text = spec.read_text()
        self.assertIn("pg_dumpall --clean", text)
        spec.write_text(text.replace("pg_dumpall --clean", "pg_dumpall --obsolete"))
        self.c.kill_shim(1)
        self.c.bed.exec(1, "/opt/clusterctl/shim/current start --root /opt/clusterctl")
        self.assertNotIn("backup", self.c.text("plan", "aged"))
        self.c.text("data", "backup", "aged")

    def test_mariadb_with_a_large_row_and_without_a_login_by_tcp(self):
        store, trial = self.mariadb("store"), self.mariadb("trial")
        store("create table files (content longblob); insert into files values (repeat(x'00', 12000000));"
              "create view sizes as select length(content) from files; create sequence numbers;"
              "create table orders (n int default nextval(numbers)); insert into orders values ()")
        self.assertIn("database store was loaded as trial", self.refresh("trial", "store"))
        self.assertEqual(trial("select * from sizes"), "12000000")
        self.assertEqual(trial("insert into orders values (); select count(n) from orders"), "2")
        self.assertIn("Access denied", self.c.text("run", "--inside", "trial", "--", "mariadb", "-ustore", "-pof-store",
                                                   "trial", "-e", "do 0", check=None))
        store("drop table files; create table people (name text check (name = '')); set check_constraint_checks = 0;"
              "drop view sizes; insert into people values ('Confidential')")
        self.c.text("data", "backup", "store")
        shown = self.c.text("data", "restore", "store/0", "-y", check=3)
        self.assertIn("ERROR 4025", shown)
        self.assertNotIn("Confidential", shown)


if __name__ == "__main__":
    unittest.main()
