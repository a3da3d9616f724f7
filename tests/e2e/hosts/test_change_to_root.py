"""The change to a root shim on a host with the real systemd, where the login's shim runs in a user unit."""

import unittest

from harness import SharedCluster
from images import needs_containers


@needs_containers
class UserUnitToRoot(SharedCluster):
    HOSTS = 1
    OPTIONS = {"systemd": [1], "fast": False}

    def test_the_instances_keep_running(self) -> None:
        c = self.c
        c.bed.exec(1, "mkdir -p /var/lib/systemd/linger && touch /var/lib/systemd/linger/deploy && "
                      "systemctl restart systemd-logind && systemctl start user@$(id -u deploy) && chmod o+x ~deploy")
        c.edit("../cluster", "become: sudo", "become: none")
        c.edit("../cluster", "/opt/clusterctl", "~/.clusterctl")
        c.manifest("idle", "service: idle\nrelease: none\nplace: {hosts: [host1]}\nrun: [sleep, '600']\n")
        c.run("deploy", "idle")
        pids, shim = self.pids("idle"), c.shim_pids(1)
        self.assertRegex(c.bed.exec(1, "cat", f"/proc/{pids['idle/0']}/cgroup").stdout, "user@.*clusterctl")
        c.edit("../cluster", "become: none", "become: sudo")

        # As SELinux does, this keeps the system's units from executing a file in a home directory.
        rule = "/etc/systemd/system/run-.service.d"
        c.bed.exec(1, f"mkdir {rule} && printf '[Service]\\nProtectHome=yes\\n' >{rule}/deny.conf && "
                      "systemctl daemon-reload")
        refused = c.run("bootstrap", check=None)
        self.assertIn("the running shim stays", refused.stdout + refused.stderr)
        self.assertEqual(c.shim_pids(1), shim)

        c.bed.exec(1, f"rm -r {rule} && systemctl daemon-reload")
        c.run("bootstrap")
        self.assertEqual(self.pids("idle"), pids)
        c.bed.exec(1, "systemctl is-active clusterctl-demo && ! ls ~deploy/.config/systemd/user/*.service")

        # The instance still runs as the login, whose shared memory only lingering protects.
        c.bed.exec(1, "rm /var/lib/systemd/linger/deploy")
        self.assertIn("loginctl enable-linger deploy", c.run("doctor").stdout)


if __name__ == "__main__":
    unittest.main()
