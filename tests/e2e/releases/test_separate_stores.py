"""Each machine has a release store of its own, which may lack a release or have other bytes under its version."""

import os
import shutil
import subprocess
import tarfile
import unittest
from pathlib import Path

from harness import Cluster, SharedCluster, namespaces_permitted

SLEEPS = "#!/bin/sh\nexec sleep 1000 # {}\n"
MANIFEST = "service: {}\nplace: {{hosts: [host1]}}\nrun: [bin/run]\nupgrade: {{observe: 0s}}\n"


def build(directory, text, program="bin/run"):
    path = Path(directory, program)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(SLEEPS.format(text))
    path.chmod(0o755)
    return directory


@unittest.skipUnless(namespaces_permitted(), "needs root and namespaces")
class Promotion(unittest.TestCase):
    def setUp(self):
        self.staging = self.enterContext(Cluster(1, cluster="staging"))
        self.production = self.enterContext(Cluster(1, cluster="production"))
        self.top = Path(self.staging.directory)
        self.key = self.top / "qa-key"
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.key], check=True)
        for cluster, required in (self.staging, "false"), (self.production, "true"):
            cluster.manifest("rpc", MANIFEST.format("rpc"))
            cluster.write("signers", "qa@example.com " + self.key.with_suffix(".pub").read_text())
            cluster.append("cluster.yaml", f"sign_off: {{required: {required}, allowed_signers: signers}}\n")

    def machine(self, name):
        """A checkout with both inventories and one store. Returns a function that runs clusterctl there."""
        clusters = {"staging": self.staging, "production": self.production}
        for environment, cluster in clusters.items():
            shutil.copytree(cluster.inventory, self.top / name / environment)
        return lambda environment, *words, check=0: clusters[environment].run(
            *words, check=check, inventory=str(self.top / name / environment))

    def test_a_release_that_lacks_only_a_signature_stays_until_another_replaces_it(self):
        run = self.machine("builder")
        first, second, third = (build(self.top / f"build-{n}", n) for n in (1, 2, 3))

        def refuse(version, source):
            self.assertIn("is not signed off",
                          run("production", "deploy", "rpc", version, "--from", source, check=77).stderr)

        def assert_final(version):
            self.assertIn("with other content", run("production", "release", "add", "rpc", version, third,
                                                    check=77).stderr)

        refuse("1", first)
        refuse("1", second)
        run("production", "release", "sign", "rpc", "1", "--key", self.key)
        assert_final("1")
        run("production", "deploy", "rpc", "1")
        self.assertEqual(Path(self.production.live_path(1, "services/rpc/1/bin/run")).read_text(), SLEEPS.format(2))

        refuse("2", first)
        run("production", "release", "add", "rpc", "2", second)
        assert_final("2")

        for version, command in ("3", ["deploy"]), ("4", ["release", "push"]):
            refuse(version, first)
            run("staging", *command, "rpc", version)
            assert_final(version)

    def test_what_qa_has_signed_on_staging_goes_to_production(self):
        builder, qa, colleague = map(self.machine, ("builder", "qa", "colleague"))
        builder("staging", "deploy", "rpc", "1", "--from", build(self.top / "build", 1))
        builder("staging", "release", "verify", "rpc", "1", "--fetch")
        self.assertIn("release verify rpc 1 --fetch", builder("production", "deploy", "rpc", "1", check=77).stderr)

        qa("staging", "release", "sign", "rpc", "1", "--key", self.key)
        qa("staging", "release", "push", "rpc", "1")
        builder("staging", "release", "verify", "rpc", "1")
        self.assertIn("qa@example.com",
                      builder("staging", "release", "verify", "rpc", "1", "--fetch", "--dry-run").stdout)
        self.assertIn("no reachable host of the cluster production has rpc 1",
                      builder("production", "release", "verify", "rpc", "1", "--fetch", check=77).stderr)
        builder("staging", "release", "verify", "rpc", "1", "--fetch")
        builder("production", "release", "verify", "rpc", "1")
        builder("production", "deploy", "rpc", "1")
        self.assertIn("signed off by qa@example.com", colleague("production", "-o", "json", "events").stdout)

        # The signature does not count for another build of that version.
        colleague("staging", "release", "add", "rpc", "1", build(self.top / "other", "other"))
        self.assertIn("has other content there",
                      colleague("production", "release", "verify", "rpc", "1", "--fetch", check=77).stderr)
        self.assertNotIn("signed", colleague("staging", "release", "verify", "rpc", "1").stdout)
        self.staging.bed.kill(1)
        builder("staging", "release", "verify", "rpc", "1", "--fetch", check=4)


class OtherBytes(SharedCluster):
    HOSTS = 1

    def setUp(self):
        self.store = Path(self.c.directory, "releases")

    def source(self, service, text, **more):
        return build(Path(self.c.directory, f"{service}-{text}"), text, **more)

    def deploy_twice(self, service):
        self.c.manifest(service, MANIFEST.format(service))
        for version in "1", "2":
            self.c.run("deploy", service, version, "--from", self.source(service, version))

    def assert_rollback_uses_hosts(self, service):
        self.assertIn("the hosts' copy is used", self.c.run("rollback", service, "--yes").stderr)
        self.assertEqual(self.c.instances(service)[f"{service}/0"]["version"], "1")
        self.assertEqual(Path(self.c.live_path(1, "services", service, "1/bin/run")).read_text(), SLEEPS.format(1))

    def test_a_rollback_ignores_a_rebuilt_version(self):
        self.deploy_twice("rebuilt")
        shutil.rmtree(self.store / "rebuilt")
        again = self.source("rebuilt", "again")
        self.assertIn("was not kept in the store",
                      self.c.run("deploy", "rebuilt", "1", "--from", again, check=77).stderr)
        self.assertEqual(os.listdir(self.store / "rebuilt"), [])
        self.c.run("release", "add", "rebuilt", "1", again)
        self.c.run("deploy", "rebuilt", "1", "--from", again, check=77)
        self.assert_rollback_uses_hosts("rebuilt")
        self.assertEqual((self.store / "rebuilt/1/files/bin/run").read_text(), SLEEPS.format("again"))

    def test_a_refusal_keeps_the_bytes_that_the_registry_has_recorded(self):
        self.c.manifest("taken", MANIFEST.format("taken") + "ports: {main: 22}\n")
        other = self.source("taken", "other", program="bin/other")
        self.assertIn("its executables are bin/other",
                      self.c.run("deploy", "taken", "1", "--from", other, check=65).stderr)
        self.assertNotIn("not kept",
                         self.c.run("deploy", "taken", "1", "--from", self.source("taken", 1), check=65).stderr)
        self.assertEqual((self.store / "taken/1/files/bin/run").read_text(), SLEEPS.format(1))

    def test_a_release_that_lacks_only_a_secret_stays(self):
        secret = Path(self.c.directory, "token")
        self.c.manifest("keyed", MANIFEST.format("keyed") + "env: {TOKEN: '{{secret.TOKEN}}'}\n"
                        f"secrets: {{TOKEN: {{file: {secret}}}}}\n")
        self.c.run("deploy", "keyed", "1", "--from", self.source("keyed", 1), check=65)
        secret.write_text("a-long-secret")
        self.c.run("deploy", "keyed", "1")
        self.c.run("retire", "keyed", "--yes")
        os.remove(Path(self.c.inventory, "services/keyed.yaml"))

    def test_a_rollback_ignores_an_edited_copy(self):
        self.deploy_twice("edited")
        program = self.store / "edited/1/files/bin/run"
        program.chmod(0o755)
        program.write_text(SLEEPS.format("edited"))
        self.c.run("deploy", "edited", "1", check=77)
        self.assert_rollback_uses_hosts("edited")

    def test_the_advice_for_an_archive_with_a_top_folder_works(self):
        self.c.manifest("gradle", MANIFEST.format("gradle"))
        archive = Path(self.c.directory, "gradle.tar")
        with tarfile.open(archive, "w") as tar:
            tar.add(self.source("gradle", 1), "gradle-1.0")
        self.assertIn("--strip-components 1", self.c.run("deploy", "gradle", "1", "--from", archive, check=65).stderr)
        add = "release", "add", "gradle", "1", archive, "--unpack"
        self.assertIn("--strip-components 1", self.c.run(*add).stderr)
        self.assertIn("'clusterctl release rm gradle 1'", self.c.run(*add, "--strip-components", "1", check=77).stderr)
        self.c.run("release", "rm", "gradle", "1")
        self.assertEqual(self.c.run(*add, "--strip-components", "1").stderr, "")
        self.c.run("deploy", "gradle", "1")


if __name__ == "__main__":
    unittest.main()
