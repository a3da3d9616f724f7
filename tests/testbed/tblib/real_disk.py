"""A host's disk as an ext4 image, which loses its unsynced data when the power is cut."""

import fcntl
import os
import struct

from . import net

EXT4_IOC_SHUTDOWN = 0x8004587D
WITHOUT_FLUSH = struct.pack("I", 2)


def create(root, size):
    net.run(["mkfs.ext4", "-q", "-m", "0", "-T", "default", _image(root), size])
    _mount(root)


def sync(root):
    net.run(["sync", "--file-system", root])


def cut_power(root):
    """Call it when the host's processes are gone. Afterwards, `root` has what a boot would find."""
    directory = os.open(root, os.O_RDONLY)
    try:
        fcntl.ioctl(directory, EXT4_IOC_SHUTDOWN, WITHOUT_FLUSH)
    finally:
        os.close(directory)
    # A copy, because another mount namespace may still hold the dead file system and its loop device.
    copy = root.with_suffix(".new")
    net.run(["cp", "--sparse=always", _image(root), copy])
    net.run(["umount", "--lazy", root])
    copy.replace(_image(root))
    _mount(root)


def _image(root):
    return root.with_suffix(".img")


def _mount(root):
    """With these options, ext4 does not make up for a missing fsync."""
    net.run(["mount", "-o", "loop,noauto_da_alloc,commit=600", _image(root), root])
