"""Takes the recipes for NATS and for Redis with Sentinel through a month's tasks, under a client's load."""

import abc
import base64
import itertools
import json
import ssl
import subprocess
import threading
import time
import unittest
from pathlib import Path
from unittest import mock

from backups import BackupCluster
from harness import namespaces_permitted, wait_for
from recipe_steps import follow_steps, read_recipe, sections_of
from serve_harness import Master

HOSTS = 2, 3, 4, 5  # host1 has the registry, the master, the backups and the client


class Connection:
    def __init__(self, bed, address, port, timeout):
        self.socket = bed.tcp_socket(1)
        self.socket.settimeout(timeout)
        try:
            self.socket.connect((address, port))
        except OSError:
            self.socket.close()
            raise
        self.file = self.socket.makefile("rb")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.file.close()
        self.socket.close()

    def line(self):
        if not (line := self.file.readline()):
            raise ConnectionError("closed")
        return line.decode().rstrip()


class Redis(Connection):
    def __call__(self, *words):
        self.socket.sendall((" ".join(map(str, words)) + "\r\n").encode())
        return self.reply()

    def reply(self):
        kind, rest = (line := self.line())[0], line[1:]
        if kind == "-" or rest == "-1":
            raise ConnectionError(line)
        if kind == "*":
            return [self.reply() for _ in range(int(rest))]
        return self.line() if kind == "$" else rest


class Nats(Connection):
    def log_in(self, authority, password):
        self.line()
        self.file.close()
        context = ssl.create_default_context(cafile=authority)
        self.socket = context.wrap_socket(self.socket, server_hostname=self.socket.getpeername()[0])
        self.file = self.socket.makefile("rb")
        self.inbox = f"inbox.{time.time_ns()}"
        login = {"verbose": False, "user": "app", "pass": password, "headers": True, "no_responders": True}
        self.socket.sendall(f"CONNECT {json.dumps(login)}\r\nSUB {self.inbox} 1\r\n".encode())

    def __call__(self, subject, body=""):
        self.socket.sendall(f"PUB {subject} {self.inbox} {len(body)}\r\n{body}\r\n".encode())
        while not (line := self.line()).startswith("MSG"):
            if line.startswith(("-ERR", "HMSG")):
                raise ConnectionError(line)
            if line == "PING":
                self.socket.sendall(b"PONG\r\n")
        if "error" in (answer := json.loads(self.line())):
            raise ConnectionError(answer["error"])
        return answer


class Tasks(abc.ABC):
    """A writer notes what was acknowledged. It prints how long a write has waited, which depends on the machine."""

    def make_cluster(self, group):
        self.c = c = self.enterContext(BackupCluster(5))
        self.password = "first-password"
        self.passwords = [self.password]
        c.edit("../cluster", "groups: {", f"registry: {{hosts: [host1]}}\ngroups: {{{group}: 'host[2-5]', ")
        c.edit("../cluster", "secrets: {", "secrets: {redis_password: {env: REDIS_PASSWORD}, redis_admin: {env: ADMIN}, ")
        base = c.environment()
        self.enterContext(mock.patch.object(c, "environment", lambda: {
            **base, "NATS_PASSWORD": self.password, "REDIS_PASSWORD": self.password, "ADMIN": "it's \"admin\""}))
        self.addresses = itertools.cycle(c.bed.addr(host) for host in HOSTS)

    @abc.abstractmethod
    def connect(self, password, timeout):
        """Returns a Connection that has logged in, or raises OSError."""

    @abc.abstractmethod
    def write(self, connection, number):
        """Raises OSError unless it is acknowledged."""

    @abc.abstractmethod
    def read_all(self, connection):
        """The numbers that were written."""

    def keep_writing(self):
        passwords = (one for _ in itertools.count() for one in self.passwords[::-1])
        number = 0
        while not self.stopping.is_set():
            try:
                with self.connect(next(passwords), 0.4) as connection:
                    while not self.stopping.wait(0.02):
                        self.write(connection, number)
                        self.acknowledged[number] = time.monotonic()
                        number += 1
            except OSError:
                self.stopping.wait(0.02)

    def ask(self, question):
        def attempt():
            try:
                with self.connect(self.password, 10) as connection:
                    return question(connection)
            except OSError:
                return None
        return wait_for(attempt, 120, "an answer")

    def check(self, task):
        now = time.monotonic()
        wait_for(lambda: self.acknowledged[len(self.acknowledged) - 1] > now, 120, f"writes after {task}")
        rows = dict(self.acknowledged)
        self.assertEqual(rows.keys() - self.ask(self.read_all), set(), task)
        times = list(rows.values())[self.checked:]
        self.checked = len(rows) - 1
        print(f"{task}: a write waited {max(b - a for a, b in zip(times, times[1:])):.2f} s at most", flush=True)

    def run_tasks(self, service, start_template, old, new):
        c, self.stopping, self.acknowledged, self.checked = self.c, threading.Event(), {}, 0
        self.enterContext(Master(c)).await_leader()
        writer = threading.Thread(target=self.keep_writing)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(self.stopping.set)
        wait_for(lambda: self.acknowledged, 120, "the first write")

        def pids():
            return {one["pid"] for one in c.instances(service).values()}

        before, path = pids(), Path(c.inventory, "templates", start_template)
        path.write_text(path.read_text().replace(old, new))
        c.text("apply", service, "--yes")
        self.assertEqual(pids() & before, set())
        self.check("upgrade")

        before, self.password = pids(), "second 'pass\"word"
        self.passwords.append(self.password)
        c.text("apply", service, "--yes")
        self.assertEqual(pids(), before)
        self.passwords.pop(0)
        self.check("rotation")
        for _ in HOSTS:
            with self.assertRaises(OSError), self.connect("first-password", 10) as connection:
                self.write(connection, -1)

        for index in range(3):
            used = {one["host"] for one in c.endpoints(service)}
            c.text("migrate", f"{service}/{index}", "--to", min({f"host{host}" for host in HOSTS} - used))
        self.check("moves")

        c.append(f"services/{service}.yaml", "backup: {schedule: '0 0 29 2 *'}\n")
        c.text("apply", service, "--yes")

        def snapshots():
            return {one["backup"]["last"]["snapshot"] for one in c.instances(service, check=None).values()}

        first = snapshots()
        c.edit(service, "0 0 29 2 *", "* * * * *")
        c.text("apply", service, "--yes")
        first |= snapshots()
        wait_for(lambda: not snapshots() & first, 400, "a scheduled backup of each")
        c.edit(service, "* * * * *", "0 0 29 2 *")
        c.text("apply", service, "--yes")
        self.check("backups")

        for host in sorted({one["host"] for one in c.endpoints(service)}):
            c.text("stop", "--host", host, "--yes")
            c.bed.shutdown(int(host[-1]))
            c.bed.boot(int(host[-1]))
            c.await_host(int(host[-1]))
            c.text("start", "--host", host)
        self.check("reboots")


@unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
class NatsTest(Tasks, unittest.TestCase):
    def make_certificates(self):
        home = Path(self.c.directory, "nats")
        home.mkdir()
        self.authority = Path(self.c.inventory, "templates/nats-ca.pem")
        request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2".split()
        subprocess.run([*request, "-subj", "/CN=ca", "-keyout", home / "ca.key", "-out", self.authority],
                       check=True, capture_output=True)
        for host in HOSTS:
            made = subprocess.run([*request, "-subj", f"/CN=host{host}", "-CA", self.authority, "-CAkey", home / "ca.key",
                                   "-addext", f"subjectAltName=IP:{self.c.bed.addr(host)}", "-keyout", "-"],
                                  check=True, capture_output=True)
            (home / f"host{host}.pem").write_bytes(made.stdout)
        return {host: (home / f"host{host}.pem").read_text().splitlines()[2] for host in HOSTS}

    def connect(self, password, timeout):
        connection = Nats(self.c.bed, next(self.addresses), 4222, timeout)
        connection.log_in(self.authority, password)
        return connection

    def write(self, connection, number):
        connection("orders", str(number))

    def read_all(self, connection):
        last = connection("$JS.API.STREAM.INFO.orders")["state"]["last_seq"]
        found = (connection("$JS.API.STREAM.MSG.GET.orders", json.dumps({"seq": seq})) for seq in range(1, last + 1))
        return {int(base64.b64decode(one["message"]["data"])) for one in found}

    def test_tasks(self):
        self.make_cluster("brokers")
        keys = self.make_certificates()
        follow_steps(self.c, read_recipe("nats.md"))
        self.ask(lambda nats: nats("$JS.API.STREAM.CREATE.orders", json.dumps({"name": "orders", "num_replicas": 3})))
        self.run_tasks("nats", "nats-start.conf.mustache", "10G", "11G")
        for host, other in itertools.permutations(HOSTS, 2):
            found = self.c.bed.exec(host, "grep", "-rlF", "--", keys[other], "/opt/clusterctl", check=False)
            self.assertEqual(found.stdout, "", f"the key of host{other}")

        self.c.append("templates/nats.conf.mustache", "max_subscriptions: 1000\nserver_tags: [new]\nport: 1\n")
        self.assertIn("NATS has refused the config", self.c.text("apply", "nats", "--yes", check=3))


@unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
class SentinelTest(Tasks, unittest.TestCase):
    def connect(self, password, timeout):
        with Redis(self.c.bed, next(self.addresses), 26379, timeout) as sentinel:
            address, port = sentinel("sentinel", "get-master-addr-by-name", "main")
        connection = Redis(self.c.bed, address, int(port), timeout)
        connection("auth", json.dumps(password))
        return connection

    def write(self, connection, number):
        connection("sadd", "orders", number)
        if connection("wait", 1, 300) == "0":
            raise ConnectionError("no replica has it")

    def read_all(self, connection):
        return set(map(int, connection("smembers", "orders")))

    def test_tasks(self):
        self.make_cluster("cache")
        follow_steps(self.c, sections_of(read_recipe("redis.md"))["With Sentinel"])
        self.run_tasks("redis", "replica.conf.mustache", "appendonly yes", "appendonly yes\nmaxclients 900")
        self.c.text("restart", "sentinel")
        self.c.text("migrate", "sentinel/0")
        self.c.text("restart", "redis")
        self.check("changes of the Sentinels")


if __name__ == "__main__":
    unittest.main()
