"""Every command that deploys a version fetches the tag of the manifest's image."""

import os
import re
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import images
from ci_runner import Runner
from harness import wait_for
from image_case import ImageTest
from serve_harness import Master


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
        self.assertIn(f"--image {registry}/web:1", c.run("deploy", "web", "1").stderr)
        c.edit("web", "/web", "/fork")
        self.assertIn(f"--image {registry}/fork:1", c.run("plan").stderr)


class Logins(ImageTest):
    def test_a_plain_registry_with_a_login_in_dockers_store_and_a_stored_latest(self) -> None:
        c, home = self.c, Path(self.c.directory)
        registry, _ = self.start_registry()
        self.tool("skopeo", "copy", "--dest-creds=ci:sesame", self.source(images.shell()),
                  f"docker://{registry}/web:latest")
        self.manifest("web", image=f"{registry}/web")
        config = home / ".config/containers/registries.conf"
        config.unlink()
        advice = c.run("deploy", "web", "latest", check=1).stderr
        config.write_text(advice[advice.index("[[registry]]"):])
        (home / ".docker").mkdir()
        (home / ".docker/config.json").write_text('{"credsStore": "test"}')
        self.assertIn("docker-credential-test", c.run("deploy", "web", "latest", check=1).stderr)

        helper = home / "docker-credential-test"
        login = '{"Username": "ci", "Secret": "sesame"}'
        helper.write_text(f"#!/bin/sh\n[ $1$(cat) = get{registry} ] && echo '{login}'")
        helper.chmod(0o755)
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{home}:{os.environ['PATH']}"))
        self.assertNotIn("--image", c.run("deploy", "web", "latest").stderr)
        self.assertIn(f"{registry}/web:latest (sha256:", c.run("release", "show", "web", "latest").stdout)

        token = c.run("token", "add", "ci", "--role", "deploy", "--service=web", "--allow-privileged").stdout.strip()
        master = Master(c)
        self.addCleanup(master.close)
        wait_for(lambda: master.get("overview")["hosts"]["up"] == 1)
        for client in c, Runner(c.directory, master.url, token):
            again = client.run("deploy", "web", "latest")
            [command] = re.findall(r"deploy web latest-\d+ --image \S+:latest", again.stdout + again.stderr)
        c.run(*command.split())


if __name__ == "__main__":
    unittest.main()
