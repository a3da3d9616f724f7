"""`restart` and `render` say when the inventory differs from the running instance."""

import json
import os
import unittest
from pathlib import Path

from simulated import Scenarios, real_hosts


class UnappliedEdits(Scenarios):
    def deploy_with(self, service, source):
        self.key = Path(self.c.directory, "key")
        self.key.write_text("first-password")
        self.deployed(service)
        self.c.append(f"services/{service}.yaml", f"\nsecrets: {{key: {json.dumps(source)}}}\n"
                      "env: {COLOR: amber, KEY: '{{secret.key}}'}\n")
        self.c.run("apply", service)

    @real_hosts
    def test_an_edit_is_mentioned_until_it_is_applied(self):
        self.deploy_with("web", {"file": "../key"})
        self.c.edit("web", "amber", "green")
        self.key.write_text("second-password")
        said = self.c.run("restart", "web").stderr
        self.assertRegex(said, "not applied: .*COLOR.*secret key changed.*'clusterctl apply web'")
        self.assertIn("live values differ", self.c.run("render", "web").stderr)
        diff = self.c.run("render", "web", "--diff").stdout
        self.assertRegex(diff, r"(?s)\n-COLOR=amber.*\n\+COLOR=green")
        self.assertNotIn("-password", said + diff)
        self.c.run("apply", "web")
        for command in "restart", "render":
            self.assertNotIn("warning", self.c.run(command, "web").stderr)
        self.key.unlink()
        self.assertNotIn("warning", self.c.run("restart", "web").stderr)
        self.c.append("services/web.yaml", "hooks: {pre_deploy: [/bin/true]}\n")
        self.assertIn("not applied: manifest", self.c.run("restart", "web").stderr)

    @real_hosts
    def test_a_restart_runs_no_command_for_a_secret(self):
        self.deploy_with("api", {"command": ["sh", "-c", "cat ../key; touch ../asked"]})
        self.key.with_name("asked").unlink()
        self.assertNotIn("warning", self.c.run("restart", "api").stderr)
        self.assertFalse(self.key.with_name("asked").exists())

    @real_hosts
    def test_a_restart_does_not_open_a_named_pipe(self):
        self.deploy_with("piped", {"file": "../key"})
        self.key.unlink()
        self.addCleanup(self.key.unlink)
        os.mkfifo(self.key)
        self.c.edit("piped", "amber", "green")
        self.assertIn("COLOR", self.c.run("restart", "piped").stderr)


if __name__ == "__main__":
    unittest.main()
