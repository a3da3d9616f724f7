"""What spares an operator who is far from the hosts."""

import os
import unittest
from pathlib import Path

from ci_runner import Runner
from harness import Cluster, SharedCluster, wait_for
from serve_harness import Master
from sleeper import SLEEPER, sleeper


class LeaderCopies(SharedCluster):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.c.manifest("big", "service: big\n" + SLEEPER.replace("count: 2", "per_host: 1"))
        cls.c.append("cluster.yaml", "transfers: direct\n")
        cls.c.run("serve", "--install")

    def deploy(self, version, step=0, action="interrupt", command=""):
        source = Path(sleeper(Path(self.c.directory, "source", version), version))
        if not (source / "payload").exists():
            (source / "payload").write_bytes(os.urandom(4 << 20))
        return self.c.run_faulty(step, action, "-v", "deploy", "big", version, "--from", source, name="leader copies",
                                 command=command)[1]

    def assert_runs(self, version, done):
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual([one["version"] for one in self.c.instances("big").values()], [version] * 3)
        sent = Path(self.c.directory, "source", version, "payload").read_bytes()
        for host in (1, 2, 3):
            self.assertTrue(Path(self.c.live_path(host, f"services/big/{version}/payload")).read_bytes() == sent)

    def test_a_release_is_uploaded_once_and_needs_no_leader(self):
        done = self.deploy("1")
        self.assert_runs("1", done)
        self.assertEqual(done.stderr.count("copied by the leader"), 2, done.stderr)

        self.assertEqual(self.deploy("2", 1).returncode, 130)
        self.assert_runs("2", self.deploy("2"))

        leader = self.c.json("registry", "show", "leader")["value"]["name"]
        [pid] = [one["pid"] for one in self.c.instances("clusterctl-master").values() if one["host"] == leader]
        done = self.deploy("3", 1, "exec", lambda: self.c.bed.exec(int(leader[-1]), "kill", "-KILL", str(pid)))
        self.assert_runs("3", done)

    def test_an_application_is_uploaded_and_fetched_once(self):
        c = self.c
        keys = "service: shop\nuser: auto\nrun: [sleep, 1d]\nupgrade: {observe: 0s}\nprocesses:\n"
        c.manifest("shop", keys + "".join(
            f"  p{i}: {{place: {{hosts: [{hosts}]}}}}\n"
            for i, hosts in enumerate(["host1", "host2", "host3", "host1, host2, host3", "host2, host3"])))
        c.release("shop", "1", {"payload": os.urandom(4 << 20)})
        first = Path(c.live_path(1, "services/shop-p0/1/payload"))
        done = c.run("-v", "deploy", "shop", "1")
        self.assertEqual((done.stderr.count("4.0 MiB sent"), done.stderr.count("copied by the leader")), (1, 2),
                         done.stderr)
        self.assertEqual(first.stat().st_nlink, 2)
        self.assertEqual(c.run("logs", "clusterctl-master", "--grep", "fetched shop").stdout.count("fetched shop"), 1)

    def test_a_patch_is_passed_on_and_a_host_without_its_base_gets_whole_files(self):
        c = self.c

        def traffic_of_push(version, files):
            counters = [c.bed.live_root(host) / "sys/class/net/eth0/statistics/rx_bytes" for host in (1, 2, 3)]
            c.release("patched", version, files)
            before = sum(int(counter.read_text()) for counter in counters)
            done = c.run("-v", "release", "push", "patched", version)
            self.assertEqual(done.stderr.count("copied by the leader"), 2, done.stderr)
            for host in 1, 2, 3:
                for name, content in files.items():
                    self.assertTrue(Path(c.live_path(host, "services/patched", version, name)).read_bytes() == content)
            return sum(int(counter.read_text()) for counter in counters) - before

        c.manifest("patched", "service: patched\nplace: {group: all, per_host: 1}\nrun: [sleep, 1d]\n")
        program, library = os.urandom(8 << 20), os.urandom(8 << 20)
        traffic_of_push("1", {"program": program, "library": library})
        self.assertLess(traffic_of_push("2", {"program": program + os.urandom(400_000), "library": library}),
                        len(program) / 2)
        Path(c.live_path(3, "services/patched/2/library")).write_bytes(b"damaged")
        Path(c.live_path(2, "services/patched/2/program")).write_bytes(b"damaged")
        traffic_of_push("3", {"program": program + os.urandom(400_000), "library": library})


class ChainsWithMasters(SharedCluster):
    HOSTS = 4

    def test_the_leader_copies_to_a_host_that_its_chain_does_not_reach(self):
        c = self.c
        c.manifest("big", "service: big\nplace: {group: all, per_host: 1}\nrun: [sleep, 1d]\n")
        c.run("serve", "--install")
        c.bed.exec(4, "nft", "add table inet own; add chain inet own out { type filter hook output priority 0; }; "
                   "add rule inet own out tcp dport 21000-29999 ct state new reject")
        c.release("big", "1", {"payload": os.urandom(3 << 20)})
        done = c.run("-v", "--bwlimit", "1M", "release", "push", "big", "1")
        self.assertRegex(done.stderr, "host4.*copied by the leader")
        self.assertIn("passed on by another host", done.stderr)


class MovesThroughMaster(SharedCluster):
    HOSTS = 2

    def test_they_take_the_data_along_and_need_the_role_operate(self):
        c = self.c
        c.manifest("db", "service: db\nplace: {group: all, count: 1}\nrelease: none\nstateful: true\nuser: nobody\n"
                   "run: [/bin/sleep, '9999']\nupgrade: {observe: 0s, drain: 0s}\n")
        c.run("deploy", "db")
        rows = {host: Path(c.live_path(host, "services/db/instances/0/data/rows")) for host in (1, 2)}
        data = b"a row\n" * 500_000 + os.urandom(1 << 20)
        rows[1].write_bytes(data)
        tokens = [c.run("token", "add", role, "--role", role, *more).stdout.strip()
                  for role, *more in (["operate"], ["deploy", "--service", "db"])]
        master = Master(c)
        self.addCleanup(master.close)
        wait_for(lambda: master.get("overview")["hosts"]["up"] == self.HOSTS, what="the master's sessions")
        operator, job = (Runner(c.directory, master.url, token) for token in tokens)

        for words in (["migrate", "db/0", "--to", "host2"], ["drain", "host1"]):
            job.run(*words, "--yes", check=77)
        operator.run("migrate", "db/0", "--to", "host2", "--yes")
        self.assertTrue(rows[2].read_bytes() == data)
        rows[2].write_text("newer")
        operator.run("drain", "host2", "--yes")
        self.assertEqual(rows[1].read_text(), "newer")

        c.run("undrain", "host2")
        rows[1].write_bytes(b"x" * (101 << 20))
        self.assertRegex(c.run("migrate", "db/0", "--to", "host2", "--dry-run").stderr,
                         r"its 10.* of data .* CLUSTERCTL_SERVER")


class SlowLogin(unittest.TestCase):
    def test_connect_timeout_covers_start_up_files(self):
        with Cluster(1, user="plain") as c:
            c.bed.exec(1, "sh", "-c", "echo 'sleep 12' >/home/plain/.bashrc")
            file = Path(c.inventory, "cluster.yaml")
            file.write_text(file.read_text().replace("ssh: {", "ssh: {connect_timeout: 60s, ", 1))
            c.run("bootstrap")
            self.assertTrue(c.shim_pids(1))


if __name__ == "__main__":
    unittest.main()
