"""tools/run_tests.py, on small test scripts and a small CMake project in a temporary directory."""

import os
import signal
import subprocess
import sys
import tempfile
import textwrap
import unittest
from pathlib import Path
from unittest import mock

TOOLS = Path(__file__).resolve().parents[2] / "tools"
sys.path.insert(0, str(TOOLS))

from testrun import catalog, model, schedule  # noqa: E402


class RunnerTest(unittest.TestCase):
    def setUp(self):
        self.dir = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.enterContext(mock.patch.dict(os.environ, CI=""))
        (self.dir / "e2e").mkdir()
        (self.dir / "main").mkdir()

    def script(self, text, name="test_a"):
        (self.dir / "e2e" / f"{name}.py").write_text("import os, subprocess, unittest\n" + textwrap.dedent(text))

    def command(self, *arguments):
        return [sys.executable, TOOLS / "run_tests.py", "--tests-dir", self.dir, "--build", self.dir / "main",
                *arguments]

    def run_tests(self, *arguments, status, last_line=None):
        done = subprocess.run(self.command(*arguments), capture_output=True, text=True, timeout=120)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        if last_line:
            self.assertEqual(done.stdout.splitlines()[-1], last_line, done.stdout)
        return done.stdout + done.stderr

    def test_every_kind_of_failure_is_counted_and_shown(self):
        self.script("""
            class Mixed(unittest.TestCase):
                def test_passes(self): pass
                def test_fails(self): self.fail("wrong answer")
                def test_skips(self): self.skipTest("not today")
                def test_subtest(self):
                    with self.subTest(n=1): self.fail("wrong part")
            class BadSetUp(unittest.TestCase):
                @classmethod
                def setUpClass(cls): raise OSError("no hosts")
                def test_one(self): pass
            class BadTearDown(unittest.TestCase):
                @classmethod
                def tearDownClass(cls): raise OSError("hosts remain")
                def test_one(self): pass
            class Crash(unittest.TestCase):
                def test_exits(self): os._exit(0)
                def test_never_runs(self): pass
            class SkippedInSetUp(unittest.TestCase):
                @classmethod
                def setUpClass(cls): raise unittest.SkipTest("needs root")
                def test_one(self): pass
            """)
        self.script("import no_such_module", name="test_b")
        output = self.run_tests(status=1, last_line="2 passed, 7 failed")
        for text in ("wrong answer", "wrong part", "no hosts", "hosts remain", "ended early", "no_such_module",
                     "1  not today", "1  needs root", "== phases", "== slowest tests"):
            self.assertIn(text, output)

    def test_an_unexpected_skip_fails_only_in_ci(self):
        self.script("""
            class A(unittest.TestCase):
                def test_long(self): self.skipTest("runs with --full")
                @unittest.skip("needs fish")
                def test_shell(self): pass
            class B(unittest.TestCase):
                @classmethod
                def setUpClass(cls): raise unittest.SkipTest("needs root")
                def test_one(self): pass
            """)
        (self.dir / "expected_skips.txt").write_text("# long tests\n\n*--full\n")
        with mock.patch.dict(os.environ, CI="false"):
            self.run_tests(status=0, last_line="0 passed, 0 failed")
        with mock.patch.dict(os.environ, CI="true"):
            output = self.run_tests(status=1, last_line="0 passed, 2 failed")
        for text in ("skip in CI: needs fish", "skip in CI: needs root", "1  runs with --full"):
            self.assertIn(text, output)

    def test_stress_repeats_a_test_until_it_fails(self):
        self.script(f"""
            class A(unittest.TestCase):
                def test_flaky(self):
                    with open("{self.dir}/runs", "a") as runs:
                        runs.write("x")
                        self.assertLess(runs.tell(), 2)
            """)
        self.assertIn("needs a pattern", self.run_tests("--stress", status=64))
        self.assertIn("round 2 of", self.run_tests("--stress", "flaky", status=1, last_line="1 passed, 1 failed"))
        self.assertFalse((self.dir / "main/test-times.tsv").exists())

    def test_patterns_select_tests_and_their_times_become_costs(self):
        self.script("""
            class A(unittest.TestCase):
                def test_good(self): pass
                def test_bad(self): self.fail()
            """)
        self.assertIn("no test matches 'typo'", self.run_tests("good", "typo", status=64))
        self.run_tests("A.*good", status=0, last_line="1 passed, 0 failed")
        (self.dir / "costs.tsv").write_text("e2e/test_a.A.test_bad\t9\t1\ne2e/test_a.A.test_removed\t9\t1\n")
        self.run_tests("--update-costs", status=0)
        self.assertEqual(list(schedule.read_costs(self.dir / "costs.tsv")),
                         [f"e2e/test_a.A.{name}" for name in ("(fixture)", "test_bad", "test_good")])

    def test_listed_tests_need_a_full_run_or_a_pattern(self):
        self.script("""
            class A(unittest.TestCase):
                def test_short(self): pass
                def test_long(self): pass
            """)
        (self.dir / "full_only.txt").write_text("# load\n\nA.test_long\n")
        with mock.patch.dict(os.environ, TEST_VARIANTS=""):
            self.assertEqual(self.run_tests("--list", status=0).split(), ["e2e/test_a.A.test_short"])
            self.assertEqual(self.run_tests("--list", "long", status=0).split(), ["e2e/test_a.A.test_long"])
        with mock.patch.dict(os.environ, TEST_VARIANTS="all"):
            self.assertEqual(len(self.run_tests("--list", status=0).split()), 2)
        (self.dir / "full_only.txt").write_text("A.test_renamed\n")
        with mock.patch.dict(os.environ, TEST_VARIANTS=""):
            self.assertIn("full_only.txt: no test matches 'A.test_renamed'", self.run_tests(status=64))

    def hanging_script(self):
        """A test that starts a daemon, reports the daemon's pid and its own TMPDIR to a FIFO, and never ends."""
        os.mkfifo(self.dir / "fifo")
        self.script(f"""
            class A(unittest.TestCase):
                def test_hangs(self):
                    daemon = subprocess.Popen(["sleep", "1000"], start_new_session=True)
                    with open("{self.dir}/fifo", "w") as fifo: print(daemon.pid, os.environ["TMPDIR"], file=fifo)
                    daemon.wait()
            """)

    def test_an_interrupted_run_leaves_no_process_and_no_file(self):
        self.hanging_script()
        with subprocess.Popen(self.command(), stdout=subprocess.PIPE, text=True) as runner:
            pid, directory = (self.dir / "fifo").read_text().split()
            runner.send_signal(signal.SIGINT)
            output = runner.communicate(timeout=60)[0]
        self.assertEqual((runner.returncode, output.splitlines()[-1]), (130, "0 passed, 1 failed"))
        self.assertFalse(os.path.exists(f"/proc/{pid}"))
        self.assertFalse(os.path.exists(directory))

    def test_a_test_that_hangs_is_stopped_and_named(self):
        self.hanging_script()
        output = self.run_tests("--timeout", "1", status=1, last_line="0 passed, 1 failed")
        self.assertIn("FAILED: e2e/test_a.A.test_hangs\nthe process ended early: timed out", output)

    def test_a_pattern_builds_only_what_it_needs_and_a_broken_build_fails_its_tests(self):
        (self.dir / "CMakeLists.txt").write_text(textwrap.dedent("""
            cmake_minimum_required(VERSION 4.4)
            project(sample NONE)
            enable_testing()
            add_custom_command(OUTPUT good COMMAND cp /bin/true good)
            add_custom_command(OUTPUT broken COMMAND false)
            add_custom_target(programs ALL DEPENDS good broken)
            foreach(NAME good broken)
              add_test(NAME unit_${NAME} COMMAND ${PROJECT_BINARY_DIR}/${NAME})
              set_tests_properties(unit_${NAME} PROPERTIES LABELS unit)
            endforeach()
            """))
        subprocess.run(["cmake", "-G", "Ninja", "-S", self.dir, "-B", self.dir / "side"], check=True,
                       capture_output=True)
        (self.dir / "main/build.ninja").touch()
        options = ("--compile", "--unit-build", self.dir / "side")
        self.run_tests(*options, "unit_good", status=0, last_line="1 passed, 0 failed")
        (self.dir / "release_only.txt").write_text("unit_broken\n")
        with mock.patch.dict(os.environ, TEST_VARIANTS=""):
            self.run_tests(*options, "--part", "quick", status=0, last_line="1 passed, 0 failed")
        self.assertIn("not run: see build/side", self.run_tests(*options, status=1, last_line="0 passed, 3 failed"))

    def test_each_test_of_a_script_is_in_exactly_one_part(self):
        def part(name):
            with mock.patch.dict(os.environ, TEST_VARIANTS=""):
                return [test.rpartition("_")[2] for test in self.run_tests("--list", "--part", name, status=0).split()]

        self.script("""
            class A(unittest.TestCase):
                def test_one(self): pass
                def test_two(self): pass
            """)
        (self.dir / "main/CTestTestfile.cmake").write_text('add_test("few_seeds" true)\n')
        self.assertEqual((part("quick"), part("rest")), (["seeds"], ["one", "two", "seeds"]))
        (self.dir / "quick.txt").write_text("test_two\n")
        self.assertEqual((part("quick"), part("rest")), (["two", "seeds"], ["one", "seeds"]))
        (self.dir / "release_only.txt").write_text("few_seeds\ntest_two\n")
        self.assertEqual((part("quick"), part("rest")), (["two"], ["one", "seeds"]))
        (self.dir / "quick.txt").write_text("test_renamed\n")
        with mock.patch.dict(os.environ, TEST_VARIANTS=""):
            self.assertIn("quick.txt: no test matches 'test_renamed'", self.run_tests("--part", "quick", status=64))

    def test_new_costs_keep_those_of_another_build(self):
        (self.dir / "main/CTestTestfile.cmake").write_text('add_test("new" true)\n')
        (self.dir / "costs.tsv").write_text("main/gone\t1\t1\nside/unit\t1\t1\n")
        self.run_tests(status=0)
        self.run_tests("--update-costs", status=0)
        self.assertEqual(list(schedule.read_costs(self.dir / "costs.tsv")), ["main/new", "side/unit"])

    def test_the_output_of_a_failed_ctest_test_ends_with_its_own_error(self):
        (self.dir / "main/CTestTestfile.cmake").write_text('add_test("bad" sh -c "echo wrong answer; exit 1")\n')
        lines = self.run_tests(status=1, last_line="0 passed, 1 failed").splitlines()
        self.assertIn("wrong answer", lines[-4:])


class PlanTest(unittest.TestCase):
    def test_a_long_class_is_split_in_order_and_the_longest_job_comes_first(self):
        tests = [model.Test(f"s.Big.test_{i}", case=f"Big.test_{i}") for i in range(6)]
        tests += [model.Test("s.Small.test_new", case="Small.test_new"), model.Test("unit", command=("true",))]
        costs = {test.name: (schedule.SHARD_SECONDS / 3, 0) for test in tests[:6]} | {"unit": (500, 0)}
        self.assertEqual([list(job.tests) for job in schedule.make_jobs(tests, costs)],
                         [tests[7:], tests[:3], tests[3:6], tests[6:7]])

    def test_the_path_of_a_script_selects_only_that_script(self):
        tests = [model.Test("e2e/shim/test_shim.A.test_x"), model.Test("e2e/shim/test_shim_services.A.test_x")]
        self.assertEqual(catalog.select(tests, ["tests/e2e/shim/test_shim.py"]), tests[:1])

    def test_a_script_needs_the_programs_that_it_and_its_helpers_use(self):
        def targets(script):
            return set(catalog.script_targets(model.TOP / "tests" / script))
        self.assertEqual(targets("testbed/test_testbed.py"), set())
        self.assertLessEqual({"shim_stripped"}, targets("fault/test_shim_faults.py"))
        self.assertLessEqual({"clusterctl", "registry_writer", "registry_sim"},
                             targets("fault/test_registry_faults.py"))
        self.assertNotIn("clusterctl_faults", targets("e2e/deploys/test_deploy.py"))
        self.assertLessEqual({"clusterctl", "clusterctl_sim"}, targets("e2e/deploys/test_apply.py"))

    def test_no_script_imports_a_test(self):
        scripts = [script for folder in ("tests", "bench") for script in (model.TOP / folder).rglob("*.py")]
        self.assertEqual([script for script in scripts for line in script.read_text().splitlines()
                          if line.startswith(("import test_", "from test_"))], [])


if __name__ == "__main__":
    unittest.main()
