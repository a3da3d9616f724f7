"""A real etcd with TLS and a login."""

import base64
import json
import os
import random
import ssl
import subprocess
import urllib.request

from harness import wait_for

PASSWORD = "open sesame"


class Etcd:
    """One member, by default on a random loopback address. The user `deploy` may use only /clusterctl/demo/."""

    def __init__(self, directory, address=None, port=12370, peer_port=12380):
        address = address or "127." + ".".join(str(random.randint(1, 250)) for _ in range(3))
        self.url = f"https://{address}:{port}"
        self.certificate, self.key = (os.path.join(directory, name) for name in ("etcd.pem", "etcd.key"))
        # The gateway presents the server's certificate as a client, from 127.0.0.1.
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-subj", "/O=test", "-addext", f"subjectAltName=IP:{address},IP:127.0.0.1",
                        "-keyout", self.key, "-out", self.certificate], check=True, capture_output=True)
        peer = f"http://{address}:{peer_port}"
        self.data = f"{directory}/etcd"
        self.command = [
            "etcd", f"--data-dir={self.data}", f"--listen-client-urls={self.url}",
            f"--advertise-client-urls={self.url}", f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}", "--bcrypt-cost=4",
            f"--cert-file={self.certificate}", f"--key-file={self.key}", f"--trusted-ca-file={self.certificate}",
            "--client-cert-auth"]
        self.start()

    def start(self):
        self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                        stderr=subprocess.DEVNULL)

    def restart_after(self, action):
        self.close()
        action()
        self.start()
        wait_for(self.accepts_login, what="etcd's restart")

    def accepts_login(self):
        try:
            return self.post("auth/authenticate", name="deploy", password=PASSWORD)
        except OSError:
            return None

    def close(self):
        self.process.kill()
        self.process.wait()

    def request(self, path, body=None):
        context = ssl.create_default_context(cafile=self.certificate)
        context.load_cert_chain(self.certificate, self.key)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                             urllib.request.HTTPSHandler(context=context))
        with opener.open(f"{self.url}/{path}", body, timeout=60) as response:
            return response.read().decode()

    def post(self, path, **body):
        return self.request(f"v3/{path}", json.dumps(body).encode())

    def serves(self):
        try:
            return self.post("kv/range", key=encoded("x"))
        except OSError:
            return None

    def require_login(self):
        wait_for(self.serves, what="etcd's start")
        for name in ("root", "deploy"):
            self.post("auth/user/add", name=name, password=PASSWORD)
            self.post("auth/role/add", name=name)
            self.post("auth/user/grant", user=name, role=name)
        self.post("auth/role/grant", name="deploy", perm={
            "permType": "READWRITE", "key": encoded("/clusterctl/demo/"), "range_end": encoded("/clusterctl/demo0")})
        self.post("auth/enable")


def encoded(text):
    return base64.b64encode(text.encode()).decode()
