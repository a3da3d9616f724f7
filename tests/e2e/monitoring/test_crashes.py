"""What a crash or a hang leaves behind, and how an operator gets it."""

import gzip
import json
import os
import shlex
import subprocess
import unittest
from pathlib import Path

from alert_receiver import Receiver
from failover_case import FailureCase
from followed import Followed
from harness import SharedCluster, wait_for

KEEPS_CORES = "/" not in (pattern := Path("/proc/sys/kernel/core_pattern").read_text()) and pattern[0] not in "|@"
SLEEPS = "#!/bin/sh\nexec sleep 999\n"
HUNG_IF_MARKED = """health:
  live: {exec: [/bin/sh, -c, "test ! -e hung.$CLUSTERCTL_PID"], interval: 200ms, timeout: 1m, failures: 1}
"""
HANGS = r"""
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>
static void *idle(void *unused) { for (;;) pause(); return unused; }
int main(int argc, char **argv) {
  sigset_t term; int got; pthread_t thread;
  sigemptyset(&term); sigaddset(&term, SIGTERM); sigprocmask(SIG_BLOCK, &term, NULL);
  if (argc > 1) { puts("up"); fflush(stdout); sigwait(&term, &got); puts(argv[1]); return 0; }
  pthread_create(&thread, NULL, idle, NULL);
  sigprocmask(SIG_UNBLOCK, &term, NULL);
  puts("up"); fflush(stdout);
  idle(NULL);
}
"""


class CrashCase(SharedCluster):
    HOSTS = 1
    OPTIONS = {"user": "root"}  # sudo would set the hard limit of cores to 0

    def service(self, name, files, more="", run="[bin/run]", limit="unlimited"):
        self.c.manifest(name, f"service: {name}\nplace: {{hosts: [host1]}}\nuser: auto\nrun: {run}\n"
                              f"limits: {{core: {limit}}}\n{more}")
        if files:
            self.c.release(name, "1", files)
        return self.c.run("deploy", name, "1")

    def path(self, service, *parts):
        return Path(self.c.live_path(1, f"services/{service}/instances/0", *parts))

    def await_files(self, service, count=1, key="cores"):
        return wait_for(lambda: len(found := self.c.json("cores", service)[key]) >= count and found, what=key)

    def await_output(self, service, text):
        wait_for(lambda: text in self.c.run("logs", service).stdout, what=text)

    def await_exits(self, service, count=1):
        def exits():
            return [one for one in self.c.events() if one.get("service") == service and one["kind"] == "exit"]

        return wait_for(lambda: len(found := exits()) >= count and found, what="the exit")

    def compile(self, source, *options):
        output = Path(self.c.directory, "a.out")
        subprocess.run(["cc", "-g", "-pthread", *options, "-xc", "-o", output, "-"], input=source.encode(), check=True)
        return output.read_bytes()

    def backtrace(self, fetched):
        command = [*shlex.split(fetched["gdb"]), "-nx", "-batch", "-ex", "thread apply all bt"]
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout


@unittest.skipUnless(KEEPS_CORES, "the kernel gives cores away")
class CoreTest(CrashCase):
    def test_a_hang_leaves_a_core_unless_the_program_stops_in_order(self):
        program = self.compile(HANGS)
        for name, run in (("stuck", "[bin/run]"), ("waits", "[bin/run, goodbye]")):
            self.service(name, {"bin/run": program}, HUNG_IF_MARKED + "stop: {grace: 10m}\n", run)
            self.await_output(name, "up")
            self.path(name, f"data/hung.{self.pids(name)[f'{name}/0']}").touch()
        self.assertIn("(ABRT), core dumped, stopped by the shim: its liveness", self.await_exits("stuck")[0]["text"])
        self.assertEqual(self.await_files("stuck")[0]["executable"], "bin/run")
        self.assertEqual(self.await_exits("waits")[0]["exit"]["last_lines"][-1].split()[-1], "goodbye")
        self.assertEqual(self.c.json("cores", "waits")["cores"], [])

    def test_cores_are_found_in_the_real_working_directory(self):
        self.c.bed.exec(1, "mkdir", "-m", "777", "/srv/app", "/run/app")
        for name, script, more in (("own", SLEEPS, "workdir: /srv/app\n"),
                                   ("moves", "#!/bin/sh\ncd /run/app; echo up; exec sleep 999\n", "")):
            self.assertNotIn("core", self.service(name, {"bin/run": script}, more).stderr)
            if not more:
                self.await_output(name, "up")
            self.c.run("signal", "SEGV", name)
            self.assertNotIn("truncated", self.await_files(name)[0])
        wait_for(lambda: not self.c.bed.exec(1, "find", "/srv/app", "/run/app", "-type", "f").stdout)

    def test_a_crash_report_is_also_found_in_the_log_directory_and_in_one_that_a_restart_empties(self):
        script = '#!/bin/sh\necho fatal >"$1/hs_err_pid$$.log"; echo up; exec sleep 999\n'
        for name, place, more in ("redirects", "{{log_dir}}", ""), ("emptied", ".", "workdir: '{{tmp_dir}}'"):
            self.service(name, {"bin/run": script}, more, run=f'[bin/run, "{place}"]', limit=0)
            self.await_output(name, "up")
            pid = self.pids(name)[f"{name}/0"]
            self.c.run("signal", "ABRT", name)
            self.assertEqual(self.await_files(name, key="crash_reports")[0]["pid"], pid)

    def test_a_deploy_warns_if_the_kernel_cannot_write_a_core(self):
        done = self.service("shipped", {"bin/run": SLEEPS}, "workdir: release\n")
        self.assertRegex(done.stderr, "warning.*core: the kernel cannot write one to /opt/.*/shipped/1")

    def test_a_core_is_fetched_without_its_holes(self):
        self.service("idle", {"bin/run": self.compile(HANGS)})
        self.await_output("idle", "up")
        self.c.run("signal", "SEGV", "idle")
        core = self.path("idle", "core", self.await_files("idle")[0]["name"])
        counter = self.c.bed.live_root(1) / "sys/class/net/eth0/statistics/tx_bytes"
        before = int(counter.read_text())
        self.c.run("cores", "idle", "--fetch", self.c.directory)
        self.assertLess(int(counter.read_text()) - before, core.stat().st_size / 10)
        self.assertTrue(Path(self.c.directory, core.name).read_bytes() == core.read_bytes())

    def test_a_truncated_core_is_marked(self):
        self.service("small", {"bin/run": self.compile(HANGS)}, limit="64K")
        self.c.run("signal", "SEGV", "small")
        core, = self.await_files("small")
        self.assertTrue(core["truncated"] and core["full_size"] > core["size"], core)
        self.assertIn("(truncated)", self.c.run("cores", "small").stdout)
        self.assertIn("is truncated", self.c.run("cores", "small", "--fetch", self.c.directory).stderr)


@unittest.skipUnless(KEEPS_CORES, "the kernel gives cores away")
class DebuggerTest(CrashCase):
    def test_a_cmake_project_from_a_crash_and_a_deadlock_to_backtraces(self):
        build, release = Path(self.c.directory, "build"), Path(self.c.directory, "installed")
        for command in (["-S", Path(__file__).parent / "ledger", "-B", build, "-DCMAKE_BUILD_TYPE=Debug"],
                        ["--build", build], ["--install", build, "--prefix", release]):
            subprocess.run(["cmake", *command], check=True, capture_output=True)
        (release / "symbols").mkdir()
        for path in ("libexec/ledger", "lib64/libbooks.so.1.2", "plug ins/libaudit.so"):
            subprocess.run(["objcopy", "--only-keep-debug", path, f"symbols/{Path(path).name}.dbg"],
                           cwd=release, check=True)
            subprocess.run(["strip", path], cwd=release, check=True)
        self.c.run("release", "add", "ledger", "1", release)
        self.service("ledger", None, HUNG_IF_MARKED + "stop: {grace: 1s}\n",
                     '[taskset, "0xffffffff", "{{release_dir}}/libexec/ledger", "{{log_dir}}", '
                     '"{{release_dir}}/plug ins/libaudit.so"]')
        for count, failure in enumerate(("crash", "hang"), 1):
            self.path("ledger", "data", failure).touch()
            self.await_exits("ledger", count)
        self.assertIn("opened the books", self.c.run("logs", "ledger", "--file", "*.INFO.*", "--grep", "books").stdout)
        for version in "23":
            (release / "version").write_text(version)
            self.c.run("release", "add", "ledger", version, release)
            self.c.run("deploy", "ledger", version)
        frames = (r"closeBooks \(\) at \S*books.cc:6", r"auditEntry \(entry=0x0\) at \S*audit.cc:1")
        for core, frame in zip(self.await_files("ledger", 2), frames):
            fetched = self.c.json("cores", "ledger", "--core", core["name"], "--fetch", f"{self.c.directory}/it's here")
            trace = self.backtrace(fetched)
            self.assertRegex(trace, frame)
            self.assertRegex(trace, r"main \(.*\) at \S*main.cc:\d+")

    def test_plugins_of_the_same_name_are_told_apart(self):
        files = {f"{name}/mod.so": self.compile(f"void {name}(void) {{ *(volatile int *)0 = 1; }}", "-shared", "-fPIC")
                 for name in ("first", "second")}
        files["bin/run"] = self.compile("""#include <dlfcn.h>
            #include <unistd.h>
            int main(int argc, char **argv) {
              dlopen(argv[1], RTLD_NOW);
              while (unlink("crash") != 0) usleep(20000);
              ((void (*)(void))dlsym(dlopen(argv[2], RTLD_NOW), "second"))();
            }""")
        self.service("twins", files, run='[bin/run, "{{release_dir}}/first/mod.so", "{{release_dir}}/second/mod.so"]')
        self.path("twins", "data/crash").touch()
        self.await_exits("twins")
        self.assertIn(" second () at ", self.backtrace(self.c.json("cores", "twins", "--fetch", self.c.directory)))

    def test_a_jvm_through_an_exhausted_heap_and_a_fatal_signal(self):
        source = Path(self.c.directory, "Heap.java")
        source.write_text("""public class Heap { public static void main(String[] words) throws Exception {
            System.out.println("up " + ProcessHandle.current().pid());
            while (!new java.io.File("exhaust").delete()) Thread.sleep(20);
            System.out.println(new long[50_000_000].length); } }""")
        subprocess.run(["javac", source], check=True)

        def await_start():
            pid = wait_for(lambda: self.c.instances("heap", check=None)["heap/0"].get("pid"))
            self.await_output("heap", f"up {pid}")
            return pid

        self.service("heap", {"Heap.class": source.with_suffix(".class").read_bytes()}, limit=0,
                     run='[java, -Xmx16m, -XX:+ExitOnOutOfMemoryError, -XX:+HeapDumpOnOutOfMemoryError, '
                         '"-XX:HeapDumpPath={{log_dir}}", -cp, "{{release_dir}}", Heap]')
        await_start()
        self.c.run("signal", "QUIT", "heap/0")
        self.await_output("heap", "Full thread dump")
        self.path("heap", "data/exhaust").touch()
        self.assertIn("OutOfMemoryError", str(self.await_exits("heap")[0]["exit"]["last_lines"]))
        self.assertIn(".hprof: skipped: it is a binary file", self.c.run("logs", "heap", "--file", "*").stderr)
        pid = await_start()
        self.c.run("signal", "SEGV", "heap/0")
        report, = self.await_files("heap", key="crash_reports")
        self.assertEqual((report["pid"], self.c.json("cores", "heap")["cores"]), (pid, []))
        fetched = Path(self.c.json("cores", "heap", "--fetch", self.c.directory)["crash_report"])
        self.assertEqual(fetched.name, f"hs_err_pid{pid}.log")
        self.assertIn("SIGSEGV", fetched.read_text())


class ListingTest(CrashCase):
    def test_a_listing_deletes_no_crash_report(self):
        self.service("reports", {"bin/run": SLEEPS}, limit=0)
        for pid in range(4_200_001, 4_200_009):
            self.path("reports", f"data/hs_err_pid{pid}.log").write_text("fatal")
        self.c.run("cores", "--dry-run")
        self.assertEqual(len(self.c.json("cores", "reports")["crash_reports"]), 8)


class LogFilesTest(CrashCase):
    def logs_of(self, name):
        self.service(name, {"bin/run": SLEEPS}, limit=0)
        return self.path(name, "log")

    def test_a_program_that_logs_elsewhere_is_not_said_to_be_silent(self):
        logs = self.logs_of("relative").with_name("data") / "logs"
        logs.mkdir()
        (logs / "app.log").write_text("started\n")
        said = self.c.run("logs", "relative", "--file", "*.log", check=None).stderr
        self.assertIn("looks only in /opt/clusterctl/services/relative/instances/0/log on host1", said)
        self.assertIn("give the program {{log_dir}}", said)

    def test_files_are_read_searched_and_named(self):
        logs = self.logs_of("reads")
        (logs / "app.log").write_text("".join(f"line {n}\n" for n in range(50_000)) + "\nunfinished")
        (logs / "old").mkdir()
        (logs / "old/app.log.gz").write_bytes(gzip.compress(b"before\nERROR once\nafter\nmore\n"))
        self.assertEqual(self.c.run("logs", "reads", "--file", "app.log", "-n3").stdout, "line 49999\n\nunfinished\n")
        self.assertEqual(self.c.run("logs", "reads", "--file", "*/*", "--grep", "ERROR", "-C1").stdout.splitlines(),
                         [f"old/app.log.gz: {text}" for text in ("before", "ERROR once", "after")])
        line = json.loads(self.c.run("-o", "jsonl", "logs", "reads", "--file", "*", "--grep", "line 7", "-n1").stdout)
        self.assertEqual((line["file"], line["text"]), ("app.log", "line 7999"))
        self.assertIn("app.log, old/app.log.gz", self.c.run("logs", "reads", "--grep", "ERROR").stderr)
        self.assertIn("it has app.log", self.c.run("logs", "reads", "--file", "*.txt", check=1).stderr)
        for words in (["../data/*"], ["/etc/passwd"], ["*", "--since", "1h"], ["*", "--until", "1h"]):
            self.c.run("logs", "reads", "--file", *words, check=64)

    def test_only_what_the_service_may_read_inside_its_directory_is_read(self):
        logs = self.logs_of("links")
        (logs / "own").write_text("own\n")
        (logs / "private").write_text("private\n")
        (logs / "private").chmod(0o600)
        self.path("links", "data/outside").write_text("outside\n")
        for name, target in (("up", "../data/outside"), ("dir", "../data"), ("loop", "loop"),
                             ("absolute", "/opt/clusterctl/services/links/instances/0/data/outside"),
                             ("inside", "/opt/clusterctl/services/links/instances/0/log/own")):
            (logs / name).symlink_to(target)
        os.mkfifo(logs / "pipe")
        done = self.c.run("logs", "links", "--file", "*")
        self.assertEqual(done.stdout, "inside: own\n")
        self.assertIn("private: skipped: Permission denied", done.stderr)
        self.assertIn("up: skipped: it leads out", done.stderr)
        self.assertEqual(self.c.run("logs", "links", "--file", "dir/*", check=1).stdout, "")

    def test_following_survives_a_rotation_a_truncation_a_moved_link_and_a_new_shim(self):
        logs = self.logs_of("follows")
        (logs / "a").write_text("first\n")
        (logs / "app.INFO").symlink_to("a")
        followed, expected = Followed(self.c, "logs", "follows", "--file", "app.INFO", "-f"), []
        self.addCleanup(followed.end)

        def expect(*lines):
            expected.extend(lines)
            wait_for(lambda: len(followed.lines) >= len(expected), what=str(lines))
            self.assertEqual(followed.lines, expected)

        expect("first")
        with open(logs / "a", "a") as file:
            file.write("before the rotation\n")
        (logs / "a").rename(logs / "a.1")
        (logs / "a").write_text("rotated\n")
        expect("before the rotation", "rotated")
        (logs / "a").write_text("truncated, and longer\n")
        expect("truncated, and longer")
        (logs / "b").write_text("moved\n")
        (logs / "new").symlink_to("b")
        (logs / "new").rename(logs / "app.INFO")
        expect("moved")
        self.c.bed.exec(1, "kill", "-KILL", *map(str, self.c.processes(1, "^[^ ]*clusterctl-shim[^ ]* supervise ")))
        with open(logs / "b", "a") as file:
            file.write("resumed\n")
        expect("resumed")

    def test_following_a_wildcard_repeats_no_copy_and_misses_no_file_after_an_archive(self):
        logs = self.logs_of("rotates")
        log, archive = logs / "app.log", logs / "app.log.2.gz"
        log.write_text("first\n")
        archive.write_bytes(gzip.compress(b"old\n"))
        followed = Followed(self.c, "logs", "rotates", "--file", "app.log*", "-f")
        self.addCleanup(followed.end)

        def write(line, mode):
            with open(log, mode) as file:
                print(line, file=file)
            wait_for(lambda: any(one.endswith(line) for one in followed.lines), what=line)

        wait_for(lambda: len(followed.lines) == 2, what="the lines of both files")
        write("second", "a")
        (logs / "copy").write_bytes(log.read_bytes())
        (logs / "copy").rename(logs / "app.log.1")
        write("after the truncation", "w")
        log.rename(logs / "app.log.0")
        archive.unlink()
        write("in a new file", "w")
        write("last", "a")
        self.assertEqual(len(followed.lines), 6, followed.lines)


class AlertLinesTest(FailureCase):
    HOSTS = 1

    def test_only_a_target_with_lines_gets_the_masked_output(self):
        chat, pager = self.enterContext(Receiver()), self.enterContext(Receiver())
        secret = Path(self.c.directory, "token")
        secret.write_text("very-private-token")
        self.c.append("cluster.yaml", f"alerts:\n- {{on: [crash, crash-loop], lines: 2, webhook: '{chat.url}'}}\n"
                                      f"- {{on: [crash], webhook: '{pager.url}'}}\n")
        self.c.manifest("rpc", "service: rpc\nplace: {hosts: [host1]}\nrun: [bin/run]\n"
                               f"secrets: {{TOKEN: {{file: {secret}}}}}\n"
                               'env: {TOKEN: "{{secret.TOKEN}}"}\nrestart: {limit: "1 in 1m"}\n')
        self.c.release("rpc", "1", {"bin/run": "#!/bin/sh\nuntil [ -e die ]; do sleep 0.1; done\n"
                                               "echo early; echo $TOKEN; echo '``` <!channel> no heap'; exit 3\n"})
        self.c.run("deploy", "rpc", "1")
        self.master()
        Path(self.c.live_path(1, "services/rpc/instances/0/data/die")).touch()
        for event in ("crash", "crash-loop"):
            lines = chat.await_alert(event)["lines"]
            self.assertEqual((len(lines), lines[-1][-7:]), (2, "no heap"))
        self.assertRegex(chat.requests[0][2]["text"], "\n```\n.*\n.*`'` &lt;!channel&gt; no heap\n```")
        self.assertNotIn("very-private-token", str(chat.requests))
        pager.await_alert("crash")
        self.assertNotIn("no heap", str(pager.requests))


if __name__ == "__main__":
    unittest.main()
