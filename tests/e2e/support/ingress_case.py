"""A cluster with an ingress."""

import json
import os
import subprocess
from datetime import datetime, timezone
from pathlib import Path

from harness import SharedCluster, wait_for
from ingress_harness import ECHO, Authority

SHOP = "shop.example.test"


class IngressCase(SharedCluster):
    def setUp(self):
        self.cluster_file = Path(self.c.inventory, "cluster.yaml").read_text()
        self.addresses = [self.c.bed.addr(host + 1) for host in range(self.HOSTS)]
        os.remove(f"{self.c.inventory}/templates/app.conf.mustache")

    def ingress(self, hosts="all", **keys):
        self.c.write("cluster.yaml", f"{self.cluster_file}ingress: {json.dumps({'hosts': hosts, **keys})}\n")

    def authority(self, proxies=None, **options):
        authority = self.enterContext(Authority(self.c.directory, proxies or self.addresses))
        authority.start(**options)
        return authority

    def service(self, name, route, count=1, **keys):
        if not os.path.exists(f"{self.c.inventory}/services/{name}.yaml"):
            self.c.release(name, "1", {"bin/echo": ECHO})
        self.c.manifest(name, json.dumps({
            "service": name, "place": {"group": "all", "count": count}, "run": ["bin/echo"], "user": "nobody",
            "ports": {"http": "auto"}, "health": {"ready": {"http": "http:/"}, "start_timeout": "2m"},
            "upgrade": {"order": "start-first", "drain": "1m"}, "route": route, **keys}))

    def curl(self, root, address, name=SHOP, path="/"):
        """The answer over verified HTTPS, or None."""
        done = subprocess.run(["curl", "-fs", "--noproxy", "*", "--max-time", "60", "--cacert", root, "--resolve",
                               f"{name}:443:{address}", f"https://{name}{path}"],
                              capture_output=True, text=True)
        return json.loads(done.stdout) if done.returncode == 0 else None

    def all_serve(self, root, name=SHOP):
        return all(self.curl(root, address, name) for address in self.addresses)

    def problems(self, kind):
        return [one for one in self.c.json("status")["problems"] if one["kind"] == kind]

    def expiry(self):
        return self.c.json("status", "web")["routes"][0]["certificate_expires"]

    def await_expiry(self):
        expires = datetime.fromisoformat(self.expiry())
        wait_for(lambda: datetime.now(timezone.utc) > expires, what="the certificate's expiry")

    def workers(self, host=1):
        return set(self.c.bed.exec(host, "pgrep", "-u", "haproxy", "-x", "haproxy").stdout.split())
