"""A deploy asks for its pages, and says where a new instance listens if that is the wrong place."""

import unittest

import images
from image_case import ImageTest
from ingress_case import SHOP
from ingress_harness import self_signed
from site_case import SiteCase

# /NUMBER answers with that status, and /hang not at all.
SITE = r"""#!/usr/bin/python3
import http.server, os, socketserver

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/hang":
            return self.rfile.read()
        print("asked:", *map(self.headers.get, ("Host", "X-Forwarded-Proto", "X-Forwarded-For")), os.getenv("TOKEN"))
        self.send_response(int(self.path[1:] or 200))
        self.send_header("Location", f"https://{self.headers['Host']}/")
        self.end_headers()

address = os.getenv("HOST", ""), int(os.getenv("OWN_PORT", os.environ["PORT"]))
socketserver.ThreadingTCPServer(address, Handler).serve_forever()
"""


class PageCase(SiteCase):
    def setUp(self):
        super().setUp()
        self.ingress()
        self.c.run("apply", "clusterctl-ingress")

    def deploy(self, name, route, check=0, **keys):
        self.service(name, route, **keys)
        self.c.release(name, "2", {"bin/echo": SITE})
        return self.c.run("deploy", name, "2", check=check)


class PageTest(PageCase):
    def test_addresses_serve_plain_http_and_a_server_error_shows_the_log(self):
        address = self.addresses[0]
        broken = [{"host": f"s{i}.test", "path": "/500"} for i in range(12)]
        done = self.deploy("web", [{"host": [address, "2001:DB8::7", "127.0.0.1"]}, *broken],
                           secrets={"token": {"command": ["echo", "hidden-value"]}}, env={"TOKEN": "{{secret.token}}"})
        for host in address, "[2001:db8::7]", "127.0.0.1":
            self.assertIn(f"http://{host}/ answers 200", done.stderr)
            self.assertIn(f"http://{host}/", done.stdout.splitlines())
        self.assertIn("http://s0.test/500 answers 500", done.stderr)
        self.assertEqual(done.stderr.count("asked: s11.test http 127.0.0.1"), 1, done.stderr)
        self.assertNotIn("hidden-value", done.stderr)
        for host, status in (address, 200), ("[2001:DB8::7]:80", 200), ("[2001:db8::8]", 404), ("127.0.0.1", 200):
            self.assertEqual(self.get(host=host).status, status, host)
        self.assertEqual(self.get(host="127.0.0.1", **{"User-Agent": "clusterctl-shim"}).status, 404)


class CountsTest(PageCase):
    def test_its_requests_cause_no_problem(self):
        self.deploy("broken", {"host": [f"s{i}.test" for i in range(12)], "path": "/500"})
        self.deploy("later", {"host": "later.test"})  # new routes make the shim read the counters
        self.assertEqual(self.c.json("status", "broken")["problems"], [])


class OtherPagesTest(PageCase):
    def test_https_passwords_redirects_and_silence(self):
        cert, key = self_signed(self.c.directory, "DNS:*.example.test")
        secrets = {"cert": {"file": str(cert)}, "key": {"file": str(key)}, **self.users("right")}
        routes = [{"host": "*.example.test", "tls": {"cert": "{{secret.cert}}", "key": "{{secret.key}}"}},
                  {"host": "a.test", "basic_auth": "{{secret.staff}}"}, {"host": "b.test", "path": "/301"},
                  {"host": "c.test", "path": "/hang"}, {"host": "d.test"}]
        said = self.deploy("web", routes, secrets=secrets).stderr
        for text in ("https://www.example.test/ answers 200", "a.test/ answers 401", "redirect to HTTPS",
                     "/hang gave no answer", "d.test/ was not checked"):
            self.assertIn(text, said)
        self.await_log("web", "asked: www.example.test https")


class ProcessHintTest(PageCase):
    def test_another_port(self):
        for name, probe in ("probed", {"ready": {"tcp": "http"}}), ("unprobed", {}):
            done = self.deploy(name, {"host": f"{name}.test"}, check=3, env={"OWN_PORT": "3000"},
                               health={"start_timeout": "12s", **probe})
            self.assertEqual(done.stderr.count("so far, it listens on port 3000 instead of"), 1, done.stderr)
            self.assertIn("`ports: {http: {port: 3000}}`", done.stderr)


class LoopbackHintTest(PageCase):
    def test_loopback(self):
        done = self.deploy("web", {"host": SHOP}, check=3, env={"HOST": "127.0.0.1"})
        self.assertIn("only on loopback; make it listen on 0.0.0.0:$PORT", done.stdout)


class ContainerHintTest(ImageTest):
    def test_another_port(self):
        self.manifest("site", ports={"main": {"inside": 3000}}, health={"start_timeout": "15s"})
        self.assertIn("`ports: {main: {inside: 80}}`", self.deploy("site", images.nginx("1"), check=3))


if __name__ == "__main__":
    unittest.main()
