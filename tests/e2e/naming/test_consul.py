"""Real Traefik and Prometheus discover services through a master's Consul API.

They run with `./dev test --full` if they are on the PATH. Debian's Prometheus lacks Consul discovery; conda-forge has
both programs. The unit tests of src/serve cover the API itself.
"""

import http.client
import json
import os
import shutil
import subprocess
import unittest
from contextlib import closing

from harness import SharedCluster, wait_for
from reserved_port import reserved_port
from serve_harness import Master

TAGS = 'tags: [traefik.enable=true, "traefik.http.routers.web.rule=PathPrefix(`/`)"]\n'


def prometheus_knows_consul():
    if not shutil.which("prometheus"):
        return False
    with open(shutil.which("prometheus"), "rb") as file:
        return b"__meta_consul_" in file.read()


def fetch(port, path="/"):
    """The JSON of a 200 answer, or None."""
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            return json.loads(response.read()) if response.status == 200 else None
        except ConnectionError:
            return None


class ConsulClients(SharedCluster):
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.c.web(more=TAGS)
        cls.c.edit("web", "drain: 1s", "drain: 5s")
        for version in ("1.0.0", "2.0.0"):
            cls.c.release("web", version)
        cls.c.run("deploy", "web", "1.0.0")
        cls.master = Master(cls.c)
        cls.addClassCleanup(cls.master.close)

    def start(self, *command):
        process = subprocess.Popen(command, env=self.c.environment(), cwd=self.c.directory)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

    @unittest.skipUnless(shutil.which("traefik"), "traefik is not on the PATH")
    def test_traefik_routes_through_a_rolling_upgrade(self):
        port = reserved_port()
        provider = "--providers.consulCatalog"
        self.start("traefik", "--global.checkNewVersion=false", "--global.sendAnonymousUsage=false",
                   f"--entryPoints.web.address=127.0.0.1:{port}", f"{provider}.watch=true",
                   f"{provider}.exposedByDefault=false", f"{provider}.endpoint.address=127.0.0.1:{self.master.port}",
                   f"{provider}.endpoint.token={self.master.token('read')}")
        wait_for(lambda: fetch(port), what="a route in Traefik")
        answers = []
        with self.c.start("deploy", "web", "2.0.0") as deploy:
            wait_for(lambda: answers.append(fetch(port)) or deploy.poll() is not None, 180, "the end of the deploy")
            self.assertEqual(deploy.returncode, 0, deploy.stderr.read())
        self.assertNotIn(None, answers)
        self.assertEqual((answers[0]["version"], answers[-1]["version"]), ("1.0.0", "2.0.0"))

    def test_prometheus_follows_the_endpoints(self):
        if not prometheus_knows_consul():
            self.skipTest("no Prometheus with Consul discovery is on the PATH")
        port = reserved_port()
        discovery = {"server": f"127.0.0.1:{self.master.port}", "token": self.master.token("read"),
                     "refresh_interval": "1s"}
        with open(os.path.join(self.c.directory, "prometheus.yml"), "w") as file:
            json.dump({"scrape_configs": [{"job_name": "services", "consul_sd_configs": [discovery]}]}, file)
        self.start("prometheus", f"--web.listen-address=127.0.0.1:{port}", "--log.level=warn")

        def await_targets():
            expected = {f"{one['address']}:{one['ports']['main']}" for one in self.c.endpoints("web")}

            def targets():
                answer = fetch(port, "/api/v1/targets") or {"data": {"activeTargets": []}}
                return {target["labels"]["instance"] for target in answer["data"]["activeTargets"]}

            wait_for(lambda: targets() == expected, what=f"the targets {expected}")
            return expected

        before = await_targets()
        self.c.run("stop", "web/0", "--yes")
        self.assertNotEqual(await_targets(), before)
        self.c.run("start", "web/0")


if __name__ == "__main__":
    unittest.main()
