"""The HTTP API of a real master. Every JSON answer is checked against the OpenAPI document that the master serves."""

import json
import os
import re
import shutil
import socket
import subprocess
import unittest

import jsonschema
from harness import TOP, SharedCluster, wait_for
from serve_harness import Master

SECRET = "hunter2-in-the-inventory"
MONITORING = os.path.join(TOP, "examples", "monitoring")


def read(*path):
    with open(os.path.join(*path)) as file:
        return file.read()


class CheckedMaster(Master):
    document = None

    def request(self, method, path, *args, **options):
        reply = super().request(method, path, *args, **options)
        if SECRET.encode() in reply.body:
            raise AssertionError(f"{path} reveals a secret")
        if self.document and reply.headers.get_content_type() == "application/json":
            self.validate(reply.json, self.schema_of(method, path.partition("?")[0], reply.status))
        return reply

    def schema_of(self, method, path, status):
        for pattern, methods in self.document["paths"].items():
            if method.lower() in methods and re.fullmatch(re.sub(r"{\w+}", "[^/]+", pattern), path) and status < 400:
                response = methods[method.lower()]["responses"][str(status)]
                if "$ref" in response:
                    response = self.document["components"]["responses"][response["$ref"].rpartition("/")[2]]
                return response["content"]["application/json"]["schema"]
        if status < 400:
            raise AssertionError(f"{method} {path} is not documented")
        return "Error"

    def validate(self, value, schema):
        if isinstance(schema, str):
            schema = {"$ref": f"#/components/schemas/{schema}"}
        jsonschema.Draft202012Validator({**schema, "components": self.document["components"]}).validate(value)
        return value


class Api(SharedCluster):
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.c.append("cluster.yaml", "groups: {pool: [host1, host2]}\n")
        cls.c.append("cluster.yaml", f"vars: {{password: {SECRET}}}\nsecrets: [password]\n")
        cls.c.template("app.conf.mustache", "password = {{vars.password}}\n")
        # The last name is also that of a command.
        for service in ("web", "crashy", "status"):
            cls.c.web(service, place="{group: pool, count: 1}")
            cls.c.edit(service, "drain: 1s", "drain: 0s")
            cls.c.release(service, "1.0.0")
        cls.c.run("token", "add", "before-any-deploy")
        for service in ("web", "crashy"):
            cls.c.run("deploy", service, "1.0.0")
        cls.m = CheckedMaster(cls.c)
        cls.addClassCleanup(cls.m.close)
        cls.m.document = cls.m.get("openapi.json")
        wait_for(lambda: cls.m.get("overview")["instances"]["ready"] == 2 and cls.m.get("overview")["hosts"]["up"] == 2,
                 what="the master's sessions")

    def test_reads_have_the_shapes_of_the_cli(self):
        expected = self.c.instances("web")["web/0"]
        stable = ["instance", "host", "address", "version", "state", "pid", "ports", "note", "release_digest"]
        for path in ("status", "instances"):
            [found] = self.m.get(path, service="web")["instances"]
            self.assertEqual([found[key] for key in stable], [expected[key] for key in stable])
        first_deploy = self.c.json("history", "web")["entries"][0]
        self.assertEqual(self.m.get("history", service="web")["entries"][0], first_deploy)
        wait_for(lambda: self.m.get("endpoints", service="web")["services"][0]["endpoints"] == self.c.endpoints("web"),
                 what="the same endpoints")
        self.assertEqual(self.m.get("dependencies")["start_order"], self.c.json("deps")["start_order"])

        host = expected["host"]
        # On a loaded machine, a host can be suspect for a moment.
        wait_for(lambda: self.m.get("services/web")["health"] == "healthy", what="the healthy service")
        self.assertEqual(self.m.get("services", q="WEB")["total"], 1)
        self.assertEqual(self.m.get("hosts", limit=1)["total"], 2)
        self.assertEqual(self.m.get(f"hosts/{host}")["address"], expected["address"])
        self.assertEqual([one["host"] for one in self.m.get("status", host=host)["hosts"]], [host])
        wait_for(lambda: self.m.get("problems", service="web")["total"] == 0, what="an empty list of problems")
        self.assertIn("ready", [event["kind"] for event in self.m.get("events", service="web")["events"]])
        wait_for(lambda: "deploy" in [entry["kind"] for entry in self.m.get("timeline", service="web")["entries"]],
                 what="the deploy in the timeline")
        for subject in ({"service": "web", "index": 0}, {"host": host}):
            self.assertIn("a line on stderr", [line["text"] for line in self.m.get("logs", **subject)["lines"]])
            self.assertGreater(wait_for(lambda: self.m.get("usage", **subject)["series"].get("memory"))[-1], 0)
        self.assertGreater(wait_for(lambda: self.m.get("usage/latest", service="web")["instances"][0]["memory"]), 0)
        for path in ("status?service=nope", "history?service=nope", "logs?host=nope", "services/nope", "operations/1"):
            self.m.request("GET", f"/api/v1/{path}", check=404)

    def test_a_crash_reaches_the_stream_which_can_be_resumed(self):
        [instance] = self.m.get("instances", service="crashy")["instances"]
        with self.m.stream() as stream, self.m.stream("logs?service=crashy&follow=true&lines=100") as log:
            self.assertFalse(self.m.validate(stream.until("hello"), "Hello")["resumed"])
            start = stream.last_id
            self.m.validate(log.until("line"), "LogLine")
            self.c.bed.exec(int(instance["host"][-1]), "kill", "-KILL", str(instance["pid"]))
            crash = stream.until("event", lambda event: event["kind"] == "crash")
            self.assertEqual(self.m.validate(crash, "TimelineEntry")["service"], "crashy")
            log.until("line", lambda line: line["text"].startswith("version") and line["time"] >= crash["at"][:19])
        with self.m.stream(headers={"Last-Event-ID": start}) as stream:
            self.assertTrue(stream.until("hello")["resumed"])
            self.m.validate(stream.until("change", lambda change: "crashy" in change["services"]), "Change")
        wait_for(lambda: crash in self.m.get("overview")["past_problems"], what="the crash among the past problems")
        [instance] = self.m.get("status", service="crashy", index=0)["instances"]
        self.assertIn("a line on stderr", instance["last_exit"]["last_lines"])

    def test_changes_run_as_operations(self):
        [script] = re.findall(r"```sh\n(#!/bin/sh\n.*?)```", read(TOP, "docs/reference/api.md"), re.S)

        def deploy(version):
            return subprocess.run(["sh", "-c", script, "deploy.sh", "status", version], capture_output=True, text=True,
                                  env={"PATH": os.environ["PATH"], "URL": self.m.url, "TOKEN": self.m.token()},
                                  timeout=180)

        done = deploy("1.0.0")
        self.assertEqual(done.returncode, 0, done)
        self.c.release("status", "2.0.0", mode="crash")
        self.assertEqual(deploy("2.0.0").returncode, 3)
        self.assertEqual(self.c.versions("status"), ["1.0.0"])

        self.c.release("status", "3.0.0")
        self.c.run("release", "push", "status", "3.0.0")
        shutil.move(os.path.join(self.c.directory, "releases", "status", "3.0.0"), self.c.directory)
        [staged] = wait_for(lambda: [one for one in self.m.get("services/status/releases")["releases"]
                                     if one["version"] == "3.0.0"], what="the staged release")
        self.assertFalse(staged["in_store"])
        self.assertTrue(self.m.act("services/status/deploy", version="3.0.0", dry_run=True)["result"]["changes"])
        self.assertEqual(self.c.versions("status"), ["1.0.0"])
        self.m.act("services/status/deploy", version="3.0.0")
        self.assertEqual(self.m.act("services/status/rollback")["result"]["version"], "1.0.0")

        with self.m.stream() as stream:
            stream.until("hello")
            self.assertEqual(self.m.act("services/status/restart")["result"]["done"], ["status/0"])
            self.m.validate(stream.until("operation", lambda operation: operation["progress"]), "Operation")
        [restart] = [one for one in self.c.json("history", "status")["entries"] if one["action"] == "restart"]
        self.assertRegex(restart["who"], r"^token:operate-\d+@")
        self.m.act("services/status/stop", index=0)
        wait_for(lambda: self.m.get("services/status")["health"] == "stopped", what="the stopped service")
        self.m.act("services/status/start")

        old = self.c.instances("status")["status/0"]["host"]
        new = {"host1": "host2", "host2": "host1"}[old]
        self.m.act("services/status/migrate", index=0, to=new)
        self.assertEqual(self.c.instances("status")["status/0"]["host"], new)
        self.assertEqual(self.m.act(f"hosts/{new}/drain", dry_run=True, without_data=True)["result"]["host"], new)
        self.m.act(f"hosts/{new}/undrain", dry_run=True)
        self.assertEqual(self.m.get("operations", service="status")["operations"][0]["action"], "migrate")

    def test_failover_can_be_paused(self):
        self.m.act("failover/pause")
        wait_for(lambda: "token:" in self.m.get("overview")["master"]["failover_paused_by"], what="the pause")
        self.m.act("failover/resume")
        wait_for(lambda: not self.m.get("overview")["master"]["failover_paused_by"], what="the end of the pause")

    def test_the_health_checks_of_haproxy_need_no_host_header(self):
        for method in "GET", "OPTIONS":
            with socket.create_connection(("127.0.0.1", self.m.port)) as client, client.makefile("rb") as answer:
                client.sendall(f"{method} /healthz HTTP/1.0\r\n\r\n".encode())
                self.assertEqual(answer.readline(), b"HTTP/1.1 200 OK\r\n")

    def test_a_token_in_a_consul_query_is_not_logged(self):
        token = self.m.token("read")
        for path, status in ("catalog/services", 200), ("none", 404):
            # The OpenAPI document, against which self.m checks, omits Consul's paths.
            Master.request(self.m, "GET", f"/v1/{path}?token={token}", token="", check=status)
        self.assertNotIn(token, self.m.log())

    def test_a_token_is_stored_hashed_and_can_be_revoked(self):
        token = self.c.run("token", "add", "viewer", "--role", "read").stdout.strip()
        self.assertEqual(self.m.request("GET", "/api/v1/session", token=token, check=200).json["name"], "viewer")
        self.m.request("POST", "/api/v1/services/web/restart", token=token, check=403)
        self.assertNotIn(token, self.c.run("registry", "show", "tokens").stdout + self.m.log())
        self.assertEqual({one["name"]: one["role"] for one in self.c.json("token", "list")["tokens"]}["viewer"], "read")
        self.c.run("token", "add", "viewer", check=77)
        self.c.run("token", "add", "two words", check=64)
        with self.m.stream(token=token) as stream:
            self.c.run("token", "revoke", "viewer")
            with self.assertRaisesRegex(AssertionError, "no matching"):
                stream.until("an event that never comes")
            self.assertEqual(stream.response.read(), b"")
        self.m.request("GET", "/api/v1/session", token=token, check=401)

    def test_the_login_link_works_once(self):
        code = self.m.login_link().rpartition("=")[2]
        self.m.request("GET", "/api/v1/overview", token=code, check=401)
        token = self.m.request("POST", "/api/v1/session", token=code, check=200).json["token"]
        self.m.request("POST", "/api/v1/session", token=code, check=401)
        self.m.request("DELETE", "/api/v1/session", token=token, check=204)
        self.m.request("GET", "/api/v1/overview", token=token, check=401)

    def test_bad_requests_are_refused(self):
        page = self.m.request("GET", "/", token="", check=200)
        self.assertIn("frame-ancestors 'none'", page.headers["Content-Security-Policy"])
        self.m.request("GET", "/", token="", headers={"If-None-Match": page.headers["ETag"]}, check=304)
        for host in ("other.invalid", "127.0.0.1.other.invalid", "192.0.2.1"):
            self.m.request("GET", "/healthz", headers={"Host": host}, check=403)
        for path in ("/../app.js", "//api/v1/overview", "/healthz/%2e%2e/api/v1/overview", "/api/v1/services/a%2fb"):
            self.m.request("GET", path, token="", check=400)
        self.m.request("POST", "/api/v1/services/web/restart", "x" * 70_000, check=413)
        self.m.request("GET", "/healthz", headers={"X-Long": "x" * 20_000}, check=431)
        unknown = self.m.request("GET", "/api/v1/hosts/%3Cscript%3E", check=404)
        self.assertEqual((unknown.headers["Content-Type"], unknown.headers["X-Content-Type-Options"]),
                         ("application/json", "nosniff"))
        slow = [socket.create_connection(("127.0.0.1", self.m.port)) for _ in range(50)]
        for connection in slow:
            self.addCleanup(connection.close)
            connection.sendall(b"GET /healthz HT")
        self.assertTrue(self.m.health()["loaded"])

    def test_tls_and_a_clean_stop_with_an_open_stream(self):
        certificate, key = (os.path.join(self.c.directory, name) for name in ("api.crt", "api.key"))
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=test", "-addext",
                        "subjectAltName=IP:127.0.0.1", "-out", certificate, "-keyout", key], check=True,
                       capture_output=True)
        with Master(self.c, "--tls-cert", certificate, "--tls-key", key, ca_file=certificate) as second:
            self.assertTrue(second.url.startswith("https://"))
            with second.stream(token=self.m.token()) as stream:
                stream.until("hello")
                self.assertEqual(second.stop(), 0)

    def test_metrics_pass_promtool_and_cover_the_examples(self):
        def scrape():
            text = self.m.request("GET", "/metrics", token=self.m.token("read"), check=200).body.decode()
            expected = ('clusterctl_service_ready_instances{service="web"} 1\n', "clusterctl_instance_memory_bytes",
                        "clusterctl_host_cpu_busy_ratio")
            return all(part in text for part in expected) and text

        text = wait_for(scrape, what="the first resource sample")
        checked = subprocess.run(["promtool", "check", "metrics"], input=text, text=True, capture_output=True)
        self.assertEqual(checked.returncode, 0, checked)
        served = set(re.findall(r"^# TYPE (\w+)", text, re.M))
        examples = read(MONITORING, "alerts.yml") + json.dumps(json.loads(read(MONITORING, "grafana.json")))
        self.assertLessEqual(set(re.findall(r"clusterctl_(?!job_|route_|problem\b)\w+", examples)), served)
        documented = {"clusterctl_" + name for name in re.findall(r"`(\w+)`", read(TOP, "docs/reference/metrics.md"))}
        self.assertLessEqual(served, documented)


class MonitoringExamples(unittest.TestCase):
    def test_promtool_accepts_them(self):
        for command in (["test", "rules", "alerts_test.yml"], ["check", "config", "--syntax-only", "prometheus.yml"]):
            done = subprocess.run(["promtool", *command], cwd=MONITORING, text=True, capture_output=True)
            self.assertEqual(done.returncode, 0, done)


if __name__ == "__main__":
    unittest.main()
