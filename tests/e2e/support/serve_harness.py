"""Runs `clusterctl serve` for a harness.Cluster on a free loopback port, and talks to its HTTP API."""

import contextlib
import http.client
import json
import re
import ssl
import subprocess
import tempfile
import urllib.parse
from dataclasses import dataclass

from harness import wait_for

TIMEOUT = 120


@dataclass
class Reply:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def json(self):
        return json.loads(self.body)


class EventStream:
    """Server-sent events. Use it as a context manager."""

    def __init__(self, connection):
        self.connection = connection
        self.response = connection.getresponse()
        self.last_id = None
        if self.response.status != 200:
            raise AssertionError(f"no event stream: {self.response.status} {self.response.read()!r}")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.response.close()
        self.connection.close()

    def __iter__(self):
        """Yields (name, data) until the stream ends."""
        fields = {}
        for line in iter(self.response.readline, b""):
            key, _, value = line.decode().rstrip("\n").partition(": ")
            if key:
                fields[key] = value
                continue
            self.last_id = fields.get("id", self.last_id)
            yield fields["event"], json.loads(fields["data"])

    def until(self, name, matches=lambda data: True):
        """The data of the next such event. Pings come every 5 s, and count towards the time limit."""
        pings = 0
        for found, data in self:
            if found == name and matches(data):
                return data
            pings += found == "ping"
            if pings * 5 > TIMEOUT:
                break
        raise AssertionError(f"the stream had no matching {name} event")


class Master:
    """Starts a master, and waits until it has read the registry unless wait=False. Call close(), or use `with`."""

    def __init__(self, cluster, *options, wait=True, ca_file=None, program=None):
        self.cluster = cluster
        self.ca_file = ca_file
        self._tokens = {}
        self._log = tempfile.NamedTemporaryFile("a", dir=cluster.directory, prefix="serve-", suffix=".log")
        listen = [] if "--listen" in options else ["--listen", "127.0.0.1:0"]
        self.process = subprocess.Popen(cluster.command("serve", *listen, *options), executable=program,
                                        env=cluster.environment(),
                                        stdin=subprocess.DEVNULL, stdout=self._log, stderr=self._log)
        try:
            self.url = self.await_log(r"listening on (\S+)").group(1)
            self.port = urllib.parse.urlsplit(self.url).port
            if wait:
                wait_for(lambda: self.health()["loaded"], what="the master's first read of the registry")
        except BaseException:
            self.close()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def stop(self):
        """Sends SIGTERM, and returns the exit status."""
        self.process.terminate()
        return self.process.wait(TIMEOUT)

    def close(self):
        self.process.kill()
        self.process.wait()
        self._log.close()

    def log(self):
        """Everything that the master has printed."""
        with open(self._log.name, errors="replace") as file:
            return file.read()

    def await_log(self, pattern):
        def search():
            ended = self.process.poll() is not None
            found = re.search(pattern, self.log())
            if ended and not found:
                raise AssertionError(f"the master exited with {self.process.returncode}:\n{self.log()}")
            return found

        return wait_for(search, what=f"{pattern!r} in the master's log")

    def login_link(self):
        return self.await_log(r"(\S+/#login=\w+)\s").group(1)

    def token(self, role="operate"):
        """A token with this role, created at the first call."""
        if role not in self._tokens:
            name = f"{role}-{self.process.pid}"
            self._tokens[role] = self.cluster.run("token", "add", name, "--role", role).stdout.strip()
        return self._tokens[role]

    def _send(self, method, path, body, token, headers):
        if self.url.startswith("https:"):
            context = ssl.create_default_context(cafile=self.ca_file)
            connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=TIMEOUT, context=context)
        else:
            connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT)
        token = self.token() if token is None else token
        authorization = {"Authorization": f"Bearer {token}"} if token else {}
        connection.request(method, path, json.dumps(body) if isinstance(body, dict) else body,
                           {**authorization, **(headers or {})})
        return connection

    def request(self, method, path, body=None, token=None, headers=None, check=None):
        """A dict is sent as JSON. token=None sends an operate token, and token="" sends none."""
        with contextlib.closing(self._send(method, path, body, token, headers)) as connection:
            response = connection.getresponse()
            reply = Reply(response.status, response.headers, response.read())
        if check is not None and reply.status != check:
            raise AssertionError(f"{method} {path}: {reply.status}, not {check}: {reply.body!r}")
        return reply

    def health(self):
        return self.request("GET", "/healthz", token="", check=200).json

    def await_leader(self):
        wait_for(lambda: self.health()["leads"], what="the master's leadership")

    def get(self, path, **query):
        """The JSON of GET /api/v1/PATH."""
        return self.request("GET", f"/api/v1/{path}?{urllib.parse.urlencode(query)}".rstrip("?"), check=200).json

    def act(self, path, check=0, **body):
        """POSTs to /api/v1/PATH, and returns the finished operation. Its exit code must be `check`, unless None."""
        started = self.request("POST", f"/api/v1/{path}", body or None, check=202).json
        operation = self.get(f"operations/{started['id']}", wait=f"{TIMEOUT - 10}s")
        if operation["state"] == "running" or check not in (None, operation["exit"]):
            raise AssertionError(f"POST {path}: expected exit {check}:\n{json.dumps(operation, indent=2)}")
        return operation

    def stream(self, path="stream", token=None, headers=None):
        return EventStream(self._send("GET", f"/api/v1/{path}", None, token, headers))
