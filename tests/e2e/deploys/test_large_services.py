"""Services with many instances: patches of their endpoints, and compressed registers."""

import hashlib
import json
import unittest

from harness import SharedCluster, wait_for
from serve_harness import Master
from shim_harness import ShimTest


class Patches(ShimTest):
    def setUp(self):
        super().setUp()
        self.install()
        self.client = self.connect()
        self.client.ask("names-push", services=[{"service": "svc", "revision": 1, "endpoints": [{"a": 1}]}])

    def patch(self, service, revision, patches, result):
        checksum = hashlib.sha256(result.encode()).hexdigest()[:16]
        request = {"service": service, "revision": revision, "checksum": checksum, "patches": patches}
        return self.client.ask("names-patch", services=[request]).get("mismatched", [])

    def stored(self):
        with open(f"{self.root}/registry/services/svc.json") as file:
            stored = json.load(file)
        return stored["revision"], stored["endpoints"]

    def test_patches_apply_in_order_and_only_once(self):
        for _ in range(2):
            self.assertEqual(self.patch("svc", 3, ["6 1 2\n", '8 0 ,{"b":3}\n'], '[{"a":2},{"b":3}]'), [])
            self.assertEqual(self.stored(), (3, [{"a": 2}, {"b": 3}]))

    def test_a_patch_for_another_list_changes_nothing(self):
        self.assertEqual(self.patch("svc", 2, ["6 1 2\n"], '[{"b":2}]'), ["svc"])
        self.assertEqual(self.patch("other", 2, ["6 1 2\n"], '[{"a":2}]'), ["other"])
        self.assertEqual(self.stored(), (1, [{"a": 1}]))


class Deploys(SharedCluster):
    HOSTS = 2

    def on_host2(self):
        with open(self.c.live_path(2, "registry/services/many.json")) as file:
            return json.load(file)["endpoints"]

    def test_endpoints_above_256_kib_reach_a_host_through_commands_and_the_master(self):
        c = self.c
        ports = ", ".join(f"{'p' * 30}{i:02}: auto" for i in range(64))
        c.manifest("many", f"service: many\nplace: {{hosts: [host1], per_host: 110}}\nrun: [bin/run]\n"
                           f"ports: {{{ports}}}\nupgrade: {{batch: 110}}\n"
                           "restart: {policy: never}\nhealth: {ready: off}\n")
        c.release("many", "1", {"bin/run": "#!/bin/sh\nexec sleep 100000\n"})
        c.run("deploy", "many", "1", timeout=600)
        self.assertEqual(c.json("registry", "show", "endpoints/many")["value"]["format"], 2)
        self.assertEqual(len(self.on_host2()), 110)

        c.run("stop", "many/7", "-y")
        self.assertEqual(len(self.on_host2()), 109)
        self.assertEqual(self.on_host2(), c.json("resolve", "many", "--consistent")["endpoints"])

        with Master(c) as master:
            master.await_leader()
            c.bed.exec(1, "kill", "-9", str(c.instances("many")["many/0"]["pid"]))
            wait_for(lambda: [one["state"] for one in self.on_host2()].count("ready") == 108,
                     what="the crash on the other host")


if __name__ == "__main__":
    unittest.main()
