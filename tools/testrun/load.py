"""CPU load for `--stress`."""

import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator

# It ends by itself if the runner is killed.
SPIN = "import os, sys\nwhile os.getppid() == int(sys.argv[1]): sum(range(100_000))"


@contextlib.contextmanager
def busy_processes(count: int) -> Iterator[None]:
    """Each has its own session, as a job has, because Linux may share the CPUs by session."""
    processes = [subprocess.Popen([sys.executable, "-S", "-c", SPIN, str(os.getpid())], start_new_session=True)
                 for _ in range(count)]
    try:
        yield
    finally:
        for process in processes:
            process.kill()
            process.wait()
