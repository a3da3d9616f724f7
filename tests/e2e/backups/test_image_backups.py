"""Backups of containers, in the shapes that an import from Compose gives them."""

import json
import re
import tempfile
import unittest

import images
from backup_case import WithRepository
from backups import ROOT


@images.needs_containers
class ImageBackups(WithRepository):
    HOSTS = 1
    OPTIONS = {"containers": True}

    def describe(self, name, **keys):
        self.c.manifest(name, json.dumps({"service": name, "image": True, "place": {"hosts": ["host1"]},
                                          "upgrade": {"observe": "0s"}, **keys}))

    def deploy(self, name, image):
        self.c.text("deploy", name, "1", "--image", image.oci(tempfile.mkdtemp(dir=self.c.directory)))

    def shell(self, name, script):
        return self.c.run("run", "--inside", name, "--", "sh", "-ec", script).stdout.strip()

    def test_a_load_waits_for_the_server_behind_an_optional_port(self):
        start = "[ ! -e /flags/slow ] || sleep 3; exec redis-server --appendonly yes"
        self.describe("db", stateful=True, volumes={"data": "/data"}, run=["sh", "-c", start],
                      mounts=[{"host": "/opt/flags", "inside": "/flags", "create": True}],
                      ports={"main": {"inside": 6379, "optional": True}},
                      health={"ready": {"exec": ["sh", "-c", "[ -e /flags/slow ] || redis-cli ping"]}},
                      backup={"dump": ["redis-cli", "get", "rows"], "load": ["redis-cli", "-x", "set", "rows"]})
        self.deploy("db", images.redis())
        self.shell("db", "redis-cli set rows saved")
        self.c.text("data", "backup", "db")
        self.shell("db", "redis-cli set rows newer")
        self.c.bed.exec(1, "touch /opt/flags/slow")
        self.c.text("data", "verify", "db", "-y")
        self.c.text("data", "restore", "db/0", "-y", check=(0, 2))
        self.assertEqual(self.shell("db", "until redis-cli -e get rows; do sleep 0.1; done"), "saved")

    def test_a_shared_mount_becomes_a_volume_with_backups(self):
        for name in "web", "worker":
            self.describe(name, mounts=[{"host": "/opt/common/uploads", "inside": "/uploads", "create": True}])
            self.deploy(name, images.shell())
        self.shell("worker", "echo saved >/uploads/photo")
        self.describe("web", stateful=True, volumes={"uploads": "/uploads"}, backup={"live": True})
        volume = f"{ROOT}/services/web/instances/0/data/uploads"
        self.describe("worker", mounts=[{"host": volume, "inside": "/uploads"}])
        move = re.search("`(mv .*)`", self.c.text("apply", "web", "-y", check=77))[1]
        self.c.text("stop", "web", "worker", "-y")
        self.c.bed.exec(1, move)
        self.c.text("apply", "-y")
        self.c.text("start", "web", "worker")
        self.c.text("data", "backup", "web")
        self.shell("worker", "echo damaged >/uploads/photo")
        self.c.text("data", "restore", "web/0", "-y")
        self.assertEqual([self.shell(name, "cat /uploads/photo") for name in ("web", "worker")], ["saved"] * 2)


if __name__ == "__main__":
    unittest.main()
