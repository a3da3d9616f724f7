"""Secrets stay private on hosts, and users that only NSS knows can run services."""

import glob
import re
import unittest

from harness import SharedCluster, wait_for

CLUSTER_SECRET, VAR_SECRET, ENV_SECRET = "planted-cluster-1", "planted-var-2", "planted-env-3"
ANY_SECRET = "plante[d]-"  # does not match the search's own command line

VAULT = f"""
service: vault
place: {{hosts: [host1]}}
run: [bin/run, "{{{{conf_dir}}}}/vault.conf"]
user: nobody
ports: {{main: auto}}
env: {{TOKEN: {ENV_SECRET}}}
vars: {{salt: {VAR_SECRET}}}
secrets: [TOKEN, salt]
config: [{{template: vault.conf, path: vault.conf, mode: "0600"}}]
health: {{ready: off}}
"""

# Prints its secrets, so that they also reach the log and the crash report.
LEAKY = "#!/bin/sh\n# version %s\ntrap '' HUP\ncat \"$1\" || exit 1\necho $TOKEN\nexec sleep 100000\n"
QUIET = "#!/bin/sh\nid\nexec sleep 100000\n"


class Secrets(SharedCluster):
    HOSTS = 2

    def search(self, host, user):
        """Files and process attributes on the host in which this user can read a secret."""
        places = "/opt /etc /home /root /run /srv /tmp /var /proc/[0-9]*/cmdline /proc/[0-9]*/environ"
        command = f"grep -rlsa -D skip '{ANY_SECRET}' {places}; true"
        return self.c.bed.exec(host, "runuser", "-u", user, "--", "sh", "-c", command).stdout.split()

    def assert_private(self):
        self.assertEqual(self.search(1, "plain"), [])
        self.assertEqual(self.search(2, "root"), [])

    def test_no_command_exposes_a_secret_to_local_users_or_unrelated_hosts(self):
        c = self.c
        c.append("cluster.yaml", f"vars: {{db_password: {CLUSTER_SECRET}}}\nsecrets: [db_password]\n")
        c.template("vault.conf", "password={{vars.db_password}}\nsalt={{vars.salt}}\n")
        c.manifest("vault", VAULT)
        c.manifest("other", "service: other\nplace: {hosts: [host2]}\nrun: [bin/run]\nuser: nobody\n")
        c.release("other", "1", {"bin/run": QUIET})
        for version in "12":
            c.release("vault", version, {"bin/run": LEAKY % version})
        for command in ("bootstrap", "deploy other 1", "deploy vault 1", "deploy vault 2", "rollback vault",
                        "restart vault", "reload vault", "stop vault", "start vault", "signal KILL vault"):
            c.run("-y", *command.split())
        wait_for(lambda: c.instances("vault")["vault/0"]["state"] == "ready")
        for command in ("plan", "apply", "sync", "verify", "status", "logs vault", "events", "history vault",
                        "resolve vault", "clients vault", "cores", "ping", "undrain host2"):
            c.run("-y", *command.split())
        c.run("doctor", check=None)
        self.assertTrue(any("/specs/" in path for path in self.search(1, "root")), "the search finds nothing")
        self.assert_private()
        c.run("-y", "retire", "vault")
        self.assert_private()


@unittest.skipUnless(glob.glob("/usr/lib/**/libnss_extrausers.so.2") + glob.glob("/usr/lib/libnss_extrausers.so.2"),
                     "needs libnss-extrausers")
class NssUsers(SharedCluster):
    HOSTS = 1

    def identity_of(self, service, user):
        self.c.manifest(service, f"service: {service}\nplace: {{hosts: [host1]}}\nrun: [bin/run]\nuser: {user}\n")
        self.c.release(service, "1", {"bin/run": QUIET})
        self.c.run("deploy", service, "1")
        return wait_for(lambda: re.search("uid=.*", self.c.run("logs", service).stdout))[0]

    def test_users_and_groups_come_from_nss(self):
        self.c.bed.exec(1, """mkdir /var/lib/extrausers && cd /var/lib/extrausers &&
            echo jo:x:20001:20001::/home/jo:/bin/sh >passwd &&
            printf 'jo:x:20001:\\ndata:x:20002:plain,jo\\n' >group &&
            sed -i -E 's/^(passwd|group): files$/& extrausers/' /etc/nsswitch.conf""")
        self.assertEqual(self.identity_of("remote", "jo"), "uid=20001(jo) gid=20001(jo) groups=20001(jo),20002(data)")
        self.assertIn("20002(data)", self.identity_of("local", "plain"))


if __name__ == "__main__":
    unittest.main()
