"""The cluster of docs/recipes/patroni.md, with a client that writes numbered rows. The benchmark uses it too.

host1 to host3 run etcd and PostgreSQL. host4 runs the clients, and has the repository.
"""

import fcntl
import json
import os
import re
import shutil
import subprocess
import tempfile
import time
from pathlib import Path

from backups import PASSWORD, VAULT, trust_vault
from harness import BUILD_DIR, Cluster, wait_for
from recipe_steps import follow_steps, read_recipe, sections_of

# It knows one address, and has no timeouts. Like a pool, it keeps a connection that only refuses writes.
WRITER = """
import itertools, os, time, psycopg2
log, db = open("log", "a", buffering=1), None
for number in itertools.count(time.time_ns()):
    try:
        if not db:
            db = psycopg2.connect(os.environ["DATABASE_URL"])
            db.autocommit = True
            with db.cursor() as cursor:
                cursor.execute("SELECT inet_server_addr()")
                print(time.time(), "connected", cursor.fetchone()[0], file=log)
        db.cursor().execute("INSERT INTO orders VALUES (%s)", [number])
        print(time.time(), "written", number, file=log)
    except psycopg2.Error:
        db = db if db and not db.closed else None
    time.sleep(0.05)
"""


def patroni_modules():
    """Those of Debian 13. They are pure Python, and also run on Debian 12."""
    path = Path(BUILD_DIR, "patroni")
    with open(f"{path}.lock", "w") as lock:  # two tests may start at once
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not path.exists():
            with tempfile.TemporaryDirectory(dir=BUILD_DIR) as scratch:
                subprocess.run(["mmdebstrap", "--quiet", "--variant=extract", "--include=patroni", "trixie",
                                f"{scratch}/root"], check=True, stdin=subprocess.DEVNULL)
                os.mkdir(f"{scratch}/chosen")
                for one in Path(scratch, "root/usr/lib/python3/dist-packages").iterdir():
                    if one.name.startswith(("patroni", "ydiff")):
                        shutil.move(one, f"{scratch}/chosen")
                os.rename(f"{scratch}/chosen", path)
    return path


def install_patroni(bed, host):
    root = bed.live_root(host)
    shutil.copytree(patroni_modules(), root / "opt/patroni/lib")
    for name, module, main in ("patroni", "__main__", "main"), ("patronictl", "ctl", "ctl"):
        (root / "opt/patroni" / name).write_text(
            "#!/usr/bin/python3\nimport sys\nsys.path.insert(0, '/opt/patroni/lib')\n"
            f"from patroni.{module} import {main}\nif __name__ == '__main__':\n    {main}()\n")
    bed.exec(host, "chmod -R a+rx /opt/patroni; python3 -m compileall -q /opt/patroni; sync -f /opt")


def with_test_paths(text, postgresql=None):
    text = text.replace("/usr/bin/patroni", "/opt/patroni/patroni").replace(":/usr/bin:", ":/opt/patroni:/usr/bin:")
    return re.sub(r"/usr/lib/postgresql/\d+", str(postgresql or max(Path("/usr/lib/postgresql").iterdir())), text)


class PatroniCluster(Cluster):
    def set_up(self):
        self.bed.exec(4, f"install -d -o deploy {VAULT}")
        for host in range(1, 5):
            trust_vault(self.bed, host, 4)
            install_patroni(self.bed, host)
        self.append("cluster.yaml", "groups: {database: 'host[1-3]', coordinators: 'host[1-3]'}\n"
                    "secrets: {restic: {env: RESTIC_PASSWORD}, db_password: {env: DB_PASSWORD}, "
                    "DB_ADMIN_PASSWORD: {env: DB_ADMIN_PASSWORD}}\n"
                    f"backups: {{repository: 'sftp:vault:{VAULT}', "
                    "env: {RESTIC_PASSWORD: '{{secret.restic}}'}}\n")
        self.write("services/etcd.yaml", re.search(r"```yaml\n(.*?)```", read_recipe("etcd.md"), re.S)[1])
        self.run("deploy", "etcd")
        self.follow("The servers")
        self.query("ALTER ROLE shop PASSWORD 'database''password'; SET ROLE shop; CREATE TABLE orders (n bigint)")

    def environment(self):
        return {**super().environment(), "RESTIC_PASSWORD": PASSWORD, "DB_PASSWORD": "database'password",
                "DB_ADMIN_PASSWORD": "password-of-the-admin"}

    def follow(self, heading, edits=None):
        text = sections_of(read_recipe("patroni.md"))[heading]
        for old, new in {"shop/db/": "demo/db/", "shop-db": "demo-db", **(edits or {})}.items():
            text = text.replace(old, new)
        follow_steps(self, with_test_paths(text))

    def query(self, sql, target="db"):
        return self.run("run", "--inside", target, "--", "psql", "-qAtc", sql, "shop").stdout.split()

    def passes(self, host, path):
        with self.bed.tcp_socket(4) as peer:
            peer.settimeout(2)
            try:
                peer.connect((self.bed.addr(host), 8008))
                peer.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
                return b" 200 " in peer.makefile("rb").read()[:20]
            except OSError:
                return False

    def await_members(self, hosts=(1, 2, 3)):
        """Returns the number of the primary's host."""
        def primary():
            if not all(self.passes(host, "/read-only-quorum") for host in hosts):
                return None
            rows = self.instances("db", check=None).values()
            roles = {one.get("role"): int(one["host"][4:]) for one in rows}
            is_sound = None not in roles and not any("fails" in one["note"] for one in rows)
            return is_sound and "primary" in roles and self.passes(roles["primary"], "/primary") and roles["primary"]
        return wait_for(primary, 300, "a primary and its standbys")

    def deploy_writer(self, name="writer", address=None):
        self.template("writer.py", WRITER)
        link = {} if address else {"connect": {"db": {"service": "db", "port": "main"}}}
        url = "postgres://shop:{{secret.db_password | urlencode}}@%s/shop" % (
            address or "127.0.0.1:{{connect.db.port}}")
        self.manifest(name, json.dumps({
            "service": name, "release": "none", "stateful": False, "place": {"hosts": ["host4"]}, "user": "nobody",
            "run": ["/usr/bin/python3", "{{conf_dir}}/writer.py"], "env": {"DATABASE_URL": url},
            "config": [{"file": "writer.py", "path": "writer.py"}], **link}))
        self.run("deploy", name)
        self.await_write(name)

    def logged(self, kind, name="writer"):
        """The writer's (time, value) pairs."""
        path = Path(self.live_path(4, f"services/{name}/instances/0/data/log"))
        lines = [line.split() for line in (path.read_text() if path.exists() else "").split("\n")[:-1]]
        return [(float(at), value) for at, what, value in lines if what == kind]

    def await_write(self, name="writer"):
        """Three of them, because one may have been on its way."""
        now = time.time()
        wait_for(lambda: sum(at > now for at, _ in self.logged("written", name)) >= 3, 180, "a write")

    def isolate(self, host):
        """From the other members only, so that its clients still reach it."""
        for other in {1, 2, 3} - {host}:
            self.bed.cut(host, other)

    def rejoin(self, host):
        for other in {1, 2, 3} - {host}:
            self.bed.heal(host, other)

    def lost_rows(self, name="writer"):
        written = {number for _, number in self.logged("written", name)}
        return written - set(self.query("SELECT n FROM orders"))
