"""An installed master logs in to etcd. tests/unit/ops/etcd/etcd_client_test.cc covers the bundle's part in that."""

import json
import os
import pathlib
import shutil
import unittest

from etcd_server import PASSWORD, Etcd
from harness import Cluster, namespaces_permitted
from reserved_port import reserved_port


@unittest.skipUnless(namespaces_permitted() and shutil.which("etcd"), "needs root, namespaces and etcd")
class InstalledMasterOnEtcd(unittest.TestCase):
    def test_the_master_leads_with_the_password_of_the_inventory(self):
        c = self.enterContext(Cluster(1))
        operator = c.bed.addr(1).rpartition(".")[0] + ".1"  # this machine, on the test hosts' network
        etcd = Etcd(c.directory, operator, reserved_port(), reserved_port())
        self.addCleanup(etcd.close)
        etcd.require_login()
        c.write("password", PASSWORD + "\n")
        registry = {"engine": "etcd", "endpoints": [etcd.url], "user": "deploy", "password": {"file": "password"},
                    "tls": {"ca": etcd.certificate, "cert": etcd.certificate, "key": etcd.key}}
        lines = pathlib.Path(c.inventory, "cluster.yaml").read_text().splitlines(True)
        c.write("cluster.yaml", "".join(line for line in lines if not line.startswith("registry:"))
                + f"registry: {json.dumps(registry)}\n")
        self.assertEqual(c.json("serve", "--install")["leader"], "host1")
        self.assertEqual(os.stat(c.live_path(1, "master/etcd-password")).st_mode & 0o777, 0o600)


if __name__ == "__main__":
    unittest.main()
