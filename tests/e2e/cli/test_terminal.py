"""Views that live on a terminal, and what they are elsewhere."""

import json
import os
import re
import signal
import subprocess
import termios
import time
import unittest

from harness import SharedCluster, namespaces_permitted, wait_for
from terminal import Terminal

ENTER, LEAVE = "\x1b[?1049h", "\x1b[?25h\x1b[?1049l"


@unittest.skipUnless(namespaces_permitted(), "test hosts with power loss need root and namespaces")
class TerminalTest(SharedCluster):
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.c.web("web")
        cls.c.release("web", "1.0.0")
        cls.c.run("deploy", "web", "1.0.0")

    def ended(self, terminal):
        """It left the screen, and the terminal is as it was."""
        terminal.until(re.escape(LEAVE))
        for _ in range(600):
            if terminal.process.poll() is not None:
                break
            time.sleep(0.1)
        self.assertEqual(termios.tcgetattr(terminal.tty), terminal.before)
        return terminal.close()

    def test_status_lives_until_q(self):
        terminal = Terminal(self.c, "status", "web", "--watch", "--interval", "200ms", columns=200)
        terminal.until(re.escape(ENTER))
        terminal.until(r"web/0 .*ready")
        self.assertNotEqual(termios.tcgetattr(terminal.tty)[3] & termios.ICANON, termios.ICANON)
        self.c.run("stop", "web/1", "-y")
        terminal.until(r"web/1 .*stopped by ")
        self.c.run("start", "web/1")
        terminal.until(r"2 of 2 instances ready")
        terminal.type("q")
        self.assertEqual(self.ended(terminal), 0)

    def test_ctrl_c_leaves_the_terminal_as_it_was(self):
        terminal = Terminal(self.c, "top", "--interval", "200ms", columns=60)
        terminal.until(re.escape(ENTER))
        terminal.until(r"web/[01] +host[12] +ready")
        terminal.until(r"host2 ")
        terminal.type("\x03")
        self.assertEqual(self.ended(terminal), 0)

    def test_a_host_that_is_lost_and_comes_back(self):
        terminal = Terminal(self.c, "status", "--watch", "--interval", "200ms", columns=200)
        terminal.until(r"2 of 2 instances ready")
        self.c.kill_shim(2)
        terminal.until(r"host2: ")
        self.c.run("bootstrap", "host2")
        terminal.until(r"web/1 .*ready")
        terminal.until(r"2 of 2 hosts reached")
        terminal.type("q")
        self.assertEqual(self.ended(terminal), 0)

    def test_q_does_not_wait_for_a_registry_that_is_lost(self):
        terminal = Terminal(self.c, "status", "--watch", "--interval", "200ms", columns=200)
        terminal.until(r"2 of 2 instances ready")
        self.c.bed.kill(1)
        try:
            terminal.until(r"what should run is not known")
            terminal.type("q")
            self.assertEqual(self.ended(terminal), 0)
        finally:
            self.c.bed.boot(1)
            wait_for(lambda: "2 of 2 instances ready" in self.c.run("status", check=None).stdout, 60, "all is back")

    def test_elsewhere_views_follow_each_other(self):
        done = self.c.run("status", "--watch", "--interval", "100ms", "-n", "3")
        self.assertEqual(len(re.findall(r"(?m)^\d{4}-\d\d-\d\dT.*Z$", done.stdout)), 3)
        self.assertNotIn("\x1b", done.stdout)
        views = [json.loads(line) for line in
                 self.c.run("status", "--watch", "--interval", "100ms", "-n", "2", "-o", "jsonl").stdout.splitlines()]
        self.assertEqual([len(view["instances"]) for view in views], [2, 2])
        self.c.run("status", "-n", "2", check=64)

    def test_a_limited_number_of_views_waits_for_a_slow_host(self):
        shim = [str(pid) for pid in self.c.shim_pids(2)]
        self.c.bed.exec(2, "kill", "-STOP", *shim)
        try:
            process = self.c.start("top", "--interval", "100ms", "-n", "1", "-o", "json")
            with self.assertRaises(subprocess.TimeoutExpired):
                process.wait(2)
        finally:
            self.c.bed.exec(2, "kill", "-CONT", *shim)
        view = json.loads(process.communicate(timeout=60)[0])
        self.assertEqual(([host["reachable"] for host in view["hosts"]], process.returncode), ([True, True], 0))

    def test_top_tells_what_is_used(self):
        done = self.c.run("top", "--interval", "500ms", "-n", "1", "-o", "json")
        view = json.loads(done.stdout)
        for instance in view["instances"]:
            self.assertGreaterEqual(instance["processors"], 0)
            self.assertGreater(instance["rss"], 0)
        self.assertEqual([host["reachable"] for host in view["hosts"]], [True, True])
        self.assertGreaterEqual(view["hosts"][0]["sent_per_second"], 0)
        self.assertIn("web/0", self.c.run("top", "web", "--interval", "100ms", "-n", "1").stdout)
        process = self.c.start("top", "--interval", "100ms")
        self.assertRegex(process.stdout.readline(), r"^\d{4}-")
        process.send_signal(signal.SIGINT)
        process.communicate(timeout=60)
        self.assertEqual(process.returncode, 0)


@unittest.skipUnless(namespaces_permitted(), "test hosts with power loss need root and namespaces")
class OutputTest(SharedCluster):
    """Nobody reads it, or it cannot be written."""

    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.c.web("web")
        cls.c.release("web", "1.0.0")
        cls.c.run("deploy", "web", "1.0.0")

    def shell(self, redirection, *args):
        """clusterctl as a shell runs it with "$@" REDIRECTION -> exit status, what else it wrote."""
        done = subprocess.run(["bash", "-c", f'set -o pipefail; "$@" {redirection}', "bash", *self.c.command(*args)],
                              env=self.c.environment(), capture_output=True, text=True, timeout=180,
                              stdin=subprocess.DEVNULL)
        return done.returncode, done.stdout + done.stderr

    def test_progress_that_cannot_be_written_does_not_disturb_an_operation(self):
        self.deployed("mute", order="stop-first", place="{hosts: [host1]}")
        for number, redirection in enumerate(("2>/dev/full", "2>&-", "2>&1 | true", "<&- >/dev/null 2>&-"), 1):
            with self.subTest(redirection):
                self.c.release("mute", f"1.{number}.0")
                code, text = self.shell(redirection, "deploy", "mute", f"1.{number}.0")
                self.assertEqual(code, 0, text)
                self.assertEqual(self.c.versions("mute"), [f"1.{number}.0"])

    def test_a_terminal_that_is_closed_puts_back(self):
        self.deployed("gone", order="stop-first", place="{hosts: [host1, host2]}")
        self.c.release("gone", "2.0.0", mode="never-ready")
        terminal = Terminal(self.c, "deploy", "gone", "2.0.0")
        terminal.until(r"stopped")
        os.close(terminal.tty)
        os.close(terminal.fd)
        # The shell hangs up on its jobs, and the kernel does when that has ended: no second wish.
        code = wait_for(lambda: terminal.process.poll() or terminal.process.send_signal(signal.SIGHUP), 60, "the end")
        self.assertEqual(code, 130)
        self.assertEqual(self.c.versions("gone"), ["1.0.0", "1.0.0"])

    def test_a_result_that_cannot_be_written_is_an_error(self):
        for redirection, why in (">/dev/full", "No space left on device"), (">&-", "Bad file descriptor"):
            for args in ("status",), ("-o", "json", "plan"), ("--help",), ("restart", "web"):
                with self.subTest(f"{args} {redirection}"):
                    code, text = self.shell(redirection, *args)
                    self.assertEqual(code, 1, text)
                    self.assertIn(f"the result could not be written to standard output: {why}", text)
        self.assertEqual(self.shell(">/dev/full", "status", "nope")[0], 65)  # its own error stays
        self.assertEqual(self.shell("| true", "status"), (0, ""))

    def test_what_is_followed_ends_with_its_reader(self):
        for args in ("status", "--watch", "--interval", "100ms"), ("events", "-f"), ("logs", "-f", "web"), ("watch", "web"):
            with self.subTest(args):
                process = self.c.start(*args)
                self.assertTrue(process.stdout.readline())
                process.stdout.close()
                self.c.run("restart", "web")  # there is something to tell
                self.assertEqual(process.wait(timeout=60), 0)
                process.stderr.close()


if __name__ == "__main__":
    unittest.main()
