"""`user: auto`: an account for each service, private logs, and files that follow their owner."""

import unittest

from network_harness import NetworkCase

WRITER = ["/bin/sh", "-ec", "umask 077; mkdir -p sub; id -un >>sub/starts; echo private; exec sleep 9999"]
INSTANCE = "/opt/clusterctl/services/db/instances/0"


class AutoUserTest(NetworkCase):
    def user(self, service):
        return self.c.run("run", service, "--", "id", "-un").stdout.strip()

    def owners(self, host):
        return set(self.c.bed.exec(host, "find", f"{INSTANCE}/data", "-printf", "%u %g\n").stdout.split())

    def test_services_cannot_read_each_other_and_processes_share_an_account(self):
        c = self.cluster(1)
        self.service("db", 1, WRITER)
        self.service("shop", 1, WRITER, processes={"web": {}, "worker": {}})
        c.run("apply", "--yes", "--set", "db=system")
        self.assertRegex(self.user("db"), "^cc-db-[0-9a-f]{8}$")
        self.assertEqual(self.user("shop-web"), self.user("shop-worker"))
        self.assertIn("private", c.run("logs", "db").stdout)
        pid = c.instances()["db/0"]["pid"]
        for path in f"{INSTANCE}/log/current", f"{INSTANCE}/data/sub/starts", f"/proc/{pid}/environ":
            c.run("run", "db", "--", "cat", path)
            self.assertIn("No such file" if path.startswith("/proc") else "Permission denied",
                          c.run("run", "shop-web", "--", "cat", path, check=None).stderr)
        self.assertTrue(c.json("plan")["empty"])
        self.assertEqual([one for one in c.json("doctor")["findings"] if one["check"] == "user"], [])

    def test_files_follow_a_change_of_user_its_rollback_and_a_move(self):
        c = self.cluster(2)
        keys = {"stateful": True, "check": ["/bin/true"],
                "health": {"ready": {"exec": ["/usr/bin/test", "-w", "sub/starts"]}}}
        self.service("db", 1, WRITER, user="nobody", **keys)
        c.run("deploy", "db")
        c.bed.exec(1, "install -o nobody /dev/null /srv/outside")
        c.run("run", "db", "--", "ln", "-s", "/srv", "link")

        self.service("db", 1, ["/bin/false"], **keys)
        c.run("deploy", "db", check=3)
        self.assertEqual(self.owners(1), {"nobody", "nogroup"})
        self.service("db", 1, WRITER, **keys)
        c.run("deploy", "db")
        account = self.user("db")
        self.assertEqual(self.owners(1), {account})
        self.assertEqual(c.bed.exec(1, "stat -c %U /srv/outside").stdout, "nobody\n")

        c.run("run", "db", "--", "rm", "link")
        c.bed.exec(2, "useradd", "--system", "--uid", c.bed.exec(1, "id", "-u", account).stdout.strip(), "stranger")
        c.run("stop", "db", "--yes")  # so that only the copy can set the owners
        self.service("db", 2, WRITER, **keys)
        c.run("apply", "--yes")
        self.assertEqual(self.owners(2), {account})

    def test_a_shim_without_root_refuses_it(self):
        c = self.cluster(1, user="plain")
        self.service("db", 1, WRITER)
        self.assertIn("cannot create accounts", c.run("deploy", "db", check=65).stderr)


if __name__ == "__main__":
    unittest.main()
