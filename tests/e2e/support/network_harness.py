"""Services that tell a client its own address, for the tests of networks and boots."""

import json
import re
import socket
import unittest

from harness import Cluster, namespaces_permitted

# It greets with its host and the client's address, and then echoes.
GREETER = """
import os, socketserver, sys
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(f"{os.environ['CLUSTERCTL_HOST']} {self.client_address[0]}\\n".encode())
        while data := self.rfile.read1():
            self.wfile.write(data)
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer((sys.argv[1], int(os.environ["PORT"])), Handler).serve_forever()
"""


@unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
class NetworkCase(unittest.TestCase):
    """Each test has a cluster of its own, because it changes the hosts."""

    def cluster(self, hosts, **options):
        self.c = self.enterContext(Cluster(hosts, **options))
        return self.c

    def service(self, name, host, run, **keys):
        self.c.manifest(name, json.dumps({
            "service": name, "release": "none", "user": "auto", "place": {"hosts": [f"host{host}"]}, "run": run,
            "upgrade": {"observe": "0s", "drain": "0s"}, **keys}))

    def server(self, host, address="{{host.address}}", **keys):
        self.service("db", host, ["/usr/bin/python3", "-c", GREETER, address], **{
            "ports": {"main": 5432}, "health": {"ready": {"tcp": "main"}}, **keys})

    def client(self, host, run=("/bin/sleep", "9999"), **keys):
        self.service("app", host, run, connect={"db": {"service": "db", "wait": "1s"}},
                     env={"LINK": "{{connect.db.port}}"}, **keys)

    def link_port(self):
        return int(re.search(r"127\.0\.0\.1:(\d+)", self.c.run("status", "app").stdout)[1])

    def greeting(self, host, port, address="127.0.0.1", timeout=30):
        """Host 0 is this machine. None if the connection fails."""
        with self.c.bed.tcp_socket(host) if host else socket.socket() as connection:
            connection.settimeout(timeout)
            try:
                connection.connect((address, port))
                return connection.recv(100).decode().strip()
            except OSError:
                return None

    def second_address(self, host):
        return f"{self.c.bed.addr(host).rsplit('.', 1)[0]}.20{host}"

    def add_address(self, host, address):
        self.c.bed.exec(host, f"ip address add {address}/32 dev eth0")

    def advertise(self, host, address):
        old = f"address: {self.c.bed.addr(host)}}}"
        self.c.edit("../cluster", old, f"advertise: {address}, {old}")

    def drop(self, host, rule):
        self.c.bed.exec(host, "nft",
                        "add table inet test; add chain inet test in { type filter hook input priority 0; };"
                        f"add rule inet test in iif != lo {rule} drop")
