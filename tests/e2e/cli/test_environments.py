"""`extends` and `overrides` on real directories, with the example of docs/environments.md. Needs no hosts."""

import json
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

from harness import CLUSTERCTL

PAGE = (Path(__file__).resolve().parents[3] / "docs/environments.md").read_text("utf-8")
WEB = """service: web
place: {group: webs, count: 2}
run: [bin/web, --conf, "{{conf_dir}}/web.conf"]
config: [{template: web.conf.mustache, path: web.conf}]
limits: {memory: 512M, nofile: 65536}
"""


class EnvironmentsTest(unittest.TestCase):
    def setUp(self):
        temporary = tempfile.TemporaryDirectory()
        self.addCleanup(temporary.cleanup)
        self.top = Path(temporary.name)
        self.write("base/services/web.yaml", WEB)
        self.write("base/templates/web.conf.mustache", "domain = {{vars.domain}}\n")
        self.write("production/cluster.yaml", re.search(r"```yaml\n(.*?)```", PAGE, re.S)[1])

    def write(self, path, text):
        (self.top / path).parent.mkdir(parents=True, exist_ok=True)
        (self.top / path).write_text(text, "utf-8")

    def clusterctl(self, *args, check=0):
        done = subprocess.run([CLUSTERCTL, *args], cwd=self.top, capture_output=True, text=True,
                              stdin=subprocess.DEVNULL, timeout=60)
        self.assertEqual(done.returncode, check, done.stdout + done.stderr)
        return done

    def test_render_shows_the_merged_manifest(self):
        command, expected = re.search(r"```console\n\$ clusterctl (.*?)\n(.*?)```", PAGE, re.S).groups()
        self.assertEqual(self.clusterctl(*command.split()).stdout, expected)
        shown = json.loads(self.clusterctl(*command.split(), "-o", "json").stdout)
        self.assertEqual(shown["manifest"]["place"], {"group": "webs", "count": "6"})
        self.assertIn("domain = example.com", self.clusterctl("render", "web", "--sample", "-i", "production").stdout)
        self.assertIn("cannot be combined", self.clusterctl(*command.split(), "--sample", check=64).stderr)

    def test_an_error_names_the_base(self):
        self.write("base/services/web.yaml", WEB + "umask: x\n")
        self.assertIn("base/services/web.yaml:6:8: umask",
                      self.clusterctl("validate", "-i", "production", check=65).stderr)

    def test_a_linked_environment_extends_the_base_beside_its_target(self):
        self.write("elsewhere/base/cluster.yaml", "wrong: base\n")
        (self.top / "elsewhere/current").symlink_to(self.top / "production")
        self.assertIn("1 service, 1 template: valid", self.clusterctl("validate", "-i", "elsewhere/current").stdout)


if __name__ == "__main__":
    unittest.main()
