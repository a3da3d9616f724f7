"""Those who run clusterctl: operators with git checkouts, and a pipeline with a token."""

import contextlib
import json
import os
import shlex
import subprocess
from pathlib import Path

import yaml
from harness import CLUSTERCTL


class Breach(AssertionError):
    """The run cannot go on."""


class User:
    def __init__(self, world, name):
        self.world, self.name, self.home = world, name, Path(world.cluster.directory, name)
        self.home.mkdir()

    def environment(self):
        return {"PATH": os.environ["PATH"], "HOME": str(self.home), "USER": self.name, "LC_ALL": "C.UTF-8"}

    def start(self, line):
        return subprocess.Popen([CLUSTERCTL, "--yes", "--lock-wait", "3m", *shlex.split(line)], cwd=self.home,
                                env=self.environment(), text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                stderr=subprocess.PIPE)

    def finish(self, process):
        try:
            out, errors = process.communicate(timeout=600)
        finally:
            process.kill()
        if self.world.shows_secret(out + errors):
            raise Breach(f"a secret is in the output of {process.args}")
        return subprocess.CompletedProcess(process.args, process.returncode, out, errors)

    def run(self, line, expect=(0,), meanwhile=lambda process: None):
        """With `expect=None`, any exit status will do."""
        self.world.record.note(f"{self.name}$ clusterctl {line}")
        meanwhile(process := self.start(line))
        done = self.finish(process)
        text = f"{self.name}: {line}: exit {done.returncode}\n{done.stderr}{done.stdout}"
        self.world.record.note(text.rstrip().replace("\n", "\n    "))
        if done.returncode < 0 or (expect and done.returncode not in expect):
            raise Breach(text)
        return done

    def ask(self, line):
        return json.loads(self.finish(self.start(f"-o json {line}")).stdout)


class Pipeline(User):
    token = ""

    def environment(self):
        servers = ",".join(f"https://{one}" for one in self.world.masters())
        return {**super().environment(), "CLUSTERCTL_SERVER": servers, "CLUSTERCTL_TOKEN": self.token,
                "SSL_CERT_FILE": str(self.world.master_certificate)}


class Operator(User):
    def environment(self):
        return {**super().environment(), **self.world.secrets}

    def git(self, *lines):
        for line in lines:
            done = subprocess.run(["git", "-c", f"user.name={self.name}", "-c", "user.email=ops@example.com",
                                   *shlex.split(line)], cwd=self.home, env=self.environment(), capture_output=True)
            assert done.returncode == 0, done

    def pull(self):
        self.git("pull --ff-only")
        return self

    @contextlib.contextmanager
    def edit(self, name):
        """Yields the keys of an inventory file, and then commits and pushes them."""
        path = self.home / "inventory" / name
        keys = yaml.load(path.read_text(), yaml.BaseLoader)
        yield keys
        path.write_text(yaml.dump(keys, Dumper=Dumper, sort_keys=False))
        self.git("add inventory", f"commit -m 'Edit {name}'", "push origin HEAD")


class Dumper(yaml.SafeDumper):
    """Writes `on` and `true` as they were read, without quotes."""

    yaml_implicit_resolvers = {}
