"""Commands on a service with a broken replica, on real hosts. tests/unit/ops/serving/serving_test.cc has the rest."""

import json
import os
import shutil
import unittest

import sudoku_front
from harness import TOP, Cluster, SharedCluster, namespaces_permitted, wait_for
from serve_harness import Master
from sudoku_front import Load, url_of

SOLVER, WEB = "sudoku-solver", "web-server"

# Only the member that has the lock listens on its second port, as ZooKeeper's leader does.
MEMBER = """#!/usr/bin/python3 -S
import fcntl, os, socket, _thread
def serve(name):
    server = socket.create_server(("", int(os.environ[name])))
    while True: server.accept()[0].close()
_thread.start_new_thread(serve, ("PORT_CLIENT",))
election = open("/flags/election", "w")
fcntl.flock(election, fcntl.LOCK_EX)
serve("PORT_QUORUM")
"""
# It is ready while its data directory has no file `sick`. SIGHUP makes that file.
PATIENT = "#!/bin/sh\ntrap 'touch sick' HUP\ntrap exit TERM\nwhile :; do sleep 100000 & wait; done\n"


class Serving(SharedCluster):
    HOSTS = 2

    def patient(self, service, ready=""):
        self.c.manifest(service, f"""
            service: {service}
            place: {{hosts: [host1, host2]}}
            run: [bin/run]
            health: {{ready: {{exec: [/usr/bin/test, "!", -e, sick]{ready}}}, start_timeout: 5s}}
            upgrade: {{observe: 0s}}
            """)
        self.c.release(service, "1", {"bin/run": PATIENT})
        self.c.run("deploy", service, "1")

    def test_a_port_on_which_only_the_leader_listens_fails_no_upgrade(self):
        self.c.manifest("ensemble", """
            service: ensemble
            stateful: true
            place: {hosts: [host1], per_host: 3}
            run: [bin/run]
            ports: {client: auto, quorum: auto}
            health: {ready: {tcp: client}, start_timeout: 60s}
            upgrade: {min_serving: 2}
            """)
        for version in "12":
            self.c.release("ensemble", version, {"bin/run": MEMBER})
            self.c.run("deploy", "ensemble", version)
        self.assertEqual([one["version"] for one in self.c.endpoints("ensemble")], ["2"] * 3)

    def test_a_reload_ends_at_the_first_instance_that_no_longer_passes_its_check(self):
        self.patient("reloaded")
        report = self.c.json("reload", "reloaded", check=2)
        self.assertEqual([(one["instance"], one["problem"]) for one in report["failures"]],
                         [("reloaded/0", "fails its readiness check after its reload")])
        self.assertFalse(os.path.exists(self.c.live_path(2, "services/reloaded/instances/1/data/sick")))

    def test_a_reload_may_be_unready_for_a_while(self):
        self.c.manifest("pausing", """
            service: pausing
            place: {hosts: [host1, host2]}
            run: [bin/run]
            health: {ready: {exec: [/usr/bin/test, "!", -e, sick], interval: 1s}, start_timeout: 60s}
            """)
        self.c.release("pausing", "1", {"bin/run": PATIENT.replace("touch sick", "touch sick; sleep 5; rm sick")})
        self.c.run("deploy", "pausing", "1")
        self.c.run("reload", "pausing")

    def test_the_reload_of_one_replica_is_checked_too(self):
        self.patient("chosen")
        self.c.run("reload", "chosen/1", check=2)

    def test_status_the_api_and_the_metrics_count_the_instances_that_serve(self):
        self.patient("lapsing", ", interval: 1s")
        self.c.run("signal", "HUP", "lapsing/1")
        wait_for(lambda: self.c.instances("lapsing")["lapsing/1"]["serving"] is False, what="the lapse")
        self.assertTrue(self.c.instances("lapsing")["lapsing/0"]["serving"])
        self.assertIn("2 of 2 instances ready, 1 serving; 2 of 2 hosts reached", self.c.run("status", "lapsing").stdout)
        with Master(self.c) as master:
            service = wait_for(lambda: (one := master.get("services/lapsing"))["ready"] == 2 and one)
            self.assertEqual((service["serving"], [one["serving"] for one in service["cells"]]), (1, [True, False]))
            self.assertIn('clusterctl_service_serving_instances{service="lapsing"} 1\n',
                          master.request("GET", "/metrics").body.decode())


@unittest.skipUnless(namespaces_permitted(), "a power loss needs root and namespaces")
class LossBetweenBatches(unittest.TestCase):
    """The Sudoku example, with two solvers on a fixed port."""

    def deploy_and_lose(self, host):
        with Cluster(3) as c:
            for part in "services", "templates":
                shutil.copytree(os.path.join(TOP, "examples/sudoku/inventory", part), os.path.join(c.inventory, part),
                                dirs_exist_ok=True)
            c.append("cluster.yaml", "groups: {solvers: [host2, host3], front: [host1]}\n")
            c.edit(SOLVER, "count: 3", "count: 2")
            c.edit(SOLVER, "{main: auto, admin: auto}", "{main: 9100, admin: 9101}")
            c.append(f"services/{SOLVER}.yaml", "upgrade: {order: stop-first}\n")
            sudoku_front.add_releases(c)
            for service in SOLVER, WEB:
                c.run("deploy", service, "1.0.0")
            load = Load([url_of(one) for one in c.endpoints(WEB)], rate=20)
            try:
                deploy = c.start("deploy", SOLVER, "1.1.0")
                self.addCleanup(deploy.kill)
                self.assertTrue(any("watching the first batch" in line for line in deploy.stderr))
                c.bed.kill(host)
                output = "".join(deploy.communicate(timeout=240))
                result = load.end()
            finally:
                load.close()
            self.assertEqual(deploy.returncode, 5, output)
            self.assertIn("would leave no instance serving", output)
            self.assertEqual(result["failed"], 0, json.dumps(result))
            self.assertGreater(result["ok"], 0)

    def test_the_host_of_the_new_solver_dies(self):
        self.deploy_and_lose(2)

    def test_the_host_of_the_old_solver_dies(self):
        self.deploy_and_lose(3)


if __name__ == "__main__":
    unittest.main()
