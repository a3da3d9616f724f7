"""Hosts that are set up as in a company: the FIPS policy, users of a directory, and fapolicyd."""

import re
import subprocess
import unittest
from pathlib import Path

from harness import SharedCluster, wait_for
from installed_masters import keys_file


class WithoutEd25519(SharedCluster):
    HOSTS = 1
    OPTIONS = {"sshd": {1: ["PubkeyAcceptedAlgorithms ecdsa-sha2-nistp256,rsa-sha2-512"]}}

    def test_a_master_logs_in_with_its_ecdsa_key(self) -> None:
        c, key, inventory = self.c, Path(self.c.directory, "key"), Path(self.c.inventory, "cluster.yaml")
        subprocess.run(["ssh-keygen", "-q", "-t", "ecdsa", "-N", "", "-f", key], check=True)
        own = key.with_suffix(".pub").read_text()
        keys_file(c, 1).write_text(own)
        inventory.write_text(re.sub("identity_file: [^,}]*", f"identity_file: {key}", inventory.read_text()))
        self.assertEqual(c.json("serve", "--install")["leader"], "host1")
        record = c.json("registry", "show", "masters")["value"]
        self.assertRegex(record["keys"]["host1"], "^ssh-ed25519 ")
        self.assertIn(record["ecdsa_keys"]["host1"], keys_file(c, 1).read_text())
        c.run("serve", "--uninstall", "--yes")
        self.assertEqual(keys_file(c, 1).read_text(), own)


class ManagedHost(SharedCluster):
    HOSTS = 1

    def test_a_user_with_a_domain(self) -> None:
        c = self.c
        c.bed.exec(1, "echo 'orders@corp.example.com:x:70001:70001::/:/bin/sh' >>/etc/passwd")
        c.manifest("orders", "service: orders\nrelease: none\nplace: {hosts: [host1]}\nuser: orders@corp.example.com\n"
                             "run: [sleep, '600']\nupgrade: {observe: 0s}\n")
        c.run("deploy", "orders")
        self.assertEqual(c.run("run", "orders", "--", "id", "-u").stdout, "70001\n")
        for name in "orders@", "'@corp'", "a@b@c":
            c.manifest("bad", f"service: bad\nrelease: none\nplace: {{hosts: [host1]}}\nuser: {name}\nrun: [sleep]\n")
            self.assertIn("is not a user name", c.run("plan", check=65).stderr)
        Path(c.inventory, "services/bad.yaml").unlink()

    def test_doctor_warns_of_fapolicyd_until_it_has_the_rule(self) -> None:
        def advice() -> list[str]:
            return [one["do"] for one in self.c.json("doctor")["findings"] if one["check"] == "fapolicyd"]

        self.c.run("bootstrap")
        self.assertEqual(advice(), [])
        self.c.bed.exec(1, "mkdir -p /etc/fapolicyd; cp /bin/sleep /opt/fapolicyd; "
                           "setsid /opt/fapolicyd 600 </dev/null >/dev/null 2>&1 &")
        rule = wait_for(advice)[0].split("`")[1]
        (self.c.bed.live_root(1) / "etc/fapolicyd/compiled.rules").write_text(f"{rule}\ndeny perm=any all : all\n")
        self.assertEqual(advice(), [])


if __name__ == "__main__":
    unittest.main()
