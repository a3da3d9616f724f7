"""A failed command says each thing once, and ends with what to type next and what serves. See simulated.py."""

import http.server
import json
import subprocess
import threading
import unittest

from harness import CLUSTERCTL
from simulated import Scenarios, simulated_hosts


@simulated_hosts
class FailureMessages(Scenarios):
    def break_starts(self, is_broken):
        usual = self.c.bed.behavior
        self.c.bed.behavior = lambda process, host: (
            {"crashes": True, "exit_status": 3} if is_broken(process["service"], process["version"])
            else usual(process, host))

    def last_lines(self, *command, check):
        return self.c.run(*command, check=check).stdout.splitlines()[-3:]

    def test_a_deploy_names_the_exit_once_and_counts_what_serves(self):
        self.deployed("api", "1")
        self.c.release("api", "2")
        self.break_starts(lambda _service, version: version == "2")
        said = self.c.run("deploy", "api", "2", check=3).stdout
        self.assertEqual(said.count("exit status 3"), 1, said)
        self.assertIn("api/0 on host1: the new process failed: exit status 3", said)
        self.assertRegex(said, r"api now: 2 instances serve version 1\napi 2: failed .*; version 1 is back\n$")

    def test_a_deploy_that_leaves_an_instance_down_does_not_sound_like_a_recovery(self):
        self.deployed("api", "1")
        self.c.release("api", "2")
        usual = self.c.bed.behavior
        self.c.bed.behavior = lambda process, host: {"crashes": True} if host == "host1" else usual(process, host)
        self.c.bed.ask("kill-process", host=1, pid=self.c.bed.processes(1)[0]["pid"])
        self.c.bed.ask("sleep", ms=6000)
        done = self.c.run("deploy", "api", "2", check=None)
        self.assertIn("if host1 is at fault rather than the release, run 'clusterctl stop api/0'", done.stdout)
        self.assertIn("version 1 is back, but api/0 is not serving\n", done.stdout)

    def test_a_failed_deploy_does_not_call_a_stopped_instance_down(self):
        self.deployed("api", "1")
        self.c.release("api", "2")
        self.c.run("stop", "api/1", "--yes")
        self.break_starts(lambda _service, version: version == "2")
        self.assertRegex(self.c.run("deploy", "api", "2", check=3).stdout, "; version 1 is back\n$")

    def test_a_deploy_of_an_application_counts_what_serves_of_each_process(self):
        self.c.web("app", more="processes: {web: {}, worker: {place: {hosts: [host3]}}}\n")
        for version in "1", "2":
            self.c.release("app", version)
            for process in "app-web", "app-worker":
                self.c.bed.programs[process, version] = self.c.bed.programs["app", version]
        self.c.run("deploy", "app", "1")
        self.break_starts(lambda service, version: (service, version) == ("app-worker", "2"))
        said = self.c.run("deploy", "app", "2", check=3).stdout
        self.assertIn("next: clusterctl logs app-worker/0 --host host3\n", said)
        self.assertIn("app-web now: 2 instances serve version 1\napp-worker now: 1 instance serves version 1", said)

    def test_a_deploy_that_meets_a_full_host_advises_an_option_that_works(self):
        self.deployed("api", "2", "1")
        self.c.bed.ask("fill-disk", host=2)
        refused = self.c.run("deploy", "api", "2", check=None)
        self.assertIn("add --skip-unreachable", refused.stdout + refused.stderr)
        said = self.c.run("deploy", "api", "2", "--skip-unreachable", check=2).stdout
        self.assertIn("api now: 1 instance serves version 1, and 1 instance serves version 2", said)

    def test_an_apply_that_loses_a_host_advises_an_option_that_works(self):
        self.deployed("api", "1")
        self.c.append("services/api.yaml", "env: {MODE: b}\n")
        _, failed = self.c.run_faulty(1, "exec", "apply", "--yes", name="start", command=lambda: self.c.bed.cut(2))
        self.assertEqual(failed.returncode, 3)
        self.assertIn("add --skip-unreachable", failed.stdout)
        self.c.run("apply", "--yes", "--skip-unreachable", check=4)
        self.assertEqual([one["env"]["MODE"] for one in self.c.bed.processes(1)], ["b"])

    def test_a_start_that_times_out_names_its_reason_once(self):
        self.deployed("api", "1")
        self.c.release("api", "2", mode="never-ready")
        said = self.c.run("deploy", "api", "2", check=3).stdout
        self.assertEqual([said.count(words) for words in ("not ready within", "503", "ended with")], [1, 1, 1], said)

    def test_an_edit_that_a_full_host_cannot_store_advises_making_room(self):
        self.deployed("api", "1")
        self.c.append("services/api.yaml", "env: {MODE: b}\n")
        self.c.bed.ask("fill-disk", host=2)
        said = self.c.run("apply", "--yes", check=None).stderr
        self.assertNotIn("pushing", said)
        self.assertIn("make room there, then repeat the command; or add --skip-unreachable", said)
        self.assertNotIn("repair that host", said)

    def test_alerts_warns_that_no_master_leads(self):
        self.deployed("api", "1")
        self.assertIn("no master leads", self.c.run("alerts").stderr)

    def test_a_restart_ends_with_the_log_to_read_and_what_serves(self):
        self.deployed("api", "1")
        self.break_starts(lambda *_: True)
        advice, serving, result = self.last_lines("restart", "api", check=2)
        self.assertEqual(advice, "next: clusterctl logs api/0 --host host1")
        self.assertEqual(serving, "api now: 1 instance serves version 1")
        self.assertRegex(result, "0 of 2 instances done in .*, 1 failed, 1 not attempted$")

    def test_a_stop_on_a_full_host_advises_making_room(self):
        self.deployed("api", "1")
        self.c.bed.ask("fill-disk", host=2)
        said = self.c.run("stop", "api/1", "--yes", check=2).stdout
        self.assertRegex(said, "1 of 1 instance done in .*, but api/1 may start again if host2 reboots")
        self.assertIn("next: make room on host2, then repeat the command\napi now: 1 instance serves version 1", said)

    def test_a_scale_does_not_call_a_host_down_on_which_an_instance_has_failed(self):
        self.c.append("cluster.yaml", "groups: {pool: [host3]}\n")
        self.deployed("api", "1", place="{group: pool, count: 1}")
        self.break_starts(lambda *_: True)
        done = self.c.run("scale", "api", "2", check=3)
        self.assertIn("warning: api: no other host can take api/1 (its place has no more)", done.stderr)
        self.assertIn("api now: 1 instance serves version 1\napi: not scaled", done.stdout)

    def test_a_failed_move_says_what_serves(self):
        self.c.append("cluster.yaml", "groups: {pool: [host1, host3]}\n")
        self.deployed("api", "1", place="{group: pool, count: 1}")
        self.break_starts(lambda *_: True)
        self.assertEqual(self.last_lines("migrate", "api/0", "--to", "host3", check=3)[:2],
                         ["next: clusterctl doctor --limit host3", "api now: 1 instance serves version 1"])

    def test_status_offers_one_rollback_for_several_crashing_instances(self):
        self.deployed("api", "1", "2")
        self.break_starts(lambda _service, version: version == "2")
        for host in 1, 2:
            self.c.bed.ask("kill-process", host=host, pid=self.c.bed.processes(host)[0]["pid"])
        self.c.bed.ask("sleep", ms=6000)
        said = self.c.run("status", check=None).stdout
        self.assertEqual((said.count("clusterctl logs api/"), said.count("clusterctl rollback api")), (2, 1), said)


class OlderMaster(unittest.TestCase):
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            body = json.dumps({"format": 1, "code": "usage", "error": "unknown key"}).encode()
            self.send_response(400)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    def test_a_master_that_rejects_a_valid_request_is_to_be_upgraded(self):
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), self.Handler))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        env = {"CLUSTERCTL_SERVER": f"http://127.0.0.1:{server.server_port}", "CLUSTERCTL_TOKEN": "cctl_" + "0" * 64}
        done = subprocess.run([CLUSTERCTL, "status"], capture_output=True, text=True, timeout=120, env=env)
        self.assertEqual(done.returncode, 64, done.stderr)
        self.assertIn("clusterctl serve --install", done.stderr)


if __name__ == "__main__":
    unittest.main()
