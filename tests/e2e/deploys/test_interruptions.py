"""Operations that are broken off at their steps: clusterctl is killed or interrupted, something happens to a host (it
dies, is cut off, full or on a bad line; its shim or sshd is killed), or the registry loses its quorum, just before a step with a
given number.

After each the state is old, new, or what the output said; the same command repairs it once the host is back; and
nothing is left behind: no process that nobody knows of, no port that is kept open, no lock, no endpoint that does not
answer.

In ctest a sample is taken, by FAULT_SEED for FAULT_SECONDS. FAULT_EVERY=N walks each operation with each fault (or
those in FAULT_ONLY) at every Nth step from FAULT_FIRST (1) on (`./dev soak`); `--walks` names the tests that do.
"""

import json
import os
import random
import subprocess
import sys
import time
import unittest

from harness import variants, wait_for
from interruptions import (EVERY, FIRST, OPERATIONS, VICTIM, Deploy, Drain, Fault, Interrupt, InterruptionCase, Kill,
                           Restart, Retire, Start, Stop, Undrain)

SEED = int(os.environ.get("FAULT_SEED", "1"))
SECONDS = float(os.environ.get("FAULT_SECONDS", "15"))
ONLY = os.environ.get("FAULT_ONLY", "").split()
MAJORITY = (2, 3)  # of the registry's three members


class StopFirst(Deploy):
    def set_up(self, test):
        self.c.web("svc", order="stop-first")
        test.addCleanup(self.c.web, "svc")


class PassedSocket(Deploy):
    def set_up(self, test):
        self.c.edit("svc", "main: auto", "main: {socket: true}")
        test.addCleanup(self.c.web, "svc")


class Followed(Deploy):
    """A deploy of what another service is restarted for."""

    def set_up(self, test):
        test.deploy_follower("svc")
        test.addCleanup(test.take_away, "follower")

    def check_done(self, test):
        super().check_done(test)
        test.check_service("follower", ["1.0.0"] * 2)
        conf = "".join(f"store = {e['ports']['main']}\n" for e in self.c.endpoints("svc"))
        test.assertEqual([self.c.get(e)[1]["conf"] for e in self.c.endpoints("follower")], [conf] * 2)


WALKED = OPERATIONS + [StopFirst, PassedSocket, Followed]  # not in the sample: they would change the steps of others


class HostDies(Fault):
    def command(self):
        return self.c.testbed_command("kill", VICTIM)

    def mend(self):
        self.c.bed.boot(VICTIM)


class NetworkCut(Fault):
    def command(self):
        return self.c.testbed_command("cut", VICTIM)

    def mend(self):
        self.c.bed.heal(VICTIM)


class DiskFull(Fault):
    def command(self):
        self.c.use_up_reserve(VICTIM)
        return self.c.testbed_command("exec", VICTIM, "cat /dev/zero >/opt/ballast 2>/dev/null; true")

    def mend(self):
        self.c.bed.exec(VICTIM, "rm", "-f", "/opt/ballast")


class QuorumDies(Fault):
    hosts = MAJORITY
    quorum = False

    def command(self):
        return "; ".join(self.c.testbed_command("kill", host) for host in self.hosts)

    def mend(self):
        for host in self.hosts:
            self.c.bed.boot(host)


class QuorumCut(Fault):
    hosts = MAJORITY
    quorum = False

    def command(self):
        return "; ".join(self.c.testbed_command("cut", host) for host in self.hosts)

    def mend(self):
        for host in self.hosts:
            self.c.bed.heal(host)


class ShimsFall(Fault):
    """Of a majority. Both processes of one are held first: killed one after the other, the second may have brought back
    the first. So is cron, which would at the next minute."""

    hosts = MAJORITY
    kill = "pkill -STOP -x cron; pkill -STOP -f '^clusterctl-shim '; pkill -KILL -f '^clusterctl-shim '"

    def command(self):
        return "; ".join(self.c.testbed_command("exec", host, self.kill) for host in self.hosts)

    def mend(self):
        for host in self.hosts:
            self.c.bed.exec(host, "pkill", "-CONT", "-x", "cron")


class QuorumFalls(ShimsFall):
    """The shims alone, which is heard of at once, and nobody can start them again."""

    quorum = False
    kill = ShimsFall.kill + "; mount -t tmpfs -o ro none /opt/clusterctl/shim"

    def mend(self):
        for host in self.hosts:
            self.c.bed.exec(host, "umount", "/opt/clusterctl/shim")
            self.c.bed.exec(host, "/opt/clusterctl/shim/current", "start", "--root", "/opt/clusterctl")
        super().mend()


class ShimKilled(Fault):
    """Its supervisor, which the anchor brings back at once."""

    def command(self):
        return self.c.testbed_command("exec", VICTIM, "pkill -9 -f '^clusterctl-shim supervise'")


class SshdRestarted(Fault):
    """With every session."""

    def command(self):
        return self.c.testbed_command("exec", VICTIM, "pkill -9 ^sshd; /usr/sbin/sshd -E /var/log/sshd.log")


class Lossy(Fault):
    """A quarter of the packets to it are lost, which makes it slow."""

    def command(self):
        rules = ("add table inet loss; add chain inet loss in { type filter hook input priority 0; }; "
                 "add rule inet loss in numgen random mod 100 < 25 drop")
        return self.c.testbed_command("exec", VICTIM, "nft", rules)

    def mend(self):
        self.c.bed.exec(VICTIM, "nft", "delete table inet loss")


FAULTS = [Kill, Interrupt, HostDies, NetworkCut, DiskFull, QuorumDies, QuorumCut, QuorumFalls, ShimKilled,
          SshdRestarted, Lossy]


class InterruptionTest(InterruptionCase):
    def walk(self, kind):
        if not EVERY:
            self.skipTest("the sample is taken; FAULT_EVERY=1 walks every step")
        operation = kind(self.c)
        operation.set_up(self)
        for fault in (one for one in FAULTS if not ONLY or one.__name__ in ONLY):
            for number in range(FIRST, len(self.reached(operation)) + 1, EVERY):
                self.round(operation, fault(self.c), number)

    def test_what_is_told_when_the_quorum_is_lost(self):
        """Steps at which more was undone than could be, or less was told than had been done."""
        def round_at(kind, step):
            operation = kind(self.c)
            return self.round(operation, QuorumFalls(self.c), self.reached(operation).index(step) + 1)
        for kind, step in variants((Deploy, "names"), (Stop, "hold"), (Retire, "drain"), (Drain, "note what is stopped"),
                                   (Undrain, "unmark host")):
            round_at(kind, step)
        done = round_at(Deploy, "record")
        self.assertIn("2 of 2 instances ready, but the registry was not updated", done.stdout)

    def test_shims_that_fall_are_started_again_by_what_needs_them(self):
        restart, fall = Restart(self.c), ShimsFall(self.c)
        restart.prepare()
        self.addCleanup(fall.mend)
        _, done = self.c.run_faulty(1, "exec", *restart.command(), name="restart", command=fall.command())
        self.assertEqual(done.returncode, 0, done.stderr)
        for command in (restart.command(), ["sync"]):
            self.c.bed.exec(1, fall.kill)
            self.assertIn("host1: its shim did not run, and was started", self.c.run(*command).stderr)
        # The shim ends first: its binary may have been replaced, and then takes up space until it does.
        self.c.bed.exec(VICTIM, fall.kill + "; while pgrep -f '^clusterctl-shim '; do :; done")
        full = DiskFull(self.c)
        subprocess.run(full.command(), shell=True, check=True)
        self.addCleanup(full.mend)
        done = self.c.run("sync", check=2)
        self.assertIn(f"host{VICTIM}: its shim did not run, and was started", done.stderr)
        full.mend()
        self.c.run("sync")
        restart.check_done(self)
        self.check_clean(restart)

    def test_a_deploy_whose_last_step_found_no_quorum_says_so(self):
        deploy, falls = Deploy(self.c), QuorumFalls(self.c)
        deploy.prepare()
        self.addCleanup(falls.mend)
        _, done = self.c.run_faulty(1, "exec", "-o", "json", *deploy.command(), name="health", command=falls.command())
        said = json.loads(done.stdout)
        self.assertEqual((done.returncode, said["exit"], said["ready"]), (5, 5, 2), done.stderr)
        self.assertIn("the endpoints were not pushed: the registry has no quorum", said["error"])

    def test_what_a_killed_stop_withdrew_and_did_not_stop_is_published_again(self):
        stop = Stop(self.c)
        stop.prepare()
        before = self.published(stop)
        _, done = self.c.run_faulty(1, "kill", *stop.command(), name="hold")
        self.assertEqual((done.returncode, self.published(stop)), (-9, {}))
        dry = self.c.json("sync", "--dry-run")["reconciled"]
        self.assertEqual([line.split(":")[0] for line in dry], ["svc/0 published again", "svc/1 published again"])
        self.assertEqual(self.published(stop), {})
        self.assertIn("svc/0 published again: ", self.c.run("sync").stdout)
        self.assertEqual(self.published(stop), before)
        self.check_service("svc", [self.c.version] * 2)
        self.check_clean(stop)
        self.assertIn("svc/0 published again", " ".join(e["detail"] for e in self.c.json("history", "svc")["entries"][-3:]))

    def test_what_a_killed_restart_withdrew_is_published_again_by_one_of_another_instance(self):
        restart = Restart(self.c)
        before = self.published(restart)
        for command in (["restart", "svc/1"], ["signal", "HUP", "svc/1"], ["reload", "svc/1"]):
            self.c.run_faulty(1, "kill", "restart", "svc/0", name="restart")
            self.assertEqual(len(self.published(restart)), 1)
            done = self.c.run(*command)
            self.assertIn("svc/0 published again", done.stderr)
            self.assertEqual(self.published(restart), before)
        self.check_clean(restart)

    def test_what_an_interrupted_command_withdrew_and_did_not_stop_is_published_again(self):
        for operation in (Stop(self.c), Retire(self.c)):
            operation.prepare()
            before = self.published(operation)
            _, done = self.c.run_faulty(1, "interrupt", *operation.command(), name="withdraw")
            self.assertEqual(done.returncode, 130, done.stdout + done.stderr)
            self.assertEqual(self.published(operation), before)
            self.check_service("svc", [self.c.version] * 2)
            self.check_clean(operation)

    def test_an_interrupted_sync_does_not_say_that_all_is_well(self):
        for step in ("reconcile", "health"):
            _, done = self.c.run_faulty(1, "interrupt", "sync", name=step)
            self.assertEqual(done.returncode, 130, done.stdout + done.stderr)
            self.assertIn("interrupted: not everything was looked at", done.stderr)

    def deploy_follower(self, of):
        self.c.template("follower.conf.mustache", "{{#services.S}}store = {{port.main}}\n{{/services.S}}".replace("S", of))
        self.c.web("follower", more=f"depends_on: [{of}]\non_change: {{{of}: restart}}\n")
        self.c.edit("follower", "template: app.conf", "template: follower.conf")
        self.c.release("follower", "1.0.0")
        self.c.run("deploy", "follower", "1.0.0")

    def take_away(self, *services):
        for service in services:
            os.unlink(os.path.join(self.c.inventory, "services", f"{service}.yaml"))
        for service in services:
            self.c.run("apply", "-y", service)

    def full_disk(self):
        full = DiskFull(self.c)
        self.addCleanup(full.mend)
        return full.command()

    def test_what_was_stopped_first_is_published_again_although_the_disk_is_full(self):
        self.deployed("tight", "1.1.0", "1.0.0", order="stop-first")
        self.addCleanup(self.take_away, "tight")
        before = self.c.endpoints("tight")
        _, done = self.c.run_faulty(2, "exec", "deploy", "tight", "1.1.0", name="stop", command=self.full_disk())
        self.assertEqual(done.returncode, 5, done.stdout + done.stderr)
        self.assertEqual(self.c.endpoints("tight"), before)
        self.assertEqual(self.c.versions("tight"), ["1.0.0"] * 2)

    def test_a_dependant_whose_files_cannot_be_replaced_stays_published(self):
        self.deployed("depot")
        self.deploy_follower("depot")
        self.addCleanup(self.take_away, "follower", "depot")
        before = self.c.endpoints("follower")
        _, done = self.c.run_faulty(1, "exec", "restart", "depot", name="dependants", command=self.full_disk())
        self.assertIn("follower does not run with the new endpoints: host2: ", done.stdout + done.stderr)
        self.assertEqual(self.c.endpoints("follower"), before)
        self.assertEqual(len(self.c.endpoints("depot")), 2)  # put back, for the sake of who knows no other

    def test_clients_are_not_sent_to_a_host_that_died_before_it_was_published(self):
        self.deployed("tardy", "1.1.0", "1.0.0", order="stop-first")
        self.addCleanup(self.take_away, "tardy")
        for step, command in variants((2, ["deploy", "tardy", "1.1.0"]), (1, ["start", "tardy/1"]), (2, ["restart", "tardy"]),
                                      least=2):
            with self.subTest(command=command[0]):
                if command[0] == "start":
                    self.c.run("stop", "-y", "tardy/1")
                died = HostDies(self.c)
                _, done = self.c.run_faulty(step, "exec", *command, name="publish", command=died.command())
                self.assertNotEqual(done.returncode, 0)
                self.assertEqual([e["host"] for e in self.c.json("resolve", "--consistent", "tardy")["endpoints"]], ["host1"])
                died.mend()
                wait_for(lambda: self.c.run("ping", check=None).returncode == 0, what="the host")
                self.c.run(*command)
                self.assertEqual(len(self.c.endpoints("tardy")), 2)

    def test_a_host_that_is_lost_when_its_part_is_done_is_unreachable_and_no_more(self):
        start = Start(self.c)
        done = self.round(start, NetworkCut(self.c), self.reached(start).index("dependants") + 1)
        self.assertEqual(done.returncode, 4, done.stdout + done.stderr)
        self.assertRegex(done.stdout, "svc/1 on host2: (?!host2)")

    def test_a_sample(self):
        if EVERY:
            self.skipTest("FAULT_EVERY walks every step")
        chance = random.Random(SEED)
        end = time.monotonic() + SECONDS
        rounds = 0
        while rounds < 3 or time.monotonic() < end:
            operation, fault = chance.choice(OPERATIONS)(self.c), chance.choice(FAULTS)(self.c)
            self.round(operation, fault, 1 + int(chance.random() * len(self.reached(operation))))
            rounds += 1


def add_walk(kind):
    name = f"test_{kind.__name__.lower()}_at_each_step"
    setattr(InterruptionTest, name, lambda self: self.walk(kind))
    return f"{InterruptionTest.__name__}.{name}"


WALKS = [add_walk(one) for one in WALKED]

if __name__ == "__main__":
    if sys.argv[1:] == ["--walks"]:
        print("\n".join(WALKS))
    else:
        unittest.main()
