"""Known layers are reused, and images share their files on a host."""

import hashlib
import os
import shutil
import struct
import subprocess
import tarfile
import tempfile
import unittest
from pathlib import Path

import images
from ci_runner import Runner
from harness import CLUSTERCTL, wait_for
from image_case import ImageTest
from images import Image, file, layer, link
from installation_cuts import cut_power_at, installation_steps
from serve_harness import Master

LARGE = os.urandom(1 << 20)


class LayerCache(unittest.TestCase):
    BASE = layer(file("large", LARGE), file("small", "1"), file("key", "deleted secret"), file("caf\udce9", "2"))

    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.home / "cluster.yaml").write_text("cluster: demo\nreleases: store\nhosts: {host1: {}}\n")
        self.cache = self.home / ".cache/clusterctl/layers"
        self.base = hashlib.sha256(self.BASE).hexdigest()

    def image(self, version):
        return Image([self.BASE, layer(file(".wh.key"), file("version", version))], Healthcheck={"Test": ["NONE"]})

    def add(self, version, source="-", service="web", **variables):
        """Returns the release's files."""
        for words in ["add", service, version, "--image", source], ["verify", service, version]:
            done = subprocess.run([CLUSTERCTL, "-i", self.home, "release", *words], input=self.image(version).saved(),
                                  env={"PATH": os.environ["PATH"], "HOME": self.home, **variables}, capture_output=True)
            self.assertEqual(done.returncode, 0, done.stderr)
        top = self.home / "store" / service / version / "files"
        return {str(path.relative_to(top)): path.read_bytes() for path in top.rglob("*") if path.is_file()}

    def test_a_known_layer_is_neither_fetched_nor_read_and_stays_private(self):
        self.add("1")
        source = self.image("2").oci(self.home / "oci")
        (self.home / "oci/blobs/sha256" / self.base).unlink()
        (self.cache / "sha256" / self.base).write_bytes(bytes(len(self.BASE)))
        files = self.add("2", source)
        self.assertEqual(files, self.add("2", service="cold", HOME="/nonexistent"))
        self.assertIn(b"Healthcheck", files[f".clusterctl-image/{images.ARCHITECTURE}.json"])
        self.assertEqual((self.home / "store/web/2/files/content/large").stat().st_nlink, 2)
        self.assertEqual(self.cache.stat().st_mode & 0o777, 0o700)
        self.assertEqual(subprocess.run(["grep", "-r", "deleted secret", self.home / "store"]).returncode, 1)

    def test_a_cache_in_the_checkout_reaches_neither_git_nor_a_release(self):
        checkout = self.home / "checkout"
        subprocess.run(["git", "init", "-q", checkout], check=True)
        (checkout / "page").touch()
        self.add("1", XDG_CACHE_HOME=checkout / ".cache")
        subprocess.run([CLUSTERCTL, "-i", self.home, "release", "add", "site", "1", checkout, "--exclude", ".git"],
                       check=True, capture_output=True)
        self.assertEqual(os.listdir(self.home / "store/site/1/files"), ["page"])
        self.assertEqual(subprocess.check_output(["git", "-C", checkout, "status", "--porcelain"]), b"?? page\n")

    def test_damage_is_not_inherited(self):
        files = self.add("1")
        for part in "sha256", "lists":
            path = self.cache / part / self.base
            path.write_bytes(path.read_bytes().replace(b"small", b"other"))
            self.assertEqual(self.add("1", service=part), files)
        stored = self.home / "store/web/1/files/content/small"
        stored.chmod(0o644)
        stored.write_text("x")
        stored.chmod(0o444)
        self.assertEqual(self.add("2")["content/small"], b"1")

    def test_it_keeps_three_recent_images_of_a_service(self):
        for version in "1234":
            self.add(version)
        self.assertEqual([len(os.listdir(self.cache / part)) for part in ("sha256", "lists", "scratch")], [4, 4, 0])
        for note in self.cache.glob("images/web/*"):
            os.utime(note, (0, 0))
        self.add("5", service="other")
        self.assertEqual(len(os.listdir(self.cache / "sha256")), 2)

    def test_an_old_skopeo_gives_the_same_release(self):
        old = self.home / "skopeo"
        old.write_text(f'#!/bin/bash\nexec {shutil.which("skopeo")} "${{@/--preserve-digests/--no-such-option}}"\n')
        old.chmod(0o755)
        self.assertEqual(self.add("1", service="old", PATH=str(self.home)), self.add("1"))


class SharedImageCase(ImageTest):
    ODD = "srv/odd\\name"

    def image(self, version, *more):
        """The version decides the attributes of a file whose content stays."""
        info, content = file("srv/a", "intact", 0o4640 + version % 8, owner=version)
        info.mtime = version
        return images.shell((info, content), link("twin", "srv/a", tarfile.LNKTYPE), file(self.ODD, "odd"),
                            file("srv/large", LARGE), file("version", str(version)), *more)

    def ship(self, service, version, *more):
        self.manifest(service, network="host", upgrade={"observe": "0s", "drain": "0s"})
        return self.deploy(service, self.image(version, *more), str(version))

    def installed(self, service, version, path="content/srv/large"):
        return Path(self.c.live_path(1, "services", service, str(version), path))

    def assert_sees(self, service, version):
        top = self.container_root(service)
        self.assertEqual(sorted(os.listdir(top / "srv")), ["a", "large", "odd\\name"])
        for name in "twin", "srv/a":
            info = (top / name).stat()
            self.assertEqual((info.st_nlink, info.st_mode & 0o7777, info.st_uid, info.st_mtime),
                             (2, 0o4640 + version % 8, version, version))
            self.assertEqual((top / name).read_text(), "intact")
        self.assertEqual((top / "srv/large").stat().st_nlink, 1)
        self.assertTrue((top / "srv/large").read_bytes() == LARGE)
        self.assertEqual((top / self.ODD).read_text(), "odd")


class Sharing(SharedImageCase):
    def test_each_container_sees_its_own_image(self):
        self.ship("web", 1)
        self.ship("web", 2)
        self.assertRegex(self.ship("api", 3), "MiB sent")  # or a token would learn what `web` has
        self.assertEqual(self.installed("api", 3).stat().st_nlink, 3)
        script = "chown 7 /srv/large; echo more >>/srv/large; ln /twin /third; echo ' too' >>/third; cat /third"
        self.assertEqual(self.shell("web", script), "intact too")
        self.assert_sees("web", 2)
        self.assert_sees("api", 3)
        self.c.run("verify")


class LongPaths(SharedImageCase):
    def test_a_file_with_a_long_path_can_be_linked(self):
        path = "/".join(["d" * 100] * 3)
        self.ship("deep", 4, file(path, "far"))
        self.assertEqual(self.shell("deep", f"ln /{path} /near && cat /near"), "far")


class SharingUnderCrun(Sharing):
    def setUp(self):
        self.c.bed.exec(1, "mount --bind /dev/null $(command -v runc)")


class Repairs(SharedImageCase):
    def test_damage_and_pruning(self):
        self.ship("web", 1)
        self.ship("api", 2)
        self.installed("web", 1).write_bytes(bytes(len(LARGE)))
        self.assertEqual(self.c.run("verify", check=77).stdout.count("large: content differs"), 2)
        self.ship("third", 3)
        self.assert_sees("third", 3)
        for service, version in ("web", 1), ("api", 2):
            self.c.run("deploy", service, str(version))
            self.assert_sees(service, version)
        self.c.run("release", "add", "web", "4", "--image", self.source(self.image(4)))
        self.c.run("release", "push", "web", "4")
        self.ship("web", 5)
        self.c.run("release", "prune", "web", "--keep", "1", "--yes")
        self.assertFalse(self.installed("web", 4).exists())
        self.assert_sees("web", 5)
        self.c.run("verify")


class ReplacedStandIn(SharedImageCase):
    def test_it_is_reported_and_refused_and_repaired(self):
        self.ship("web", 1)
        stand_in = self.installed("web", 1, ".attributes/srv/a")

        def replace():
            stand_in.unlink()
            stand_in.write_text("edited")
            self.assertIn("srv/a: its entry in .attributes differs", self.c.run("verify", check=77).stdout)

        replace()
        with stand_in.open() as opened:
            self.c.run("deploy", "web", "1")
            self.assertEqual(opened.read(), "edited")  # and not zeros
        replace()
        self.c.bed.exec(1, "kill", "-KILL", str(self.await_ready("web")["pid"]))
        wait_for(lambda: ".attributes differs" in self.c.run("events").stdout, what="the refusal")
        shutil.rmtree(Path(self.c.directory, "releases/web"))
        self.c.run("deploy", "web", "1")
        self.assert_sees("web", 1)
        self.c.run("verify")


class Uploads(SharedImageCase):
    def test_a_pipeline_unpacks_and_sends_only_new_files(self):
        self.manifest("web", user="4000", upgrade={"observe": "0s"})
        self.c.run("bootstrap")
        token = self.c.run("token", "add", "ci", "--role", "deploy", "--service", "web").stdout.strip()
        master = self.enterContext(Master(self.c))
        wait_for(lambda: master.get("overview")["hosts"]["up"] == 1)
        ci = Runner(self.c.directory, master.url, token)
        ci.run("deploy", "web", "1", "--image", self.source(self.image(1)))
        base = ci.home / ".cache/clusterctl/layers/sha256" / hashlib.sha256(images.base()[1]).hexdigest()
        base.write_bytes(bytes(base.stat().st_size))
        self.assertIn("web 2: 2 files", ci.run("deploy", "web", "2", "--image", self.source(self.image(2))).stderr)
        self.assertFalse(any(base.read_bytes()))
        self.assert_sees("web", 2)


class CopiedRoot(SharedImageCase):
    OPTIONS = {"containers": True, "real_disks": True, "fast": False}

    def test_lost_extended_attributes_are_repaired(self):
        capability = struct.pack("<5I", 0x02000001, 1 << 10, 0, 0, 0)
        self.ship("web", 1, file("able", "1", pax_headers={"SCHILY.xattr.security.capability": capability.decode()}))
        for kept in "mode,ownership,timestamps,links", "mode":
            self.c.bed.shutdown(1)
            root = Path(self.c.root_path(1))
            old = root.rename(root.with_name(kept))
            subprocess.run(["cp", "-r", f"--preserve={kept}", "--sparse=never", old, root], check=True)
            self.assertEqual(os.listxattr(root / "services/web/1/.attributes/twin"), [])
            self.c.bed.boot(1)
            self.c.await_host(1)
            self.assert_sees("web", 1)
            self.assertEqual(os.getxattr(self.container_root("web") / "able", "security.capability"), capability)
            self.c.run("verify")


class FailedTrial(SharedImageCase):
    def test_a_whole_tree_shares_nothing(self):
        self.c.run("bootstrap")
        # ramfs has no extended attributes.
        self.c.bed.exec(1, "cd /opt/clusterctl/services && mkdir web && mount -t ramfs ramfs web")
        self.manifest("web", network="host")
        for version in 1, 2:
            self.c.run("release", "add", "web", str(version), "--image", self.source(self.image(version)))
            self.c.run("release", "push", "web", str(version))
        self.assertEqual(self.installed("web", 1).stat().st_nlink, 2)
        for version in 1, 2, 3:
            self.ship("web", version)
            self.assert_sees("web", version)
        self.installed("web", 3, ".root/srv/large").write_text("forged")
        self.c.run("deploy", "web", "3", "--force")
        self.assert_sees("web", 3)
        self.c.run("verify")


class PowerCuts(SharedImageCase):
    OPTIONS = CopiedRoot.OPTIONS

    def test_at_each_step(self):
        many = [file(f"many/{number}", str(number)) for number in range(300)]
        self.ship("web", 1, *many)
        steps = [*installation_steps("web"), ("fsetxattr", 100, ""), ("utimensat", 100, "")]
        for version, step in enumerate(steps, 2):
            self.c.run("release", "add", "web", str(version), "--image", self.source(self.image(version, *many)))
            cut_power_at(self.c, step, "deploy", "web", str(version))
            self.assert_sees("web", version - 1)
            self.c.run("deploy", "web", str(version))
            self.assert_sees("web", version)


if __name__ == "__main__":
    unittest.main()
