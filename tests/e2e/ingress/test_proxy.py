"""What the proxy offers on its ports, how it treats writes, and how the shim keeps it running."""

import base64
import contextlib
import json
import re
import select
import socket
import ssl
import subprocess
import unittest
from pathlib import Path

from harness import wait_for
from ingress_case import SHOP
from ingress_harness import ECHO, TlsConnection, fetch, load, self_signed
from newer_haproxy import install_newer_haproxy
from site_case import SiteCase

PROXY = "clusterctl-ingress"
RPC = "rpc.example.test"
TLS = {"cert": "{{secret.cert}}", "key": "{{secret.key}}"}


class ProxyCase(SiteCase):
    def setUp(self):
        super().setUp()
        cert, key = self_signed(self.c.directory, "DNS:*.example.test")
        self.secrets = {"cert": {"file": str(cert)}, "key": {"file": str(key)}}
        self.client = self.addresses[0].rsplit(".", 1)[0] + ".1"
        self.is_old = "version 2.6." in self.c.bed.exec(1, "haproxy -v").stdout

    def apply(self, *routes, **settings):
        self.ingress(**settings)
        self.service("web", [{"host": SHOP, "tls": TLS}, *routes], secrets=self.secrets)
        self.c.run("apply", "--set", "web=1")

    def handshake(self, name):
        """Returns the protocol and the certificate."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.set_alpn_protocols(["h2", "http/1.1"])
        with context.wrap_socket(socket.create_connection((self.addresses[0], 443), 60), server_hostname=name) as tls:
            return tls.selected_alpn_protocol(), tls.getpeercert(binary_form=True)

    def await_protocol(self, name, protocol):
        wait_for(lambda: self.handshake(name)[0] == protocol, 120, f"{protocol} for {name}")

    def secure(self, name=SHOP):
        return self.enterContext(contextlib.closing(TlsConnection(self.addresses[0], name)))

    def doctor(self):
        return " ".join(self.c.run("doctor", check=None).stdout.split())


class FullProxy(ProxyCase):
    def is_full(self):
        return 0 < int(self.c.bed.exec(1, "ss -Hltn sport = 80").stdout.split()[1]) < 200

    def test_a_post_needs_no_further_connection(self):
        self.c.run("bootstrap")
        self.c.bed.exec(1, "for pid in $(pgrep -f '^clusterctl-shim'); do prlimit --pid $pid --nofile=1024; done")
        self.apply()
        first = self.secure()
        self.assertEqual(fetch(first, SHOP).status, 200)
        idle = [self.enterContext(socket.create_connection((self.addresses[0], 80), 60)) for _ in range(600)]
        wait_for(self.is_full, what="a full proxy")
        self.assertEqual(fetch(first, SHOP, method="POST").status, 200)
        self.assertFalse(select.select(idle, [], [], 0)[0], "the POST has waited until other connections timed out")


class Writes(ProxyCase):
    def test_a_post_meets_every_rule(self):
        self.secrets.update(self.users("right"))
        self.apply({"host": SHOP, "path": "/admin", "basic_auth": "{{secret.staff}}", "sticky": True})
        connection = self.secure()
        self.assertEqual(fetch(self.connect(), SHOP, method="POST").status, 308)
        for host, path, status in (SHOP, "//%61dmin", 401), (SHOP, "/x/../admin", 400), ("other.test", "/", 404):
            self.assertEqual(fetch(self.secure(), host, path, "POST").status, status, path)
        for path, status in ("/admin", 401), ("/", 200):
            self.assertEqual(fetch(self.secure(), SHOP, path, "POST", {"Content-Length": "100000"}).status, status)
        headers = {"Authorization": "Basic " + base64.b64encode(b"staff:right").decode(), "User-Agent": "a/1",
                   "X-Forwarded-For": "192.0.2.1", "X-Clusterctl-Client": "192.0.2.1:1|a|b"}
        answer = fetch(connection, SHOP, "/admin?a=b", "POST", headers)
        seen = json.loads(answer.body)["headers"]
        self.assertEqual((seen["x-forwarded-for"], seen["x-forwarded-proto"]), ([self.client], ["https"]))
        headers["Cookie"] = answer.headers["Set-Cookie"].split(";")[0]
        self.assertNotIn("Set-Cookie", fetch(connection, SHOP, "/admin/last", "POST", headers).headers)

        self.await_log(PROXY, "/admin/last")
        [line] = re.findall(f".*{seen['x-request-id'][0]}.*", self.c.run("logs", PROXY).stdout)
        self.assertRegex(line, rf'{self.client}:{connection.sock.getsockname()[1]} \S+ public~ web:http\S*/[\d.:]+ '
                               rf'\S+ 200 .* "POST /admin\?a=b HTTP/1.1" id=\S+ host="{SHOP}" agent="a/1"$')


class WritesToMasters(ProxyCase):
    def test_a_token_is_refused_and_stays_out_of_the_log(self):
        ops = "ops.example.test"
        self.cluster_file += (f"secrets: {json.dumps(self.secrets)}\n"
                              f"serve: {json.dumps({'route': {'host': ops, 'tls': TLS}})}\n")
        self.apply(trusted_proxies=self.client)
        self.assertEqual(fetch(self.connect(), ops, "/", "POST", {"X-Forwarded-Proto": "https"}).status, 403)
        for path, status in ("/v1/kv?token=hidden", 403), ("/api?token=hidden", 503), ("/last", 503):
            self.assertEqual(fetch(self.secure(ops), ops, path, "POST").status, status)
        self.await_log(PROXY, "/last")
        self.assertNotIn("hidden", self.c.run("logs", PROXY).stdout)


class Renewal(ProxyCase):
    def test_a_certificate_does_not_lose_its_chain(self):
        authority = Path(self.c.directory, "authority")
        authority.mkdir()
        issuer, issuer_key = self_signed(authority, "DNS:authority.test")
        cert = Path(self.secrets["cert"]["file"])
        leaf = subprocess.run(["openssl", "req", "-x509", "-key", self.secrets["key"]["file"], "-subj", f"/CN={SHOP}",
                               "-CA", issuer, "-CAkey", issuer_key], check=True, capture_output=True, text=True).stdout
        for text in leaf, leaf + issuer.read_text():
            cert.write_text(text)
            self.apply()
        cert.write_text(leaf)
        self.assertIn("has no chain", self.c.run("apply", check=65).stderr)


class SharedCertificate(ProxyCase):
    def test_it_does_not_leave_with_one_service(self):
        self.apply()
        self.service("api", {"host": SHOP, "path": "/api"})
        self.c.run("deploy", "api", "1")
        Path(self.c.inventory, "services/web.yaml").unlink()
        for command in ("retire", "web"), ("apply",):
            self.assertIn("api uses its certificate", self.c.run(*command, "-y", check=77).stderr)
        self.service("api", {"host": SHOP, "path": "/api", "tls": TLS}, secrets=self.secrets)
        self.c.run("apply", "-y")
        self.assertEqual(self.curl(self.secrets["cert"]["file"], self.addresses[0], path="/api")["service"], "api")


class Balancer(ProxyCase):
    def test_it_needs_neither_a_server_name_nor_a_certificate(self):
        self.apply({"host": "new.test"}, trusted_proxies=self.client, health_path="/up")
        for name, host, path in (None, "any", "/up"), (None, SHOP, "/"), ("new.test", "new.test", "/"):
            self.assertEqual(fetch(self.secure(name), host, path).status, 200)
        default = self.handshake(None)[1]
        self.assertNotIn(b".test", default)
        self.assertIn(b"example.test", self.handshake(SHOP)[1])
        self.c.kill_shim(1)
        self.apply({"host": "a.example.test", "tls": TLS}, trusted_proxies=self.client)
        self.assertEqual(self.handshake("unknown.test")[1], default)
        self.apply()
        wait_for(self.refuses_handshake, what="the end of the default certificate")

    def refuses_handshake(self):
        try:
            return not self.handshake(None)
        except ssl.SSLError:
            return True


class Http2(ProxyCase):
    def test_the_key_and_the_routes_decide(self):
        self.apply(http2=True)
        pids = self.pids(None)
        self.await_protocol(SHOP, "h2")
        self.assertEqual("`ingress.http2: false`" in self.doctor(), self.is_old)
        self.apply({"host": RPC, "tls": TLS}, http2=False)
        self.await_protocol(RPC, "http/1.1")
        self.assertNotIn("cut answer", self.doctor())
        self.apply({"host": RPC, "tls": TLS, "protocol": "h2c"}, http2=False)
        self.await_protocol(RPC, "h2")
        self.await_protocol(SHOP, "http/1.1")
        self.assertEqual(f"keeps HTTP/2 on for {RPC}" in self.doctor(), self.is_old)
        self.assertEqual(self.pids(None), pids)


class NewerVersion(ProxyCase):
    def test_no_write_fails_while_haproxy_is_reloaded_and_upgraded(self):
        self.c.bed.exec(1, "cp /usr/sbin/haproxy /usr/local/sbin")
        self.apply(trusted_proxies=self.client)
        self.c.release("web", "2", {"bin/echo": ECHO})
        with load(self.addresses, SHOP):
            self.c.run("reload", PROXY)
            self.apply({"host": "a.example.test", "tls": TLS}, trusted_proxies=self.client)
            install_newer_haproxy(self.c.bed, 1)
            self.await_protocol(SHOP, "h2")
            self.c.run("deploy", "web", "2")
        self.assertNotIn(b".test", self.handshake(None)[1])
        # A connection that the shim keeps between its queries would delay the stop of this version.
        wait_for(lambda: "api.sock" not in self.c.bed.exec(1, "ss -x").stdout, what="a closed runtime socket")


class Frozen(ProxyCase):
    def test_it_is_critical_and_is_restarted(self):
        self.apply()
        before = self.pids(PROXY)
        self.c.bed.exec(1, "kill -STOP " + " ".join(self.workers()))
        wait_for(lambda: any(one["severity"] == "critical" and "frozen" in str(one) for one in self.problems("route")),
                 what="the problem")
        self.assertEqual(fetch(self.secure(), SHOP).status, 200)
        self.assertNotEqual(self.pids(PROXY), before)
        self.assertIn("HAProxy is frozen, and is restarted", self.c.run("events").stdout)
        wait_for(lambda: not self.problems("route"), what="the end of the problem")


EVENTS = """require("http").createServer((request, response) => {
  response.writeHead(200, {"Content-Type": "text/event-stream"});
  request.url == "/" ? response.end() : response.write("data: first\\n\\n");
  response.on("close", () => console.log("left", request.method, request.url));
}).listen(process.env.PORT)"""


class ServerSentEvents(ProxyCase):
    def test_an_event_arrives_while_the_stream_is_open(self):
        self.ingress()
        self.service("web", {"host": SHOP, "tls": TLS}, secrets=self.secrets, run=["node", "-e", EVENTS])
        self.c.run("apply", "--set", "web=1")
        for method in "GET", "POST":
            with contextlib.closing(self.secure()) as connection:
                connection.request(method, "/events", headers={"Host": SHOP})
                self.assertEqual(connection.getresponse().readline(), b"data: first\n")
            self.await_log("web", f"left {method} /events")


if __name__ == "__main__":
    unittest.main()
