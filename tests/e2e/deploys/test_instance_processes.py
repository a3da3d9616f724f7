"""Which processes are an instance, and how long a stop waits for them."""

import pathlib
import unittest

from harness import SharedCluster, wait_for

SERVER = "exec python3 -m http.server $PORT"
# Saves for 13 s, which is longer than the grace period of a process without data.
SAVER = """trap 'for i in $(seq 13); do echo $i; sleep 1; done >rows; exit 0' TERM
touch ready.pid; while :; do sleep 1 & wait; done"""
IDLER = "trap 'touch stopping.pid' TERM; touch ready.pid; while :; do sleep 1000 & wait; done"


class OneHost(SharedCluster):
    HOSTS = 1

    def deploy(self, service, start, inner, more=""):
        self.c.manifest(service, f"service: {service}\nplace: {{hosts: [host1]}}\nrun: [bin/run]\n"
                                 f"upgrade: {{observe: 0s, drain: 0s}}\n{more}")
        self.c.release(service, "1", {"bin/run": f"#!/bin/sh\ninner=$(dirname $0)/inner\n{start}\n",
                                      "bin/inner": f"#!/bin/sh\n{inner}\n"})
        return self.c.run("deploy", service, "1")

    def data(self, service, name):
        return pathlib.Path(self.c.live_path(1, f"services/{service}/instances/0/data/{name}"))

    def stops(self, service):
        return [one["text"] for one in self.c.events() if one.get("service") == service and one["kind"] == "stop"]


class Wrappers(OneHost):
    def test_a_server_in_another_session_is_ready_counted_and_stopped(self):
        for service, start in {"child": "setsid --fork --wait $inner",
                               "orphan": "setsid --fork $inner; exec sleep 1000",
                               "unmarked": "setsid --fork --wait prlimit --locks=unlimited "
                                           "env -i PORT=$PORT $inner"}.items():
            with self.subTest(service):
                done = self.deploy(service, start, SERVER, "ports: {main: auto}\nhealth: {start_timeout: 60s}\n")
                self.assertNotIn("none of its own processes", done.stderr + done.stdout)
                self.assertGreater(self.c.instances(service)[f"{service}/0"]["processes"], 1)
                self.c.run("stop", service, "--yes")
                self.assertEqual(self.c.processes(1, "http[.]server"), [])

    def test_a_listener_of_an_unknown_owner_passes_with_a_warning(self):
        self.c.bed.exec(1, "setsid -f sh -c 'until [ -e /opt/clusterctl/services/proxied/instances/0/data/asks.pid ];"
                           "do sleep 0.1; done; sleep 0.1; timeout 100 nc -lk 7411' </dev/null >/dev/null 2>&1")
        done = self.deploy("proxied", "touch asks.pid; exec sleep 1000", "", "ports: {main: 7411}\n")
        self.assertIn("none of its own processes", done.stderr + done.stdout)


class Saving(OneHost):
    def restart_and_count_rows(self, service, more):
        self.deploy(service, "$inner\necho ended", SAVER, more)
        wait_for(self.data(service, "ready.pid").exists)
        self.c.run("restart", service, "--yes")
        return len(self.data(service, "rows").read_text().split())

    def test_a_database_below_a_script_finishes_its_save(self):
        self.assertEqual(self.restart_and_count_rows("db", "stateful: true\n"), 13)

    def test_so_does_a_service_with_files_and_without_the_key(self):
        self.assertEqual(self.restart_and_count_rows("notes", ""), 13)


class Idling(OneHost):
    def deploy_idler(self, service):
        self.deploy(service, "exec $inner", IDLER, "stateful: true\n")
        wait_for(self.data(service, "ready.pid").exists)

    def test_a_stateful_process_that_does_no_work_is_killed(self):
        self.deploy_idler("idle")
        done = self.c.run("restart", "idle", "--yes", check=2)
        self.assertIn("`stop.grace`", done.stderr + done.stdout)
        self.assertIn("without work: killed", " ".join(self.stops("idle")))

    def test_a_log_line_does_not_count_as_saving(self):
        self.deploy("chatty", "echo x >rows; exec 3>>app.log; exec $inner",
                    "trap : TERM; touch ready.pid; while :; do echo alive >&3; sleep 1; done")
        wait_for(self.data("chatty", "ready.pid").exists)
        self.c.run("restart", "chatty", "--yes")
        self.assertIn("without work: killed", " ".join(self.stops("chatty")))

    def test_signal_kill_ends_the_stop_of_a_command_that_has_the_lock(self):
        self.deploy_idler("stuck")
        self.c.edit("stuck", "stateful: true", "stateful: true\nstop: {grace: 1h}")
        self.c.run("apply", "stuck")
        restart = self.enterContext(self.c.start("restart", "stuck", "--yes"))
        self.addCleanup(restart.kill)
        wait_for(self.data("stuck", "stopping.pid").exists)
        self.c.run("signal", "KILL", "stuck")
        restart.communicate(timeout=120)
        self.assertEqual((restart.returncode, self.c.instances("stuck")["stuck/0"]["state"]), (2, "ready"))


if __name__ == "__main__":
    unittest.main()
