"""A host's own libraries: the versions that they define, and their updates."""

import platform
import re
import subprocess
import unittest
from pathlib import Path

from harness import SharedCluster, wait_for

LIBRARY = "int answer(void) { return 42; }"
PROGRAM = "#include <unistd.h>\nint answer(void);\nint main(void) { answer(); pause(); }"


class HostLibraries(SharedCluster):
    HOSTS = 1

    def compile(self, source: str, name: str, *options: object) -> Path:
        output = Path(self.c.directory, name)
        subprocess.run(["cc", "-o", output, "-xc", "-", "-xnone", *options], input=source.encode(), check=True)
        return output

    def library(self, name: str, version: str) -> Path:
        script = Path(self.c.directory, "versions")
        script.write_text(f"{version} {{ global: answer; }};")
        return self.compile(LIBRARY, name, "-shared", "-fPIC", f"-Wl,-soname={name},--version-script={script}")

    def install(self, library: Path) -> None:
        """As a package manager does."""
        directory = self.c.bed.live_root(1) / "opt/lib"
        directory.mkdir(exist_ok=True)
        (directory / "new").write_bytes(library.read_bytes())
        (directory / "new").rename(directory / library.name)
        self.c.bed.exec(1, "rm -f /etc/ld.so.cache && ldconfig -X /opt/lib")

    def add(self, service: str, library: Path) -> None:
        self.c.manifest(service, f"service: {service}\nplace: {{hosts: [host1]}}\nrun: [bin/app]\n"
                                 "upgrade: {observe: 0s}\n")
        self.c.release(service, "1", {"bin/app": self.compile(PROGRAM, "app", library).read_bytes()})

    def test_a_version_counts_if_its_own_library_defines_it(self) -> None:
        self.add("ported", self.library("libported.so.1", "GLIBC_2.99"))
        self.install(self.library("libported.so.1", "GLIBC_2.98"))
        self.assertRegex(self.c.run("deploy", "ported", "1", check=None).stderr,
                         rf"needs glibc 2\.99, the host has {re.escape(platform.libc_ver()[1])}: "
                         r"its libported\.so\.1 lacks GLIBC_2\.99")
        self.install(self.library("libported.so.1", "GLIBC_2.99"))
        self.c.run("deploy", "ported", "1")

    def test_runpath_and_the_variable_lead_to_a_vendors_directory(self) -> None:
        library = self.library("libvendor.so.1", "ONE")
        directory = self.c.bed.live_root(1) / "opt/vendor"
        directory.mkdir()
        (directory / library.name).write_bytes(library.read_bytes())
        for service, run_path, variable, status in (("astray", "/opt", "/opt/other", 77),
                                                    ("runpath", "/opt/vendor", "", 0),
                                                    ("variable", "/opt", "/opt/other:/opt/vendor", 0)):
            self.c.manifest(service, f"service: {service}\nplace: {{hosts: [host1]}}\nrun: [bin/app]\n"
                                     f"env: {{LD_LIBRARY_PATH: '{variable}'}}\nupgrade: {{observe: 0s}}\n")
            program = self.compile(PROGRAM, "app", library, f"-Wl,-rpath,{run_path}")
            self.c.release(service, "1", {"bin/app": program.read_bytes()})
            done = self.c.run("deploy", service, "1", check=status)
            self.assertEqual("neither the release nor the host has" in done.stderr, status != 0)

    def test_doctor_names_a_replaced_library_until_the_restart(self) -> None:
        def findings() -> list[tuple[str, str]]:
            return [(one["problem"], one["do"]) for one in self.c.json("doctor")["findings"]
                    if one["check"] == "libraries"]

        library = self.library("libpatched.so.1", "ONE")
        self.install(library)
        self.add("patched", library)
        self.c.run("deploy", "patched", "1")
        maps = self.c.bed.live_root(1) / f"proc/{self.pids('patched')['patched/0']}/maps"
        wait_for(lambda: "libpatched" in maps.read_text())
        self.assertEqual(findings(), [])
        self.install(library)
        self.assertEqual(findings(), [("patched/0 still uses libpatched.so.1, which an update has replaced",
                                       "clusterctl restart patched/0")])
        self.c.run("restart", "patched/0")
        self.assertEqual(findings(), [])


if __name__ == "__main__":
    unittest.main()
