"""Uses the command of 0.9.0 beside masters that need their ECDSA keys. run.py calls it."""

import subprocess
import unittest
from pathlib import Path

from compat_cluster import CompatCluster
from installed_masters import keys_file

check = unittest.TestCase()

WITHOUT_ED25519 = ["PubkeyAcceptedAlgorithms ecdsa-sha2-nistp256"]


def keep_ecdsa_keys(old: Path, new: Path) -> None:
    with CompatCluster(new, sshd={3: WITHOUT_ED25519}) as c:
        key, config = c.path / "key", c.path / "ssh_config"
        subprocess.run(["ssh-keygen", "-q", "-t", "ecdsa", "-N", "", "-f", key], check=True)
        own = key.with_suffix(".pub").read_text()
        keys_file(c, 3).write_text(own)
        config.write_text(config.read_text().replace("Host host3\n", f"Host host3 alias\n  IdentityFile {key}\n"))
        c.run("serve", "--install")
        before, lines = c.json("registry", "show", "masters")["value"], keys_file(c, 3).read_text().splitlines()
        check.assertEqual(sorted(before["ecdsa_keys"]), ["host1", "host2", "host3"])

        # A changed address makes the old command rewrite both the register and authorized_keys.
        c.binary = str(old)
        keys_file(c, 3).write_text("".join(f"{line}\n" for line in lines if "ssh-ed25519" not in line))
        c.edit("../cluster", "host3: {", "host3: {address: alias, ")
        c.idle_service("idle", "{hosts: [host3]}", "upgrade: {observe: 0s}\n")
        c.run("deploy", "idle", "1")
        c.run("sync")
        check.assertEqual(c.json("status")["problems"], [])
        after = c.json("registry", "show", "masters")["value"]
        check.assertNotEqual(after["bundle"], before["bundle"])
        check.assertEqual(after["ecdsa_keys"], before["ecdsa_keys"])
        check.assertCountEqual(keys_file(c, 3).read_text().splitlines(), lines)

        c.binary = str(new)
        check.assertNotIn("cannot log in", c.run("doctor").stdout)
        c.run("serve", "--uninstall", "--yes")
        check.assertEqual(keys_file(c, 3).read_text(), own)
