"""examples/stack on test hosts, with Debian's PostgreSQL and HAProxy."""

import json
import shutil
import subprocess
import unittest
from pathlib import Path

from harness import TOP, SharedCluster, wait_for
from proxy_load import requests_to_proxy

EXAMPLE = Path(TOP, "examples", "stack")
PASSWORD = "q3Zr/8kP+vXw@1=="


class StackTest(SharedCluster):
    def versions(self):
        return {(one["service"], one["version"]) for one in self.c.instances("shop").values()}

    def psql(self, sql):
        command = self.c.command("run", "--stdin", "shop", "--", "sh", "-c", 'psql -At "$DATABASE_URL"')
        return subprocess.run(command, env=self.c.environment(), input=sql, stdout=subprocess.PIPE, text=True,
                              check=True).stdout.strip()

    def test_one_command_deploys_one_upgrades_and_one_rolls_back(self):
        c = self.c
        self.assertLessEqual(sum(len(path.read_text().splitlines()) for path in EXAMPLE.rglob("*.yaml")), 50)
        c.append("cluster.yaml", f"extends: {json.dumps(str(EXAMPLE / 'inventory'))}\n")
        c.write(".env", f"DB_PASSWORD={PASSWORD}\n")
        app = Path(shutil.copytree(EXAMPLE / "app", Path(c.directory, "app")))
        processes = ("shop-web", "shop-worker", "shop-report")

        c.run("release", "add", "shop", "1.0.0", app)
        c.run("apply", "--set", "shop=1.0.0", timeout=400)
        self.assertTrue(c.json("plan")["empty"])

        (app / "migrations" / "002-note.sql").write_text("alter table orders add note text;\n")
        with requests_to_proxy(c) as responses:
            self.assertIn("applied 002-note.sql", c.run("deploy", "shop", "1.1.0", "--from", app).stderr)
            self.assertEqual(self.versions(), {(name, "1.1.0") for name in processes})
            c.run("rollback", "shop")
            self.assertEqual(self.versions(), {(name, "1.0.0") for name in processes})
        self.assertEqual({body["version"] for _, body in responses}, {"1.0.0", "1.1.0"})

        orders = len(responses) + 1  # the deploy has asked for the page too
        wait_for(lambda: self.psql("select count(shipped_by) from orders") == str(orders), what="the workers")
        self.assertIn(f"{orders} orders, {orders} shipped", c.run("start", "shop", "--now").stdout)
        self.assertNotIn("8kP", c.run("render", "shop").stdout + c.run("run", "shop", "--", "env", check=2).stdout)


if __name__ == "__main__":
    unittest.main()
