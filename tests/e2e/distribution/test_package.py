"""The packages: their content, their glibc requirement, and a deploy with the unpacked .deb."""

import gzip
import fcntl
import json
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
import zipfile
from pathlib import Path

from harness import BUILD_DIR, TOP, Cluster, namespaces_permitted
from package_checks import glibc_versions_after_2_34, output_of

sys.path[:0] = f"{TOP}/packaging", f"{TOP}/tests"
import cross  # noqa: E402
from build import compile_target, install_naming_libraries, link_with_both_shims  # noqa: E402
from check_binaries import Elf, check_hardening  # noqa: E402

NAMING_FILES = {"include/clusterctl/naming.h", "include/clusterctl/naming_c.h", "include/clusterctl/ready.h",
                "include/clusterctl/balancer.h", "include/clusterctl/balancer_c.h",
                "lib/libclusterctl-naming.a", "lib/pkgconfig/clusterctl-naming.pc",
                "lib/cmake/clusterctl-naming/clusterctl-naming-config.cmake", "share/java/clusterctl-naming.jar"}
WATCHER = f"{TOP}/tests/e2e/naming/watchers/watcher.cc"


def files_below(directory):
    return {str(path.relative_to(directory)) for path in directory.rglob("*") if path.is_file()}


class PackageTest(unittest.TestCase):
    """Builds the packages, and unpacks the .deb outside the checkout."""

    @classmethod
    def setUpClass(cls):
        temporary = tempfile.TemporaryDirectory(prefix="clusterctl-e2e-")
        cls.addClassCleanup(temporary.cleanup)
        cls.work = Path(temporary.name)
        cls.dist = cls.work / "dist"
        output_of(sys.executable, "-B", f"{TOP}/packaging/build.py", "--build", BUILD_DIR, "--out", cls.dist, "--fast")
        cls.deb, = cls.dist.glob("*.deb")
        output_of("dpkg-deb", "--extract", cls.deb, cls.work / "root")
        cls.usr = cls.work / "root/usr"
        cls.program = cls.usr / "bin/clusterctl"

    def test_names_checksums_and_control_fields(self):
        about = json.loads(output_of(self.program, "version", "-o", "json"))
        stem = f"clusterctl_{about['version']}_{output_of('dpkg', '--print-architecture').strip()}"
        self.assertEqual(files_below(self.dist), {f"{stem}.deb", f"{stem}.tar.gz", "SHA256SUMS"})
        self.assertEqual(output_of("sha256sum", "--check", "SHA256SUMS", cwd=self.dist).count(": OK"), 2)
        libraries = output_of("dpkg-deb", "--field", self.deb, "Static-Built-Using")
        for library in "libssh", "openssl":
            self.assertIn(f"{library} (= {about[library]}", libraries)
        self.assertIn(f"(= {output_of('g++', '-dumpfullversion').strip()})", libraries)
        for line in output_of("dpkg-deb", "--contents", self.deb).splitlines():
            self.assertRegex(line, r"^[-d]rw.r-.r-. root/root ")

    def test_manual_and_completions_are_included(self):
        for page in Path(TOP, "man").glob("*.[15]"):
            packed = self.usr / f"share/man/man{page.suffix[1]}/{page.name}.gz"
            self.assertEqual(gzip.decompress(packed.read_bytes()), page.read_bytes())
        self.assertLessEqual({"README.md", "docs/reference/commands.md", "docs/reference/third-party.md",
                              "licenses/libssh-dev"},
                             files_below(self.usr / "share/doc/clusterctl"))
        for shell, path in (("bash", "bash-completion/completions/clusterctl"),
                            ("zsh", "zsh/vendor-completions/_clusterctl"),
                            ("fish", "fish/vendor_completions.d/clusterctl.fish")):
            self.assertEqual((self.usr / "share" / path).read_text(), output_of(self.program, "completion", shell))

    def test_the_naming_libraries_are_included_and_name_no_path_of_the_build(self):
        self.assertLessEqual(NAMING_FILES, files_below(self.usr))
        for path in [*self.usr.glob("lib/pkgconfig/*"), *self.usr.glob("lib/cmake/*/*")]:
            for place in TOP, BUILD_DIR, "clusterctl-package-", "/usr/local":
                self.assertNotIn(place, path.read_text(), path)

    def test_the_jar_is_for_jdk_17_and_has_only_the_promised_classes(self):
        jar = self.usr / "share/java/clusterctl-naming.jar"
        with zipfile.ZipFile(jar) as archive:
            classes = {name.removesuffix(".class"): archive.read(name) for name in archive.namelist()
                       if name.endswith(".class")}
        self.assertEqual({code[6:8] for code in classes.values()}, {bytes([0, 61])})
        self.assertEqual(set(re.findall(r"(?m)^public .*?class (\S+)", output_of("javap", "-cp", jar, *classes))),
                         {f"clusterctl.naming.{name}"
                          for name in ("NamingThread", "Service", "Endpoint", "Endpoint$State", "Balancer",
                                       "Balancer$Call")})

    def test_no_package_is_written_without_a_jdk(self):
        done = subprocess.run([sys.executable, "-B", f"{TOP}/packaging/build.py", "--build", BUILD_DIR, "--out",
                               self.work / "none"], env={"PATH": str(self.work)}, capture_output=True, text=True)
        self.assertEqual((done.returncode, (self.work / "none").exists()), (1, False))
        self.assertIn("default-jdk-headless", done.stderr)

    def test_the_copyright_file_and_the_changelog(self):
        doc = self.usr / "share/doc/clusterctl"
        text = (doc / "copyright").read_text()
        for expected in ("has not chosen a licence", "libssh (licenses/libssh-dev)\n    LGPL-2.1", "preact\n    MIT",
                         *(f"(licenses/{name})" for name in files_below(doc / "licenses"))):
            self.assertIn(expected, text)
        version = output_of("dpkg-deb", "--field", self.deb, "Version").strip()
        self.assertIn(f"clusterctl ({version}) ", gzip.decompress((doc / "changelog.gz").read_bytes()).decode())

    @unittest.skipUnless(shutil.which("lintian"), "needs lintian")
    def test_lintian_reports_no_error(self):
        output_of("lintian", "--allow-root", "--fail-on", "error", self.deb)

    def test_the_tarball_has_the_same_files(self):
        prefix = self.work / "prefix"
        prefix.mkdir()
        output_of("tar", "-xzf", *self.dist.glob("*.tar.gz"), "--strip-components=1", "-C", prefix)
        self.assertEqual({name.replace("site-functions", "vendor-completions") for name in files_below(prefix)},
                         files_below(self.usr) - {"share/lintian/overrides/clusterctl"})
        self.assertEqual((prefix / "bin/clusterctl").read_bytes(), self.program.read_bytes())

    def test_the_package_depends_on_the_glibc_that_it_needs(self):
        newest = max(glibc_versions_after_2_34(self.program), default="2.34")
        self.assertEqual(output_of("dpkg-deb", "--field", self.deb, "Depends"), f"libc6 (>= {newest})\n")

    @unittest.skipIf(platform.libc_ver()[1] > "2.36", "the static libraries of newer systems need a newer glibc")
    def test_glibc_2_34_is_enough(self):
        self.assertEqual(glibc_versions_after_2_34(self.program), set())

    def test_exceptions_are_still_caught(self):
        # CLI11 and yaml-cpp report these errors by throwing; a broken unwinder would abort.
        output_of(self.program, "--forks", "0", "status", code=64)
        (self.work / "cluster.yaml").write_text("hosts: [}\n")
        output_of(self.program, "validate", "-i", self.work, code=65)

    @unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
    def test_the_unpacked_program_deploys(self):
        with Cluster(1) as cluster:
            cluster.web(place="{hosts: [host1]}")
            cluster.release("web", "1.0.0")
            output_of(self.program, "-i", cluster.inventory, "deploy", "web", "1.0.0", env=cluster.environment(),
                      cwd=self.work, timeout=180)
            self.assertEqual(cluster.versions("web"), ["1.0.0"])


@unittest.skipUnless(shutil.which("aarch64-linux-gnu-g++") and shutil.which("qemu-aarch64"),
                     "needs qemu-user, and the cross compiler from conda-forge: tools/install_toolchain aarch64")
class Aarch64Test(unittest.TestCase):
    """The arm64 packages take a whole cross build, so tests/vm/arm64.py tests them."""

    def setUp(self):
        # The runner may start these tests together, and they share one build directory.
        cross.WORK.parent.mkdir(exist_ok=True)
        fcntl.flock(self.enterContext(open(f"{cross.WORK}.lock", "w")), fcntl.LOCK_EX)

    def test_the_package_embeds_a_shim_that_runs_on_aarch64(self):
        cross_build = cross.configure()
        program, shim = link_with_both_shims(Path(BUILD_DIR), cross_build), cross_build / "clusterctl-shim"
        self.assertTrue(shim.read_bytes() in program.read_bytes(), "the package lacks the aarch64 shim")
        self.assertEqual(list(check_hardening(Elf(shim))), [])
        version = output_of(program, "--version").split()[1]
        self.assertEqual(output_of("qemu-aarch64", shim, "version").split()[:2], ["clusterctl-shim", version])

    def test_the_naming_library_links_and_runs_on_aarch64(self):
        cross_build = cross.configure()
        compile_target(cross_build, "clusterctl_naming")
        prefix = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="clusterctl-e2e-")))
        install_naming_libraries(cross_build, prefix)
        self.assertLessEqual(NAMING_FILES, files_below(prefix))
        flags = output_of("pkg-config", "--cflags", "--libs", prefix / "lib/pkgconfig/clusterctl-naming.pc").split()
        output_of("aarch64-linux-gnu-g++", "-static", WATCHER, *flags, "-o", prefix / "watcher")
        self.assertEqual(output_of("sh", "-c", "echo find web | qemu-aarch64 ./watcher", cwd=prefix), "none\n")


@unittest.skipUnless(Path(TOP, ".git").exists(), "needs a git checkout")
class SourceInstallTest(unittest.TestCase):
    def test_install_from_a_local_git_url(self):
        with tempfile.TemporaryDirectory(prefix="clusterctl-e2e-") as work:
            output_of("git", "clone", Path(TOP).as_uri(), f"{work}/clone")
            output_of("./dev", "install", f"{work}/prefix", cwd=f"{work}/clone")
            about = json.loads(output_of(f"{work}/prefix/bin/clusterctl", "version", "-o", "json"))
            self.assertEqual(about["commit"], output_of("git", "-C", TOP, "rev-parse", "HEAD").strip())
            self.assertLessEqual({"share/man/man1/clusterctl.1", *NAMING_FILES}, files_below(Path(work, "prefix")))


if __name__ == "__main__":
    unittest.main()
