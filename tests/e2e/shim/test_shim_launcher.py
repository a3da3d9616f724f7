"""The launcher's contract on the real kernel: what a process gets for each purpose, user and control group."""

import json
import os
import pwd
import signal
import unittest

import images
from lifecycle_case import EVERY_SECOND, IDLE, PATIENT, LifecycleTest, command, needs_root
from shim_harness import CALLER, alive, read, wait_until

REPORTER = b"""#!/usr/bin/python3 -IS
import json, os, resource, sys, time
RLIMIT_LOCKS = 10
facts = {"fds": [fd for fd in range(64) if os.path.lexists(f"/proc/self/fd/{fd}")],
         "pid": os.getpid(), "group": os.getpgrp(), "ids": [*os.getresuid(), *os.getresgid()], "umask": os.umask(0),
         "nofile": resource.getrlimit(resource.RLIMIT_NOFILE)[0], "tagged": resource.getrlimit(RLIMIT_LOCKS)[0] > 0,
         "cgroup": open("/proc/self/cgroup").read(), "mounts": os.readlink("/proc/self/ns/mnt"),
         "network": os.readlink("/proc/self/ns/net"), "status": open("/proc/self/status").read(),
         "stdin": os.readlink("/proc/self/fd/0"), "env": dict(os.environ), "denied": []}
for stream in "/dev/stdout", "/dev/stderr":
    try:
        open(stream, "w").close()
    except OSError:
        facts["denied"].append(stream)
with open(sys.argv[1], "a") as report:
    print(json.dumps(facts), file=report)
if sys.argv[1] == "program":
    time.sleep(1000)
"""
INSTANCE, INSIDE, BESIDE, KEPT = ["program", "pre_start", "job"], ["probe", "reload"], ["check"], ["hook", "run"]


class LauncherTest(LifecycleTest):
    def launch_for_every_purpose(self, **settings):
        def reporter(purpose):
            return {"argv": ["report", purpose], "timeout": PATIENT}

        files = {"report": (REPORTER, True)}
        settings.update(limit_nofile=321, umask=0o027, env={"COLOR": "blue"}, start_timeout=PATIENT)
        self.deploy(self.client, files, ["report", "job"], schedule=EVERY_SECOND, **settings)
        self.wait_for_lines("job", 1)
        self.order("stop", hold=True)
        _, started = self.deploy(self.client, files, ["report", "program"], ready={"kind": "exec", **reporter("probe")},
                                 **{name: reporter(name) for name in ("pre_start", "check", "reload")}, **settings)
        self.order("signal", signal=1, reload=True)
        spec = self.order("generation")
        for name in KEPT:
            self.client.ask("run", id=name, spec=spec, argv=["report", name], detached=name == "hook", caller=CALLER)
        return started


class OtherProcessGroups(LifecycleTest):
    # `timeout` makes a process group of its own.
    LEAVES_ONE = "timeout 1000 sh -c 'echo $$ >>left; exec sleep 1000' & until [ -s left ]; do sleep 0.1; done"

    def await_its_end(self):
        pid = int(self.wait_for_lines("left", 1)[0])
        wait_until(lambda: not alive(pid), what="the end of the process in another group")

    def test_a_check_that_ends_leaves_no_process(self):
        self.run_script(IDLE, ready={"kind": "exec", **command(self.LEAVES_ONE)})
        self.await_its_end()

    def test_a_reload_that_times_out_leaves_no_process(self):
        self.run_script(IDLE, reload=command(self.LEAVES_ONE + "; wait", timeout=3000))
        self.error_of(self.order, "signal", signal=1, reload=True)
        self.await_its_end()

    def test_a_reload_that_times_out_leaves_no_process_in_another_session(self):
        self.run_script(IDLE, reload=command("setsid -w sh -c 'echo $$ >>left; exec sleep 1000'; true", timeout=3000))
        self.error_of(self.order, "signal", signal=1, reload=True)
        self.await_its_end()


class Contract(LauncherTest):
    def check(self, **settings):
        started = self.launch_for_every_purpose(**settings)
        user = pwd.getpwnam(settings["user"]) if "user" in settings else pwd.getpwuid(os.getuid())
        limited = "limit_memory" in settings and not started.get("not_limited")
        shim = f"/proc/{self.shim_pid()}"
        for purpose in INSTANCE + INSIDE + BESIDE + KEPT:
            with self.subTest(purpose):
                facts = json.loads(self.wait_for_lines(purpose, 1)[0])
                env = facts["env"]
                expected = {"ids": [user.pw_uid] * 3 + [user.pw_gid] * 3, "umask": 0o027, "nofile": 321,
                            "fds": [0, 1, 2], "stdin": "/dev/null", "denied": [], "group": facts["pid"],
                            "mounts": os.readlink(f"{shim}/ns/mnt"), "tagged": purpose in INSTANCE}
                self.assertEqual({key: facts[key] for key in expected}, expected)
                self.assertEqual(facts["cgroup"] != read(f"{shim}/cgroup"), limited and purpose in INSTANCE)
                self.assertEqual((env["COLOR"], env["USER"]), ("blue", user.pw_name))
                main = facts["pid"] if purpose in INSTANCE else started["pid"] if purpose in INSIDE else 0
                self.assertEqual(int(env.get("CLUSTERCTL_PID", 0)), main)
                self.assertEqual("CLUSTERCTL_GENERATION" in env, purpose not in KEPT)

    def test_as_the_shims_user(self):
        self.check()

    def test_as_the_shims_user_with_a_memory_limit(self):
        self.check(limit_memory=256 << 20)

    @needs_root
    def test_as_another_user(self):
        self.check(user="nobody")

    @needs_root
    def test_as_another_user_with_a_memory_limit(self):
        self.check(user="nobody", limit_memory=256 << 20)

    def test_a_probe_and_its_children_do_not_outlive_the_supervisor(self):
        probe = {"kind": "exec", **command("sleep 1000 & echo $$ $! >>probes; wait")}
        self.run_script(IDLE, live={"probe": probe, "interval": 100, "timeout": PATIENT, "failures": 3})
        for count, kill in enumerate([lambda: self.kill_one("pid"), lambda: self.kill_one("anchor"), self.kill_shim]):
            pids = self.wait_for_lines("probes", count + 1)[count].split()
            self.connect()  # the supervisor has finished the launch
            self.assertTrue(all(map(alive, pids)))
            kill()
            wait_until(lambda: not any(map(alive, pids)), what="the end of the probe")


@images.needs_containers
class InContainers(LauncherTest):
    def setUp(self):
        self.enterContext(images.container_host())
        super().setUp()

    def deploy(self, client, files, argv, **spec):
        release, container = images.on_host_programs(files)
        return super().deploy(client, release, argv, container=container, **{"stop_grace": 0, **spec})

    def lines(self, name, index=0):
        return super().lines(f"work/{name}", index)

    def check(self, uid, capabilities):
        self.launch_for_every_purpose(user=f"{uid}:{uid}")
        reports = {purpose: json.loads(self.wait_for_lines(purpose, 1)[0])
                   for purpose in INSTANCE + INSIDE + BESIDE + KEPT}
        for purpose, facts in reports.items():
            with self.subTest(purpose):
                expected = {"ids": [uid] * 6, "umask": 0o027, "nofile": 321, "fds": [0, 1, 2], "denied": [],
                            "group": facts["pid"], "cgroup": reports["program"]["cgroup"],
                            "tagged": purpose in INSTANCE}
                self.assertEqual({key: facts[key] for key in expected}, expected)
                self.assertEqual(facts["pid"] == 1, purpose not in INSIDE)
                for line in "NoNewPrivs:\t1", "Seccomp:\t2", f"CapEff:\t{capabilities:016x}":
                    self.assertIn(line, facts["status"])
                for key, namespace in ("mounts", "mnt"), ("network", "net"):
                    self.assertNotEqual(facts[key], os.readlink(f"/proc/self/ns/{namespace}"))
                    if purpose in INSIDE + KEPT:  # the number of an earlier namespace may be reused
                        self.assertEqual(facts[key] == reports["program"][key], purpose in INSIDE)
                self.assertEqual((facts["env"]["COLOR"], facts["env"]["CLUSTERCTL_PID"]), ("blue", "1"))

    def test_as_root(self):
        self.check(0, 0xa00405fb)

    def test_as_another_user(self):
        self.check(4000, 0)

    def test_a_probe_and_its_children_do_not_outlive_the_supervisor(self):
        probe = {"kind": "exec", **command("sleep 1000 & echo $$ $! >>probes; wait")}
        _, started = self.deploy(self.client, {}, ["sh", "-c", images.IDLE],
                                 live={"probe": probe, "interval": 100, "timeout": PATIENT, "failures": 3})
        first = self.wait_for_lines("probes", 1)[0].split()
        program = started["pid"]
        for _ in "runner", "program":
            program = read(f"/proc/{program}/task/{program}/children").split()[-1]
        inside = [f"/proc/{program}/root/proc/{pid}/cwd" for pid in first]
        self.assertTrue(all(map(os.path.exists, inside)))
        self.replace_supervisor()
        wait_until(lambda: not any(map(os.path.exists, inside)), what="the end of the probe")
        self.assertTrue(alive(program))
        os.kill(started["pid"], signal.SIGKILL)
        wait_until(lambda: not alive(program), what="the end of the container with its holder")


if __name__ == "__main__":
    unittest.main()
