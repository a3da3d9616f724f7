#!/usr/bin/env python3
"""Getting releases onto hosts: host checks, `release push`, `release rm`, and transfers over slow links."""

import glob
import os
import pathlib
import random
import shutil
import subprocess
import unittest

from harness import SharedCluster, variants, wait_for

SLEEPER = "#!/bin/sh\nexec sleep 1000\n"
SLOW = ("--bwlimit", "8M")  # below 100 Mbit/s, so that no measurement decides


class StagingTest(SharedCluster):
    HOSTS = 2

    def service(self, name, run="[bin/run]", place="{hosts: [host1]}"):
        self.c.manifest(name, f"service: {name}\nplace: {place}\nrun: {run}\nuser: root\n")

    def release(self, name, version, data=b""):
        self.c.release(name, version, {"bin/run": SLEEPER, "data": data, "version": version, "empty": b""})

    def push(self, name, version, *options):
        """The result for the first host."""
        return self.c.json(*options, "release", "push", name, version)["hosts"][0]

    def installed(self, host, name, version, path="data"):
        return pathlib.Path(self.c.live_path(host, "services", name, version, path))

    def packs(self, name, version):
        return glob.glob(f"{self.c.directory}/releases/{name}/{version}/packs/*")

    def partial_packs(self, name):
        return glob.glob(self.c.live_path(1, f"shim/state/transfers/{name}@*"))

    def test_push_stages_without_starting_and_fixes_the_digest(self):
        self.service("staged", place="{hosts: [host1, host2]}")
        self.release("staged", "1")
        self.assertIn("would be installed on 2", self.c.run("--dry-run", "release", "push", "staged", "1").stdout)
        self.assertFalse(self.installed(1, "staged", "1").exists())
        self.c.run("--limit", "host2", "release", "push", "staged", "1")
        self.assertIn("installed on 1 host, already on 1", self.c.run("release", "push", "staged", "1").stdout)
        self.assertTrue(self.installed(1, "staged", "1").exists())
        self.assertFalse(self.installed(1, "staged", "instances", "").exists())
        self.assertIn("release prune", self.c.run("release", "rm", "staged", "1", check=77).stderr)

        shutil.rmtree(f"{self.c.directory}/releases/staged/1")
        self.release("staged", "1", b"other content")
        self.c.run("release", "push", "staged", "1", check=77)
        self.c.run("release", "rm", "staged", "1")

    def test_rm_frees_a_version_that_was_never_deployed(self):
        self.service("oops")
        self.release("oops", "1", b"wrong")
        self.assertIn("would be removed", self.c.run("--dry-run", "release", "rm", "oops", "1").stdout)
        self.c.run("release", "rm", "oops", "1")
        self.assertIn("not in the store", self.c.run("release", "rm", "oops", "1", check=1).stderr)
        self.release("oops", "1", b"right")

    def test_push_needs_the_sign_off(self):
        self.service("unsigned")
        self.release("unsigned", "1")
        strict = os.path.join(self.c.directory, "strict")
        shutil.copytree(self.c.inventory, strict)
        pathlib.Path(strict, "signers").write_text("alice " + pathlib.Path(f"{self.c.bed.key}.pub").read_text())
        with open(f"{strict}/cluster.yaml", "a") as file:
            file.write("sign_off: {required: true, allowed_signers: signers}\n")
        self.c.run("release", "push", "unsigned", "1", inventory=strict, check=77)
        self.assertFalse(self.installed(1, "unsigned", "1").exists())

    def test_a_virtualenv_runs_and_its_link_is_checked_on_the_host(self):
        self.service("venv", run='[venv/bin/python, "{{release_dir}}/app.py"]')
        source = pathlib.Path(self.c.directory, "venv-source")
        subprocess.run(["/usr/bin/python3", "-m", "venv", "--without-pip", source / "venv"], check=True)
        next(source.glob("venv/lib/*/site-packages")).joinpath("greeting.py").write_text("TEXT = 'from the venv'\n")
        (source / "app.py").write_text("import greeting, time\nprint(greeting.TEXT)\ntime.sleep(1000)\n")
        (source / "uploads").symlink_to("/tmp/uploads")
        self.c.run("release", "add", "venv", "1", source)
        self.assertIn("uploads links to /tmp/uploads", self.c.run("deploy", "venv", "1", check=77).stderr)
        self.c.bed.exec(1, "mkdir", "/tmp/uploads")
        self.c.run("deploy", "venv", "1")
        wait_for(lambda: "from the venv" in self.c.run("logs", "venv").stdout, what="the module's text")

    def test_a_missing_program_or_interpreter_is_named_before_anything_is_sent(self):
        self.c.release("needy", "1", {"bin/run": "#!/usr/bin/env python9\n"})
        self.service("needy")
        self.assertIn("needs the interpreter python9", self.c.run("deploy", "needy", "1", check=77).stderr)
        self.service("needy", run="[no-such-program]")
        self.assertIn("`run` names no-such-program", self.c.run("deploy", "needy", "1", check=65).stderr)
        self.assertFalse(self.installed(1, "needy", "1", "").exists())
        self.service("needy", run="[sleep, '1000']")
        self.c.run("deploy", "needy", "1")

    def test_timings_name_the_reading_of_a_source(self):
        self.service("timed", run="[sleep, 1d]")
        timings = self.c.json("deploy", "timed", "1", "--from", __file__, "--timings")["timings"]
        self.assertIn("add release", [row["step"] for row in timings])

    def test_a_service_with_failover_is_staged_on_its_other_hosts(self):
        self.service("spare", place="{group: all, count: 1}")
        self.c.append("services/spare.yaml", "failover: true\n")
        self.release("spare", "1")
        timings = self.c.json("deploy", "spare", "1", "--timings")["timings"]
        self.assertLessEqual({"connect", "push", "start"}, {row["step"] for row in timings})
        self.assertEqual(len(self.c.instances("spare")), 1)
        for host in 1, 2:
            self.assertTrue(self.installed(host, "spare", "1").exists())
            self.assertEqual(len(os.listdir(self.installed(host, "spare", "specs", ""))), 1)

    def test_a_rollout_does_not_wait_for_its_spare_hosts(self):
        self.service("beside", place="{group: all, count: 1}")
        self.c.append("services/beside.yaml", "failover: true\n")
        self.release("beside", "1")
        self.c.run("deploy", "beside", "1")
        placed = int(self.c.instances("beside")["beside/0"]["host"][-1])
        # The placed host has the data already. At this limit, the spare host's copy takes an hour.
        self.release("beside", "2", os.urandom(4 << 20))
        self.c.run("release", "push", "beside", "2", "--limit", f"host{placed}")
        with self.c.start("--bwlimit", "1K", "deploy", "beside", "2") as deploy:
            try:
                wait_for(lambda: [one["version"] for one in self.c.endpoints("beside")] == ["2"], what="the rollout")
                self.assertIsNone(deploy.poll())
            finally:
                deploy.terminate()
                deploy.communicate(timeout=120)
        self.c.run("deploy", "beside", "2")
        self.assertTrue(self.installed(3 - placed, "beside", "2").exists())

    def test_a_slow_link_gets_compressed_files_and_then_one_patch_for_all_hosts(self):
        self.service("slow", place="{hosts: [host1, host2]}")
        for size in variants(1 << 20, 20 << 20):
            old = random.Random(size).randbytes(size // 2).hex().encode()
            new = old[:1000] + b"inserted" + old[1000:]
            self.release("slow", f"{size}.1", old)
            self.release("slow", f"{size}.2", new)
            self.assertLess(self.push("slow", f"{size}.1", *SLOW)["sent"], 0.7 * size)
            patched = self.push("slow", f"{size}.2", *SLOW)
            self.assertEqual(patched["encoding"], "patch")
            self.assertLess(patched["sent"], size / 50)
            self.assertEqual(len(self.packs("slow", f"{size}.2")), 1)
            self.assertEqual(self.installed(2, "slow", f"{size}.2").read_bytes(), new)
        self.assertEqual(self.partial_packs("slow"), [])

    def test_a_patch_reads_only_the_file_list_of_its_base(self):
        self.service("aged")
        data = random.Random(3).randbytes(600_000)
        for version in "123":
            self.release("aged", version, data + version.encode())
        for version in "12":
            self.push("aged", version)
        oldest = f"{self.c.directory}/releases/aged/1/release.json"
        os.utime(oldest, (0, 0))
        self.assertEqual(self.push("aged", "3", *SLOW)["encoding"], "patch")
        self.assertEqual(os.stat(oldest).st_atime, 0)

    def test_a_patch_for_a_modified_base_falls_back_to_whole_files(self):
        self.service("bent")
        old = random.Random(1).randbytes(600_000)
        self.release("bent", "1", old)
        self.release("bent", "2", old + b"more")
        self.push("bent", "1")
        self.installed(1, "bent", "1").write_bytes(bytes(len(old)))
        done = self.c.run(*SLOW, "release", "push", "bent", "2")
        self.assertIn("sending whole files instead", done.stderr)
        self.assertEqual(self.installed(1, "bent", "2").read_bytes(), old + b"more")

    def test_an_interrupted_transfer_is_resumed(self):
        self.service("cut")
        data = random.Random(2).randbytes(4 << 20)
        self.release("cut", "1", data)
        with self.c.start("--bwlimit", "16K", "release", "push", "cut", "1") as first:
            try:
                wait_for(lambda: any(map(os.path.getsize, self.partial_packs("cut"))), what="the first bytes")
            finally:
                first.kill()
        pushed = self.push("cut", "1", *SLOW)
        self.assertGreater(pushed["resumed"], 0)
        self.assertEqual(pushed["resumed"] + pushed["sent"], os.path.getsize(*self.packs("cut", "1")))
        self.assertEqual(self.installed(1, "cut", "1").read_bytes(), data)


if __name__ == "__main__":
    unittest.main()
