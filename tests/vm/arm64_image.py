"""Builds a Debian system for arm64. Its packages are only unpacked, because their scripts would need emulation."""

import shutil
import subprocess
import sys
import uuid
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "packaging"))
import debian_archive  # noqa: E402
from commands import output_of  # noqa: E402

PACKAGES = ("?essential", "usr-is-merged", "systemd-sysv", "openssh-server", "procps", "mawk", "busybox-static",
            "linux-image-cloud-arm64")
# The drivers of the disk and the network card, and their dependencies. Some may be built into the kernel.
MODULES = ("virtio*", "*failover", "ext4", "jbd2", "mbcache", "crc16", "crc32c_generic")

INIT = """\
#!/busybox sh
set -e
/busybox mkdir -p /dev /disk
/busybox mount -t devtmpfs dev /dev
/busybox depmod
/busybox modprobe -a {bus} virtio_blk virtio_net crc32c_generic ext4
/busybox ip address add 10.0.2.15/24 dev eth0
/busybox ip link set eth0 up
/busybox mount -t ext4 /dev/vda /disk
exec /busybox switch_root /disk /sbin/init
"""


def unpack(packages, root):
    for name in "bin", "sbin", "lib":
        (root / "usr" / name).mkdir(parents=True)
        (root / name).symlink_to(f"usr/{name}")
    for package in packages:
        archive = subprocess.check_output(["dpkg-deb", "--fsys-tarfile", package])
        subprocess.run(["tar", "-xC", root, "--keep-directory-symlink", "--exclude=./usr/share/locale"],
                       input=archive, check=True)


def configure(root):
    """Does the part of the packages' scripts that systemd and sshd need."""
    defaults = root / "usr/share/base-passwd"
    for name, text in {
        "passwd": (defaults / "passwd.master").read_text() + "sshd:*:100:65534::/run/sshd:/usr/sbin/nologin\n",
        "group": (defaults / "group.master").read_text(),
        "hosts": "127.0.0.1 localhost\n",
        "machine-id": uuid.uuid4().hex + "\n",
        "ssh/sshd_config": "HostKey /etc/ssh/host_key\nPasswordAuthentication no\n",
    }.items():
        (root / "etc" / name).write_text(text)
    (root / "usr/bin/awk").symlink_to("mawk")
    units = root / "etc/systemd/system"
    (units / "multi-user.target.wants").mkdir(parents=True)
    (units / "multi-user.target.wants/ssh.service").symlink_to("/lib/systemd/system/ssh.service")
    for unit in "systemd-udevd.service", "systemd-udev-trigger.service", "getty.target":  # for a shorter boot
        (units / unit).symlink_to("/dev/null")
    (root / "root/.ssh").mkdir(mode=0o700)
    for key in "etc/ssh/host_key", "root/.ssh/id_ed25519":
        output_of("ssh-keygen", "-t", "ed25519", "-N", "", "-f", root / key)
    shutil.copy(root / "root/.ssh/id_ed25519.pub", root / "root/.ssh/authorized_keys")


def write_initrd(root, tree, path, bus):
    installed, = root.glob("lib/modules/*")
    modules = tree / installed.relative_to(root)
    modules.mkdir(parents=True)
    for pattern in "modules.builtin", *(f"{name}.ko" for name in MODULES):
        for file in installed.rglob(pattern):
            shutil.copy(file, modules)
    shutil.copy(root / "bin/busybox", tree)
    (tree / "init").write_text(INIT.format(bus=bus))
    (tree / "init").chmod(0o755)
    output_of("sh", "-c", 'find . | cpio -o -H newc -O "$0"', path, cwd=tree)


def build(image, architecture="arm64", packages=PACKAGES, bus="virtio_mmio"):
    """Creates root/, initrd and vmlinuz in the directory `image`, unless an earlier call finished that."""
    if (image / "vmlinuz").exists():
        return
    shutil.rmtree(image, ignore_errors=True)
    root = image / "root"
    unpack(debian_archive.download(architecture, packages, image / "apt", dependencies=True), root)
    configure(root)
    write_initrd(root, image / "initramfs", image / "initrd", bus)
    for unused in image / "apt", image / "initramfs", root / "usr/lib/modules":
        shutil.rmtree(unused)
    next(root.glob("boot/vmlinuz-*")).rename(image / "vmlinuz")
