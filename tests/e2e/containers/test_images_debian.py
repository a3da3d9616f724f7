"""An image of PostgreSQL, with a whole Debian system from a registry that needs a password."""

import hashlib
import os
import stat
import unittest
from pathlib import Path

import debian_image
from image_case import ImageTest
from recipe_steps import manifest_of_the_guide


def describe_tree(top):
    """Without devices, which a container gets from its runtime."""
    found, first_names = {}, {}
    paths = (Path(parent, name) for parent, directories, files in os.walk(top) for name in directories + files)
    for path in sorted(paths):
        info, name = path.lstat(), str(path.relative_to(top))
        if stat.S_ISCHR(info.st_mode):
            continue
        found[name] = (info.st_mode, info.st_uid, info.st_gid, int(info.st_mtime),
                       first_names.setdefault(info.st_ino, name))
        if stat.S_ISLNK(info.st_mode):
            found[name] += (os.readlink(path),)
        if stat.S_ISREG(info.st_mode):
            found[name] += (hashlib.sha256(path.read_bytes()).hexdigest(),
                            *(os.getxattr(path, key) for key in os.listxattr(path)))
    return found


class Postgresql(ImageTest):
    def test_the_recipe(self):
        home = self.c.directory
        registry, server = self.start_registry()
        source = debian_image.postgresql().oci(f"{home}/oci", compression=1)
        self.tool("skopeo", "copy", "--dest-creds", "ci:sesame", source, f"docker://{registry}/postgres:17.2")
        self.manifest("postgres", image=f"{registry}/postgres", stateful=True, volumes={"data": debian_image.DATA},
                      ports={"main": {"inside": 5432}}, env={"POSTGRES_PASSWORD": "hunter22"},
                      health=manifest_of_the_guide()["health"])

        self.assertIn("skopeo login", self.c.run("deploy", "postgres", "17.2", check=1).stderr)
        self.tool("skopeo", "login", "--authfile", f"{home}/.config/containers/auth.json", "-u", "ci", "-p", "sesame",
                  registry)
        self.c.run("deploy", "postgres", "17.2", timeout=900)
        server.kill()
        self.c.run("deploy", "postgres", "17.2")  # the tag is fetched only once

        [endpoint] = self.c.endpoints("postgres")
        for address in "127.0.0.1", endpoint["address"]:
            def query(login):
                url = f"postgres://{login}@{address}:{endpoint['ports']['main']}"
                return self.c.bed.exec(1, "psql", "-Atwc", "select 6 * 7", url, check=False)
            self.assertIn("no password supplied", query("postgres").stderr)
            self.assertEqual(query("postgres:hunter22").stdout, "42\n")

        self.tool("umoci", "unpack", "--image", source.removeprefix("oci:"), f"{home}/umoci")
        self.c.bed.exec(1, "cd /opt/clusterctl/services/postgres/17.2 && mkdir /opt/view && "
                           "mount -t overlay -o lowerdir=.attributes:content,metacopy=on overlay /opt/view")
        ours = describe_tree(self.c.bed.live_root(1) / "opt/view")
        self.assertGreater(len(ours), 5000)
        self.assertEqual(sorted(ours.items() ^ describe_tree(f"{home}/umoci/rootfs").items())[:10], [])


if __name__ == "__main__":
    unittest.main()
