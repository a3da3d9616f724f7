"""Follows docs/recipes/patroni.md with real PostgreSQL, Patroni and etcd."""

import unittest
from pathlib import Path

from harness import wait_for
from patroni_cluster import PatroniCluster


class RecipeTest(unittest.TestCase):
    def test_no_acknowledged_row_is_lost(self):
        c = self.enterContext(PatroniCluster(4, real_disks=True))
        c.set_up()
        c.deploy_writer()
        faults = [(c.bed.kill, c.bed.boot)] * 3 + [(c.isolate, c.rejoin)] * 2 + [(c.bed.cut, c.bed.heal)]
        for begin, end in faults:
            primary = c.await_members()
            begin(primary)
            c.await_write()
            self.assertNotEqual(c.logged("connected")[-1][1], c.bed.addr(primary))
            end(primary)
        c.await_members()
        c.run("restart", "db", "--yes", timeout=600)
        c.await_write()
        primary = c.await_members()
        c.run("drain", f"host{primary}", "--stop", "--yes")
        c.await_write()
        c.run("drain", f"host{primary % 3 + 1}", "--stop", "--yes", check=77)
        c.run("undrain", f"host{primary}", timeout=600)
        c.await_members()
        c.await_write()
        self.assertEqual(c.lost_rows(), set())

    def test_from_a_proof_to_the_replacement_of_a_host(self):
        c = self.enterContext(PatroniCluster(4))
        c.set_up()
        c.query("CREATE ROLE report LOGIN; INSERT INTO orders SELECT generate_series(1, 1000); "
                "GRANT SELECT ON orders TO report")
        c.run("data", "backup", "db")
        c.follow("Prove a backup")
        c.run("start", "db-proof")
        self.assertEqual(c.query("SELECT count(*) FROM orders", "db-proof"), ["1000"])

        c.deploy_writer()
        for limit in "150", "300":
            c.follow("Change a setting", {"=300": f"={limit}"})
            c.await_members()
            self.assertEqual(c.query("SHOW max_connections"), [limit])
        before = c.await_members()
        c.follow("Change the primary")
        self.assertNotEqual(c.await_members(), before)
        c.query("DELETE FROM orders; ALTER ROLE report NOLOGIN")
        c.follow("Restore")
        self.assertEqual(c.query("SELECT rolcanlogin FROM pg_roles WHERE rolname = 'report'"), ["f"])
        for index in range(3):
            wait_for(lambda: c.query("SELECT count(*) FROM orders WHERE n <= 1000", f"db/{index}") == ["1000"])
        c.await_write()

        c.query("CREATE FUNCTION f() RETURNS bool LANGUAGE sql AS 'SELECT count(*) > 0 FROM orders'; "
                "CREATE TABLE cannot_load (n int CHECK (f())); INSERT INTO cannot_load VALUES (1)")
        c.run("data", "backup", "db")
        replaced = c.lost_rows()
        failed = c.run("data", "restore", "db", "--yes", check=3)
        self.assertIn("has changed nothing", failed.stdout)
        self.assertIn('relation "orders" does not exist', failed.stdout + failed.stderr)
        self.assertEqual(c.lost_rows(), replaced)

        c.bed.kill(3)
        c.await_write()
        etcdctl = f"etcdctl --endpoints {c.bed.addr(1)}:2379 member"
        replace = (f"{etcdctl} list | grep host3 | cut -d, -f1 | xargs -r {etcdctl} remove && "
                   f"{etcdctl} add host4 --peer-urls=http://{c.bed.addr(4)}:2380")
        wait_for(lambda: c.bed.exec(1, replace, check=False).returncode == 0, what="the new member of etcd")
        c.write("cluster.yaml", Path(c.inventory, "cluster.yaml").read_text().replace("'host[1-3]'", "'host[1-2,4]'"))
        c.edit("etcd", "STATE: new", "STATE: existing")
        c.run("apply", "etcd", "--skip-unreachable", "--without-data", "--yes", check=4, timeout=600)
        c.edit("etcd", "STATE: existing", "STATE: new")
        self.assertIn(c.run("apply", "etcd", "--skip-unreachable", "--yes", check=None, timeout=600).returncode, (0, 4))
        c.follow("Replace a dead host")
        c.await_members((1, 2, 4))
        c.await_write()
        self.assertEqual(c.query("SELECT count(*) FROM orders WHERE n <= 1000", "db/2"), ["1000"])
        c.run("data", "backup", "db")


if __name__ == "__main__":
    unittest.main()
