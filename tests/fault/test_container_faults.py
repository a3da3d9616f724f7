"""The shim's fault test with services in containers. Afterwards, nothing of any container may be left."""

import os
import signal
import subprocess
import unittest
from pathlib import Path

import images
from shim_faults import SERVICES, WRITER, FaultCase
from shim_harness import wait_until

# A run is named after its holder, the nearest ancestor on the host that leads a session and is called "container".
FIND_HOLDER = b"""
fields = ["", "", "", "self"]
while fields[1] != "(container)" or fields[0] != fields[5]:
    try:
        fields = open(f"/host/{fields[3]}/stat").read().split()
    except OSError:  # the runtime has just exited
        fields = ["", "", "", "self"]
run = f"{fields[0]}.{fields[21]}"
"""


def mount_points():
    """Without their options, which change when another test cuts the power of its disk."""
    return {line.split()[1] for line in Path("/proc/self/mounts").read_text().splitlines()}


@images.needs_containers
class ContainerFaults(FaultCase):
    SERVICES = {name: SERVICES[name] for name in ("fast-a", "crash-child", "ordered")}
    ORDERED, WORK = ("ordered",), "data/work"
    CRASH_SIGNAL = signal.SIGUSR1  # on SIGSEGV, a runc that is still starting writes its stack trace to the log

    def setUp(self):
        self.enterContext(images.container_host())
        subprocess.run(["mount", "--bind", "/proc", "/mnt"], check=True)
        self.mounts = mount_points()
        super().setUp()

    def deploy(self, client, files, argv, **spec):
        writer = WRITER.replace(b'run = f"{os.getpid()}.{ticks}"', FIND_HOLDER)
        release, container = images.on_host_programs({"writer": (writer, True)})
        container["mounts"].append({"host": "/mnt", "inside": "/host", "read_only": True})
        return super().deploy(client, release, ["writer"], container={**container, "init": True}, **spec)

    def finish(self, complete):
        super().finish(complete)

        def remains():
            # Only a process or a mount could keep a namespace.
            processes = set(map(int, Path("/sys/fs/cgroup/cgroup.procs").read_text().split()))
            return [*Path(self.root, "containers").iterdir(), *Path("/sys/fs/cgroup").glob("*/*/cgroup.procs"),
                    *processes - {os.getpid(), *self.shim_processes()}]

        try:
            wait_until(lambda: not remains(), what="the removal of the containers")
        except AssertionError as error:
            self.fail(f"{error}: {remains()}")
        self.assertEqual(mount_points() - self.mounts, set())

    def test_one_process_at_a_time_loses_nothing(self):
        self.kill_one_process_at_a_time()

    def test_both_at_once_doubles_nothing(self):
        self.kill_both_at_once()


if __name__ == "__main__":
    unittest.main()
