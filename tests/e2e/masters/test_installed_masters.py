"""`serve --install` and `--uninstall` on test hosts. Each install copies the whole binary, so the tests are few."""

import json
import os
import subprocess
import unittest

from failover_case import FAILOVER, FailureCase
from harness import Cluster, namespaces_permitted, wait_for
from installed_masters import SERVICE, keys_file


def master_log(cluster, host):
    with open(cluster.live_path(host, f"services/{SERVICE}/instances/{host - 1}/log/current")) as file:
        return file.read()


class InstalledMastersTest(FailureCase):
    def leader(self):
        return self.c.json("registry", "show", "leader")["value"]["name"]

    def assert_key_runs_no_shell(self):
        key = "/opt/clusterctl/master/id_ed25519"
        self.assertEqual(self.c.bed.exec(1, "stat", "-c", "%a", key).stdout, "600\n")
        done = self.c.bed.exec(1, "ssh", "-F", "none", "-i", key, "-o", "BatchMode=yes", "-o",
                               "UserKnownHostsFile=/opt/clusterctl/master/known_hosts", f"deploy@{self.c.bed.addr(2)}",
                               "touch ran", check=False, stdin=subprocess.DEVNULL)
        self.assertEqual(done.stdout, "clusterctl-relay\n", done.stderr)
        self.assertFalse((self.c.bed.live_root(2) / "home/deploy/ran").exists())

    def test_masters_follow_the_inventory_survive_their_leader_and_can_be_removed(self):
        """The loss is hashicorp/nomad#1747: the dead host leads, is a registry member, and runs a service."""
        path = keys_file(self.c, 2)
        path.write_bytes(path.read_bytes() + b"# caf\xe9, without a final newline")
        before = {host: keys_file(self.c, host).read_bytes() for host in (1, 2, 3)}
        installed = self.c.json("serve", "--install")
        self.assertEqual(installed["masters"], ["host1", "host2", "host3"])
        self.assertTrue(path.read_bytes().startswith(before[2] + b"\nrestrict,command="))
        self.assertEqual(path.read_bytes().count(b"\nrestrict,command="), 6)
        self.assert_key_runs_no_shell()
        self.assertNotIn("login", master_log(self.c, 1))

        # The service is younger than the masters, so only a pushed inventory can tell them about it.
        self.deploy("web", [1, 2, 3], count=3, more=FAILOVER)
        bundle = self.c.json("registry", "show", "masters")["value"]["bundle"]
        self.assertEqual(os.stat(self.c.live_path(1, f"shim/secrets/{SERVICE}/{bundle}")).st_mode & 0o777, 0o600)
        for host in 1, 2, 3:
            wait_for(lambda: f"loaded the inventory bundle {bundle[:12]}" in master_log(self.c, host), what="a reload")

        pids = {name: one["pid"] for name, one in self.c.instances(SERVICE).items()}
        self.assertNotIn(SERVICE, self.c.run("plan").stdout)
        self.c.run("apply", "-y")
        self.assertNotIn(SERVICE, self.c.run("doctor", check=(0, 2)).stdout)
        self.assertNotIn(SERVICE, self.c.run("--dry-run", "drain", "host3", "--leave").stdout)
        self.assertIn("serve --uninstall", self.c.run("retire", SERVICE, "-y", check=None).stderr)
        self.assertEqual({name: one["pid"] for name, one in self.c.instances(SERVICE).items()}, pids)

        dead = int(wait_for(self.leader, what="a leader").removeprefix("host"))
        alive = dead % 3 + 1
        self.c.bed.kill(dead)
        wait_for(lambda: [f"host{dead}" not in one and one.endswith(" ready") for one in self.seen_on(alive, "web")]
                 == [True] * 3, seconds=120, what="the failover")
        self.assertNotEqual(self.leader(), f"host{dead}")
        self.assertIn("serve --install", self.c.run("status", check=4).stdout)

        self.c.bed.boot(dead)
        self.c.await_host(dead)
        wait_for(lambda: not self.c.json("status", check=None).get("outages", True), what="the host's return")
        self.c.run("--lock-wait", "60s", "serve", "--uninstall")
        before[2] += b"\n"
        for host in 1, 2, 3:
            self.assertEqual(keys_file(self.c, host).read_bytes(), before[host])
            self.assertEqual(self.c.processes(host, "clusterctl serve"), [])
            for left in "master", f"shim/secrets/{SERVICE}", f"services/{SERVICE}/{installed['version']}":
                self.assertFalse(os.path.exists(self.c.live_path(host, left)), left)
        self.assertNotIn("ssh-ed25519", self.c.run("registry", "show", "masters").stdout)


@unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
class UnprivilegedMasterTest(unittest.TestCase):
    def test_managed_keys_a_root_in_the_home_directory_and_a_new_host(self):
        c = self.enterContext(Cluster(2, user="plain"))
        with open(os.path.join(c.inventory, "cluster.yaml")) as file:
            both = file.read() + "registry: {hosts: [host1]}\n"
        first_only = "".join(line for line in both.splitlines(True) if "host2" not in line)
        c.write("cluster.yaml", first_only)
        c.bed.ssh(1, "mv .ssh/authorized_keys .ssh/managed && ln -s managed .ssh/authorized_keys && "
                     "echo 'echo welcome' > .bashrc", user="plain")

        refused = c.run("serve", "--install", check=2).stderr
        self.assertIn("host1 cannot reach host1", refused)
        self.assertTrue(keys_file(c, 1, "plain").is_symlink())
        self.assertEqual(c.processes(1, "clusterctl serve"), [])
        with open(keys_file(c, 1, "plain").with_name("managed"), "a") as file:
            file.write(refused.splitlines()[-1] + "\n")
        self.assertEqual(c.json("serve", "--install")["leader"], "host1")

        c.write("cluster.yaml", both)
        c.run("bootstrap")
        c.run("sync")
        self.assertIn(f"{SERVICE}:demo:host1", keys_file(c, 2, "plain").read_text())
        token = c.run("token", "add", "test").stdout.strip()

        def states():
            script = ("import sys, urllib.request as r; url = 'http://127.0.0.1:8470/api/v1/hosts'; "
                      "headers = {'Authorization': 'Bearer ' + sys.argv[1]}; "
                      "print(r.urlopen(r.Request(url, headers=headers)).read().decode())")
            done = c.bed.exec(1, "/usr/bin/python3", "-c", script, token, check=False)
            return done.returncode == 0 and [host["state"] for host in json.loads(done.stdout)["hosts"]]

        wait_for(lambda: states() == ["up", "up"], what="the master's session to the new host")

        # An outdated checkout must not take a host with instances away from the master.
        c.web("web", place="{hosts: [host2]}")
        c.release("web", "1.0.0")
        c.run("deploy", "web", "1.0.0")
        bundle = c.json("registry", "show", "masters")["value"]["bundle"]
        c.web("web", place="{hosts: [host1]}")
        c.write("cluster.yaml", first_only)
        self.assertIn("this inventory lacks host2", c.run("sync", check=None).stderr)
        self.assertEqual(c.json("registry", "show", "masters")["value"]["bundle"], bundle)

    def test_an_old_checkout_does_not_turn_sign_off_off(self):
        c = self.enterContext(Cluster(1, user="plain"))
        with open(os.path.join(c.inventory, "cluster.yaml")) as file:
            old = file.read()
        signer = "qa@example.com " + keys_file(c, 1, "plain").read_text()
        c.write("signers", signer)
        c.append("cluster.yaml", "sign_off: {required: true, allowed_signers: signers}\n")
        c.manifest("idle", "service: idle\nrelease: none\nplace: {hosts: [host1]}\nrun: [sleep, '600']\n")
        c.run("serve", "--install")

        def masters_bundle():
            digest = c.json("registry", "show", "masters")["value"]["bundle"]
            return c.bed.ssh(1, f"cat .clusterctl/shim/secrets/{SERVICE}/{digest}", user="plain").stdout

        c.write("cluster.yaml", old + "vars: {other: change-in-passing}\n")
        for command in ("deploy", "idle", "--yes"), ("sync",), ("serve", "--install"):
            self.assertEqual(c.run(*command).stderr.count("'clusterctl sync --yes'"), 1, command)
            for part in "sign_off", "qa@example.com", "change-in-passing":
                self.assertIn(part, masters_bundle())
        self.assertIn("requires no signature", c.run("sync", "--yes").stderr)
        self.assertNotIn("sign_off", masters_bundle())


if __name__ == "__main__":
    unittest.main()
