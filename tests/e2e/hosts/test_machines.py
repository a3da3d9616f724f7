"""A host is a machine, not a name: clones of its disk, a restored snapshot, and a removed lock."""

import os
import subprocess
import unittest
import uuid
from pathlib import Path

from harness import Cluster, namespaces_permitted, wait_for
from serve_harness import Master

SLEEPER = """
service: sleeper
release: none
place: {hosts: [host1]}
run: [sleep, '86400']
upgrade: {observe: 0s}
"""


def copy(source, target):
    subprocess.run(["rm", "-rf", target], check=True)
    subprocess.run(["cp", "-a", source, target], check=True)


@unittest.skipUnless(namespaces_permitted(), "test hosts with power loss need root and namespaces")
class MachineCase(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(Cluster(2))
        self.c.append("cluster.yaml", "registry: {hosts: [host1]}\n")

    def problems(self):
        return [one["id"] for one in self.c.json("status", check=(0, 2, 4))["problems"]]

    def sleepers(self, host):
        return self.c.processes(host, "sleep 8640[0]")


class CloneTest(MachineCase):
    def setUp(self):
        super().setUp()
        self.c.manifest("sleeper", SLEEPER)
        self.c.run("deploy", "sleeper")

    def shim(self, host, *words):
        return self.c.bed.exec(host, "/opt/clusterctl/shim/current", *words, "--root", "/opt/clusterctl", check=False)

    def clone_host1(self):
        c = self.c
        c.bed.shutdown(1)
        c.bed.kill(2)
        copy(c.root_path(1), c.root_path(2))
        c.bed.boot(1)
        c.await_host(1)
        c.bed.boot(2)
        self.await_held()

    def await_held(self):
        self.shim(2, "start")  # as the boot hook does
        wait_for(lambda: "is a clone of host1" in self.shim(2, "info").stdout, what="the held shim")

    def test_a_clone_starts_nothing_and_clearing_it_spares_the_original(self):
        c = self.c
        self.clone_host1()
        self.assertEqual(self.sleepers(2), [])
        self.assertIn("is a clone of host1", c.run("bootstrap", "host2", check=2).stdout)
        wait_for(lambda: [one["state"] for one in c.endpoints("sleeper")] == ["ready"], what="the original")
        before = self.sleepers(1), c.endpoints("sleeper")
        c.run("unbootstrap", "host2", "--purge", "--yes")
        self.assertEqual((self.sleepers(1), c.endpoints("sleeper")), before)
        self.assertEqual(c.shim_pids(2), [])
        c.run("bootstrap", "host2")

    def test_a_clone_with_the_same_machine_id_is_known_by_its_host_key(self):
        c = self.c
        c.bed.exec(2, "sh", "-c", f"echo {c.bed.exec(1, 'cat', '/etc/machine-id').stdout.strip()} >/etc/machine-id")
        self.clone_host1()
        self.assertEqual(self.sleepers(2), [])

    def test_a_clone_stays_held_without_its_original_until_bootstrap_confirms_it(self):
        c = self.c
        self.clone_host1()
        c.bed.kill(1)
        c.bed.kill(2)
        c.bed.boot(2)
        self.await_held()
        inventory = Path(c.inventory, "cluster.yaml")
        lines = [line for line in inventory.read_text().splitlines(True) if c.bed.addr(1) not in line]
        inventory.write_text("".join(lines).replace("host2", "host1"))
        self.assertIn("is a clone of host1", c.run("restart", "sleeper", check=(4, 8)).stderr)
        self.assertEqual(self.sleepers(2), [])
        c.run("bootstrap", "host1")
        wait_for(lambda: self.sleepers(2), what="the start on the confirmed machine")

    def test_a_new_machine_id_alone_holds_nothing_and_is_reported(self):
        c = self.c
        c.bed.shutdown(1)
        Path(c.bed.root(1), "etc/machine-id").write_text(uuid.uuid4().hex + "\n")
        c.bed.boot(1)
        c.await_host(1)
        wait_for(lambda: self.sleepers(1), what="the start after the boot")
        self.assertIn("machine/host1//", self.problems())
        c.run("bootstrap", "host1")
        self.assertNotIn("machine/host1//", self.problems())

    def test_a_removed_lock_file_lets_no_second_shim_start(self):
        before = self.c.shim_pids(1)
        for name in "shim.lock", "shim.info":
            os.remove(self.c.live_path(1, "shim", name))
        self.assertEqual(self.shim(1, "start").returncode, 0)
        self.assertEqual(self.c.shim_pids(1), before)


class RestoredMemberTest(MachineCase):
    def test_the_advised_recovery_works_and_no_command_goes_back_by_itself(self):
        c = self.c
        c.web()
        for version in "12":
            c.release("web", version)
        c.run("deploy", "web", "1")
        c.run("registry", "recover", "--yes", check=77)
        snapshot = os.path.join(c.directory, "snapshot")
        c.bed.shutdown(1)
        copy(c.root_path(1), snapshot)
        c.bed.boot(1)
        c.await_host(1)
        c.run("deploy", "web", "2")
        c.bed.kill(1)
        copy(snapshot, c.root_path(1))
        c.bed.boot(1)
        c.await_host(1)

        self.assertIn("registry///", self.problems())
        self.assertIn("registry recover", c.run("apply", "--yes", check=77).stderr)
        with Master(c) as master:
            def listed():
                return "registry///" in [one["id"] for one in master.get("problems")["problems"]]

            wait_for(listed, what="the master's problem")
            c.run("registry", "recover", "--yes")
            c.run("sync")
            c.run("apply", "--yes")
            self.assertEqual({one["version"] for one in c.instances("web").values()}, {"2"})
            self.assertEqual(self.problems(), [])
            wait_for(lambda: not listed(), what="the end of the master's problem")


if __name__ == "__main__":
    unittest.main()
