"""Every command that deploys a version fetches the tag of the manifest's image."""

import tempfile
import unittest
from pathlib import Path

import images
from test_images import ImageTest


class Tags(ImageTest):
    def test_a_playbook_fetches_a_tag_and_a_dry_run_stores_none(self):
        c = self.c
        registry, _ = self.start_registry()
        self.tool("skopeo", "login", "--authfile", f"{c.directory}/.config/containers/auth.json",
                  "-u", "ci", "-p", "sesame", registry)
        self.tool("skopeo", "copy", images.nginx("1").oci(tempfile.mkdtemp(dir=c.directory), 1),
                  f"docker://{registry}/web:1")
        self.manifest("web", image=f"{registry}/web", ports={"main": {"inside": 80}})
        self.assertIn("web/0", c.run("apply", "--set", "web=1", "--dry-run").stdout)
        self.assertEqual(c.json("release", "list")["releases"], [])
        playbook = Path(c.directory, "release.yaml")
        playbook.write_text('play: release\nsteps:\n  - deploy: {service: web, version: "1"}\n')
        c.run("play", playbook)
        self.assertEqual(c.versions("web"), ["1"])


if __name__ == "__main__":
    unittest.main()
