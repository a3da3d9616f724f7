"""What `init` and `serve --install` say about masters of another release."""

import json
import unittest
from pathlib import Path

from harness import SharedCluster
from repositories import Repository
from sleeper import sleeper


class OtherMasters(SharedCluster):
    HOSTS = 1

    def pretend_masters(self, release):
        """Commands take the release from the deployed version of the masters' service."""
        self.c.manifest("clusterctl-master", json.dumps({
            "service": "clusterctl-master", "place": {"hosts": ["host1"]}, "run": ["bin/run"],
            "upgrade": {"observe": "0s", "drain": "0s"}}))
        self.c.run("deploy", "clusterctl-master", f"{release}-0123456789ab",
                   "--from", sleeper(f"{self.c.directory}/build", release))
        Path(self.c.inventory, "services/clusterctl-master.yaml").unlink()


class OlderMasters(OtherMasters):
    def init(self, name):
        repo = Repository(Path(self.c.directory, name), self.c.environment())
        repo.commit({"Dockerfile": 'FROM scratch\nEXPOSE 80\nCMD ["/server"]\n'})
        return repo.run("-i", self.c.inventory, "init", f"--app={name}").stderr

    def test_init_names_a_key_that_they_reject(self):
        self.assertEqual(self.init("first"), "")
        self.pretend_masters("0.7.0")
        self.assertRegex(self.init("second"), r"second: .*\(0\.7\.0-.*`init: auto`.*serve --install'")


class NewerMasters(OtherMasters):
    def test_an_install_warns_before_it_replaces_them(self):
        self.pretend_masters("99.0.0")
        self.assertRegex(self.c.run("serve", "--install").stderr,
                         r"(?s)replaces newer masters \(99\.0\.0-.*pushing clusterctl")


if __name__ == "__main__":
    unittest.main()
