"""Takes the guide's database through updates to three hosts and Patroni, with the printed commands.

The tags of version 18 stand for Debian's PostgreSQL, and that of version 19 for a newer one.
"""

import json
import re
import shlex
import shutil
import subprocess
import time
import unittest
from pathlib import Path

from backups import trust_vault
from conda_forge import install_from_conda_forge
from guide_case import PYTHON_FILES, GuideCase
from harness import wait_for
from patroni_cluster import install_patroni, with_test_paths
from recipe_steps import read_recipe, sections_of

HOSTS = 1, 2, 3
NEWER = "/usr/local/src"  # an empty directory that the containers see too

# Each process of the application writes through a pool, and logs what was acknowledged.
WRITER = """
import itertools, psycopg2.pool, threading, time
def write():
    log, pool = open(f"/var/flags/rows-{time.time_ns()}", "a", buffering=1), None
    for number in itertools.count(time.time_ns()):
        database = None
        try:
            pool = pool or psycopg2.pool.SimpleConnectionPool(2, 2, os.environ["DATABASE_URL"])
            database = pool.getconn()
            with database, database.cursor() as cursor:
                cursor.execute("INSERT INTO orders VALUES (%s)", [number])
            print(time.time(), number, file=log)
        except (psycopg2.Error, OSError):
            pass
        if database:
            pool.putconn(database)
        time.sleep(0.2)
threading.Thread(target=write, daemon=True).start()
"""

SCHEMA = """
CREATE SCHEMA app; CREATE TABLE app.orders (n bigint PRIMARY KEY); CREATE EXTENSION pg_trgm;
CREATE ROLE readers; CREATE ROLE report LOGIN IN ROLE readers; GRANT SELECT ON app.orders TO readers;
ALTER DEFAULT PRIVILEGES IN SCHEMA app GRANT SELECT ON TABLES TO readers;
REVOKE CONNECT ON DATABASE shop FROM PUBLIC; GRANT CONNECT ON DATABASE shop TO readers;
ALTER DATABASE shop SET search_path = public, app; ALTER DATABASE shop SET timezone = 'Asia/Tokyo';
ALTER ROLE report SET work_mem = '9MB'; ALTER ROLE report IN DATABASE shop SET lock_timeout = '3s';
COMMENT ON DATABASE shop IS 'the shop'
"""

# Version 17 has added the privilege MAINTAIN.
DESCRIPTION = """
SELECT datdba::regrole, ARRAY(SELECT unnest(datacl)::text ORDER BY 1), datcollate, encoding,
  shobj_description(oid, 'pg_database') FROM pg_database WHERE datname = 'shop';
SELECT setrole::regrole::text, setconfig FROM pg_db_role_setting
  WHERE setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = 'shop')) ORDER BY 1, 2;
SELECT rolname, rolsuper, rolcanlogin, pg_has_role(oid, 'readers', 'member') FROM pg_roles
  WHERE rolname !~ '^(pg_|postgres)' ORDER BY 1;
SELECT relname, relkind, relowner::regrole, replace(relacl::text, 'tm/', 't/') FROM pg_class
  WHERE relnamespace::regnamespace::text IN ('app', 'public') ORDER BY 1;
SELECT table_name, column_name, data_type FROM information_schema.columns WHERE table_schema = 'app';
SELECT defaclacl FROM pg_default_acl;
SELECT extname FROM pg_extension ORDER BY 1
"""


def with_keys(text, block):
    """Replaces or adds the block's top-level keys, in YAML or dotenv."""
    for entry, key in re.findall(r"^((\w+)[:=].*\n(?: .*\n)*)", block, re.M):
        text = re.sub(rf"(?m)^{key}[:=].*\n(?: .*\n)*", "", text) + entry
    return text


@unittest.skipUnless(shutil.which("micromamba"), "Debian has one major version, so another comes from conda-forge")
class PathTest(GuideCase):
    HOSTS = 4
    OPTIONS = {"containers": True, "disk_size": dict.fromkeys((1, 2, 3), "2G")}

    def install_programs(self):
        newer, bed = self.home / "newer", self.c.bed
        install_from_conda_forge(newer, "--relocate-prefix", NEWER, "postgresql=18")
        for host in HOSTS:
            subprocess.run(["cp", "-a", newer, bed.live_root(host) / "opt/newer"], check=True)
            bed.exec(host, f"mount --bind /opt/newer {NEWER}")
            install_patroni(bed, host)
            trust_vault(bed, host, self.HOSTS)
        self.publish_image("18.7-trixie")
        self.publish_image("19.1-trixie", f"{NEWER}/bin")

    def follow(self, page, heading=None, standby="host3"):
        text = sections_of(read_recipe(page))[heading] if heading else read_recipe(page)
        text = re.sub(r"10\.0\.0\.1(\d)", lambda found: self.c.bed.addr(int(found[1])), with_test_paths(text, NEWER))
        text = text.replace("{accept_terms: true}", json.dumps(self.authority.settings()))
        began = time.time()
        for language, block in re.findall(r"^```(\w+)\n(.*?)^```$", text, re.M | re.S):
            if language == "sh":
                self.shell(block.replace("shop-db host3", f"shop-db {standby}"))
                continue
            path = self.repo.path / re.search(r"(inventory|~)/\S+", block)[0].replace("~", str(self.home))
            path.parent.mkdir(exist_ok=True)
            path.write_text(with_keys(path.read_text(), block) if path.exists() else block)
        self.repo.commit()
        self.check(heading or page, began)

    def query(self, sql):
        return self.shell(f"clusterctl run --inside {self.service} -- psql -qAtc {shlex.quote(sql)} shop").splitlines()

    def acknowledged(self):
        """The time of each row."""
        logs = [log for host in HOSTS for log in Path(self.c.bed.live_root(host), "var/flags").glob("rows-*")]
        return {number: float(at) for log in logs for at, number in re.findall(r"(\S+) (\d{19})\n", log.read_text())}

    def check(self, step, began):
        now = time.time()
        wait_for(lambda: sum(at > now for at in self.acknowledged().values()) >= 5, 180, f"writes after {step}")
        rows = self.acknowledged()
        lost = rows.keys() - set(self.query("SELECT n FROM orders"))
        if step == "Restore":
            self.dropped = {number for number in lost if self.backed_up < rows[number] < now}
        self.assertEqual(lost - self.dropped, set(), step)
        self.assertEqual(self.query(DESCRIPTION), self.description, step)
        times = sorted([began, *(at for at in rows.values() if at > began)])
        print(f"{step}: writes paused for {max(b - a for a, b in zip(times, times[1:])):.1f} s", flush=True)

    def members(self):
        return json.loads(self.shell("clusterctl -o json status db || true"))["instances"]

    def await_primary(self):
        """Returns its host, once both standbys are ready."""
        def primary():
            sound = [one for one in self.members() if one["state"] == "ready" and "fails" not in one["note"]]
            return len(sound) == 3 and next((one["host"] for one in sound if one.get("role") == "primary"), None)
        return wait_for(primary, 300, "a primary and its standbys")

    def start_with_the_guide(self):
        files = PYTHON_FILES
        self.repo.commit({**files, "wsgi.py": files["wsgi.py"] + WRITER, "text": "one"})
        self.token = self.follow_steps()
        self.service, self.dropped = "shop-db", set()
        self.query(SCHEMA)
        self.description = self.query(DESCRIPTION)
        self.assertIn("Asia/Tokyo", "".join(self.description))

    def fill_the_disk_of_the_primary(self):
        primary, began = self.await_primary(), time.time()
        host = int(primary[4:])
        self.c.bed.exec(host, "! cat /dev/zero >/opt/filler")
        # It crashes once it needs another file for its log.
        use_up_log = "SELECT pg_logical_emit_message(false, '', ''), pg_switch_wal() FROM generate_series(1, 64)"
        self.c.bed.exec(host, "! runuser -u postgres -- psql -h /opt/clusterctl/services/db/instances/*/data"
                        f" -c {shlex.quote(use_up_log)}")
        wait_for(lambda: any(one.get("role") == "primary" and one["host"] != primary for one in self.members()),
                 120, "another primary")
        self.check("a full disk", began)
        self.c.bed.exec(host, "rm /opt/filler")
        self.assertNotEqual(self.await_primary(), primary)
        return primary

    def lock_the_standbys_out(self):
        self.await_primary()
        began = time.time()
        self.repo.edit("templates/patroni.yaml.mustache", "host all,replication", "host all")
        self.assertIn("change together", self.shell("clusterctl apply db --yes 2>&1", check=3))
        self.repo.git("checkout", "inventory")
        self.check("a wrong pg_hba", began)

    def test_no_acknowledged_row_is_lost(self):
        self.install_programs()
        self.start_with_the_guide()
        for heading in sections_of(read_recipe("../database.md")):
            if heading != "Load a dump":  # it replaces rows; see test_first_site.py
                self.follow("../database.md", heading)
        self.assertRegex(self.query("SELECT current_setting('max_connections'), version()")[0], r"^200\|\w+ 18")
        self.follow("three-hosts.md")
        self.follow("patroni.md", "Prepare the hosts")
        self.follow("etcd.md")
        self.follow("patroni.md", "The servers")
        self.service = "db"
        self.follow("patroni.md", "Come from a single server")

        self.backed_up = time.time()
        self.shell("clusterctl data backup db")
        pids = [one["pid"] for one in self.members()]
        self.follow("patroni.md", "Change a password")
        self.shell("clusterctl apply --yes")
        self.assertEqual([one["pid"] for one in self.members()], pids)
        self.follow("patroni.md", "Restore")

        self.follow("patroni.md", "Change a setting")
        self.assertEqual(self.query("SHOW max_connections"), ["300"])
        self.follow("patroni.md", "Bring a standby back", self.fill_the_disk_of_the_primary())
        self.lock_the_standbys_out()
        self.push({"text": "two"}, self.token)
        self.assertEqual(self.visit(), "two 2")
        self.await_primary()
        self.shell("clusterctl status --strict")


if __name__ == "__main__":
    unittest.main()
