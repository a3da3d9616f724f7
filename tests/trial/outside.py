"""What the cluster uses outside itself, all on one test host: DNS, payments, a pager and a certificate authority."""

import contextlib
import http.server
import json
import select
import socket
import socketserver
import subprocess
import threading
import time

from ingress_harness import Authority
from nat_case import NAME_SERVER

HOST = 7
CERTIFICATE_SECONDS = 900  # so that the masters renew it during a run


class Outside(contextlib.ExitStack):
    def __init__(self, cluster, record):
        super().__init__()
        self.bed, self.record, self.address = cluster.bed, record, cluster.bed.addr(HOST)
        self.proxies = [1, 2]  # the hosts that the site's DNS name leads to
        self.accepted_keys = set()
        self.payments_return = 0  # until then, the payment service answers 503
        self.last_calls = {}  # "charge" or "report" → (time, version)
        command = self.bed.exec_command(HOST, "/usr/bin/python3", "-c", NAME_SERVER, self.address,
                                        socket.inet_aton(self.address).hex())
        name_server = self.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE))
        self.callback(name_server.kill)
        name_server.stdout.readline()
        self.authority = self.enter_context(Authority(cluster.directory, self.live_proxy, self.address))
        self.authority.start(CERTIFICATE_SECONDS)
        self.serve(self.authority.port, self.relay_to_authority)
        self.serve(8080, PaymentsAndPager)

    def connect_to_site(self, port, first=0):
        """Like a browser, it tries each address of the name."""
        hosts = self.proxies[first % len(self.proxies):] + self.proxies
        for host in dict.fromkeys(hosts):
            with contextlib.suppress(OSError):
                return socket.create_connection((self.bed.addr(host), port), timeout=2)
        raise ConnectionError("no address of the site answers")

    def live_proxy(self):
        with self.connect_to_site(80) as probe:
            return probe.getpeername()[0]

    def serve(self, port, handler):
        server = self.enter_context(socketserver.ThreadingTCPServer(("", port), handler, bind_and_activate=False))
        server.socket.close()
        server.socket, server.daemon_threads, server.outside = self.bed.tcp_socket(HOST), True, self
        server.server_bind()
        server.server_activate()
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.callback(server.shutdown)

    def relay_to_authority(self, client, *_):
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.authority.port)) as upstream:
            other = {client: upstream, upstream: client}
            while data := (source := select.select(list(other), [], [])[0][0]).recv(1 << 16):
                other[source].sendall(data)


class PaymentsAndPager(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        outside, (_, what, version, key) = self.server.outside, self.path.split("/")
        if time.time() < outside.payments_return:
            self.send_response_only(503)
            return self.end_headers()
        if is_accepted := key in outside.accepted_keys:
            outside.last_calls[what] = (time.time(), version)
        self.send_response_only(204 if is_accepted else 403)
        self.end_headers()

    def do_POST(self):
        for alert in json.loads(self.rfile.read(int(self.headers["Content-Length"])))["alerts"]:
            self.server.outside.record.add_alert(alert)
        self.send_response_only(204)
        self.end_headers()
