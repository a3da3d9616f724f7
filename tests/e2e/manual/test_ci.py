"""Runs every `sh` block of docs/ci.md, exactly as it is printed."""

import os
import re
import shutil
import subprocess
import unittest

from harness import CLUSTERCTL, SERVER, TOP, Cluster, wait_for
from serve_harness import Master


def commands():
    with open(os.path.join(TOP, "docs", "ci.md")) as file:
        return re.findall(r"^```sh\n(.*?)^```$", file.read(), re.M | re.S)


class Pipeline(unittest.TestCase):
    def shell(self, block, directory, environment):
        done = subprocess.run(["sh", "-c", block], cwd=directory, env=environment, capture_output=True, text=True,
                              timeout=240, stdin=subprocess.DEVNULL)
        self.assertEqual(done.returncode, 0, f"{block}\n{done.stdout}\n{done.stderr}")
        return done.stdout

    def test_as_documented(self):
        with Cluster(2) as cluster:
            cluster.web(start_timeout="2m", more="user: nobody\n")
            cluster.append("cluster.yaml", "\nsign_off: {required: true, allowed_signers: allowed_signers, "
                                           "by: [\"*@qa.example.com\"], count: 1}\n")
            work = cluster.directory
            key = os.path.join(work, "qa_key")
            subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key], check=True)
            with open(key + ".pub") as file:
                cluster.write("allowed_signers", 'alice@qa.example.com namespaces="clusterctl-release" ' + file.read())
            shutil.copytree(os.path.join(TOP, "playbooks"), os.path.join(work, "playbooks"))
            os.makedirs(os.path.join(work, "bin"))
            os.symlink(CLUSTERCTL, os.path.join(work, "bin", "clusterctl"))
            operator = dict(cluster.environment(), QA_KEY=key, PATH=f"{work}/bin:{os.environ['PATH']}")
            setup, *jobs, playbook = commands()

            def pipeline(version, blocks, directory, environment):
                server = os.path.join(directory, "build", "web", "bin", "server")
                os.makedirs(os.path.dirname(server))
                with open(server, "w") as file:
                    file.write(SERVER.format(version=version, mode="good"))
                os.chmod(server, 0o755)
                for block in blocks:
                    self.shell(block, directory, dict(environment, VERSION=version))
                self.assertEqual(cluster.versions("web"), [version, version])
                self.assertIn("signed off by alice@qa.example.com", cluster.run("-o", "json", "events").stdout)

            pipeline("1.0.0", [*jobs, playbook], work, operator)
            token = self.shell(setup, work, operator).split()[-1]
            with Master(cluster) as master:
                wait_for(lambda: master.get("overview")["hosts"]["up"] == 2, what="the master's sessions")
                runner = os.path.join(work, "runner")
                pipeline("1.1.0", jobs, runner,
                         dict(operator, HOME=runner, CLUSTERCTL_SERVER=master.url, CLUSTERCTL_TOKEN=token))


if __name__ == "__main__":
    unittest.main()
