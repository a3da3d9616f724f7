"""Hosts that pass a release on to each other. Unit tests cover the order and its repairs."""

import glob
import os
import re
import unittest
from pathlib import Path

from harness import SharedCluster, wait_for

SIZE = 3 << 20
# The upload must outlast the hosts' first connections, even under load.
PACED = ("--bwlimit", "1M")
ENDLESS = ("--bwlimit", "8K")
GREETING = b"clusterctl-chain 1\n"


class Chains(SharedCluster):
    HOSTS = 4

    def add(self, service, version="1", data=None):
        self.c.manifest(service, f"service: {service}\nplace: {{group: all, per_host: 1}}\nrun: [sleep, 1d]\n")
        self.data = data or os.urandom(SIZE)
        self.c.release(service, version, {"data": self.data})

    def push(self, service, version="1", *options):
        hosts = self.c.json(*PACED, *options, "release", "push", service, version)["hosts"]
        for one in hosts:
            installed = Path(self.c.live_path(int(one["host"][-1]), "services", service, version, "data"))
            self.assertTrue(installed.read_bytes() == self.data, one)
        return hosts

    def listeners(self, host):
        return self.c.processes(host, "^clusterctl-shim chain ")

    def packs(self, host, service):
        return [Path(path) for path in glob.glob(self.c.live_path(host, f"shim/state/transfers/{service}@*"))]

    def start_endless(self, service):
        command = self.enterContext(self.c.start(*ENDLESS, "release", "push", service, "1"))
        self.addCleanup(command.kill)
        wait_for(lambda: all(any(pack.stat().st_size for pack in self.packs(host, service)) for host in (1, 2, 3, 4)),
                 what="the first bytes on every host")
        return command

    def await_no_listener(self):
        wait_for(lambda: not any(map(self.listeners, (1, 2, 3, 4))), what="the end of the listeners")

    def test_hosts_pass_a_release_on(self):
        self.add("passed")
        hosts = self.push("passed")
        self.assertGreater(sum(one["passed"] for one in hosts), SIZE, hosts)
        self.assertLess(sum(one["sent"] for one in hosts), 3 * SIZE, hosts)
        self.await_no_listener()
        self.assertEqual([self.packs(host, "passed") for host in (1, 2, 3, 4)], [[]] * 4)

    def test_each_old_version_has_its_own_patch(self):
        old = os.urandom(SIZE)
        for version, hosts in ("1", "host1,host2"), ("2", "host3,host4"):
            self.add("mixed", version, old + version.encode())
            self.c.run("--limit", hosts, "release", "push", "mixed", version)
        self.add("mixed", "3", old + os.urandom(SIZE))
        hosts = self.push("mixed", "3")
        self.assertEqual({one["encoding"] for one in hosts}, {"patch"})
        self.assertEqual([one["passed"] > 0 for one in hosts], [False, True, False, True], hosts)

    def test_a_killed_command_leaves_no_listener_and_a_damaged_pack_is_sent_again(self):
        self.add("killed")
        self.start_endless("killed").kill()
        self.await_no_listener()
        with self.packs(2, "killed")[0].open("r+b") as pack:
            pack.write(b"damaged")
        done = self.c.run(*PACED, "release", "push", "killed", "1")
        self.assertIn("the stored part of the pack is damaged", done.stderr)
        self.assertFalse(any(one["installed"] for one in self.push("killed")))

    def test_a_peer_without_the_key_gets_only_a_greeting(self):
        self.add("secret")
        self.start_endless("secret")
        [pid] = self.listeners(1)
        self.assertEqual(self.c.bed.exec(1, "ps", "-o", "user=", "-p", str(pid)).stdout.strip(), "nobody")
        sockets = self.c.bed.exec(1, "ss", "-Hltnp").stdout
        [(address, port)] = re.findall(rf"(\S+):(\d+) .*pid={pid},", sockets)
        self.assertEqual(address, self.c.bed.addr(1))
        with self.c.bed.tcp_socket(2) as peer:
            peer.settimeout(60)
            peer.connect((address, int(port)))
            self.assertTrue(peer.makefile("rb").read(len(GREETING) + 32).startswith(GREETING))
            with self.assertRaises(ConnectionError):
                peer.sendall(GREETING + bytes(32) + b"\0\x08" + bytes(24))
                self.fail(peer.recv(1))

    def test_a_second_push_waits_for_the_first(self):
        self.add("twice")
        first = self.start_endless("twice")
        with self.c.start("-v", *PACED, "release", "push", "twice", "1") as second:
            self.assertTrue(any("waiting for another command" in line for line in second.stderr))
            first.kill()
            output = second.communicate(timeout=180)
        self.assertEqual(second.returncode, 0, output)
        self.assertFalse(any(one["installed"] for one in self.push("twice")))

    def test_timings_name_a_host_that_reaches_no_other(self):
        self.add("walled")
        self.c.run("bootstrap")
        for other in 1, 2, 3:
            self.c.bed.cut(4, other)
            self.addCleanup(self.c.bed.heal, 4, other)
        self.c.append("services/walled.yaml", "upgrade: {observe: 0s}\n")
        timings = self.c.json(*PACED, "deploy", "walled", "1", "--timings")["timings"]
        self.assertLessEqual({"chain", "direct to host4"}, {row["step"] for row in timings})

    def test_a_first_host_that_fills_up_gets_another_form_only_after_the_chain(self):
        self.add("filled")
        self.c.run("bootstrap")
        packs = "/opt/clusterctl/shim/state/transfers"
        self.c.bed.exec(1, "sh", "-ec", f"mkdir -p {packs}; mount -t tmpfs -o size={SIZE // 4} full {packs}")
        self.addCleanup(self.c.bed.exec, 1, "umount", "--lazy", packs)
        steps = self.c.run("-v", *PACED, "release", "push", "filled", "1").stderr
        self.assertEqual(re.findall(r"(host\d)\W+filled 1 installed", steps)[3:], ["host1"], steps)

    def test_a_host_gets_by_ssh_only_the_lines_of_the_file_list_that_it_lacks(self):
        def files(count, mark):
            return {f"{'long' * 50}{index}": f"{index}{mark}" for index in range(count)}

        def received_by_ssh():
            sockets = self.c.bed.exec(4, "nft", "list", "table", "inet", "count").stdout
            return int(re.findall(r"bytes (\d+)", sockets)[0])

        self.c.bed.exec(4, "nft", "-f", "-", input="table inet count { chain in { "
                        "type filter hook input priority 0; tcp dport 22 counter; }; }\n")
        self.addCleanup(self.c.bed.exec, 4, "nft", "delete", "table", "inet", "count")
        self.add("listed", "0")
        self.c.run("bootstrap")
        # The second version changes half of the files, removes one, and has a copy that no pack needs.
        for version, more in ("1", files(1000, "") | {"gone": "a"}), ("2", files(1000, "") | files(500, "b")):
            self.data = os.urandom(SIZE)
            self.c.release("listed", version, more | {"data": self.data, "copy": "7"})
            before = received_by_ssh()
            last = self.push("listed", version)[3]
            self.assertLess(received_by_ssh() - before - last["sent"] * 1.1, sum(map(len, files(500, ""))))
            self.assertCountEqual(os.listdir(self.c.live_path(4, "services/listed", version)), [*more, "data", "copy"])

    def test_direct_transfers_use_no_chain(self):
        settings = Path(self.c.inventory, "cluster.yaml")
        self.addCleanup(settings.write_text, settings.read_text())
        self.c.append("cluster.yaml", "transfers: direct\n")
        self.add("direct")
        hosts = self.c.json("--bwlimit", "8M", "release", "push", "direct", "1")["hosts"]
        self.assertEqual([(one["passed"], one["sent"] >= SIZE) for one in hosts], [(0, True)] * 4)


class ChainsWithoutRoot(SharedCluster):
    HOSTS = 3
    OPTIONS = {"user": "plain", "disk_size": {1: "64M"}}

    def test_a_full_first_host_is_passed(self):
        c = self.c
        c.manifest("big", "service: big\nplace: {group: all, per_host: 1}\nrun: [sleep, 1d]\n")
        c.run("bootstrap")
        c.release("big", "1", {"data": os.urandom(SIZE), "zeros": bytes(70 << 20)})
        hosts = c.json(*PACED, "release", "push", "big", "1", check=None)["hosts"]
        self.assertIn("free", hosts[0]["error"])
        self.assertEqual([(one["installed"], one["passed"] > 0) for one in hosts[1:]], [(True, False), (True, True)])


if __name__ == "__main__":
    unittest.main()
