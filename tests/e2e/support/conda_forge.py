"""Installs programs of which Debian lacks the needed version."""

import fcntl
import shutil
import subprocess


def install_from_conda_forge(prefix, *arguments):
    """Tests take turns, because micromamba fails while another run rewrites its cache."""
    with open(shutil.which("micromamba"), "rb") as program:
        fcntl.flock(program, fcntl.LOCK_EX)
        subprocess.run([program.name, "create", "-qy", "-p", prefix, "-c", "conda-forge", *arguments], check=True)
