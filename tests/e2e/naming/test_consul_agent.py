"""The agent for Consul's clients, on test hosts. tests/unit/serve covers the details of its answers."""

import concurrent.futures
import unittest

import images
from consul_agent import AGENT, call, nodes_in, receive, send
from harness import SharedCluster, wait_for
from image_case import ImageTest
from serve_harness import Master

MEMBER = """#!/usr/bin/python3 -IS
import http.server, os
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(503 if self.path == "/primary" and not os.path.exists("/flags/primary") else 200)
        self.end_headers()
class Server(http.server.ThreadingHTTPServer):
    def server_bind(self): http.server.socketserver.TCPServer.server_bind(self)
Server(("", int(os.environ["PORT"])), Handler).serve_forever()
"""


class AgentTest(SharedCluster):
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.c.append("cluster.yaml", "\nconsul: {hosts: host1, names: {srv-geo: geo}}\n")
        cls.c.run("apply", AGENT)

    def get(self, path, **headers):
        return call(self.c, 1, "GET", path, **headers)

    def put(self, path, body=None):
        return call(self.c, 1, "PUT", path, body)

    def test_a_program_registers_and_follows_its_peers(self):
        self.deployed("geo")
        port = self.c.endpoints("geo")[0]["ports"]["main"]
        self.assertEqual(self.put("agent/service/register", {"name": "srv-geo", "PORT": port}).status, 200)
        self.assertEqual(self.put("agent/check/pass/service:srv-geo").status, 200)
        both = self.get("health/service/srv-geo")
        self.assertEqual(nodes_in(both), ["host1", "host2"])
        blocked = send(self.c, 1, "GET", f"health/service/srv-geo?index={both.headers['X-Consul-Index']}")
        self.c.run("drain", "geo/1")
        self.assertEqual(nodes_in(receive(blocked)), ["host1"])
        self.assertIn("srv-geo", self.get("catalog/services").json)

        wrong_port = self.put("agent/service/register", {"Name": "geo", "Port": 1})
        self.assertEqual((wrong_port.status, b"geo has no port 1" in wrong_port.body), (500, True))
        unknown = self.put("agent/service/register", {"Name": "nobody"})
        self.assertEqual((unknown.status, b"`consul.names`" in unknown.body), (500, True))
        wait_for(lambda: '"nobody"' in self.c.instances(AGENT)[f"{AGENT}/0"].get("status_text", ""),
                 what="the status")

    def test_no_request_changes_an_endpoint(self):
        self.deployed("fixed")
        before = self.c.json("resolve", "fixed"), self.get("health/service/fixed").json
        own = before[1][0]["Service"]
        forged = {"ID": own["ID"], "Name": "fixed", "Port": own["Port"], "Address": "192.0.2.1", "Tags": ["forged"]}
        for path, body, status in [
                ("agent/service/register", forged, 200),
                (f"agent/check/fail/service:{own['ID']}", None, 200),
                (f"agent/check/update/service:{own['ID']}", {"Status": "critical"}, 200),
                (f"agent/service/maintenance/{own['ID']}?enable=true", None, 500),
                ("agent/maintenance?enable=true", None, 500),
                ("catalog/register", {"Node": "host9", "Address": "192.0.2.1", "Service": forged}, 500),
                ("catalog/deregister", {"Node": "host1"}, 500),
                ("kv/endpoints/fixed", "[]", 500),
                (f"agent/service/deregister/{own['ID']}", None, 200)]:
            self.assertEqual(self.put(path, body).status, status, path)
            self.assertEqual(self.get("health/service/fixed").json, before[1], path)
        self.assertEqual(self.c.json("resolve", "fixed"), before[0])

    def test_it_is_unprivileged_and_serves_only_loopback(self):
        listeners = self.c.bed.exec(1, "ss", "-Hltn", "sport", "=", "8500").stdout
        self.assertEqual([line.split()[3] for line in listeners.splitlines()], ["127.0.0.1:8500"])
        pid = self.pids(AGENT)[f"{AGENT}/0"]
        self.assertNotEqual((self.c.bed.live_root(1) / f"proc/{pid}").stat().st_uid, 0)
        for host, status in ("localhost:8500", 200), ("consul:8500", 200), ("shop.example.com", 403):
            self.assertEqual(self.get("status/leader", Host=host).status, status, host)

    def test_apply_sends_new_tags_without_a_restart(self):
        self.deployed("tagged", more="tags: [blue]\n")
        pids = self.pids(AGENT)
        self.c.run("apply", AGENT)
        wait_for(lambda: len(self.get("health/service/tagged?tag=blue").json) == 2, what="the tag")
        self.assertEqual(self.pids(AGENT), pids)

    def test_a_restart_fails_no_request(self):
        index = self.get("kv/config/application/?recurse").headers["X-Consul-Index"]
        blocked = send(self.c, 1, "GET", f"kv/config/application/?recurse&index={index}")
        pids = self.pids(AGENT)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            restart = pool.submit(self.c.run, "restart", AGENT, "--yes")
            while not restart.done():
                self.assertEqual(self.put("agent/check/pass/any").status, 200)
            restart.result()
        self.assertEqual(receive(blocked).status, 404)
        self.assertNotEqual(self.pids(AGENT), pids)

    def test_it_does_not_hold_up_the_drain_of_its_host(self):
        self.assertNotIn(AGENT, self.c.run("drain", "host1", "--dry-run", check=(0, 77)).stderr)

    def test_clients_find_the_primary(self):
        self.c.manifest("db", """
            service: db
            stateful: true
            place: {hosts: [host1, host2]}
            run: [bin/run]
            ports: {main: 7000}
            primary: {http: "main:/primary"}
            health: {ready: {http: "main:/"}}
            upgrade: {observe: 0s}""")
        self.c.release("db", "1", {"bin/run": MEMBER})
        self.c.bed.exec(2, "touch", "/flags/primary")
        self.c.run("deploy", "db", "1")
        wait_for(lambda: nodes_in(self.get("health/service/db")) == ["host2"], what="the primary")
        self.assertEqual(nodes_in(self.get("health/service/db?tag=replica")), ["host1"])
        with Master(self.c) as master:
            def tags():
                reply = master.request("GET", "/v1/health/service/db")
                return reply.status == 200 and [one["Service"]["Tags"] for one in reply.json]

            wait_for(lambda: tags() == [["replica"], ["primary"]], what="the master's tags")
            self.c.bed.exec(2, "rm", "/flags/primary")
            self.c.bed.exec(1, "touch", "/flags/primary")
            wait_for(lambda: tags() == [["primary"], ["replica"]], what="the master's new tags")
        wait_for(lambda: nodes_in(self.get("health/service/db")) == ["host1"], what="the new primary")


class ContainerTest(ImageTest):
    def test_it_registers_its_inside_port_through_a_link(self):
        self.c.append("cluster.yaml", "\nconsul: {hosts: all}\n")
        self.c.run("apply", AGENT)
        body = '{"Name": "boxed", "Port": 8080}'
        request = f"PUT /v1/agent/service/register HTTP/1.1\\r\\nHost: consul:8500\\r\\nContent-Length: {len(body)}"
        script = (f"exec 3<>/dev/tcp/consul/8500; printf '{request}\\r\\n\\r\\n{body}' >&3; "
                  'read -r status <&3; echo "$status"; sleep infinity')
        self.manifest("boxed", connect={"consul": AGENT}, init=True, run=["bash", "-c", script],
                      ports={"main": {"inside": 8080, "optional": True}})
        self.deploy("boxed", images.shell())
        self.await_log("boxed", "HTTP/1.1 200")


class AgentWithSignOffTest(SharedCluster):
    HOSTS = 1

    def test_only_its_own_binary_needs_no_signature(self):
        self.c.write("signers", "")
        self.c.append("cluster.yaml", "\nconsul: {hosts: all}\nsign_off: {required: true, allowed_signers: signers}\n")
        self.c.run("deploy", AGENT)
        self.assertNotIn("signed off", self.c.run("apply").stderr)
        self.c.release(AGENT, "9", {"bin/clusterctl": "#!/bin/sh\n"})
        self.c.run("deploy", AGENT, "9", check=77)


if __name__ == "__main__":
    unittest.main()
