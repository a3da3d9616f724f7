"""The dashboard: its unit tests, and an operator's session in headless Chromium. The scripts are in web/test."""

import json
import os
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

from harness import TOP, SharedCluster
from serve_harness import Master
from tblib.net import private_network

sys.path.insert(0, os.path.join(TOP, "bench"))

from serve import page  # noqa: E402

WEB_RUN = os.path.join(TOP, "web", "run")
MARKUP = '<img id="injected" src="x" onerror="alert(1)"><b>bold</b>'

PROGRAM = """#!/usr/bin/python3
import os, signal, socket, sys
print("version {version}")
print('{markup}')
signal.signal(signal.SIGUSR1, lambda *_: sys.exit("fatal: out of stock"))
notify = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
notify.sendto(b'STATUS={markup}\\nREADY=1', os.environ["NOTIFY_SOCKET"].replace("@", "\\0", 1))
signal.pause()
"""

MANIFEST = """
service: {service}
place: {{hosts: {hosts}}}
{keys}
run: [bin/program]
health: {{ready: {{notify: true}}, start_timeout: 2m}}
restart: {{policy: never}}
upgrade: {{drain: 0s, observe: 0s}}
"""

needs_node = unittest.skipUnless(shutil.which("node") and shutil.which("npm"), "the dashboard needs Node.js and npm")


def run_script(name, settings=None):
    return subprocess.run([WEB_RUN, "node", f"test/{name}"], input=json.dumps(settings),
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


@needs_node
class DashboardUnitTest(unittest.TestCase):
    def test_log_buffer_graph_and_formats(self):
        done = run_script("unit.js")
        self.assertEqual(done.returncode, 0, done.stdout)


@needs_node
class DashboardTest(SharedCluster):
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        # Chromium fails requests with ERR_NETWORK_CHANGED when another test adds or removes its network link.
        subprocess.run([WEB_RUN, "node", "--version"], check=True)  # installs the packages, which needs the network
        cls.enterClassContext(private_network())
        super().setUpClass()

    def deploy(self, service, versions, hosts, keys):
        self.c.manifest(service, MANIFEST.format(service=service, hosts=hosts, keys=keys))
        for version in versions:
            self.c.release(service, version, {"bin/program": PROGRAM.format(version=version, markup=MARKUP)})
            self.c.run("deploy", service, version)

    def test_operator_sees_a_crash_restarts_and_rolls_back(self):
        inventory = Path(self.c.inventory, "cluster.yaml").read_text()
        self.c.write("cluster.yaml", inventory.replace("host1: {", f"host1: {{labels: {{note: '{MARKUP}'}}, "))
        self.c.append("cluster.yaml", "serve: {down_after: 1m}\n")  # a busy machine must not look like a host failure
        self.deploy("stock", ["1.0.0"], ["host1"], "ports: {main: {socket: true}}")
        self.deploy("shop", ["1.0.0", "1.1.0"], ["host1", "host2"], "connect: {store: stock}")
        master = self.enterContext(Master(self.c))

        [assets] = page.asset_size(master.url)
        self.assertIn("app.js", assets.notes[0])
        self.assertTrue(assets.met, assets)

        done = run_script("session.js", {
            "url": master.url,
            "loginLink": master.login_link(),
            "readToken": master.token("read"),
            "masterPid": master.process.pid,
            "markup": MARKUP,
            "crash": {"command": self.c.command("signal", "USR1", "shop/0"), "environment": self.c.environment()},
        })
        self.assertEqual(done.returncode, 0, f"{done.stdout}\n--- master\n{master.log()}")

        self.assertEqual([(one["version"], one["state"]) for one in self.c.instances("shop").values()],
                         [("1.0.0", "ready")] * 2)
        for service, actions in ("shop", ["restart", "rollback"]), ("stock", ["stop", "start"]):
            self.assertEqual([entry["action"] for entry in self.c.json("history", service)["entries"]
                              if entry["who"].startswith("token:")], actions)


if __name__ == "__main__":
    unittest.main()
