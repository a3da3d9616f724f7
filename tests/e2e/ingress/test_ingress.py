"""The ingress on test hosts, with Debian's HAProxy and pebble. Each test needs its own cluster."""

import contextlib
import json
import os
import shutil
import ssl
import unittest
from pathlib import Path

from harness import wait_for
from ingress_case import SHOP, IngressCase
from ingress_harness import ECHO, TlsConnection, fetch, fetch_plain, load, self_signed
from serve_harness import Master

SECRETS = "shim/secrets/clusterctl-certificates"


class SmokeTest(IngressCase):
    HOSTS = 1

    def test_two_lines_give_https(self):
        authority, (address,) = self.authority(), self.addresses
        self.ingress(acme=authority.settings())
        self.service("web", {"host": SHOP})
        done = self.c.run("apply", "--set", "web=1")
        self.assertIn("from cron", done.stderr)
        answer = self.curl(authority.root, address)
        self.assertTrue(answer, done.stderr)
        self.assertEqual(answer["headers"]["x-forwarded-proto"], ["https"])

        redirect = fetch_plain(address, SHOP, "/a?b=c", headers={"X-Forwarded-Proto": "https"})
        self.assertEqual((redirect.status, redirect.headers["Location"]), (308, f"https://{SHOP}/a?b=c"))
        self.assertRegex(fetch_plain(address, SHOP, "/.well-known/acme-challenge/a-_0").body, rb"^a-_0\.[\w-]{43}$")
        self.assertEqual(fetch_plain(address, "other.test", "/.well-known/acme-challenge/a%3Cb").status, 404)

        self.assertRegex(self.c.run("status").stdout, rf"https://{SHOP}/ +web +until 2")
        again = self.c.run("sync")
        self.assertEqual((again.stdout, again.stderr, authority.orders()), ("", "", 1))
        self.assertTrue(self.c.json("plan")["empty"])


class RenewalTest(IngressCase):
    HOSTS = 1

    def test_the_leader_renews_a_certificate(self):
        authority = self.authority(lifetime=6)
        self.ingress(acme=authority.settings())
        self.service("web", {"host": SHOP})
        self.c.run("apply", "--set", "web=1")
        first = self.expiry()
        authority.start()
        self.await_expiry()
        with Master(self.c):
            wait_for(lambda: self.all_serve(authority.root), 180, "the renewal")
        self.assertGreater(self.expiry(), first)


class RoutingTest(IngressCase):
    def answer(self, path="/", host=SHOP, **options):
        response = fetch_plain(self.addresses[0], host, path, **options)
        return json.loads(response.body) if response.status == 200 else {"service": response.status}

    def test_routes_follow_the_deployed_specs(self):
        self.ingress("host1")
        self.check_missing_package()
        self.service("web", {"host": [SHOP, "www.example.test"]}, count=3)
        self.service("api", {"host": SHOP, "path": "/api"})
        self.check_old_package()
        self.c.run("apply", "--set", "web=1", "--set", "api=1")
        self.assertEqual([self.answer(path)["service"] for path in ("/", "/api", "/api/x?y", "/apix")],
                         ["web", "api", "api", "web"])
        self.assertEqual([self.answer(host=host)["service"] for host in ("WWW.example.test:80", "x.test")],
                         ["web", 404])
        self.check_forwarded_headers()
        self.check_moving_a_route()
        self.check_rejected_config()
        self.check_veto()
        self.c.bed.kill(3)
        self.assertEqual({self.answer(method="POST")["host"] for _ in range(9)}, {"host1", "host2"})

    @contextlib.contextmanager
    def haproxy_replaced_by(self, path):
        self.c.bed.exec(1, "mount", "--bind", path, "/usr/sbin/haproxy")
        yield
        self.c.bed.exec(1, "umount", "--lazy", "/usr/sbin/haproxy")

    def check_missing_package(self):
        with self.haproxy_replaced_by("/dev/null"):
            self.assertIn("package haproxy", self.c.run("apply", check=65).stderr)
            self.assertIn("package haproxy", self.c.run("doctor", check=None).stdout)

    def check_old_package(self):
        old = self.c.bed.live_root(1) / "tmp/old-haproxy"
        old.write_text("#!/bin/sh\necho HAProxy version 2.4.24-0ubuntu0.22.04.1\n")
        old.chmod(0o755)
        with self.haproxy_replaced_by("/tmp/old-haproxy"):
            self.assertIn("HAProxy 2.4.24 on host1", self.c.run("apply", "--set", "api=1", check=65).stderr)
            self.assertIn("HAProxy 2.4.24", self.c.run("doctor", check=None).stdout)
        self.assertEqual(self.c.instances(check=None), {})

    def check_forwarded_headers(self):
        client = self.addresses[0].rsplit(".", 1)[0] + ".1"
        sent = {"X-Forwarded-For": "192.0.2.7", "X-Forwarded-Proto": "https", "X-Forwarded-User": "a",
                "Forwarded": "for=b"}
        headers = self.answer(headers=sent)["headers"]
        self.assertEqual({name: value for name, value in headers.items() if "forw" in name},
                         {"x-forwarded-for": [client], "x-forwarded-proto": ["http"], "x-forwarded-host": [SHOP],
                          "x-forwarded-port": ["80"]})
        pids = self.pids(None)
        self.ingress("host1", trusted_proxies=[f"{client}/32"])
        self.c.run("apply")
        headers = self.answer(headers=sent)["headers"]
        self.assertEqual((headers["x-forwarded-for"], headers["x-forwarded-proto"]), (["192.0.2.7", client], ["https"]))
        self.assertEqual(self.pids(None), pids)

    def check_moving_a_route(self):
        pids = self.pids(None)
        self.service("web", {"host": SHOP}, count=3)
        self.service("api", {"host": "www.example.test"})
        self.c.run("sync")
        self.assertEqual(self.answer("/api")["service"], "api")
        for command in (("deploy", "api", "1"), ("apply", "api")):
            self.assertIn("route of the deployed service web", self.c.run(*command, check=65).stderr)
        self.c.run("apply")
        self.assertEqual(self.answer(host="www.example.test")["service"], "api")
        self.assertEqual((self.pids(None), self.problems("route")), (pids, []))

    def check_rejected_config(self):
        self.service("api", {"host": "api.example.test"})
        with self.haproxy_replaced_by("/bin/false"):
            self.assertIn("HAProxy rejects", self.c.run("apply", check=2).stderr)
            self.assertEqual(self.answer(host="www.example.test")["service"], "api")
            self.assertEqual([one["host"] for one in self.problems("route")], ["host1"])
        self.c.run("sync")
        self.assertEqual((self.answer(host="api.example.test")["service"], self.problems("route")), ("api", []))
        self.c.run("retire", "api", "--yes")
        self.assertEqual(self.answer(host="api.example.test")["service"], 404)

    def check_veto(self):
        pids, socket = self.pids("web"), Path(self.c.live_path(1, "ingress/api.sock"))
        moved = socket.rename(socket.with_suffix(".moved"))
        wait_for(lambda: "api.sock" in self.c.run("doctor", "-l", "host1", check=None).stdout, 120, "the problem")
        self.c.release("web", "2", {"bin/echo": ECHO})
        self.assertIn("nothing was changed", self.c.run("deploy", "web", "2", check=2).stderr)
        self.assertEqual(self.pids("web"), pids)
        moved.rename(socket)


class CertificatesTest(IngressCase):
    HOSTS = 4

    def test_certificates_outlive_failures_and_hosts(self):
        authority = self.authority(self.addresses[:1])
        self.ingress("host1", acme=authority.settings())
        self.service("web", {"host": SHOP})
        self.c.run("apply", "--set", "web=1")
        self.check_new_host(authority)
        self.check_own_certificate(authority)
        self.check_lost_keys(authority)
        self.check_failed_renewal(authority)
        self.c.write("cluster.yaml", self.cluster_file)
        self.c.run("apply", "--yes")
        self.assertEqual([host for host in (1, 2, 3, 4) if self.has_keys(host)], [])

    def has_keys(self, host):
        return any(os.path.exists(self.c.live_path(host, path)) for path in (SECRETS, "ingress"))

    def check_new_host(self, authority):
        self.assertEqual([self.has_keys(host) for host in (1, 2, 3, 4)], [True, True, True, False])
        self.ingress(["host1", "host4"], acme=authority.settings())
        self.c.run("apply")
        self.assertTrue(self.curl(authority.root, self.addresses[3]))
        self.c.bed.kill(4)
        Path(self.c.root_path(4, "ingress/haproxy.cfg")).write_text("")
        self.c.bed.boot(4)
        wait_for(lambda: self.curl(authority.root, self.addresses[3]), 120, "the proxy after a boot")
        self.c.await_host(4)
        readable = self.c.bed.ssh(4, "grep -rls 'BEGIN PRIVATE' /opt/clusterctl", user="plain", check=False)
        self.assertEqual(readable.stdout, "")
        self.ingress("host1", acme=authority.settings())
        self.c.run("apply", "--yes")
        self.assertEqual((self.has_keys(4), authority.orders()), (False, 1))

    def check_own_certificate(self, authority):
        cert, key = self_signed(self.c.directory, "DNS:wrong.test")
        self.service("own", {"host": "a.own.test", "tls": {"cert": "{{secret.cert}}", "key": "{{secret.key}}"}},
                     secrets={"cert": {"file": str(cert)}, "key": {"file": str(key)}})
        self.assertIn("not valid for a.own.test", self.c.run("deploy", "own", "1", check=65).stderr)
        self_signed(self.c.directory, "DNS:*.own.test")
        self.c.run("deploy", "own", "1")
        self.assertTrue(self.curl(cert, self.addresses[0], "a.own.test"))
        pids = self.pids(None)
        self_signed(self.c.directory, "DNS:*.own.test")
        self.c.run("apply")
        self.assertTrue(self.curl(cert, self.addresses[0], "a.own.test"))
        self.assertEqual((self.pids(None), authority.orders()), (pids, 1))

    def check_lost_keys(self, authority):
        authority.start(lifetime=6)
        for host in (1, 2, 3):
            shutil.rmtree(self.c.live_path(host, SECRETS))
        self.c.run("sync")
        self.assertEqual((authority.orders(), self.problems("route")), (2, []))

    def check_failed_renewal(self, authority):
        self.await_expiry()
        authority.on_challenge = lambda _: False
        wait_for(lambda: "418" in self.c.run("apply").stderr, what="the failed renewal")
        self.c.release("web", "2", {"bin/echo": ECHO})
        self.c.run("deploy", "web", "2")
        (problem,) = self.problems("certificate")
        self.assertRegex(problem["text"], f"{SHOP} expired .* unauthorized: .*418")
        with contextlib.closing(TlsConnection(self.addresses[0], SHOP)) as connection:
            self.assertEqual(json.loads(fetch(connection, SHOP).body)["version"], "2")


class NewNameTest(IngressCase):
    HOSTS = 1

    def test_a_deploy_orders_its_certificate_and_apply_asks_before_it_ends(self):
        authority = self.authority()
        self.ingress(acme=authority.settings())
        self.service("web", {"host": SHOP})
        self.c.run("apply", "clusterctl-ingress")
        self.c.run("deploy", "web", "1")
        self.assertTrue(self.all_serve(authority.root))
        self.ingress()
        self.assertIn(f"{SHOP} loses HTTPS", self.c.run("apply", check=64).stdout)
        self.assertTrue(self.all_serve(authority.root))
        self.assertIn("this turns HTTPS off; confirmed by --yes", self.c.run("apply", "--yes").stderr)


class FirstCertificateTest(IngressCase):
    HOSTS = 1

    def test_a_site_serves_http_until_the_advised_command_gets_its_certificate(self):
        key = "-_" + "A" * 41
        authority = self.authority(externalAccountBindingRequired=True, externalAccountMACKeys={"kid": key})
        (address,), alias = self.addresses, "www.example.test"
        self.ingress()
        self.service("web", {"host": SHOP, "redirect_from": alias})
        self.c.run("apply", "--set", "web=1")
        self.ingress(acme=authority.settings())
        self.assertIn("externalAccountRequired", self.c.run("apply").stderr)
        self.assertEqual(fetch_plain(address, SHOP).status, 200)

        self.cluster_file += f"secrets: {{hmac: {{command: [printf, '%s', '{key}']}}}}\n"
        self.ingress(acme={**authority.settings(),
                           "external_account": {"key_id": "kid", "hmac_key": "{{secret.hmac}}"}})
        self.assertIn("next: clusterctl apply clusterctl-ingress", self.c.run("apply").stderr)
        with Master(self.c) as master:
            master.await_leader()
            self.c.run("apply", "clusterctl-ingress")
            wait_for(lambda: all(fetch_plain(address, name).headers["Location"] == f"https://{name}/"
                                 for name in (SHOP, alias)), what="the certificates")
            metric = f'expiry_timestamp_seconds{{service="web",route="{SHOP}/"}} '.encode()
            wait_for(lambda: metric in master.request("GET", "/metrics").body, what="the metric")
        self.assertTrue(self.all_serve(authority.root))
        with contextlib.closing(TlsConnection(address, alias)) as connection:
            self.assertEqual(fetch(connection, alias, "/a?b").headers["Location"], f"https://{SHOP}/a?b")


class LoadTest(IngressCase):
    def connect(self, name):
        return self.enterContext(contextlib.closing(TlsConnection(self.addresses[0], name)))

    def test_no_request_fails_during_a_renewal_an_upgrade_or_a_new_route(self):
        authority = self.authority(lifetime=6)
        self.ingress(acme=authority.settings())
        self.service("web", {"host": SHOP}, count=3)
        self.service("chat", {"host": "chat.example.test"})
        self.c.run("apply", "--set", "web=1", "--set", "chat=1")
        self.assertEqual(authority.answered_by, set(self.addresses))
        self.c.release("web", "2", {"bin/echo": ECHO})
        authority.start()
        self.await_expiry()

        websocket, workers = self.connect("chat.example.test"), self.workers()
        upgrade = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Key": "A" * 22 + "==",
                   "Sec-WebSocket-Version": "13"}
        self.assertEqual(fetch(websocket, "chat.example.test", headers=upgrade).status, 101)
        with load(self.addresses, SHOP) as answers:
            wait_for(lambda: self.c.run("sync") and self.all_serve(authority.root), what="the renewal")
            self.c.run("deploy", "web", "2")
            self.assertLessEqual(self.workers(), workers, "HAProxy was reloaded")

            # The old worker keeps this connection, while all the endpoints that it knows go away.
            idle = self.connect(SHOP)
            fetch(idle, SHOP)
            self.service("web", {"host": [SHOP, "new.example.test"]}, count=3)
            self.c.run("apply")
            self.assertTrue(self.all_serve(authority.root, "new.example.test"))
            self.c.run("deploy", "web", "1")
            with contextlib.suppress(ConnectionError, ssl.SSLEOFError):  # a slow machine reaches the idle timeout
                self.assertEqual(fetch(idle, SHOP).status, 200)
        self.assertEqual({answer["version"] for answer in answers}, {"1", "2"})
        ping = b"\x89\x80mask"
        websocket.sock.sendall(ping)
        self.assertEqual(websocket.sock.recv(100), ping)


class LeaderTest(IngressCase):
    def test_a_successor_completes_the_order_and_renews(self):
        authority = self.authority()
        self.ingress(acme=authority.settings())
        self.service("web", {"host": SHOP})
        self.c.run("apply")
        first = self.enterContext(Master(self.c, "--name", "first"))
        first.await_leader()
        authority.on_challenge = lambda _: first.process.kill() or True
        self.c.run("deploy", "web", "1")
        first.process.wait(180)
        self.assertIsNone(self.expiry())

        with Master(self.c, "--name", "second") as second:
            wait_for(lambda: self.all_serve(authority.root), 180, "the certificate")
            self.assertEqual((authority.orders(), self.problems("certificate")), (1, []))
            wait_for(lambda: second.get("services/web")["routes"] == self.c.json("status")["routes"], what="the API")

            authority.start(lifetime=15)
            authority.on_challenge = lambda host: host != "lost.example.test"
            self.service("web", {"host": ["brief.example.test", "lost.example.test"]})
            self.c.run("deploy", "web", "1")
            wait_for(lambda: "418" in json.dumps(second.get("problems")), 180, "the problem")
            issued = wait_for(self.expiry, 180, "the short-lived certificate")
            wait_for(lambda: self.expiry() != issued, 180, "the renewal")


class InstalledMasterTest(IngressCase):
    HOSTS = 1

    def test_an_installed_master_loads_the_ingress_and_repairs_its_routes(self):
        self.ingress()
        self.service("web", {"host": SHOP})
        self.c.run("apply", "--set", "web=1")
        self.c.run("serve", "--install", timeout=400)
        self.c.kill_shim(1)
        os.remove(self.c.live_path(1, "shim/state/ingress.json"))
        self.c.run("bootstrap")
        wait_for(lambda: os.path.exists(self.c.live_path(1, "shim/state/ingress.json")), 180, "the table")
        wait_for(lambda: fetch_plain(self.addresses[0], SHOP).status == 200, what="the route")


if __name__ == "__main__":
    unittest.main()
