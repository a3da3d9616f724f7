"""The C++ and the Java naming library pass the same scenarios, and the Java sample leaves a draining endpoint.

The clients talk to a real shim. For replies that today's shim never sends, the test itself listens on a socket.
"""

import json
import os
import queue
import socket
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

from naming_install import EXAMPLE, install_libraries
from package_checks import output_of
from shim_harness import ShimTest, wait_until

WATCHERS = Path(__file__).resolve().parent / "watchers"
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
PATIENCE = 120


def endpoint(index, port, state="ready", **more):
    return {"instance": f"web/{index}", "host": "host9", "address": "127.0.0.1", "ports": {"main": port},
            "version": "1.0", "state": state, **more}


def shown(index, port, state="ready"):
    return f"web/{index},host9,1.0,127.0.0.1:{port},{state}"


def reply(revision, *endpoints, **more):
    return json.dumps({"format": 1, "service": "web", "revision": revision, "endpoints": endpoints, **more}) + "\n"


class Program:
    """A client process, and the lines that it prints."""

    def __init__(self, command, naming_socket):
        self.process = subprocess.Popen(command, env={**os.environ, "CLUSTERCTL_NAMING": naming_socket}, text=True,
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.lines = queue.Queue()
        self.reader = threading.Thread(target=lambda: [self.lines.put(line[:-1]) for line in self.process.stdout])
        self.reader.start()

    def close(self):
        self.process.kill()
        self.reader.join()
        self.process.__exit__(None, None, None)

    def send(self, command):
        print(command, file=self.process.stdin, flush=True)

    def next_line(self):
        return self.lines.get(timeout=PATIENCE)

    def ask(self, command):
        self.send(command)
        return self.next_line()


class ClientCase(ShimTest):
    @classmethod
    def setUpClass(cls):
        cls.work = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="clusterctl-e2e-")))
        cls.prefix = install_libraries(cls.work)

    @classmethod
    def compile_java(cls, *sources):
        """Returns the command that runs the classes."""
        jar = cls.prefix / "share/java/clusterctl-naming.jar"
        output_of("javac", "-cp", jar, "-d", cls.work / "classes", *sources)
        return [*JAVA, "-cp", f"{jar}:{cls.work}/classes"]

    def start(self, command, naming_socket=None):
        program = Program(command, naming_socket or f"{self.root}/run/naming.sock")
        self.addCleanup(program.close)
        return program

    def push(self, revision, *endpoints):
        self.connect().ask("names-push", services=[{"service": "web", "revision": revision, "endpoints": endpoints}])

    def listen(self, address, family=socket.AF_INET):
        listener = self.enterContext(socket.create_server(address, family=family))
        listener.settimeout(PATIENCE)
        return listener

    def accept(self, listener):
        connection = self.enterContext(listener.accept()[0])
        connection.settimeout(PATIENCE)
        return self.enterContext(connection.makefile("rwb", buffering=0))


class Scenarios:
    """`self.command` starts a program of watchers/."""

    def watcher_of_a_newer_shim(self):
        self.listener = self.listen(f"{self.base}/naming.sock", socket.AF_UNIX)
        watcher = self.start(self.command, f"{self.base}/naming.sock")
        watcher.send("watch web")
        return watcher

    def accept_watch(self):
        shim = self.accept(self.listener)
        self.assertEqual(json.loads(shim.readline()), {"watch": "web"})
        return shim

    def test_an_unknown_service_differs_from_one_without_endpoints(self):
        self.install()
        watcher = self.start(self.command)
        self.assertEqual(watcher.ask("find web"), "none")
        self.assertEqual(watcher.ask("watch web"), "web unknown 0 ready=0")
        self.push(1, endpoint(0, 80), endpoint(1, 81, "draining"), endpoint(2, 82, "unhealthy"))
        self.assertEqual(watcher.next_line(),
                         f"web known 1 ready=1 {shown(0, 80)} {shown(1, 81, 'draining')} {shown(2, 82, 'unhealthy')}")
        self.push(2)
        self.assertEqual(watcher.next_line(), "web known 2 ready=0")
        self.assertEqual(watcher.ask("watch web"), "web known 2 ready=0", "a new callback gets the current state")
        watcher.process.stdin.close()
        self.assertEqual(watcher.process.wait(PATIENCE), 0)

    def test_the_endpoints_outlast_a_restart_of_the_shim(self):
        self.install()
        self.push(7, endpoint(0, 80))
        watcher = self.start(self.command)
        before = f"web known 7 ready=1 {shown(0, 80)}"
        self.assertEqual(watcher.ask("watch web"), before)
        self.kill_shim(restart=False)
        wait_until(lambda: "naming.sock" in watcher.ask("error web"), PATIENCE, "an error")
        self.assertEqual(watcher.ask("find web"), before)
        watcher.send("watch-quietly api")
        self.shim("start", "--root", self.root)
        self.assertEqual(watcher.ask("wait api"), "api unknown 0 ready=0")
        self.push(8, endpoint(0, 81))
        self.assertEqual(watcher.next_line(), f"web known 8 ready=1 {shown(0, 81)}")
        wait_until(lambda: watcher.ask("error web") == "", PATIENCE, "the end of the error")

    def test_invalid_names_and_too_many_are_refused(self):
        self.install()
        watcher = self.start(self.command)
        for name in "Web", "../web", 'web"', "a" * 64:
            self.assertEqual(watcher.ask(f"watch {name}"), "refused")
        for index in range(256):
            watcher.send(f"watch-quietly s{index}")
        self.assertEqual(watcher.ask("watch one-more"), "refused")
        self.assertEqual(watcher.ask("wait s255"), "s255 unknown 0 ready=0")

    def test_an_unknown_state_is_not_ready_and_unknown_keys_are_ignored(self):
        watcher = self.watcher_of_a_newer_shim()
        extra = {"zone": [{"weight": -1.5e-30, "note": 'é "}\\\n', "spare": None}, True, {}, []]}
        self.accept_watch().write(reply(1, endpoint(0, 80, "warming", **extra), endpoint(1, 81), **extra).encode())
        self.assertEqual(watcher.next_line(), f"web known 1 ready=1 {shown(0, 80, 'other')} {shown(1, 81)}")

    def test_older_and_repeated_replies_are_skipped_but_not_a_new_state(self):
        watcher = self.watcher_of_a_newer_shim()
        shim = self.accept_watch()
        first, second = reply(7, endpoint(0, 80)), reply(7, endpoint(0, 80, "unhealthy"))
        shim.write((first + reply(0, known=False) + reply(6) + first + second[:30]).encode())
        self.assertEqual(watcher.next_line(), f"web known 7 ready=1 {shown(0, 80)}")
        shim.write(second[30:].encode())
        self.assertEqual(watcher.next_line(), f"web known 7 ready=0 {shown(0, 80, 'unhealthy')}")

    def test_an_invalid_reply_ends_only_the_connection(self):
        watcher = self.watcher_of_a_newer_shim()
        invalid = ("HTTP/1.1 400\n", "[]\n", "{}\n", '{"format":1,"service":"we\n', "[" * 3000 + "\n",
                   reply(99, format=2), reply(99, 5), reply("99"), '{"error":{"code":"x","message":"no"}}\n')
        for revision, line in enumerate(invalid, 1):
            shim = self.accept_watch()
            shim.write(reply(revision).encode())
            self.assertEqual(watcher.next_line(), f"web known {revision} ready=0")
            shim.write(line.encode())
            self.assertEqual(shim.read(), b"", line)
        self.assertEqual(watcher.ask("find web"), f"web known {len(invalid)} ready=0")


class CxxTest(Scenarios, ClientCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.command = [cls.work / "watcher"]
        output_of("c++", "-std=c++17", f"-I{cls.prefix}/include", WATCHERS / "watcher.cc",
                  *cls.prefix.rglob("libclusterctl-naming.a"), "-pthread", "-o", *cls.command)


class JavaTest(Scenarios, ClientCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.java = cls.compile_java(WATCHERS / "Watcher.java", *(EXAMPLE / "java").glob("*.java"))
        cls.command = [*cls.java, "Watcher"]

    def test_a_callback_that_throws_does_not_end_the_watch(self):
        self.install()
        watcher = self.start(self.command)
        self.assertEqual(watcher.ask("watch-and-throw web"), "web unknown 0 ready=0")
        self.push(1)
        self.assertEqual(watcher.next_line(), "web known 1 ready=0")

    def test_the_sample_reuses_a_connection_and_closes_it_when_its_endpoint_drains(self):
        def answer(connection, response):
            """False if the client has closed the connection instead of sending a request."""
            while (line := connection.readline()).strip():
                pass
            return bool(line and connection.write(b"HTTP/1.1 200 OK\r\n" + response))

        self.install()
        listener = self.listen(("127.0.0.1", 0))
        port = listener.getsockname()[1]
        self.push(1, endpoint(0, port))
        sample = self.start([*self.java, "Client", "web", "main", "/"])
        connection = self.accept(listener)
        whole = b"Content-Length: 3\r\n\r\none"
        for response in whole, b"Transfer-Encoding: chunked\r\n\r\n2\r\non\r\n1\r\ne\r\n0\r\n\r\n", whole:
            self.assertTrue(answer(connection, response))
            self.assertEqual(sample.next_line(), f"127.0.0.1:{port} 200 one")
        self.push(2, endpoint(0, port, "draining"))
        wait_until(lambda: not answer(connection, whole), PATIENCE, "the end of the connection")


if __name__ == "__main__":
    unittest.main()
