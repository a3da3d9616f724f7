"""A CI job that has a token, and neither an inventory nor an SSH key."""

import contextlib
import subprocess
import tempfile
from pathlib import Path

from harness import CLUSTERCTL, Program
from serve_harness import TIMEOUT


class Runner:
    """A CI job: an empty directory, the binary and two variables."""

    def __init__(self, parent, server, token):
        self.home = Path(tempfile.mkdtemp(dir=parent))
        self.variables = {"HOME": str(self.home), "CLUSTERCTL_SERVER": server, "CLUSTERCTL_TOKEN": token}

    def build(self, version, mode="good"):
        server = self.home / "build/bin/server"
        server.parent.mkdir(parents=True, exist_ok=True)
        server.write_text(Program(mode).script(version))
        server.chmod(0o755)

    def run(self, *args, check=0, **variables):
        done = subprocess.run([CLUSTERCTL, *args], cwd=self.home, env={**self.variables, **variables}, text=True,
                              capture_output=True, stdin=subprocess.DEVNULL, timeout=2 * TIMEOUT)
        if check is not None and done.returncode != check:
            raise AssertionError(f"{args}: exit {done.returncode}, not {check}\n{done.stdout}\n{done.stderr}")
        return done

    @contextlib.contextmanager
    def start(self, *args, **variables):
        """Yields the process, and a function that returns all of its output so far."""
        with tempfile.NamedTemporaryFile("a", dir=self.home) as log, subprocess.Popen(
                [CLUSTERCTL, *args], cwd=self.home, env={**self.variables, **variables}, stdout=log, stderr=log,
                stdin=subprocess.DEVNULL) as process:
            try:
                yield process, Path(log.name).read_text
            finally:
                process.kill()
