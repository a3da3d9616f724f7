"""The packages on arm64, and between arm64 and x86-64. `./dev vm` builds them in build/vm-packages and runs this."""

import json
import sys
import tempfile
import unittest
from pathlib import Path

import arm64_image
from arm64_machine import Machine

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "e2e/support"))
from harness import TOP, Cluster, wait_for  # noqa: E402
from reserved_port import reserved_port  # noqa: E402
from package_checks import glibc_versions_after_2_34, output_of  # noqa: E402

PACKAGES = Path(TOP, "build/vm-packages")
IMAGE = Path(TOP, "build/vm-arm64")

MANIFEST = """\
service: web
place: {hosts: [host1]}
run: [bin/server]
limits: {memory: 64M, cpu: 0.5}
"""
SERVER = """\
#!/bin/sh
trap 'echo {version} got TERM; exit' TERM
echo {version} runs on $(uname -m)
sleep 100000 & wait
"""
# The same cluster, as its host sees it.
GUEST_INVENTORY = """\
cluster: demo
root: /opt/clusterctl
releases: ../releases
ssh: {connect_timeout: 100s}
hosts: {host1: {address: 127.0.0.1}}
"""


def package(architecture):
    name, = (word for word in (PACKAGES / "SHA256SUMS").read_text().split() if word.endswith(f"_{architecture}.deb"))
    return PACKAGES / name


def unpacked_program(test, architecture):
    root = test.enterContext(tempfile.TemporaryDirectory(prefix="clusterctl-e2e-"))
    output_of("dpkg-deb", "--extract", package(architecture), root)
    return f"{root}/usr/bin/clusterctl"


class PackagedCluster(Cluster):
    """One test host. `program` is the command that runs clusterctl."""

    def __init__(self, *program):
        self.program = program
        super().__init__(1, user="root")

    def command(self, *args, inventory=None):
        return [*self.program, *super().command(*args, inventory=inventory)[1:]]


class VirtualCluster(PackagedCluster):
    def make_bed(self, hosts, options):
        arm64_image.build(IMAGE)
        return Machine(IMAGE, reserved_port())


class Arm64Program(unittest.TestCase):
    def setUp(self):
        self.program = unpacked_program(self, "arm64")
        self.emulated = ("qemu-aarch64", "-cpu", "cortex-a72", "-L", "/usr/aarch64-linux-gnu", self.program)

    def test_glibc_2_34_is_enough(self):
        self.assertEqual(glibc_versions_after_2_34(self.program), set())

    def test_exceptions_are_caught(self):
        output_of(*self.emulated, "--forks", "0", "status", code=64)

    def test_it_deploys_to_an_x86_64_host(self):
        with PackagedCluster(*self.emulated) as cluster:
            cluster.web(place="{hosts: [host1]}", start_timeout="60s")
            cluster.release("web", "1.0.0")
            cluster.run("deploy", "web", "1.0.0")
            self.assertEqual(cluster.versions("web"), ["1.0.0"])


class Arm64Host(unittest.TestCase):
    def setUp(self):
        self.c = self.enterContext(VirtualCluster(unpacked_program(self, "amd64")))
        self.vm = self.c.bed
        self.boot_id = ""
        self.await_next_boot()

    def test_deploy_upgrade_and_reboot(self):
        for step in (self.deploy_and_upgrade_from_x86_64, self.upgrade_with_the_arm64_package, self.crash_the_service,
                     self.kill_the_shim, self.reboot, self.cut_the_power):
            step()
            print("ok -", step.__name__, flush=True)

    def await_next_boot(self):
        def new_id():
            found = self.vm.ssh("cat /proc/sys/kernel/random/boot_id", check=False)
            return found != self.boot_id and found
        self.boot_id = wait_for(new_id, 600, f"the boot (see {self.vm.console})")

    def ready(self, version, restarts=0):
        """Waits for the instance, checks its cgroup, and returns its status."""
        def instance():
            listed = json.loads(self.c.run("-o", "json", "status", check=None).stdout or "{}").get("instances", [])
            return [(one["version"], one["state"], one["restarts"]) for one in listed] == [
                (version, "ready", restarts)] and listed[0]
        status = wait_for(instance, 180, f"web {version}")
        limit = self.vm.ssh(f"cat /sys/fs/cgroup$(cut -d: -f3 /proc/{status['pid']}/cgroup)/memory.max")
        self.assertEqual(limit, str(64 << 20))
        return status

    def await_log(self, line):
        wait_for(lambda: line in self.c.run("logs", "web").stdout, what=f"the line {line!r}")

    def deploy_and_upgrade_from_x86_64(self):
        self.c.manifest("web", MANIFEST)
        for version in "1.0", "2.0":
            self.c.release("web", version, {"bin/server": SERVER.format(version=version)})
            self.c.run("deploy", "web", version)
            self.ready(version)
            self.await_log(f"{version} runs on aarch64")

    def upgrade_with_the_arm64_package(self):
        with package("arm64").open("rb") as deb:
            # The image's packages are only unpacked, so dpkg does not know that libc6 is there.
            self.vm.ssh("cat >clusterctl.deb && dpkg --force-depends --install clusterctl.deb", stdin=deb)
        self.vm.ssh("mkdir -p inventory/services release/bin")
        for path, text in (("inventory/cluster.yaml", GUEST_INVENTORY), ("inventory/services/web.yaml", MANIFEST),
                           ("release/bin/server", SERVER.format(version="3.0"))):
            self.vm.ssh(f"cat >{path} <<'END'\n{text}END")
        self.vm.ssh("chmod +x release/bin/server")
        for command in "ping --accept-new", "bootstrap --force", "deploy web 3.0 --from release", "doctor":
            self.vm.ssh(f"clusterctl -i inventory {command}")
        self.await_log("3.0 runs on aarch64")

    def crash_the_service(self):
        """From now on, `status` shows the last exit."""
        self.vm.ssh(f"kill -KILL {self.ready('3.0')['pid']}")
        self.assertIn("last signal 9", self.ready("3.0", restarts=1)["note"])

    def kill_the_shim(self):
        """The next shim is not the service's parent, so it may not get an exit status at the shutdown."""
        service = self.ready("3.0", restarts=1)["pid"]
        main_pid = "systemctl show -P MainPID clusterctl-demo"
        anchor = self.vm.ssh(main_pid)
        self.assertNotEqual(anchor, "0")
        self.vm.ssh(f"pids='{anchor} '$(pgrep -P {anchor} -f supervise) && kill -STOP $pids && kill -KILL $pids")
        wait_for(lambda: self.vm.ssh(main_pid) not in ("0", anchor), what="the next shim")
        self.assertEqual(self.ready("3.0", restarts=1)["pid"], service)

    def reboot(self):
        self.vm.ssh("systemctl reboot", check=False)  # the connection may end first
        self.await_next_boot()
        self.assertRegex(self.ready("3.0", restarts=1)["note"], "^last (a stop|exit status).*: host shutdown$")
        self.await_log("3.0 got TERM")

    def cut_the_power(self):
        self.vm.down()
        self.vm.boot()
        self.await_next_boot()
        self.assertNotIn("shutdown", self.ready("3.0", restarts=1)["note"])


if __name__ == "__main__":
    unittest.main()
