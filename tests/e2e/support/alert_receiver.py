"""A webhook on loopback."""

import http.server
import json
import ssl
import threading

from harness import wait_for


class Receiver(http.server.ThreadingHTTPServer):
    """Accepts messages while `status` is 200. With None it never answers, and with 400 it quotes the credentials."""

    def __init__(self, certificate=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.status = 200
        self.requests = []  # (path, status, message)
        self.authorization = None  # of the last request
        self.closing = threading.Event()
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.closing.set()
        self.shutdown()
        self.server_close()

    def await_alert(self, event, status="firing", answered=200):
        def find():
            return next((alert for _, code, message in list(self.requests) for alert in message["alerts"]
                         if (alert["event"], alert["status"], code) == (event, status, answered)), None)

        return wait_for(find, what=f"the alert {event}, {status}")


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        status = self.server.status
        message = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.authorization = self.headers["Authorization"]
        self.server.requests.append((self.path, status, message))
        if status is None:
            self.server.closing.wait()
            return
        body = f"{self.server.authorization}, key {message.get('routing_key')}".encode() if status == 400 else b""
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass
