#!/usr/bin/env python3
"""The HTTP requests of webhooks, against a receiver and a proxy on loopback. It needs no hosts."""

import http.server
import json
import pathlib
import select
import socket
import ssl
import subprocess
import tempfile
import threading
import unittest

from harness import CLUSTERCTL, namespaces_permitted


class Peer(http.server.BaseHTTPRequestHandler):
    """A receiver and a proxy in one. It refuses the paths below /gone/."""

    def do_POST(self):
        self.server.message = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.seen.append((self.requestline, self.headers))
        body = f"channel_not_found\n  at {self.path}\x1b".encode() if "/gone/" in self.path else b""
        self.send_response(404 if body else 200)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)

    def do_CONNECT(self):
        self.server.seen.append((self.requestline, self.headers))
        if "Proxy-Authorization" not in self.headers:
            return self.send_error(407)
        with socket.create_connection(("127.0.0.1", int(self.path.rpartition(":")[2]))) as onward:
            self.send_response(200)
            self.end_headers()
            other = {self.connection: onward, onward: self.connection}
            while data := (ready := select.select(list(other), [], [])[0][0]).recv(65536):
                other[ready].sendall(data)

    def log_message(self, *_):
        pass


class WebhookClient(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def peer(self, tls=None):
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Peer))
        server.seen, server.at = [], f"127.0.0.1:{server.server_port}"
        server.handle_error = lambda *_: None  # the client resets a connection that it has done with
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        self.addCleanup(server.shutdown)
        return server

    def send(self, webhook, succeeds=True, wrapper=(), **environment):
        (self.top / "cluster.yaml").write_text(
            f"cluster: demo\nhosts: {{host1: {{address: 127.0.0.1}}}}\nalerts: [{{on: [crash], webhook: {webhook}}}]\n")
        done = subprocess.run([*wrapper, CLUSTERCTL, "-i", self.top, "alerts", "test"], env=environment, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        self.assertEqual(done.returncode == 0, succeeds, done.stdout)
        return done.stdout

    def test_a_refusal_shows_the_reason_but_not_the_token_in_the_url(self):
        receiver = self.peer()
        said = self.send(f"'http://{receiver.at}/gone/T0KEN12345'", succeeds=False)
        self.assertIn("404: channel_not_found at /gone/(secret)?", said)
        self.assertRegex(receiver.seen[0][1]["User-Agent"], r"^clusterctl/\d")

    def test_http_proxy_and_no_proxy(self):
        receiver, proxy = self.peer(), self.peer()
        url = f"http://{receiver.at}/hook"
        self.send(f"'{url}'", http_proxy=f"http://ops:a%40b@{proxy.at}/")
        (line, headers), = proxy.seen
        self.assertEqual((line, headers["Host"], headers["Proxy-Authorization"]),
                         (f"POST {url} HTTP/1.1", receiver.at, "Basic b3BzOmFAYg=="))
        self.send(f"'{url}'", http_proxy=proxy.at, NO_PROXY="127.0.0.0/8")
        self.send(f"'{url}'", HTTP_PROXY=proxy.at, https_proxy=proxy.at)
        self.assertEqual((len(proxy.seen), len(receiver.seen)), (1, 2))

    def test_a_chat_service_gets_its_own_message(self):
        proxy = self.peer()  # answers by itself, and forwards nothing
        standard = {"format", "cluster", "text", "alerts"}
        for url, added, keys in (
                ("hooks.slack.com/services/x", "", standard),
                ("discord.com/api/webhooks/1/x", "?wait=true", {"content", "allowed_mentions"}),
                ("discord.com/api/webhooks/1/x?thread_id=2", "&wait=true", {"content", "allowed_mentions"}),
                ("a.logic.azure.com/workflows/x", "", standard | {"type", "attachments"}),
                ("chat.googleapis.com/v1/spaces/x/messages?key=k", "", {"text"})):
            self.send(f"'http://{url}'", http_proxy=proxy.at)
            self.assertEqual((proxy.seen[-1][0], set(proxy.message)), (f"POST http://{url}{added} HTTP/1.1", keys))
            self.assertIn("[demo] test: a test by", json.dumps(proxy.message))

    def tls_peer(self):
        """Its certificate is cert.pem."""
        certificate, key = self.top / "cert.pem", self.top / "key.pem"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=test", "-addext",
                        "subjectAltName=IP:127.0.0.1", "-out", certificate, "-keyout", key], check=True,
                       capture_output=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, key)
        return self.peer(tls)

    @unittest.skipUnless(namespaces_permitted(), "it needs a mount namespace")
    def test_the_ca_bundle_of_rhel_is_trusted(self):
        webhook, bundle = f"'https://{self.tls_peer().at}/hook'", "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"
        for path, is_trusted in (bundle + ".unused", False), (bundle, True):
            script = f'mount -t tmpfs etc /etc && install -D {self.top}/cert.pem {path} && exec "$@"'
            self.send(webhook, is_trusted, ["unshare", "--mount", "sh", "-c", script, "sh"])

    def test_https_goes_through_a_tunnel(self):
        receiver, proxy = self.tls_peer(), self.peer()
        webhook = f"{{url: 'https://{receiver.at}/hook', ca: cert.pem}}"
        self.assertIn("407", self.send(webhook, succeeds=False, https_proxy=proxy.at))
        self.send(webhook, HTTPS_PROXY=f"ops:secret@{proxy.at}")
        self.assertEqual(proxy.seen[-1][0], f"CONNECT {receiver.at} HTTP/1.1")
        (line, headers), = receiver.seen
        self.assertEqual((line, headers["Proxy-Authorization"]), ("POST /hook HTTP/1.1", None))


if __name__ == "__main__":
    unittest.main()
