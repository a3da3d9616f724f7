"""A key that has left `allowed_signers` stops counting on the masters, or the command says that it has not."""

import json
import subprocess
import unittest
from pathlib import Path

from harness import Cluster, namespaces_permitted


@unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
class RevokedSignerTest(unittest.TestCase):
    def cluster(self, hosts):
        self.c = self.enterContext(Cluster(hosts, user="plain"))
        self.top = Path(self.c.directory)
        return self.c

    def output(self, *words, check=0):
        done = self.c.run(*words, check=check)
        return done.stdout + done.stderr

    def trust(self, *names):
        for name in names:
            if not (self.top / name).exists():
                subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.top / name], check=True)
        self.c.write("signers", "".join(f"{name} {(self.top / f'{name}.pub').read_text()}" for name in names))

    def test_a_removal_takes_effect_or_fails_the_command(self):
        c = self.cluster(1)
        key, cert = self.top / "tls.key", self.top / "tls.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=test",
                        "-out", cert, "-keyout", key], check=True, capture_output=True)
        self.trust("alice", "bob")
        c.append("cluster.yaml", "sign_off: {required: true, allowed_signers: signers}\n"
                                 f"serve: {{tls: {{cert: {cert}, key: {key}}}}}\n")
        c.run("serve", "--install")
        self.assertNotIn("signers", self.output("plan") + self.output("doctor", check=(0, 2)))

        # This machine lacks the masters' TLS key, so it cannot send them an inventory.
        self.trust("bob")
        aside = key.rename(self.top / "aside")
        self.assertIn("still accept a key of alice", c.run("plan").stderr)
        self.assertIn("still accept a key of alice", " ".join(self.output("doctor", check=(0, 2)).split()))
        c.run("apply", "--dry-run")
        self.assertEqual(json.loads(c.run("-o", "json", "apply", "--yes", check=2).stdout)["exit"], 2)
        aside.rename(key)
        self.assertNotIn("still accept", self.output("apply"))

        # Nobody confirms the new key, so the masters keep the one that it replaces.
        self.trust("carol")
        for command in "apply", "sync", "apply":
            self.assertIn("still accept a key of bob", c.run(command, check=2).stderr)
        self.assertNotIn("still accept", self.output("apply", "--yes"))

        # An outdated checkout has removed nothing, however often it is applied.
        self.trust("bob")
        for _ in range(2):
            self.assertIn("update your checkout, or run", c.run("apply").stderr)

    def test_a_removal_fails_the_command_while_the_only_master_is_down(self):
        c = self.cluster(3)
        self.trust("alice", "bob")
        c.append("cluster.yaml", "sign_off: {required: true, allowed_signers: signers}\nserve: {hosts: [host3]}\n")
        c.run("serve", "--install")
        c.bed.kill(3)
        self.assertIn("signers the masters trust: none of their hosts is reachable", c.run("apply").stderr)
        self.trust("bob")
        self.assertIn("still accept any key that you have removed", c.run("apply", check=2).stderr)
        # A script that retries on 4 goes on doing so.
        self.assertIn("still accept any key that you have removed", c.run("sync", check=4).stderr)


if __name__ == "__main__":
    unittest.main()
