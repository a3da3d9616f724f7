"""Runs the commands of README.md, docs/install.md and docs/tutorial.md on test hosts, as they are printed.

Every `sh` block is run. A `yaml` block whose first line is `# inventory/PATH` is written to that file. A `text` block
must appear in the output of its section, so it may show the sample service's output but no message of clusterctl.
"""

import json
import re
import shutil
import subprocess
import unittest
from pathlib import Path

from harness import BUILD_DIR, CLUSTERCTL, TOP, SharedCluster, wait_for
from manual_sections import read_sections

HOSTS = ["host1", "host2", "host3"]


class Reader(SharedCluster):
    """The reader has an empty directory, clusterctl in PATH, and an ssh_config that names the hosts."""

    def setUp(self):
        home = Path(self.c.directory, self._testMethodName)
        self.work = home / "work"
        for directory in (self.work, home / "bin", home / ".ssh"):
            directory.mkdir(parents=True)
        shutil.copy(self.c.bed.ssh_config, home / ".ssh" / "config")
        (home / "bin" / "clusterctl").symlink_to(CLUSTERCTL)
        self.environment = dict(self.c.environment(), HOME=str(home))
        self.environment["PATH"] = f"{home}/bin:{self.environment['PATH']}"
        self.sections = {}

    def shell(self, script):
        done = subprocess.run(["bash", "-e", "-o", "pipefail", "-c", script], cwd=self.work, env=self.environment,
                              capture_output=True, text=True, timeout=180, stdin=subprocess.DEVNULL)
        self.assertEqual(done.returncode, 0, f"{script}\n{done.stdout}\n{done.stderr}")
        self.assertNotRegex(done.stderr, "warning:|was failing before", script)
        return done.stdout

    def query(self, arguments):
        return json.loads(self.shell(f"clusterctl -o json {arguments}"))

    def instances(self, *keys):
        return [tuple(instance[key] for key in keys) for instance in self.query("status")["instances"]]

    def follow(self, heading):
        """Carries out the next section of the page, which must have this heading. Returns its standard output."""
        self.assertEqual(heading, self.remaining()[0])
        output = ""
        for language, text in self.sections.pop(heading):
            if language == "sh":
                output += self.shell(text)
            elif language == "yaml":
                self.assertRegex(text, r"\A# inventory/\S+\n")
                path = self.work / text.split()[1]
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_text(text)
            else:
                self.assertIn(text, output)
        return output

    def remaining(self):
        return [heading for heading, blocks in self.sections.items() if "sh" in dict(blocks)]


class FirstScreenTest(Reader):
    """It has its own hosts, because the README's inventory takes the default root."""

    def test_the_readers_own_program(self):
        program = self.work / "build/bin/web"
        program.parent.mkdir(parents=True)
        program.write_text('#!/bin/sh\nexec python3 -m http.server "$PORT"\n')
        program.chmod(0o755)
        heading = "Run your own program"
        self.sections = {heading: read_sections("README.md")[heading]}
        self.follow(heading)
        self.assertEqual(self.instances("host", "version", "state"), [("host1", "1.0.0", "ready")])
        [endpoint] = self.query("resolve web")["endpoints"]
        self.shell(f"curl -fsS --noproxy '*' http://{endpoint['address']}:{endpoint['ports']['main']}/")


class ManualTest(Reader):
    def test_sample(self):
        heading = "A sample"
        self.sections = {heading: read_sections("docs/install.md")[heading]}
        self.follow(heading)
        self.assertEqual(self.instances("host", "version", "state"), [("host1", "1.0.0", "ready")])
        wait_for(lambda: "Hello from host1" in self.shell("clusterctl logs hello"), what="the greeting")
        self.assertTrue(self.query("plan")["empty"])

    def test_readme_sudoku(self):
        """Its output must match, apart from the numbers."""
        (self.work / "build").mkdir()
        (self.work / "build/debug").symlink_to(Path(BUILD_DIR).resolve())
        self.work /= "examples/sudoku"
        shutil.copytree(Path(TOP, "examples/sudoku/inventory"), self.work / "inventory")
        steps = dict(read_sections("examples/sudoku/README.md")["Deploying"])["sh"]
        self.shell(f"{steps.rstrip()} 2>&1")  # only the last command may warn
        [(_, screen)] = read_sections("README.md")["On a fleet"]
        numbers = re.compile(r"[\d.]+ m?s|\d{5}")
        for command, *lines in map(str.splitlines, screen.replace("...\n", "").split("$ ")[1:]):
            output = numbers.sub("N", self.shell(f"{command} 2>&1"))
            for line in lines:
                self.assertIn(numbers.sub("N", line), output)

    def test_readme_names_real_dev_commands(self):
        """They build the project, so they cannot be run from inside the test suite."""
        named = set(re.findall(r"\./dev (\w+)", Path(TOP, "README.md").read_text()))
        self.assertLessEqual({"install", "test"}, named)
        self.assertLessEqual(named, set(re.findall(r"\./dev (\w+)", Path(TOP, "dev").read_text())))

    def test_tutorial(self):
        self.sections = read_sections("docs/tutorial.md")
        for heading in ("Describe the cluster", "Write a program", "Describe the service", "Deploy", "Send requests"):
            self.follow(heading)
        self.assertEqual(self.instances("host", "state", "restarts"), [(host, "ready", 0) for host in HOSTS])

        self.follow("Kill an instance")
        wait_for(lambda: self.instances("state", "restarts") == [("ready", 1), ("ready", 0), ("ready", 0)],
                 what="the restart of web/0")

        self.follow("Upgrade")
        pids = self.instances("pid")
        output = self.follow("Deploy a broken release")
        self.assertIn("exit code 3\n", output)
        self.assertEqual(output.count("1.1.0: Hello from"), 3)
        self.assertEqual(self.instances("pid"), pids)

        self.assertEqual(self.follow("Roll back").count("1.0.0: Hello from"), 3)
        changes = [(entry["action"], entry["outcome"]) for entry in self.query("history web")["entries"]]
        self.assertEqual(changes[-3:], [("deploy", "done"), ("deploy", "rolled-back"), ("rollback", "done")])

        self.follow("Change the configuration")
        self.c.bed.exec(1, "sysctl", "net.ipv4.ip_unprivileged_port_start=80")
        self.follow("Add a route")
        self.follow("Clean up")
        for host in (1, 2, 3):
            self.c.bed.ssh(host, "test ! -e ~/.clusterctl-tutorial && ! crontab -l | grep clusterctl-tutorial")
        self.assertEqual(self.remaining(), [])


if __name__ == "__main__":
    unittest.main()
