"""A site behind the ingress."""

import contextlib
import http.client
import subprocess
from pathlib import Path

from harness import wait_for
from ingress_case import SHOP, IngressCase
from ingress_harness import fetch, fetch_plain


class SiteCase(IngressCase):
    HOSTS = 1

    def get(self, path="/", host=SHOP, **headers):
        return fetch_plain(self.addresses[0], host, path, headers=headers)

    def connect(self):
        connection = self.enterContext(contextlib.closing(http.client.HTTPConnection(self.addresses[0], timeout=60)))
        connection.connect()
        return connection

    def websocket(self):
        connection = self.connect()
        upgrade = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Key": "A" * 22 + "=="}
        self.assertEqual(fetch(connection, SHOP, headers=upgrade).status, 101)
        return connection.sock

    def await_log(self, service, text):
        wait_for(lambda: text in self.c.run("logs", service).stdout, what=f"{text} in the log of {service}")

    def users(self, password):
        """Returns the manifest's `secrets`."""
        self.hash = subprocess.check_output(["openssl", "passwd", "-6", password], text=True).strip()
        Path(self.c.directory, "users").write_text(f"staff:{self.hash}\n")
        return {"staff": {"file": f"{self.c.directory}/users"}}
