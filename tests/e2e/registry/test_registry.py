"""The registry on a quorum of real hosts: minorities and majorities lost, members changed, disks wiped and full."""

import json
import os
import shutil
import signal
import struct
import subprocess
import time
import unittest

from harness import BUILD_DIR, SERVER, Cluster, interrupt, namespaces_permitted, wait_for
from terminal import Terminal

WRITER = os.path.join(BUILD_DIR, "tests", "drivers", "registry_writer")
FAULTS = os.path.join(BUILD_DIR, "tests", "drivers", "clusterctl_faults")


def setUpModule():
    if not namespaces_permitted():
        raise unittest.SkipTest("test hosts that can be cut and killed need root and namespaces")


class RegistryTest(unittest.TestCase):
    def cluster(self, hosts=3, registry=None, **options):
        cluster = Cluster(hosts, **options)
        self.addCleanup(cluster.close)
        path = os.path.join(cluster.inventory, "cluster.yaml")
        with open(path) as file:
            text = file.read()
        cluster.write("cluster.yaml", text.replace("ssh: {", "ssh: {connect_timeout: 2s, ", 1))
        if registry:
            self.name_hosts(cluster, registry)
        return cluster

    def name_hosts(self, cluster, hosts):
        path = os.path.join(cluster.inventory, "cluster.yaml")
        with open(path) as file:
            lines = [line for line in file if not line.startswith("registry:")]
        with open(path, "w") as file:
            file.writelines(lines + [f"registry: {{hosts: [{', '.join(hosts)}]}}\n"])

    def deployed(self, cluster, place="{hosts: [host1, host2]}", version="1.0.0"):
        cluster.web("web", place=place)
        cluster.release("web", version)
        return cluster.run("deploy", "web", version)

    def wipe(self, cluster, *hosts):
        """Takes from them what they keep of the registry."""
        for host in hosts:
            cluster.bed.kill(host)
            shutil.rmtree(cluster.root_path(host, "shim/acceptor"))
            cluster.bed.boot(host)
        wait_for(lambda: cluster.run("ping", check=None).returncode == 0, what="all hosts are back")

    def status(self, cluster, check=0):
        found = cluster.json("registry", "status", check=check)
        return found, {one["host"]: one for one in found["members"]}

    def value(self, cluster, key):
        return cluster.json("registry", "show", key)["value"]


class ThreeHosts(RegistryTest):
    def test_a_minority_lost_goes_unnoticed_and_a_majority_stops_changes_only(self):
        c = self.cluster(4)
        self.deployed(c, place="{hosts: [host3, host4]}")
        found, members = self.status(c)
        self.assertTrue(found["quorum"])
        self.assertEqual(sorted(members), ["host1", "host2", "host3"])
        self.assertEqual({one["state"] for one in members.values()}, {"ok"})
        self.assertEqual({one["uncommitted"] for one in members.values()}, {0})

        c.bed.kill(2)
        c.release("web", "1.1.0")
        done = c.run("deploy", "web", "1.1.0")
        self.assertIn("host2", done.stderr)  # was not told the names
        self.assertEqual(c.versions("web"), ["1.1.0", "1.1.0"])

        before = {one["instance"]: one["pid"] for one in c.json("status", check=4)["instances"]}
        c.bed.cut(1)
        refused = c.run("deploy", "web", "1.0.0", check=8)
        self.assertIn("host1", refused.stderr)
        self.assertIn("host2", refused.stderr)
        self.status(c, check=8)
        # What runs goes on, and is seen.
        after = {one["instance"]: one["pid"] for one in c.json("status", check=4)["instances"]}
        self.assertEqual(after, before)
        self.assertEqual(len(c.endpoints("web")), 2)
        c.run("resolve", "web", "--consistent", check=8)
        stopped = c.run("stop", "web/0", "--without-quorum", "-y", check=4)
        self.assertIn("1 of 1 instance done", stopped.stdout)
        c.bed.heal(1)
        c.bed.boot(2)
        wait_for(lambda: c.run("ping", check=None).returncode == 0, what="all hosts are back")
        # Brings up to date what the dead host missed; quiet the second time.
        told = c.run("sync").stdout
        self.assertIn("host2: brought up to date", told)
        self.assertIn("web/0 is stopped, by ", told)
        self.assertIn("0", self.value(c, "desired/web")["held"])
        entry = c.json("history", "web")["entries"][-1]
        self.assertEqual((entry["action"], entry["outcome"]), ("sync", "done"))
        self.assertIn("web/0 is stopped, by ", entry["detail"])
        self.assertIn("--without-quorum", c.run("events", "--since", "1h").stdout)
        c.run("start", "web/0")
        again = c.run("sync")
        self.assertEqual((again.stdout, again.stderr), ("", ""))
        self.assertEqual(c.registry_file(2)["services"]["web"], c.registry_file(4)["services"]["web"])

    def test_values_of_the_single_acceptor_are_carried_over(self):
        c = self.cluster(3)
        self.deployed(c)
        desired, endpoints = self.value(c, "desired/web"), self.value(c, "endpoints/web")
        lock = c.json("registry", "show", "lock/web")["revision"]
        # As the version before left it: one log on the first host, empty ones elsewhere.
        for host in (1, 2, 3):
            c.bed.kill(host)
            acceptor = c.root_path(host, "shim/acceptor")
            shutil.rmtree(acceptor)
            os.makedirs(acceptor, mode=0o700)
            records = [] if host != 1 else [
                {"key": "config", "revision": 1, "value": {"format": 1, "cluster": "demo", "id": "ab" * 16,
                                                           "hosts": ["host1", "host2", "host3"]}},
                {"key": "desired/web", "revision": 1, "value": {}},
                {"key": "desired/web", "revision": 9, "value": desired},
                {"key": "endpoints/web", "revision": 8, "value": endpoints},
                {"key": "lock/web", "revision": lock, "value": None}]
            with open(os.path.join(acceptor, "registers.log"), "wb") as file:
                file.write(b"clusterctl log 1\n" + b"".join(map(record, records)))
            with open(os.path.join(acceptor, "uuid"), "w") as file:
                file.write(f"{host:032x}\n")
            c.bed.boot(host)
        wait_for(lambda: c.run("ping", check=None).returncode == 0, what="all hosts are back")
        c.release("web", "1.1.0")
        c.run("deploy", "web", "1.1.0")
        self.assertEqual(c.versions("web"), ["1.1.0", "1.1.0"])
        self.assertGreater(c.json("registry", "show", "endpoints/web")["revision"], 8)
        self.assertEqual(self.value(c, "desired/web")["placement"], desired["placement"])
        self.assertTrue(self.status(c)[0]["quorum"])

    def test_a_wiped_disk_takes_no_part_until_it_is_admitted_anew(self):
        c = self.cluster(3)
        self.deployed(c)
        self.wipe(c, 3)
        _, members = self.status(c, check=2)
        self.assertEqual(members["host3"]["state"], "other-disk")
        self.assertIn("registry members replace host3", members["host3"]["problem"])
        # The two others are a quorum, and whoever writes is told of the third.
        c.run("restart", "web")
        for command in (["restart", "web"], ["sync"], ["deploy", "web", "1.0.0"]):
            told = [line for line in c.run(*command).stderr.splitlines() if "takes no part" in line]
            self.assertEqual(len(told), 1, command)
            self.assertRegex(told[0], "warning: host3: .*registry members replace host3")
        c.run("registry", "members", "replace", "host3", check=64)  # asks
        c.run("-y", "registry", "members", "replace", "host3")
        _, members = self.status(c)
        self.assertEqual(members["host3"]["state"], "ok")
        c.bed.cut(1)
        self.assertEqual(self.value(c, "desired/web")["version"], "1.0.0")
        c.run("restart", "web/1")
        c.bed.heal(1)

    def test_a_majority_that_lost_its_state_is_told_the_way_that_works(self):
        c = self.cluster(3)
        self.deployed(c)
        self.wipe(c, 2, 3)
        way = "registry recover --add host2,host3"
        _, members = self.status(c, check=8)
        for told in (members["host2"]["problem"], c.run("restart", "web", check=8).stderr,
                     c.run("registry", "members", "replace", "host2", "-y", check=8).stderr,
                     c.run("doctor", check=2).stdout):
            self.assertIn(f"'clusterctl {way}'", told)
            self.assertNotIn("members replace", told)
        c.run(*way.split(), "-y")
        self.assertEqual({one["state"] for one in self.status(c)[1].values()}, {"ok"})
        c.run("restart", "web")

    def test_a_cli_killed_between_commit_and_push_is_repaired_by_the_next_command(self):
        c = self.cluster(3)
        self.deployed(c, place="{hosts: [host1]}")
        c.web("other", place="{hosts: [host2]}")
        c.release("other", "1.0.0")
        c.run("deploy", "other", "1.0.0")
        c.release("web", "1.1.0")
        told = c.registry_file(1)["services"]["web"]["revision"]
        killed = subprocess.run([FAULTS, "-i", c.inventory, "deploy", "web", "1.1.0"], capture_output=True,
                                stdin=subprocess.DEVNULL, timeout=120,
                                env={**c.environment(), "FAULT_NAME": "names", "FAULT_STEP": "1", "FAULT_ACTION": "kill"})
        self.assertEqual(killed.returncode, -signal.SIGKILL, killed.stderr)
        committed = c.json("resolve", "web", "--consistent")
        self.assertGreater(committed["revision"], told)
        for host in (1, 2, 3):
            self.assertEqual(c.registry_file(host)["services"]["web"]["revision"], told)
        # Of whatever service it is.
        c.run("restart", "other")
        for host in (1, 2, 3):
            wait_for(lambda: c.registry_file(host)["services"]["web"]["revision"] >= committed["revision"],
                     what=f"host{host} to be told")
            self.assertEqual(c.registry_file(host)["services"]["web"]["endpoints"], committed["endpoints"])
        c.run("deploy", "web", "1.1.0", "--lock-wait", "30s")
        self.assertEqual(c.versions("web"), ["1.1.0"])

    def test_an_unhealthy_instance_is_committed_by_the_next_command_and_leaves_the_views(self):
        c = self.cluster(3)
        c.append("cluster.yaml", "views:\n  - {plain: web.txt, service: web, port: main}\n")
        c.web("web")
        with open(os.path.join(c.inventory, "services/web.yaml")) as file:
            text = file.read()
        c.manifest("web", text.replace("policy: always", "policy: never"))
        c.web("other", place="{hosts: [host2]}")
        for service in ("web", "other"):
            c.release(service, "1.0.0")
            c.run("deploy", service, "1.0.0")
        targets = {e["instance"]: f"{e['address']}:{e['ports']['main']}" for e in c.endpoints("web")}

        def states():
            return {one["instance"]: one["state"] for one in self.value(c, "endpoints/web")}

        def view(host):
            with open(c.live_path(host, "registry/views/web.txt")) as file:
                return set(file.read().split())

        def fell_and_committed_by(instance, host, *command):
            c.bed.exec(host, "kill", "-9", str(c.instances("web")[instance]["pid"]))
            # Its own host knows at once; the registry, and the others, from whoever holds the pen next.
            wait_for(lambda: targets[instance] not in view(host), what="the view of its own host")
            self.assertEqual(set(states().values()), {"ready"})
            self.assertIn(targets[instance], view(3))
            c.run(*command)
            self.assertEqual(states(), {one: "unhealthy" if one == instance else "ready" for one in targets})
            for other in (1, 2, 3):
                wait_for(lambda: view(other) == set(targets.values()) - {targets[instance]},
                         what=f"the view of host{other}")

        for each in (1, 2, 3):
            wait_for(lambda: view(each) == set(targets.values()), what="both in the view")
        fell_and_committed_by("web/0", 1, "restart", "other")
        c.run("start", "web/0")
        self.assertEqual(set(states().values()), {"ready"})
        targets = {e["instance"]: f"{e['address']}:{e['ports']['main']}" for e in c.endpoints("web")}
        for each in (1, 2, 3):
            wait_for(lambda: view(each) == set(targets.values()), what="back in the view")
        fell_and_committed_by("web/1", 2, "retire", "other", "-y")

    def test_one_that_restarts_while_a_command_ends_does_not_stay_unhealthy(self):
        c = self.cluster(3)
        c.web("web")
        slow = SERVER.format(version="1.0.0", mode="good").replace("import", "import time; time.sleep(1)\nimport", 1)
        c.release("web", "1.0.0", {"bin/server": slow})
        c.run("deploy", "web", "1.0.0")
        c.bed.exec(1, "kill", "-9", str(c.instances("web")["web/0"]["pid"]))
        self.assertEqual(c.run("sync").stdout, "")
        self.assertEqual({one["state"] for one in self.value(c, "endpoints/web")}, {"ready"})

    def test_what_was_ordered_without_a_quorum_is_not_undone_by_the_next_command(self):
        c = self.cluster(3)
        self.deployed(c)
        c.run("stop", "web/0", "--without-quorum", "-y")
        self.assertNotIn("0", self.value(c, "desired/web").get("held", {}))
        c.release("web", "1.1.0")
        done = c.run("deploy", "web", "1.1.0")
        self.assertRegex(done.stderr, "taken over: web/0 is stopped, by .*, and the registry had it as running")
        self.assertEqual(c.instances("web")["web/0"]["state"], "stopped")
        self.assertIn("0", self.value(c, "desired/web")["held"])
        self.assertEqual(c.versions("web"), ["1.1.0"])  # what is down is not published
        # The other way round: what was started again belongs to the service again.
        c.run("start", "web/0", "--without-quorum")
        c.run("deploy", "web", "1.1.0")
        self.assertEqual(c.versions("web"), ["1.1.0", "1.1.0"])
        self.assertEqual(self.value(c, "desired/web").get("held", {}), {})

    def test_a_restart_without_a_quorum_leaves_alone_what_people_stopped(self):
        c = self.cluster(3)
        self.deployed(c)
        c.run("stop", "web/0", "-y")
        pid = c.instances("web")["web/1"]["pid"]
        done = c.json("restart", "web", "--without-quorum")
        self.assertEqual((done["held"], done["done"]), (["web/0"], ["web/1"]))
        self.assertIn("web/0: stays stopped", c.run("restart", "web/0", "--without-quorum").stdout)
        c.run("sync")
        found = c.instances("web")
        self.assertEqual([one["state"] for one in found.values()], ["stopped", "ready"])
        self.assertNotEqual(found["web/1"]["pid"], pid)
        self.assertIn("0", self.value(c, "desired/web")["held"])

    def test_a_restart_without_a_quorum_that_fails_leaves_the_others_alone(self):
        c = self.cluster(3)
        c.web("web")
        server = SERVER.format(version="1.0.0", mode="good")
        c.release("web", "1.0.0", {"bin/server": server.replace(
            "import", "import os\nif os.path.exists('/flags/sick'): raise SystemExit('sick')\nimport", 1)})
        c.run("deploy", "web", "1.0.0")
        for host in (1, 2):
            c.bed.exec(host, "touch", "/flags/sick")
        done = c.run("restart", "web", "--without-quorum", check=2)
        self.assertRegex(done.stdout, r"0 of 2 instances done in .*, 1 failed, 1 not attempted")
        self.assertEqual(c.instances("web", check=None)["web/1"]["state"], "ready")

    def test_what_is_ordered_without_a_quorum_ends_with_the_exit_status_for_what_happened(self):
        c = self.cluster(3)
        c.web("web")
        c.edit("web", "grace: 3s", "grace: 60s")
        ends = "lambda *_: threading.Thread(target=server.shutdown).start()"
        deaf = SERVER.format(version="1.0.0", mode="good").replace(ends, "signal.SIG_IGN")
        c.release("web", "1.0.0", {"bin/server": deaf})
        c.run("deploy", "web", "1.0.0")
        process = c.start("stop", "-y", "web/0", "--without-quorum")
        wait_for(lambda: c.instances("web", check=None)["web/0"]["state"] == "stopping", what="the stop")
        interrupt(process)
        out, err = process.communicate(timeout=60)
        self.assertEqual(process.returncode, 130, out + err)
        self.assertIn("interrupted: host1 may still stop web/0", out)
        # Its host is lost while it is ordered, and then from the start.
        _, done = c.run_faulty(1, "exec", "restart", "web/1", "--without-quorum", name="restart",
                               command=c.testbed_command("kill", 2))
        self.assertEqual(done.returncode, 4, done.stdout + done.stderr)
        self.assertIn("no host that answers has anything of that", c.run("restart", "web/1", "--without-quorum", check=4).stderr)
        c.run("restart", "web/7", "--without-quorum", check=4)
        c.bed.boot(2)
        wait_for(lambda: c.run("ping", check=None).returncode == 0, what="all hosts are back")
        c.run("restart", "web/7", "--without-quorum", check=64)

    def test_a_member_that_did_not_answer_at_first_takes_part_once_it_is_back(self):
        c = self.cluster(3)
        self.deployed(c)
        c.bed.cut(3)
        history = os.path.join(c.directory, "history")
        # One process all the time, with connections of its own.
        writer = subprocess.Popen([WRITER, c.inventory, "1", "300", "1", history], env=c.environment(),
                                  stdin=subprocess.DEVNULL)
        self.addCleanup(writer.wait)
        self.addCleanup(writer.kill)

        def decided_since(moment):
            if not os.path.exists(history):
                return False
            with open(history) as file:
                ops = [json.loads(line) for line in file.read().splitlines()[:-1]]
            return any(op["status"] == "ok" and op["call_ns"] > moment for op in ops)

        wait_for(lambda: decided_since(0), what="a write without host3", seconds=60)
        c.bed.heal(3)
        c.bed.cut(2)
        cut = time.monotonic_ns()
        wait_for(lambda: decided_since(cut), what="a write with host3 and without host2", seconds=120)

    def test_what_reads_waits_for_no_member_beyond_a_quorum(self):
        c = self.cluster(3)
        self.deployed(c)
        with open(os.path.join(c.inventory, "cluster.yaml")) as file:
            text = file.read()
        c.write("cluster.yaml", text.replace("connect_timeout: 2s", "connect_timeout: 10m", 1))

        def silence(host):  # what comes is dropped, and nobody says so
            c.bed.exec(host, "nft add table inet silent && nft 'add chain inet silent in "
                             "{ type filter hook input priority 0; policy drop; }'")

        silence(1)
        for command in (["resolve", "web"], ["resolve", "web", "--consistent"], ["registry", "show"],
                        ["registry", "show", "endpoints/web"], ["history", "web"], ["lock", "show"], ["lock", "show", "web"]):
            with self.subTest(command=command):
                waits = c.start("ping", "-l", "host1")  # from before it, until the connection is given up
                c.run(*command)
                self.assertIsNone(waits.poll(), "it waited for host1")
                interrupt(waits)
                waits.communicate()
        waits = c.start("ping", "-l", "host1")
        watch = c.start("watch", "web", "-o", "jsonl")
        for process in (waits, watch):
            self.addCleanup(process.communicate)
            self.addCleanup(process.kill)
        self.assertEqual(len(json.loads(watch.stdout.readline())["endpoints"]), 2)
        self.assertIsNone(waits.poll(), "it waited for host1")
        for process in (waits, watch):
            interrupt(process)
            process.wait()
        # Whoever is waited for is named meanwhile.
        silence(2)
        for command in (["resolve", "web", "--consistent"], ["resolve", "web"]):
            with self.subTest(command=command):
                waits = c.start(*command)
                self.assertRegex(waits.stderr.readline(), "host[12]: no answer yet")
                interrupt(waits)
                waits.communicate(timeout=60)

    def test_an_interrupt_while_it_connects_is_no_lost_quorum(self):
        c = self.cluster(3)
        self.deployed(c)
        # What two servers say ends after so many bytes: about the login, and in the greetings of the shims.
        for most in (3600, 3700, 4000):
            with self.subTest(bytes=most):
                for host in (1, 2):
                    c.bed.exec(host, "nft add table inet stall && nft 'add chain inet stall out "
                                     "{ type filter hook output priority 0; }' && "
                                     f"nft add rule inet stall out tcp sport 22 quota over {most} bytes drop")
                job = c.start("restart", "web")
                for host in (1, 2):
                    wait_for(lambda: f"used {most} bytes" in c.bed.exec(host, "nft", "list", "table", "inet", "stall").stdout,
                             what=f"host{host} to fall silent")
                interrupt(job)
                told = job.communicate(timeout=60)[1]
                for host in (1, 2):
                    c.bed.exec(host, "nft", "delete", "table", "inet", "stall")
                self.assertEqual(job.returncode, 130, told)
                self.assertIn("interrupted", told)
                self.assertNotIn("quorum", told)

    def test_a_watch_comes_back_to_the_host_whose_link_was_lost(self):
        c = self.cluster(3)
        self.deployed(c)
        watch = c.start("watch", "web", "-o", "jsonl", "-l", "host3")
        self.addCleanup(watch.communicate)
        self.addCleanup(watch.kill)
        self.assertEqual(len(json.loads(watch.stdout.readline())["endpoints"]), 2)
        for pid in c.processes(3, "^sshd(-session)?: deploy"):
            c.bed.exec(3, "kill", "-9", str(pid), check=False)
        self.assertIn("host3: ", watch.stderr.readline())
        c.run("stop", "web/0", "-y")
        self.assertEqual([one["instance"] for one in json.loads(watch.stdout.readline())["endpoints"]], ["web/1"])

    def test_a_malformed_name_is_a_slip_of_the_caller(self):
        c = self.cluster(1)
        for command in (["watch"], ["resolve"], ["deploy", "--dry-run"], ["retire"]):
            name = ["Not A Name"] + (["1.0"] if command[0] == "deploy" else [])
            self.assertIn("Not A Name", c.run(*command, *name, check=64).stderr)


    def test_a_quorum_that_is_back_before_the_answer_ends_the_recovery(self):
        c = self.cluster(3)
        self.deployed(c, place="{hosts: [host3]}")
        for host in (1, 2):
            c.bed.cut(host)
        asked = Terminal(c, "registry", "recover")
        asked.until(r"\[y/N\] ")
        for host in (1, 2):
            c.bed.heal(host)
        wait_for(lambda: c.run("restart", "web", check=None).returncode == 0, what="the quorum is back")
        asked.type("y\n")
        asked.until("a quorum of the registry answers")
        self.assertEqual(asked.close(), 77)
        found, members = self.status(c)
        self.assertEqual(found["epoch"], "1.1")
        self.assertEqual({one["state"] for one in members.values()}, {"ok"})


    def test_hosts_follow_the_names_of_a_recovered_registry_that_had_missed_some(self):
        c = self.cluster(4)
        self.deployed(c, place="{hosts: [host4]}")
        c.bed.cut(3)
        for _ in range(2):
            c.run("restart", "web")
        known = c.registry_file(4)["services"]["web"]["revision"]
        for host in (1, 2):
            c.bed.cut(host)
        c.bed.heal(3)
        wait_for(lambda: c.run("ping", "-l", "host3", check=None).returncode == 0, what="host3 is back")
        c.run("registry", "recover", "-y")
        self.name_hosts(c, ["host3"])
        c.run("restart", "web")
        revision = c.json("registry", "show", "endpoints/web")["revision"]
        self.assertGreater(revision, known)
        self.assertEqual(c.registry_file(4)["services"]["web"]["revision"], revision)


    def test_hosts_obey_the_registry_that_is_founded_after_every_member_was_lost(self):
        c = self.cluster(2, registry=["host1"])
        self.deployed(c)
        for _ in range(5):
            c.run("restart", "web")
        self.wipe(c, 1)
        # What it looks like is said, not that there never was one.
        for command in (["registry", "status"], ["sync"], ["doctor"], ["registry", "members", "replace", "host1", "-y"],
                        ["history"], ["plan"], ["apply"], ["resolve", "web", "--consistent"], ["restart", "web"],
                        ["drain", "host2", "-y"], ["retire", "web", "-y"], ["rollback", "web"]):
            done = c.run(*command, check=2)
            self.assertIn("every member of the registry (host1) has lost its state", done.stdout + done.stderr)
        self.assertIn("(host1) has lost its state", c.json("status")["registry"])
        c.run("deploy", "web", "1.0.0")
        self.assertEqual(c.versions("web"), ["1.0.0", "1.0.0"])
        revision = c.json("registry", "show", "endpoints/web")["revision"]
        self.assertEqual(c.registry_file(2)["services"]["web"]["revision"], revision)


class FormerMember(RegistryTest):
    def replace(self, cluster, old, new, members):
        cluster.run("registry", "members", "replace", old, new, "-y")
        self.name_hosts(cluster, members)

    def test_what_it_holds_disturbs_neither_a_registry_founded_anew_nor_its_recovery(self):
        c = self.cluster(4)
        self.deployed(c)
        self.replace(c, "host3", "host4", ["host1", "host2", "host4"])
        self.replace(c, "host4", "host3", ["host1", "host2", "host3"])
        self.wipe(c, 1, 2, 3)
        self.assertNotRegex(c.run("deploy", "web", "1.0.0").stderr, "takes no part|members is in progress")
        self.assertIn("host1 answers as a member", c.run("registry", "recover", "--add", "host1,host2", "-y", check=77).stderr)
        self.wipe(c, 1, 2)
        c.run("registry", "recover", "--add", "host1,host2", "-y")
        self.assertEqual({one["state"] for one in self.status(c)[1].values()}, {"ok"})

    def test_the_registry_does_not_go_on_with_what_it_holds(self):
        c = self.cluster(4)
        self.deployed(c)
        self.replace(c, "host3", "host4", ["host1", "host2", "host4"])
        c.run("restart", "web")
        self.wipe(c, 1, 2)
        c.bed.cut(4)
        told = c.run("registry", "recover", "--add", "host1,host2", "-y", check=77).stderr
        self.assertRegex(told, "What host3 kept is from when it was a member")
        told = c.run("registry", "recover", "--add", "host1,host2,host3", "-y", check=77).stderr
        self.assertRegex(told, "What host3 kept is from when it was a member")
        c.bed.heal(4)
        wait_for(lambda: c.run("ping", check=None).returncode == 0, what="host4 is back")
        c.run("registry", "recover", "--add", "host1,host2", "-y")
        self.assertEqual({one["state"] for one in self.status(c)[1].values()}, {"ok"})


class FiveHosts(RegistryTest):
    HOSTS = ["host1", "host2", "host3", "host4", "host5"]

    def test_what_serves_is_published_after_a_recovery_that_missed_its_deploy(self):
        c = self.cluster(5)
        c.web("other", place="{hosts: [host4]}")
        c.release("other", "1.0.0")
        c.run("deploy", "other", "1.0.0")
        self.deployed(c, place="{hosts: [host4, host5]}")
        c.bed.cut(1)
        c.release("web", "1.1.0")
        c.run("deploy", "web", "1.1.0")
        for host in (2, 3):
            c.bed.kill(host)
        c.bed.heal(1)
        wait_for(lambda: c.run("ping", "-l", "host1", check=None).returncode == 0, what="host1 is back")
        c.run("registry", "recover", "-y")
        self.name_hosts(c, ["host1"])
        self.assertEqual({one["version"] for one in self.value(c, "endpoints/web")}, {"1.0.0"})
        told = c.run("sync", "--dry-run", check=4).stdout
        self.assertIn("web/0 published as 1.1.0", told)
        # Whatever command comes next.
        warned = c.run("restart", "other").stderr
        self.assertIn("'clusterctl deploy web 1.1.0'", warned)
        found = self.value(c, "endpoints/web")
        self.assertEqual([(one["version"], one["state"]) for one in found], [("1.1.0", "ready")] * 2)
        self.assertEqual(c.versions("web"), ["1.1.0"] * 2)
        self.assertNotIn("web/", c.run("sync", check=4).stdout)
        notes = {one["note"] for one in c.instances("web", check=4).values()}
        self.assertEqual(notes, {"the registry has 1.0.0: see 'clusterctl plan web'"})
        self.assertEqual(self.value(c, "desired/web")["missed_version"], "1.1.0")
        self.assertIn("has missed a deploy of 1.1.0", c.run("apply", "web", "--yes", check=7).stderr)
        c.run("deploy", "web", "1.1.0")
        self.assertEqual({one["note"] for one in c.instances("web", check=4).values()}, {""})
        self.assertNotIn("missed_version", self.value(c, "desired/web"))

    def test_members_come_and_go_and_the_registry_is_recovered_from_what_is_left(self):
        c = self.cluster(5)
        self.name_hosts(c, self.HOSTS[:3])
        self.deployed(c)
        c.run("registry", "members", "add", "host4", check=65)  # an even number
        added = c.run("registry", "members", "add", "host[4-5]")
        self.assertIn("registry: {hosts: [host1, host2, host3, host4, host5]}", added.stderr)
        refused = c.run("restart", "web", check=65)
        self.assertIn("registry members", refused.stderr)
        self.name_hosts(c, self.HOSTS)
        found, members = self.status(c)
        self.assertEqual(sorted(members), self.HOSTS)
        c.bed.kill(1)
        c.bed.cut(3)
        c.run("restart", "web/1")  # three of five
        # One more: no quorum, nothing changes, until what is left is told to go on.
        c.bed.cut(5)
        told = c.run("restart", "web/1", check=8).stderr
        self.assertRegex(told, "no quorum: host[135]: cannot be reached; host[135]: cannot be reached")
        c.run("registry", "members", "remove", "host[1,3]", "-y", check=8)
        c.run("registry", "recover", check=64)
        done = c.run("registry", "recover", "-y")
        self.assertIn("incarnation 2", done.stdout)
        self.assertIn("is lost", done.stderr)
        keeper = done.stdout.split("members ")[1].strip()
        self.name_hosts(c, [keeper])
        self.assertEqual(self.value(c, "desired/web")["version"], "1.0.0")
        c.run("restart", "web/1")
        # Those that were lost come back with another registry's state: they take no part.
        for host in (3, 5):
            c.bed.heal(host)
        c.bed.boot(1)
        wait_for(lambda: c.run("ping", check=None).returncode == 0, what="all hosts are back")
        self.assertEqual(self.value(c, "desired/web")["version"], "1.0.0")
        # Three of the five of before: once told, they do not go on without the others, for an inventory of then.
        c.run("sync")
        for host in (2, 4):
            c.bed.cut(host)
        self.name_hosts(c, self.HOSTS)
        c.run("registry", "status", check=8)
        for host in (2, 4):
            c.bed.heal(host)
        self.name_hosts(c, [keeper])
        c.run("registry", "members", "add", "host1", "host3", "-y")
        self.name_hosts(c, [keeper, "host1", "host3"])
        self.assertTrue(self.status(c)[0]["quorum"])
        # host3 is replaced while it is away, and comes back believing in the members of before.
        c.bed.cut(3)
        c.run("registry", "members", "replace", "host3", "host5", "-y")
        self.name_hosts(c, [keeper, "host1", "host5"])
        c.bed.heal(3)
        c.bed.cut(1)
        self.value(c, "desired/web")  # only a majority is sure to hold it; a read that needs host5 copies it there
        c.bed.cut(int(keeper[-1]))
        done = c.run("registry", "recover", "-y")
        self.assertIn("members host5\n", done.stdout)
        self.name_hosts(c, ["host5"])
        self.assertEqual(self.value(c, "desired/web")["version"], "1.0.0")

    def test_two_first_runs_at_once_yield_one_registry(self):
        c = self.cluster(5, registry=self.HOSTS)
        for service in ("one", "two"):
            c.web(service, place="{hosts: [host1]}")
            c.release(service, "1.0.0")
        jobs = [c.start("deploy", service, "1.0.0") for service in ("one", "two")]
        for job in jobs:
            out, err = job.communicate(timeout=120)
            self.assertEqual(job.returncode, 0, out + err)
        found, members = self.status(c)
        self.assertEqual(len(members), 5)
        self.assertEqual({one["state"] for one in members.values()}, {"ok"})
        keys = c.json("registry", "show")["keys"]
        for key in ("config", "desired/one", "desired/two", "endpoints/one", "endpoints/two"):
            self.assertIn(key, keys)


class FullDisk(RegistryTest):
    def fill(self, cluster, host):
        cluster.use_up_reserve(host)
        filler = os.path.join(cluster.live_path(host), "filler")
        with open(filler, "wb", buffering=0) as file:
            try:
                while file.write(b"x" * 65536):
                    pass
            except OSError:
                pass
        return filler

    def shrink(self, cluster, host):
        """Puts what its shim keeps on a disk of its own, a small one."""
        cluster.use_up_reserve(host)
        kept, shim = "/tmp/kept", "/opt/clusterctl/shim"
        cluster.bed.exec(host, "sh", "-c", f"cp -a {shim} {kept} && mount -t tmpfs -o size=$(($(du -sk {kept} | cut -f1) + 512))k tmpfs {shim} && cp -a {kept}/. {shim}")
        cluster.bed.exec(host, "pkill", "-9", "-f", "clusterctl-shim supervise")
        wait_for(lambda: cluster.run("ping", check=None).returncode == 0, what="another shim")

    def test_a_change_of_members_that_stops_half_way_is_told_and_so_is_its_end(self):
        c = self.cluster(2, registry=["host1"], disk_size={2: "64M"})
        self.deployed(c)
        c.run("restart", *["web"] * 2000)  # goes into the history, and makes it longer than a page of a file
        filler = self.fill(c, 2)
        told = c.run("registry", "members", "replace", "host1", "host2", "-y", check=5).stderr
        self.assertRegex(told, "members to host2 was begun, .*'clusterctl sync' goes on .*cluster.yaml")
        os.unlink(filler)
        wait_for(lambda: c.run("registry", "status", check=None).returncode == 0, what="host2 to serve again")
        self.assertRegex(c.run("restart", "web").stderr, "change of the registry's members .*'clusterctl sync'")
        done = c.run("sync")
        self.assertIn("the change of its members to host2 had been begun, and is done", done.stdout)
        self.assertIn("registry: {hosts: [host2]}", done.stderr)
        self.name_hosts(c, ["host2"])
        again = c.run("sync")
        self.assertEqual((again.stdout, again.stderr), ("", ""))

    def test_a_member_that_can_accept_nothing_is_told_by_whoever_writes(self):
        c = self.cluster(3)
        store = "/opt/clusterctl/shim/acceptor"
        c.bed.exec(3, "sh", "-c", f"mkdir -p {store} && mount -t tmpfs -o size=1M tmpfs {store}")
        self.deployed(c, place="{hosts: [host1]}")
        c.run("ping")
        c.bed.exec(3, "sh", "-c", f"cat /dev/zero >{store}/filler", check=False)
        for command in (["restart", "web"], ["sync"], ["deploy", "web", "1.0.0"]):
            told = [line for line in c.run(*command).stderr.splitlines() if "host3" in line]
            self.assertEqual(len(told), 1, command)
            self.assertRegex(told[0], "warning: host3: takes no part in the registry.*No space left.*make room")
        self.assertRegex(c.run("doctor", check=2).stdout, "host3: registry: .*No space left.*; make room")
        c.bed.exec(3, "rm", f"{store}/filler")
        self.assertEqual(c.run("sync").stderr, "")

    def test_a_new_member_that_can_accept_nothing_is_told_when_it_is_admitted(self):
        c = self.cluster(4)
        self.deployed(c, place="{hosts: [host1]}")
        self.shrink(c, 4)
        c.bed.exec(4, "sh", "-c", "cat /dev/zero >/opt/clusterctl/shim/filler", check=False)
        command = ["registry", "members", "replace", "host3", "host4", "-y"]
        self.assertRegex(c.run(*command, check=5).stderr, "(?s)a new member lacks registers.*host4: .*No space left")
        c.bed.exec(4, "rm", "/opt/clusterctl/shim/filler")
        self.assertNotIn("nothing was changed", c.run(*command).stderr)
        self.assertIn("nothing was changed", c.run(*command).stderr)
        members = self.status(c)[1]
        self.assertEqual(members["host4"]["registers"], members["host1"]["registers"])

    def test_one_that_started_on_a_read_only_disk_goes_on_when_that_is_mended(self):
        c = self.cluster(3)
        self.deployed(c, place="{hosts: [host1]}")
        store = "/opt/clusterctl/shim/acceptor"
        c.bed.exec(3, "sh", "-c", f"mount --bind {store} {store} && mount -o remount,ro,bind {store}")
        c.bed.exec(3, "pkill", "-9", "-f", "clusterctl-shim supervise")
        wait_for(lambda: c.run("registry", "status", check=None).returncode == 2, what="another shim")
        self.assertEqual(self.status(c, check=2)[1]["host3"]["state"], "not-serving")
        c.bed.exec(3, "mount", "-o", "remount,rw,bind", store)
        wait_for(lambda: c.run("registry", "status", check=None).returncode == 0, what="host3 serves again")

    def test_a_full_disk_on_one_member_stops_nobody(self):
        c = self.cluster(3, disk_size={2: "64M"})
        self.deployed(c, place="{hosts: [host1]}")
        c.web("there", place="{hosts: [host2]}")
        c.release("there", "1.0.0")
        c.run("deploy", "there", "1.0.0")
        filler = self.fill(c, 2)
        for _ in range(3):
            told = c.run("deploy", "web", "1.0.0", "--force").stderr
        # It was reached, and what is wrong with it is said.
        self.assertRegex(told, "warning: host2: could not save the new endpoints.*No space left.*make room")
        self.assertNotRegex(told, "not told|did not receive|was not updated|not published to")
        # What it could not write down, it has done: clients are sent there again.
        before = c.get(c.endpoints("there")[0])[1]["pid"]
        c.run("restart", "there", check=2)
        self.assertNotEqual(c.get(c.endpoints("there")[0])[1]["pid"], before)
        _, members = self.status(c, check=2)
        self.assertEqual((members["host2"]["state"], members["host1"]["state"]), ("cannot-write", "ok"))
        self.assertIn("No space left", members["host2"]["problem"])
        self.assertIn("No space left", c.run("sync", check=2).stderr)
        os.unlink(filler)
        wait_for(lambda: c.run("registry", "status", check=None).returncode == 0, what="host2 serves again")
        self.assertEqual(c.run("sync").stderr, "")
        c.bed.cut(1)
        self.assertEqual(self.value(c, "desired/web")["version"], "1.0.0")
        c.bed.heal(1)


def record(value):
    """One record of a record log (PROTOCOL.md), as the single acceptor wrote them."""
    payload = json.dumps(value, separators=(",", ":")).encode()
    return struct.pack(">II", len(payload), crc32c(payload)) + payload


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


if __name__ == "__main__":
    unittest.main()
