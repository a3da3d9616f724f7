"""Runs the scripts of web/test against a master."""

import json
import os
import shutil
import subprocess
import unittest

from harness import TOP, SharedCluster
from tblib.net import private_network

WEB_RUN = os.path.join(TOP, "web", "run")

needs_node = unittest.skipUnless(shutil.which("node") and shutil.which("npm"), "the dashboard needs Node.js and npm")


def run_script(name, settings=None):
    return subprocess.run([WEB_RUN, "node", f"test/{name}"], input=json.dumps(settings),
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


class BrowserTest(SharedCluster):
    @classmethod
    def setUpClass(cls):
        # Chromium fails requests with ERR_NETWORK_CHANGED when another test adds or removes its network link.
        subprocess.run([WEB_RUN, "node", "--version"], check=True)  # installs the packages, which needs the network
        cls.enterClassContext(private_network())
        super().setUpClass()
