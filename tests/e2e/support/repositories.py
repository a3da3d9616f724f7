"""An application's git repository, in which a test runs clusterctl as its developer does."""

import json
import re
import subprocess
from pathlib import Path

from harness import CLUSTERCTL


class Repository:
    def __init__(self, path, environment, origin=None):
        """With `origin`, it is a shallow clone."""
        self.path, self.prefix = Path(path), []
        self.environment = {**environment, "GIT_CONFIG_NOSYSTEM": "1"}
        self.path.mkdir()
        self.git(*(["clone", "--depth=1", f"file://{origin.path}", "."] if origin else ["init"]))

    def git(self, *words):
        settings = ["-c", "user.name=Test", "-c", "user.email=test@example.test", "-c", "protocol.file.allow=always"]
        return subprocess.run(["git", *settings, *words], cwd=self.path, env=self.environment, check=True,
                              capture_output=True, text=True).stdout.strip()

    def write(self, files):
        for name, text in files.items():
            (self.path / name).parent.mkdir(parents=True, exist_ok=True)
            (self.path / name).write_text(text)

    def commit(self, files=None):
        self.write(files or {})
        self.git("add", "--all")
        self.git("commit", "--allow-empty", "--message=change")
        return self.git("rev-parse", "HEAD")[:12]

    def clone(self, name, **variables):
        clone = Repository(self.path.with_name(name), {**self.environment, **variables}, self)
        clone.prefix = self.prefix
        return clone

    def edit(self, name, pattern, text):
        path = self.path / "inventory" / name
        edited, count = re.subn(pattern, lambda _: text, path.read_text(), count=1)
        assert count, f"{path} lacks {pattern}"
        path.write_text(edited)

    def add_settings(self, **keys):
        self.edit("cluster.yaml", r"\Z", "".join(f"{key}: {json.dumps(value)}\n" for key, value in keys.items()))

    def use_hosts_of(self, cluster):
        settings = Path(cluster.inventory, "cluster.yaml").read_text()
        self.edit("cluster.yaml", r"ssh: .*\nhosts:\n.*\n", settings[settings.index("ssh:"):])

    def run(self, *words, check=0, **variables):
        done = subprocess.run([*self.prefix, CLUSTERCTL, *words], cwd=self.path, stdin=subprocess.DEVNULL,
                              env={**self.environment, **variables}, capture_output=True, text=True, timeout=900)
        assert done.returncode == check, f"{words}: exit {done.returncode}, not {check}\n{done.stdout}\n{done.stderr}"
        return done
