"""A shim without root on a host with stand-ins for systemd's tools. `./dev vm` runs the real ones."""

import unittest

from harness import Cluster, namespaces_permitted

UNITS = "home/plain/.config/systemd/user"
SYSTEMCTL = f"""#!/bin/sh
echo "$*" >>~/calls
cd /{UNITS}
[ "$2" != enable ] || {{ mkdir -p default.target.wants && ln -sf "../$3" default.target.wants; }}
"""


@unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
class UserUnitTest(unittest.TestCase):
    def test_cron_and_a_warning_until_the_login_lingers(self):
        c = self.enterContext(Cluster(1, user="plain"))
        c.bed.exec(1, "sh", "-ec", "mkdir -p /run/systemd/system /var/lib/systemd/linger; "
                                   "mount -t tmpfs tools /usr/local/bin")
        disk = c.bed.live_root(1)
        for name, script in ("systemctl", SYSTEMCTL), ("loginctl", "#!/bin/sh\nexit 1\n"):
            (disk / "usr/local/bin" / name).write_text(script)
            (disk / "usr/local/bin" / name).chmod(0o755)
        c.manifest("idle", "service: idle\nrelease: none\nplace: {hosts: [host1]}\nrun: [sleep, '600']\n")
        self.assertIn("loginctl enable-linger plain", c.run("deploy", "idle").stderr)
        self.assertIn("loginctl enable-linger plain", c.run("doctor").stdout)
        self.assertIn("@reboot", c.bed.ssh(1, "crontab -l", user="plain").stdout)
        pid = c.instances("idle")["idle/0"]["pid"]

        (disk / "var/lib/systemd/linger/plain").touch()
        self.assertIn("no systemd user unit", c.run("doctor").stdout)
        c.run("bootstrap", "--force")
        self.assertIn("--user start clusterctl-demo.service", (disk / "home/plain/calls").read_text())
        self.assertNotIn("@reboot", c.bed.ssh(1, "crontab -l", user="plain").stdout)
        self.assertNotIn("stop.signal", c.run("doctor").stdout)
        self.assertEqual(c.instances("idle")["idle/0"]["pid"], pid)

        (disk / "var/lib/systemd/linger/plain").unlink()
        self.assertIn("lingering is off", c.run("doctor", check=None).stdout)
        c.run("unbootstrap", "host1", "--yes")
        self.assertEqual(list((disk / UNITS).rglob("*.service")), [])


if __name__ == "__main__":
    unittest.main()
