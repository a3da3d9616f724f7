"""Debian's Docker on a test host. Its packages are only unpacked, so the machine itself never gets a daemon."""

import fcntl
import os
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from harness import BUILD_DIR, wait_for
from images import Image, saved_together

# For the Cluster. Docker's overlay2 needs a real disk.
CLUSTER_OPTIONS = {"containers": True, "fast": False}


def programs() -> Path:
    """A directory with docker, dockerd and their helpers, which is filled once."""
    target = Path(BUILD_DIR, "docker").resolve()
    with open(target.with_suffix(".lock"), "w") as lock, tempfile.TemporaryDirectory(dir=target.parent) as scratch:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if target.exists():
            return target

        def unpack(package: str) -> None:
            subprocess.run(["apt-get", "download", "-qq", package], cwd=scratch, check=True)
            subprocess.run(["dpkg-deb", "--extract", *Path(scratch).glob(f"{package}_*.deb"), scratch], check=True)

        gathered = Path(scratch, "usr/bin")
        for package in "docker.io", "containerd", "tini":
            unpack(package)
        if not (gathered / "docker").exists():  # since Debian 13
            unpack("docker-cli")
        for program in Path(scratch, "usr/sbin").iterdir():
            program.rename(gathered / program.name)
        (gathered / "tini-static").replace(gathered / "docker-init")
        return gathered.rename(target)


class Docker:
    """A daemon that ends with its test host. Every shell there finds `docker`, and Compose finds the usual socket."""

    def __init__(self, bed: Any, host: int = 1) -> None:
        self.bed, self.host = bed, host
        self.root: Path = bed.live_root(host)
        shutil.copytree(programs(), self.root / "opt/docker")
        bed.exec(host, "mount --bind /opt/docker /usr/local/bin")
        self.start()

    def start(self) -> None:
        # It joins the host's control group, whose CPU time the benchmarks measure.
        self.bed.exec(self.host, "echo 0 >/sys/fs/cgroup/cgroup.procs && PATH=/usr/local/bin:/usr/sbin:/usr/bin "
                                 "setsid --fork dockerd </dev/null >>/var/log/docker.log 2>&1")
        try:
            wait_for(lambda: self.bed.exec(self.host, "/opt/docker/docker version", check=False).returncode == 0,
                     seconds=120, what="dockerd")
        except AssertionError as error:
            error.add_note((self.root / "var/log/docker.log").read_text())
            raise

    def restart(self) -> None:
        pid = (self.root / "run/docker.pid").read_text()
        self.bed.exec(self.host, "kill", pid)
        wait_for(lambda: not (self.root / "proc" / pid).exists(), what="the end of dockerd")
        self.start()

    def __call__(self, *words: str) -> str:
        """Runs `docker` on the host, and returns its output."""
        return str(self.bed.exec(self.host, "/opt/docker/docker", *words, timeout=300).stdout.strip())

    def load(self, tag: str, image: Image) -> None:
        (self.root / "tmp/image.tar").write_bytes(saved_together((tag, image)))
        self("load", "--input", "/tmp/image.tar")

    def environment(self) -> dict[str, str]:
        """With these variables, `docker` on this machine uses the host's daemon."""
        return {"DOCKER_HOST": f"unix://{self.root}/run/docker.sock", "PATH": f"{programs()}:{os.environ['PATH']}"}
