"""Real clients and servers behind the ingress: Socket.IO, gRPC, and those of the Python and Node.js recipes."""

import concurrent.futures
import contextlib
import http.client
import json
import os
import re
import socket
import threading
import unittest
from pathlib import Path
from unittest import mock

import yaml
from harness import TOP, wait_for
from ingress_case import SHOP, IngressCase
from ingress_harness import fetch, fetch_plain, self_signed

# No heartbeat may fall into a drain: Debian 12's polling client never reconnects after a POST has got a 400.
SOCKET_IO = """#!/usr/bin/python3
import os, aiohttp.web, socketio
server, app = socketio.AsyncServer(ping_interval=240), aiohttp.web.Application()
server.on("who", lambda _: [os.environ["CLUSTERCTL_VERSION"], os.getpid()])
server.attach(app)
aiohttp.web.run_app(app, port=int(os.environ["PORT"]), shutdown_timeout=1)
"""
GRPC = """#!/usr/bin/python3
import concurrent.futures, os, grpc
version = os.environ["CLUSTERCTL_VERSION"].encode()
server = grpc.server(concurrent.futures.ThreadPoolExecutor(), [grpc.method_handlers_generic_handler("Shop", {
    "Version": grpc.unary_unary_rpc_method_handler(lambda *_: version),
    "Echo": grpc.stream_stream_rpc_method_handler(lambda requests, _: requests)})])
server.add_insecure_port("0.0.0.0:" + os.environ["PORT"])
server.start()
server.wait_for_termination()
"""
DJANGO = """
from django import conf, core, http, urls
import django.core.wsgi
conf.settings.configure(ROOT_URLCONF=__name__, SECRET_KEY="test", ALLOWED_HOSTS=ALLOWED_HOSTS,
                        MIDDLEWARE=["django.middleware.common.CommonMiddleware"])
urlpatterns = [urls.re_path("", lambda request: http.HttpResponse(request.body))]
application = core.wsgi.get_wsgi_application()
"""
NODE = """const app = require("http").createServer((request, response) => setTimeout(() => request.pipe(response), 50));
"""
# Exposes its link, so that the test can be the link's client.
RELAY = """const net = require("net");
net.createServer((client) => {
  const link = net.connect(process.env.LINK, "127.0.0.1");
  for (const [from, to] of [[client, link], [link, client]]) from.on("error", () => to.destroy()).pipe(to);
}).listen(process.env.PORT);
"""


def recipe(page, language):
    return re.search(f"```{language}\n(.*?)```", Path(TOP, "docs/recipes", page).read_text("utf-8"), re.S).group(1)


@contextlib.contextmanager
def repeating(*calls):
    """Repeats each call in its own thread, and yields the set of their results. None may fail."""
    results, finished = {call() for call in calls}, threading.Event()

    def repeat(call):
        while not finished.wait(0.05):
            results.add(call())

    with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
        threads = [pool.submit(repeat, call) for call in calls]
        try:
            yield results
        finally:
            finished.set()
            for thread in threads:
                thread.result()


class ClientCase(IngressCase):
    HOSTS = 1

    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch.dict(os.environ, no_proxy="*"))
        self.ingress()

    def deploy(self, files, **keys):
        self.c.manifest("web", json.dumps({
            "service": "web", "place": {"group": "all", "count": 2}, "run": ["bin/run"], "user": "nobody",
            "ports": {"http": "auto"}, "upgrade": {"drain": "3s"}, **keys,
            "health": {"ready": {"tcp": "http"}, **keys.get("health", {}), "start_timeout": "3m"}}))
        for version in "1", "2":
            self.c.release("web", version, files)
        self.c.run("apply", "--set", "web=1")


class SocketIoTest(ClientCase):
    def connect(self, **options):
        import socketio  # only --full installs it
        client = socketio.Client(request_timeout=60, handle_sigint=False)
        self.addCleanup(client.disconnect)
        client.connect(f"http://{SHOP}", wait_timeout=60, **options)
        return client

    def check_new_clients(self, version):
        clients = [self.connect(transports=transports) for transports in [None] * 6 + [["polling"]] * 4]
        self.assertEqual([client.transport() for client in clients], ["websocket"] * 6 + ["polling"] * 4)
        self.assertEqual([answer[0] for answer in {tuple(client.call("who")) for client in clients}], [version] * 2)
        return clients

    def test_clients_connect_and_reconnect_through_a_rolling_upgrade(self):
        import socketio
        resolve = socket.getaddrinfo
        self.enterContext(mock.patch("socket.getaddrinfo", lambda _, *more: resolve(self.addresses[0], *more)))
        self.deploy({"bin/run": SOCKET_IO}, route={"host": SHOP, "sticky": True})
        clients = self.check_new_clients("1")
        self.c.run("deploy", "web", "2")

        def version_of(client):
            with contextlib.suppress(socketio.exceptions.SocketIOError):
                return client.call("who", timeout=5)[0]

        wait_for(lambda: all(version_of(client) == "2" for client in clients), 120, "the reconnections")
        # An instance that has had only long polls may be set aside until the proxy's next reading.
        wait_for(lambda: len({fetch_plain(self.addresses[0], SHOP).headers["Set-Cookie"] for _ in range(2)}) == 2,
                 what="both instances in the rotation")
        self.check_new_clients("2")


class GrpcTest(ClientCase):
    def test_no_call_fails_during_a_rolling_upgrade(self):
        import grpc  # only --full installs it
        cert, key = self_signed(self.c.directory, f"DNS:{SHOP}")
        self.deploy({"bin/run": GRPC}, secrets={"cert": {"file": str(cert)}, "key": {"file": str(key)}},
                    route={"host": SHOP, "protocol": "h2c",
                           "tls": {"cert": "{{secret.cert}}", "key": "{{secret.key}}"}})
        channel = self.enterContext(grpc.secure_channel(
            f"ipv4:{self.addresses[0]}:443", grpc.ssl_channel_credentials(cert.read_bytes()),
            [("grpc.ssl_target_name_override", SHOP), ("grpc.enable_http_proxy", 0), ("grpc.enable_retries", 0)]))
        version, echo = channel.unary_unary("/Shop/Version"), channel.stream_stream("/Shop/Echo")
        with repeating(lambda: version(b"", 60), lambda: b"".join(echo(iter([b"a", b"b"]), 60))) as results:
            self.c.run("deploy", "web", "2")
        self.assertEqual(results, {b"1", b"2", b"ab"})
        with self.assertRaises(grpc.RpcError) as failed:
            channel.unary_unary("/Shop/Missing")(b"", 60)
        self.assertEqual(failed.exception.code(), grpc.StatusCode.UNIMPLEMENTED)


class RecipeCase(ClientCase):
    def check_recipe(self, page, files, *keys):
        manifest = yaml.safe_load(recipe(page, "yaml").replace("venv/bin/python", "/usr/bin/python3"))
        environment = {name: value for name, value in manifest["env"].items() if "{{" not in value}
        self.deploy(files, env=environment, place={"hosts": ["host1"]},
                    **{key: manifest[key] for key in ("run", "workdir", "health", "route", *keys)})
        self.c.manifest("relay", json.dumps({
            "service": "relay", "release": "none", "place": {"hosts": ["host1"]}, "run": ["node", "-e", RELAY],
            "ports": {"main": "auto"}, "health": {"ready": {"tcp": "main"}, "start_timeout": "3m"},
            "connect": {"web": "web"}, "env": {"LINK": "{{connect.web.port}}"}}))
        self.c.run("deploy", "relay")
        site = manifest["route"]["host"]
        ways = [(80, site), (self.c.instances("relay")["relay/0"]["ports"]["main"], "127.0.0.1")]

        slow = [self.connect(port) for port, _ in ways * 4]
        for connection, (_, host) in zip(slow, ways * 4):
            connection.request("POST", "/", b"a", {"Host": host, "Content-Length": "2"})
        self.assertEqual(fetch_plain(self.addresses[0], site).status, 200)
        for connection in slow:
            connection.send(b"b")
            self.assertEqual(connection.getresponse().read(), b"ab")
            connection.close()

        with repeating(*(self.pooled_client(*way) for way in ways * 2)) as statuses:
            self.c.run("deploy", "web", "2")
        self.assertEqual(statuses, {200})

    def connect(self, port):
        return self.enterContext(contextlib.closing(http.client.HTTPConnection(self.addresses[0], port, timeout=60)))

    def pooled_client(self, port, host):
        connection = self.connect(port)
        return lambda: fetch(connection, host, method="POST").status


class PythonRecipeTest(RecipeCase):
    def test_slow_and_pooled_clients(self):
        self.check_recipe("python.md", {"wsgi.py": recipe("python.md", "python") + DJANGO}, "stop")


class NodeRecipeTest(RecipeCase):
    def test_slow_and_pooled_clients(self):
        self.check_recipe("node.md", {"server.js": NODE + recipe("node.md", "js")})


if __name__ == "__main__":
    unittest.main()
