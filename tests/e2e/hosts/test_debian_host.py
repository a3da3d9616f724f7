"""The sudo-rs and the sshd of Debian 13."""

import subprocess
import unittest

from harness import SharedCluster, wait_for
from images import needs_containers


@needs_containers
class Debian13(SharedCluster):
    HOSTS = 1
    OPTIONS = {"systemd": [1], "fast": False}

    def refusal(self, *words):
        done = self.c.run(*words, check=(2, 4))
        return done.stdout + done.stderr

    def configure_sshd(self, line):
        self.c.bed.exec(1, f"echo '{line}' >/etc/ssh/sshd_config.d/testbed.conf && systemctl restart ssh")

    def test_each_cure_works(self):
        bed = self.c.bed
        bed.exec(1, "apt-get update && apt-get install -y sudo-rs && ln -s /usr/bin/sudo-rs /usr/local/bin/sudo",
                 timeout=300)
        rules = bed.root(1) / "etc/sudoers.d/deploy"
        for text, cause in (("", "refused to run"), ("deploy ALL=(ALL) ALL\n", "wants a password"),
                            ("Defaults:deploy !requiretty\n", "rejects the setting requiretty")):
            rules.write_text(text)
            self.assertRegex(self.refusal("bootstrap"), rf"(?s){cause}.*`deploy ALL=\(root\) NOPASSWD: ALL`(?! and)")
        rules.write_text("deploy ALL=(root) NOPASSWD: ALL\n")
        self.c.run("bootstrap")

        self.configure_sshd("KexAlgorithms sntrup761x25519-sha512@openssh.com")
        message = self.refusal("serve", "--install")
        self.assertIn("Add curve25519-sha256 to KexAlgorithms", message)
        self.assertNotIn("authorize these lines", message)
        self.configure_sshd("KexAlgorithms sntrup761x25519-sha512@openssh.com,curve25519-sha256")
        self.c.run("serve", "--install")

        self.configure_sshd("PerSourcePenalties authfail:5m noauth:5m")
        subprocess.run(bed.ssh_command(1, "true", user="unknown"), capture_output=True)
        wait_for(lambda: self.c.run("ping", check=(0, 4)).returncode == 4, what="the penalty")
        self.assertIn("PerSourcePenalties", self.refusal("ping"))


if __name__ == "__main__":
    unittest.main()
