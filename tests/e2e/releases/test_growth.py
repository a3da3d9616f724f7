"""With `keep_releases`, deploys leave behind only what a rollback or another cluster needs."""

import json
import os
import shutil
import subprocess
import unittest
from pathlib import Path

from harness import SharedCluster, wait_for
from repositories import Repository
from serve_harness import Master

KEPT_GENERATIONS = 5


class GrowthCase(SharedCluster):
    """Each test needs its own cluster."""

    HOSTS = 1

    def setUp(self):
        self.repo = Repository(Path(self.c.directory, "app"), {**self.c.environment(), "KEY": "first-key"})
        settings = Path(self.c.inventory, "cluster.yaml").read_text()
        self.repo.commit({"page": "", "inventory/cluster.yaml": settings})
        self.repo.add_settings(keep_releases=2, secrets={"key": {"env": "KEY"}})
        self.write_manifest()
        self.store = self.repo.path / "releases"

    def write_manifest(self, **env):
        self.repo.commit({"inventory/services/app.yaml": json.dumps({
            "service": "app", "place": {"hosts": ["host1"]}, "run": ["sleep", "1d"], "user": "nobody",
            "build": {"run": "true"}, "env": {"KEY": "{{secret.key}}", **env}, "upgrade": {"observe": "0s"}})})

    def deploy(self, **variables):
        self.repo.commit()
        return json.loads(self.repo.run("-o", "json", "deploy", **variables).stdout)["version"]

    def count_on_host(self, path):
        return len(os.listdir(self.c.live_path(1, path)))


class OverSsh(GrowthCase):
    def test_specs_secrets_and_automatic_builds(self):
        self.repo.write({"prod/cluster.yaml": "cluster: prod\nhosts: {host1: {}}\n",
                         "prod/services/app.yaml": "service: app\nplace: {hosts: [host1]}\nrun: [bin/run]\n"})
        unrecorded = self.deploy()
        self.repo.git("rm", "-r", "prod")
        self.deploy()
        by_hand = self.repo.run("release", "build").stdout.strip()
        added = self.deploy()
        files = shutil.copytree(self.store / "app" / added / "files", Path(self.c.directory, "files"))
        self.repo.run("release", "add", "app", added, files)
        signed, of_staging = self.deploy(), self.deploy()
        self.repo.run("release", "sign", "app", signed, "--key", self.c.bed.key)
        self.repo.write({f"releases/.used-by/staging/app/{of_staging}": ""})
        pruned, *newest = [self.deploy(KEY=f"key-number-{number}") for number in range(KEPT_GENERATIONS + 1)]

        self.assertCountEqual(os.listdir(self.store / "app"), [unrecorded, by_hand, added, signed, of_staging, *newest])
        self.assertCountEqual(os.listdir(self.store / ".used-by/demo/app"), newest)
        self.assertEqual(self.count_on_host("services/app/specs"), KEPT_GENERATIONS)
        self.assertEqual(subprocess.run(["grep", "-rl", "first-key", self.c.live_path(1)]).returncode, 1)
        self.repo.run("rollback", "app", "--yes")
        self.assertIn(newest[-2], self.repo.run("status", "app").stdout)
        self.repo.git("checkout", pruned[1:13])
        self.assertIn("was deployed before", self.repo.run("deploy", check=1).stderr)


class Unreachable(GrowthCase):
    HOSTS = 3

    def test_builds_that_reached_no_host_go_once_all_hosts_answer(self):
        first = self.deploy()
        for _ in range(3):
            self.repo.commit()
            version = self.repo.run("release", "build").stdout.strip()
            (self.store / "app" / version / "automatic").touch()  # as after a refused deploy
        self.c.bed.kill(3)
        second = self.deploy()
        self.assertEqual(len(os.listdir(self.store / "app")), 5)
        self.c.bed.boot(3)
        self.c.await_host(3)
        self.repo.run("deploy", "--force")
        self.assertCountEqual(os.listdir(self.store / "app"), [first, version, second])


class Settings(GrowthCase):
    def test_specs_without_a_new_version(self):
        self.deploy()
        counts = []
        for number in range(13):
            self.write_manifest(NUMBER=str(number))
            self.repo.run("apply", "--yes")
            counts.append((self.count_on_host("services/app/specs"), self.count_on_host("shim/secrets/app")))
        self.assertEqual(counts[-1], counts[-3])
        self.repo.run("rollback", "app", "--yes")
        self.assertEqual(self.repo.run("run", "app", "--", "/usr/bin/printenv", "NUMBER").stdout, "11\n")


class Secrets(GrowthCase):
    def test_replaced_values_without_a_new_version(self):
        self.deploy()
        for number in range(13):
            self.repo.run("apply", "--yes", KEY=f"key-number-{number}")
        self.assertEqual(subprocess.run(["grep", "-rl", "first-key", self.c.live_path(1)]).returncode, 1)


class WithToken(GrowthCase):
    def test_the_runners_store_and_the_masters_descriptors(self):
        first = self.deploy()
        token = self.repo.run("token", "add", "ci", "--role", "deploy", "--service", "app").stdout.strip()
        for name in "cluster.yaml", "services/app.yaml":
            self.c.write(name, (self.repo.path / "inventory" / name).read_text())
        master = self.enterContext(Master(self.c))
        wait_for(lambda: master.get("overview")["hosts"]["up"] == 1)
        job = {"CLUSTERCTL_SERVER": master.url, "CLUSTERCTL_TOKEN": token}
        self.deploy(**job)
        descriptors = f"/proc/{master.process.pid}/fd"
        before = len(os.listdir(descriptors))
        newest = [self.deploy(**job) for _ in range(KEPT_GENERATIONS)]
        self.assertCountEqual(os.listdir(self.store / "app"), newest)
        self.assertNotIn(first, os.listdir(self.store / ".used-by/demo/app"))
        wait_for(lambda: len(os.listdir(descriptors)) < before + len(newest), what="the closing of descriptors")
        self.repo.edit("cluster.yaml", "cluster: .*", "cluster: prod")
        self.deploy(**job)
        self.assertEqual(os.listdir(self.store / ".used-by"), ["demo"])


if __name__ == "__main__":
    unittest.main()
