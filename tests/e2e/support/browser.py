"""Runs the scripts of web/test against a master."""

import json
import os
import shutil
import struct
import subprocess
import unittest
from pathlib import Path

from harness import TOP, SharedCluster
from tblib.net import private_network

WEB_RUN = os.path.join(TOP, "web", "run")

needs_node = unittest.skipUnless(shutil.which("node") and shutil.which("npm"), "the dashboard needs Node.js and npm")


def run_script(name, settings=None):
    return subprocess.run([WEB_RUN, "node", f"test/{name}"], input=json.dumps(settings),
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def store_points(cluster, host, series, steps):
    """Writes five-minute means, with 1 GiB of memory, as shim/records/series_store.cc does."""
    path = Path(cluster.live_path(host, "shim/series", series))
    path.parent.mkdir(exist_ok=True)
    with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o644), "wb") as ring:
        for step in steps:
            point = struct.pack("=I5f", step, 0.5, 2 ** 30, 2 ** 30, 0, 0)
            ring.seek(step % (7 * 288 + 1) * 28)
            ring.write(point + struct.pack("=I", crc32c(point)))


class BrowserTest(SharedCluster):
    @classmethod
    def setUpClass(cls):
        # Chromium fails requests with ERR_NETWORK_CHANGED when another test adds or removes its network link.
        subprocess.run([WEB_RUN, "node", "--version"], check=True)  # installs the packages, which needs the network
        cls.enterClassContext(private_network())
        super().setUpClass()
