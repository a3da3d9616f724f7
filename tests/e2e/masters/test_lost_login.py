"""The login that installed the masters is removed."""

import unittest
from pathlib import Path

from harness import SharedCluster, wait_for
from installed_masters import SERVICE, keys_file


class LostLogin(SharedCluster):
    HOSTS = 1

    def test_doctor_notices_and_a_colleague_repairs_it(self):
        c = self.c
        c.run("serve", "--install")
        c.run("doctor")
        c.bed.exec(1, "echo 'plain ALL=(ALL) NOPASSWD: ALL' >>/etc/sudoers")
        c.write("cluster.yaml", Path(c.inventory, "cluster.yaml").read_text().replace("user: deploy", "user: plain"))
        c.run("bootstrap")
        keys_file(c, 1).unlink()
        self.assertRegex(c.run("doctor", check=2).stdout, r"(?s)cannot log in again.*user deploy.*serve --install")

        c.bed.shutdown(1)
        c.bed.boot(1)
        wait_for(lambda: "cannot log in" in c.run("status", check=None).stdout, what="the locked-out master")
        # This sudo holds the install between storing the new bundle and naming it in the registry.
        sudo = c.bed.live_root(1) / "usr/local/bin/sudo"
        sudo.write_text('#!/bin/sh\ncase "$*" in *--try-bundle*) until [ -e /run/go ]; do sleep 0.1; done ;; esac\n'
                        'exec /usr/bin/sudo "$@"\n')
        sudo.chmod(0o755)
        with c.start("serve", "--install") as install:
            try:
                wait_for(lambda: "the logins of the inventory bundle" in c.run("logs", SERVICE).stdout, 120,
                         "the master's refusal of the old bundle")
            finally:
                c.bed.exec(1, "touch /run/go")
            output = install.communicate()
        self.assertEqual(install.returncode, 0, output)
        wait_for(lambda: c.run("status", "--fail-on", "warning", check=None).returncode == 0, what="a clean status")
        c.run("doctor")


if __name__ == "__main__":
    unittest.main()
