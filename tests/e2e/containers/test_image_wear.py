"""What the versions of an image cost a host: inodes, and reading."""

import os
import re
import signal
import unittest
from pathlib import Path

import images
from harness import wait_for
from image_case import ImageTest
from images import file

LARGE = os.urandom(16 << 20)
PROCESSES = "web", "worker", "clock"


class WearCase(ImageTest):
    def application(self, name, processes=PROCESSES, **upgrade):
        self.manifest(name, network="host", upgrade={"observe": "0s", "drain": "0s", **upgrade},
                      stop={"signal": "KILL"}, processes={process: {"run": ["sleep", "1d"]} for process in processes})

    def ship(self, name, version, *more, files=300, check=0):
        many = [file(f"app/{number % 10}/{number}", "intact") for number in range(files)]
        return self.deploy(name, images.shell(*many, *more, file("version", str(version))), str(version), check)

    def installed(self, service, version):
        return Path(self.c.live_path(1, "services", service, str(version)))

    def await_trees(self, name, *versions):
        services = Path(self.c.live_path(1, "services"))
        wait_for(lambda: {tree.parent.name for tree in services.glob(f"{name}-*/*/.attributes")} == set(versions)
                 and not any(services.glob("*/.incoming-*")), what="the removal of unused trees")

    def assert_run(self, name, version):
        for process in PROCESSES:
            top = self.container_root(f"{name}-{process}")
            self.assertEqual([(top / path).read_text() for path in ("version", "app/7/7")], [version, "intact"])

    def forge(self, service, version):
        """Only the ctime shows it."""
        path = self.installed(service, version) / "content/app/7/7"
        before = path.stat()
        path.write_text("forged")
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))


class OneImage(WearCase):
    def test_processes_share_it_and_only_the_running_version_has_a_tree(self):
        self.application("shop")
        self.ship("shop", 1)
        self.ship("shop", 2)
        self.assertEqual(len({self.installed(f"shop-{name}", 2).stat().st_ino for name in PROCESSES}), 1)
        self.await_trees("shop", "2")
        self.assert_run("shop", "2")
        self.c.run("verify")
        self.c.run("rollback", "shop", "--yes")
        self.await_trees("shop", "1")
        self.assert_run("shop", "1")
        self.application("blog", ["web"])
        self.ship("blog", 1)
        self.assertFalse(self.installed("blog-web", 1).samefile(self.installed("shop-web", 1)))


class Observation(WearCase):
    def test_the_old_tree_stays_for_an_undo(self):
        self.application("shop", ["web"])
        self.ship("shop", 1)
        self.application("shop", ["web"], observe="10m", order="stop-first")
        old_container, = Path(self.c.live_path(1, "containers")).glob("*/upper")
        rollout = self.enterContext(self.c.start("deploy", "shop", "2", "--image", self.source(images.shell())))
        self.addCleanup(rollout.kill)
        wait_for(lambda: not old_container.exists(), what="the old container's removal")

        self.application("blog", ["web"])  # the end of its first tree shows that the host has swept since
        self.ship("blog", 1)
        self.ship("blog", 2)
        self.await_trees("blog", "2")
        self.assertTrue((self.installed("shop-web", 1) / ".attributes").exists())
        rollout.send_signal(signal.SIGINT)
        rollout.communicate()
        self.await_trees("shop", "1")


class SharedLife(WearCase):
    OPTIONS = {"containers": True, "real_disks": True, "fast": False}

    def test_damage_power_loss_and_pruning(self):
        self.application("shop", ["web"])
        self.ship("shop", 1)
        self.application("shop")  # the image moves beneath a running container
        self.c.run("deploy", "shop", "1")
        self.assert_run("shop", "1")

        self.forge("shop-web", 1)
        self.assertIn("content differs", self.c.run("restart", "shop-clock", check=2).stdout)
        self.c.run("deploy", "shop", "1", "--force")
        self.assert_run("shop", "1")
        self.forge("shop-web", 1)
        self.ship("shop", 2)
        self.assert_run("shop", "2")

        shared = Path(self.c.root_path(1, "images"))
        self.c.bed.kill(1)
        (shared / "orphan").mkdir()
        self.c.bed.boot(1)
        self.c.await_host(1)
        self.assert_run("shop", "2")
        self.assertEqual(len(os.listdir(shared)), 2)

        self.c.append("cluster.yaml", "keep_releases: 1\n")
        for version in range(3, 8):  # an instance keeps five generations
            self.ship("shop", version)
        self.assertFalse(self.installed("shop-web", 2).is_symlink())
        wait_for(lambda: len(os.listdir(shared)) == 5, what="the removal of the oldest images")
        self.assert_run("shop", "7")
        self.c.run("verify")


class Reading(WearCase):
    def bytes_read(self):
        """By the supervisor and its finished workers."""
        pid = self.c.bed.exec(1, "pgrep", "-of", "^clusterctl-shim supervise").stdout.strip()
        return int(re.search(r"rchar: (\d+)", self.c.bed.exec(1, f"cat /proc/{pid}/io").stdout)[1])

    def test_a_host_reads_no_unchanged_file_even_after_pruning(self):
        self.application("shop", ["web"])
        self.ship("shop", 1, file("large", LARGE))
        for version in "2", "3":
            source = self.source(images.shell(file("large", LARGE), *(file(str(n), version) for n in range(300))))
            self.c.run("release", "add", "shop", version, "--image", source)
        before = self.bytes_read()
        self.c.run("release", "push", "shop", "2")
        self.c.run("release", "push", "shop", "3")
        self.c.run("release", "prune", "shop", "--keep", "1", "--yes")
        self.assertFalse(self.installed("shop-web", 2).exists())
        self.await_trees("shop", "1")
        wait_for(lambda: len(self.c.shim_pids(1)) == 2, what="the end of the removal")
        self.c.run("release", "add", "shop", "4", "--image", source)
        self.c.run("release", "push", "shop", "4")
        self.assertLess(self.bytes_read() - before, len(LARGE))
        self.c.run("verify")
        self.assertGreater(self.bytes_read() - before, len(LARGE))


class FewInodes(WearCase):
    OPTIONS = {**SharedLife.OPTIONS, "disk_size": {1: "200M"}}

    def test_a_deploy_leaves_some_and_a_rollback_still_works(self):
        self.application("shop")
        self.ship("shop", 1)
        self.ship("shop", 2)
        self.await_trees("shop", "2")
        root = self.c.bed.root(1)
        disk = os.statvfs(root)
        for number in range(disk.f_favail - disk.f_files // 40 - 250):
            (root / f"srv/{number}").touch()
        self.assertRegex(self.ship("shop", 3, check=(1, 2)), r"needs \d+ inodes .*release prune")
        self.c.run("rollback", "shop", "--yes")
        self.assert_run("shop", "1")


if __name__ == "__main__":
    unittest.main()
