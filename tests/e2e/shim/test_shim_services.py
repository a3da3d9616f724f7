"""What the shim does for services: sockets passed on, sd_notify, watchdog, liveness."""

import json
import os
import re
import shutil
import signal
import socket
import textwrap
import threading
import time
import unittest

from reserved_port import reserved_port
from shim_harness import CALLER, SHIM, ShimError, ShimTest, alive, read, wait_until

NOTIFY = """
import os, socket
def tell(text):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as s:
        s.connect(os.environ["NOTIFY_SOCKET"])
        s.send(text.encode())
"""

# Answers each connection with its version; SIGTERM ends it between two connections, never within.
SERVER = """#!/usr/bin/python3
import os, select, signal, socket
assert os.environ["LISTEN_PID"] == str(os.getpid()), os.environ["LISTEN_PID"]
assert os.environ["LISTEN_FDNAMES"] == "main"
assert os.environ["LISTEN_FDS"] == "1"
listener = socket.socket(fileno=3)
listener.setblocking(False)
ended = []
signal.signal(signal.SIGTERM, lambda *_: ended.append(1))
read_end, write_end = os.pipe()
os.set_blocking(write_end, False)
signal.set_wakeup_fd(write_end)
while not ended:
    ready, _, _ = select.select([listener, read_end], [], [])
    if listener in ready and not ended:
        try:
            connection, _ = listener.accept()
        except BlockingIOError:
            continue
        connection.sendall(b"%s\\n")
        connection.close()
"""


def server(version):
    return (SERVER % version).encode()


class Services(ShimTest):
    def setUp(self):
        super().setUp()
        self.install()
        self.client = self.connect()

    def ask_port(self, port):
        with socket.create_connection(("127.0.0.1", port), 5) as connection:
            return connection.recv(100).decode().strip()

    def deploy_server(self, version="1.0", port=None, **more):
        return self.deploy(self.client, {"bin/s": (server(version), True)}, ["bin/s"], version=version,
                           ports=[{"name": "main", "socket": True, **({"fixed": port} if port else {})}],
                           sockets=["main"], **more)

    def order(self, op, **more):
        return self.client.ask(op, instance={"service": "svc", "index": 0}, caller=CALLER, **more)

    # ---- sockets ----

    def test_a_passed_socket_stays_open_over_crashes_restarts_generations_and_shims(self):
        spec, reply = self.deploy_server()
        port = spec["ports"]["main"]
        self.assertEqual(self.ask_port(port), "1.0")
        failures, answers, stop = [], [], threading.Event()

        def load():
            while not stop.is_set():
                try:
                    answers.append(self.ask_port(port))
                except OSError as error:
                    failures.append(repr(error))

        clients = [threading.Thread(target=load) for _ in range(4)]
        for client in clients:
            client.start()
        try:
            # Orders: the service ends between two connections.
            for _ in range(3):
                reply = self.order("restart")
                self.assertEqual(reply["state"], "ready", reply)
            new, reply = self.deploy_server("2.0")
            self.assertEqual(new["ports"]["main"], port)
            self.assertEqual(reply["state"], "ready")
            self.order("stop", generation=spec["generation"], hold=False)
            wait_until(lambda: answers and answers[-1] == "2.0")
            # The shim: the supervisor, the anchor, an upgrade by install.
            for which in ("pid", "anchor"):
                self.kill_one(which)
            newer = os.path.join(self.base, "newer")
            shutil.copy(SHIM, newer)
            with open(newer, "ab") as file:  # other content
                file.write(b"\0")
            self.assertTrue(json.loads(self.install(binary=newer).stdout)["upgraded"])
            self.client = self.connect()
            self.assertEqual(self.order("restart")["state"], "ready")
            self.assertEqual(failures, [])
            # Both processes of the shim: the service has the socket, and gives it back.
            self.kill_shim()
            self.client = self.connect()
            self.assertEqual(self.order("restart")["state"], "ready")
        finally:
            stop.set()
            for client in clients:
                client.join()
        self.assertEqual(failures, [])
        self.assertEqual(set(answers), {"1.0", "2.0"})

    def test_a_crash_refuses_nobody(self):
        spec, reply = self.deploy_server()
        for _ in range(5):
            os.kill(self.one(self.client)["pid"], signal.SIGKILL)
            self.assertEqual(self.ask_port(spec["ports"]["main"]), "1.0")

    def test_a_stopped_service_refuses_and_keeps_its_port(self):
        spec, _ = self.deploy_server()
        port = spec["ports"]["main"]
        self.order("stop", hold=True)
        with self.assertRaises(ConnectionRefusedError):
            self.ask_port(port)
        with socket.socket() as other, self.assertRaises(OSError):
            other.bind(("0.0.0.0", port))
        self.order("start")
        self.assertEqual(self.ask_port(port), "1.0")
        self.order("forget")
        with socket.socket() as other:
            other.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # connections linger
            other.bind(("0.0.0.0", port))

    def test_a_stopped_service_whose_port_was_changed_starts_under_another_supervisor(self):
        ports = [reserved_port(), reserved_port()]
        old, _ = self.deploy_server(port=ports[0])
        self.deploy_server("2.0", port=ports[1])
        self.order("stop", generation=old["generation"], hold=False)
        self.order("stop", hold=True)
        self.kill_one("pid")
        self.client = self.connect()
        self.assertEqual(self.order("start")["state"], "ready")
        self.assertEqual(self.ask_port(ports[1]), "2.0")

    def test_a_fixed_socket_that_another_holds_is_said(self):
        with socket.socket() as holder:
            holder.bind(("0.0.0.0", 0))
            holder.listen()
            with self.assertRaises(ShimError) as caught:
                self.order("allocate", pool_low=21000, pool_high=21010, ports=[
                    {"name": "main", "socket": True, "fixed": holder.getsockname()[1]}])
            self.assertIn("held by another process", caught.exception.message)

    def test_specs_that_cannot_be_are_refused(self):
        for change in ({"sockets": ["none"]}, {"live": {"probe": {"kind": "none"}, "interval": 1,
                                                         "timeout": 1, "failures": 1}},
                       {"live": {"probe": {"kind": "tcp", "port": "no"}, "interval": 1,
                                 "timeout": 1, "failures": 1}},
                       {"live": {"probe": {"kind": "notify"}, "interval": 0, "timeout": 1,
                                 "failures": 1}}):
            with self.assertRaises(ShimError):
                self.deploy(self.client, {"bin/s": (server("1.0"), True)}, ["bin/s"], **change)

    # ---- sd_notify ----

    def test_ready_by_notification_with_a_status(self):
        script = "#!/usr/bin/python3\nimport time\n" + NOTIFY + textwrap.dedent("""
            time.sleep(0.3)
            tell("STATUS=warming up")
            tell("READY=1\\nSTATUS=serving 3 clients")
            time.sleep(1000)
            """)
        _, reply = self.deploy(self.client, {"bin/n": (script.encode(), True)}, ["bin/n"],
                               ready={"kind": "notify"})
        self.assertEqual(reply["state"], "ready", reply)
        self.assertGreaterEqual(reply["took"], 300)
        self.assertEqual(self.one(self.client)["status_text"], "serving 3 clients")
        self.kill_one("pid")
        self.assertEqual(self.one(self.connect())["status_text"], "serving 3 clients", "it does not say it again")

    def test_not_ready_without_a_notification_and_strangers_do_not_count(self):
        spec = self.deploy(self.client, {"bin/n": (b"#!/bin/sh\nexec sleep 1000\n", True)},
                           ["bin/n"], ready={"kind": "notify"}, start_timeout=500, start=False)
        number = self.client.begin("start", instance={"service": "svc", "index": 0},
                                   generation=spec["generation"], caller=CALLER)
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as stranger:
            stranger.connect(os.path.join(self.root, "run", "notify.sock"))
            for junk in (b"READY=1", b"", b"\xff" * 3000, b"=\n=\n", b"READY"):
                stranger.send(junk)
        reply = self.client.finish(number)[0]
        self.assertEqual(reply["state"], "failed")
        self.assertIn("not ready within 500ms", reply["problem"])

    def test_who_said_it_is_ready_is_not_ended_when_the_state_is_lost(self):
        script = "#!/usr/bin/python3\nimport time\n" + NOTIFY + "tell('READY=1')\ntime.sleep(1000)\n"
        _, reply = self.deploy(self.client, {"bin/n": (script.encode(), True)}, ["bin/n"],
                               ready={"kind": "notify"})
        self.kill_shim(restart=False)
        os.unlink(os.path.join(self.root, "shim", "state", "state.json"))
        self.shim("start", "--root", self.root)
        status = self.one(self.connect())
        self.assertEqual((status["state"], status["pid"]), ("ready", reply["pid"]))

    def test_what_is_said_while_no_supervisor_lives_is_heard(self):
        script = "#!/usr/bin/python3\nimport os, time\n" + NOTIFY + textwrap.dedent("""
            while not os.path.exists("go"): time.sleep(0.01)
            tell("READY=1")
            time.sleep(1000)
            """)
        spec = self.deploy(self.client, {"bin/n": (script.encode(), True)}, ["bin/n"],
                           ready={"kind": "notify"}, start=False)
        self.client.begin("start", instance={"service": "svc", "index": 0},
                          generation=spec["generation"], caller=CALLER)
        wait_until(lambda: os.path.isdir(self.data()))
        wait_until(lambda: [s for s in self.status(self.connect()) if s["pid"]])
        info = self.info()
        os.kill(info["anchor"], signal.SIGSTOP)  # nobody starts another supervisor now
        os.kill(info["pid"], signal.SIGKILL)
        open(os.path.join(self.data(), "go"), "w").close()
        time.sleep(0.2)  # it says it into the void
        os.kill(info["anchor"], signal.SIGCONT)
        wait_until(lambda: self.info()["pid"] not in (0, info["pid"]) and self.answers())
        self.client = self.connect()
        wait_until(lambda: self.one(self.client)["state"] == "ready")

    def test_one_that_was_ready_after_a_crash_still_is_to_the_next_supervisor(self):
        script = "#!/usr/bin/python3\nimport time\n" + NOTIFY + 'tell("READY=1")\ntime.sleep(1000)\n'
        _, reply = self.deploy(self.client, {"bin/n": (script.encode(), True)}, ["bin/n"],
                               ready={"kind": "notify"})
        os.kill(reply["pid"], signal.SIGKILL)
        wait_until(lambda: len(self.events(self.client, "ready")) == 2)
        pid = self.one(self.client)["pid"]
        self.kill_one("pid")
        self.client = self.connect()
        self.assertEqual((self.one(self.client)["state"], self.one(self.client)["pid"]), ("ready", pid))

    def data(self):
        return os.path.join(self.root, "services/svc/instances/0/data")

    def test_a_watchdog_that_is_not_fed_restarts_the_service(self):
        script = "#!/usr/bin/python3\nimport os, time\n" + NOTIFY + textwrap.dedent("""
            assert os.environ["WATCHDOG_USEC"] == "2000000"
            tell("READY=1")
            for _ in range(25):
                tell("WATCHDOG=1")
                time.sleep(0.1)
            time.sleep(1000)
            """)
        began = time.monotonic()
        _, reply = self.deploy(self.client, {"bin/n": (script.encode(), True)}, ["bin/n"],
                               ready={"kind": "notify"},
                               live={"probe": {"kind": "notify"}, "interval": 1000, "timeout": 100,
                                     "failures": 2})
        self.assertEqual(reply["state"], "ready")
        event = wait_until(lambda: self.events(self.client, "unhealthy"))[0]
        self.assertGreater(time.monotonic() - began, 2.5)
        self.assertTrue(event["text"].startswith("no WATCHDOG=1 within 2"), event["text"])
        wait_until(lambda: not alive(reply["pid"]))
        wait_until(lambda: [s for s in self.status(self.client)
                            if s["state"] == "ready" and s["pid"] != reply["pid"]])

    def test_a_watched_service_does_not_pay_for_a_shim_that_was_held_up(self):
        script = "#!/usr/bin/python3\nimport time\n" + NOTIFY + textwrap.dedent("""
            tell("READY=1")
            while True:
                tell("WATCHDOG=1")
                print("said", flush=True)
                time.sleep(0.2)
            """)
        _, reply = self.deploy(self.client, {"bin/n": (script.encode(), True)}, ["bin/n"],
                               ready={"kind": "notify"},
                               live={"probe": {"kind": "notify"}, "interval": 2000, "timeout": 100,
                                     "failures": 1})
        stop = threading.Event()

        def flood():
            with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as other:
                other.connect(os.path.join(self.root, "run", "notify.sock"))
                while not stop.is_set():
                    other.send(b"STATUS=x")

        others = [threading.Thread(target=flood) for _ in range(8)]
        for other in others:
            other.start()
        supervisor = self.info()["pid"]
        try:
            for _ in range(3):
                said = read(self.log_path()).count("said")
                os.kill(supervisor, signal.SIGSTOP)
                time.sleep(2.5)  # longer than it may be silent
                os.kill(supervisor, signal.SIGCONT)
                wait_until(lambda: self.log_text().count("said") > said + 1)
                self.assertEqual(self.one(self.client)["pid"], reply["pid"])
        finally:
            stop.set()
            for other in others:
                other.join()
        self.assertEqual(self.events(self.client, "unhealthy"), [])

    def test_a_start_that_is_refused_is_not_told_by_the_end_of_the_run_before(self):
        script = b"#!/bin/sh\ntrap 'echo bye; exit 0' TERM\nsleep 1000 & wait\n"
        for index, when in enumerate(("on-failure", "never", "always")):
            instance = {"service": "svc", "index": index}
            spec, _ = self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"], index=index, ports=["main"],
                                  restart={"when": when, "backoff_min": 300, "backoff_max": 300, "limit_count": 100,
                                           "limit_window": 60000})
            self.client.ask("stop", instance=instance, hold=True, caller=CALLER)
            with self.subTest(when), socket.socket() as other:
                other.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                other.bind(("0.0.0.0", spec["ports"]["main"]))
                other.listen()
                reply = self.client.ask("start", instance=instance, caller=CALLER)
                self.assertEqual(reply["state"], "failed" if when == "never" else "backoff")
                self.assertIn("is held by another process", reply["problem"])
                self.assertIsNone(reply.get("exit"))
            if when != "never":
                wait_until(lambda: self.one(self.client, index=index)["state"] == "ready")

    # ---- stops ----

    # A shell in front of a server, and a helper that has made a session of its own.
    FAMILY = textwrap.dedent("""\
        #!/bin/sh
        cat > serve.sh <<'END'
        trap 'sleep LINGER; echo "$1 answered the last request"; exit' TERM
        touch up-$1
        while :; do sleep 0.02; done
        END
        sh serve.sh server &
        setsid sh serve.sh helper &
        wait
        """)

    def deploy_family(self, linger="0.5", **more):
        self.deploy(self.client, {"bin/f": (self.FAMILY.replace("LINGER", linger).encode(), True)}, ["bin/f"], **more)
        wait_until(lambda: {"up-server", "up-helper"} <= set(os.listdir(self.data())))

    def family(self):
        found = []
        for pid in filter(str.isdigit, os.listdir("/proc")):
            try:
                with open(f"/proc/{pid}/environ", "rb") as f:
                    if self.root.encode() in f.read() and alive(int(pid)):
                        found.append(int(pid))
            except OSError:
                continue
        return found

    def test_what_is_left_of_a_service_has_the_rest_of_the_grace(self):
        self.deploy_family(stop_grace=20000)
        stopped = self.order("stop", hold=True)
        self.assertEqual((stopped["stopped"], stopped.get("killed", False)), (1, False))
        self.assertEqual(self.family(), [])
        with open(self.log_path()) as f:
            text = f.read()
        for who in ("server", "helper"):
            self.assertIn(f"{who} answered the last request", text)

    def test_what_is_left_of_a_service_is_killed_after_the_grace(self):
        self.deploy_family(linger="1000", stop_grace=2000)
        # Its main process, a shell, ended by itself: that is what a person is told. The journal tells of the rest.
        self.assertFalse(self.order("stop", hold=True).get("killed", False))
        self.assertEqual(self.family(), [])
        self.assertTrue([e for e in self.events(self.client, "stop")
                         if e["text"] == "it has exited, but its child processes were still running "
                                         "after 2s: killed"])

    def test_a_stop_waits_for_what_a_helper_leaves_that_takes_long_to_end(self):
        """It lets go of its memory first, and of its children last."""
        helper = ("import os, subprocess; held = bytearray(200 << 20); held[::4096] = b'x' * len(held[::4096]); "
                  "child = subprocess.Popen(['sleep', '1000']); open('up', 'w').close(); child.wait()")
        script = f"#!/bin/bash\nsetsid /usr/bin/python3 -c \"{helper}\" &\nwait\n"
        for _ in range(3):
            self.deploy(self.client, {"bin/b": (script.encode(), True)}, ["bin/b"], stop_grace=20000)
            wait_until(lambda: "up" in os.listdir(self.data()) and len(self.family()) == 3)
            self.order("stop", hold=True)
            self.assertEqual(self.family(), [])
            os.unlink(os.path.join(self.data(), "up"))

    def test_children_of_a_helper_with_a_session_of_its_own_are_told_of_a_stop(self):
        script = "#!/bin/bash\nsetsid bash -c 'sleep 1000 & touch up; sleep 1000; :' &\nexec sleep 1000\n"
        self.deploy(self.client, {"bin/k": (script.encode(), True)}, ["bin/k"], stop_grace=20000)
        wait_until(lambda: "up" in os.listdir(self.data()) and len(self.family()) == 4)
        self.order("stop", hold=True)
        self.assertEqual(self.family(), [])
        self.assertFalse([e for e in self.events(self.client, "stop") if "killed" in e["text"]])

    def test_what_a_crash_leaves_in_a_session_of_its_own_is_ended_before_the_restart(self):
        self.deploy_family()
        before = self.family()
        self.assertGreaterEqual(len(before), 3)
        os.kill(self.one(self.client)["pid"], signal.SIGKILL)
        wait_until(lambda: [s for s in self.status(self.client)
                            if s["state"] == "ready" and s["restarts"] == 1])
        self.assertEqual(set(before) & set(self.family()), set())

    # ---- limits ----

    def test_a_memory_limit_holds_for_all_processes_of_a_service(self):
        # Two children that together want more than the service may have.
        script = textwrap.dedent("""\
            #!/usr/bin/python3
            import os, time
            for _ in range(2):
                if os.fork() == 0:
                    os.setsid()
                    open(f"began-{os.getpid()}", "w").close()
                    held = bytearray(40 << 20)
                    for i in range(0, len(held), 4096): held[i] = 1
                    time.sleep(1000)
            time.sleep(1000)
            """)
        _, reply = self.deploy(self.client, {"bin/m": (script.encode(), True)}, ["bin/m"],
                               limit_memory=64 << 20, limit_cpu=500, restart={
                                   "when": "never", "backoff_min": 50, "backoff_max": 400,
                                   "limit_count": 10, "limit_window": 60000})
        status = self.one(self.client)
        facts = self.client.ask("doctor")
        if not facts.get("cgroup"):
            self.assertTrue(status["not_limited"], status)
            self.assertIn("not limited", " ".join(e["text"] for e in self.events(self.client)))
            self.skipTest("limits cannot be applied here: " + facts["cgroup_problem"])
        self.assertEqual(status.get("not_limited", []), [])

        with open(f"/proc/{reply['pid']}/cgroup") as f:
            group = re.search(r"clusterctl-demo-[0-9a-f]{8}/svc\.0\.1", f.read())[0]

        def members():
            found = []
            for pid in filter(str.isdigit, os.listdir("/proc")):
                try:
                    with open(f"/proc/{pid}/cgroup") as f:
                        if group in f.read():
                            found.append(int(pid))
                except OSError:
                    continue
            return found
        self.assertIn(reply["pid"], members())
        # The two do not get what they want: the kernel ends one, or both where the first is slow to go.
        wait_until(lambda: len([n for n in os.listdir(self.data()) if n.startswith("began-")]) == 2 and len(members()) < 3)
        # A stop takes all, those that left the session too.
        self.order("stop", hold=True)
        wait_until(lambda: members() == [])
        # Nor is a group left behind when the shim goes.
        self.shim("uninstall", "--root", self.root)
        parent = group.split("/")[0]
        self.assertEqual([path for path, _, _ in os.walk("/sys/fs/cgroup") if os.path.basename(path) == parent], [])

    def test_who_wanted_too_much_memory_is_said_to_have(self):
        script = "#!/usr/bin/python3\nimport time\ntime.sleep(0.5)\nheld = b'x' * (200 << 20)\ntime.sleep(1000)\n"
        self.deploy(self.client, {"bin/m": (script.encode(), True)}, ["bin/m"], limit_memory=64 << 20,
                    restart={"when": "never", "backoff_min": 50, "backoff_max": 400, "limit_count": 10,
                             "limit_window": 60000})
        if self.one(self.client).get("not_limited"):
            self.skipTest("limits cannot be applied here")
        told = wait_until(lambda: self.events(self.client, "exit"))
        self.assertEqual(told[0]["text"], "signal 9 (KILL), out of memory (limit 64.0 MiB)")

    # ---- liveness ----

    def test_liveness_restarts_after_so_many_failures_in_a_row(self):
        script = textwrap.dedent("""\
            #!/usr/bin/python3
            import http.server, os
            class H(http.server.BaseHTTPRequestHandler):
                def log_message(self, *_): pass
                def do_GET(self):
                    self.send_response(503 if os.path.exists("sick") else 200)
                    self.end_headers()
            http.server.HTTPServer(("127.0.0.1", int(os.environ["PORT_MAIN"])), H).serve_forever()
            """)
        _, reply = self.deploy(self.client, {"bin/h": (script.encode(), True)}, ["bin/h"],
                               ports=["main"], ready={"kind": "tcp", "port": "main"},
                               live={"probe": {"kind": "http", "port": "main", "path": "/"},
                                     "interval": 50, "timeout": 1000, "failures": 3})
        self.assertEqual(reply["state"], "ready")
        time.sleep(0.3)
        self.assertEqual(self.events(self.client, "unhealthy"), [])
        sick = os.path.join(self.data(), "sick")
        open(sick, "w").close()
        event = wait_until(lambda: self.events(self.client, "unhealthy"))[0]
        self.assertIn("503", event["text"])
        os.unlink(sick)
        wait_until(lambda: [s for s in self.status(self.client)
                            if s["state"] == "ready" and s["pid"] != reply["pid"]])
        self.assertEqual(self.one(self.client)["restarts"], 1)
        self.assertEqual(self.events(self.client, "backoff"), [])  # the first after a healthy life: at once

    def test_an_unhealthy_one_comes_back_although_its_supervisor_was_killed_while_it_ended(self):
        main = b"#!/bin/sh\ntrap 'sleep 1; exit 0' TERM\nwhile :; do sleep 0.02; done\n"
        check = b"#!/bin/sh\ntest ! -e sick\n"
        _, reply = self.deploy(self.client, {"bin/m": (main, True), "bin/c": (check, True)}, ["bin/m"],
                               restart={"when": "on-failure", "backoff_min": 50, "backoff_max": 400,
                                        "limit_count": 10, "limit_window": 60000},
                               live={"probe": {"kind": "exec", "argv": ["bin/c"]},
                                     "interval": 50, "timeout": 1000, "failures": 3})
        sick = os.path.join(self.data(), "sick")
        open(sick, "w").close()
        wait_until(lambda: self.events(self.client, "unhealthy"))
        os.unlink(sick)
        self.kill_one("pid")
        self.client = self.connect()
        wait_until(lambda: (one := self.one(self.client))["state"] == "ready" and one["pid"] != reply["pid"])

    def test_with_restart_never_it_is_said_and_healed_without_a_restart(self):
        main = b"#!/bin/sh\nexec sleep 1000\n"
        check = b"#!/bin/sh\ntest ! -e sick || { echo very sick; exit 1; }\n"
        _, reply = self.deploy(self.client, {"bin/m": (main, True), "bin/c": (check, True)},
                               ["bin/m"], restart={"when": "never", "backoff_min": 50,
                                                   "backoff_max": 400, "limit_count": 10,
                                                   "limit_window": 60000},
                               live={"probe": {"kind": "exec", "argv": ["bin/c"]},
                                     "interval": 50, "timeout": 1000, "failures": 2})
        sick = os.path.join(self.data(), "sick")
        open(sick, "w").close()
        wait_until(lambda: self.one(self.client)["state"] == "unhealthy")
        self.assertIn("very sick", self.events(self.client, "unhealthy")[0]["text"])
        os.unlink(sick)
        wait_until(lambda: self.one(self.client)["state"] == "ready")
        self.assertEqual(self.one(self.client)["pid"], reply["pid"])
        self.assertEqual(len(self.events(self.client, "healthy")), 1)

    # Found by strace: a failed attempt left its descriptor watched, and the loop spun until the next.
    def test_a_failed_exec_check_does_not_spin(self):
        main = b"#!/bin/sh\nexec sleep 1000\n"
        check = b"#!/bin/sh\nexit 1\n"
        spec = self.deploy(self.client, {"bin/m": (main, True), "bin/c": (check, True)}, ["bin/m"],
                           ready={"kind": "exec", "argv": ["bin/c"]}, start_timeout=3000,
                           start=False)
        self.client.begin("start", instance={"service": "svc", "index": 0},
                          generation=spec["generation"], caller=CALLER)
        time.sleep(1)

        def ticks():
            with open(f"/proc/{self.info()['pid']}/stat") as f:
                return sum(map(int, f.read().rpartition(")")[2].split()[11:13]))
        before = ticks()
        time.sleep(1)
        self.assertLess(ticks() - before, 50)  # of 100


if __name__ == "__main__":
    unittest.main()
