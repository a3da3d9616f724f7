"""With `user: auto`, a container has the files of its image's USER."""

import platform
import unittest

import images
from image_case import ImageTest
from images import directory, file, link


def image(user):
    return images.shell(directory("data", 0o700, 999), file("data/page", "old\n", 0o600, 999), file("of-root"),
                        file("of-nginx", owner=101), link("data/link", "/of-root"), User=user)


class AutoUserCase(ImageTest):
    def inside(self, service, script):
        return self.c.run("run", "--inside", service, "--", "bash", "-c", script).stdout.split()

    def writable(self, service):
        return self.inside(service, "for f in / /data /data/page /of-*; do [ ! -w $f ] || echo $f; done")

    def check_own_files(self):
        self.manifest("site", user="auto", hooks={"pre_deploy": ["sh", "-c", "echo hook >>/data/page"]})
        self.deploy("site", image("redis"))
        self.assertEqual(self.writable("site"), ["/data", "/data/page"])
        uid, *rest = self.inside("site", "id -u; id -G; id -u redis; id -g redis; id -un; id -gn;"
                                         "echo new >>~/page; cat /data/page")
        self.assertGreater(int(uid), 1 << 30)
        self.assertEqual(rest, [uid, "50", uid, uid, "site", "site", "old", "new"])
        self.c.run("verify", "site")


class MappedTest(AutoUserCase):
    def test_own_files_are_writable(self):
        self.check_own_files()
        copied = self.c.bed.exec(1, "ls /opt/clusterctl/containers/*/upper/data", check=False).stdout.split()
        if [int(part) for part in platform.release().split(".")[:2]] >= [6, 3]:  # since then, tmpfs maps IDs too
            self.assertEqual({"page", "link"} & set(copied), {"page"})

    def test_processes_that_share_an_image_each_write_their_own_files(self):
        self.manifest("shop", user="auto", stop={"signal": "KILL"},
                      processes={name: {"run": ["sleep", "1d"]} for name in ("web", "worker")})
        self.deploy("shop", image("redis"))
        for process in "shop-web", "shop-worker":
            self.assertEqual(self.inside(process, f"echo {process} >>/data/page; cat /data/page"), ["old", process])
        self.c.run("verify", "shop")

    def test_mounts_leave_it_the_name_but_no_group_of_the_image(self):
        self.c.bed.exec(1, "mkdir -p /opt/media")
        self.manifest("redis", user="auto", mounts=[{"host": "/opt/media", "inside": "/media"}])
        self.deploy("redis", image("999"))
        uid, *rest = self.inside("redis", "id -u; id -G; id -u redis; id -un")
        self.assertEqual(rest, [uid, uid, f"redis-{uid}"])

    def test_the_image_chooses_neither_the_ids_nor_the_files_of_root(self):
        self.manifest("other", user="auto")
        ids = set()
        for version, (user, paths) in enumerate({"root": [], "absent": [], "101:0": ["/of-nginx"]}.items()):
            self.deploy("other", image(user), str(version))
            self.assertEqual(self.writable("other"), paths)
            ids.update(self.inside("other", "id -u; id -G"))
        self.assertEqual(len(ids), 1)


class UnmappedTest(AutoUserCase):
    def test_own_files_are_writable_on_a_file_system_without_id_mapping(self):
        self.c.run("bootstrap")
        self.c.bed.exec(1, "d=/opt/clusterctl/services; mkdir -p $d && mount -t ramfs none $d")
        self.check_own_files()


if __name__ == "__main__":
    unittest.main()
