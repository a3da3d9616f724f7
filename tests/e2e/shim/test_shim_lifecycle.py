"""Jobs, hooks, config checks, working directories and process policies, tested on a real shim."""

import glob
import json
import os
import pwd
import shutil
import signal
import socket
import stat
import unittest

from lifecycle_case import EVERY_SECOND, IDLE, INSTANCE, PATIENT, LifecycleTest, command, needs_root, script
from shim_harness import CALLER, alive, crc32c, read, wait_until

RESTART = {"when": "always", "backoff_min": 10, "backoff_max": 20, "limit_count": 100, "limit_window": 60000}
# Blocks until the test creates the file "go" in the data directory.
GATE = "until [ -e go ]; do sleep 0.05; done"


def config(**files):
    return [{"path": path, "mode": "0644", "content": content} for path, content in files.items()]


class Jobs(LifecycleTest):
    def last_run(self):
        return wait_until(lambda: self.one(self.client)["job"].get("last_run"), what="a finished run")

    def test_a_start_schedules_the_job_without_running_it(self):
        _, reply = self.run_script("echo ran >>runs", schedule={"cron": "0 9 29 2 *", "time_zone": "Asia/Tokyo"})
        self.assertEqual((reply["state"], reply["pid"]), ("ready", 0))
        status = self.one(self.client)
        self.assertEqual((status["state"], status["wanted"], status["current"]), ("ready", True, True))
        self.assertRegex(status["job"]["next_run"], r"-02-29T00:00:00Z$")
        for op in ("start", "restart"):
            self.assertEqual(self.order(op)["state"], "ready")
        self.order("stop", hold=True)
        status = self.one(self.client)
        self.assertEqual((status["state"], status["job"]), ("stopped", {}))
        self.assertEqual(self.lines("runs"), [])

    def test_mistakes_fail_the_deploy_instead_of_the_first_run(self):
        error = self.error_of(self.run_script, "true", schedule={"cron": "@daily", "time_zone": "Mars/Olympus"})
        self.assertIn("this host has no time zone Mars/Olympus", error.message)
        _, reply = self.deploy(self.client, {"job": (b"#!/no/python\n", True)}, ["job"], version="2",
                               schedule={"cron": "@daily"})
        self.assertEqual(reply["state"], "failed")
        self.assertIn("/no/python is not installed", reply["problem"])

    def test_a_failed_run_raises_an_alert_and_the_job_stays_scheduled(self):
        received = os.path.join(self.base, "alerts")
        self.client.ask("hooks", hooks=[{"on": ["crash"], "argv": ["/bin/sh", "-c", f"cat >>{received}"]}])
        self.run_script("[ -e go ] || { echo no database; exit 3; }", schedule=EVERY_SECOND)
        self.assertIn("exit status 3", self.last_run()["result"])
        wait_until(lambda: os.path.exists(received) and "\n" in read(received))
        alert = json.loads(read(received).splitlines()[0])
        self.assertEqual((alert["job"], alert["exit"]["last_lines"]), (True, ["no database"]))
        self.open_gate()
        wait_until(lambda: self.last_run()["succeeded"])
        status = self.one(self.client)
        self.assertEqual((status["state"], status["restarts"]), ("ready", 0))
        self.assertEqual({alert["exit"]["exit_status"] for alert in self.alerts()}, {3})

    def test_a_run_that_times_out_fails_even_if_it_exits_cleanly(self):
        self.run_script("trap 'exit 0' TERM; sleep 1000 & wait", schedule={**EVERY_SECOND, "timeout": 200},
                        stop_grace=2000)
        run = self.last_run()
        self.assertEqual((run["succeeded"], run["result"]), (False, "timed out after 200ms"))
        self.assertIn("timed out", self.alerts()[0]["text"])

    def test_runs_do_not_overlap_across_supervisors_and_generations(self):
        old, _ = self.run_script(f"echo old >>runs; {GATE}", schedule=EVERY_SECOND)
        self.wait_for_lines("runs", 1)
        self.replace_supervisor()
        self.assertIn("running_since", self.one(self.client)["job"])
        self.run_script("echo new >>runs", version="2", schedule=EVERY_SECOND)
        self.wait_for_event("the previous run had not finished")
        self.assertEqual(self.lines("runs"), ["old"])
        self.open_gate()
        self.assertEqual(self.wait_for_lines("runs", 3)[:3], ["old", "new", "new"])
        self.order("stop", generation=old["generation"], hold=False)
        self.assertEqual(self.alerts(), [])

    def test_a_reboot_reports_the_interrupted_run_and_skips_missed_ones(self):
        self.run_script(f"echo $$ >>runs; {GATE}", schedule=EVERY_SECOND)
        pid = int(self.wait_for_lines("runs", 1)[0])
        state_file = os.path.join(self.root, "shim", "state", "state.json")
        wait_until(lambda: "running_since" in read(state_file))
        self.kill_shim(restart=False)
        os.killpg(pid, signal.SIGKILL)
        wait_until(lambda: not alive(pid))
        state = json.loads(read(state_file))["body"]
        state["boot_id"] = "another"
        state["instances"][0]["job"]["handled_until"] = "2020-01-01T00:00:00Z"
        body = json.dumps(state, separators=(",", ":"), sort_keys=True)
        with open(state_file, "w") as file:
            file.write(f'{{"body":{body},"crc32c":"{crc32c(body):08x}","format":1,"kind":"state"}}\n')
        self.shim("start", "--root", self.root)
        self.client = self.connect(timeout=120)
        self.wait_for_lines("runs", 2)
        self.assertIn("interrupted", self.last_run()["result"])
        self.wait_for_event("skipped the runs due since 2020-01-01T00:00:01Z")
        self.assertEqual(len(self.alerts()), 1)


class PreStart(LifecycleTest):
    def test_it_runs_before_each_start(self):
        _, reply = self.run_script(f"echo main >>order; {IDLE}", pre_start=command("echo $WHO >>order"),
                                   env={"WHO": "hook"})
        self.assertEqual(self.wait_for_lines("order", 2), ["hook", "main"])
        self.assertEqual(self.alerts(), [])
        os.kill(reply["pid"], signal.SIGKILL)
        self.wait_for_lines("order", 4)
        self.order("restart")
        self.assertEqual(self.wait_for_lines("order", 6), ["hook", "main"] * 3)

    def test_a_failure_or_timeout_fails_the_start(self):
        _, reply = self.run_script("echo main >>order", pre_start=command("echo cache is corrupt; exit 4"))
        self.assertEqual((reply["state"], reply["exit"]["last_lines"]), ("failed", ["cache is corrupt"]))
        self.assertIn("pre_start: exit status 4", reply["problem"])
        _, reply = self.run_script("echo main >>order", pre_start=command(IDLE, timeout=100))
        self.assertEqual((reply["state"], reply["problem"]), ("failed", "pre_start timed out after 100ms"))
        self.assertEqual(self.lines("order"), [])

    def test_a_new_supervisor_waits_for_it_and_does_not_repeat_it(self):
        self.run_script(f"echo main >>order; {IDLE}", pre_start=command(f"echo hook >>order; {GATE}"), start=False)
        self.client.begin("start", instance=INSTANCE, caller=CALLER)
        self.wait_for_lines("order", 1)
        self.assertEqual(self.one(self.client)["note"], "running pre_start")
        self.replace_supervisor()
        self.assertEqual(self.one(self.client)["state"], "starting")
        self.open_gate()
        wait_until(lambda: self.one(self.client)["state"] == "ready")
        self.assertEqual(self.wait_for_lines("order", 2), ["hook", "main"])


class Reloads(LifecycleTest):
    def conf(self, name, generation=1):
        return self.path("generations", str(generation), "conf", name)

    def reconfigure_request(self, files, signal=signal.SIGHUP, **fields):
        spec = self.client.ask("generation", instance=INSTANCE, generation=1)
        return {"spec": {**spec, "config": files, **fields}, "caller": CALLER, "signal": signal}

    def reconfigure(self, files, **fields):
        return self.client.ask("reconfigure", **self.reconfigure_request(files, **fields))

    @unittest.skipUnless(shutil.which("nginx"), "needs nginx")
    def test_nginx_checks_each_rendering_before_it_is_used(self):
        def rendering(servers, generation=1):
            temp = "".join(f"{kind}_temp_path tmp;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
            main = (f"pid nginx.pid; error_log stderr; events {{}} "
                    f"http {{ access_log off; {temp} include {self.conf('upstream', generation)}; }}")
            return config(main=main, upstream=f"upstream app {{ {servers} }}")

        def check(generation):
            argv = ["nginx", "-t", "-e", "stderr", "-p", self.path("data"), "-c", self.conf("main", generation)]
            return {"argv": argv, "timeout": PATIENT}

        good, empty = rendering("server 127.0.0.1:1;"), rendering("")
        _, started = self.run_script(IDLE, config=good, check=check(1))
        for error in (self.error_of(self.reconfigure, empty),
                      self.error_of(self.order, "restart", files=self.reconfigure_request(empty))):
            self.assertEqual(error.code, "refused")
            self.assertIn(f"no servers are inside upstream in {self.conf('upstream')}", error.message)
        self.assertEqual(read(self.conf("upstream")), good[1]["content"])

        error = self.error_of(self.run_script, IDLE, config=rendering("", 2), check=check(2))
        self.assertIn("no servers are inside upstream", error.message)
        self.assertEqual(self.error_of(self.order, "start", generation=2).code, "not-found")

        self.reconfigure(rendering("server 127.0.0.1:2;"), signal=0, spec_digest="new")
        self.assertIn(":2;", read(self.conf("upstream")))
        status = self.one(self.client)
        self.assertEqual((status["pid"], status["spec_digest"]), (started["pid"], "new"))

    def test_a_slow_check_blocks_only_later_renderings_of_its_generation(self):
        self.run_script(IDLE, config=config(a="0"))
        check = command(f"cat {self.conf('a')} >>checked; {GATE}")
        renderings = [self.reconfigure_request(config(a=text), signal=0, check=check) for text in ("1\n", "2\n")]
        requests = [self.client.begin("reconfigure", **one) for one in renderings]
        self.wait_for_lines("checked", 1)
        self.assertEqual(self.one(self.client)["state"], "ready")
        self.assertEqual((self.lines("checked"), read(self.conf("a"))), (["1"], "0"))
        self.open_gate()
        for request in requests:
            self.client.finish(request)
        self.assertEqual((self.lines("checked"), read(self.conf("a"))), (["1", "2"], "2\n"))
        error = self.error_of(self.reconfigure, config(a="3"), check=command(IDLE, timeout=50))
        self.assertIn("timed out after 50ms", error.message)

    def test_a_failed_reload_command_restores_the_previous_files(self):
        reload = command(f"echo $CLUSTERCTL_PID >>reloads; grep good {self.conf('a')} || {{ echo rejected; exit 1; }}")
        _, started = self.run_script(IDLE, config=config(a="good 1"), reload=reload)
        self.reconfigure(config(a="good 2"))
        error = self.error_of(self.reconfigure, config(a="bad"))
        self.assertEqual(error.code, "failed")
        self.assertRegex(error.message, r"the reload failed: sh: exit status 1\n  rejected$")
        self.assertEqual(read(self.conf("a")), "good 2")
        self.order("signal", signal=signal.SIGHUP, reload=True)
        self.assertEqual(self.lines("reloads"), [str(started["pid"])] * 3)

    def test_the_reload_signal_replaces_the_default(self):
        self.run_script("trap 'echo USR2 >>log' USR2; echo up >>log; while :; do sleep 0.05; done",
                        reload_signal=signal.SIGUSR2)
        self.wait_for_lines("log", 1)
        self.reconfigure([])
        self.assertEqual(self.wait_for_lines("log", 2), ["up", "USR2"])


class Programs(LifecycleTest):
    def test_instances_of_one_release_have_their_own_shared_paths(self):
        run = f'cd "$(dirname "$(realpath "$0")")/.."; echo $CLUSTERCTL_INSTANCE >>public/uploads/who; {IDLE}'
        small = {"public/uploads/.keep": (b"", False), "public/index": (b"hi", False), "www": "public"}
        large = {**small, **{f"lib/{n}": (b"", False) for n in range(300)}}
        for index, version, files in ((0, "1", small), (1, "1", small), (2, "2", large)):
            _, reply = self.run_script(run, files, index=index, version=version, shared=["public/uploads"],
                                       workdir="www")
            self.assertEqual(reply["state"], "ready", reply)
            self.assertEqual(self.wait_for_lines("public/uploads/who", 1, index), [f"svc/{index}"])
        self.assertEqual([item["problems"] for item in self.client.items("verify")], [[]] * 5)

        linked = self.path("generations", "1", "release", "public", "index")
        os.unlink(linked)
        self.order("restart")
        self.assertEqual(read(linked), "hi")
        self.wait_for_lines("public/uploads/who", 2)
        self.order("forget")
        wait_until(lambda: sorted(os.listdir(self.path())) == ["core", "data", "log"])
        self.assertEqual(self.lines("public/uploads/who"), ["svc/0"] * 2)

    def test_a_shared_path_below_a_link_is_refused_and_its_target_is_untouched(self):
        logs = os.path.join(self.base, "storage", "logs")
        os.makedirs(logs)
        _, reply = self.run_script(IDLE, {"storage": os.path.dirname(logs)}, shared=["storage/logs"])
        self.assertIn("cannot share storage/logs: storage is not a directory", reply["problem"])
        self.assertTrue(stat.S_ISDIR(os.lstat(logs).st_mode))

    def test_working_directories(self):
        release = os.path.join(self.root, "services", "svc", "1.0")
        for workdir, expected in ((".", release), ("bin", f"{release}/bin"), (self.base, self.base)):
            _, reply = self.run_script(IDLE, workdir=workdir)
            self.assertEqual(os.readlink(f"/proc/{reply['pid']}/cwd"), os.path.realpath(expected))
        self.assertIn("/no/where", self.run_script(IDLE, workdir="/no/where")[1]["problem"])

    def test_a_bare_name_comes_from_the_release_or_else_from_path(self):
        self.deploy(self.client, {"true": script(f"echo own >>log; {IDLE}")}, ["true"])
        self.assertEqual(self.wait_for_lines("log", 1), ["own"])
        files = {"app": (b"#!/no/node\n", True)}
        self.assertEqual(self.deploy(self.client, files, ["sleep", "1000"], version="2")[1]["state"], "ready")
        for argv, env, problem in ((["sleep"], {"PATH": "/no/bin"}, "none in PATH (/no/bin)"),
                                   (["app"], {}, "its interpreter /no/node is not installed")):
            self.assertIn(problem, self.deploy(self.client, files, argv, version="2", env=env)[1]["problem"])

    def test_a_link_to_a_host_program_runs_by_its_path_in_the_release(self):
        _, reply = self.deploy(self.client, {"bin/sleep": shutil.which("sleep")}, ["bin/sleep", "1000"])
        self.assertEqual(reply["state"], "ready", reply)
        self.assertEqual(read(f"/proc/{reply['pid']}/cmdline"), f"{self.root}/services/svc/1.0/bin/sleep\x001000\0")

    def test_a_generation_needs_no_release(self):
        _, reply = self.new_generation(self.client, "", ["sleep", "1000"], no_release=True)
        self.assertEqual(reply["state"], "ready", reply)
        self.assertEqual(self.order("restart")["state"], "ready")
        self.assertEqual([p for p in self.client.ask("doctor").get("problems", []) if "svc" in p], [])


class Policies(LifecycleTest):
    def test_a_stateful_instance_never_has_two_processes(self):
        self.run_script(IDLE, stateful=True)
        self.assertNotIn("has_data", self.one(self.client))
        self.open_gate()
        self.assertTrue(self.one(self.client)["has_data"])
        for stateful in (True, False):
            new = self.run_script(IDLE, stateful=stateful, start=False)
            error = self.error_of(self.order, "start", generation=new["generation"])
            self.assertEqual(error.code, "refused")
            self.assertIn("generation 1 still uses its data directory", error.message)
        self.order("stop", generation=1, hold=False)
        self.assertEqual(self.order("start", generation=new["generation"])["state"], "ready")

    def test_stop_can_signal_the_main_process_before_its_workers(self):
        worker = "trap 'echo worker >>log; exit' TERM; echo up >>log; while :; do sleep 0.05; done"
        main = "trap 'sleep 0.3; echo main >>log; exit' TERM; bin=$(dirname $0); $bin/worker & wait"
        self.run_script(main, {"bin/worker": script(worker)}, stop_main_only=True)
        self.wait_for_lines("log", 1)
        self.assertNotIn("killed", self.order("stop", hold=True))
        self.assertEqual(self.lines("log"), ["up", "main", "worker"])

    def test_memory_above_the_threshold_restarts_without_a_limit(self):
        self.run_script(f"echo up >>log; {IDLE}",
                        restart={**RESTART, "limit_count": 0, "unlimited": True, "memory_above": 1024})
        self.wait_for_lines("log", 2)
        alert = self.alerts()[0]
        self.assertEqual(alert["alert"], "unhealthy")
        self.assertIn("its memory stayed above", alert["text"])

    @needs_root
    def test_capabilities_are_ambient(self):
        _, reply = self.run_script(IDLE, user="nobody", capabilities=["net_bind_service"])
        status = read(f"/proc/{reply['pid']}/status")
        for line in ("CapEff:\t0000000000000400", "CapAmb:\t0000000000000400"):
            self.assertIn(line, status)
        self.assertIn("not a capability", self.error_of(self.run_script, IDLE, capabilities=["fly"]).message)

    def test_a_udp_port_is_tested_as_udp(self):
        with socket.socket(type=socket.SOCK_DGRAM) as holder:
            holder.bind(("127.0.0.1", 0))
            wish = {"name": "dns", "fixed": holder.getsockname()[1], "udp": True}
            self.assertIn("held by another process", self.error_of(self.run_script, IDLE, ports=[wish]).message)
        spec = self.run_script(IDLE, ports=[{"name": "dns", "udp": True}], udp_ports=["dns"], start=False)
        with socket.socket(type=socket.SOCK_DGRAM) as holder:
            holder.bind(("127.0.0.1", spec["ports"]["dns"]))
            self.assertEqual(self.order("start")["port_taken"], ["dns"])

    def test_secrets_reach_neither_the_journal_nor_replies(self):
        secret = {"env": {"KEY": "hunter2-a\nhunter2-b"}, "secrets": ["hunter2-a\nhunter2-b"]}
        leak = 'echo "key: $KEY"; exit 1'
        _, reply = self.run_script(leak, ready={"kind": "notify"}, **secret)
        self.assertEqual(reply["exit"]["last_lines"], ["key: (secret)", "(secret)"])
        error = self.error_of(self.run_script, leak, check=command(leak), **secret)
        self.assertIn("key: (secret)", error.message)
        self.wait_for_event("the check rejected")
        files = glob.glob(f"{self.root}/shim/journal/*") + [f"{self.root}/shim/state/state.json"]
        for text in [*map(read, files), json.dumps(self.status(self.client))]:
            self.assertNotIn("hunter2", text)

    @needs_root
    def test_private_files_belong_to_the_service_alone(self):
        self.run_script(IDLE, user="nobody", private_files=True, config=config(key="x"))
        info = os.stat(self.path("current", "conf", "key"))
        self.assertEqual((stat.S_IMODE(info.st_mode), info.st_uid), (0o600, pwd.getpwnam("nobody").pw_uid))


if __name__ == "__main__":
    unittest.main()
