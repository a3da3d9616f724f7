"""A test that imports a Compose project."""

import json
import tempfile
from pathlib import Path

import images
from harness import CLUSTERCTL
from image_case import ImageTest
from images import Image, directory, file, layer, programs

PASSWORD = "s3same{{x}}"
NO_DOCKER = "docker() { :; }\n"  # as if the project had never run


def write_files(top, files):
    for name, text in files.items():
        Path(top, name).parent.mkdir(parents=True, exist_ok=True)
        Path(top, name).write_text(text)


class ComposeTest(ImageTest):
    def run_project(self, files):
        home = self.c.directory
        registry, _ = self.start_registry()
        self.tool("skopeo", "login", "--authfile", f"{home}/.config/containers/auth.json", "-u", "ci", "-p", "sesame",
                  registry)
        app = Image([*images.base(), programs("redis-server", "redis-cli", "perl"),
                     layer(directory("pages"), file("pages/seed", "42\n"))], ExposedPorts={"6379/tcp": {}})
        for name, image in ("app:1.4", app), ("nginx:latest", images.nginx("1")):
            self.tool("skopeo", "copy", image.oci(tempfile.mkdtemp(dir=home), 1), f"docker://{registry}/{name}")
        write_files(f"{home}/shop", {".env": f"REGISTRY={registry}\nDB_PASSWORD={PASSWORD}\n", **files})
        preview = self.c.run("--dry-run", "-o", "json", "import", f"{home}/shop/compose.yaml")
        commands = json.loads(preview.stdout)["commands"]
        self.report = self.c.run("import", f"{home}/shop/compose.yaml").stdout
        self.assertEqual(self.report.rpartition(", run:")[2].strip().split(" &&\n  "), commands)
        self.paste(self.report, NO_DOCKER)

    def paste(self, report, functions="", check=0):
        """Runs the printed commands as a user's shell does, without -e and pipefail."""
        script = 'clusterctl() { "$0" --yes "$@"; }; sudo() { "$@"; }\n' + functions + report.rpartition(", run:")[2]
        done = self.c.execute(["bash", "-c", script, CLUSTERCTL], 900)
        self.assertEqual(done.returncode, check, script + done.stdout + done.stderr)
        return done.stdout + done.stderr
