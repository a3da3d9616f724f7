"""Runs every `sh` block of docs/ci.md and the GitHub workflow of examples/ci, exactly as they are printed."""

import hashlib
import os
import re
import shutil
import subprocess
import unittest
from pathlib import Path

import yaml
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

    def run_workflow(self, top, version, variables, secrets):
        """Each job starts in an empty directory, without clusterctl."""
        workflow = yaml.safe_load(Path(TOP, "examples/ci/github.yml").read_text())
        artifacts = {}
        for name, job in workflow["jobs"].items():
            (home := top / name).mkdir(parents=True)
            for step in job["steps"]:
                if "run" in step:
                    given = {key: secrets[re.search(r"secrets\.(\w+)", value)[1]]
                             for key, value in step.get("env", {}).items()}
                    self.shell("set -e\n" + step["run"], home, {
                        **workflow["env"], **variables, **given, "PATH": "/usr/bin", "HOME": home,
                        "RUNNER_TEMP": home, "GITHUB_REF_NAME": version})
                elif "upload" in step["uses"]:
                    artifacts[step["with"]["name"]] = home / step["with"]["path"]
                elif "download" in step["uses"]:
                    shutil.copy(artifacts[step["with"]["name"]], home)
                else:
                    (home / "server").write_text(SERVER.format(version=version, mode="good"))
                    (home / "Makefile").write_text("all:; install -D server build/web/bin/server\n")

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
            setup, download, check_sum, *jobs, playbook = commands()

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
                pinned = {"CLUSTERCTL_SERVER": master.url,
                          "PINNED_SHA256": hashlib.sha256(Path(CLUSTERCTL).read_bytes()).hexdigest()}
                pipeline("1.1.0", [download, check_sum, *jobs], runner,
                         dict(operator, HOME=runner, PATH=f"{runner}:/usr/bin", CLUSTERCTL_TOKEN=token, **pinned))
                self.run_workflow(Path(work, "github"), "1.2.0", pinned, {
                    "CLUSTERCTL_TOKEN": token, "QA_KEY": Path(key).read_text(),
                    "READ_TOKEN": cluster.run("token", "add", "build", "--role=read").stdout.strip()})
                self.assertEqual(cluster.versions("web"), ["1.2.0", "1.2.0"])


if __name__ == "__main__":
    unittest.main()
