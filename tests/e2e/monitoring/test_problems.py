"""The list of problems in the commands and the API, the timeline's memory, and searches in logs."""

import contextlib
import shutil
import unittest

from harness import SharedCluster, wait_for
from serve_harness import Master

SECRET = "hunter2-in-the-log"
SERVICE = """
service: {name}
release: none
place: {{hosts: [{host}]}}
run: [sh, -c, '{script}']
restart: {{policy: always, backoff: 100ms..200ms, limit: "1000 in 1m"}}
"""


class Problems(SharedCluster):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.c.write("token", SECRET)
        cls.c.manifest("talker", SERVICE.format(
            name="talker", host="host1", script='seq 300; echo "token $TOKEN"; exec sleep 600')
            + 'secrets: {token: {file: token}}\nenv: {TOKEN: "{{secret.token}}"}\n')
        cls.c.run("deploy", "talker")

    def deploy(self, name, host, script):
        self.c.manifest(name, SERVICE.format(name=name, host=host, script=script))
        self.c.run("deploy", name)

    def test_commands_and_the_master_agree_about_a_crash_loop(self):
        self.deploy("crashy", "host2", "while [ ! -e crash ]; do sleep 0.1; done; exit 3")
        self.addCleanup(self.c.run, "retire", "crashy", "-y")
        self.c.run("run", "crashy", "--", "touch", "crash")

        def crashing(problems):
            return [one["id"] for one in problems if one["kind"] == "crashing" and one["count"] >= 3]

        with Master(self.c) as master:
            expected = wait_for(lambda: crashing(master.get("problems")["problems"]), what="the problem")
            self.assertEqual(expected, ["crashing/host2/crashy/0"])
            for command in ("status", "doctor"):
                self.assertEqual(crashing(self.c.json(command, check=None)["problems"]), expected)
                self.assertIn("next: clusterctl logs crashy/0", self.c.run(command, check=(0, 2)).stdout)
            [problem] = master.get("problems", service="crashy")["problems"]
            self.assertEqual(problem["next"][0]["command"], "clusterctl logs crashy/0")
            rows = master.get("timeline", service="crashy", since="1h")["entries"]
            [folded] = [row for row in rows if row["kind"] == "crash"]
            self.assertGreaterEqual(folded["count"], 3)

    def test_an_outage_is_one_problem_and_outlives_the_master(self):
        for name in ("first", "second"):
            self.deploy(name, "host3", "exec sleep 600")
        with Master(self.c) as master:
            master.await_leader()
            wait_for(lambda: master.get("overview")["hosts"]["up"] == 3, what="the master's sessions")
            self.c.bed.kill(3)
            wait_for(lambda: master.get("hosts/host3")["state"] == "down", what="the verdict")
            [problem] = master.get("problems", service="first")["problems"]
            self.assertEqual((problem["id"], problem["services"]), ("host/host3//", ["first", "second"]))
            self.assertEqual(self.c.run("restart", "talker").stderr.count("host3"), 1)
            self.c.bed.boot(3)
            self.c.await_host(3)
            master.stop()
        with Master(self.c) as master:
            self.assertIn("host-down", [row["kind"] for row in master.get("timeline", host="host3")["entries"]])

    def test_the_leader_ends_a_timed_pause(self):
        self.c.run("failover", "pause", "soon", check=64)
        self.c.run("failover", "pause", "1s")
        self.assertIsNotNone(self.c.json("status")["master"]["failover_paused_by"])
        with Master(self.c):
            wait_for(lambda: self.c.json("status")["master"]["failover_paused_by"] is None, what="the end of the pause")

    def test_logs_are_searched_on_the_host_and_masked_in_the_api(self):
        def texts(*options):
            return [line.split(" ", 2)[2] for line in self.c.run("logs", "talker/0", *options).stdout.splitlines()]

        wait_for(lambda: texts("--grep", "hunter2"), what="the last line")
        self.assertEqual(texts("--grep", "17", "-n", "2"), ["179", "217"])
        self.assertEqual(texts("--until", "1h"), [])
        with Master(self.c) as master, contextlib.ExitStack() as streams:
            self.assertEqual(master.get("logs", service="talker", grep="hunter2")["lines"], [])
            found = master.get("logs", service="talker", grep="token")["lines"][-1]["text"]
            self.assertNotIn(SECRET, found)
            settings = master.request("GET", "/api/v1/services/talker/settings", check=200)
            self.assertEqual(settings.json["names"]["env"], ["TOKEN"])
            self.assertNotIn(b"seq 300", settings.body)
            for _ in range(3):
                stream = streams.enter_context(master.stream("logs?service=talker&follow=true&lines=5"))
                self.assertEqual(stream.until("line", lambda line: "token" in line["text"])["text"], found)


class WithoutQuorum(SharedCluster):
    def test_status_and_doctor_report_a_failed_instance(self):
        manifest = SERVICE.format(name="lone", host="host1", script="until [ -e crash ]; do sleep 0.1; done; exit 3")
        self.c.manifest("lone", manifest.replace("1000 in", "1 in"))
        self.c.run("deploy", "lone")
        self.c.run("run", "lone", "--", "touch", "crash")
        wait_for(lambda: self.c.instances("lone", check=None)["lone/0"]["state"] == "failed", what="its last crash")
        for host in 2, 3:
            self.c.bed.kill(host)
        self.assertIn("next: clusterctl logs lone/0", self.c.run("status", check=None).stdout)
        found = {one["check"]: (one["level"], one["do"]) for one in self.c.json("doctor", check=2)["findings"]}
        self.assertEqual(found["service"], ("bad", "clusterctl logs lone/0"))
        self.assertEqual(found["quorum"], ("bad", "bring the members back, then run clusterctl registry status"))
        self.assertIn("restart lone/0 --without-quorum", self.c.run("status", check=None).stdout)


class LostRegistry(SharedCluster):
    def wipe(self, *hosts):
        for host in hosts:
            self.c.bed.kill(host)
            shutil.rmtree(self.c.bed.root(host) / "opt/clusterctl/shim/acceptor")
        for host in hosts:
            self.c.bed.boot(host)
        self.c.run("bootstrap")

    def test_the_advice_repairs_one_member_and_all(self):
        for name in "first", "second":
            self.c.manifest(name, SERVICE.format(name=name, host="host1", script="exec sleep 600"))
            self.c.run("deploy", name)
        self.wipe(3)
        for command in "status", "doctor":
            self.assertIn("next: clusterctl registry members replace host3", self.c.run(command, check=None).stdout)
        self.wipe(1, 2)
        self.c.run("deploy", "first")
        self.assertIn("clusterctl deploy second system", self.c.run("status").stdout)
        self.c.run("deploy", "second", "system")
        self.c.run("status", "--fail-on", "warning")


if __name__ == "__main__":
    unittest.main()
