"""`health.ready` and `health.live` with `grpc`, against Debian's gRPC."""

import json
import unittest
from pathlib import Path

from harness import SharedCluster, wait_for

# The file `cold` makes shop.Orders stop serving.
SERVER = """#!/usr/bin/python3
import os, sys, grpc
from concurrent.futures import ThreadPoolExecutor
def check(request, context):
    if request not in (b"", b"\\x0a\\x0bshop.Orders"):
        context.abort(grpc.StatusCode.NOT_FOUND, "unknown service")
    return b"\\x08\\x02" if os.path.exists("cold") and request else b"\\x08\\x01"
server = grpc.server(ThreadPoolExecutor(2))
if "bare" not in sys.argv:
    server.add_generic_rpc_handlers([grpc.method_handlers_generic_handler(
        "grpc.health.v1.Health", {"Check": grpc.unary_unary_rpc_method_handler(check)})])
server.add_insecure_port("0.0.0.0:" + os.environ["PORT"])
server.start()
server.wait_for_termination()
"""


class GrpcProbe(SharedCluster):
    HOSTS = 1

    def deploy(self, service: str, health: dict, run: tuple[str, ...] = ("bin/server",)) -> None:
        self.c.manifest(service, json.dumps({
            "service": service, "place": {"hosts": ["host1"]}, "run": run, "ports": {"main": "auto"},
            "health": {"start_timeout": "2m", **health}, "stop": {"grace": "1s"}, "upgrade": {"observe": "0s"}}))
        self.c.release(service, "1", {"bin/server": SERVER})
        self.c.run("deploy", service, "1")

    def await_event(self, service: str, text: str) -> None:
        wait_for(lambda: text in self.c.run("events", service).stdout, what=text)

    def test_a_service_that_stops_serving_fails_its_repeated_check(self) -> None:
        self.deploy("orders", {"ready": {"grpc": "main:/shop.Orders", "interval": "200ms", "timeout": "1m"},
                               "live": {"grpc": "main", "interval": "200ms", "timeout": "1m"}})
        Path(self.c.live_path(1, "services/orders/instances/0/data/cold")).touch()
        self.await_event("orders", "NOT_SERVING")
        self.assertEqual(self.c.instances("orders", check=None)["orders/0"]["restarts"], 0)
        self.assertEqual(self.c.run("logs", "orders").stdout, "")  # the server has no complaint about the probes

    def test_a_frozen_process_is_restarted(self) -> None:
        self.deploy("frozen", {"ready": {"grpc": "main"}, "live": {"grpc": "main", "timeout": "3s", "failures": 2}})
        self.c.bed.exec(1, "kill", "-STOP", str(self.pids("frozen")["frozen/0"]))
        self.await_event("frozen", "liveness check failed: no answer in time")

    def test_a_failure_names_what_the_server_said(self) -> None:
        for service, probe, run, answer in (
                ("unknown", "main:/shop.Other", ("bin/server",),
                 "NOT_FOUND (the server does not know that service): unknown"),
                ("bare", "main", ("bin/server", "bare"), "UNIMPLEMENTED (the server has no grpc.health.v1.Health)"),
                ("plain", "main", ("/usr/bin/python3", "-m", "http.server", "{{port.main}}"),
                 "the port speaks no gRPC")):
            live = {"grpc": probe, "timeout": "1m", "failures": 2}
            self.deploy(service, {"ready": {"tcp": "main"}, "live": live}, run)
            self.await_event(service, answer)
            self.c.run("stop", service, "--yes")


if __name__ == "__main__":
    unittest.main()
