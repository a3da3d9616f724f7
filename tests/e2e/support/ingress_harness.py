"""A certificate authority, an application and clients for the tests of the ingress."""

import concurrent.futures
import contextlib
import http.client
import http.server
import itertools
import json
import os
import socket
import ssl
import subprocess
import tempfile
import threading
from pathlib import Path

from harness import wait_for
from reserved_port import reserved_port

# Answers with what it has received. After an upgrade to a WebSocket, it echoes every byte.
# /hang never answers, and logs when its client has left.
ECHO = r"""#!/usr/bin/python3
import base64, hashlib, json, os, socketserver

class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        request, headers = self.rfile.readline().decode().split(), {}
        for line in iter(lambda: self.rfile.readline().decode().strip(), ""):
            name, _, value = line.partition(": ")
            headers.setdefault(name.lower(), []).append(value)
        if "sec-websocket-key" in headers:
            key = headers["sec-websocket-key"][0] + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
            accept = base64.b64encode(hashlib.sha1(key.encode()).digest())
            self.wfile.write(b"HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: websocket\r\n"
                             b"Sec-WebSocket-Accept: %s\r\n\r\n" % accept)
            while data := self.rfile.read1():
                self.wfile.write(data)
        elif "/hang" in request:
            print("hanging", flush=True)
            try:
                self.rfile.read()
            finally:
                print("abandoned", flush=True)
        elif request:
            facts = {name: os.environ["CLUSTERCTL_" + name.upper()] for name in ("service", "version", "host")}
            body = json.dumps({**facts, "path": request[1], "headers": headers}).encode()
            self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))

class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address, request_queue_size = True, 128

Server(("", int(os.environ["PORT"])), Handler).serve_forever()
"""


def self_signed(directory, name, days=30):
    """Writes cert.pem and key.pem for a subject alternative name, and returns their paths."""
    cert, key = Path(directory, "cert.pem"), Path(directory, "key.pem")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-subj", "/CN=test", "-addext", f"subjectAltName={name}", "-out", cert, "-keyout", key,
                    "-days", str(days)], check=True, capture_output=True)
    return cert, key


def fetch(connection, host, path="/", method="GET", headers=None):
    """Returns the response, with its `body`."""
    connection.request(method, path, headers={"Host": host, **(headers or {})})
    response = connection.getresponse()
    response.body = response.read()
    return response


def fetch_plain(address, host, path="/", **options):
    with contextlib.closing(http.client.HTTPConnection(address, timeout=60)) as connection:
        return fetch(connection, host, path, **options)


class TlsConnection(http.client.HTTPConnection):
    """Verifies nothing, because the authority's root changes with each start. It reconnects only when told to close."""

    def __init__(self, address, name):
        super().__init__(address, 443, timeout=60)
        self.name = name

    def connect(self):
        super().connect()
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        self.sock = context.wrap_socket(self.sock, server_hostname=self.name)


@contextlib.contextmanager
def load(addresses, name):
    """POSTs to each proxy on new and on keep-alive connections, and yields the list of answers. None may fail."""
    answers, finished = [], threading.Event()

    def send(address, keeps_alive):
        with contextlib.closing(TlsConnection(address, name)) as connection:
            while not finished.wait(0.02):
                response = fetch(connection, name, method="POST")
                if response.status != 200:
                    raise AssertionError(f"{address}: {response.status} after {len(answers)} answers")
                answers.append(json.loads(response.body))
                if not keeps_alive:
                    connection.close()

    with concurrent.futures.ThreadPoolExecutor(2 * len(addresses)) as pool:
        clients = [pool.submit(send, *client) for client in itertools.product(addresses, (False, True))]
        try:
            wait_for(lambda: answers, what="the first answer")
            yield answers
        finally:
            finished.set()
            for client in clients:
                client.result()


class Authority(contextlib.ExitStack):
    """Pebble on loopback. Every name resolves to a balancer, which passes challenges to the proxies in turn."""

    def __init__(self, directory, proxies, address="127.0.0.1"):
        """`proxies` may be a function that chooses one. The caller relays `port` of any other `address` to loopback."""
        super().__init__()
        self._address = address
        self.directory = Path(tempfile.mkdtemp(dir=directory))
        self.root = self.directory / "root.pem"
        self.answered_by = set()
        self.on_challenge = lambda host: True  # False: the name does not lead to the proxies
        self._cert, self._key = self_signed(self.directory, f"IP:127.0.0.1,IP:{address}")
        self.port, self._management, self._dns = reserved_port(), reserved_port(), reserved_port()
        self._pebble = None
        self._balancer = self._balance(iter(proxies, None) if callable(proxies) else itertools.cycle(proxies))
        self._spawn("pebble-challtestsrv", "-dns01", f"127.0.0.1:{self._dns}", "-defaultIPv6", "", "-http01", "",
                    "-https01", "", "-tlsalpn01", "", "-management", f"127.0.0.1:{reserved_port()}")

    def settings(self):
        return {"email": "ops@example.com", "accept_terms": True, "ca_file": str(self._cert),
                "directory": f"https://{self._address}:{self.port}/dir"}

    def start(self, lifetime=90 * 86400, **settings):
        """Also restarts it, with a new root and without accounts."""
        if self._pebble:
            self._pebble.kill()
            self._pebble.wait()
        config = self.directory / "pebble.json"
        config.write_text(json.dumps({"pebble": {
            "listenAddress": f"127.0.0.1:{self.port}", "managementListenAddress": f"127.0.0.1:{self._management}",
            "certificate": str(self._cert), "privateKey": str(self._key), "httpPort": self._balancer,
            "certificateValidityPeriod": lifetime, **settings}}))
        self._pebble = self._spawn("pebble", "-strict", "-config", config, "-dnsserver", f"127.0.0.1:{self._dns}")
        wait_for(lambda: all(map(self._listens, (self.port, self._management, self._dns))), 180, "the start of pebble")
        subprocess.run(["curl", "-fsS", "--noproxy", "*", "--cacert", self._cert, "-o", self.root,
                        f"https://127.0.0.1:{self._management}/roots/0"], check=True)

    def orders(self):
        return (self.directory / "log").read_text().count("Added order")

    @staticmethod
    def _listens(port):
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    def _spawn(self, *command):
        # With several threads, pebble can hang on concurrent orders.
        environment = {"PATH": os.environ["PATH"], "GOMAXPROCS": "1", "PEBBLE_VA_NOSLEEP": "1",
                       "PEBBLE_WFE_NONCEREJECT": "20", "PEBBLE_AUTHZREUSE": "0"}
        with open(self.directory / "log", "a") as log:
            process = self.enter_context(subprocess.Popen(command, env=environment, stdout=log, stderr=log))
        self.callback(process.kill)
        return process

    def _balance(self, proxies):
        authority = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                if not authority.on_challenge(self.headers["Host"].split(":")[0]):
                    return self.send_error(418)
                proxy = next(proxies)
                response = fetch_plain(proxy, self.headers["Host"], self.path)
                authority.answered_by.add(proxy)
                self.send_response(response.status)
                self.end_headers()
                self.wfile.write(response.body)

            def log_message(self, *_):
                pass

        server = self.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.callback(server.shutdown)
        return server.server_port
