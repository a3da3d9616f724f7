"""The dashboard follows an instance across hosts, and does what was confirmed. The steps are in web/test/past.js."""

import hashlib
import json
import time
import unittest
from pathlib import Path

from browser import BrowserTest, needs_node, run_script, store_points
from harness import wait_for
from serve_harness import Master

SECRET = "Kq7-vT93xw-Lm25"
CRASHING = """#!/bin/sh
echo "started on $(hostname) with $PASSWORD"
until [ -e /etc/crash ]; do sleep 0.1; done
echo "last words of $$"; sleep 0.2; kill -SEGV $$
"""
HELD_BACK = """#!/usr/bin/python3 -S
import os, signal, socket, time
while os.path.exists("/etc/hold"):
    time.sleep(0.1)
socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"READY=1", os.environ["NOTIFY_SOCKET"].replace("@", "\\0", 1))
signal.pause()
"""
CORE_PATTERN = Path("/proc/sys/kernel/core_pattern").read_text()


class PastCase(BrowserTest):
    OPTIONS = {"user": "root"}  # sudo would set the hard limit of cores to 0

    def setUp(self):
        self.c.append("cluster.yaml", "groups: {pool: [host1, host2]}\n")

    def describe(self, service, **keys):
        self.c.manifest(service, json.dumps({"service": service, "run": ["bin/run"],
                                             "upgrade": {"observe": "0s", "drain": "0s"}, **keys}))

    def start_master(self):
        self.c.append("cluster.yaml", "serve: {down_after: 20s}\n")
        self.master = self.enterContext(Master(self.c))
        self.master.await_leader()
        self.url = self.master.url

    def add_token(self, name, role="operate"):
        return self.c.run("token", "add", name, "--role", role).stdout.strip()

    def follow(self, token, *steps, **given):
        done = run_script("past.js", {"url": self.url, "token": token, "steps": steps, **given,
                                      "cli": {"command": self.c.command(), "environment": self.c.environment()}})
        self.assertEqual(done.returncode, 0, done.stdout)

    def host_of(self, instance):
        return self.c.instances(instance.split("/")[0], check=None)[instance]["host"]


@needs_node
class InstancePastTest(PastCase):
    def deploy_web(self, **keys):
        self.c.write("password", SECRET)
        self.describe("web", secrets={"db": {"file": "password"}}, env={"PASSWORD": "{{secret.db}}"},
                      limits={"core": "unlimited"}, restart={"backoff": "100ms..1s"}, **keys)
        self.c.release("web", "1", {"bin/run": CRASHING})
        self.c.run("deploy", "web", "1")
        self.start_master()
        self.token = self.add_token("viewer", "read")
        self.keeps_cores = "/" not in CORE_PATTERN and CORE_PATTERN[0] not in "|@"


class CrashLoopTest(InstancePastTest):
    HOSTS = 2

    def test_the_last_crash_is_the_newest_of_a_long_loop(self):
        self.deploy_web(place={"hosts": ["host1"]})
        self.c.bed.exec(1, "touch /etc/crash")
        wait_for(lambda: self.master.get("crashes", service="web")["total"] >= 13, seconds=240, what="the crash loop")
        self.c.run("stop", "web", "--yes")
        self.c.bed.exec(1, "rm /etc/crash")
        self.c.run("start", "web")
        self.c.run("restart", "web")
        self.follow(self.token, "show the newest crash, and a command that fetches its core",
                    keepsCores=self.keeps_cores)


class MovedInstanceTest(InstancePastTest):
    HOSTS = 4

    def test_crashes_logs_and_charts_follow_a_failover_and_a_move(self):
        c = self.c
        self.deploy_web(place={"group": "all", "count": 2}, failover=True)
        first = self.host_of("web/0")
        number = int(first.removeprefix("host"))
        now = int(time.time()) // 300
        store_points(c, number, f"instance@web@{hashlib.sha256(b'0').hexdigest()[:16]}@1", range(now - 2015, now - 1))
        c.bed.exec(number, "touch /etc/crash")
        wait_for(lambda: "failed over" in self.master.log(), seconds=240, what="the failover")
        [third] = {"host1", "host2", "host3", "host4"} - {first, self.host_of("web/0"), self.host_of("web/1")}
        c.run("--lock-wait", "2m", "migrate", "web/0", "--to", third, "--yes")
        self.follow(self.token, "show the newest crash, and a command that fetches its core",
                    "show the crash although the present host does not answer",
                    "have one row for the failover", "find the lines of every host, without the secret",
                    "chart the time on former hosts",
                    keepsCores=self.keeps_cores, hasMoved=True, mayAllHaveAlerts=True, hosts=3, secret=SECRET)

        # A host that is late with its answer must not pass for one without crashes.
        c.bed.exec(number, "kill", "-STOP", *map(str, c.shim_pids(number)))
        self.assertIn(first, self.master.get("crashes", service="web")["unread_hosts"])

        c.bed.kill(number)
        wait_for(lambda: self.master.get(f"hosts/{first}")["state"] == "down", seconds=120, what="the host's loss")
        search = "logs?service=web&index=0&grep=started&follow=true"
        with self.master.stream(search):  # a colleague's, which has missed the host
            self.follow(self.token, "repeat a search when a former host returns", former=first,
                        boot=["sh", "-c", c.testbed_command("boot", number)])
            wait_for(lambda: self.master.get(f"hosts/{first}")["state"] == "up", what="the host's return")
            with self.master.stream(search) as later:
                later.until("line", lambda line: line["host"] == first)

        # A host keeps the secrets of a former instance no longer than those of its service.
        kept = Path(c.live_path(number, "services/web/instances/0/past-secrets"))
        self.assertIn(SECRET, kept.read_text())
        c.await_host(number)
        c.run("--lock-wait", "2m", "retire", "web", "--yes")
        self.assertFalse(kept.exists())


@needs_node
class ConfirmedActionTest(PastCase):
    def on_pool(self, command):
        return [[str(word) for word in self.c.bed.exec_command(host, *command.split())] for host in (1, 2)]

    def test_an_action_waits_for_a_rollout_or_says_why_it_did_not_happen(self):
        c = self.c
        self.describe("api", place={"group": "pool", "count": 2},
                      health={"ready": {"notify": True}, "start_timeout": "10m"})
        for version in "123":
            c.release("api", version, {"bin/run": f"{HELD_BACK}# {version}\n"})
        c.run("deploy", "api", "1")
        self.start_master()
        for host in 1, 2:
            c.bed.exec(host, "touch /etc/hold")

        self.follow(self.add_token("first"), "offer only the hosts that `place` allows",
                    "restart after a colleague's rollout", "say that a confirmed action has not happened",
                    "plan again after an edit of the manifest", secondToken=self.add_token("second"),
                    hold=self.on_pool("touch /etc/hold"), release=self.on_pool("rm /etc/hold"),
                    editManifest=["sed", "-i", 's/"count": 2/"count": 1/', f"{c.inventory}/services/api.yaml"])


@needs_node
class DeadHostTest(PastCase):
    def test_a_drain_of_a_dead_host_can_keep_its_data(self):
        self.describe("notes", place={"group": "pool", "count": 1}, stateful=True, release="none",
                      run=["/bin/sleep", "9999"])
        self.c.run("deploy", "notes")
        for edit in "12":
            self.describe("api", place={"hosts": ["host1", "host2", "host3"]}, release="none",
                          run=["/bin/sleep", f"999{edit}"])
            self.c.run("deploy", "api")
        self.start_master()
        dead = self.host_of("notes/0")
        token = self.add_token("drainer")
        self.c.bed.kill(int(dead.removeprefix("host")))
        wait_for(lambda: self.master.get(f"hosts/{dead}")["state"] == "down", seconds=120, what="the host's loss")

        # The first rollback skips the dead host, so a second one is accepted, and changes nothing.
        for name in "ann", "bob":
            self.master.request("POST", "/api/v1/services/api/rollback?wait=2m", {"skip_unreachable": True},
                                token=self.add_token(name), check=202)
        marks = json.dumps(self.c.json("registry", "show", "desired/api"))
        self.assertEqual(("token:ann" in marks, "token:bob" in marks), (True, False))

        self.follow(token, "drain a dead host, and keep its data", dead=dead)
        self.assertEqual([one["host"] for one in self.master.get("instances", service="notes")["instances"]], [dead])

        # The host reports its lost processes at its boot, but the overview dates them at its outage.
        def times_of(kind):
            return {one["at"] for one in self.master.get("overview")["past_problems"] if one["kind"] == kind}

        self.c.bed.boot(int(dead.removeprefix("host")))
        wait_for(lambda: times_of("lost") and times_of("host-down"), seconds=120, what="the host's return")
        self.assertLessEqual(max(times_of("lost")), max(times_of("host-down")))


@needs_node
class RebalanceTest(PastCase):
    def test_the_button_moves_an_instance_to_the_empty_zone(self):
        text = Path(self.c.inventory, "cluster.yaml").read_text()
        for host, zone in enumerate("aab", 1):
            text = text.replace(f"host{host}: {{", f"host{host}: {{labels: {{zone: {zone}}}, ")
        self.c.write("cluster.yaml", text)
        sleeper = {"release": "none", "run": ["/bin/sleep", "9999"]}
        self.describe("api", place={"group": "all", "count": 2, "spread": "zone"}, **sleeper)
        self.describe("notes", place={"group": "pool", "count": 1}, stateful=True, **sleeper)
        self.c.run("drain", "host3", "--yes")
        for service in "api", "notes":
            self.c.run("deploy", service)
        self.c.run("undrain", "host3")
        self.start_master()
        self.follow(self.add_token("mover"), "show what the loss of a zone costs, and rebalance")
        self.assertIn("host3", [self.host_of("api/0"), self.host_of("api/1")])
        self.assertEqual(self.master.get("timeline", service="api", q="rebalance by")["total"], 1)


@needs_node
class ThreeMastersTest(PastCase):
    def test_oncall_acts_on_an_application_and_a_replica_set_through_a_follower(self):
        c = self.c
        c.append("cluster.yaml", "serve: {listen: '0.0.0.0:8470', behind_proxy: true, down_after: 1m}\n"
                                 "alerts: [{on: [problem], exec: [/bin/true]}]\n")
        self.describe("shop", place={"hosts": ["host1"]}, processes={"front": {}, "worker": {}})
        for version in "12":
            c.release("shop", version, {"bin/run": f"#!/bin/sh\nexec sleep 999{version}\n"})
            c.run("deploy", "shop", version)
        c.bed.exec(2, "install -D -m 644 /dev/null /opt/roles/primary")
        self.describe("db", place={"group": "pool", "per_host": 1}, stateful=True, release="none",
                      run=["/usr/bin/python3", "-m", "http.server", "--directory", "/opt/roles", "{{port.main}}"],
                      ports={"main": "auto"}, primary={"http": "main:/primary"},
                      health={"ready": {"tcp": "main"}, "start_timeout": "5m"})
        c.run("deploy", "db")
        token = self.add_token("pager", "oncall")
        installed = json.loads(c.run("-o", "json", "serve", "--install", timeout=900).stdout)
        self.assertEqual(len(installed["masters"]), 3)
        leader = wait_for(lambda: c.json("registry", "show", "leader")["value"]["name"], what="a leader")
        self.url = f"http://{c.bed.addr(int(leader.removeprefix('host')) % 3 + 1)}:8470"
        self.follow(token, "show the person on call only what they may do", "restart and roll back an application",
                    "restart a replica set, with its primary last", "say that a colleague has ended a silence",
                    "open a shared link in a new tab, and outlast a 503")


if __name__ == "__main__":
    unittest.main()
