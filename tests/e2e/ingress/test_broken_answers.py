"""Compares the ingress with nginx, in front of an instance that breaks its answers in every way.

docs/reference/ingress.md names the two exceptions: answers with neither a length nor chunks, and may_repeat().
"""

import collections
import concurrent.futures
import itertools
import subprocess
import unittest
from pathlib import Path

from harness import wait_for
from ingress_case import SHOP
from ingress_harness import self_signed
from newer_haproxy import install_newer_haproxy
from reserved_port import reserved_port
from serve_harness import Master
from site_case import SiteCase

PORT = 8300
WHOLE = "first half, second half"
# The path is /FAULT/MOMENT/... An early answer is whole, but the instance does not read the request's body.
INSTANCE = r"""#!/usr/bin/python3
import os, socket, socketserver, struct
OK = b"HTTP/1.1 200 OK\r\n"
SIZED, CHUNKED = OK + b"Content-Length: 23\r\n\r\n", OK + b"Transfer-Encoding: chunked\r\n\r\n"
SENT = {"unread": b"", "before": b"", "during": OK + b"Content-Le", "after": SIZED, "sized": SIZED + b"first half",
        "chunked": CHUNKED + b"a\r\nfirst half\r\n",
        "early": SIZED + b"first half, second half", "whole": SIZED + b"first half, second half"}

class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        head = list(iter(lambda: self.rfile.readline().decode().lower().split(), []))
        if not head:
            return
        path = head[0][1]
        fault, moment = path.split("/")[1:3]
        with open("/flags/taken", "a") as file:
            file.write(path + "\n")
        if moment not in ("unread", "early"):
            self.rfile.read(sum(int(line[1]) for line in head if line[0] == "content-length:"))
        self.wfile.write(SENT[moment])
        if fault == "stall":
            self.rfile.read()
        if fault == "reset":
            self.request.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.rfile.close()
        os.close(self.request.detach())

socketserver.ThreadingTCPServer.request_queue_size = 128
socketserver.ThreadingTCPServer(("", int(os.environ["PORT"])), Handler).serve_forever()
"""
NGINX = """daemon off; master_process off; pid nginx.pid; events {{}}
http {{
  access_log off; client_max_body_size 0; client_body_temp_path body; proxy_temp_path proxy;
  server {{
    listen 127.0.0.1:{http}; listen 127.0.0.1:{https} ssl http2; listen 127.0.0.1:{h2c} http2;
    ssl_certificate cert.pem; ssl_certificate_key key.pem;
    location / {{ proxy_pass http://{instance}; proxy_http_version 1.1; proxy_read_timeout {stall}; }}
    location /drop/whole {{ proxy_pass http://{instance}; }}
  }}
}}
"""
STALL = "2s"
PROTOCOLS = {"http": ("http://plain.test", "--http1.1"), "https": (f"https://{SHOP}", "--http1.1"),
             "h2": (f"https://{SHOP}", "--http2"), "h2c": ("http://plain.test", "--http2-prior-knowledge")}
BODIES = {"get": None, "post": "order=1", "upload": "x" * 3_000_000}
FAULTS = "drop", "reset", "stall"
MOMENTS = "unread", "before", "during", "after", "sized", "chunked", "early"

Row = collections.namedtuple("Row", "fault moment request protocol")
Visit = collections.namedtuple("Visit", "exit status version body")


def path_of(row, proxy):
    return "/".join(["", *row, proxy])


def visit(row, proxy, address):
    """The request is the second of its connection. Debian 12's curl cannot reuse one with h2c."""
    site, option = PROTOCOLS[row.protocol]
    # After an early answer over HTTP/2, curl can wait in vain to send the rest.
    limit = "20" if (row.moment, row.request, row.protocol[:2]) == ("early", "upload", "h2") else "120"
    options = ["-sk", option, "--noproxy", "*", "--max-time", limit, "--connect-to", f"::{address}"]
    first = [] if row.protocol == "h2c" else [*options, "-o", "/dev/null", f"{site}/drop/whole", "--next"]
    body = ["-H", "Expect:", "--data-binary", "@-"] if BODIES[row.request] else []
    done = subprocess.run(["curl", *first, *options, *body, "-w", "%{stderr}%{http_code} %{http_version}",
                           site + path_of(row, proxy)], input=BODIES[row.request], capture_output=True, text=True)
    return Visit(done.returncode, *done.stderr.split(), done.stdout)


def hides_a_cut(one):
    return (one.exit, one.status) == (0, "200") and one.body != WHOLE


def may_repeat(row):
    """HAProxy 2.6 can lose the answer if a connection closes while it writes a body to it."""
    return row.request == "upload" and row.moment in ("unread", "early") and row.fault != "stall"


class TableCase(SiteCase):
    def start_both(self, **settings):
        cert, key = self_signed(self.c.directory, f"DNS:{SHOP}")
        self.ingress(**settings)
        self.service("web", [{"host": SHOP, "tls": {"cert": "{{secret.cert}}", "key": "{{secret.key}}"}},
                             {"host": "plain.test"},
                             {"host": [SHOP, "plain.test"], "path": "/stall", "timeout": STALL}],
                     ports={"http": PORT}, health={"ready": {"tcp": "http"}, "start_timeout": "2m"}, upgrade={},
                     secrets={"cert": {"file": str(cert)}, "key": {"file": str(key)}})
        self.c.release("web", "2", {"bin/echo": INSTANCE})
        self.c.run("apply", "--set", "web=2")
        self.ports = {name: reserved_port() for name in ("http", "https", "h2c")}
        self.ports["h2"] = self.ports["https"]
        Path(self.c.directory, "nginx.conf").write_text(
            NGINX.format(**self.ports, instance=f"{self.addresses[0]}:{PORT}", stall=STALL))
        nginx = self.enterContext(subprocess.Popen(
            ["nginx", "-p", self.c.directory, "-c", "nginx.conf", "-e", "nginx.log"]))
        self.addCleanup(nginx.kill)
        wait_for(lambda: self.theirs(Row("drop", "whole", "get", "http")).body == WHOLE, what="the start of nginx")

    def ours(self, row):
        return visit(row, "ours", f"{self.addresses[0]}:")

    def theirs(self, row):
        return visit(row, "nginx", f"127.0.0.1:{self.ports[row.protocol]}")

    def offered_protocols(self):
        return [name for name in PROTOCOLS if self.ours(Row("drop", "whole", "upload", name)) ==
                (0, "200", "2" if name.startswith("h2") else "1.1", WHOLE)]

    def compare(self, faults=FAULTS, moments=MOMENTS):
        self.start_both()
        is_old = "version 2.6." in self.c.bed.exec(1, "haproxy -v").stdout
        protocols = self.offered_protocols()
        self.assertEqual(protocols, ["http", "https"] if is_old else list(PROTOCOLS))
        rows = list(map(Row._make, itertools.product(faults, moments, BODIES, protocols)))
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            visits = list(zip(rows, pool.map(self.ours, rows), pool.map(self.theirs, rows)))
        taken = collections.Counter((self.c.bed.live_root(1) / "flags/taken").read_text().split())
        wrong = []
        for row, ours, theirs in visits:
            runs = taken[path_of(row, "ours")], taken[path_of(row, "nginx")]
            if row.request != "get" and not 1 <= runs[0] <= runs[1] + (is_old and may_repeat(row)):
                wrong.append(f"{row} ran {runs[0]} times, and behind nginx {runs[1]} times: {ours[:2]}")
            if hides_a_cut(ours):
                wrong.append(f"{row} looks whole: {ours}; nginx gave {theirs[:2]}")
            if row.request != "get" and row.moment == "before" and ours.status not in ("502", "504"):
                wrong.append(f"{row} got no error page: {ours}")
        self.assertFalse(bool(wrong), "\n".join(["", *wrong]))


class Smoke(TableCase):
    def test_a_dropped_post_runs_once_and_a_cut_answer_fails(self):
        self.compare(["drop"], ["before", "chunked"])


class KeptHttp2(TableCase):
    def test_a_dropped_post_gets_one_502_and_counts_once(self):
        self.start_both(http2=True)
        master = self.enterContext(Master(self.c))
        for request in "post", "upload":
            row = Row("drop", "before", request, "h2")
            self.assertEqual(self.ours(row)[:3], (0, "502", "2"))
            self.await_log("clusterctl-ingress", f'{path_of(row, "ours")} HTTP/2.0"')
        for name, count in ("requests", 4), ("errors", 2):
            line = f'route_{name}_total{{service="web",route="{SHOP}/",host="host1"}} {count}\n'
            wait_for(lambda: line.encode() in master.request("GET", "/metrics").body, what=line)


class InstalledHaproxy(TableCase):
    def test_every_row(self):
        self.compare()


class NewerHaproxy(TableCase):
    def test_every_row(self):
        install_newer_haproxy(self.c.bed, 1)
        self.assertIn("version 3.0.", self.c.bed.exec(1, "haproxy -v").stdout)
        self.compare()


if __name__ == "__main__":
    unittest.main()
