"""How `./dev` and CMake find what the build needs, on systems that differ from this one."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]


class DependenciesTest(unittest.TestCase):
    def setUp(self):
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def dev_build(self, **scripts):
        """Runs a copy of ./dev with these shell scripts as nearly all its programs."""
        for folder in "bin", "tools", "tests/testbed":
            (self.work / folder).mkdir(parents=True, exist_ok=True)
        for name in "dev", "tools/packages.sh", "tests/testbed/packages.txt":
            shutil.copy(TOP / name, self.work / name)
        real = {name: f'exec {shutil.which(name)} "$@"' for name in ("cat", "dirname", "grep", "mkdir", "nproc", "tr")}
        tools = {"id": "echo 1000", "g++": "", "ninja": "", "cmake": 'echo "cmake $*"'}
        for name, script in {**real, **tools, **scripts}.items():
            path = self.work / "bin" / name.replace("_", "-")
            path.write_text(f"#!/bin/sh\n{script}\n")
            path.chmod(0o755)
        return subprocess.run([self.work / "dev", "build"], env={"PATH": str(self.work / "bin")}, text=True,
                              capture_output=True)

    def test_the_first_package_that_apt_offers_is_chosen(self):
        for candidate, package in ("1.81.0-5", "libboost1.81-dev"), ("(none)", "libboost-dev"):
            done = self.dev_build(apt_get="exit 1", apt_cache=f'echo "$2:"; echo "  Candidate: {candidate}"',
                                  dpkg_query="case $4 in libboost*) ;; *) echo install ok installed ;; esac")
            self.assertEqual((done.returncode, done.stderr.split()[-2:]), (1, ["--no-install-recommends", package]))

    def test_an_older_boost_does_not_stand_in_for_the_offered_one(self):
        done = self.dev_build(apt_get="exit 1", apt_cache='echo "$2:"; echo "  Candidate: 1"',
                              dpkg_query='[ "$4" = libboost1.81-dev ] || echo install ok installed')
        self.assertIn("libboost1.81-dev", done.stderr)

    def test_it_waits_for_each_lock_of_apt_and_repeats_no_other_failure(self):
        script = """. "$0"
            sleep() { :; }
            choose() { echo " $1"; }
            fail_once() { echo "$1" >>calls; [ "$(grep -c "$1" calls)" = 2 ] || { echo "E: $ERROR"; return 100; }; }
            apt-get() { fail_once "$1"; }
            install_without_services() { fail_once install; }
            install_packages jq"""
        for error, status, times in ("Could not get lock /var/lib/apt/lists/lock", 0, 2), ("Broken packages", 1, 1):
            (self.work / "calls").write_text("")
            done = subprocess.run(["bash", "-euc", script, TOP / "tools/packages.sh"], cwd=self.work,
                                  env={"PATH": "/usr/bin:/bin", "ERROR": error}, capture_output=True)
            self.assertEqual((done.returncode, (self.work / "calls").read_text()),
                             (status, "update\n" * times + "install\n" * times))

    def test_without_apt_it_lists_the_libraries_and_builds(self):
        done = self.dev_build()
        self.assertIn("libssh-dev", done.stderr)
        self.assertIn("cmake --build build/release", done.stdout)

    def test_cmake_names_all_missing_libraries_at_once(self):
        hidden = [f"-DCMAKE_FIND_ROOT_PATH_MODE_{kind}=ONLY" for kind in ("INCLUDE", "LIBRARY", "PACKAGE")]
        done = subprocess.run(["cmake", "-S", TOP, "-B", self.work, "-G", "Ninja", *hidden,
                               f"-DCMAKE_FIND_ROOT_PATH={self.work}"], capture_output=True, text=True)
        self.assertEqual(done.stderr.count("CMake Error"), 1, done.stderr)
        for name in "Boost 1.81", "libfmt-dev", "libssh.a", "libzstd.a", "doctest-dev":
            self.assertIn(name, done.stderr)

    def test_a_build_without_precompiled_headers_is_configured_without_warnings(self):
        done = subprocess.run(["cmake", "--preset", "clang", "-B", self.work], cwd=TOP, capture_output=True, text=True)
        self.assertEqual((done.returncode, done.stderr[:500]), (0, ""))

    def test_an_old_compiler_is_refused_with_the_needed_version(self):
        for name, old, needed in ("GNU", "12.2.0", 16), ("Clang", "14.0.6", 22):
            done = subprocess.run(["cmake", f"-DCMAKE_CXX_COMPILER_ID={name}", f"-DCMAKE_CXX_COMPILER_VERSION={old}",
                                   "-P", TOP / "cmake/compiler.cmake"], capture_output=True, text=True)
            self.assertEqual(done.returncode, 1)
            self.assertIn(f"needs {name} {needed} or newer", done.stderr)

    def test_an_old_node_is_passed_over(self):
        (self.work / "node").write_text("#!/bin/sh\necho 18.19.0\n")
        (self.work / "node").chmod(0o755)
        done = subprocess.run(["cmake", "-S", TOP, "-B", self.work / "build", "-G", "Ninja", "-DBUILD_TESTING=OFF",
                               f"-DCMAKE_PROGRAM_PATH={self.work}"], capture_output=True, text=True)
        self.assertIn(f"NODE:FILEPATH={shutil.which('node')}\n", (self.work / "build/CMakeCache.txt").read_text(),
                      done.stderr)

    def test_a_newer_compiler_fails_on_warnings_only_in_ci(self):
        script = self.work / "flags.cmake"
        script.write_text('macro(add_compile_options)\nmessage("${ARGV}")\nendmacro()\n'
                          f'macro(add_link_options)\nendmacro()\ninclude("{TOP}/cmake/warnings.cmake")\n')
        for version, forced, fails in ("16.2.0", "", True), ("17.1.0", "", False), ("17.1.0", "1", True):
            done = subprocess.run([shutil.which("cmake"), "-DCMAKE_CXX_COMPILER_ID=GNU",
                                   f"-DCMAKE_CXX_COMPILER_VERSION={version}", "-P", script],
                                  env={"CLUSTERCTL_WERROR": forced}, capture_output=True, text=True, check=True)
            self.assertEqual("-Werror" in done.stderr, fails, (version, forced))


if __name__ == "__main__":
    unittest.main()
