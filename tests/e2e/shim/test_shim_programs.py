"""Ordinary programs under a shim: daemons, sd_notify, HTTP servers, environment, logs and file modes."""

import glob
import json
import os
import pwd
import re
import signal
import socket
import stat
import subprocess
import unittest

from reserved_port import reserved_port
from shim_harness import CALLER, ShimError, ShimTest, alive, forget_new_calls, sha256, wait_until

INSTANCE = {"service": "svc", "index": 0}
NOBODY = pwd.getpwnam("nobody")
needs_root = unittest.skipUnless(os.geteuid() == 0, "needs root to switch users")

PRELUDE = """#!/usr/bin/python3 -S
import os, signal, socket, sys, time
def notify(text):
    socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(text.encode(), os.environ["NOTIFY_SOCKET"])
"""

# Leaves the session and drops the environment, as nginx and other classic daemons do.
DETACH = """
reader, writer = os.pipe()
if os.fork() == 0:
    os.setsid()
    print("daemon", os.getpid(), flush=True)
    os.execve("/bin/sleep", ["sleep", "1000"], {})
os.close(writer)
os.read(reader, 1)
"""

HTTP_SERVER = """
server = socket.create_server(("127.0.0.1", int(os.environ["PORT"])))
while True:
    client, _ = server.accept()
    request = client.recv(4096).decode()
    try:
        %s
        client.recv(1)
        print("closed cleanly", flush=True)
    except OSError as error:
        print("client error:", error, flush=True)
    client.close()
"""


def mode_of(path):
    return stat.S_IMODE(os.stat(path).st_mode)


class ProgramTest(ShimTest):
    def setUp(self):
        super().setUp()
        self.install()
        self.client = self.connect()

    def run_python(self, code, **spec):
        return self.deploy(self.client, {"bin/p": ((PRELUDE + code).encode(), True)}, ["bin/p"], **spec)[1]

    def run_shell(self, code, files=None, **spec):
        return self.deploy(self.client, {"bin/p": (f"#!/bin/sh\n{code}\n".encode(), True), **(files or {})},
                           ["bin/p"], **spec)[1]

    def logged(self, pattern, index=0):
        return wait_until(lambda: re.search(pattern, self.log_text(index=index)), 20, pattern)

    def daemon_pid(self):
        pid = int(self.logged(r"daemon (\d+)")[1])
        handle = os.pidfd_open(pid) if alive(pid) else None
        if handle:
            self.addCleanup(os.close, handle)
            self.addCleanup(lambda: alive(pid) and signal.pidfd_send_signal(handle, signal.SIGKILL))
        return pid

    def stop(self):
        return self.client.ask("stop", instance=INSTANCE, hold=True, caller=CALLER)


class Daemons(ProgramTest):
    def test_a_program_that_daemonizes_is_killed_and_told_to_stay_in_the_foreground(self):
        reply = self.run_python(DETACH, ready={"kind": "notify"})
        self.assertFalse(alive(self.daemon_pid()))
        self.assertEqual(reply["state"], "failed")
        self.assertIn("the program must stay in the foreground", reply["problem"])

    def test_a_clean_exit_without_descendants_gets_no_such_advice(self):
        self.assertNotIn("foreground", self.run_shell("exit 0", ready={"kind": "notify"})["problem"])

    def test_a_new_shim_stops_a_detached_descendant_but_not_that_of_another_instance(self):
        for index in (0, 1):
            self.run_python(DETACH + "notify('READY=1'); time.sleep(1000)", ready={"kind": "notify"}, index=index)
        own, other = self.daemon_pid(), int(self.logged(r"daemon (\d+)", index=1)[1])
        self.kill_shim()
        self.client = self.connect()
        self.stop()
        self.assertEqual((alive(own), alive(other)), (False, True))


class MainPid(ProgramTest):
    HAND_OVER = """
child = os.fork()
if child == 0:
    %s
    time.sleep(1000)
print("launcher", os.getpid(), "daemon", child, flush=True)
notify(f"MAINPID={child}\\nREADY=1")
%s
"""

    def hand_over(self, in_child="pass", then=""):
        reply = self.run_python(self.HAND_OVER % (in_child, then), ready={"kind": "notify"})
        self.assertEqual((reply["state"], reply["pid"]), ("ready", self.daemon_pid()))
        return int(self.logged(r"launcher (\d+)")[1]), reply["pid"]

    def test_the_named_process_is_supervised_also_by_the_next_shim(self):
        launcher, main = self.hand_over()
        wait_until(lambda: not os.path.exists(f"/proc/{launcher}"), what="the launcher to be reaped")
        self.kill_shim()
        self.client = self.connect()
        status = self.one(self.client)
        self.assertEqual((status["state"], status["pid"], status["restarts"]), ("ready", main, 0))
        self.assertFalse(self.stop().get("killed"))
        self.assertFalse(alive(main))

    def test_its_crash_restarts_the_service_and_ends_the_launcher(self):
        launcher, main = self.hand_over("os.setsid()", "time.sleep(1000)")
        os.kill(main, signal.SIGKILL)
        wait_until(lambda: (now := self.one(self.client))["restarts"] == 1 and now["state"] == "ready")
        self.assertFalse(alive(launcher))
        self.assertEqual(self.events(self.client, "exit")[0]["exit"]["signal"], signal.SIGKILL)

    def test_a_daemon_in_its_own_session_can_name_itself(self):
        code = ("if os.fork() == 0:\n    os.setsid()\n    print('daemon', os.getpid(), flush=True)\n"
                "    notify(f'MAINPID={os.getpid()}\\nREADY=1')\ntime.sleep(1000)")
        self.assertEqual(self.run_python(code, ready={"kind": "notify"})["pid"], self.daemon_pid())

    def test_a_pid_outside_the_service_is_ignored(self):
        with subprocess.Popen(["sleep", "1000"]) as other:
            self.addCleanup(other.kill)
            reply = self.run_python(f"notify('MAINPID={other.pid}\\nREADY=1'); time.sleep(1000)",
                                    ready={"kind": "notify"})
            self.stop()
            survived = other.poll() is None
            other.kill()
        self.assertTrue(survived)
        self.assertNotEqual(reply["pid"], other.pid)
        self.assertIn(f"ignored MAINPID={other.pid}", self.events(self.client, "adopt")[0]["text"])


class MainPidBeforeLinux53(MainPid):
    before_exec = staticmethod(forget_new_calls)


class ExtendTimeout(ProgramTest):
    def test_it_extends_the_start_timeout_and_the_grace_period(self):
        code = """
def work(seconds):
    notify("EXTEND_TIMEOUT_USEC=60000000")
    time.sleep(seconds)
signal.signal(signal.SIGTERM, lambda *_: (work(3.2), sys.exit(0)))
work(5.2)
notify("READY=1")
time.sleep(1000)
"""
        reply = self.run_python(code, ready={"kind": "notify"}, start_timeout=5000, stop_grace=3000)
        self.assertEqual(reply["state"], "ready", reply)
        self.assertFalse(self.stop().get("killed"))


class HttpProbes(ProgramTest):
    def serve(self, statement, **probe):
        return self.run_python(HTTP_SERVER % statement, ports=["main"],
                               ready={"kind": "http", "port": "main", "path": "/", **probe})

    def test_early_hints_are_skipped_and_the_body_is_read_before_closing(self):
        reply = self.serve(r'client.sendall(b"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 200 OK\r\n"'
                           r' b"Content-Length: 50000\r\n\r\n" + b"x" * 50000)')
        self.assertEqual(reply["state"], "ready", reply)
        self.assertEqual(self.logged("closed cleanly|client error")[0], "closed cleanly")

    def test_a_body_without_an_end_does_not_fail_the_probe(self):
        self.assertEqual(self.serve(r'client.sendall(b"HTTP/1.1 200 OK\r\n\r\nevent")')["state"], "ready")

    def test_host_statuses_and_timeout_are_configurable(self):
        reply = self.serve(r'print(repr(request), flush=True); time.sleep(2.1); '
                           r'client.sendall(b"HTTP/1.1 401 No\r\nContent-Length: 0\r\n\r\n")',
                           host="example.test", statuses=[401], timeout=5000)
        self.assertEqual(reply["state"], "ready", reply)
        self.logged(r"\\r\\nHost: example.test\\r\\n")

    def test_invalid_options_are_refused(self):
        for option in ({"host": "a\r\nb"}, {"statuses": [7]}, {"timeout": 0}):
            with self.assertRaisesRegex(ShimError, "invalid host, status or timeout"):
                self.serve("pass", **option)


class Environment(ProgramTest):
    def test_an_empty_library_path_turns_the_default_off(self):
        self.run_shell('echo "path=[$LD_LIBRARY_PATH]"; exec sleep 1000', {"lib/libx.so": (b"x", False)},
                       env={"LD_LIBRARY_PATH": ""})
        self.assertEqual(self.logged(r"path=\[(.*)\]")[1], "")

    def test_python_output_is_not_buffered(self):
        self.run_python("print('first line'); time.sleep(1000)")
        self.logged("first line")

    def test_auto_ports_skip_ports_that_are_bound_for_udp(self):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
            port = reserved_port()
            udp.bind(("127.0.0.1", port))
            request = {"instance": INSTANCE, "caller": CALLER, "pool_low": port, "pool_high": port}
            with self.assertRaisesRegex(ShimError, "no port of the pool"):
                self.client.ask("allocate", ports=[{"name": "main"}], **request)
            fixed = self.client.ask("allocate", ports=[{"name": "main", "fixed": port}], **request)
        self.assertEqual(fixed["ports"], {"main": port})


class Logs(ProgramTest):
    CHATTY = "while :; do echo one more line of output; sleep 0.02; done"

    def test_a_renamed_log_is_reopened(self):
        self.run_shell(self.CHATTY)
        self.logged("line")
        os.rename(self.log_path(), self.log_path() + ".1")
        self.logged("line")
        self.assertIn(b"line", self.client.finish(self.client.begin("logs", instance=INSTANCE, lines=1))[2])

    @needs_root
    def test_the_mode_applies_to_existing_rotated_and_archived_files(self):
        files = os.path.dirname(self.log_path()) + "/*"
        options = {"user": "nobody", "log_max_size": 200, "log_keep": 1000}
        self.run_shell(self.CHATTY, **options)
        old = wait_until(lambda: glob.glob(files + ".gz"))
        self.stop()
        wait_until(lambda: len(glob.glob(files + ".log")) == 1, what="the archiver to finish")
        self.assertEqual(mode_of(old[0]), 0o644)
        before = len(glob.glob(files))
        self.run_shell(self.CHATTY, log_mode=0o640, **options)
        wait_until(lambda: len(glob.glob(files + ".gz")) > before)
        self.stop()
        wait_until(lambda: len(glob.glob(files + ".log")) == 1, what="the archiver to finish")
        self.assertEqual({(mode_of(path), os.stat(path).st_gid) for path in glob.glob(files)}, {(0o640, NOBODY.pw_gid)})


@needs_root
class Permissions(ProgramTest):
    def as_nobody(self, *argv):
        return subprocess.run(argv, user=NOBODY.pw_uid, group=NOBODY.pw_gid, extra_groups=[], capture_output=True,
                              text=True, check=False)

    def test_a_config_that_only_its_owner_can_read_belongs_to_the_service(self):
        config = [{"path": mode, "mode": mode, "content": f"in {mode}\n"} for mode in ("0600", "0400", "0640")]
        conf = f"{self.root}/services/svc/instances/0/generations/1/conf"
        reply = self.run_shell(f"cat {conf}/* && exec sleep 1000", user="nobody", config=config)
        self.assertEqual(reply["state"], "ready", reply)
        self.assertEqual(os.stat(f"{conf}/0640").st_uid, 0)
        os.chown(f"{conf}/0600", 0, -1)  # as version 0.1.0 wrote it
        self.assertEqual(self.client.ask("restart", instance=INSTANCE, caller=CALLER)["state"], "ready")

    def test_specs_and_locks_are_private_and_older_ones_are_tightened(self):
        digest = sha256(b"secret")
        self.client.ask("spec-put", service="svc", digest=digest, text="secret")
        specs = f"{self.root}/services/svc/specs"
        spec, lock = f"{specs}/{digest}/spec.json", f"{self.root}/shim/shim.lock"
        for path in (spec, lock):
            self.assertIn("Permission denied", self.as_nobody("cat", path).stderr)
        old_modes = {specs: 0o755, f"{specs}/{digest}": 0o755, spec: 0o444, lock: 0o644,
                     f"{self.root}/shim/bootstrap.lock": 0o644}
        for path, mode in old_modes.items():
            os.chmod(path, mode)
        self.kill_one("pid")
        self.assertEqual([path for path in old_modes if mode_of(path) & 0o077], [])
        self.assertEqual(self.connect().ask("spec-get", service="svc", digest=digest)["text"], "secret")

    def test_another_user_can_still_see_whether_the_shim_runs(self):
        def info():
            return json.loads(self.as_nobody(f"{self.root}/shim/current", "info", "--root", self.root).stdout)

        self.assertEqual(info()["pid"], self.shim_pid())
        self.kill_pair()
        wait_until(lambda: not info()["running"])


if __name__ == "__main__":
    unittest.main()
