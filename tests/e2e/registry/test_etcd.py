"""A cluster whose registry is in a real etcd, with TLS, client certificates and a login."""

import json
import os
import shutil
import unittest

from etcd_server import PASSWORD, Etcd
from harness import Cluster, namespaces_permitted, wait_for
from serve_harness import Master


class EtcdCluster(Cluster):
    def environment(self):
        return {**super().environment(), "CLUSTERCTL_ETCD_PASSWORD": PASSWORD}


@unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
@unittest.skipUnless(shutil.which("etcd") and shutil.which("openssl"), "etcd or openssl is not installed")
class EtcdEngine(unittest.TestCase):
    def setUp(self):
        self.c = EtcdCluster(1)
        self.addCleanup(self.c.close)
        self.etcd = Etcd(self.c.directory)
        self.addCleanup(self.etcd.close)
        self.etcd.require_login()
        with open(os.path.join(self.c.inventory, "cluster.yaml")) as file:
            self.base = "".join(line for line in file if not line.startswith("registry:"))
        self.c.write("password", PASSWORD + "\n")
        self.c.web("web", place="{hosts: [host1]}")
        self.c.release("web", "1.0.0")

    def configure(self, engine, **changes):
        tls = {"ca": self.etcd.certificate, "cert": self.etcd.certificate, "key": self.etcd.key}
        settings = {"engine": engine, "endpoints": [self.etcd.url], "tls": tls, "user": "deploy",
                    "password": {"file": "password"}, **changes}
        self.c.write("cluster.yaml", f"{self.base}registry: {json.dumps(settings)}\n")

    def revision(self):
        return self.c.json("registry", "show", "endpoints/web")["revision"]

    def test_a_new_cluster_runs_on_etcd(self):
        c = self.c
        self.configure("etcd")
        self.assertFalse(c.json("registry", "status")["founded"])
        self.assertEqual(c.run("sync").stderr, "")
        c.run("deploy", "web", "1.0.0")
        self.assertEqual(len(c.endpoints("web")), 1)
        status = c.json("registry", "status")
        self.assertEqual((status["state"], status["incarnation"]), ("active", 1))
        self.assertEqual([(one["state"], one["leader"]) for one in status["endpoints"]], [("ok", True)])
        self.assertIn("desired/web", c.json("registry", "show")["keys"])
        self.assertEqual(c.run("sync").stdout, "")
        self.assertEqual(c.json("doctor", check=None)["registry"]["engine"], "etcd")
        self.assertIn("etcdctl member", c.run("registry", "members", "add", "host1", check=64).stderr)
        self.configure("builtin")
        self.assertIn("is in etcd", c.run("deploy", "web", "1.0.0", check=65).stderr)
        self.configure("etcd")

        with Master(c) as master:
            master.await_leader()
            wait_for(lambda: "mvcc_watcher_total 1" in self.etcd.request("metrics"), what="the master's watch")
            self.assertIn("web", json.dumps(master.get("services")))

        self.assertEqual(c.json("registry", "recover", "-y")["incarnation"], 2)
        c.run("sync")
        self.assertEqual(c.json("resolve", "web")["revision"], self.revision())

        self.configure("etcd", prefix="/clusterctl/demo/typo/")
        self.assertIn("hosts remember", c.run("registry", "show", check=2).stderr)
        self.configure("etcd", prefix="/other/")
        self.assertIn("permission denied", c.run("registry", "show", check=77).stderr)
        self.configure("etcd")
        c.write("password", "wrong\n")
        self.assertIn("registry.password", c.run("registry", "show", check=77).stderr)

        self.etcd.close()
        self.assertFalse(c.json("registry", "status", check=8)["quorum"])
        self.assertIn("etcd", [one["check"] for one in c.json("doctor", check=2)["findings"]])
        c.run("stop", "web", "-y", check=8)

    def test_a_restored_backup_is_refused_until_the_registry_is_recovered(self):
        c, etcd = self.c, self.etcd
        self.configure("etcd")
        c.run("deploy", "web", "1.0.0")
        backup = etcd.data + ".backup"
        etcd.restart_after(lambda: shutil.copytree(etcd.data, backup))
        c.release("web", "1.1.0")
        c.run("deploy", "web", "1.1.0")
        etcd.restart_after(lambda: (shutil.rmtree(etcd.data), os.rename(backup, etcd.data)))

        c.release("web", "2.0.0")
        self.assertIn("registry recover", c.run("deploy", "web", "2.0.0", check=77).stderr)
        c.run("registry", "recover", "-y")
        c.run("sync")
        c.run("deploy", "web", "2.0.0")
        self.assertEqual(c.json("resolve", "web")["revision"], self.revision())
        self.assertEqual([one["version"] for one in c.endpoints("web")], ["2.0.0"])

    def test_a_running_cluster_moves_to_etcd_and_back(self):
        c = self.c
        self.configure("builtin")
        c.run("deploy", "web", "1.0.0")
        self.configure("etcd")
        self.assertIn("registry migrate --to etcd", c.run("deploy", "web", "1.0.0", check=65).stderr)
        for source, target in (("builtin", "etcd"), ("etcd", "builtin")):
            self.configure(source)
            pid = c.instances("web")["web/0"]["pid"]
            c.run("registry", "migrate", "--to", target, "--dry-run")
            before = self.revision()
            self.assertTrue(c.json("registry", "migrate", "--to", target, "-y")["changed"])
            self.assertIn("is sealed", c.run("restart", "web", "-y", check=65).stderr)
            self.configure(target)
            c.run("sync")
            self.assertGreater(self.revision(), before)
            self.assertEqual(c.json("resolve", "web")["revision"], self.revision())
            self.assertEqual(c.instances("web")["web/0"]["pid"], pid)
            c.run("restart", "web", "-y")
            c.run("registry", "status")


if __name__ == "__main__":
    unittest.main()
