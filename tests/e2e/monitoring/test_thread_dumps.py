"""SIGQUIT and real JVMs: before a restart for `health.live`, and from `signal QUIT`."""

import re
import shlex
import shutil
import subprocess
import unittest
from pathlib import Path

import images
from harness import TOP, SharedCluster, wait_for
from image_case import ImageTest

JAVA = "java -Xmx16m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC"
SOURCE = """public class Stuck {
    static void waitForever() throws Exception { new java.io.File("up").createNewFile(); Thread.sleep(9999999); }
    static void descend(int depth) {
        if (depth > 0) descend(depth - 1);
        while (true) java.util.concurrent.locks.LockSupport.park();
    }
    public static void main(String[] args) throws Exception {
        for (int i = Integer.getInteger("threads", 0); i > 0; i--) new Thread(() -> descend(60), "worker").start();
        waitForever();
    }
}"""


def compile_in(directory: str) -> bytes:
    source = Path(directory, "Stuck.java")
    source.write_text(SOURCE)
    subprocess.run(["javac", "-J-XX:TieredStopAtLevel=1", source], check=True)
    return source.with_suffix(".class").read_bytes()


class ThreadDumpTest(SharedCluster):
    HOSTS = 1
    compiled: bytes

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.compiled = compile_in(cls.c.directory)

    def deploy(self, service: str, script: str) -> None:
        self.c.release(service, "1", {"bin/run": f"#!/bin/sh\nexport CLASSPATH=${{0%/bin/run}}\n{script}\n",
                                      "Stuck.class": self.compiled})
        self.c.manifest(service, f"""
            service: {service}
            place: {{hosts: [host1]}}
            run: [bin/run]
            health:
              ready: {{exec: [test, -e, up]}}
              live: {{exec: [sh, -c, "! rm hang"], interval: 200ms, timeout: 1m, failures: 1}}
              start_timeout: 2m
            upgrade: {{observe: 0s}}
            """)
        self.c.run("deploy", service, "1")

    def log(self, service: str) -> str:
        return self.c.run("logs", service, "--lines=2000").stdout

    def hang(self, service: str) -> str:
        """Fails the liveness check once. Returns the events."""
        Path(self.c.live_path(1, f"services/{service}/instances/0/data/hang")).touch()
        wait_for(lambda: self.c.instances(service, check=None)[f"{service}/0"]["restarts"] == 1, what="the restart")
        return self.c.run("events", service).stdout

    def test_a_hung_jvm_leaves_its_stacks(self) -> None:
        self.deploy("direct", f"echo the pool is exhausted; exec {JAVA} Stuck")
        self.assertIn("sent SIGQUIT", self.hang("direct"))
        self.assertIn("Stuck.waitForever", self.log("direct"))
        ended, = (one["exit"] for one in self.c.events() if one.get("service") == "direct" and one["kind"] == "exit")
        self.assertIn("the pool is exhausted", ended["last_lines"])

    def test_the_manuals_command_shows_a_whole_dump_of_200_threads(self) -> None:
        self.deploy("busy", f"exec {JAVA} -Dthreads=200 Stuck")
        recipe = Path(TOP, "docs/recipes/java.md").read_text()
        signal, logs = (shlex.split(line.replace("orders", "busy"), comments=True)
                        for line in re.findall(r"^\$ clusterctl ((?:signal QUIT|logs) orders/0.*)", recipe, re.M)[:2])
        self.c.run(*signal)
        dump = wait_for(lambda: "JNI global refs" in (text := self.c.run(*logs).stdout) and text, what="the dump's end")
        self.assertIn("Full thread dump", dump)
        self.assertEqual(dump.count('"worker"'), 200)

    def test_the_signal_reaches_a_jvm_behind_a_script(self) -> None:
        self.deploy("wrapped", f"trap 'echo the script got it' QUIT; {JAVA} Stuck; exit")
        before = self.pids("wrapped")
        self.c.run("signal", "QUIT", "wrapped/0")
        wait_for(lambda: "Stuck.waitForever" in self.log("wrapped"), what="the thread dump")
        self.assertEqual(self.pids("wrapped"), before)
        self.hang("wrapped")
        self.assertEqual(self.log("wrapped").count("Full thread dump"), 2)
        self.assertNotIn("the script got it", self.log("wrapped"))

    def test_a_jvm_without_a_handler_gets_no_signal(self) -> None:
        self.deploy("reduced", f"{JAVA} -Xrs Stuck; exit")
        refused = self.c.run("signal", "QUIT", "reduced/0", check=None)
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("`exec`", refused.stdout + refused.stderr)
        self.assertNotIn("SIGQUIT", self.hang("reduced"))

    def test_another_program_gets_it_only_on_request(self) -> None:
        self.deploy("other", "trap 'echo got QUIT' QUIT; touch up; while :; do sleep 0.1; done")
        self.c.run("signal", "QUIT", "other/0")
        wait_for(lambda: "got QUIT" in self.log("other"), what="the handler")
        self.assertNotIn("SIGQUIT", self.hang("other"))
        self.assertEqual(self.log("other").count("got QUIT"), 1)


class ContainerTest(ImageTest):
    def test_the_signal_reaches_a_jvm_behind_an_entry_point(self) -> None:
        """The container borrows the host's JVM."""
        java = Path(shutil.which("java") or "java").resolve()
        settings = (java.parents[1] / "lib/jvm.cfg").resolve().parent
        borrowed = [java.parents[1], settings, *Path("/usr/lib").glob("*-linux-gnu")]
        self.manifest("boxed", mounts=[{"host": str(one), "inside": str(one), "read_only": True} for one in borrowed],
                      workdir="/tmp", init=True, health={"ready": {"exec": ["sh", "-c", "test -e /tmp/up"]}})
        program = images.layer(images.file("Stuck.class", compile_in(self.c.directory)))
        self.deploy("boxed", images.Image([*images.base(), program],
                                          Cmd=["sh", "-c", f"{java.parent}/{JAVA} -cp / Stuck; exit"]))
        before = self.pids("boxed")
        self.c.run("signal", "QUIT", "boxed/0")
        wait_for(lambda: self.c.run("logs", "boxed", "--grep", "Stuck.waitForever").stdout, what="the thread dump")
        self.assertEqual(self.pids("boxed"), before)


if __name__ == "__main__":
    unittest.main()
