"""An incident, handled with nothing but a token."""

import json
import unittest
from pathlib import Path

from ci_runner import Runner
from harness import Program, SharedCluster, wait_for
from serve_harness import Master

# Calls each address in turn, without a retry, and logs the PID that answered. It reads its config at each round.
CLIENT = """#!/usr/bin/python3 -S
import os, re, signal, socket, sys, time
signal.signal(signal.SIGHUP, signal.SIG_IGN)
while True:
    for address in (os.environ.get("API") or open(sys.argv[1]).read()).split():
        try:
            host, port = address.split(":")
            with socket.create_connection((host, int(port)), 60) as peer, peer.makefile() as answer:
                peer.sendall(b"GET / HTTP/1.0\\r\\n\\r\\n")
                print("answered", re.search(r'"pid": (\\d+)', answer.read())[1], address, flush=True)
        except (OSError, TypeError) as error:
            print("FAILED", address, error, flush=True)
        time.sleep(0.05)
"""
LINKED = """
service: linked
place: {hosts: [host1]}
run: [bin/client]
connect: {api: api}
env: {API: "{{connect.api.host}}:{{connect.api.port}}"}
"""
TEMPLATED = """
service: templated
place: {hosts: [host2]}
run: [bin/client, "{{conf_dir}}/peers"]
depends_on: [api]
on_change: {api: reload}
config: [{template: peers.mustache, path: peers}]
"""
PEERS = "{{#services.api}}{{address}}:{{port.main}}\n{{/services.api}}"


class WithMaster(SharedCluster):
    HOSTS = 2

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.c.append("cluster.yaml", "groups: {pool: [host1, host2]}\n")
        cls.c.run("bootstrap")

    def start_master(self):
        self.c.run("token", "add", "first")
        master = self.enterContext(Master(self.c))
        wait_for(lambda: master.get("overview")["hosts"]["up"] == self.HOSTS, what="the master's sessions")
        return master

    def holder(self, master, name, *options):
        return Runner(self.c.directory, master.url, self.c.run("token", "add", name, *options).stdout.strip())

    def deploy(self, service, count):
        self.c.web(service, place=f"{{group: pool, count: {count}}}", start_timeout="10m", more="user: nobody\n")
        self.c.release(service, "1")
        self.c.run("deploy", service, "1")


class Incident(WithMaster):
    def test_scale_take_out_and_go_back_without_a_failed_request(self):
        c = self.c
        self.deploy("api", 4)
        c.template("peers.mustache", PEERS)
        for name, manifest in (("linked", LINKED), ("templated", TEMPLATED)):
            c.manifest(name, manifest)
            c.release(name, "1", {"bin/client": CLIENT})
            c.run("deploy", name, "1")
        # The first instance of version 2 serves, and the second holds the rollout up.
        c.release("api", "2", {"bin/server": c.script("api", "2", Program()).replace(
            'MODE == "never-ready"', 'os.environ["CLUSTERCTL_INSTANCE"] != "api/0"')})
        master = self.start_master()
        on_call = self.holder(master, "on-call", "--role", "operate")
        pipeline = self.holder(master, "pipeline", "--role", "deploy", "--service", "api")

        def listed():
            [config] = Path(c.live_path(2)).rglob("peers")
            return config.read_text().split()

        def instances():
            return json.loads(on_call.run("-o", "json", "status", "api").stdout)["instances"]

        def await_calls(of_instances):
            wanted = [f"answered {one['pid']} " for one in of_instances]
            for client in ("linked", "templated"):
                wait_for(lambda client=client: all(
                    line in on_call.run("logs", client, "-n", "200").stdout for line in wanted), what=client)

        await_calls(instances())
        self.assertIn("8 instances", on_call.run("scale", "api", "8").stdout)
        self.assertIn("scaled to 8 instances by token:on-call", on_call.run("status", "api").stdout)
        self.assertIn("scaled to 8", c.run("plan", "api").stdout)
        await_calls(instances())

        sick = instances()[2]
        on_call.run("drain", "api/2")
        self.assertEqual((instances()[2]["pid"], instances()[2]["drained"], len(listed())), (sick["pid"], True, 7))
        on_call.run("undrain", "api/2")
        self.assertEqual((instances()[2]["pid"], len(listed())), (sick["pid"], 8))

        with pipeline.start("deploy", "api", "2") as (job, output):
            wait_for(lambda: "2" in c.versions("api") and len(instances()) > 8, what="the rollout's second batch")
            self.assertIn("--interrupt", on_call.run("rollback", "api", check=6).stderr)
            on_call.run("rollback", "api", "--interrupt")
            self.assertEqual(job.wait(120), 3)
            self.assertIn("token:on-call", output())
        self.assertEqual(c.versions("api"), ["1"] * 8)

        on_call.run("scale", "api", "--reset")
        self.assertEqual((c.versions("api"), len(listed())), (["1"] * 4, 4))
        await_calls(instances())
        for client in ("linked", "templated"):
            self.assertEqual(on_call.run("logs", client, "--grep", "FAILED", check=None).stdout, "")
        history = json.loads(on_call.run("-o", "json", "history", "api").stdout)["entries"]
        self.assertEqual([one["action"] for one in history if one["who"].startswith("token:on-call")],
                         ["scale", "drain", "undrain", "rollback", "scale"])


class Interrupts(WithMaster):
    def test_a_deploy_token_cannot_interrupt_an_apply_that_names_its_version(self):
        self.deploy("api", 1)
        self.c.release("api", "2", mode="never-ready")
        pipeline = self.holder(self.start_master(), "pipeline", "--role", "deploy", "--service", "api")
        running = self.c.start("apply", "--yes", "--set", "api=2")
        self.addCleanup(running.communicate)
        self.addCleanup(running.kill)
        wait_for(lambda: any(one["version"] == "2" for one in self.c.json("status", "api", check=None)["instances"]),
                 what="the rollout")
        self.assertIn("apply", pipeline.run("rollback", "api", "--interrupt", check=77).stderr)
        self.assertIsNone(running.poll())


class Roles(WithMaster):
    CHANGES = ("scale api 3", "scale api --reset", "drain api/0", "undrain api/0", "rollback api --interrupt",
               "start api", "stop api --yes", "signal HUP api/0", "undrain host1")
    READS = ("events api", "resolve api", "top api -n 1")
    ROUTES = (("scale", {"count": 3}), ("drain", {"index": 0}), ("undrain", {"index": 0}),
              ("rollback", {"interrupt": True}))

    def test_each_token_has_only_its_rights(self):
        c = self.c
        for service, count in (("api", 2), ("other", 1)):
            self.deploy(service, count)
        master = self.start_master()
        reader = self.holder(master, "reader", "--role", "read")
        stranger = self.holder(master, "stranger", "--role", "deploy", "--service", "other")
        owner = self.holder(master, "owner", "--role", "deploy", "--service", "api")
        before = self.pids("api"), c.endpoints("api"), c.json("history", "api")

        for holder in (reader, stranger):
            for command in self.CHANGES:
                holder.run(*command.split(), check=77)
            for action, body in self.ROUTES:
                master.request("POST", f"/api/v1/services/api/{action}", body, holder.variables["CLUSTERCTL_TOKEN"],
                               check=403)
        for command in self.READS:
            self.assertEqual(stranger.run(*command.split(), check=77).stdout, "")
            for holder in (reader, owner):
                shown = holder.run(*command.split()).stdout
                self.assertIn("api/0", shown)
                self.assertNotIn("other/0", shown)
        for command in ("events", "top -n 1", "stop --host host1 --yes", "signal HUP --host host1"):
            stranger.run(*command.split(), check=77)
        for command in ("scale api 3", "scale api --reset", "drain api/0", "undrain api/0"):
            owner.run(*command.split(), check=77)
        token = owner.variables["CLUSTERCTL_TOKEN"]
        for action, body in self.ROUTES[:3]:
            master.request("POST", f"/api/v1/services/api/{action}", body, token, check=403)
        self.assertIn("needs SSH", owner.run("cores", "api", check=64).stderr)

        operator = self.holder(master, "operator", "--role", "operate")
        for command, code, text in (("scale api 0", 64, "clusterctl stop api"), ("scale api", 64, "--reset"),
                                    ("scale api 2 --reset", 64, "--reset"), ("scale api many", 64, "many"),
                                    ("drain api/7", 64, "api/7"), ("drain api", 64, "api/"),
                                    ("stop clusterctl-master", 64, "needs SSH"),
                                    ("rollback api --interrupt", 77, "no rollout is running")):
            self.assertIn(text, operator.run(*command.split(), "--yes", check=code).stderr)
        self.assertEqual((self.pids("api"), c.endpoints("api"), c.json("history", "api")), before)

        for command in ("signal HUP api/0", "stop api/1 --yes", "start api/1"):
            owner.run(*command.split())
        self.assertIn("SIGHUP to api/0", owner.run("history", "api").stdout)
        self.assertEqual(master.act("services/api/scale", count=3)["result"]["count"], 3)
        master.act("services/api/drain", index=2)
        self.assertEqual([one["drained"] for one in c.instances("api").values()], [False, False, True])


class WithoutMaster(SharedCluster):
    HOSTS = 2

    def test_a_drained_instance_is_not_restarted_under_a_debugger(self):
        c = self.c
        c.web("api")
        live = '  live: {http: "main:/healthz", interval: 200ms, timeout: 2s}\n'
        c.edit("api", "  start_timeout:", live + "  start_timeout:")
        c.release("api", "1")
        c.run("deploy", "api", "1")
        c.run("drain", "api/0")
        c.kill_shim(1)
        c.run("sync")
        before = self.pids("api")
        for host in (1, 2):
            c.bed.exec(host, "kill", "-STOP", str(before[f"api/{host - 1}"]))
        # The other instance shows that the check has had its time.
        wait_for(lambda: c.instances("api", check=None)["api/1"]["pid"] not in (0, None, before["api/1"]),
                 what="a restart")
        c.bed.exec(1, "kill", "-CONT", str(before["api/0"]))
        c.run("undrain", "api/0")
        self.assertEqual(c.instances("api", check=None)["api/0"]["pid"], before["api/0"])


if __name__ == "__main__":
    unittest.main()
