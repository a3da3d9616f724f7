"""Clients reach only instances that can serve, on test hosts. tests/sim/cluster/health_rules.cc has the rules."""

import re
import unittest

from failover_case import FailureCase
from harness import SharedCluster, wait_for

# Answers 503 while a file exists, and takes 60 MB once another does.
REPLICA = """#!/usr/bin/python3 -S
import os, socket
server, leak = socket.create_server(("", int(os.environ["PORT"]))), None
server.settimeout(0.1)
while True:
    if os.path.exists("/flags/leak") and not leak:
        os.remove("/flags/leak")
        leak = b"x" * 60_000_000
    try:
        with server.accept()[0] as client:
            client.recv(999)
            client.sendall(b"HTTP/1.0 %d x\\r\\n\\r\\n" % (503 if os.path.exists("/flags/busy") else 200))
    except OSError:
        pass
"""
# Holds each connection, and answers nothing.
HOLDING = """#!/usr/bin/python3 -S
import os, socket
server, held = socket.create_server(("", int(os.environ["PORT"]))), []
while True: held.append(server.accept()[0])
"""
WAITING = """#!/usr/bin/python3 -Su
import os, socket, time
connection = socket.create_connection(("127.0.0.1", int(os.environ["LINK"])))
print("connected")
try: connection.recv(1)
except ConnectionResetError: print("reset")
time.sleep(9999)
"""
# Wakes its accept loop by shutdown(2), and lingers so that the gap would show.
SHUTTING_DOWN = """#!/usr/bin/python3 -S
import os, signal, socket, time
server = socket.socket(fileno=3)
def end(*_):
    server.shutdown(socket.SHUT_RDWR)
    while os.path.exists("/flags/linger"): open("/flags/has-shut-down", "w").close(), time.sleep(0.05)
    os._exit(0)
signal.signal(signal.SIGTERM, end)
socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", os.environ["NOTIFY_SOCKET"])
while True:
    try:
        with server.accept()[0] as client: client.sendall(os.environ["CLUSTERCTL_VERSION"].encode())
    except OSError: time.sleep(0.05)
"""
# Watches a service, and calls it with short connections while a file exists.
CALLER = """#!/usr/bin/python3 -Su
import json, os, socket, sys, time
naming = socket.socket(socket.AF_UNIX)
naming.connect(os.environ["CLUSTERCTL_NAMING"])
naming.send(json.dumps({"watch": sys.argv[1]}).encode() + b"\\n")
endpoint = json.loads(naming.makefile().readline())["endpoints"][0]
print("watching")
while True:
    if os.path.exists("/flags/call"):
        with socket.create_connection((endpoint["address"], endpoint["ports"]["main"])) as server:
            server.sendall(b"GET / HTTP/1.0\\r\\n\\r\\n")
            while server.recv(999): pass
    time.sleep(0.1)
"""


def deploy(c, service, program, keys, version="1"):
    c.manifest(service, f"service: {service}\n{keys}")
    c.release(service, version, {"bin/run": program})
    c.run("deploy", service, version)


class WithMaster(FailureCase):
    REPLICAS = "place: {hosts: [host1, host2]}\nrun: [bin/run]\nports: {main: auto}\n"

    def test_a_replica_that_fails_its_check_leaves_and_returns_without_a_restart(self):
        c = self.c
        deploy(c, "rpc", REPLICA, self.REPLICAS + 'health: {ready: {http: "main:/", interval: 200ms, timeout: 1m}}')
        pids = {name: one["pid"] for name, one in c.instances("rpc").items()}
        self.master()
        c.bed.exec(2, "touch", "/flags/busy")
        for host in 3, 2:  # its own host must not override the registry
            self.await_seen(host, "rpc", "host1 ready", "host2 unhealthy")
        self.assertRegex(c.run("status", "rpc").stdout, r"rpc/1.* fails its readiness check: HTTP/1.0 503")
        c.bed.exec(1, "touch", "/flags/busy")
        self.await_seen(3, "rpc", "host1 ready", "host2 ready")
        for host in 1, 2:
            c.bed.exec(host, "rm", "/flags/busy")
        wait_for(lambda: not c.json("status", "rpc")["problems"], what="the end of the lapses")
        self.assertEqual({name: one["pid"] for name, one in c.instances("rpc").items()}, pids)

    def test_replicas_take_turns_to_restart_for_their_memory(self):
        c = self.c
        deploy(c, "cache", REPLICA,
               self.REPLICAS + "user: root\nhealth: {ready: {tcp: main}}\nrestart: {memory: {above: 40M, for: 1s}}")
        master = self.master()
        for host in 1, 2:
            c.bed.exec(host, "touch", "/flags/leak")

        def published():
            return re.findall(r"(cache/\d): published as (\w+), because it (is to restart|is ready)", master.log())

        wait_for(lambda: len(published()) == 4, what="both turns")
        first, second = published()[0][0], published()[2][0]
        self.assertEqual(published(), [(first, "unhealthy", "is to restart"), (first, "ready", "is ready"),
                                       (second, "unhealthy", "is to restart"), (second, "ready", "is ready")])
        self.assertEqual([one["restarts"] for one in c.instances("cache").values()], [1, 1])


class DeadHost(FailureCase):
    def test_a_link_resets_its_connections_to_the_only_instance(self):
        c = self.c
        deploy(c, "db", HOLDING, "place: {hosts: [host3]}\nrun: [bin/run]\nports: {main: auto}")
        deploy(c, "app", WAITING, 'place: {hosts: [host1]}\nrun: [bin/run]\nconnect: {db: db}\n'
                                  'env: {LINK: "{{connect.db.port}}"}')
        wait_for(lambda: "connected" in c.run("logs", "app").stdout, what="the connection")
        master = self.master()
        c.bed.kill(3)
        master.await_log("db/0: stays published as the last endpoint")
        # The ordinary keepalive probes only after 30 idle seconds.
        wait_for(lambda: "reset" in c.run("logs", "app").stdout, seconds=25, what="the reset")
        self.assertEqual(self.seen_on(1, "db"), ["host3 ready"])


class WithoutMaster(SharedCluster):
    HOSTS = 2

    def test_a_passed_socket_listens_again_after_a_shutdown(self):
        c = self.c

        def answer():
            with c.bed.tcp_socket(1) as connection:
                connection.settimeout(30)
                return connection.connect_ex((c.bed.addr(1), 8080)) == 0 and connection.recv(9).decode()

        deploy(c, "api", SHUTTING_DOWN, "place: {hosts: [host1]}\nrun: [bin/run]\nhealth: {ready: {notify: true}}\n"
               "ports: {main: {socket: true, port: 8080}}\nupgrade: {observe: 0s, drain: 0s}\nstop: {grace: 5m}")
        c.run("restart", "api")
        self.assertEqual(answer(), "1")
        c.run("stop", "api", "--yes")
        c.run("start", "api")
        self.assertEqual(answer(), "1")
        c.release("api", "2", {"bin/run": SHUTTING_DOWN})
        c.bed.exec(1, "touch", "/flags/linger")
        with c.start("deploy", "api", "2") as upgrade:
            try:
                wait_for(lambda: c.bed.exec(1, "test", "-e", "/flags/has-shut-down", check=False).returncode == 0)
                wait_for(lambda: answer() == "2", what="an answer while the old process ends")
            finally:
                c.bed.exec(1, "rm", "/flags/linger")
            upgrade.communicate()
        self.assertEqual((upgrade.returncode, answer()), (0, "2"))

    def test_retire_and_clients_see_a_client_of_the_naming_socket(self):
        c = self.c
        deploy(c, "calc", REPLICA, "place: {hosts: [host1]}\nrun: [bin/run]\nports: {main: auto}\n"
               'health: {ready: {http: "main:/", interval: 100ms}, live: {tcp: main, interval: 100ms, timeout: 1m}}')
        deploy(c, "caller", CALLER, "place: {hosts: [host2]}\nrun: [bin/run, calc]")
        wait_for(lambda: "watching" in c.run("logs", "caller").stdout, what="the watch")
        self.assertEqual(c.json("clients", "calc", "--for", "2s")["clients"], [])
        self.assertRegex(c.run("retire", "calc", "--yes", check=77).stderr,
                         r"watcher on the naming socket: caller/0 \(\S+, pid \d+\) on host2")

        c.bed.exec(2, "touch", "/flags/call")
        short = wait_for(lambda: [one for one in c.json("clients", "calc", "--for", "2s")["clients"] if not one["pid"]
                                  and one["connections"] > 2], what="short connections")
        self.assertEqual([(one["host"], one["connected_to"], one["port"]) for one in short],
                         [("host2", "calc/0", "main")])

        c.run("stop", "caller", "--yes")
        with c.start("watch", "calc") as own:
            try:
                self.assertTrue(own.stdout.readline())
                c.run("retire", "calc", "--yes")
            finally:
                own.terminate()


if __name__ == "__main__":
    unittest.main()
