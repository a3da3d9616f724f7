"""Links (`connect`) on test hosts. tests/unit/shim/forward_test.cc covers the forwarder's decisions."""

import concurrent.futures
import contextlib
import glob
import os
import socket
import subprocess
import threading
import unittest
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from harness import BUILD_DIR, SharedCluster, wait_for
from serve_harness import Master

# Speaks first, and then echoes.
ECHO = """#!/usr/bin/python3 -S
import _thread, os, socket
def serve(client):
    with client:
        client.sendall(os.environ["CLUSTERCTL_HOST"].encode())
        while data := client.recv(100): client.sendall(data)
server = socket.create_server(("", int(os.environ["PORT"])))
while True: _thread.start_new_thread(serve, (server.accept()[0],))
"""
SERVER = """
service: {name}
place: {place}
user: {user}
run: [bin/echo]
ports: {{main: auto}}
health: {{ready: {{tcp: main}}, start_timeout: 2m}}
upgrade: {{drain: 1s}}
"""
# Reads its address once, and holds one connection.
HOLDER = """#!/bin/bash
exec 3<>"/dev/tcp/${DB/://}" && read -r -N 5 -u 3 host && echo "$DB reached $host" && exec "$@"
"""
CLIENT = """
service: {name}
place: {{hosts: [host1]}}
user: {user}
run: [bin/hold, sleep, infinity]
connect: {{db: {link}}}
env: {{DB: "{{{{connect.db.host}}}}:{{{{connect.db.port}}}}"}}
upgrade: {{drain: 0s}}
"""


class Linked(SharedCluster):
    USER = "nobody"

    def deploy_pair(self, app: str, place: str, server_keys: str = "", client_keys: str = "",
                    link_keys: str = "wait: 5m") -> None:
        """Deploys the server APP-db, and `app` on host1 with the link `db` to it."""
        db = f"{app}-db"
        self.c.manifest(db, SERVER.format(name=db, place=place, user=self.USER) + server_keys)
        link = f"{{service: {db}, {link_keys}}}"
        self.c.manifest(app, CLIENT.format(name=app, link=link, user=self.USER) + client_keys)
        for service, files in (db, {"bin/echo": ECHO}), (app, {"bin/hold": HOLDER}):
            self.c.release(service, "1", files)
            self.c.run("deploy", service, "1")

    def links(self, app: str) -> list[dict[str, Any]]:
        return list(self.c.json("status", app, "--limit", "host1")["hosts"][0].get("links", []))

    def await_link(self, app: str, **expected: object) -> int:
        """Returns its port."""
        def matching() -> list[dict[str, Any]]:
            return [link for link in self.links(app) if expected.items() <= link.items()]

        return int(wait_for(matching, what=f"a link with {expected}")[0]["local_port"])

    def dial(self, port: int) -> socket.socket:
        client: socket.socket = self.enterContext(self.c.bed.tcp_socket(1))
        client.settimeout(60)
        client.connect(("127.0.0.1", port))
        return client

    def greeted(self, port: int) -> socket.socket:
        client = self.dial(port)
        self.assertRegex(client.recv(5), b"host[123]")
        return client

    def assert_echoes(self, client: socket.socket) -> None:
        client.sendall(b"ping")
        self.assertEqual(client.recv(4), b"ping")

    def shim_processes(self, role: str) -> list[int]:
        return list(self.c.processes(1, f"^clusterctl-shim ({role}) "))

    def send_signal(self, name: str, pids: list[int]) -> None:
        self.c.bed.exec(1, "kill", f"-{name}", *map(str, pids))


class ConnectTest(Linked):
    def test_a_program_follows_its_server_without_a_restart(self) -> None:
        c = self.c
        c.append("cluster.yaml", "groups: {back: [host2, host3]}\n")
        self.deploy_pair("shop", "{group: back, count: 1}", "stateful: true\n",
                         "hooks: {pre_deploy: [bin/hold, /bin/true]}\n")
        port = self.await_link("shop", open=1, endpoints=1, target="shop-db")
        c.manifest("other", "service: other\nprocesses: {one: {run: [bin/run], place: {hosts: [host1]}}}\n")
        self.assertEqual(self.links("other"), [])  # an application's status has no links of other services
        os.remove(Path(c.inventory, "services/other.yaml"))
        [client] = c.json("clients", "shop-db")["clients"]
        before = c.instances("shop")["shop/0"]
        self.assertEqual((client["instance"], client["pid"], client["command"]), ("shop/0", before["pid"], "sleep"))
        self.assertIn("1 connection still open after", c.run("stop", "shop-db", "--yes").stderr)

        waiting = self.dial(port)
        self.await_link("shop", waiting=1, endpoints=0)
        self.assertRegex(c.run("status", "shop").stdout, rf"shop\.db +host1 +127\.0\.0\.1:{port} +shop-db +0 +\d +1 +0")
        c.run("start", "shop-db")
        self.assertEqual(waiting.recv(5), b"host2")
        c.run("migrate", "shop-db/0", "--to", "host3", "--yes")
        moved = self.dial(port)
        self.assertEqual(moved.recv(5), b"host3")
        after = c.instances("shop")["shop/0"]
        self.assertEqual((after["pid"], after["generation"]), (before["pid"], before["generation"]))
        self.assertNotIn("reconfigure", [event["text"] for event in c.events()])
        self.assertTrue(c.json("plan", "shop")["empty"])

        c.edit("shop-db", "main", "renamed")
        self.assertIn("no endpoint of shop-db has the port main", c.run("deploy", "shop-db", "1", check=65).stderr)
        c.edit("shop-db", "renamed", "main")
        c.run("deploy", "shop", "1", "--force")
        self.assertIn(f"127.0.0.1:{port} reached host3", c.run("run", "shop", "--", "bin/hold", "true").stdout)
        self.assert_echoes(moved)
        c.run("retire", "shop", "--yes")
        wait_for(lambda: f":{port} " not in c.bed.exec(1, "ss", "-Hltn").stdout, what="the end of the link")


class ForwarderTest(Linked):
    HOSTS = 1

    def upgrade_shim(self) -> None:
        other = self.c.bed.live_root(1) / "tmp/other-shim"
        other.write_bytes(Path(BUILD_DIR, "clusterctl-shim").read_bytes() + b"another build")
        other.chmod(0o755)
        self.c.bed.exec(1, "/tmp/other-shim", "install", "--root", "/opt/clusterctl", "--cluster", "demo",
                        "--host", "host1")

    def test_connections_outlive_the_shim_and_ports_outlive_the_forwarder(self) -> None:
        c = self.c
        self.deploy_pair("app", "{hosts: [host1]}")
        port = self.await_link("app", open=1)
        [first] = self.shim_processes("forward")
        status = (c.bed.live_root(1) / f"proc/{first}/status").read_text()
        for line in r"Uid:(\t65534){4}", r"Groups:\s*", r"CapPrm:\t0+", r"NoNewPrivs:\t1":
            self.assertRegex(status, f"(?m)^{line}$")

        cut = self.greeted(port)
        self.send_signal("STOP", [first])
        queued = self.dial(port)
        self.await_link("app", problem="the forwarder does not answer")
        self.assertIn("1 client now; could not be asked: host1", c.run("clients", "app-db", check=4).stdout)
        self.send_signal("KILL", [first])
        self.assertRaises(ConnectionResetError, cut.recv, 1)
        self.assertEqual(queued.recv(5), b"host1")
        self.assertIn("the forwarder ended", c.run("events").stdout)

        [second] = self.shim_processes("forward")
        pair = c.shim_pids(1)
        self.send_signal("STOP", pair)
        self.send_signal("KILL", pair)
        without_shim = self.greeted(port)
        c.run("bootstrap")
        self.await_link("app", open=2)
        self.assertEqual(self.shim_processes("forward"), [second])

        self.assertIn(f"pid={second},", c.bed.exec(1, "ss", "-Hltnp").stdout)
        self.upgrade_shim()
        wait_for(lambda: f"pid={second}," not in c.bed.exec(1, "ss", "-Hltnp").stdout, what="the retirement")
        self.await_link("app", open=2)
        fresh = self.greeted(port)
        for client in queued, without_shim:
            self.assert_echoes(client)
            client.close()
        wait_for(lambda: second not in self.shim_processes("forward"), what="the end of the retired forwarder")
        self.assert_echoes(fresh)


class DeadConnectionTest(Linked):
    def test_a_lost_host_is_reset_and_counted(self) -> None:
        c = self.c
        self.deploy_pair("app", "{hosts: [host2, host3]}", link_keys="instance: 1, wait: 5s")
        port = self.await_link("app", open=1, endpoints=1)
        idle, busy = self.greeted(port), self.greeted(port)
        master = self.enterContext(Master(c))
        wait_for(lambda: [link["open"] for link in master.get("links")["links"]] == [3], what="the open connections")

        c.bed.kill(3)
        busy.sendall(b"never acknowledged")
        late = self.dial(port)
        for client in idle, busy, late:
            self.assertRaises(ConnectionResetError, client.recv, 5)
        labels = '{service="app",link="db",target="app-db",host="host1"}'
        expected = {f"clusterctl_link_{name}{labels} {value}" for name, value in [
            ("up", 1), ("open_connections", 0), ("waiting_connections", 0), ("failed_connections_total", 1)]}
        wait_for(lambda: expected <= set(master.request("GET", "/metrics").body.decode().splitlines()),
                 what="the link's metrics")


class UnprivilegedTest(Linked):
    HOSTS = 2
    USER = "plain"
    OPTIONS = {"user": "plain"}

    def test_the_port_survives_a_reboot_unless_it_is_taken(self) -> None:
        c = self.c
        self.deploy_pair("app", "{hosts: [host2]}")
        port = self.await_link("app", open=1)
        self.assertEqual([client["instance"] for client in c.json("clients", "app-db")["clients"]], ["app/0"])
        c.bed.kill(1)
        c.bed.boot(1)
        wait_for(lambda: self.shim_processes("forward"), what="the forwarder after the boot")
        c.await_host(1)
        self.assertEqual(self.await_link("app", open=1), port)

        c.kill_shim(1)
        c.bed.exec(1, c.listen(port).replace("'0.0.0.0'", "'127.0.0.1'"))
        c.run("bootstrap")
        self.assertIn("Address already in use", self.links("app")[0]["problem"])
        self.assertIn("link app.db: cannot listen", c.run("doctor", check=None).stdout)
        c.run("deploy", "app", "1", "--force")
        self.assertNotEqual(self.await_link("app", open=1), port)
        c.run("unbootstrap", "--purge", "--yes", "all")
        wait_for(lambda: not self.shim_processes("forward"), what="the end of the forwarder")


POSTGRES = max(glob.glob("/usr/lib/postgresql/*/bin"), default="")
REAL_SERVERS = {
    "redis": """
run: [/usr/bin/redis-server, --port, "{{port.main}}", --dir, "{{data_dir}}", --protected-mode, "no",
      --supervised, systemd, --save, "3600 1"]
health: {ready: {notify: true}, start_timeout: 2m}
""",
    "postgres": f"""
run: [{POSTGRES}/postgres, -D, "{{{{data_dir}}}}/pg", -p, "{{{{port.main}}}}", -h, "*", -k, "", -F]
hooks:
  pre_start: [/bin/sh, -c, "test -d pg || {{ {POSTGRES}/initdb -N -U web pg &&
                            echo host all all all trust >pg/pg_hba.conf; }}"]
health: {{ready: {{notify: true}}, start_timeout: 2m}}
stop: {{signal: INT, target: main}}
""",
    "http": """
run: [/usr/bin/python3, -m, http.server, "{{port.main}}"]
health: {ready: {tcp: main}, start_timeout: 2m}
""",
}
# The command that opens one connection to a port, and the pattern of its output.
REAL_CLIENTS: dict[str, tuple[Callable[[int], list[str]], str]] = {
    "redis": (lambda port: ["redis-cli", "-p", str(port), "incr", "visits"], r"^\d+$"),
    "postgres": (lambda port: [f"{POSTGRES}/psql", f"postgres://web@127.0.0.1:{port}/postgres", "-Atc", "select 6 * 7"],
                 "^42$"),
    "http": (lambda port: ["curl", "-fsS", f"http://127.0.0.1:{port}/"], "Directory listing"),
}


class RealPrograms(Linked):
    """Debian's redis-cli, psql and curl each open several connections a second from host1."""

    def deploy_servers(self, keys: str) -> None:
        for name, program in REAL_SERVERS.items():
            self.c.manifest(name, f"service: {name}\nrelease: none\nuser: nobody\nports: {{main: auto}}\n"
                                  f"upgrade: {{order: stop-first}}\nenv: {{SETTING: old}}\n{keys}{program}")
            self.c.run("deploy", name)
        self.c.manifest("app", "service: app\nrelease: none\nuser: nobody\nplace: {hosts: [host1]}\n"
                               "run: [/bin/sleep, infinity]\nconnect: {redis: redis, postgres: postgres, http: http}\n")
        self.c.run("deploy", "app")
        self.ports = {link["name"]: link["local_port"] for link in self.links("app")}

    @contextlib.contextmanager
    def load(self) -> Iterator[dict[str, list[subprocess.CompletedProcess[str]]]]:
        """Runs the clients throughout the block, and at least 20 times each. None of them may fail."""
        runs: dict[str, list[subprocess.CompletedProcess[str]]] = {name: [] for name in REAL_CLIENTS}
        finished = threading.Event()

        def repeat(name: str) -> None:
            while not finished.wait(0.1) or len(runs[name]) < 20:
                runs[name].append(self.c.bed.exec(1, *REAL_CLIENTS[name][0](self.ports[name]), check=False))

        with concurrent.futures.ThreadPoolExecutor(len(runs)) as pool:
            clients = [pool.submit(repeat, name) for name in runs]
            try:
                yield runs
            finally:
                finished.set()
        for client in clients:
            client.result()
        for name, results in runs.items():
            for done in results:
                self.assertEqual((done.returncode, done.stderr), (0, ""), name)
                self.assertRegex(done.stdout, REAL_CLIENTS[name][1])
        self.assertEqual([link["failed"] for link in self.links("app")], [0, 0, 0])

    def change_a_setting(self) -> None:
        for name in REAL_SERVERS:
            before = self.pids(name)
            self.c.edit(name, "SETTING: old", "SETTING: new")
            self.c.run("apply", name, "--yes")
            self.assertFalse(before.items() & self.pids(name).items())


class ReplicatedTest(RealPrograms):
    def test_no_connection_fails_in_a_rolling_upgrade_or_a_power_loss(self) -> None:
        self.deploy_servers("place: {hosts: [host1, host2, host3]}\n")
        with self.load():
            self.change_a_setting()
        self.c.bed.kill(3)  # between two blocks, because it does end the connections that are open
        with self.load():
            self.assertEqual([link["endpoints"] for link in self.links("app")], [3, 3, 3])


class StatefulTest(RealPrograms):
    def test_no_connection_fails_in_a_restart_or_a_move(self) -> None:
        self.c.append("cluster.yaml", "groups: {back: [host2, host3]}\n")
        self.deploy_servers("place: {group: back, count: 1}\nstateful: true\n")
        with self.load() as runs:
            self.change_a_setting()
            for name in REAL_SERVERS:
                target = "host3" if self.c.endpoints(name)[0]["host"] == "host2" else "host2"
                self.c.run("migrate", f"{name}/0", "--to", target, "--yes")
                self.assertEqual(self.c.endpoints(name)[0]["host"], target)
        counts = [int(done.stdout) for done in runs["redis"]]
        self.assertEqual(counts, list(range(1, len(counts) + 1)), "a command was lost or repeated")


if __name__ == "__main__":
    unittest.main()
