"""A deploy that exits 0 must leave a service that clients can use."""

import os
import shutil
import unittest

from harness import SERVER, TOP, SharedCluster


class DeployChecks(SharedCluster):
    HOSTS = 1

    def test_a_version_that_listens_only_on_loopback_is_rolled_back(self):
        self.deployed("loop", place="{hosts: [host1]}")
        program = SERVER.format(version="2", mode="good").replace('"0.0.0.0"', '"127.0.0.1"')
        self.c.release("loop", "2", {"bin/server": program})
        done = self.c.run("deploy", "loop", "2", check=3)
        self.assertIn("published address", done.stdout)
        self.assertEqual(self.c.versions("loop"), ["1.0.0"])

    def test_a_check_that_passes_only_by_a_redirect_gets_a_warning(self):
        self.assertNotIn("redirect", self.deployed("moved", place="{hosts: [host1]}").stderr)
        program = SERVER.format(version="2", mode="good").replace("else 200", "else 301")
        self.c.release("moved", "2", {"bin/server": program})
        self.assertIn("passes only by a redirect (301)", self.c.run("deploy", "moved", "2").stderr)
        broken = program.replace("self.path = request[1]", "self.path = str(b'proto: https' in headers)")
        broken = broken.replace("else 301", "else 500 if self.path == 'True' else 301")
        self.c.edit("moved", "start_timeout: 15s", "start_timeout: 3s")
        self.c.release("moved", "3", {"bin/server": broken})
        self.c.run("deploy", "moved", "3", check=3)
        self.c.web("tenants", place="{hosts: [host1]}")
        for version in "12":
            self.c.release("tenants", version, {"bin/server": broken})
            self.assertIn("answers 500 for localhost", self.c.run("deploy", "tenants", version).stderr)

    def test_version_only_refuses_an_outdated_checkout(self):
        self.deployed("stale", place="{hosts: [host1]}", more="env: {MODE: fast}\n")
        self.c.release("stale", "2")
        self.c.edit("stale", "env: {MODE: fast}\n", "")
        self.assertIn("`env` is removed", self.c.run("deploy", "stale", "2", "--version-only", check=7).stderr)
        self.assertEqual(self.c.versions("stale"), ["1.0.0"])

    def test_only_the_newest_evidence_is_kept(self):
        evidence = os.path.join(self.c.directory, "evidence")
        for number in range(60):
            os.makedirs(f"{evidence}/old-{number}")
            for name in ("timeline.jsonl", "failures.json"):
                open(f"{evidence}/old-{number}/{name}", "w").close()
                os.utime(f"{evidence}/old-{number}/{name}", (number, number))
        os.makedirs(f"{evidence}/notes")
        self.c.web("bad", place="{hosts: [host1]}")
        self.c.release("bad", "1", mode="crash")
        written = self.c.json("deploy", "bad", "1", "--evidence", evidence, check=3)["evidence"]
        self.assertEqual(set(os.listdir(evidence)),
                         {"notes", os.path.basename(written[0]), *(f"old-{number}" for number in range(11, 60))})

    def test_a_retired_service_is_pruned_without_its_manifest(self):
        self.deployed("gone", "1", "2", place="{hosts: [host1]}")
        self.c.run("retire", "-y", "gone")
        os.remove(f"{self.c.inventory}/services/gone.yaml")
        self.c.run("release", "prune", "-y", "gone", "--keep", "1")
        self.assertFalse(os.path.exists(self.c.live_path(1, "services/gone/1")))
        self.c.run("release", "prune", "-y", "never", check=65)

    @unittest.skipUnless(shutil.which("fish"), "needs fish")
    def test_exec_keeps_arguments_under_fish(self):
        self.c.bed.exec(1, "sed", "-i.sh", "/^deploy:/s|[^:]*$|/usr/bin/fish|", "/etc/passwd")
        self.addCleanup(self.c.bed.exec, 1, "mv", "/etc/passwd.sh", "/etc/passwd")
        self.assertIn(r"<a\\b'c>", self.c.run("exec", "all", "--", "printf", "<%s>", r"a\\b'c").stdout)


class Addresses(SharedCluster):
    """The inventory gives no IP address: ssh_config says how the host is reached."""

    HOSTS = 1

    def reach_by(self, setting):
        os.makedirs(f"{self.c.directory}/.ssh", exist_ok=True)
        with open(f"{self.c.directory}/.ssh/config", "w") as file:
            file.write(f"Host box\n  HostKeyAlias host1\n  ConnectTimeout 60\n  {setting}\n")

    def published(self):
        return [one["address"] for one in self.c.endpoints("web")]

    def test_the_published_address_follows_the_host(self):
        own = self.c.bed.addr(1)
        extra = own.rsplit(".", 1)[0] + ".117"
        with open(f"{self.c.inventory}/cluster.yaml") as file:
            cluster = file.read().replace(f'"{own}"', own).replace(own, "box")
        self.c.write("cluster.yaml", cluster)
        self.c.bed.exec(1, "ip", "addr", "add", f"{extra}/24", "dev", "eth0")
        self.reach_by(f"HostName {extra}")
        self.deployed("web", place="{hosts: [host1]}")
        self.assertEqual(self.published(), [extra])

        self.c.bed.exec(1, "ip", "addr", "del", f"{extra}/24", "dev", "eth0")
        self.reach_by(f"HostName {own}")
        self.c.run("sync")
        self.assertEqual(self.published(), [own])

        self.c.bed.exec(1, "ip", "addr", "add", f"{extra}/24", "dev", "eth0")
        self.c.write("cluster.yaml", cluster.replace("address: box", f"address: box, advertise: {extra}"))
        self.c.run("apply", "-y")
        self.assertEqual(self.published(), [extra])

        # A tunnel that ends on the host's loopback interface.
        self.c.write("cluster.yaml", cluster)
        self.reach_by(f"ProxyCommand env TESTBED_DIR={self.c.bed.state.dir} /usr/bin/python3 "
                      f"{TOP}/tests/testbed/testbed exec 1 nc 127.0.0.1 22")
        self.c.run("bootstrap", "--force")
        self.c.run("sync")
        self.assertIn(self.published(), ([own], [extra]))


if __name__ == "__main__":
    unittest.main()
