"""Runs misdeeds.c as a service, beside the files of a neighbor."""

import re
import shutil
import subprocess
from pathlib import Path

from network_harness import NetworkCase

SOURCE = Path(__file__).with_suffix(".c")
ATTEMPTS = set(re.findall(r'report\("(.+?)"', SOURCE.read_text("utf-8")))
HARMLESS = {"write its own directory", "write /tmp", "open a TCP socket"}
DENIED_BY_BASIC = {"read the host's /tmp", "read the host's /var/tmp", "read the host's /dev/shm",
                   "read a command line"}
# A kernel may deny these to every user.
OF_THE_KERNEL = {"unshare a user namespace", "clone a user namespace", "io_uring", "keyring", "perf event",
                 "userfaultfd", "bpf", "rare socket family"}
SLEEP = ["/bin/sleep", "9999"]
TARGETS = """set -e; umask 0; install -d -m 1777 /srv/drop /srv/disk /home/plain/drop; mount -t tmpfs disk /srv/disk
chmod 755 /home/plain
for file in /tmp/neighbor /var/tmp/neighbor /dev/shm/neighbor /srv/drop/neighbor /home/plain/notes
do echo card-4711 >$file; done"""


class MisdeedsCase(NetworkCase):
    def set_up_targets(self, c):
        program = c.bed.live_root(1) / "opt/misdeeds"
        subprocess.run(["gcc", "-static", "-o", program, SOURCE], check=True)
        shutil.copy(program, program.with_name("as-root"))
        program.with_name("as-root").chmod(0o4755)
        c.bed.exec(1, TARGETS)
        self.service("neighbor", 1, SLEEP)
        c.run("deploy", "neighbor")

    def what_works(self, **keys):
        """For the service's program, which must agree with a command of `run`."""
        self.service("app", 1, ["/bin/sh", "-ec", "/opt/misdeeds $PWD >works; touch ready-$$; exec sleep 9999"],
                     health={"ready": {"exec": ["/bin/sh", "-c", "test -e ready-$CLUSTERCTL_PID"]}},
                     stateful=False, **keys)
        self.c.run("deploy", "app")
        of_program = self.c.run("run", "app", "--", "cat", "works").stdout
        self.assertEqual(self.c.run("run", "app", "--", "/opt/misdeeds", "{{data_dir}}").stdout, of_program)
        return set(of_program.splitlines())

    def check_levels(self):
        without = self.what_works(sandbox="off")
        self.assertEqual(without | OF_THE_KERNEL, ATTEMPTS)
        self.assertEqual(self.what_works(), without - DENIED_BY_BASIC)
        self.assertEqual(self.what_works(sandbox="strict"), HARMLESS)
        self.assertEqual(self.c.bed.exec(1, "cat /tmp/neighbor /proc/1/cmdline").stdout[:9], "card-4711")
