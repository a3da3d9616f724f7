"""Versions share their unchanged files, and the processes of an application share all."""

import json
import os
import tempfile
import unittest
from pathlib import Path

from ci_runner import Runner
from harness import SharedCluster, wait_for
from installation_cuts import cut_power_at, installation_steps
from serve_harness import Master


class SharedFilesCase(SharedCluster):
    HOSTS = 1

    def setUp(self):
        self.content = os.urandom(1 << 20)
        self.source = Path(tempfile.mkdtemp(dir=self.c.directory))
        (self.source / "large").write_bytes(self.content)
        (self.source / "empty").touch()
        (self.source / "link").symlink_to("large")

    def manifest(self, service, user="nobody"):
        self.c.manifest(service, f"service: {service}\nplace: {{hosts: [host1]}}\nrun: [sleep, 1d]\nuser: {user}\n"
                                 "upgrade: {observe: 0s}\n")

    def deploy(self, service, version, client=None):
        (self.source / "version").write_text(version)
        return (client or self.c).run("deploy", service, version, "--from", self.source)

    def stored(self, service, version):
        return Path(self.c.directory, "releases", service, version, "files/large")

    def installed(self, service, version):
        return Path(self.c.live_path(1, "services", service, version, "large"))


class Links(SharedFilesCase):
    def test_damage_is_reported_for_each_version_and_repaired_and_not_inherited(self):
        self.manifest("web")
        self.deploy("web", "1")
        self.c.kill_shim(1)
        self.deploy("web", "2")
        for place in self.stored, self.installed:
            self.assertTrue(place("web", "1").samefile(place("web", "2")))
        self.installed("web", "1").write_bytes(bytes(len(self.content)))
        self.assertEqual(self.c.run("verify", "web", check=77).stdout.count("large: content differs"), 2)
        self.c.run("deploy", "web", "2")
        self.assertEqual(self.installed("web", "2").read_bytes(), self.content)
        self.stored("web", "2").write_bytes(bytes(len(self.content)))
        self.deploy("web", "3")
        for place in self.stored, self.installed:
            self.assertEqual(place("web", "3").read_bytes(), self.content)

    def test_a_version_of_root_or_with_another_mode_shares_nothing(self):
        for version, user in ("1", "root"), ("2", "nobody"), ("3", "root"):
            self.manifest("mixed", user)
            self.deploy("mixed", version)
            self.assertEqual(self.installed("mixed", version).stat().st_nlink, 1)
        self.manifest("mixed")
        (self.source / "large").chmod(0o755)
        self.deploy("mixed", "4")
        for place in self.stored, self.installed:
            self.assertEqual(place("mixed", "4").stat().st_nlink, 1)


class Processes(SharedFilesCase):
    def application(self, name, processes):
        self.c.manifest(name, f"service: {name}\nplace: {{hosts: [host1]}}\nrun: [sleep, 1d]\nuser: auto\n"
                              f"workdir: release\nupgrade: {{observe: 0s}}\nprocesses: {{{processes}}}\n")

    def sharing(self, name, version, processes):
        """Those that have the first one's inode."""
        first = self.installed(f"{name}-{processes[0]}", version)
        return "".join(one for one in processes if self.installed(f"{name}-{one}", version).samefile(first))

    def test_only_a_process_that_can_write_has_its_own_copy(self):
        self.application("shop", "a: {}, admin: {user: root}, b: {}, c: {}")
        self.deploy("shop", "1")
        self.assertEqual(self.sharing("shop", "1", "abc"), "abc")
        self.assertEqual(self.installed("shop-admin", "1").stat().st_nlink, 1)

        directory = self.installed("shop-b", "1").parent.stat().st_ino
        self.c.edit("shop", "b: {}", "b: {user: root}")
        self.c.run("apply", "--yes")
        self.assertEqual(self.sharing("shop", "1", "abc"), "ac")
        self.assertEqual(self.installed("shop-b", "1").parent.stat().st_ino, directory)
        self.c.kill_shim(1)
        self.deploy("shop", "2")
        self.assertEqual(self.installed("shop-b", "1").stat().st_nlink, 1)
        self.installed("shop-b", "1").write_bytes(b"written by root")
        self.c.run("verify", "shop-a")

    def test_repair_retirement_and_pruning_leave_the_others_whole(self):
        for number in range(1100):  # such a list is sent only once
            (self.source / str(number)).write_text(str(number))
        self.application("many", "a: {}, b: {}, c: {}")
        self.deploy("many", "1")
        self.installed("many-b", "1").write_bytes(bytes(len(self.content)))
        self.assertEqual(self.c.run("verify", "many", check=77).stdout.count("large: content differs"), 3)
        self.c.run("deploy", "many", "1")
        self.assertEqual(self.sharing("many", "1", "abc"), "abc")
        self.deploy("many", "2")
        self.c.edit("many", "a: {}, ", "")
        self.c.run("apply", "--yes")
        self.c.run("release", "prune", "many", "--keep", "1", "--yes")
        self.c.run("restart", "many", "--yes")
        self.c.run("verify", "many")
        self.assertEqual(self.sharing("many", "2", "bc"), "bc")


class Uploads(SharedFilesCase):
    def test_a_pipeline_sends_what_its_own_application_lacks(self):
        tokens = {}
        for name in "web", "other":
            self.manifest(name)
            self.c.run("bootstrap")
            tokens[name] = self.c.run("token", "add", name, "--role", "deploy", "--service", name).stdout.strip()
        master = self.enterContext(Master(self.c))
        wait_for(lambda: master.get("overview")["hosts"]["up"] == 1)
        web, other = (Runner(self.c.directory, master.url, token) for token in tokens.values())
        self.assertIn("uploading web 1: 4 files, 1.0 MiB", self.deploy("web", "1", web).stderr)
        self.assertRegex(self.deploy("web", "2", web).stderr, r"uploading web 2: 2 files, 1 B(?s:(?!.*uploading))")
        for place in self.stored, self.installed:
            self.assertTrue(place("web", "1").samefile(place("web", "2")))
        self.assertIn("1 file, 0 B", web.run("deploy", "web", "2.1", "--from", self.source, TMPDIR="/absent").stderr)

        release = json.loads((self.stored("web", "2").parents[1] / "release.json").read_text())
        for known, problem in ("1101", "cannot reuse"), ("1", "a 0 or a 1 for each"):
            header = {"release": release, "signatures": [], "files_follow": True, "known_files": known}
            answer = master.request("PUT", "/api/v1/services/other/releases/1", json.dumps(header).encode() + b"\n",
                                    token=tokens["other"])
            self.assertIn(problem, str(answer.body))
        self.assertIn("uploading other 1: 4 files, 1.0 MiB", self.deploy("other", "1", other).stderr)

        self.stored("web", "2").write_bytes(bytes(len(self.content)))
        self.assertIn("cannot reuse large; uploading all files", self.deploy("web", "3", web).stderr)
        self.assertEqual(self.stored("web", "3").read_bytes(), self.content)


class SmallDisk(SharedFilesCase):
    OPTIONS = {"disk_size": {1: "64M"}}

    def test_only_new_files_need_room(self):
        (self.source / "large").write_bytes(bytes(35 << 20))
        self.manifest("web")
        for version in "12":
            self.deploy("web", version)
        self.assertEqual(self.installed("web", "2").stat().st_nlink, 2)


class PowerCut(SharedFilesCase):
    OPTIONS = {"real_disks": True, "fast": False}

    def cut_power_and_verify(self):
        self.c.bed.kill(1)
        self.c.bed.boot(1)
        self.c.await_host(1)
        self.c.run("verify")

    def test_at_each_step(self):
        for number in range(300):
            (self.source / str(number)).write_text(str(number))
        self.manifest("steps")
        self.deploy("steps", "1")
        for version, step in zip("2345", installation_steps("steps"), strict=True):
            (self.source / "version").write_text(version)
            cut_power_at(self.c, step, "deploy", "steps", version, "--from", self.source)
            self.deploy("steps", version)
            self.assertTrue(self.installed("steps", version).samefile(self.installed("steps", "1")))
        for version in "67":
            self.c.run("release", "add", "steps", version, self.source)
            self.c.run("release", "push", "steps", version)
        cut_power_at(self.c, ("unlinkat", 100, ""), "release", "prune", "steps", "--keep", "1", "--yes")
        self.assertEqual(self.installed("steps", "7").read_bytes(), self.content)

    def test_links_survive_it_and_the_pruning_of_their_origin(self):
        self.manifest("web")
        self.c.run("release", "add", "web", "1", self.source)
        self.c.run("release", "push", "web", "1")
        self.deploy("web", "2")
        self.cut_power_and_verify()
        self.assertEqual(self.installed("web", "2").stat().st_nlink, 2)
        self.c.run("release", "prune", "web", "--keep", "1", "--yes")
        self.cut_power_and_verify()
        for place in self.stored, self.installed:
            self.assertFalse(place("web", "1").exists())
            self.assertEqual(place("web", "2").read_bytes(), self.content)


if __name__ == "__main__":
    unittest.main()
