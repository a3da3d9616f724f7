#!/usr/bin/env python3
"""The shim alone, over its unix socket: PROTOCOL.md spoken from Python, without SSH.

BUILD_DIR names the build directory (default: build/release of this tree).
"""

import contextlib
import ctypes
import errno
import glob
import json
import os
import random
import re
import resource
import select
import shutil
import signal
import socket
import stat
import struct
import subprocess
import sys
import tempfile
import textwrap
import time
import unittest

from reserved_port import reserved_port
from shim_harness import (CALLER, CANCEL, DATA, END, ITEM, REPLY, REQUEST, SHIM, WAITER, Client, ShimError, ShimTest,
                          alive, crc32c, forget_new_calls, install_filter, read, read_bytes, release_digest, sha256,
                          wait_until)

LISTENER = textwrap.dedent("""\
    #!/usr/bin/python3
    import os, socket, sys, time
    time.sleep(float(os.environ.get("DELAY", "0")))
    s = socket.socket()
    s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    s.bind(("0.0.0.0", int(os.environ["PORT"])))
    s.listen(16)
    print("listening", flush=True)
    n = 0
    while True:
        c, _ = s.accept()
        n += 1
        print("accepted", n, flush=True)
        c.close()
    """).encode()


class Install(ShimTest):
    def test_places_starts_and_answers(self):
        said = json.loads(self.install().stdout)
        self.assertTrue(said["ok"] and said["started"], said)
        self.assertFalse(said["boot_hook"])
        info = json.loads(self.shim("info", "--root", self.root).stdout)
        self.assertTrue(info["running"])
        self.assertEqual((info["cluster"], info["host"]), ("demo", "host1"))
        with Client(self.control()) as client:
            hello = client.ask("hello", protocol=2, client="x")
        self.assertEqual(hello["pid"], info["pid"])
        self.assertEqual(hello["digest"], info["digest"])
        self.assertEqual(len(hello["acceptor"]) > 8, True)

    def test_again_is_unchanged_and_start_is_quiet(self):
        self.install()
        pid = self.shim_pid()
        self.assertTrue(json.loads(self.install().stdout)["unchanged"])
        done = self.shim("start", "--root", self.root)
        self.assertEqual(done.stdout + done.stderr, "")
        self.assertEqual(self.shim_pid(), pid)

    def test_refuses_the_root_of_another_cluster(self):
        self.install()
        done = self.install(cluster="other", check=False)
        self.assertEqual(done.returncode, 77)
        self.assertIn("belongs to cluster \"demo\"", done.stderr)
        self.assertEqual(done.stderr.count("\n"), 1)

    def test_an_upgrade_keeps_services(self):
        self.install()
        client = self.connect()
        _, reply = self.deploy(client, {"bin/w": (WAITER, True)}, ["bin/w"])
        newer = os.path.join(self.base, "newer")
        shutil.copy(SHIM, newer)
        with open(newer, "ab") as f:  # other content, same version
            f.write(b"\0")
        old = self.info()
        said = json.loads(self.install(binary=newer).stdout)
        self.assertTrue(said["upgraded"], said)
        now = self.info()
        self.assertNotEqual((now["pid"], now["digest"]), (old["pid"], old["digest"]))
        self.assertEqual(now["anchor"], old["anchor"])
        client = self.connect()
        now = self.one(client)
        self.assertEqual((now["pid"], now["state"]), (reply["pid"], "ready"))
        self.assertTrue(alive(reply["pid"]))

    def test_a_broken_upgrade_leaves_the_old_shim_running(self):
        self.install()
        before = self.info()
        current = os.path.join(self.root, "shim", "current")
        truncated = os.path.join(self.root, "shim", "bin", "clusterctl-shim-broken")
        with open(SHIM, "rb") as f, open(truncated, "wb") as g:
            g.write(f.read(100000))
        os.chmod(truncated, 0o755)
        os.unlink(current)
        os.symlink("bin/clusterctl-shim-broken", current)
        self.connect().ask("shutdown", replace=True, caller=CALLER)
        wait_until(lambda: self.info()["pid"] not in (0, before["pid"]) and self.answers())
        self.assertEqual(self.info()["digest"], before["digest"])

    def test_usage_errors_have_their_exit_codes(self):
        self.assertEqual(self.shim("nonsense", check=False).returncode, 64)
        self.assertEqual(self.shim("start", "--root", "relative", check=False).returncode, 64)
        self.assertEqual(self.shim("relay", os.path.join(self.base, "none"),
                                   check=False).returncode, 69)

    def test_relay_carries_frames(self):
        self.install()
        relay = subprocess.Popen([SHIM, "relay", "--root", self.root], stdin=subprocess.PIPE,
                                 stdout=subprocess.PIPE)
        payload = json.dumps({"op": "hello", "protocol": 1, "client": "x"}).encode()
        relay.stdin.write(struct.pack(">IBI", len(payload), REQUEST, 7) + payload)
        relay.stdin.flush()
        length, kind, number = struct.unpack(">IBI", relay.stdout.read(9))
        self.assertEqual((kind, number), (REPLY, 7))
        self.assertEqual(json.loads(relay.stdout.read(length))["cluster"], "demo")
        relay.stdin.close()
        self.assertEqual(relay.wait(60), 0)
        relay.stdout.close()


def loop_mounted(image, directory):
    """False where this machine has no loop devices to give."""
    return subprocess.run(["mount", "-o", "loop", image, directory], stderr=subprocess.DEVNULL, check=False).returncode == 0


class PowerLoss(ShimTest):
    def disk(self, megabytes=64):
        """A disk of its own, mounted, where self.root is; returns its image and where it is mounted."""
        self.addCleanup(shutil.rmtree, self.base, ignore_errors=True)  # once it is unmounted
        disk = f"{self.base}/disk"
        os.mkdir(disk)
        with open(disk + ".img", "wb") as f:
            f.truncate(megabytes << 20)
        subprocess.run(["mkfs.ext4", "-q", "-F", disk + ".img"], check=True)
        if not loop_mounted(disk + ".img", disk):
            self.skipTest("no loop device")
        self.addCleanup(subprocess.run, ["umount", "-l", disk], check=False)
        self.root = f"{disk}/r"
        return disk + ".img", disk

    @unittest.skipUnless(os.geteuid() == 0, "needs root to mount a disk")
    def test_whenever_the_power_goes_what_was_answered_holds_and_what_should_run_does(self):
        image, disk = self.disk()
        self.install()
        client = self.connect()
        self.deploy(client, {"bin/w": (WAITER, True)}, ["bin/w"])
        cuts = []
        for version in range(3):
            busy = f"busy{version}"
            self.deploy(client, {"bin/w": (WAITER + b"#" * 3_000_000, True)}, ["bin/w"], service=busy)
            for one in self.status(client, busy):
                os.kill(one["pid"], signal.SIGKILL)
            cuts.append((f"{self.base}/cut{version}.img", version + 1))
            shutil.copy(image, cuts[-1][0])  # as the disk is when the power goes now
        client.ask("shutdown", stop_services=True, caller=CALLER)
        wait_until(lambda: not self.info()["running"], what="its end")
        boot = f"{self.base}/boot"
        for cut, services in cuts:
            with self.subTest(services=services):
                subprocess.run(["umount", "-l", disk], check=True)
                self.assertTrue(loop_mounted(cut, disk))
                with open(boot, "w") as file:
                    file.write(cut)
                subprocess.run(["unshare", "-m", "sh", "-ec", 'mount --bind "$1" /proc/sys/kernel/random/boot_id; '
                                'exec "$2" start --root "$3"', "sh", boot, SHIM, self.root], check=True)
                client = self.connect()
                names = {"svc", *(f"busy{i}" for i in range(services))}
                wait_until(lambda: {s["service"] for s in client.items("status") if s["state"] == "ready"} == names,
                           what="all that should run")
                numbers = [event["seq"] for event in self.events(client)]
                self.assertEqual(numbers, sorted(set(numbers)))
                client.ask("shutdown", stop_services=True, caller=CALLER)
                wait_until(lambda: not self.info()["running"], what="its end")

    @unittest.skipUnless(os.geteuid() == 0, "needs root to mount a disk")
    def test_logs_leave_the_last_of_a_disk_to_the_services(self):
        _, disk = self.disk(32)
        self.install()
        client = self.connect()
        chatty = b"#!/bin/sh\nhead -c 60000000 /dev/zero | tr '\\0' x | fold -w 1000\necho told\nexec sleep 1000\n"
        self.deploy(client, {"bin/c": (chatty, True)}, ["bin/c"], log_max_size=1 << 20, log_keep=1000)
        pid = self.one(client)["pid"]
        wait_until(lambda: "sleep" in read(f"/proc/{pid}/cmdline"), 60, "all told")
        with open(f"{disk}/data", "wb") as f:
            f.write(b"x" * 200_000)
            os.fsync(f.fileno())
        client.ask("shutdown", stop_services=True, caller=CALLER)
        wait_until(lambda: not self.info()["running"], what="its end")

    @unittest.skipUnless(os.geteuid() == 0, "needs root to mount a disk")
    def test_right_after_the_install_the_program_is_whole(self):
        """What clusterctl's script has copied to the host is on the disk before anything names it."""
        self.addCleanup(shutil.rmtree, self.base, ignore_errors=True)  # once they are unmounted
        disk, cut = f"{self.base}/disk", f"{self.base}/cut"
        for image, place in ((disk + ".img", disk), (cut + ".img", cut)):
            os.mkdir(place)
        with open(disk + ".img", "wb") as f:
            f.truncate(64 << 20)
        subprocess.run(["mkfs.ext4", "-q", "-F", disk + ".img"], check=True)
        if not loop_mounted(disk + ".img", disk):
            self.skipTest("no loop device")
        self.addCleanup(subprocess.run, ["umount", "-l", disk], check=False)
        self.root = f"{disk}/r"
        program = read_bytes(SHIM)
        placed = f"{self.root}/shim/bin/clusterctl-shim-{sha256(program)}"
        os.makedirs(os.path.dirname(placed))
        shutil.copy(SHIM, placed)
        self.install(binary=placed)
        shutil.copy(disk + ".img", cut + ".img")  # as the disk is when the power goes now
        self.assertTrue(loop_mounted(cut + ".img", cut))
        self.addCleanup(subprocess.run, ["umount", cut], check=False)
        self.assertEqual(read_bytes(f"{cut}/r/shim/current"), program)


    @unittest.skipUnless(os.geteuid() == 0, "needs root to mount a disk")
    def test_a_file_system_that_stopped_at_an_error_is_not_a_missing_shim(self):
        """It does not call itself read-only, and the shim cannot write down why nobody can talk to it."""
        self.addCleanup(shutil.rmtree, self.base, ignore_errors=True)  # once it is unmounted
        disk = f"{self.base}/disk"
        os.mkdir(disk)
        with open(disk + ".img", "wb") as f:
            f.truncate(64 << 20)
        subprocess.run(["mkfs.ext4", "-q", "-F", "-e", "remount-ro", disk + ".img"], check=True)
        if not loop_mounted(disk + ".img", disk):
            self.skipTest("no loop device")
        self.addCleanup(subprocess.run, ["umount", "-l", disk], check=False)
        self.root = f"{disk}/r"
        self.install()
        device = os.stat(disk).st_dev
        name = os.path.basename(os.path.realpath(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}"))
        with open(f"/sys/fs/ext4/{name}/trigger_fs_error", "w") as f:
            f.write("for a test")
        before = self.info()
        os.kill(before["pid"], signal.SIGKILL)
        relay = wait_until(lambda: (done := self.shim("relay", "--root", self.root, check=False)).returncode == 69 and done)
        self.assertIn("but nobody can talk to it: ", relay.stderr)
        os.kill(before["anchor"], signal.SIGSTOP)  # nor who runs by now
        # pkill exits 1 if the anchor is between two supervisors.
        self.assertIn(subprocess.run(["pkill", "-KILL", "-P", str(before["anchor"])]).returncode, (0, 1))
        os.kill(before["anchor"], signal.SIGKILL)


class Releases(ShimTest):
    def setUp(self):
        super().setUp()
        self.install()
        self.client = self.connect()

    def release_dir(self, version="1.0"):
        return os.path.join(self.root, "services", "svc", version)

    def leftovers(self):
        return [n for n in os.listdir(os.path.join(self.root, "services", "svc"))
                if n.startswith(".incoming")]

    def test_installs_with_modes_and_links(self):
        reply = self.client.push("svc", "1.0", {
            "bin/a": (b"#!/bin/sh\n", True), "etc/x": (b"x" * 300000, False),
            "etc/empty": (b"", False), "bin/b": "a"})
        self.assertTrue(reply["installed"])
        d = self.release_dir()
        self.assertEqual(stat.S_IMODE(os.stat(d + "/bin/a").st_mode), 0o555)
        self.assertEqual(stat.S_IMODE(os.stat(d + "/etc/x").st_mode), 0o444)
        self.assertEqual(stat.S_IMODE(os.stat(d + "/bin").st_mode), 0o555)
        self.assertEqual(os.readlink(d + "/bin/b"), "a")
        self.assertEqual(os.path.getsize(d + "/etc/empty"), 0)
        self.assertEqual(self.leftovers(), [])

    def test_same_again_is_nothing_and_other_content_is_refused(self):
        files = {"bin/a": (b"one", True)}
        self.client.push("svc", "1.0", files)
        again = self.client.push("svc", "1.0", files)
        self.assertEqual((again["installed"], again["needed"]), (False, []))
        with self.assertRaises(ShimError) as caught:
            self.client.push("svc", "1.0", {"bin/a": (b"two", True)})
        self.assertEqual(caught.exception.code, "refused")

    def test_known_files_are_not_asked_for(self):
        self.client.push("svc", "1.0", {"bin/a": (b"a" * 5000, True), "etc/b": (b"b" * 5000, False)})
        reply = self.client.push("svc", "1.1",
                                 {"bin/a": (b"new", True), "etc/c": (b"b" * 5000, False)})
        self.assertEqual(reply["needed"], [0])
        self.assertNotEqual(os.stat(self.release_dir("1.1") + "/etc/c").st_ino,
                            os.stat(self.release_dir("1.0") + "/etc/b").st_ino)

    def test_a_known_file_that_was_altered_on_disk_is_asked_for(self):
        self.client.push("svc", "1.0", {"etc/b": (b"b" * 5000, False)})
        path = self.release_dir() + "/etc/b"
        os.chmod(path, 0o644)
        with open(path, "wb") as f:
            f.write(b"c" * 5000)
        reply = self.client.push("svc", "1.1", {"etc/b": (b"b" * 5000, False)})
        self.assertEqual(reply["needed"], [0])

    def test_wrong_bytes_are_refused_and_leave_nothing(self):
        for tamper in (lambda s: s[:-1] + b"X", lambda s: s[:-1], lambda s: s + b"more"):
            with self.assertRaises(ShimError) as caught:
                self.client.push("svc", "1.0", {"bin/a": (b"content", True)}, tamper=tamper)
            self.assertEqual(caught.exception.code, "corrupt")
            self.assertEqual(self.leftovers(), [])
            self.assertFalse(os.path.exists(self.release_dir()))
        self.assertTrue(self.client.push("svc", "1.0", {"bin/a": (b"content", True)})["installed"])

    def test_hostile_paths_are_refused(self):
        good = (b"x", False)
        for files in ({"../x": good}, {"/etc/x": good}, {"a//b": good}, {"a/./b": good}, {"": good},
                      {"a\0b": good}, {"a": good, "a/b": good}, {"l": self.root, "l/x": good},
                      {"l": "../out"}, {"d/l": "..", "x": "d/l/../.."}, {"l": "l"},
                      {"a" * 300: good}, {"/".join("d" * 100): good}):
            with self.assertRaises(ShimError, msg=str(files)) as caught:
                self.client.push("svc", "1.0", files)
            self.assertEqual(caught.exception.code, "refused", files)
        for service, version in (("../s", "1"), ("s", ".."), ("s", "instances"), ("S", "1")):
            with self.assertRaises(ShimError):
                self.client.push(service, version, {"a": good})
        self.assertEqual(os.listdir(os.path.join(self.root, "services")), [])

    def test_a_dropped_connection_leaves_nothing(self):
        other = self.connect()
        content = os.urandom(100000)
        number = other.begin("push", service="svc", version="1.0", digest=sha256(b"d"), files=[
            {"path": "a", "sha256": sha256(content), "size": len(content)}])
        other.frame_of(number)
        other.send(DATA, number, content[:50000])
        wait_until(self.leftovers, what="an incoming directory")
        other.close()
        wait_until(lambda: not self.leftovers(), what="its removal")

    def test_two_pushes_at_once(self):
        content = os.urandom(200000)
        entry = [{"path": "bin/a", "sha256": sha256(content), "size": len(content),
                  "executable": True}]
        pushes = []
        for client in (self.connect(), self.connect()):
            number = client.begin("push", service="svc", version="1.0", digest=sha256(b"d"),
                                  files=entry)
            client.frame_of(number)
            client.send(DATA, number, content[:100000])
            pushes.append((client, number))
        outcomes = []
        for client, number in pushes:
            client.send(DATA, number, content[100000:])
            client.send(END, number)
            outcomes.append(client.finish(number)[0]["installed"])
        self.assertEqual(sorted(outcomes), [False, True])
        self.assertEqual(self.leftovers(), [])

    def test_survives_a_restart_of_the_shim(self):
        self.client.push("svc", "1.0", {"bin/a": (b"one", True)})
        self.kill_shim()
        client = self.connect()
        self.assertEqual(len(client.items("releases")), 1)
        self.assertFalse(client.push("svc", "1.0", {"bin/a": (b"one", True)})["installed"])

    def test_verify_names_what_differs(self):
        self.client.push("svc", "1.0", {"bin/a": (b"one", True), "etc/b": (b"two", False)})
        d = self.release_dir()
        items = self.client.items("verify")
        self.assertEqual(items[0]["problems"], [])
        os.chmod(d + "/etc", 0o755)
        os.unlink(d + "/etc/b")
        with open(d + "/etc/extra", "w") as f:
            f.write("x")
        os.chmod(d + "/bin/a", 0o755)
        with open(d + "/bin/a", "wb") as f:
            f.write(b"ONE")
        problems = self.client.items("verify")[0]["problems"]
        self.assertEqual(problems, ["bin/a: content differs", "etc/b: missing",
                                    "etc/extra: not part of the release"])

    @unittest.skipUnless(os.geteuid() == 0, "needs root to mount a small disk")
    def test_a_full_disk(self):
        small = os.path.join(self.base, "small")
        os.mkdir(small)
        size = os.path.getsize(SHIM) + (7 << 20)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "none", small], check=True)
        try:
            self.client.close()
            self.shim("uninstall", "--root", self.root, "--stop-services")
            self.root = os.path.join(small, "r")
            self.install()
            client = self.connect()
            with self.assertRaises(ShimError) as caught:
                client.push("svc", "1.0", {"big": (os.urandom(12 << 20), False)})
            self.assertEqual(caught.exception.code, "no-space")
            # Announced small enough, but the disk fills up meanwhile.
            content = os.urandom(1 << 20)
            number = client.begin("push", service="svc", version="1.0", digest=sha256(b"d"), files=[
                {"path": "a", "sha256": sha256(content), "size": len(content)}])
            kind, payload = client.frame_of(number)
            self.assertEqual(kind, ITEM, payload)
            filler = os.open(os.path.join(small, "filler"), os.O_WRONLY | os.O_CREAT)
            try:
                while os.write(filler, b"x" * 4096):
                    pass
            except OSError:
                os.close(filler)
            for at in range(0, len(content), 65536):
                client.send(DATA, number, content[at:at + 65536])
            with self.assertRaises(ShimError) as caught:
                client.send(END, number)
                client.finish(number)
            self.assertEqual(caught.exception.code, "no-space")
            self.assertIn("full", caught.exception.message)
            os.unlink(os.path.join(small, "filler"))
            self.assertEqual(self.leftovers(), [])
            self.assertTrue(client.push("svc", "1.0", {"a": (content, False)})["installed"])
        finally:
            self.shim("uninstall", "--root", self.root, "--stop-services", check=False)
            subprocess.run(["umount", "-l", small], check=True)


class Processes(ShimTest):
    def setUp(self):
        super().setUp()
        self.install()
        self.client = self.connect()

    def test_start_environment_and_stop(self):
        spec, reply = self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w", "arg"],
                                  env={"THREADS": "4"})
        self.assertEqual(reply["state"], "ready", reply)
        status = self.one(self.client)
        self.assertEqual((status["state"], status["current"], status["wanted"]),
                         ("ready", True, True))
        with open(self.log_path()) as f:
            log = f.read()
        for line in ("CLUSTERCTL_INSTANCE=svc/0", "CLUSTERCTL_SERVICE=svc", "CLUSTERCTL_VERSION=1.0",
                     "CLUSTERCTL_HOST=host1", "THREADS=4",
                     f"CLUSTERCTL_NAMING={self.root}/run/naming.sock"):
            self.assertIn(f" O {line}\n", log)
        self.assertIn(" E to stderr\n", log)
        self.assertIn(f"in {self.root}/services/svc/instances/0/data\n", log)
        pid = reply["pid"]
        self.assertEqual(os.getsid(pid), pid)
        self.assertEqual(sorted(os.listdir(f"/proc/{pid}/fd")), ["0", "1", "2"])
        self.assertEqual(os.readlink(f"{self.root}/services/svc/instances/0/current"),
                         f"generations/{spec['generation']}")
        stopped = self.client.ask("stop", instance={"service": "svc", "index": 0}, hold=True,
                                  caller=CALLER)
        self.assertEqual(stopped["stopped"], 1)
        self.assertFalse(alive(pid))
        status = self.one(self.client)
        self.assertEqual((status["state"], status["wanted"]), ("stopped", False))
        self.assertIn("test@here", status["note"])

    def test_what_was_stopped_stays_down(self):
        self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"])
        self.client.ask("stop", instance={"service": "svc", "index": 0}, hold=True, caller=CALLER)
        since = self.one(self.client)["since"]
        self.kill_shim()
        client = self.connect()
        self.assertEqual(self.one(client)["state"], "stopped")
        self.assertEqual(self.one(client)["since"], since)
        reply = client.ask("start", instance={"service": "svc", "index": 0}, caller=CALLER)
        self.assertEqual(reply["state"], "ready")

    def test_crash_is_restarted_at_once_and_reported(self):
        _, reply = self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"])
        follow = self.connect()
        last = self.events(self.client)[-1]["seq"]
        number = follow.begin("events", after=last, follow=True)
        os.kill(reply["pid"], signal.SIGSEGV)
        kind, payload = follow.frame_of(number)
        event = json.loads(payload)
        self.assertEqual((kind, event["kind"]), (ITEM, "exit"))
        self.assertEqual(event["exit"]["signal"], signal.SIGSEGV)
        self.assertIn("to stderr", event["exit"]["last_lines"])
        self.assertEqual(event["exit"].get("restarts", 0), 0)
        self.assertGreater(event["exit"]["max_rss"], 100_000)
        self.assertGreaterEqual(event["exit"]["uptime"], 0)
        status = wait_until(lambda: [s for s in self.status(self.client)
                                     if s["state"] == "ready" and s["pid"] != reply["pid"]])
        self.assertEqual(status[0]["restarts"], 1)

    def test_a_run_that_began_with_its_supervisor_loses_no_line_with_that(self):
        counter = b"#!/bin/sh\ni=0\nwhile :; do i=$((i+1)); echo line $i; echo $i > seen; sleep 0.01; done\n"
        self.deploy(self.client, {"bin/c": (counter, True)}, ["bin/c"],
                    restart={"when": "always", "backoff_min": 2000, "backoff_max": 2000,
                             "limit_count": 100, "limit_window": 60000})

        def ready():
            return wait_until(lambda: [s["pid"] for s in self.status(self.client) if s["state"] == "ready"])[0]

        def count():
            return int(read(f"{self.root}/services/svc/instances/0/data/seen") or 0)

        first = ready()
        os.kill(first, signal.SIGKILL)
        second = wait_until(lambda: [s["pid"] for s in self.status(self.client)
                                     if s["state"] == "ready" and s["pid"] != first])[0]
        os.kill(second, signal.SIGKILL)  # this time it waits before it is started again
        wait_until(lambda: self.one(self.client)["state"] == "backoff", what="the wait")
        self.kill_one("pid")  # the next one starts it at once
        self.client = self.connect()
        pid = ready()
        shim = self.info()
        os.kill(shim["anchor"], signal.SIGSTOP)  # so that nobody takes over yet
        os.kill(shim["pid"], signal.SIGKILL)
        before = count()
        wait_until(lambda: count() > before + 20, what="more lines")
        os.kill(pid, signal.SIGKILL)
        written = count() - 1
        os.kill(shim["anchor"], signal.SIGCONT)
        wait_until(self.answers)
        self.client = self.connect()
        ready()
        numbers = [int(line.split()[-1]) for line in read(self.log_path()).splitlines() if " line " in line]
        starts = [at for at, number in enumerate(numbers) if number == 1]
        run = numbers[starts[2]:starts[3] if len(starts) > 3 else None]
        self.assertEqual(run, list(range(1, len(run) + 1)))
        self.assertGreaterEqual(len(run), written)

    # Takes a second to end as it is told.
    SLOW = b"#!/bin/sh\ntrap 'sleep 1; exit 0' TERM\nwhile :; do sleep 0.02; done\n"

    def test_a_restart_goes_on_although_the_supervisor_is_killed(self):
        _, reply = self.deploy(self.client, {"bin/w": (self.SLOW, True)}, ["bin/w"],
                               restart={"when": "on-failure", "backoff_min": 50, "backoff_max": 400,
                                        "limit_count": 10, "limit_window": 60000})
        self.connect().begin("restart", instance={"service": "svc", "index": 0}, caller=CALLER)
        wait_until(lambda: self.one(self.client)["state"] == "stopping", what="the stop")
        self.kill_one("pid")
        client = self.connect()
        wait_until(lambda: (one := self.one(client))["state"] == "ready" and one["pid"] != reply["pid"], what="the start")
        self.assertEqual([e for e in self.events(client) if e.get("alert")], [])

    def test_a_shim_takes_its_services_along_although_the_supervisor_is_killed(self):
        _, reply = self.deploy(self.client, {"bin/w": (self.SLOW, True)}, ["bin/w"])
        before = self.info()["pid"]
        leaving = subprocess.Popen([SHIM, "uninstall", "--root", self.root, "--stop-services"])
        wait_until(lambda: self.one(self.client)["state"] == "stopping", what="the stop")
        os.kill(before, signal.SIGKILL)
        self.assertEqual(leaving.wait(60), 0)
        self.assertFalse(self.info()["running"])
        self.install()
        client = self.connect()
        wait_until(lambda: (one := self.one(client))["state"] == "ready" and one["pid"] != reply["pid"], what="the start")

    def test_a_job_that_is_never_restarted_runs_once_although_no_shim_saw_its_end(self):
        _, reply = self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"],
                               restart={"when": "never", "backoff_min": 50, "backoff_max": 400,
                                        "limit_count": 10, "limit_window": 60000})
        self.kill_pair()
        os.kill(reply["pid"], signal.SIGKILL)
        wait_until(lambda: not os.path.exists(f"/proc/{reply['pid']}/exe"), what="its end")
        self.shim("start", "--root", self.root)
        one = self.one(self.connect())
        self.assertEqual((one["state"], one["pid"]), ("failed", 0))

    def test_who_says_that_it_is_another_service_does_not_take_its_place(self):
        _, reply = self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"])
        own = dict(entry.split("=", 1) for entry in read(f"/proc/{reply['pid']}/environ").split("\0") if entry)
        liar = subprocess.Popen(["/bin/sh", "-c", "CLUSTERCTL_PID=$$ exec sleep 1000"], env=own, start_new_session=True)
        self.addCleanup(liar.wait)
        self.addCleanup(liar.kill)
        wait_until(lambda: "sleep" in read(f"/proc/{liar.pid}/cmdline"))
        self.kill_shim()
        self.client = self.connect()
        self.assertEqual([(s["state"], s["pid"]) for s in self.status(self.client)], [("ready", reply["pid"])])

    def test_a_crash_loop_is_found_although_the_supervisor_is_killed_in_between(self):
        self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"],
                    restart={"when": "always", "backoff_min": 10, "backoff_max": 20,
                             "limit_count": 3, "limit_window": 60000})
        for end in range(4):
            client = self.connect()
            pid = wait_until(lambda: [s["pid"] for s in self.status(client) if s["state"] == "ready"],
                             what="ready")[0]
            os.kill(pid, signal.SIGKILL)
            wait_until(lambda: pid not in [s["pid"] for s in self.status(client)], what="its end seen")
            if end < 3:
                wait_until(lambda: [s for s in self.status(client) if s["state"] == "ready"], what="another")
                self.kill_one("pid")
        self.assertIn("crash loop", self.status(client)[0]["note"])

    def test_crash_loop_ends_in_failed(self):
        script = b"#!/bin/sh\nsleep 0.8\necho dying\nexit 3\n"
        _, reply = self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"],
                               restart={"when": "always", "backoff_min": 10, "backoff_max": 20,
                                        "limit_count": 3, "limit_window": 60000})
        self.assertEqual(reply["state"], "ready")
        status = wait_until(lambda: [s for s in self.status(self.client) if s["state"] == "failed"])
        self.assertIn("crash loop", status[0]["note"])
        self.assertEqual(status[0]["restarts"], 3)
        self.assertEqual(status[0]["last_exit"]["exit_status"], 3)
        self.assertEqual(status[0]["last_exit"]["last_lines"], ["dying"])
        # An operator's start begins anew.
        reply = self.client.ask("start", instance={"service": "svc", "index": 0}, caller=CALLER)
        self.assertEqual(reply["state"], "ready")

    def test_first_start_that_crashes_fails_at_once_and_stays_down(self):
        script = b"#!/bin/sh\necho no config >&2\nexit 7\n"
        _, reply = self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"], start_timeout=3600000,
                               ready={"kind": "notify"})  # not ready by living long
        self.assertEqual(reply["state"], "failed")
        self.assertEqual(reply["exit"]["exit_status"], 7)
        self.assertEqual(reply["exit"]["last_lines"], ["no config"])
        self.assertIn("exit status 7", reply["problem"])
        time.sleep(0.5)
        status = self.one(self.client)
        self.assertEqual((status["state"], status["current"], status["restarts"]),
                         ("failed", False, 0))

    def test_exec_errors_are_said_plainly(self):
        _, reply = self.deploy(self.client, {"bin/w": (b"#!/no/such/interpreter\n", True)}, ["bin/w"])
        self.assertEqual(reply["state"], "failed")
        self.assertIn("No such file", reply["problem"])
        _, reply = self.deploy(self.client, {"bin/x": (b"\x7fELF garbage", True)}, ["bin/x"],
                               version="2.0")
        self.assertIn("Exec format error", reply["problem"])
        _, reply = self.deploy(self.client, {"bin/y": (b"plain", False)}, ["bin/y"], version="3.0")
        self.assertIn("not executable", reply["problem"])
        _, reply = self.new_generation(self.client, release_digest([
            {"path": "bin/y", "sha256": sha256(b"plain"), "size": 5, "executable": False}]),
            ["bin/none"], version="3.0")
        self.assertIn("no file bin/none", reply["problem"])

    def test_elf_runs_by_descriptor_and_is_what_was_checked(self):
        with open("/bin/sleep", "rb") as f:
            content = f.read()
        _, reply = self.deploy(self.client, {"bin/sleep": (content, True)}, ["bin/sleep", "1000"])
        self.assertEqual(reply["state"], "ready", reply)
        exe = os.readlink(f"/proc/{reply['pid']}/exe")
        self.assertEqual(exe, f"{self.root}/services/svc/1.0/bin/sleep")
        item = [i for i in self.client.items("verify") if i.get("pid")][0]
        self.assertEqual(item["exe_sha256"], sha256(content))

    def test_own_libraries_come_first(self):
        script = b"#!/bin/sh\necho \"L=$LD_LIBRARY_PATH\"\nexec sleep 1000\n"
        self.deploy(self.client, {"bin/w": (script, True), "lib/libx.so": (b"x", False)}, ["bin/w"],
                    env={"LD_LIBRARY_PATH": "/opt/more"})
        with open(self.log_path()) as f:
            self.assertIn(f" O L={self.root}/services/svc/1.0/lib:/opt/more\n", f.read())

    def test_an_altered_release_is_not_started(self):
        spec = self.deploy(self.client, {"bin/w": (WAITER, True), "etc/data": (b"data", False)},
                           ["bin/w"], start=False)
        path = f"{self.root}/services/svc/1.0/etc/data"
        os.chmod(path, 0o644)
        with open(path, "wb") as f:
            f.write(b"DATA")
        reply = self.client.ask("start", instance={"service": "svc", "index": 0},
                                generation=spec["generation"], caller=CALLER)
        self.assertEqual(reply["state"], "failed")
        self.assertIn("etc/data: content differs", reply["problem"])
        self.assertEqual(len(self.events(self.client, "refused")), 1)

    def test_a_restart_checks_again(self):
        _, reply = self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"])
        path = f"{self.root}/services/svc/1.0/bin/w"
        os.chmod(path, 0o755)
        with open(path, "ab") as f:
            f.write(b"# altered\n")
        os.kill(reply["pid"], signal.SIGKILL)
        wait_until(lambda: self.events(self.client, "refused"))
        self.assertFalse(alive(reply["pid"]))

    # ---- what is written beside the files of a release ----

    def test_a_python_service_that_root_runs_starts_again(self):
        tell = "import importlib.util as u; print(u.cache_from_source('m.py'))"
        name = subprocess.run(["/usr/bin/python3", "-c", tell], capture_output=True, text=True,
                              check=True).stdout.strip()
        main = b"#!/usr/bin/python3%s\nimport time, m\nprint('imported', flush=True)\ntime.sleep(1000)\n"
        # -E: without the variable that keeps Python from it. A module may have been compiled where it was released.
        for index, (option, more) in enumerate(((b"", {}), (b" -E", {}), (b" -E", {"bin/" + name: (b"old", False)}))):
            with self.subTest(option=option, more=more):
                compiled = f"{self.root}/services/svc/{index}/bin/{name}"
                files = {"bin/main": (main % option, True), "bin/m.py": (b"", False), **more}
                _, reply = self.deploy(self.client, files, ["bin/main"], version=str(index), index=index)
                wait_until(lambda: "imported" in self.log_text(index=index))
                if os.geteuid() == 0:  # nobody else can write there
                    self.assertEqual(os.path.exists(compiled) and read_bytes(compiled) != b"old", option != b"")
                self.restarts_after_a_kill(reply["pid"], index)

    def restarts_after_a_kill(self, pid, index=0):
        os.kill(pid, signal.SIGKILL)
        wait_until(lambda: (now := self.one(self.client, index=index))["state"] == "failed"
                   or now["state"] == "ready" and now["restarts"] == 1)
        self.assertEqual(self.one(self.client, index=index)["state"], "ready")

    @unittest.skipUnless(os.geteuid() == 0, "nobody else can write into a release")
    def test_a_service_that_writes_beside_its_program_starts_again(self):
        script = b"#!/bin/sh\necho $$ >${0%/*}/app.pid\nexec sleep 1000\n"
        _, reply = self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"])
        path = f"{self.root}/services/svc/1.0/bin/app.pid"
        wait_until(lambda: os.path.exists(path) and read(path))
        self.restarts_after_a_kill(reply["pid"])
        self.assertIn("not part of the release, unverified: bin/app.pid",
                      [e["text"] for e in self.events(self.client, "start")])
        self.assertEqual(self.client.items("verify")[0]["problems"], ["bin/app.pid: not part of the release"])

    def test_tcp_readiness_and_ports(self):
        spec, reply = self.deploy(self.client, {"bin/l": (LISTENER, True)}, ["bin/l"],
                                  ports=["main"], ready={"kind": "tcp", "port": "main"},
                                  env={"DELAY": "0.2"})
        self.assertEqual(reply["state"], "ready", reply)
        port = spec["ports"]["main"]
        self.assertTrue(21000 <= port <= 29999)
        socket.create_connection(("127.0.0.1", port), 5).close()

    def test_never_ready_times_out_and_is_stopped(self):
        spec, reply = self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"], ports=["main"],
                                  ready={"kind": "tcp", "port": "main"}, start_timeout=400)
        self.assertEqual(reply["state"], "failed")
        self.assertIn("not ready within 400ms", reply["problem"])
        self.assertIn("refused", reply["health_answer"])
        self.assertEqual([s for s in self.status(self.client) if s["pid"]], [])

    def test_http_and_exec_probes(self):
        server = textwrap.dedent("""\
            #!/usr/bin/python3
            import http.server, os, time
            began = time.time()
            class H(http.server.BaseHTTPRequestHandler):
                def do_GET(self):
                    self.send_response(200 if time.time() - began > 0.3 else 503)
                    self.end_headers()
            http.server.HTTPServer(("127.0.0.1", int(os.environ["PORT_MAIN"])), H).serve_forever()
            """).encode()
        spec, reply = self.deploy(self.client, {"bin/h": (server, True)}, ["bin/h"], ports=["main"],
                                  ready={"kind": "http", "port": "main", "path": "/healthz"})
        self.assertEqual(reply["state"], "ready", reply)
        self.assertGreaterEqual(reply["took"], 300)
        check = b"#!/bin/sh\ntest -e flag || { echo no flag; exit 1; }\n"
        main = b"#!/bin/sh\nsleep 0.3; touch flag; exec sleep 1000\n"
        spec, reply = self.deploy(self.client, {"bin/m": (main, True), "bin/c": (check, True)},
                                  ["bin/m"], version="2.0", index=1,
                                  ready={"kind": "exec", "argv": ["bin/c"]})
        self.assertEqual(reply["state"], "ready", reply)
        _, reply = self.deploy(self.client, {"bin/m": (b"#!/bin/sh\nexec sleep 1000\n", True), "bin/c": (check, True)},
                               ["bin/m"], version="3.0", index=2, start_timeout=3000,
                               ready={"kind": "exec", "argv": ["bin/c"]})
        self.assertEqual(reply["health_answer"], "exit status 1: no flag")

    def test_a_port_that_was_taken_meanwhile(self):
        spec = self.deploy(self.client, {"bin/l": (LISTENER, True)}, ["bin/l"], ports=["main"],
                           ready={"kind": "tcp", "port": "main"}, start=False)
        with socket.socket() as thief:
            thief.bind(("127.0.0.1", spec["ports"]["main"]))
            thief.listen()
            reply = self.client.ask("start", instance={"service": "svc", "index": 0},
                                    generation=spec["generation"], caller=CALLER)
        self.assertEqual((reply["state"], reply["port_taken"]), ("failed", ["main"]))

    def test_a_stranger_on_the_port_is_not_readiness(self):
        # The service sleeps; somebody else binds its port after the start.
        spec = self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"], ports=["main"],
                           ready={"kind": "tcp", "port": "main"}, start_timeout=4000, start=False)
        number = self.client.begin("start", instance={"service": "svc", "index": 0},
                                   generation=spec["generation"], caller=CALLER)
        wait_until(lambda: os.path.exists(self.log_path()))
        with socket.socket() as thief:
            thief.bind(("0.0.0.0", spec["ports"]["main"]))
            thief.listen()
            reply = self.client.finish(number)[0]
        self.assertEqual(reply["state"], "failed", reply)
        self.assertEqual(reply["port_taken"], ["main"])

    def test_fixed_ports(self):
        with socket.socket() as holder:
            port = reserved_port()
            holder.bind(("0.0.0.0", port))
            holder.listen()
            with self.assertRaises(ShimError) as caught:
                self.client.ask("allocate", instance={"service": "svc", "index": 0}, caller=CALLER,
                                ports=[{"name": "main", "fixed": port}], pool_low=21000,
                                pool_high=21010)
            self.assertIn("held by another process", caught.exception.message)
        first = self.client.ask("allocate", instance={"service": "svc", "index": 0}, caller=CALLER,
                                ports=[{"name": "main", "fixed": port}], pool_low=21000,
                                pool_high=21010)
        self.assertEqual(first["ports"], {"main": port})
        with self.assertRaises(ShimError):
            self.client.ask("allocate", instance={"service": "svc", "index": 1}, caller=CALLER,
                            ports=[{"name": "main", "fixed": port}], pool_low=21000, pool_high=21010)

    def test_two_generations_side_by_side(self):
        files = {"bin/l": (LISTENER, True)}
        old, first = self.deploy(self.client, files, ["bin/l"], ports=["main"],
                                 ready={"kind": "tcp", "port": "main"})
        new, second = self.deploy(self.client, files, ["bin/l"], ports=["main"],
                                  ready={"kind": "tcp", "port": "main"})
        self.assertEqual(second["state"], "ready")
        self.assertTrue(alive(first["pid"]) and alive(second["pid"]))
        current = [s["generation"] for s in self.status(self.client) if s["current"]]
        self.assertEqual(current, [new["generation"]])
        self.client.ask("stop", instance={"service": "svc", "index": 0},
                        generation=old["generation"], hold=False, caller=CALLER)
        self.assertFalse(alive(first["pid"]))
        self.assertTrue(alive(second["pid"]))
        self.assertEqual(self.one(self.client)["state"], "ready")

    def test_a_new_generation_that_is_given_up_leaves_the_old_one_current(self):
        # Else a restart after a roll-out was put back started the version that had failed.
        files = {"bin/l": (LISTENER, True)}
        old, first = self.deploy(self.client, files, ["bin/l"], ports=["main"],
                                 ready={"kind": "tcp", "port": "main"})
        new, _ = self.deploy(self.client, files, ["bin/l"], ports=["main"],
                             ready={"kind": "tcp", "port": "main"})
        self.client.ask("stop", instance={"service": "svc", "index": 0},
                        generation=new["generation"], hold=False, caller=CALLER)
        self.assertEqual([s["generation"] for s in self.status(self.client) if s["current"]],
                         [old["generation"]])
        reply = self.client.ask("restart", instance={"service": "svc", "index": 0}, caller=CALLER)
        self.assertEqual((reply["state"], reply["generation"]), ("ready", old["generation"]))
        self.assertFalse(alive(first["pid"]))

    def test_grace_then_kill_for_the_whole_session(self):
        script = textwrap.dedent("""\
            #!/bin/sh
            trap '' TERM
            sleep 1000 &
            echo child $!
            setsid sleep 999 &
            echo daemon $!
            while true; do sleep 1; done
            """).encode()
        _, reply = self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"], stop_grace=300)
        child = int(wait_until(lambda: re.search(r"child (\d+)", self.log_text()))[1])
        daemon = int(wait_until(lambda: re.search(r"daemon (\d+)", self.log_text()))[1])
        stopped = self.client.ask("stop", instance={"service": "svc", "index": 0}, hold=True,
                                  caller=CALLER)
        self.assertEqual((stopped["stopped"], stopped["killed"]), (1, True))
        wait_until(lambda: not alive(child), what="end of the child")
        wait_until(lambda: not alive(daemon), what="end of the child that left the session")

    def test_restart_signal_and_reconfigure(self):
        script = b"#!/bin/sh\ntrap 'echo hup' HUP\necho conf: $(cat \"$1\")\nwhile true; do sleep 0.05; done\n"
        conf = f"{self.root}/services/svc/instances/0/generations/1/conf/c.txt"
        spec, reply = self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w", conf],
                                  config=[{"path": "c.txt", "mode": "0640", "content": "one"}])
        self.assertEqual(reply["state"], "ready", reply)
        self.assertEqual(stat.S_IMODE(os.stat(conf).st_mode), 0o640)
        instance = {"service": "svc", "index": 0}
        self.client.ask("reconfigure", signal=1, caller=CALLER, spec={
            **spec, "env": {"NEW": "1"}, "config": [{"path": "c.txt", "mode": "0600", "content": "two"}]})
        wait_until(lambda: " O hup\n" in self.log_text())
        again = self.client.ask("restart", instance=instance, caller=CALLER)
        self.assertEqual(again["state"], "ready")
        self.assertNotEqual(again["pid"], reply["pid"])
        self.assertIn(" O conf: two\n", read(self.log_path()))
        got = self.client.ask("generation", instance=instance)
        self.assertEqual(got["config"][0]["content"], "two")
        self.client.ask("signal", instance=instance, signal=1, caller=CALLER)
        wait_until(lambda: self.log_text().count(" O hup\n") == 2)

    def test_forget(self):
        _, reply = self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"])
        follower = self.connect()
        number = follower.begin("logs", instance={"service": "svc", "index": 0}, lines=1, follow=True)
        self.client.ask("forget", instance={"service": "svc", "index": 0}, caller=CALLER)
        self.assertFalse(alive(reply["pid"]))
        self.assertEqual(self.status(self.client), [])
        follower.finish(number)
        self.assertTrue(os.path.exists(self.log_path()))

    def test_what_is_started_while_it_is_forgotten_stays_supervised(self):
        script = b"#!/bin/sh\ntrap 'touch told' TERM\nwhile true; do sleep 0.05; done\n"
        _, reply = self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"], stop_grace=1000)
        instance = {"service": "svc", "index": 0}
        forget = self.client.begin("forget", instance=instance, caller=CALLER)
        told = f"{self.root}/services/svc/instances/0/data/told"
        wait_until(lambda: os.path.exists(told))
        started = self.connect().ask("start", instance=instance, caller=CALLER)
        self.assertNotEqual(started["pid"], reply["pid"])
        with self.assertRaises(ShimError) as caught:
            self.client.finish(forget)
        self.assertEqual(caught.exception.code, "locked")
        self.assertEqual(self.one(self.client)["pid"], started["pid"])

    def test_old_tokens_are_refused(self):
        self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"])
        instance = {"service": "svc", "index": 0}
        self.client.ask("stop", instance=instance, hold=True, caller={**CALLER, "token": 7})
        with self.assertRaises(ShimError) as caught:
            self.client.ask("start", instance=instance, caller={**CALLER, "token": 6})
        self.assertEqual(caught.exception.code, "locked")
        self.kill_shim()
        client = self.connect()
        with self.assertRaises(ShimError):
            client.ask("start", instance=instance, caller={**CALLER, "token": 6})
        self.assertEqual(client.ask("start", instance=instance,
                                    caller={**CALLER, "token": 7})["state"], "ready")
        client.ask("fence", service="svc", caller={**CALLER, "token": 9})
        self.kill_shim()
        client = self.connect()
        with self.assertRaises(ShimError):
            client.ask("stop", instance=instance, hold=True, caller={**CALLER, "token": 8})
        # What its successor has pushed, nothing needs yet.
        client.push("svc", "2.0.0", {"bin/w": (WAITER, True)})
        with self.assertRaises(ShimError) as caught:
            client.ask("prune", service="svc", keep=[], caller={**CALLER, "token": 8})
        self.assertEqual(caught.exception.code, "locked")
        self.assertIn("2.0.0", [r["version"] for r in client.items("releases", service="svc")])
        client.ask("prune", service="svc", keep=[], caller={**CALLER, "token": 9})
        self.assertNotIn("2.0.0", [r["version"] for r in client.items("releases", service="svc")])

    def test_orders_of_a_registry_that_was_given_up_are_refused(self):
        self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"])
        self.client.ask("names-push", services=[{"service": "other", "revision": 2 << 40, "endpoints": []}])
        with self.assertRaises(ShimError) as caught:
            self.client.ask("stop", instance={"service": "svc", "index": 0}, hold=True,
                            caller={**CALLER, "token": (1 << 40) + 7})
        self.assertIn("obeys a newer registry", str(caught.exception))
        self.client.ask("stop", instance={"service": "svc", "index": 0}, hold=True,
                        caller={**CALLER, "token": (2 << 40) + 1})

    def test_a_limit_that_cannot_be_applied_is_said(self):
        self.shim("uninstall", "--root", self.root)
        self.before_exec = low_core_limit
        self.install()
        client = self.connect()
        self.deploy(client, {"bin/w": (WAITER, True)}, ["bin/w"], limit_core=1 << 20, limit_nofile=512)
        said = ["core: 4096 at most, the hard limit of the shim"]
        self.assertEqual(self.one(client)["not_limited"], said)
        self.assertEqual([e["text"] for e in self.events(client, "start") if "not limited" in e["text"]],
                         [f"not limited: {said[0]}"])
        self.assertEqual(client.ask("doctor")["core_hard"], 4096)
        self.kill_one("pid")
        self.assertEqual(self.one(self.connect())["not_limited"], said, "the next supervisor has forgotten it")

    @unittest.skipUnless(os.geteuid() == 0, "needs root")
    def test_runs_as_another_user(self):
        script = b"#!/bin/sh\nid\necho opened >/dev/stdout\ntouch mine\nexec sleep 1000\n"
        spec, reply = self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"], user="nobody",
                                  config=[{"path": "c", "mode": "0640", "content": "x"}],
                                  limit_nofile=512, limit_core=0, limit_nproc=4000,
                                  limit_memlock=1 << 20, limit_stack=(1 << 64) - 1, umask=0o027)
        self.assertEqual(reply["state"], "ready", reply)
        instance = f"{self.root}/services/svc/instances/0"
        wait_until(lambda: os.path.exists(instance + "/data/mine"), what="its first steps")
        log = read(self.log_path())
        self.assertIn("uid=65534(nobody)", log)
        self.assertIn("opened", log)
        self.assertNotIn("root", log.split("groups=")[1].splitlines()[0])
        mine = os.stat(instance + "/data/mine")
        self.assertEqual((mine.st_uid, stat.S_IMODE(mine.st_mode)), (65534, 0o640))
        conf = os.stat(instance + "/generations/1/conf/c")
        self.assertEqual((conf.st_uid, conf.st_gid), (0, 65534))
        limits = read(f"/proc/{reply['pid']}/limits")
        self.assertRegex(limits, r"Max open files\s+512")
        self.assertRegex(limits, r"Max processes\s+4000")
        self.assertRegex(limits, r"Max locked memory\s+1048576")
        self.assertRegex(limits, r"Max stack size\s+unlimited")
        self.assertEqual(self.one(self.client).get("not_limited", []), [])
        # The directory is the user's: no link of theirs is followed.
        self.client.ask("stop", instance={"service": "svc", "index": 0}, hold=True, caller=CALLER)
        victim = os.path.join(self.base, "victim")
        open(victim, "w").close()
        os.unlink(self.log_path())
        os.symlink(victim, self.log_path())
        self.client.ask("start", instance={"service": "svc", "index": 0}, caller=CALLER)
        self.assertEqual(os.path.getsize(victim), 0)


SPLICE = {"x86_64": 275, "aarch64": 76}


class Tracer:
    """Holds what a process begins at its first instruction (ptrace(2)). One thread, in a `with`."""
    SEIZE, INTERRUPT, DETACH, EVENTMSG, SYSCALL, CONTINUE = 0x4206, 0x4207, 17, 0x4201, 24, 7
    FORKS = (1, 2, 3)  # PTRACE_EVENT_FORK, VFORK, CLONE
    OPTIONS = sum(1 << event for event in FORKS)

    def __init__(self, pid):
        self.libc = ctypes.CDLL(None, use_errno=True)
        self.pid = pid
        self.child = None

    def call(self, what, pid, data):
        if self.libc.ptrace(ctypes.c_long(what), pid, None, ctypes.c_void_p(data)) < 0:
            raise OSError(ctypes.get_errno(), "ptrace")

    def __enter__(self):
        signal.signal(signal.SIGALRM, self.late)
        signal.alarm(60)
        self.call(self.SEIZE, self.pid, self.OPTIONS)
        return self

    def late(self, *_):
        raise AssertionError(f"{self.pid} did not come to what was waited for")

    def next_child(self):
        """Returns once it stands still; the one that began it waits too."""
        while (status := os.waitpid(self.pid, 0)[1]) >> 16 not in self.FORKS:
            self.call(self.CONTINUE, self.pid, os.WSTOPSIG(status))
        child = ctypes.c_ulong()
        self.call(self.EVENTMSG, self.pid, ctypes.addressof(child))
        self.child = child.value
        os.waitpid(self.child, 0)
        return self.child

    def hold(self):
        """Returns once the process itself stands still."""
        self.call(self.INTERRUPT, self.pid, 0)
        os.waitpid(self.pid, 0)

    def step_out_of(self, number):
        """To the end of the next such system call of the process, which is held."""
        for _ in range(2):  # its begin, its end
            self.step(self.pid)
            while read(f"/proc/{self.pid}/syscall").split()[0] != str(number):
                self.step(self.pid)

    def kill(self):
        os.kill(self.pid, signal.SIGKILL)
        os.waitpid(self.pid, 0)  # only then its parent learns of it

    def step(self, pid):
        """To the next begin or end of a system call."""
        self.call(self.SYSCALL, pid, 0)
        if not os.WIFSTOPPED(os.waitpid(pid, 0)[1]):
            raise AssertionError(f"{pid} has ended")

    def __exit__(self, *_):
        signal.alarm(0)
        for pid in filter(None, (self.pid, self.child)):
            try:
                self.call(self.DETACH, pid, 0)
            except OSError as error:  # killed meanwhile
                if error.errno != errno.ESRCH:
                    raise


class Survival(ShimTest):
    def setUp(self):
        super().setUp()
        self.install()
        self.client = self.connect()

    def test_kill_of_the_shim_leaves_services_and_starts_no_second(self):
        files = {"bin/l": (LISTENER, True)}
        pids = {}
        for index in range(3):
            spec, reply = self.deploy(self.client, files, ["bin/l"], index=index, ports=["main"],
                                      ready={"kind": "tcp", "port": "main"})
            pids[index] = reply["pid"]
        for kill in (self.kill_shim, lambda: self.kill_one("pid"), lambda: self.kill_one("anchor")) * 2:
            kill()
            client = self.connect()
            for index, pid in pids.items():
                status = self.one(client, index=index)
                self.assertEqual((status["pid"], status["state"]), (pid, "ready"))
        # Still supervised: its end is seen, its output kept, and it is restarted.
        socket.create_connection(("127.0.0.1", spec["ports"]["main"]), 5).close()
        wait_until(lambda: "accepted" in self.log_text(index=2))
        os.kill(pids[2], signal.SIGKILL)
        wait_until(lambda: [s for s in self.status(client, index=2)
                            if s["state"] == "ready" and s["pid"] != pids[2]])

    def test_a_standby_follows_a_shim_that_was_killed_and_no_other(self):
        """systemd starts one beside a shim whose first anchor died; it kept hosts from going down."""
        def standby():
            process = subprocess.Popen([SHIM, "run", "--root", self.root])
            self.addCleanup(process.wait)
            self.addCleanup(process.kill)
            waits = re.compile(rf"-> FLOCK .* {process.pid} ")
            wait_until(lambda: waits.search(read("/proc/locks")), what="a standby that waits")
            return process
        first = standby()
        self.kill_pair(wait=False)
        wait_until(lambda: self.info()["anchor"] == first.pid and self.answers(), what="the standby's shim")
        second = standby()
        self.connect().ask("shutdown", stop_services=True, replace=False, caller=CALLER)
        self.assertEqual((first.wait(30), second.wait(30)), (75, 75))
        self.assertFalse(self.info()["running"])
        self.shim("start", "--root", self.root)  # by order too
        self.connect()

    def test_both_killed_between_the_fork_of_a_service_and_its_exec(self):
        _, reply = self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"])
        info = self.info()
        with Tracer(info["pid"]) as tracer:
            os.kill(reply["pid"], signal.SIGKILL)
            child = tracer.next_child()
            while os.getsid(child) != child:
                tracer.step(child)
            # It stands still, has let go of the shim's descriptors, and is written down nowhere.
            self.kill_pair()
            self.shim("start", "--root", self.root)
            client = self.connect()
            wait_until(lambda: not alive(child), what="its end")
        status = wait_until(lambda: [s for s in self.status(client) if s["state"] == "ready"])
        self.assertNotIn(status[0]["pid"], (reply["pid"], child))

    @unittest.skipUnless(os.geteuid() == 0, "needs root")
    def test_what_runs_in_a_container_under_the_same_name_is_not_its_own(self):
        with tempfile.TemporaryDirectory() as elsewhere:
            with open(os.path.join(elsewhere, "supervise"), "w", encoding="ascii") as f:
                f.write("import time\nprint('there', flush=True)\ntime.sleep(1000)\n")
            begin = 'import os, sys; os.execv(sys.executable, ["clusterctl-shim", "supervise", "--root", sys.argv[1]])'
            container = subprocess.Popen(
                ["unshare", "--pid", "--fork", "--kill-child", "--mount", "sh", "-c",
                 'mount -t tmpfs none "$0" && mkdir -p "$1" && cd "$2" && CLUSTERCTL_PID=999999 '
                 'CLUSTERCTL_INSTANCE=svc/0 CLUSTERCTL_GENERATION=1 '
                 'CLUSTERCTL_NAMING="$1/run/naming.sock" exec "$3" -c "$4" "$1"',
                 self.base, self.root, elsewhere, sys.executable, begin], stdout=subprocess.PIPE)
            with container:
                self.assertEqual(container.stdout.readline(), b"there\n")
                self.kill_shim()
                self.connect()
                self.assertIsNone(container.poll())
                container.kill()

    def test_a_process_whose_generation_is_damaged_does_not_go_on_beside_the_next(self):
        client = self.connect()
        spec, _ = self.deploy(client, {"run": (b"#!/bin/sh\nexec sleep 1000\n", True)}, ["run"], service="torn")
        pid = self.one(client, service="torn")["pid"]
        path = f"{self.root}/services/torn/instances/0/generations/{spec['generation']}/spec.json"
        os.truncate(path, 40)  # there is a copy
        self.kill_shim()
        client = self.connect()
        self.assertEqual(self.one(client, service="torn")["pid"], pid)
        self.assertEqual(json.loads(read(path))["version"], spec["version"])
        copy = path.replace("spec.json", "spec.copy.json")
        os.truncate(copy, 40)
        self.kill_shim()
        wait_until(lambda: read(copy) == read(path), what="the copy, written anew")
        client = self.connect()
        for damaged in path, copy:
            os.truncate(damaged, 40)
        self.kill_shim()
        client = self.connect()
        wait_until(lambda: not alive(pid), what="its end")
        self.assertIn("nobody could look after", self.events(client, "failed")[-1]["text"])
        self.assertTrue(any(path in problem for problem in client.ask("doctor")["problems"]))
        fresh, reply = self.new_generation(client, spec["release_digest"], ["run"], service="torn")
        self.assertEqual(reply["state"], "ready")
        # With the state gone as well, its environment tells which one it is.
        self.kill_shim(restart=False)
        path = path.replace(f"/{spec['generation']}/", f"/{fresh['generation']}/")
        for damaged in path, path.replace("spec.json", "spec.copy.json"), f"{self.root}/shim/state/state.json":
            os.truncate(damaged, 0)
        self.shim("start", "--root", self.root)
        client = self.connect()
        wait_until(lambda: not alive(reply["pid"]), what="its end")
        last, reply = self.new_generation(client, spec["release_digest"], ["run"], service="torn")
        self.assertEqual((last["generation"], reply["state"]), (fresh["generation"] + 1, "ready"))

    def test_programs_that_only_follow_services_by_name_are_never_killed(self):
        follower = {**os.environ, "CLUSTERCTL_NAMING": f"{self.root}/run/naming.sock"}
        background = subprocess.run(["setsid", "sh", "-c", "sleep 1000 >&- 2>&- & echo $!"], env=follower,
                                    stdout=subprocess.PIPE, check=True)  # its session's leader has ended
        background = int(background.stdout)
        self.addCleanup(os.kill, background, signal.SIGKILL)
        copied = {**follower, "CLUSTERCTL_INSTANCE": "svc/0", "CLUSTERCTL_GENERATION": "1", "CLUSTERCTL_PID": "999999"}
        master, terminal = os.openpty()
        self.addCleanup(os.close, master)
        shell = subprocess.Popen(["setsid", "--ctty", "sleep", "1000"], env=copied, stdin=terminal)
        os.close(terminal)
        self.addCleanup(shell.wait)
        self.addCleanup(shell.kill)
        wait_until(lambda: b"sleep" in read_bytes(f"/proc/{shell.pid}/cmdline").split(b"\0")[0], what="a person's shell")
        self.kill_shim()
        self.connect()
        self.assertTrue(alive(background))
        self.assertIsNone(shell.poll())

    def test_a_daemon_of_a_service_ends_with_it_after_both_were_killed(self):
        script = b"#!/bin/sh\nsetsid sh -c 'sleep 1000 & echo helper $!'\nexec sleep 1000\n"

        def helpers():
            text = read(self.log_path()) if os.path.exists(self.log_path()) else ""
            return [int(pid) for pid in re.findall(r"helper (\d+)", text)]

        self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"])
        instance = {"service": "svc", "index": 0}
        for number, order in enumerate(("restart", "stop"), 1):
            wait_until(lambda: len(helpers()) == number, what="its daemon")
            self.kill_shim()
            client = self.connect()
            self.assertTrue(alive(helpers()[-1]))
            client.ask(order, instance=instance, caller=CALLER, **({"hold": True} if order == "stop" else {}))
            self.assertFalse(alive(helpers()[number - 1]))
        # And when it ends by itself.
        client.ask("start", instance=instance, caller=CALLER)
        for number, kill in enumerate((self.kill_shim, lambda: self.kill_one("anchor")), 3):
            wait_until(lambda: len(helpers()) == number, what="its daemon")
            kill()
            os.kill(self.one(self.connect())["pid"], signal.SIGKILL)
            wait_until(lambda: not alive(helpers()[number - 1]), what="the end of its daemon")

    def test_a_start_right_behind_the_kill_of_both_waits_for_what_is_left_of_them(self):
        _, reply = self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"])
        info = self.info()
        with Tracer(info["pid"]) as tracer:
            os.kill(reply["pid"], signal.SIGKILL)
            tracer.next_child()  # has all descriptors of the shim, that of the lock too
            self.kill_pair(wait=False)
            start = subprocess.Popen([SHIM, "start", "--root", self.root])
            with self.assertRaises(subprocess.TimeoutExpired):
                start.wait(0.2)
        self.assertEqual(start.wait(30), 0)
        client = self.connect()
        wait_until(lambda: [s for s in self.status(client) if s["state"] == "ready"])
        mark = f"CLUSTERCTL_NAMING={self.root}/run/naming.sock"
        found = subprocess.run(["grep", "-lsz", "-e", "^" + mark, *glob.glob("/proc/[0-9]*/environ")],
                               stdout=subprocess.PIPE, text=True)
        self.assertEqual(found.stdout.splitlines(), [f"/proc/{self.one(client)['pid']}/environ"])

    def test_a_probe_that_does_not_end_holds_up_nobody(self):
        files = {"bin/w": (WAITER, True), "bin/p": (b"#!/bin/sh\necho $$ > probe\nexec sleep 1000\n", True)}
        self.deploy(self.client, files, ["bin/w"],
                    live={"probe": {"kind": "exec", "argv": ["bin/p"]}, "interval": 10, "timeout": 2000,
                          "failures": 1000})
        path = f"{self.root}/services/svc/instances/0/data/probe"
        pid = int(wait_until(lambda: os.path.exists(path) and read(path)))
        with Tracer(pid):  # its parent does not learn of its end
            wait_until(lambda: not alive(pid), what="its end")
            wait_until(lambda: read(path) not in ("", f"{pid}\n"), what="the next probe")
            self.assertTrue(self.answers())

    @unittest.skipUnless(os.uname().machine in SPLICE, "needs the number of splice(2)")
    def test_lines_on_their_way_are_not_lost_to_those_of_another_that_ended(self):
        script = (b"#!/bin/sh\ntrap 'echo last words; exit 3' USR1\ntrap 'echo on its way' USR2\n"
                  b"echo up\nwhile true; do sleep 0.02; done\n")
        pids = {}
        for service in ("a", "b"):
            _, reply = self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"], service=service)
            pids[service] = reply["pid"]
            wait_until(lambda: "up" in self.log_text(service))
        before = self.info()
        with Tracer(before["pid"]) as tracer:
            tracer.hold()  # before there is anything to move
            os.kill(pids["b"], signal.SIGUSR2)
            tracer.step_out_of(SPLICE[os.uname().machine])  # taken from the pipe, and not in the log
            os.kill(pids["a"], signal.SIGUSR1)
            wait_until(lambda: not alive(pids["a"]))
            tracer.kill()
        wait_until(lambda: self.info()["pid"] not in (0, before["pid"]) and self.answers())
        client = self.connect()
        wait_until(lambda: [s for s in self.status(client, service="a") if s["state"] == "ready"])
        self.assertEqual(read(self.log_path("b")).count("on its way"), 1)
        self.assertEqual(read(self.log_path("a")).count("last words"), 1)
        self.assertEqual(self.events(client, "lost"), [])

    def test_how_a_service_ended_stays_known_over_a_kill(self):
        script = b"#!/bin/sh\ntrap 'exit 9' USR1\nwhile true; do sleep 0.02; done\n"
        _, reply = self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"])
        self.kill_one("pid")
        os.kill(reply["pid"], signal.SIGUSR1)
        client = self.connect()
        exits = wait_until(lambda: self.events(client, "exit"))
        self.assertEqual(exits[0]["exit"]["exit_status"], 9)
        # And when it ends while there is no supervisor at all.
        pid = wait_until(lambda: [s for s in self.status(client) if s["state"] == "ready"])[0]["pid"]
        info = self.info()
        os.kill(info["anchor"], signal.SIGSTOP)
        os.kill(info["pid"], signal.SIGKILL)
        os.kill(pid, signal.SIGUSR1)
        wait_until(lambda: not alive(pid))
        os.kill(info["anchor"], signal.SIGCONT)
        wait_until(lambda: self.info()["pid"] != info["pid"] and self.answers())
        client = self.connect()
        exits = wait_until(lambda: self.events(client, "exit")[1:])
        self.assertEqual(exits[0]["exit"].get("exit_status"), 9, exits[0])
        self.assertEqual(self.events(client, "lost"), [])
        status = wait_until(lambda: [s for s in self.status(client) if s["state"] == "ready"])[0]
        self.assertEqual(status["restarts"], 2)

    @unittest.skipUnless(os.geteuid() == 0, "needs root")
    def test_a_crash_is_one_where_the_shim_may_not_look_into_processes_of_others(self):
        self.kill_pair()

        def without_ptrace():
            ctypes.CDLL(None).prctl(24, 19, 0, 0, 0)  # PR_CAPBSET_DROP, CAP_SYS_PTRACE

        subprocess.run([SHIM, "start", "--root", self.root], check=True, preexec_fn=without_ptrace)
        _, reply = self.deploy(self.connect(), {"bin/w": (WAITER, True)}, ["bin/w"], user="daemon")
        self.kill_one("pid")
        os.kill(reply["pid"], signal.SIGSEGV)
        client = self.connect()
        exits = wait_until(lambda: self.events(client, "exit"))
        self.assertEqual(exits[0]["exit"].get("signal"), signal.SIGSEGV, exits[0])

    def test_an_idle_shim_does_not_wake(self):
        self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"])
        shim = self.info()["pid"]

        def sleeps():  # longer than anything that would be looked at once in a while
            before = wake_ups(shim)
            time.sleep(7)
            return wake_ups(shim) == before
        wait_until(sleeps, 60, "an idle shim that sleeps")

    def test_a_crash_report_has_the_words_of_its_own_run_only(self):
        chatty = b"#!/bin/sh\nwhile true; do echo old; sleep 0.01; done\n"
        quiet = b"#!/bin/sh\necho new\nexec sleep 1000\n"
        old, _ = self.deploy(self.client, {"bin/w": (chatty, True)}, ["bin/w"], version="1.0")
        _, new = self.deploy(self.client, {"bin/w": (quiet, True)}, ["bin/w"], version="2.0")
        wait_until(lambda: " O new" in self.log_text())

        def next_supervisor():
            os.kill(self.info()["pid"], signal.SIGKILL)
            wait_until(self.answers)
            return self.connect()

        next_supervisor().ask("stop", instance={"service": "svc", "index": 0}, generation=old["generation"], hold=False,
                              caller=CALLER)
        next_supervisor()
        self.kill_pair()
        self.shim("start", "--root", self.root)
        client = self.connect()
        os.kill(new["pid"], signal.SIGSEGV)
        told = wait_until(lambda: [e for e in self.events(client, "exit") if e["exit"]["pid"] == new["pid"]])
        self.assertEqual(told[0]["exit"]["last_lines"], ["new"])

    def test_a_killed_supervisor_is_back_at_once(self):
        self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"])
        before = self.info()
        os.kill(before["pid"], signal.SIGKILL)
        wait_until(self.answers)
        self.assertEqual(self.info()["anchor"], before["anchor"])

    def test_services_begin_the_same_after_the_death_of_an_anchor(self):
        self.kill_pair()
        _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        subprocess.run([SHIM, "start", "--root", self.root], check=True,
                       preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (1000, hard)))
        _, reply = self.deploy(self.connect(), {"bin/w": (WAITER, True)}, ["bin/w"])

        def begun_with(pid):
            return os.getpriority(os.PRIO_PROCESS, pid), read(f"/proc/{pid}/limits")

        before = begun_with(reply["pid"])
        self.kill_one("anchor")
        client = self.connect()
        os.kill(reply["pid"], signal.SIGKILL)
        status = wait_until(lambda: [s for s in self.status(client)
                                     if s["state"] == "ready" and s["pid"] != reply["pid"]])
        self.assertEqual(begun_with(status[0]["pid"]), before)

    def test_a_supervisor_that_becomes_the_anchor_reaps_what_had_ended_before(self):
        # The main process stays a zombie while the supervisor waits for its child.
        script = b"#!/bin/sh\n(trap '' TERM; echo trapped; exec sleep 1000) &\nexec sleep 1000\n"
        _, reply = self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"], stop_grace=60000)
        wait_until(lambda: "trapped" in self.log_text())
        self.client.begin("stop", instance={"service": "svc", "index": 0}, hold=True, caller=CALLER)
        wait_until(lambda: not alive(reply["pid"]))
        self.status(self.connect())  # by its answer, the supervisor has seen the exit
        self.assertTrue(os.path.exists(f"/proc/{reply['pid']}"))
        self.kill_one("anchor")
        wait_until(lambda: not os.path.exists(f"/proc/{reply['pid']}"), what="the end of the zombie")

    def test_an_order_to_go_is_not_undone(self):
        before = self.info()
        self.client.ask("shutdown", caller=CALLER)
        wait_until(lambda: not self.info()["running"])
        wait_until(lambda: not alive(before["anchor"]))
        self.shim("start", "--root", self.root)
        os.kill(self.info()["anchor"], signal.SIGTERM)
        wait_until(lambda: not self.info()["running"])

    def test_services_stop_gracefully_when_the_host_goes_down_and_only_then(self):
        script = b"#!/bin/sh\ntrap 'echo bye; exit 0' TERM\necho up\nwhile true; do sleep 0.02; done\n"
        _, reply = self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"])
        wait_until(lambda: "up" in self.log_text())
        said = {}
        for answer in ("running", "stopping"):  # of systemctl is-system-running
            path = os.path.join(self.base, answer)
            os.mkdir(path)
            with open(os.path.join(path, "systemctl"), "w", encoding="ascii") as f:
                f.write(f"#!/bin/sh\n[ $1 = is-system-running ] && echo {answer}\n")
            os.chmod(f.name, 0o755)
            said[answer] = dict(os.environ, PATH=path + ":" + os.environ["PATH"])
        self.shim("stop-with-host", "--root", self.root, env=said["running"])
        self.assertTrue(alive(reply["pid"]) and self.info()["running"])
        self.shim("stop-with-host", "--root", self.root, env=said["stopping"])
        self.assertFalse(alive(reply["pid"]) or self.info()["running"])
        self.assertIn("bye", read(self.log_path()))
        self.shim("stop-with-host", "--root", self.root, env=said["stopping"])  # nothing to do
        self.shim("start", "--root", self.root)  # the next boot
        client = self.connect()
        wait_until(lambda: [s for s in self.status(client) if s["state"] == "ready"])
        stops = [e for e in self.events(client) if e.get("reason") == "the host shuts down"]
        self.assertEqual([e["by"] for e in stops], ["systemd"])

    def test_what_ended_meanwhile_is_started_again(self):
        _, reply = self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"])
        self.kill_shim(restart=False)
        os.kill(reply["pid"], signal.SIGKILL)
        wait_until(lambda: not alive(reply["pid"]))
        self.shim("start", "--root", self.root)
        client = self.connect()
        status = wait_until(lambda: [s for s in self.status(client) if s["state"] == "ready"])
        self.assertNotEqual(status[0]["pid"], reply["pid"])
        # How it ended is known only while init has not reaped it.
        told = self.events(client, "lost") + self.events(client, "exit")
        self.assertEqual([e["pid"] for e in told], [reply["pid"]])
        self.assertEqual((told[0]["alert"], told[0]["version"]), ("crash", "1.0"))
        self.assertEqual(told[0]["exit"]["release_digest"], status[0]["release_digest"])
        self.assertGreater(told[0]["exit"]["at"], "2026")
        self.assertIn(f"up as {reply['pid']} in", "\n".join(told[0]["exit"]["last_lines"]))
        self.assertEqual(status[0]["restarts"], 1)
        self.assertEqual(status[0]["last_exit"]["pid"], reply["pid"], "an older exit is told as the last one")

    def test_a_shim_killed_again_and_again_under_load(self):
        # Kills at random moments of starts and crashes; never two copies, never none for long.
        script = b"#!/bin/sh\nexec sleep 12345.5\n"
        for index in range(4):
            self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"], index=index,
                        restart={"when": "always", "backoff_min": 10, "backoff_max": 50,
                                 "limit_count": 1000, "limit_window": 1000})

        def copies():
            found = {}
            for pid in filter(str.isdigit, os.listdir("/proc")):
                try:
                    with open(f"/proc/{pid}/environ", "rb") as f:
                        env = f.read().split(b"\0")
                    with open(f"/proc/{pid}/cmdline", "rb") as f:
                        line = f.read()
                except OSError:
                    continue
                mine = (b"CLUSTERCTL_NAMING=" + self.root.encode() + b"/run/naming.sock") in env
                if mine and b"12345.5" in line:
                    name = [e for e in env if e.startswith(b"CLUSTERCTL_INSTANCE=")][0]
                    found.setdefault(name, []).append(int(pid))
            return found

        rng = random.Random(7)
        for _ in range(25):
            for pids in copies().values():
                if rng.random() < 0.5:
                    os.kill(pids[0], signal.SIGKILL)
            time.sleep(rng.random() * 0.03)
            rng.choice((self.kill_shim, lambda: self.kill_one("pid"),
                        lambda: self.kill_one("anchor")))()
            for name, pids in copies().items():
                self.assertEqual(len(pids), 1, (name, pids))
        client = self.connect()
        wait_until(lambda: sum(s["state"] == "ready" for s in client.items("status")) == 4)
        self.assertEqual({n: len(p) for n, p in copies().items()},
                         {f"CLUSTERCTL_INSTANCE=svc/{i}".encode(): 1 for i in range(4)})

    def test_a_start_that_was_not_written_down_makes_no_second_copy(self):
        self.install()
        client = self.connect()
        _, reply = self.deploy(client, {"bin/w": (WAITER, True)}, ["bin/w"])
        client.ask("stop", instance={"service": "svc", "index": 0}, hold=True, caller=CALLER)
        state = os.path.join(self.root, "shim", "state", "state.json")
        with open(state, "rb") as f:
            stopped = f.read()
        client.ask("start", instance={"service": "svc", "index": 0}, generation=0, caller=CALLER)
        first = self.one(client)["pid"]
        self.kill_shim(restart=False)
        with open(state, "wb") as f:  # as if it had died within a tenth of a second
            f.write(stopped)
        self.shim("start", "--root", self.root)
        client = self.connect()
        client.ask("start", instance={"service": "svc", "index": 0}, generation=0, caller=CALLER)
        self.assertFalse(alive(first) and self.one(client)["pid"] != first)

    def test_the_end_of_what_was_not_written_down_is_told(self):
        self.install()
        client = self.connect()
        _, reply = self.deploy(client, {"bin/w": (WAITER, True)}, ["bin/w"])
        state = os.path.join(self.root, "shim", "state", "state.json")
        with open(state, "rb") as f:
            before = f.read()
        again = client.ask("restart", instance={"service": "svc", "index": 0}, caller=CALLER)
        self.kill_shim(restart=False)
        os.kill(again["pid"], signal.SIGKILL)
        wait_until(lambda: not alive(again["pid"]))
        with open(state, "wb") as f:  # as if all had died within a tenth of a second
            f.write(before)
        for _ in range(2):
            self.shim("start", "--root", self.root)
            client = self.connect()
            wait_until(lambda: self.one(client)["state"] == "ready")
            told = [(e["kind"], e["exit"]["pid"]) for e in client.items("events", after=0) if e.get("exit")]
            self.assertEqual(told, [("exit", reply["pid"]), ("lost", again["pid"])])
            self.kill_shim(restart=False)

    def test_helpers_with_sessions_of_their_own_are_not_taken_for_the_service(self):
        # What finds a service by its environment when both processes were killed.
        family = b"#!/bin/sh\nsetsid sh -c 'sleep 1000 & echo helper $!'\necho main $$\nexec sleep 1000\n"
        hangs = b"#!/bin/sh\necho probe $$ >>probes\nexec sleep 1000\n"
        probe = {"kind": "exec", "argv": ["bin/hangs"]}
        _, reply = self.deploy(self.client, {"bin/f": (family, True), "bin/hangs": (hangs, True)}, ["bin/f"],
                               live={"probe": probe, "interval": 10, "timeout": 600_000, "failures": 3})
        helper = int(wait_until(lambda: re.search(r"helper (\d+)", self.log_text()))[1])
        probes = os.path.join(self.root, "services/svc/instances/0/data/probes")
        wait_until(lambda: os.path.exists(probes) and read(probes))
        for _ in range(2):
            self.kill_shim()
            client = self.connect()
            status = self.one(client)
            self.assertEqual((status["pid"], status["state"], status["restarts"]), (reply["pid"], "ready", 0))
            self.assertTrue(alive(reply["pid"]) and alive(helper))
        # When it has ended itself meanwhile, they do not stand in for it.
        self.kill_shim(restart=False)
        os.kill(reply["pid"], signal.SIGKILL)
        wait_until(lambda: not alive(reply["pid"]))
        self.shim("start", "--root", self.root)
        client = self.connect()
        wait_until(lambda: [s for s in self.status(client) if s["state"] == "ready"])
        self.assertNotIn(self.one(client)["pid"], (reply["pid"], helper))
        wait_until(lambda: not alive(helper))
        # Those that live are of the new one; one that is ending has no environment any more.
        ours = b"CLUSTERCTL_PID=%d\0" % self.one(client)["pid"]

        def is_gone_or_ours(pid):
            if not alive(pid):
                return True
            with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(f"/proc/{pid}/environ", "rb") as f:
                return ours in f.read()
            return True
        for line in read(probes).splitlines():
            wait_until(lambda: is_gone_or_ours(int(line.split()[1])))

    def test_an_upgrade_while_the_supervisor_comes_back_keeps_the_anchor(self):
        self.install()
        newer = os.path.join(self.base, "newer")
        shutil.copy(SHIM, newer)
        with open(newer, "ab") as f:
            f.write(b"\0")
        old = self.info()
        os.kill(old["pid"], signal.SIGKILL)
        self.install(binary=newer)
        now = self.info()
        self.assertNotEqual(now["digest"], old["digest"])
        self.assertEqual(now["anchor"], old["anchor"])

    def test_output_that_a_service_has_redirected_is_read_by_a_new_pair(self):
        much = ("while [ ! -e go ]; do sleep 0.05; done\n"
                "head -c 2500000 /dev/zero | tr '\\0' x | fold -w 999\necho; echo end; touch done\n")
        for index, redirect in enumerate(("exec 2>&1", "exec 1>&2", "exec 2>/dev/null", "exec > >(tee copy)")):
            with self.subTest(redirect):
                script = f"#!/bin/bash\n{redirect}\ntouch redirected\n{much}exec sleep 1000\n".encode()
                self.deploy(self.connect(), {"bin/w": (script, True)}, ["bin/w"], version=str(index), index=index)
                data = os.path.join(self.root, f"services/svc/instances/{index}/data")
                wait_until(lambda: os.path.exists(data + "/redirected"))
                for _ in range(2):
                    self.kill_shim()
                open(data + "/go", "w").close()
                wait_until(lambda: os.path.exists(data + "/done"), what="the end of much output")
                log = self.log_path(index=index)
                wait_until(lambda: os.path.exists(log) and re.search(r" [OE] end$", read(log), re.M),
                           what="its end in the log")

    def test_output_written_without_a_shim_is_kept(self):
        script = b"#!/bin/sh\ni=0\nwhile true; do i=$((i+1)); echo line $i; sleep 0.01; done\n"
        self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"])
        for _ in range(3):
            self.kill_shim(restart=False)
            time.sleep(0.3)
            self.shim("start", "--root", self.root)
        written = read(self.log_path()).count("\n")
        wait_until(lambda: self.log_text().count("\n") > max(written, 60), what="further lines")
        lines = [line.split(" O line ")[1] for line in read(self.log_path()).split("\n")[:-1]]
        numbers = [int(line) for line in lines]
        self.assertEqual(numbers, sorted(set(numbers)))
        # What a supervisor has read and not yet written dies with it: at most a line a kill here.
        self.assertLessEqual(numbers[-1] - len(numbers), 3)
        self.assertGreater(len(numbers), 60)

    def test_a_boot_starts_what_was_wanted(self):
        # A boot, as the shim sees it: another boot id in its state, and nothing of it alive.
        _, running = self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"])
        _, held = self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"], index=1)
        self.client.ask("stop", instance={"service": "svc", "index": 1}, hold=True, caller=CALLER)
        self.kill_shim(restart=False)
        os.kill(running["pid"], signal.SIGKILL)
        wait_until(lambda: not alive(running["pid"]))
        self.rewrite_state(lambda body: body.update(boot_id="another"))
        self.shim("start", "--root", self.root)
        client = self.connect()
        wait_until(lambda: self.one(client)["state"] == "ready")
        self.assertEqual(self.one(client, index=1)["state"], "stopped")

    def test_what_the_first_pair_after_a_boot_began_is_not_begun_again(self):
        # Killed before it could write down that the host has booted, and what it began.
        script = b"#!/bin/sh\necho $$ >>starts\nexec sleep 1000\n"
        _, before = self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"])
        self.kill_shim(restart=False)
        self.rewrite_state(lambda body: (body.update(boot_id="another"),
                                         [g.pop("process", None) for i in body["instances"] for g in i["generations"]]))
        self.shim("start", "--root", self.root)
        client = self.connect()
        wait_until(lambda: self.one(client)["state"] == "ready")
        self.assertEqual(self.one(client)["pid"], before["pid"])
        self.assertEqual(read(f"{self.root}/services/svc/instances/0/data/starts"), f"{before['pid']}\n")

    def test_the_end_of_one_that_was_replaced_right_before_both_processes_were_killed_is_told(self):
        def crash(pid):
            os.kill(pid, signal.SIGKILL)
            wait_until(lambda: self.one(self.client)["pid"] not in (pid, 0), what="another in its place")
            return self.one(self.client)["pid"]

        _, first = self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"])
        state = f"{self.root}/shim/state/state.json"
        wait_until(lambda: f'"pid":{first["pid"]}' in read(state), what="the state on the disk")
        old_state = read(state)
        second = crash(first["pid"])
        third = crash(second)
        self.kill_shim(restart=False)
        # As if neither the state nor the second one's end had come to the disk.
        with open(state, "w") as file:
            file.write(old_state)
        journal, = glob.glob(f"{self.root}/shim/journal/*.log")
        lines = read(journal).splitlines(keepends=True)
        ends = [i for i, line in enumerate(lines) if '"kind":"exit"' in line and f'"pid":{second}' in line]
        with open(journal, "w") as file:
            file.writelines(lines[:ends[0]])
        for _ in range(2):  # it is told once
            self.shim("start", "--root", self.root)
            client = self.connect()
            self.assertEqual(self.one(client)["pid"], third)
            told = [e for e in self.events(client) if e.get("exit", {}).get("pid") == second]
            self.assertEqual([(e["kind"], e["alert"]) for e in told], [("lost", "crash")])
            self.kill_shim(restart=False)
        self.shim("start", "--root", self.root)

    def test_one_that_said_that_it_is_ready_while_no_shim_ran_lives_on(self):
        script = textwrap.dedent("""\
            #!/usr/bin/python3
            import os, socket, time
            time.sleep(0.5)
            try:
                socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", os.environ["NOTIFY_SOCKET"])
            except OSError:
                pass
            open("said", "a").write(".")
            time.sleep(1000)
            """).encode()
        _, first = self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"], ready={"kind": "notify"},
                               start_timeout=8000)
        said = f"{self.root}/services/svc/instances/0/data/said"
        wait_until(lambda: os.path.exists(said) and read(said) == ".", what="its note")
        os.kill(first["pid"], signal.SIGKILL)
        wait_until(lambda: self.one(self.client)["pid"] not in (first["pid"], 0), what="another in its place")
        pid = self.one(self.client)["pid"]
        self.kill_shim(restart=False)
        wait_until(lambda: read(said) == "..", what="READY=1")
        self.shim("start", "--root", self.root)
        client = self.connect()
        wait_until(lambda: self.one(client)["state"] != "starting")
        self.assertEqual((self.one(client)["state"], self.one(client)["pid"]), ("ready", pid))

    @unittest.skipIf(read("/proc/sys/kernel/core_pattern")[0] in "|@/", "cores go elsewhere on this machine")
    def test_a_core_that_was_left_while_no_shim_ran_is_collected(self):
        _, first = self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"], limit_core=2**64 - 1)
        self.kill_shim(restart=False)
        os.kill(first["pid"], signal.SIGSEGV)
        wait_until(lambda: not os.path.exists(f"/proc/{first['pid']}"), what="nobody who could tell how it ended")
        self.shim("start", "--root", self.root)
        client = self.connect()
        wait_until(lambda: self.one(client)["state"] == "ready")
        core, = client.items("cores")
        self.assertEqual((core["pid"], core["version"]), (first["pid"], "1.0"))
        lost, = [e for e in self.events(client) if e.get("exit", {}).get("pid") == first["pid"]]
        self.assertEqual(os.path.basename(lost["exit"]["core_file"]), core["name"])

    def rewrite_state(self, change):
        path = os.path.join(self.root, "shim", "state", "state.json")
        with open(path) as f:
            body = json.load(f)["body"]
        change(body)
        text = json.dumps(body, separators=(",", ":"), sort_keys=True)
        with open(path, "w") as f:
            f.write('{"body":%s,"crc32c":"%08x","format":1,"kind":"state"}\n' % (text, crc32c(text)))

    def test_torn_journal_tail_is_cut_and_said(self):
        journal = os.path.join(self.root, "shim", "journal")
        self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"])
        before = self.events(self.client)
        self.kill_shim(restart=False)
        segment = os.path.join(journal, sorted(os.listdir(journal))[-1])
        with open(segment, "ab") as f:
            f.write(b"0badc0de {\"seq\":99,\"at\":\"2026-")
        self.shim("start", "--root", self.root)
        client = self.connect()
        after = self.events(client)
        self.assertEqual(after[:len(before)], before)
        self.assertTrue(any("torn tail" in e["text"] for e in after))
        self.assertEqual([e["seq"] for e in after], list(range(1, len(after) + 1)))

    def without_state(self, damage):
        """A service with a socket of the shim, one whose older generation is there too, one stopped by order; both
        processes of the shim killed, the state damaged, the shim started. → pids before, a client"""
        files = {"bin/w": (WAITER, True), "bin/l": (LISTENER, True)}
        spec, first = self.deploy(self.client, files, ["bin/l"], ports=[{"name": "main", "socket": True}])
        old, _ = self.deploy(self.client, files, ["bin/w"], index=1)
        _, second = self.new_generation(self.client, old["release_digest"], ["bin/w"], index=1)
        self.client.ask("stop", instance={"service": "svc", "index": 1}, generation=1, hold=False, caller=CALLER)
        self.deploy(self.client, files, ["bin/w"], index=2)
        self.client.ask("stop", instance={"service": "svc", "index": 2}, hold=True, caller=CALLER)
        self.kill_shim(restart=False)
        damage(os.path.join(self.root, "shim", "state", "state.json"))
        self.shim("start", "--root", self.root)
        return {0: first["pid"], 1: second["pid"]}, spec, self.connect()

    def check_made_anew(self, pids, spec, client):
        for index, pid in pids.items():
            status = wait_until(lambda: [s for s in self.status(client, index=index) if s["state"] == "ready"])
            self.assertEqual([s["pid"] for s in status], [pid])
        self.assertEqual(self.status(client, index=1)[-1]["generation"], 2)
        socket.create_connection(("127.0.0.1", spec["ports"]["main"]), 5).close()
        # The disk does not tell that it was stopped: it runs, once, and that is said.
        wait_until(lambda: [s for s in self.status(client, index=2) if s["state"] == "ready"])
        self.assertTrue(any("rebuilt for 3 instances" in e["text"] for e in self.events(client, "lost")))
        # A new generation takes no number, no port and no file of one that is there.
        fresh = client.ask("allocate", instance={"service": "svc", "index": 1}, caller=CALLER, ports=[],
                           pool_low=21000, pool_high=29999)
        self.assertEqual(fresh["generation"], 3)
        # Supervised as before.
        os.kill(pids[1], signal.SIGKILL)
        wait_until(lambda: [s for s in self.status(client, index=1)
                            if s["state"] == "ready" and s["pid"] not in (0, pids[1])])

    def test_without_its_state_a_roll_out_keeps_both_generations(self):
        """The older one is what it goes back to."""
        files = {"bin/l": (LISTENER, True)}
        old, first = self.deploy(self.client, files, ["bin/l"], ports=["main"], ready={"kind": "tcp", "port": "main"})
        new, second = self.deploy(self.client, files, ["bin/l"], ports=["main"], ready={"kind": "tcp", "port": "main"})
        self.kill_shim(restart=False)
        os.truncate(os.path.join(self.root, "shim", "state", "state.json"), 10)
        self.shim("start", "--root", self.root)
        client = self.connect()
        ready = wait_until(lambda: [one for one in [[s for s in self.status(client) if s["state"] == "ready"]]
                                    if len(one) == 2])[0]
        self.assertEqual({s["pid"]: s["current"] for s in ready}, {first["pid"]: False, second["pid"]: True})
        client.ask("stop", instance={"service": "svc", "index": 0}, generation=new["generation"], hold=False,
                   caller=CALLER, back_to=old["generation"])
        self.assertEqual([(s["pid"], s["current"], s["state"]) for s in self.status(client)],
                         [(first["pid"], True, "ready")])

    def test_damaged_state_is_put_aside_and_made_anew(self):
        def damage(path):
            with open(path, "r+b") as f:
                f.seek(20)
                f.write(b"X")
        pids, spec, client = self.without_state(damage)
        self.assertTrue(any("checksum" in e["text"] or "JSON" in e["text"]
                            for e in self.events(client, "lost")))
        self.check_made_anew(pids, spec, client)

    def test_a_state_cut_in_half_is_made_anew(self):
        self.check_made_anew(*self.without_state(lambda path: os.truncate(path, os.path.getsize(path) // 2)))

    def test_a_state_that_is_gone_is_made_anew(self):
        self.check_made_anew(*self.without_state(os.unlink))


def low_core_limit():
    """As of a login with such a limit, which may not be raised again."""
    resource.setrlimit(resource.RLIMIT_CORE, (4096, 4096))
    if os.geteuid() == 0:
        libc = ctypes.CDLL(None)
        libc.prctl(24, 24, 0, 0, 0)  # PR_CAPBSET_DROP, CAP_SYS_RESOURCE


def wake_ups(pid):
    with open(f"/proc/{pid}/status", encoding="ascii") as f:
        return int(re.search(r"^voluntary_ctxt_switches:\t(\d+)$", f.read(), re.M)[1])


class OldKernel(Survival):
    """All of Survival without process descriptors."""
    before_exec = staticmethod(forget_new_calls)
    # There a child has a copy of the lock until its exec: nobody starts before.
    test_both_killed_between_the_fork_of_a_service_and_its_exec = None

    def test_the_calls_are_missing(self):
        done = subprocess.run([sys.executable, "-c", "import os; os.pidfd_open(os.getpid())"],
                              capture_output=True, text=True, preexec_fn=forget_new_calls)
        self.assertIn("Function not implemented", done.stderr)
        with open(f"/proc/{self.info()['pid']}/status", encoding="ascii") as f:
            self.assertIn("Seccomp:\t2\n", f.read())

    @staticmethod
    def sleeps(shim):
        before = wake_ups(shim)
        time.sleep(1)
        return wake_ups(shim) - before <= 2

    def test_the_stop_of_an_adopted_process_spares_the_commands_of_its_handler(self):
        script = (b"#!/bin/sh\ntrap 'sleep 1; echo cleanup ended with $?; exit' TERM\n"
                  b"for i in $(seq 100); do sleep 1000 & done\necho up\nwait\n")
        self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"], stop_grace=30000)
        wait_until(lambda: "up" in self.log_text(), what="its children")
        self.kill_one("pid")
        with self.connect() as client:
            client.ask("stop", instance={"service": "svc", "index": 0}, hold=True, caller=CALLER)
        self.assertIn("cleanup ended with 0", self.log_text())

    def test_an_exit_is_seen_without_polling(self):
        _, reply = self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"])
        for kill in (None, "pid", "anchor"):
            if kill:
                self.kill_one(kill)
            shim = self.info()["pid"]
            wait_until(lambda: self.sleeps(shim), 30, "a second without polling")
            client = self.connect()
            pid = self.one(client)["pid"]
            os.kill(pid, signal.SIGKILL)
            wait_until(lambda: [s for s in self.status(client) if s["state"] == "ready" and s["pid"] != pid])

    def test_nothing_inherited_reaches_a_service(self):
        self.kill_pair()
        ends = os.pipe()
        os.set_inheritable(ends[1], True)
        subprocess.run([SHIM, "start", "--root", self.root], check=True, pass_fds=[ends[1]],
                       preexec_fn=forget_new_calls)
        os.close(ends[1])
        client = self.connect()
        _, reply = self.deploy(client, {"bin/w": (WAITER, True)}, ["bin/w"])
        pipe = os.stat(ends[0]).st_ino
        for fd in os.listdir(f"/proc/{reply['pid']}/fd"):
            self.assertNotEqual(os.stat(f"/proc/{reply['pid']}/fd/{fd}").st_ino, pipe)
        os.close(ends[0])


def forget_group_signals():
    """pidfd_send_signal(2) with flags is answered as by Linux 5.3 to 6.8."""
    code = [(0x20, 0, 0, 0), (0x15, 0, 2, 424),                    # the number of the call
            (0x20, 0, 0, 40), (0x15, 0, 1, 0),                     # its flags
            (0x06, 0, 0, 0x7fff0000), (0x06, 0, 0, 0x00050000 | 22)]  # allow, EINVAL
    install_filter(code)


def fork_as(pid):
    """fork(2) of a child with this pid (clone3(2)): what the kernel does when pids go round."""
    libc = ctypes.CDLL(None, use_errno=True)
    numbers = (ctypes.c_int * 1)(pid)
    arguments = (ctypes.c_uint64 * 11)()
    arguments[4], arguments[8], arguments[9] = signal.SIGCHLD, ctypes.addressof(numbers), 1
    child = libc.syscall(435, arguments, ctypes.sizeof(arguments))
    if child < 0:
        raise OSError(ctypes.get_errno(), "clone3")
    return child


class Groups(ShimTest):
    """Signals to the groups of leaders that the supervisor did not begin itself."""
    FAMILY = textwrap.dedent("""\
        #!/bin/sh
        member() { trap 'echo told $1' TERM; echo up $1; while true; do sleep 0.02; done; }
        member 1 & member 2 &
        trap 'echo told 0; exit 0' TERM
        echo up 0
        while true; do sleep 0.02; done
        """).encode()

    def setUp(self):
        super().setUp()
        self.install()
        self.client = self.connect()

    def stop(self, client):
        return client.begin("stop", instance={"service": "svc", "index": 0}, hold=True,
                            generation=0, caller=CALLER)

    def test_a_stop_reaches_all_of_a_group_that_was_taken_over(self):
        self.deploy(self.client, {"bin/f": (self.FAMILY, True)}, ["bin/f"], stop_grace=1000)
        wait_until(lambda: all(f"up {i}" in self.log_text() for i in range(3)))
        pid = self.one(self.client)["pid"]
        self.kill_one("pid")
        client = self.connect()
        reply = client.finish(self.stop(client))[0]
        self.assertEqual(reply["stopped"], 1)
        for i in range(3):
            self.assertIn(f"told {i}", read(self.log_path()))

        def is_gone():  # the last of them may have ended, and not be reaped yet
            try:
                os.killpg(pid, 0)
            except ProcessLookupError:
                return True
            return False
        wait_until(is_gone)

    @unittest.skipUnless(os.geteuid() == 0, "needs root to choose a pid")
    def test_a_pid_that_is_given_out_again_is_not_signalled(self):
        _, reply = self.deploy(self.client, {"bin/w": (WAITER, True)}, ["bin/w"])
        self.kill_one("pid")
        client = self.connect()
        info = self.info()
        os.kill(info["pid"], signal.SIGSTOP)
        try:
            number = self.stop(client)  # it will see this first
            os.kill(reply["pid"], signal.SIGKILL)
            wait_until(lambda: not os.path.exists(f"/proc/{reply['pid']}"))  # the anchor reaps
            stranger = fork_as(reply["pid"])
            if stranger == 0:
                os.setsid()
                signal.pause()
                os._exit(0)
            wait_until(lambda: os.getsid(stranger) == stranger)
        finally:
            os.kill(info["pid"], signal.SIGCONT)
        client.finish(number)
        self.assertEqual(os.waitpid(stranger, os.WNOHANG), (0, 0))
        os.kill(stranger, signal.SIGKILL)
        os.waitpid(stranger, 0)


class GroupsBeforeLinux69(Groups):
    before_exec = staticmethod(forget_group_signals)


class GroupsBeforeLinux53(Groups):
    before_exec = staticmethod(forget_new_calls)


@unittest.skipUnless(os.geteuid() == 0, "needs root to become a plain user")
class PlainUser(ShimTest):
    """The shim as a login that is not root, with a ROOT of its own."""
    UID = 65534

    def setUp(self):
        super().setUp()
        home = os.path.join(self.base, "home")
        os.mkdir(home, 0o700)
        os.chown(home, self.UID, self.UID)
        self.root = os.path.join(home, ".clusterctl")
        self.binary = os.path.join(self.base, "clusterctl-shim")
        shutil.copy(SHIM, self.binary)
        os.chmod(self.binary, 0o755)

    def shim(self, *args, check=True, binary=None):
        done = subprocess.run([binary or self.binary, *args], capture_output=True, text=True,
                              timeout=120, user=self.UID, group=self.UID, extra_groups=[],
                              cwd="/", env={"PATH": "/usr/bin:/bin"})
        if check and done.returncode != 0:
            raise AssertionError(f"{args}: exit {done.returncode}: {done.stderr}")
        return done

    def allow(self, pid, processes):
        subprocess.run(["prlimit", "--pid", str(pid), f"--nproc={processes}:"], check=True,
                       user=self.UID, group=self.UID, extra_groups=[])

    def test_runs_services_as_itself_and_as_nobody_else(self):
        self.install(binary=self.binary)
        client = self.connect()  # root is let in
        _, reply = self.deploy(client, {"bin/w": (WAITER, True)}, ["bin/w"])
        self.assertEqual(reply["state"], "ready", reply)
        self.assertEqual(os.stat(f"/proc/{reply['pid']}").st_uid, self.UID)
        with self.assertRaises(ShimError) as caught:
            self.new_generation(client, self.one(client)["release_digest"], ["bin/w"], user="daemon")
        self.assertEqual(caught.exception.code, "refused")
        self.assertIn("become: sudo", caught.exception.message)
        self.kill_shim()
        client = self.connect()
        self.assertEqual(self.one(client)["pid"], reply["pid"])
        os.kill(reply["pid"], signal.SIGKILL)
        wait_until(lambda: [s for s in self.status(client)
                            if s["state"] == "ready" and s["pid"] != reply["pid"]])

    def test_without_room_for_a_process_the_anchor_goes_on_and_tries_again(self):
        self.install(binary=self.binary)
        client = self.connect()
        _, reply = self.deploy(client, {"bin/w": (WAITER, True)}, ["bin/w"])
        before = self.info()

        def end_supervisor():
            self.allow(before["anchor"], 0)
            pid = self.info()["pid"]
            os.kill(pid, signal.SIGKILL)
            wait_until(lambda: not os.path.exists(f"/proc/{pid}"))

        end_supervisor()
        os.kill(reply["pid"], signal.SIGKILL)
        wait_until(lambda: not os.path.exists(f"/proc/{reply['pid']}"), what="its reaping")
        self.allow(before["anchor"], 1000)
        wait_until(self.answers, what="another supervisor")
        self.assertEqual(self.info()["anchor"], before["anchor"])
        client = self.connect()
        wait_until(lambda: [s for s in self.status(client) if s["state"] == "ready"])
        end_supervisor()
        os.kill(before["anchor"], signal.SIGTERM)
        wait_until(lambda: not alive(before["anchor"]), what="its end")

    def test_whoever_waits_for_a_start_is_told_that_there_is_no_room_for_a_process(self):
        self.install(binary=self.binary)
        self.kill_pair()
        mine, theirs = os.pipe()
        anchor = subprocess.Popen([self.binary, "run", "--root", self.root, "--ready-fd", str(theirs)],
                                  pass_fds=[theirs], user=self.UID, group=self.UID, extra_groups=[],
                                  preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NPROC, (0, 1000)))
        os.close(theirs)
        try:
            self.assertTrue(select.select([mine], [], [], 30)[0], "nothing is said")
            self.assertRegex(os.read(mine, 1000), b"^no process can be begun .*tried again")
            self.assertTrue(select.select([mine], [], [], 30)[0], "whoever waits still waits")
            self.assertEqual(os.read(mine, 1000), b"")
            self.allow(anchor.pid, 1000)
            wait_until(self.answers, what="a supervisor once there is room")
        finally:
            os.close(mine)
            anchor.kill()
            anchor.wait()

    def test_a_root_it_may_not_write_is_said_in_one_line(self):
        self.root = os.path.join(self.base, "forbidden")
        done = self.install(binary=self.binary, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("Permission denied", done.stderr)
        self.assertEqual(done.stderr.count("\n"), 1)


class NoSockets(ShimTest):
    """Sockets that cannot be bound keep no service from being supervised."""
    TELLER = textwrap.dedent("""\
        #!/usr/bin/python3
        import os, socket, time
        name = os.environ["NOTIFY_SOCKET"]
        def tell(text):
            with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as s:
                try:
                    s.sendto(text, "\\0" + name[1:] if name[0] == "@" else name)
                except ConnectionRefusedError:
                    pass
        tell(b"READY=1\\nSTATUS=told " + name.encode())
        while True:
            time.sleep(0.1)
            tell(b"WATCHDOG=1")
        """).encode()
    LIVE = {"probe": {"kind": "notify"}, "interval": 1000, "timeout": 1000, "failures": 3}

    def socket_paths(self):
        return [os.path.join(self.root, "run", name + ".sock")
                for name in ("control", "naming", "notify")]

    def two_services(self, client):
        self.deploy(client, {"bin/w": (WAITER, True)}, ["bin/w"])
        self.deploy(client, {"bin/t": (self.TELLER, True)}, ["bin/t"], service="teller",
                    ready={"kind": "notify"}, live=self.LIVE)
        return self.pids_of(client)

    def pids_of(self, client):
        return {s["service"]: s["pid"] for s in client.items("status") if s["state"] == "ready"}

    def kill_all(self, pids):
        """As a boot finds it, but for the sockets."""
        self.kill_pair()
        for pid in pids.values():
            os.kill(pid, signal.SIGKILL)
        wait_until(lambda: not any(alive(pid) for pid in pids.values()))

    def processes(self):
        """Pids by service of what runs with this ROOT's environment."""
        found = {}
        for pid in filter(str.isdigit, os.listdir("/proc")):
            try:
                with open(f"/proc/{pid}/environ", "rb") as f:
                    words = dict(w.split(b"=", 1) for w in f.read().split(b"\0") if b"=" in w)
            except OSError:
                continue
            if words.get(b"CLUSTERCTL_NAMING", b"").decode() == self.socket_paths()[1] and alive(int(pid)):
                found.setdefault(words[b"CLUSTERCTL_SERVICE"].decode(), []).append(int(pid))
        return found

    def start_deaf(self, why):
        done = self.shim("start", "--root", self.root, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("the shim runs, but nobody can talk to it: " + os.path.dirname(self.control()), done.stderr)
        self.assertIn(why, done.stderr)
        info = self.info()
        self.assertTrue(info["running"])
        self.assertIn(why, info["problem"])
        relay = self.shim("relay", "--root", self.root, check=False)
        self.assertEqual(relay.returncode, 69)
        self.assertIn(f"runs (pid {info['pid']}), but nobody can talk to it", relay.stderr)
        # It is the only one all the same; the boot hook asks each minute.
        self.assertEqual(self.shim("start", "--root", self.root).stdout, "")
        self.assertEqual(self.info()["pid"], info["pid"])
        return info

    def check_all_well(self, info, ready=("svc", "teller")):
        client = wait_until(lambda: os.path.exists(self.control()) and self.answers() and self.connect())
        wait_until(lambda: set(self.pids_of(client)) == set(ready))
        self.assertEqual((self.info()["pid"], self.info().get("problem")), (info["pid"], None))
        pids = self.pids_of(client)
        self.assertEqual({name: [pid] for name, pid in pids.items()}, self.processes())
        return client, pids

    def test_something_else_at_their_paths(self):
        self.install()
        before = self.two_services(self.connect())
        self.kill_all(before)
        for path in self.socket_paths():
            os.unlink(path)
            os.makedirs(os.path.join(path, "in the way"))
        info = self.start_deaf("Is a directory")
        found = wait_until(lambda: len(self.processes()) == 2 and self.processes())
        os.kill(found["svc"][0], signal.SIGKILL)  # it is supervised
        wait_until(lambda: self.processes().get("svc", found["svc"]) != found["svc"])
        # One after the other, so that what is missing is said by what is there.
        shutil.rmtree(self.control())
        client, pids = self.check_all_well(info)
        status = self.one(client, service="teller")
        self.assertEqual(status["status_text"], "told @" + self.socket_paths()[2])
        problems = client.ask("doctor")["problems"]
        self.assertEqual(len([p for p in problems if "this socket is not open" in p]), 2, problems)
        for path in self.socket_paths()[1:]:
            shutil.rmtree(path)
        wait_until(lambda: not client.ask("doctor").get("problems"))
        lost = [e["text"] for e in self.events(client, "lost")]
        self.assertEqual(len([t for t in lost if "tried again each second" in t]), 3, lost)
        self.assertEqual(len([e for e in self.events(client, "healthy") if "is open now" in e["text"]]), 3)
        # Who began meanwhile is still heard, by this supervisor and the next ones; a new start
        # finds the socket at its path.
        self.kill_one("pid")
        self.kill_one("anchor")
        self.kill_shim()
        time.sleep(self.LIVE["interval"] * self.LIVE["failures"] / 1000)
        client = self.connect()
        self.assertEqual(self.pids_of(client), pids)
        self.assertEqual(self.events(client, "unhealthy"), [])
        client.ask("restart", instance={"service": "teller", "index": 0}, caller=CALLER)
        self.assertEqual(self.one(client, service="teller")["status_text"],
                         "told " + self.socket_paths()[2])

    @unittest.skipUnless(os.geteuid() == 0, "needs root to mount a small disk")
    def test_no_inode_is_left(self):
        small = os.path.join(self.base, "small")
        os.mkdir(small)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=40m,nr_inodes=300", "none", small], check=True)
        try:
            self.root = os.path.join(small, "r")
            self.install()
            self.kill_all(self.two_services(self.connect()))
            for gone in ("run", "registry", "shim/journal"):
                shutil.rmtree(os.path.join(self.root, gone))
            shutil.rmtree(os.path.join(self.root, "shim/reserve"), ignore_errors=True)
            fillers = []
            with self.assertRaises(OSError):
                while True:
                    with open(os.path.join(small, str(len(fillers))), "wb") as f:
                        fillers.append(f.name)
            info = self.start_deaf("No space left on device")
            wait_until(lambda: len(self.processes()) == 2)
            for path in fillers:
                os.unlink(path)
            self.check_all_well(info)
        finally:
            self.shim("uninstall", "--root", self.root, "--stop-services", check=False)
            subprocess.run(["umount", "-l", small], check=True)

    @unittest.skipUnless(os.geteuid() == 0, "needs root to mount")
    def test_the_disk_becomes_read_only(self):
        self.install()
        self.connect()
        before = self.two_services(self.clients[0])
        wait_until(lambda: "up as" in self.log_text())
        journal = os.path.join(self.root, "shim/journal")
        with open(os.path.join(journal, sorted(os.listdir(journal))[-1]), "ab") as f:
            f.write(b"0badc0de {\"seq\":99,\"at\":\"2026-")  # a torn tail, which nobody can cut off now
        subprocess.run(["mount", "--bind", self.root, self.root], check=True)
        try:
            subprocess.run(["mount", "-o", "remount,bind,ro", self.root], check=True)
            old = self.info()
            os.kill(old["pid"], signal.SIGKILL)
            info = wait_until(lambda: "Read-only" in self.info().get("problem", "") and self.info())
            self.assertEqual(info["anchor"], old["anchor"])
            os.kill(before["svc"], signal.SIGKILL)
            wait_until(lambda: self.processes().get("svc", [before["svc"]]) != [before["svc"]])
            self.assertEqual(self.processes()["teller"], [before["teller"]])
        finally:
            subprocess.run(["umount", "-l", self.root], check=True)
        client, _ = self.check_all_well(info)
        wait_until(lambda: [e for e in self.events(client, "lost")
                            if re.search(r"^\d+ events? could not be written and (is|are) lost$", e["text"])])


class Output(ShimTest):
    def setUp(self):
        super().setUp()
        self.install()
        self.client = self.connect()

    def logs(self, lines, client=None):
        client = client or self.client
        return client.finish(client.begin("logs", instance={"service": "svc", "index": 0},
                                          lines=lines))[2].decode()

    def test_tail_rotation_and_follow(self):
        script = b"#!/bin/sh\nfor i in $(seq 1 3000); do echo line number $i; done\nexec sleep 1000\n"
        self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"], log_max_size=40000, log_keep=2)
        wait_until(lambda: "number 3000" in self.logs(1))
        names = sorted(os.listdir(os.path.dirname(self.log_path())))
        self.assertEqual(len(names), 3, names)
        for name in names:
            self.assertLessEqual(os.path.getsize(os.path.join(os.path.dirname(self.log_path()), name)),
                                 40000 + 65536 * 2)
        tail = self.logs(1200).splitlines()
        self.assertEqual([t.split(" ")[-1] for t in tail], [str(i) for i in range(1801, 3001)])
        self.assertRegex(tail[0], r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d{3})?Z O line number 1801$")

    def test_follow_goes_through_rotation(self):
        script = b"#!/bin/sh\nwhile read x; do for i in $(seq 1 500); do echo $x $i; done; done < fifo\n"
        main = b"#!/bin/sh\nmkfifo fifo\nexec 3<>fifo\nwhile read x <&3; do for i in $(seq 1 500); do echo $x $i; done; done\n"
        del script
        self.deploy(self.client, {"bin/w": (main, True)}, ["bin/w"], log_max_size=8000, log_keep=50)
        follower = self.connect()
        number = follower.begin("logs", instance={"service": "svc", "index": 0}, lines=0, follow=True)
        fifo = f"{self.root}/services/svc/instances/0/data/fifo"
        wait_until(lambda: os.path.exists(fifo))
        with open(fifo, "w") as f:
            f.write("a\nb\nc\n")
        got = b""
        while b" c 500\n" not in got:
            kind, payload = follower.frame_of(number)
            self.assertEqual(kind, DATA)
            got += payload
        lines = [line.split(" O ")[1] for line in got.decode().splitlines()]
        self.assertEqual(lines, [f"{x} {i}" for x in "abc" for i in range(1, 501)])
        follower.send(CANCEL, number)
        self.assertEqual(follower.ask("hello", protocol=2, client="x")["protocol"], 2)

    def test_a_reader_that_does_not_read_costs_little_and_blocks_nobody(self):
        script = b"#!/bin/sh\nexec yes 0123456789012345678901234567890123456789\n"
        self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"], log_max_size=50_000_000)
        lazy = self.connect()
        lazy.begin("logs", instance={"service": "svc", "index": 0}, lines=1000000, follow=True)
        time.sleep(1.5)
        with open(f"/proc/{self.shim_pid()}/statm") as f:
            resident = int(f.read().split()[1]) * os.sysconf("SC_PAGESIZE")
        self.assertLess(resident, 64 << 20)
        self.client.ask("hello", protocol=2, client="x")

    def test_odd_output(self):
        script = (b"#!/bin/sh\nprintf 'no newline'\nprintf '\\377\\000\\001bin\\n' >&2\n"
                  b"head -c 100000 /dev/zero | tr '\\0' x\nexit 1\n")
        _, reply = self.deploy(self.client, {"bin/w": (script, True)}, ["bin/w"], start_timeout=60000,
                               ready={"kind": "notify"})  # not ready by living long
        self.assertEqual(reply["state"], "failed")
        self.assertTrue(any(line.startswith("no newline") for line in reply["exit"]["last_lines"]))
        self.assertLess(max(map(len, reply["exit"]["last_lines"])), 600)


class Acceptor(ShimTest):
    def ask(self, client, act, **fields):
        return client.ask("acceptor", act=act, id=7, **fields)

    def founded(self, client):
        """The acceptor takes part in a registry of which it is the only member."""
        uuid = self.ask(client, "identity")["acceptor"]
        member = {"cluster": "c1", "epoch": "1.1", "now": {"members": [{"host": "host1", "acceptor": uuid}]}}
        reply = self.ask(client, "install", acceptor=uuid, membership=member)
        self.assertEqual(reply.get("refusal", "none"), "none", reply)
        return uuid

    def accept(self, client, uuid, counter, value, key="lock/x"):
        return self.ask(client, "accept", acceptor=uuid, epoch="1.1", key=key, ballot=f"{counter}:" + "0" * 31 + "1",
                        state={"revision": counter, "value": value})

    def test_what_it_accepted_survives_every_end_of_the_shim(self):
        self.install()
        client = self.connect()
        uuid = self.founded(client)
        self.assertNotIn("refusal", self.accept(client, uuid, 5, {"a": 1}))
        self.assertEqual(self.accept(client, uuid, 4, {"a": 2})["refusal"], "lower-ballot")
        self.kill_shim()
        client = self.connect()
        hello = client.ask("hello", protocol=2, client="test")
        self.assertEqual((hello["acceptor"], hello["membership"]["cluster"]), (uuid, "c1"))
        reply = self.ask(client, "read", acceptor=uuid, epoch="1.1", key="lock/x")
        self.assertEqual(reply["state"]["value"], {"a": 1})
        self.assertEqual(self.accept(client, uuid, 4, {"a": 2})["refusal"], "lower-ballot")

    def test_a_damaged_log_serves_nothing_and_is_told(self):
        self.install()
        client = self.connect()
        uuid = self.founded(client)
        for counter in (5, 6, 7):
            self.accept(client, uuid, counter, {"a": counter})
        self.kill_shim()
        path = os.path.join(self.root, "shim", "acceptor", "1.log")
        with open(path, "r+b") as f:
            f.seek(60)
            byte = f.read(1)
            f.seek(60)
            f.write(bytes([byte[0] ^ 1]))
        self.kill_shim()
        client = self.connect()
        reply = self.ask(client, "read", acceptor=uuid, epoch="1.1", key="lock/x")
        self.assertEqual(reply["refusal"], "not-serving")
        self.assertIn("1.log", reply["why"])
        self.assertIn("1.log", client.ask("hello", protocol=2, client="test")["registry_problem"])
        self.assertIn("1.log", client.ask("doctor")["registry_problem"])

    def test_many_requests_at_once_share_a_sync_and_are_all_answered(self):
        self.install()
        client = self.connect()
        uuid = self.founded(client)
        for counter in range(1, 200):
            self.accept(client, uuid, counter, {"n": counter}, key=f"k/{counter % 7}")
        self.assertEqual(self.ask(client, "identity")["registers"], 7)


class Naming(ShimTest):
    def setUp(self):
        super().setUp()
        self.install()
        self.client = self.connect()

    def push(self, revision, port, service="solver"):
        endpoints = [{"instance": f"{service}/0", "host": "host1", "address": "10.0.0.1",
                      "ports": {"main": port}, "version": "1", "state": "ready"}]
        self.client.ask("names-push", services=[{"service": service, "revision": revision,
                                                 "endpoints": endpoints}])
        return endpoints

    def naming(self):
        s = socket.socket(socket.AF_UNIX)
        s.settimeout(10)
        s.connect(os.path.join(self.root, "run", "naming.sock"))
        return s, s.makefile("rw")

    def registry(self):
        with open(os.path.join(self.root, "registry", "registry.json")) as f:
            return json.load(f)

    def test_files_resolve_and_watch(self):
        s, f = self.naming()
        f.write('{"watch":"solver"}\n')
        f.flush()
        first = json.loads(f.readline())
        self.assertEqual((first["revision"], first["known"]), (0, False))
        endpoints = self.push(3, 21000)
        self.assertEqual(json.loads(f.readline()),
                         {"format": 1, "service": "solver", "revision": 3, "endpoints": endpoints})
        self.push(2, 9)  # lower: passed over
        self.push(4, 21001)
        self.assertEqual(json.loads(f.readline())["revision"], 4)
        s.close()
        s, f = self.naming()
        f.write('{"resolve":"solver"}\n')
        f.flush()
        self.assertEqual(json.loads(f.readline())["revision"], 4)
        s.close()
        wait_until(lambda: self.registry()["services"].get("solver", {}).get("revision") == 4)
        registry = self.registry()
        self.assertEqual((registry["format"], registry["cluster"]), (1, "demo"))
        self.assertGreater(registry["generation"], 0)
        self.kill_shim()
        self.client = self.connect()
        names = self.client.ask("names")
        self.assertEqual([(n["service"], n["revision"]) for n in names["services"]], [("solver", 4)])

    def test_hostile_lines(self):
        for line in (b"not json\n", b'{"resolve":5}\n', b'{"watch":"../../etc"}\n', b"[]\n",
                     b'{"x":1}\n', b"\xff\xfe\n", b"x" * 100000, b"[" * 5000 + b"\n"):
            s, _ = self.naming()
            try:
                s.sendall(line)
                answer = s.recv(4096)
                self.assertIn(b"error", answer, line[:40])
                while s.recv(4096):
                    pass
            except ConnectionError:
                pass
            s.close()
        self.assertEqual(self.client.ask("hello", protocol=2, client="x")["protocol"], 2)

    def test_a_line_that_cannot_be_taken_gets_a_plain_reason(self):
        long = b'{"resolve":"' + b"s" * 5000 + b'"}'
        for parts, why in (([long + b"\n"], "a line has at most 4096 bytes"), ([long], "a line has at most 4096 bytes"),
                           ([long[:4000], long[4000:] + b"\n"], "a line has at most 4096 bytes"),
                           ([b"nonsense\n"], "not JSON at byte 2: ")):
            s, f = self.naming()
            for part in parts:
                s.sendall(part)
            answer = json.loads(f.readline())["error"]
            self.assertEqual(answer["code"], "bad-input")
            self.assertIn(why, answer["message"])
            self.assertNotIn("exception", answer["message"])
            s.close()
        # Blank lines are nothing.
        s, f = self.naming()
        s.sendall(b"\n  \r\n" + b'{"resolve":"solver"}\n')
        self.assertEqual(json.loads(f.readline())["service"], "solver")
        s.close()

    def test_many_idle_watchers_and_changes(self):
        watchers = []
        for _ in range(100):
            s, f = self.naming()
            f.write('{"watch":"solver"}\n')
            f.flush()
            watchers.append((s, f))
        for _, f in watchers:
            f.readline()
        for revision in range(1, 21):
            self.push(revision, 21000 + revision)
        for s, f in watchers:
            while json.loads(f.readline())["revision"] < 20:
                pass
            s.close()


class Hostile(ShimTest):
    def setUp(self):
        super().setUp()
        self.install()

    def raw(self):
        s = socket.socket(socket.AF_UNIX)
        s.settimeout(10)
        while True:
            try:
                s.connect(self.control())
                return s
            except BlockingIOError:  # its backlog is full
                time.sleep(0.01)

    def drain(self, s):
        got = b""
        try:
            while True:
                more = s.recv(65536)
                if not more:
                    return got
                got += more
        except ConnectionError:
            return got

    def test_broken_frames_end_the_connection_with_a_reason(self):
        head = struct.Struct(">IBI")
        for data in (head.pack(5, 99, 1) + b"xxxxx", head.pack(1 << 31, 1, 1),
                     head.pack(5, 2, 1) + b"xxxxx", head.pack(2, 1, 0) + b"{}",
                     head.pack(1, 5, 1) + b"x", b"GET / HTTP/1.1\r\n\r\n"):
            s = self.raw()
            s.sendall(data)
            self.assertIn(b"broken stream", self.drain(s), data[:20])
            s.close()
        self.connect()

    def test_bad_requests_are_answered(self):
        client = self.connect()
        for payload in (b"", b"nonsense", b"[1]", b"{}", b'{"op":5}', b'{"op":"none"}',
                        b'{"op":"start"}', b'{"op":"start","instance":{"service":"../x","index":0},'
                        b'"caller":{"by":"","reason":""}}', b'{"op":"status","op":"status"}',
                        b'{"op":"acceptor","act":"read","key":' + b'"k' * 1 + b'\xff"}',
                        b"[" * 100000, b'{"op":"push","service":"s","version":"1","digest":"","files":[]}',
                        b'{"op":"allocate","instance":{"service":"s","index":-1},"ports":[],'
                        b'"pool_low":1,"pool_high":2,"caller":{"by":"","reason":""}}'):
            number = client.next_id
            client.next_id += 1
            client.send(REQUEST, number, payload)
            with self.assertRaises(ShimError, msg=payload[:60]):
                client.finish(number)
        self.assertEqual(client.ask("hello", protocol=2, client="x")["protocol"], 2)

    def test_random_bytes(self):
        rng = random.Random(3)
        for i in range(300):
            s = self.raw()
            data = bytearray(rng.randbytes(rng.randrange(1, 400)))
            if i % 2:
                data[:9] = struct.pack(">IBI", len(data) - 9 if len(data) > 9 else 0,
                                       rng.randrange(1, 7), rng.randrange(3))
            try:
                s.sendall(bytes(data))
            except ConnectionError:
                pass
            s.close()
        client = self.connect()
        with open(f"/proc/{self.shim_pid()}/statm") as f:
            self.assertLess(int(f.read().split()[1]) * os.sysconf("SC_PAGESIZE"), 64 << 20)
        self.assertEqual(client.ask("hello", protocol=2, client="x")["protocol"], 2)

    def resident(self):
        with open(f"/proc/{self.shim_pid()}/statm") as f:
            return int(f.read().split()[1]) * os.sysconf("SC_PAGESIZE")

    def test_mutated_bytes_on_every_socket(self):
        rng = random.Random(4)
        requests = [json.dumps({"op": op, "instance": {"service": "svc", "index": 0},
                                "caller": CALLER, "service": "svc", "lines": 9, "follow": True,
                                "key": "k", "prefix": "", "services": [], "name": "x"}).encode()
                    for op in ("hello", "status", "logs", "events", "names", "stop", "forget",
                               "register-read", "acceptor", "names-push", "doctor", "cores")]
        samples = {
            "control.sock": [struct.pack(">IBI", len(r), REQUEST, 1) + r for r in requests],
            "naming.sock": [b'{"resolve":"svc"}\n', b'{"watch":"svc"}\n' * 3],
            "notify.sock": [b"READY=1\nSTATUS=fine\n", b"WATCHDOG=1"]}
        before = pid = None
        for i in range(1500):
            name = rng.choice(list(samples))
            data = bytearray(rng.choice(samples[name]))
            for _ in range(rng.randrange(1, 5)):
                at = rng.randrange(len(data) + 1)
                data[at:at + rng.randrange(3)] = rng.choice(
                    [rng.randbytes(rng.randrange(1, 9)), b"", b"[" * rng.randrange(200), b"\n",
                     b"99999999999999999999", bytes(data[:at])])
            kind = socket.SOCK_DGRAM if name == "notify.sock" else socket.SOCK_STREAM
            with socket.socket(socket.AF_UNIX, kind) as s:
                s.settimeout(5)
                try:
                    s.connect(os.path.join(self.root, "run", name))
                    s.sendall(bytes(data[:4000]) if name == "notify.sock" else bytes(data))
                except OSError:  # hung up on, or its backlog is full
                    pass
            if i == 300:
                wait_until(self.answers)
                before, pid = self.resident(), self.shim_pid()
        wait_until(self.answers)
        self.assertEqual(self.shim_pid(), pid)
        self.assertLess(self.resident(), before + (16 << 20))

    def test_data_that_nobody_asked_for_ends_a_push_and_nothing_else(self):
        pid = self.shim_pid()
        client = self.connect()
        content = os.urandom(30 << 20)  # copied from version 1 in several turns of the loop
        client.push("svc", "1", {"big": (content, False), "a": (b"a", False)})
        entries = [{"path": p, "sha256": sha256(c), "size": len(c), "executable": False}
                   for p, c in (("big", content), ("b", b"b"))]
        request = json.dumps({"op": "push", "service": "svc", "version": "2",
                              "digest": release_digest(entries), "files": entries}).encode()
        client.socket.sendall(struct.pack(">IBI", len(request), REQUEST, 9) + request +
                              struct.pack(">IBI", 3, DATA, 9) + b"abc" +
                              struct.pack(">IBI", 0, END, 9))
        with self.assertRaises(ShimError):
            client.finish(9)
        self.assertTrue(self.answers())
        self.assertEqual(self.shim_pid(), pid)

    def test_many_connections(self):
        crowd = [self.raw() for _ in range(300)]
        time.sleep(0.1)
        for s in crowd:
            s.close()
        wait_until(self.answers)

    @unittest.skipUnless(os.geteuid() == 0, "needs root to become somebody else")
    def test_strangers_are_turned_away(self):
        code = textwrap.dedent(f"""\
            import os, socket
            os.setgid(65534); os.setuid(65534)
            s = socket.socket(socket.AF_UNIX)
            s.connect({self.control()!r})
            print(s.recv(4096)[9:].decode())
            """)
        said = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True)
        self.assertIn("refused", said.stdout, said.stderr)
        n = socket.socket(socket.AF_UNIX)
        n.connect(os.path.join(self.root, "run", "naming.sock"))
        n.close()


if __name__ == "__main__":
    unittest.main()
