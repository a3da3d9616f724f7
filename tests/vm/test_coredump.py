"""A crash on a host with the real systemd-coredump. core_pattern belongs to the kernel, so the host runs in QEMU."""

import platform
import shlex
import shutil
import subprocess
import unittest
from pathlib import Path

import arm64_image
from arm64_machine import Machine
from harness import BUILD_DIR, Cluster, wait_for
from reserved_port import reserved_port

PACKAGES = (*(name.replace("arm64", "amd64") for name in arm64_image.PACKAGES), "systemd-coredump")
SOURCE = """#include <unistd.h>
static void fail(int *nowhere) { *nowhere = 1; }
int main(void) {
  while (access("/run/crash", F_OK) != 0) usleep(50000);
  fail(0);
}
"""


class X86Machine(Machine):
    def boot(self) -> None:
        with self.console.open("ab") as console:
            self.qemu = subprocess.Popen(
                ["qemu-system-x86_64", "-m", "1024", "-nographic", "-kernel", "vmlinuz", "-initrd", "initrd",
                 "-append", "console=ttyS0 quiet mitigations=off cryptomgr.notests",
                 "-drive", "if=virtio,file=disk,format=raw,cache=unsafe",
                 "-nic", f"user,model=virtio-net-pci,restrict=on,hostfwd=tcp:127.0.0.1:{self.port}-:22"],
                cwd=self.image, stdin=subprocess.DEVNULL, stdout=console, stderr=console)


class VirtualHost(Cluster):
    def make_bed(self, hosts: int, options: dict[str, object]) -> Machine:
        image = Path(BUILD_DIR, "vm-coredump")
        arm64_image.build(image, "amd64", PACKAGES, bus="virtio_pci")
        return X86Machine(image, reserved_port())


@unittest.skipUnless(platform.machine() == "x86_64" and shutil.which("qemu-system-x86_64"), "it needs QEMU on x86-64")
class SystemdCoredump(unittest.TestCase):
    def test_a_crash_leads_to_a_backtrace_with_line_numbers(self) -> None:
        c = self.enterContext(VirtualHost(1, user="root"))
        source, program = Path(c.directory, "app.c"), Path(c.directory, "app")
        source.write_text(SOURCE)
        subprocess.run(["cc", "-g", "-o", program, source], check=True)
        c.release("app", "1", {"bin/app": program.read_bytes()})
        c.manifest("app", "service: app\nplace: {hosts: [host1]}\nuser: daemon\nrun: [bin/app]\n"
                          "limits: {core: unlimited}\nrestart: {policy: never}\nupgrade: {observe: 0s}\n")
        wait_for(lambda: "systemd-coredump" in c.bed.ssh("cat /proc/sys/kernel/core_pattern", check=False), 400)
        c.run("deploy", "app", "1", timeout=400)
        self.assertNotIn("core", [one["check"] for one in c.json("doctor")["findings"]])

        c.bed.ssh("touch /run/crash")
        core, = wait_for(lambda: c.json("cores", "app")["cores"], 200)
        fetched = c.json("cores", "app", "--fetch", Path(c.directory, "fetched"))
        stack = subprocess.run([*shlex.split(fetched["gdb"]), "-nx", "-batch", "-ex", "bt"], capture_output=True,
                               text=True, check=True).stdout
        self.assertRegex(stack, r"(?s)#0 .* fail .*app\.c:2.*#1 .* main .*app\.c:5")

        # The collector keeps its file. With these arguments, the shim reads the formats that it does not know.
        stored = c.bed.ssh("ls /var/lib/systemd/coredump/core.app.*.zst")
        dump = f"coredumpctl dump {core['pid']} COREDUMP_FILENAME={stored} | wc -c"
        wait_for(lambda: c.bed.ssh(dump) == str(core["size"]), 200)


if __name__ == "__main__":
    unittest.main()
