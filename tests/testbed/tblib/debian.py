"""The disk of a host that runs Debian 13's own programs, with systemd as process 1.

The system is built once from this machine's mirror, and cached. The host's only apt source is a directory on its disk.
"""

import fcntl
import hashlib
import os
import shutil
import subprocess
from pathlib import Path

from . import disk, net, proc

SUITE = "trixie"
INSTALLED = ("systemd systemd-sysv dbus libpam-systemd openssh-server sudo iproute2 procps ca-certificates curl "
             "needrestart")
# With what they depend on and recommend. libssl3t64 is installed too, and stands for an update.
AVAILABLE = "haproxy runc nftables catatonit restic sudo-rs libssl3t64"
# They would act on the machine's kernel or console, or start apt at a random time.
MASKED = """systemd-binfmt.service systemd-modules-load.service systemd-pstore.service systemd-random-seed.service
    console-getty.service getty.target fstrim.timer proc-sys-fs-binfmt_misc.automount sys-kernel-config.mount
    sys-kernel-debug.mount sys-kernel-tracing.mount sys-fs-fuse-connections.mount dev-hugepages.mount
    apt-daily.timer apt-daily-upgrade.timer"""
REPOSITORY = "srv/packages"


def _download_packages(root):
    repository, settings = root / REPOSITORY, root / "tmp/apt.conf"
    (repository / "partial").mkdir(parents=True)
    settings.write_text(f'Dir "{root}";\nDir::Cache::archives "{repository}";\nAPT::Sandbox::User root;\n')
    net.run(["env", f"APT_CONFIG={settings}", "apt-get", "install", "-y", "--download-only", "--reinstall",
             *AVAILABLE.split()])
    for package in repository.glob("*%*.deb"):  # apt would decode the name
        package.rename(package.with_name(package.name.replace("%", "")))
    index = subprocess.run(["dpkg-scanpackages", "."], cwd=repository, check=True, capture_output=True).stdout
    (repository / "Packages").write_bytes(index)
    (root / "etc/apt/sources.list").write_text(f"deb [trusted=yes] file:/{REPOSITORY} ./\n")
    shutil.rmtree(root / "var/lib/apt/lists")


def system():
    """Returns the directory with the pristine system."""
    digest = hashlib.sha256(f"{INSTALLED} {AVAILABLE}".encode()).hexdigest()[:12]
    root = proc.build_tbinit().with_name(f"{SUITE}-{digest}")
    with root.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not root.exists():
            partial = root.with_suffix(".partial")
            net.run(["rm", "-rf", "--one-file-system", partial])
            net.run(["unshare", "--mount", "mmdebstrap", "--variant=apt", "--skip=cleanup/apt/lists",
                     f"--include={INSTALLED}", SUITE, partial], "")
            _download_packages(partial)
            partial.rename(root)
    return root


def fill(root, template, subnet, index, sshd_lines):
    """Does what a provider's first boot does. `template` is that of the other hosts. Returns the public host key."""
    net.run(["cp", "-a", f"{system()}/.", root])
    net.run(["cp", "-a", template / "home", template / "root", root])
    etc = Path(root, "etc")
    for user in disk.USERS[1:]:
        net.run(["chroot", root, "useradd", "--uid", user["uid"], "--shell=/bin/bash", "--password=*", user["user"]])
    for unit in MASKED.split():
        (etc / "systemd/system" / unit).symlink_to(os.devnull)
    for key in etc.glob("ssh/ssh_host_*"):
        key.unlink()
    (etc / "network").mkdir(exist_ok=True)
    for name, text in {"hosts": (template / "etc/hosts").read_text(), "resolv.conf": "", "testbed.systemd": "",
                       "sudoers.d/deploy": "deploy ALL=(ALL) NOPASSWD: ALL\n",
                       "ssh/sshd_config.d/testbed.conf": "".join(f"{line}\n" for line in sshd_lines)}.items():
        (etc / name).write_text(text)
    return disk.write_identity(root, subnet, index)
