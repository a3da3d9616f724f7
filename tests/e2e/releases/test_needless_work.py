"""A deploy reads and sends only what has changed."""

import os
import unittest
from pathlib import Path

from harness import SharedCluster


class NeedlessWork(SharedCluster):
    HOSTS = 1

    def service(self, name):
        self.c.manifest(name, f"service: {name}\nplace: {{hosts: [host1]}}\nrun: [/bin/sleep, '999']\n"
                              "upgrade: {observe: 0s}\n")

    def test_a_list_of_files_is_sent_as_a_difference(self):
        def bytes_to_deploy(version, files):
            self.c.release("long", version, {**common, **files})
            counter = self.c.bed.live_root(1) / "sys/class/net/eth0/statistics/rx_bytes"
            before = int(counter.read_text())
            self.c.run("deploy", "long", version)
            return int(counter.read_text()) - before

        self.service("long")
        common = {f"{'d' * 250}/{'e' * 250}/{number:0250}": "" for number in range(1001)}
        bytes_to_deploy("1", {"changed": "1", "gone": "1", "kind": "1"})
        second = {"added": "2", "changed": "22", "kind/file": "222", "kind-2": "2222"}
        self.assertLess(bytes_to_deploy("2", second), sum(map(len, common)) / 3)
        top = Path(self.c.live_path(1, "services/long/2"))
        self.assertEqual({name: (top / name).read_text() for name in {**common, **second}}, {**common, **second})
        self.assertFalse((top / "gone").exists())

    def test_a_host_does_not_read_the_unchanged_files_of_a_directory(self):
        def bytes_read():
            return sum(int((self.c.bed.live_root(1) / f"proc/{pid}/io").read_text().split()[1])
                       for pid in self.c.shim_pids(1))

        self.service("linked")
        self.c.append("services/linked.yaml", "user: nobody\n")
        common = {f"lib/{number}": os.urandom(50_000) for number in range(300)}
        for version in "12":
            self.c.release("linked", version, {**common, "version": version})
        self.c.run("release", "push", "linked", "1")
        before = bytes_read()
        self.c.run("release", "push", "linked", "2")
        self.assertLess(bytes_read() - before, sum(map(len, common.values())) / 2)

    def test_silent_damage_is_found_when_the_file_is_sent_or_verified(self):
        def damage(version):
            path = Path(self.c.directory, "releases/rot", version, "files/text")
            path.write_text("x")
            os.utime(path, (1, 1))
            return path

        self.service("rot")
        for version in "12":
            self.c.release("rot", version, {"text": version})
        self.c.run("deploy", "rot", "1")
        unsent = damage("1")
        self.c.run("deploy", "rot", "1")
        unsent.touch()
        self.assertIn("text: content differs", self.c.run("deploy", "rot", "1", check=77).stderr)
        damage("1")
        self.c.run("release", "verify", "rot", "1", check=77)
        damage("2")
        self.assertIn("not what was added", self.c.run("deploy", "rot", "2", check=77).stderr)


if __name__ == "__main__":
    unittest.main()
