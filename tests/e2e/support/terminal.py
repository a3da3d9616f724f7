"""A command on a pseudo-terminal."""

import fcntl
import os
import pty
import re
import select
import struct
import subprocess
import termios
import time


class Terminal:
    """clusterctl with a terminal of its own."""

    def __init__(self, cluster, *args, rows=20, columns=120):
        self.text = ""
        self.fd, self.tty = pty.openpty()
        fcntl.ioctl(self.tty, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))
        self.before = termios.tcgetattr(self.tty)
        self.process = subprocess.Popen(
            cluster.command(*args), env={**cluster.environment(), "TERM": "xterm"}, stdin=self.tty, stdout=self.tty,
            stderr=self.tty, start_new_session=True,
            preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))

    def until(self, pattern, seconds=60):
        end = time.monotonic() + seconds
        while not (match := re.search(pattern, self.text)):
            if not select.select([self.fd], [], [], max(0, end - time.monotonic()))[0]:
                raise AssertionError(f"{pattern!r} did not come; there is {self.text!r}")
            self.text += os.read(self.fd, 65536).decode(errors="replace")
        self.text = self.text[match.end():]
        return match

    def type(self, keys):
        os.write(self.fd, keys.encode())

    def close(self):
        """The exit status."""
        code = self.process.wait(timeout=60)
        os.close(self.fd)
        os.close(self.tty)
        return code
