"""The options of routes, and requests during rollouts and failures. Each test needs its own cluster."""

import base64
import concurrent.futures
import contextlib
import json
import subprocess
import unittest
from pathlib import Path

from browser import BrowserTest, needs_node, run_script
from harness import wait_for
from ingress_case import SHOP
from ingress_harness import ECHO, fetch
from serve_harness import Master
from site_case import SiteCase

PAGE = "<p>Back soon: \"100%\" '$HOME' \\n %[src] {{x}} # ü\nbackend x\n".ljust(13_990, ".")


def login(password):
    return {"Authorization": "Basic " + base64.b64encode(f"staff:{password}".encode()).decode()}


class OptionsTest(SiteCase):
    def test_the_keys_of_a_route(self):
        self.ingress(health_path="/up")
        self.c.template("away.html", PAGE)
        self.service("web", [
            {"host": SHOP, "sticky": True, "redirect_from": "old.test", "unavailable_page": "away.html"},
            {"host": SHOP, "path": "/admin", "basic_auth": "{{secret.staff}}"},
            {"host": "brief.test", "timeout": "1s"}], secrets=self.users("right"))
        self.c.run("apply", "--set", "web=1")
        self.assertEqual([self.get(path, "any.test").status for path in ("/up", "/")], [200, 404])
        self.assertEqual(self.get("/a?b", "old.test").headers["Location"], f"http://{SHOP}/a?b")
        self.assertEqual(self.get("/", "old.test").headers["Cache-Control"], "no-cache")
        self.assertEqual(self.get("/hang", "brief.test").status, 504)
        self.assertEqual([self.get("/admin", **login(word)).status for word in ("right", "wrong")], [200, 401])
        for path in "/admin", "//admin", "/%61dmin/x", "/ADMIN", "/admin;x", "/x/../admin", "/admin/%zz":
            self.assertIn(self.get(path).status, (400, 401), path)

        answer = self.get(**{"User-Agent": 'a/1 "b"', "X-Request-ID": "mine"})
        (request_id,) = json.loads(answer.body)["headers"]["x-request-id"]
        self.assertEqual(len(request_id), 36)
        self.await_log("clusterctl-ingress", f'id={request_id} host="{SHOP}" agent="a/1 ?b?"')

        workers = self.workers()
        self.c.run("stop", "web", "--yes")
        answer = self.get()
        self.assertEqual((answer.status, answer.body.decode()), (503, PAGE))
        self.assertNotRegex(self.c.run("logs", "clusterctl-ingress").stdout, r"/waiting \d")
        routes = {one["route"]: one for one in self.c.json("top", "-n", "1", "--interval", "200ms")["routes"]}
        self.assertEqual(set(routes), {f"{SHOP}/", f"{SHOP}/admin", "old.test/", "brief.test/"})
        self.c.run("start", "web")
        self.assertRegex(self.get().headers["Set-Cookie"], r"^clusterctl-web-http=\w+;")
        self.assertLessEqual(self.workers(), workers, "HAProxy was reloaded")


class PasswordTest(SiteCase):
    def test_a_password_applies_before_the_first_new_instance(self):
        self.ingress()
        self.service("web", {"host": SHOP}, count=2)
        self.c.run("apply", "--set", "web=1")
        routes = [{"host": SHOP}, {"host": SHOP, "path": "/admin", "basic_auth": "{{secret.staff}}"}]
        self.service("web", routes, count=2, secrets=self.users("first"))
        self.c.release("web", "2", {"bin/echo": ECHO})
        self.c.run("deploy", "web", "2", "--canary-only")
        self.assertEqual([self.get(path).status for path in ("/", "/admin")], [200, 401])
        self.assertEqual(self.get("/admin", **login("first")).status, 200)
        self.c.run("deploy", "web", "2")

        pids = self.pids(None)
        Path(self.c.directory, "users").write_text("staff:in-the-clear\n")
        refused = self.c.run("apply", check=65)
        self.assertIn("htpasswd -nB", refused.stderr)
        self.assertNotIn("in-the-clear", refused.stdout + refused.stderr)
        self.users("second")
        self.c.run("apply")
        self.c.kill_shim(1)
        self.c.run("sync")
        self.assertEqual([self.get("/admin", **login(word)).status for word in ("first", "second")], [401, 200])
        self.assertEqual(self.pids(None), pids)
        self.assertEqual(subprocess.call(["grep", "-rqF", self.hash, self.c.live_path(1, "shim/acceptor")]), 1)

        self.service("web", {"host": SHOP}, count=2)
        self.c.run("apply")
        self.assertEqual(self.get("/admin").status, 200)
        self.service("web", routes, count=2, secrets=self.users("third"))
        self.c.release("web", "3", {"bin/echo": "#!/bin/sh\nexit 1\n"})
        self.c.run("deploy", "web", "3", check=3)
        self.assertEqual(self.get("/admin").status, 401)
        self.service("web", {"host": SHOP}, count=2)
        self.c.run("apply")
        self.assertEqual(self.get("/admin").status, 200)


class UnreachableProxyTest(SiteCase):
    HOSTS = 3

    def test_a_password_that_a_proxy_misses_is_no_success(self):
        self.ingress(["host1", "host3"])
        self.service("web", {"host": SHOP}, place={"hosts": ["host1"]})
        self.c.run("apply", "--set", "web=1")
        self.c.bed.kill(3)
        self.service("web", {"host": SHOP, "basic_auth": "{{secret.staff}}"}, place={"hosts": ["host1"]},
                     secrets=self.users("right"))
        self.assertIn("host3", self.c.run("deploy", "web", "1", check=4).stderr)
        self.assertEqual(self.get().status, 401)


class OldRoutesTest(SiteCase):
    def test_a_rollback_names_a_way_past_a_removed_password_and_a_moved_domain(self):
        self.ingress()
        self.service("web", {"host": SHOP, "basic_auth": "{{secret.staff}}"}, secrets=self.users("right"))
        self.c.run("apply", "--set", "web=1")
        self.service("web", {"host": [SHOP, "api.test"]})
        self.c.release("web", "2", {"bin/echo": ECHO})
        self.c.run("deploy", "web", "2")
        self.service("web", {"host": SHOP})
        self.service("api", {"host": "api.test"})
        self.c.run("apply", "--set", "api=1")
        self.assertIn("clusterctl deploy web 2", self.c.run("rollback", "web", check=65).stderr)
        self.assertIn("clusterctl deploy web 1", self.c.run("rollback", "web", "1", check=77).stderr)
        self.c.run("deploy", "web", "1")
        self.assertEqual(self.get().status, 200)


class BalancerTest(SiteCase):
    def test_only_a_trusted_balancer_names_the_client(self):
        self.service("web", {"host": SHOP})
        self.ingress(proxy_protocol=True, trusted_proxies=self.addresses[0].rsplit(".", 1)[0] + ".1")
        self.c.run("apply", "--set", "web=1")

        def through_balancer():
            connection = self.connect()
            connection.sock.sendall(b"PROXY TCP4 192.0.2.7 192.0.2.8 1234 80\r\n")
            return fetch(connection, SHOP, headers={"X-Forwarded-For": "192.0.2.9"})

        self.assertEqual(json.loads(through_balancer().body)["headers"]["x-forwarded-for"], ["192.0.2.7"])
        self.ingress(proxy_protocol=True, trusted_proxies="192.0.2.1")
        self.c.run("apply")
        self.assertEqual((through_balancer().status, self.get().status), (400, 200))


class SessionsTest(SiteCase):
    HOSTS = 2

    def test_sessions_outlive_a_drain_but_not_a_host(self):
        self.ingress("host1")
        self.service("web", {"host": SHOP}, place={"hosts": ["host2"]}, upgrade={"order": "stop-first", "drain": "2m"})
        self.c.run("apply", "--set", "web=1")
        with contextlib.closing(self.connect()) as impatient:
            impatient.request("GET", "/hang", headers={"Host": SHOP})
            self.await_log("web", "hanging")
        self.await_log("web", "abandoned")

        self.c.release("web", "2", {"bin/echo": ECHO})
        with concurrent.futures.ThreadPoolExecutor() as pool, self.websocket() as session:
            deploy = pool.submit(self.c.run, "deploy", "web", "2")
            self.await_log("clusterctl-ingress", "DOWN for maintenance")
            waiting = self.connect()
            waiting.request("POST", "/", headers={"Host": SHOP})
            session.sendall(b"x")
            self.assertEqual(session.recv(1), b"x")
        deploy.result()
        self.assertEqual(json.load(waiting.getresponse())["version"], "2")

        idle, talking = self.websocket(), self.websocket()
        self.c.bed.kill(2)
        talking.sendall(b"x")
        for session in idle, talking:
            with contextlib.suppress(ConnectionResetError):
                self.assertEqual(session.recv(1), b"")
        self.assertEqual(self.get().status, 503)


@needs_node
class TrafficTest(SiteCase, BrowserTest):
    def test_top_the_metrics_and_the_chart_show_each_route(self):
        self.ingress()
        self.service("web", [{"host": SHOP}, {"host": "brief.test", "timeout": "1s"}])
        self.c.run("apply", "--set", "web=1")
        master = self.enterContext(Master(self.c))
        self.assertEqual({self.get().status for _ in range(7)}, {200})
        self.assertEqual(self.get("/hang", "brief.test").status, 504)
        for name, host, count in ("requests", SHOP, 7), ("errors", SHOP, 0), ("errors", "brief.test", 1):
            line = f'route_{name}_total{{service="web",route="{host}/",host="host1"}} {count}\n'
            wait_for(lambda: line.encode() in master.request("GET", "/metrics").body, what=line)
        wait_for(lambda: self.get() and self.c.json("top", "-n", "1")["routes"][0]["response_seconds"], what="a time")
        wait_for(lambda: any(master.get("traffic", route="brief.test/")["series"].get("errors", [])), what="a point")
        self.assertFalse(any(master.get("traffic", route=f"{SHOP}/")["series"]["errors"]))
        done = run_script("traffic.js", {"url": master.url, "token": master.token()})
        self.assertEqual(done.returncode, 0, done.stdout)


if __name__ == "__main__":
    unittest.main()
