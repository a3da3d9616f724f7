"""A command whose output a test follows."""

import threading

from harness import interrupt, wait_for


class Followed:
    """A command that runs, and the lines that it has printed."""

    def __init__(self, cluster, *args):
        self.process = cluster.start(*args)
        self.lines, self.errors = [], []
        self.readers = [threading.Thread(target=self.read, args=pair) for pair in
                        ((self.process.stdout, self.lines), (self.process.stderr, self.errors))]
        for reader in self.readers:
            reader.start()

    @staticmethod
    def read(pipe, lines):
        for line in pipe:
            lines.append(line.rstrip("\n"))

    def more(self):
        """Waits for lines that are not there yet."""
        before = len(self.lines)
        wait_for(lambda: len(self.lines) > before + 3, 30, f"more lines after {self.lines[-3:]} {self.errors}")

    def end(self):
        """-> the exit status."""
        interrupt(self.process)
        for reader in self.readers:
            reader.join()
        self.process.stdout.close()
        self.process.stderr.close()
        return self.process.wait()
