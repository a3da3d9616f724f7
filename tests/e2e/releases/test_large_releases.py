"""Releases with many files, and with ELF files for other machines."""

import os
import shutil
import signal
import unittest
from pathlib import Path

from harness import SharedCluster
from shim_harness import CALLER, DATA, END, ShimError, ShimTest, alive, sha256, wait_until

WAIT = "#!/bin/sh\nexec sleep 100000\n"


class ManyFiles(ShimTest):
    def setUp(self):
        super().setUp()
        self.install()
        self.client = self.connect()

    def test_after_a_crash_it_starts_first_and_is_stopped_when_a_file_differs(self):
        files = {"bin/w": (WAIT.encode(), True), **{f"m/{i}/f": (b"%d" % i, False) for i in range(300)}}
        _, reply = self.deploy(self.client, files, ["bin/w"])
        self.assertEqual(reply["state"], "ready", reply)
        path = f"{self.root}/services/svc/1.0/m/99/f"
        os.chmod(path, 0o644)
        with open(path, "w") as file:
            file.write("XX")
        os.kill(reply["pid"], signal.SIGKILL)
        refused = wait_until(lambda: self.events(self.client, "refused"))[0]
        self.assertIn("m/99/f: content differs", refused["text"])
        self.assertTrue(refused.get("pid"), "it was not started before the check ended")
        wait_until(lambda: not alive(refused["pid"]))
        self.assertEqual(self.client.items("verify")[0]["problems"], ["m/99/f: content differs"])
        instance = {"service": "svc", "index": 0}
        self.assertIn("m/99/f", self.client.ask("start", instance=instance, caller=CALLER)["problem"])
        self.assertEqual(len(self.client.push("svc", "1.0", files)["needed"]), 1)
        self.assertEqual(self.client.ask("start", instance=instance, caller=CALLER)["state"], "ready")

    def test_a_start_after_a_repair_does_not_wait_for_a_check_that_began_before_it(self):
        files = {"bin/w": (WAIT.encode(), True), **{f"m/{i}/f": (b"%d" % i, False) for i in range(600)}}
        restart = {"when": "always", "backoff_min": 1, "backoff_max": 1, "limit_count": 10**6, "limit_window": 60000}
        _, reply = self.deploy(self.client, files, ["bin/w"], restart=restart)
        path = f"{self.root}/services/svc/1.0/m/0/f"
        for _ in range(3):
            refusals = len(self.events(self.client, "refused"))
            os.chmod(path, 0o644)
            with open(path, "w") as file:
                file.write("XX")
            os.kill(reply["pid"], signal.SIGKILL)
            wait_until(lambda: len(self.events(self.client, "refused")) > refusals)
            wait_until(lambda: not self.one(self.client).get("pid"))
            self.client.push("svc", "1.0", files)
            reply = self.client.ask("start", instance={"service": "svc", "index": 0}, caller=CALLER)
            self.assertEqual(reply["state"], "ready", reply)

    def test_bad_file_lists_are_refused(self):
        for text, message in (("a\tq\t1\tx\n", "malformed"), ("a\tl\tb", "within a line"), ("a" * 5000, "too long"),
                              ("../a\tl\tb\n", "cannot be part of a path"), ("", "0 files")):
            number = self.client.begin("push-list", service="svc", version="1", digest=sha256(b""), files=[])
            self.client.send(DATA, number, text.encode())
            self.client.send(END, number)
            with self.assertRaisesRegex(ShimError, message):
                self.client.finish(number)


class Deploys(SharedCluster):
    HOSTS = 1

    def manifest(self, service, program):
        self.c.manifest(service, f"service: {service}\nplace: {{hosts: [host1]}}\nrun: [{program}]\n")

    def test_a_release_with_over_a_megabyte_of_names_survives_a_restart_of_the_shim(self):
        directory = "/".join(["d" * 200] * 4)
        self.manifest("big", "bin/run")
        self.c.release("big", "1", {"bin/run": WAIT, **{f"{directory}/{i}": str(i) for i in range(1300)}})
        self.c.run("deploy", "big", "1")
        self.c.kill_shim(1)
        self.c.run("restart", "big")
        self.c.run("verify")
        self.c.release("big", "2", {"bin/run": WAIT})
        self.c.run("deploy", "big", "2")
        shutil.rmtree(f"{self.c.directory}/releases/big/1")
        self.c.run("-y", "rollback", "big")
        self.assertIn("fetching big 1", self.c.run("release", "verify", "big", "1").stderr)

    def test_a_foreign_elf_file_refuses_a_deploy_only_if_it_is_run(self):
        with open("/bin/true", "rb") as file:
            native = file.read()
        foreign = native[:18] + b"\x16\x00" + native[20:]  # e_machine: s390
        self.manifest("addon", "bin/run")
        self.c.release("addon", "1", {"bin/run": WAIT, "bin/tool": foreign, "prebuilds/a.node": native})
        self.assertIn("matters only if the service uses them: bin/tool", self.c.run("deploy", "addon", "1").stderr)
        self.manifest("addon", "bin/tool")
        self.assertIn("cannot run there", self.c.run("deploy", "addon", "1", check=77).stderr)

    def test_a_host_hashes_once_for_all_instances_and_still_sees_a_change(self):
        c, size = self.c, 300 * 65536

        def bytes_read():
            counters = c.bed.exec(1, 'cat /proc/$(pgrep -of "^clusterctl-shim supervise")/io').stdout
            return int(counters.split()[1])

        c.manifest("six", "service: six\nplace: {group: all, count: 6}\nrun: [bin/run]\nupgrade: {observe: 0s}\n"
                          "shared: [uploads]\n")
        c.release("six", "1", {"bin/run": WAIT, **{f"m/{i}": bytes(65536) for i in range(300)}})
        c.run("release", "push", "six", "1")
        before = bytes_read()
        c.run("deploy", "six", "1")
        deployed = bytes_read()
        self.assertLess(deployed - before, size)  # the push has hashed it
        c.kill_shim(1)
        c.run("bootstrap")
        before = bytes_read()
        c.run("stop", "six", "--yes")
        c.run("start", "six")
        deployed = bytes_read()
        self.assertLess(deployed - before, 2 * size)
        c.run("verify", "six")
        self.assertGreater(bytes_read() - deployed, size)
        c.run("stop", "six/0", "--yes")
        file = Path(c.live_path(1, "services/six/1/m/7"))
        times = file.stat()
        file.write_bytes(b"x" * 65536)
        os.utime(file, ns=(times.st_atime_ns, times.st_mtime_ns))
        for _ in range(2):
            self.assertIn("m/7: content differs", c.run("start", "six/0", check=2).stdout)
        c.run("deploy", "six", "1")
        c.run("start", "six/0")


if __name__ == "__main__":
    unittest.main()
