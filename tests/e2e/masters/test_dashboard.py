"""The dashboard: its unit tests, and an operator's work in headless Chromium. The scripts are in web/test."""

import json
import os
import sys
import time
import unittest
from pathlib import Path

from browser import BrowserTest, needs_node, run_script, store_points
from harness import TOP, wait_for
from ingress_harness import ECHO, load, self_signed
from serve_harness import Master

sys.path.insert(0, os.path.join(TOP, "bench"))

from serve import page  # noqa: E402
MARKUP = '<img id="injected" src="x" onerror="alert(1)"><b>bold</b>'

PROGRAM = """#!/usr/bin/python3
import os, signal, socket, sys
print("version {version}")
print('{markup}')
signal.signal(signal.SIGUSR1, lambda *_: sys.exit("fatal: out of stock"))
notify = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
notify.sendto(b'STATUS={markup}\\nREADY=1', os.environ["NOTIFY_SOCKET"].replace("@", "\\0", 1))
signal.pause()
"""

MANIFEST = """
service: {service}
place: {{hosts: {hosts}}}
{keys}
run: [bin/program]
health: {{ready: {{notify: true}}, start_timeout: 2m}}
restart: {{policy: never}}
upgrade: {{drain: 0s, observe: 0s}}
"""

STORY_PROGRAM = """#!/bin/sh
echo "$CLUSTERCTL_INSTANCE $CLUSTERCTL_VERSION is listening"
{fault}
while :; do echo "GET /v1/orders/$((n += 7)) 200"; sleep 2; done
"""

STORY_MANIFEST = """
service: {service}
run: [bin/program]
restart: {{policy: always, backoff: 100ms..1s, limit: "1000 in 1m"}}
upgrade: {{drain: 0s, observe: 1s}}
{keys}
"""

# In version 2, the second instance never becomes ready, so its rollout lasts.
INCIDENT_PROGRAM = """#!/usr/bin/python3 -S
import os, signal, socket
if os.environ["CLUSTERCTL_VERSION"] == "1" or os.environ["CLUSTERCTL_INSTANCE"] == "api/0":
    notify = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    notify.sendto(b"READY=1", os.environ["NOTIFY_SOCKET"].replace("@", "\\0", 1))
signal.pause()
"""

INCIDENT_MANIFEST = """
service: {service}
run: [bin/program]
health: {{ready: {{notify: true}}, start_timeout: 10m}}
upgrade: {{drain: 0s, observe: 0s}}
{keys}
"""


@needs_node
class DashboardUnitTest(unittest.TestCase):
    def test_log_buffer_graph_and_formats(self):
        done = run_script("unit.js")
        self.assertEqual(done.returncode, 0, done.stdout)


@needs_node
class DashboardTest(BrowserTest):
    HOSTS = 2

    def deploy(self, service, versions, hosts, keys):
        self.c.manifest(service, MANIFEST.format(service=service, hosts=hosts, keys=keys))
        for version in versions:
            self.c.release(service, version, {"bin/program": PROGRAM.format(version=version, markup=MARKUP)})
            self.c.run("deploy", service, version)

    def test_operator_sees_a_crash_restarts_and_rolls_back(self):
        inventory = Path(self.c.inventory, "cluster.yaml").read_text()
        self.c.write("cluster.yaml", inventory.replace("host1: {", f"host1: {{labels: {{note: '{MARKUP}'}}, "))
        self.c.append("cluster.yaml", "serve: {down_after: 1m}\n")  # a busy machine must not look like a host failure
        self.deploy("stock", ["1.0.0"], ["host1"], "ports: {main: {socket: true}}")
        self.deploy("shop", ["1.0.0", "1.1.0"], ["host1", "host2"],
                    "connect: {store: stock}\nenv: {DATABASE_URL: hunter2}")
        master = self.enterContext(Master(self.c))

        [assets] = page.asset_size(master.url)
        self.assertIn("app.js", assets.notes[0])
        self.assertTrue(assets.met, assets)

        done = run_script("session.js", {
            "url": master.url,
            "loginLink": master.login_link(),
            "readToken": master.token("read"),
            "masterPid": master.process.pid,
            "markup": MARKUP,
            "crash": {"command": self.c.command("signal", "USR1", "shop/0"), "environment": self.c.environment()},
        })
        self.assertEqual(done.returncode, 0, f"{done.stdout}\n--- master\n{master.log()}")

        self.assertEqual([(one["version"], one["state"]) for one in self.c.instances("shop").values()],
                         [("1.0.0", "ready")] * 2)
        for service, actions in ("shop", ["restart", "rollback"]), ("stock", ["stop", "start"]):
            self.assertEqual([entry["action"] for entry in self.c.json("history", service)["entries"]
                              if entry["who"].startswith("token:")], actions)


@needs_node
class IncidentPageTest(BrowserTest):
    HOSTS = 2
    OPTIONS = {"user": "root"}  # sudo would set the hard limit of cores to 0

    def test_operator_scales_drains_and_interrupts(self):
        c = self.c
        c.append("cluster.yaml", "registry: {hosts: [host1]}\ngroups: {pool: [host1, host2]}\n"
                                 "serve: {down_after: 1m}\n")
        for service, keys in (("api", "place: {group: pool, count: 2}\nports: {main: auto}"),
                              ("pinned", "place: {hosts: [host2]}\nlimits: {core: unlimited}")):
            c.manifest(service, INCIDENT_MANIFEST.format(service=service, keys=keys))
            c.release(service, "1", {"bin/program": INCIDENT_PROGRAM})
            c.run("deploy", service, "1")
        c.release("api", "2", {"bin/program": INCIDENT_PROGRAM + "# 2\n"})
        token = c.run("token", "add", "on-call", "--role", "operate").stdout.strip()
        master = self.enterContext(Master(c))
        core_pattern = Path("/proc/sys/kernel/core_pattern").read_text()

        done = run_script("incident.js", {
            "url": master.url,
            "token": token,
            "readToken": master.token("read"),
            "cli": {"command": c.command(), "environment": c.environment()},
            "keepsCores": "/" not in core_pattern and core_pattern[0] not in "|@",
        })
        self.assertEqual(done.returncode, 0, f"{done.stdout}\n--- master\n{master.log()}")

        self.assertEqual([(one["version"], one["serving"]) for one in c.instances("api").values()], [("1", True)] * 2)
        self.assertEqual([entry["action"] for entry in c.json("history", "api")["entries"]
                          if entry["who"].startswith("token:on-call")],
                         ["scale", "drain", "undrain", "scale", "rollback"])

        # A deploy token reads the figures of its own service only.
        limited = c.run("token", "add", "pipeline", "--role", "deploy", "--service", "api").stdout.strip()
        for query in "", "?service=pinned", "?host=host2":
            master.request("GET", f"/api/v1/usage/latest{query}", token=limited, check=403)
        own = master.request("GET", "/api/v1/usage/latest?service=api&offset=1", token=limited, check=200).json
        self.assertEqual((own["total"], [one["instance"] for one in own["instances"]]), (2, ["api/1"]))

        master.stop()
        wait_for(lambda: c.json("registry", "show", "leader")["value"]["name"] == "host1", what="the installed master")
        follower = self.enterContext(Master(c))
        wait_for(lambda: follower.get("hosts/host1")["leader"], what="the mark of the leader")


@needs_node
class OutagePageTest(BrowserTest):
    PROGRAM = """#!/usr/bin/python3 -S
import os, signal, socket, sys
if os.path.exists("/etc/broken-" + os.environ["CLUSTERCTL_VERSION"]):
    sys.exit("broken")
if os.environ["CLUSTERCTL_VERSION"] == "hangs":
    signal.pause()
print("up on", socket.gethostname(), flush=True)
notify = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
notify.sendto(b"READY=1", os.environ["NOTIFY_SOCKET"].replace("@", "\\0", 1))
signal.pause()
"""
    # With "deploy", "roll back" and "drain host2", these are all actions of the page.
    CHANGES = ("restart", "stop and start", "restart, stop and start an instance", "migrate", "scale and reset",
               "interrupt and roll back", "pause failover, silence that, and undo both")
    AFTER_DRAIN = "drain an instance", "undrain the instance", "undrain host2", "move instances back to host2"

    def setUp(self):
        c = self.c
        c.append("cluster.yaml", "registry: {hosts: [host1]}\ngroups: {pool: [host1, host2, host3]}\n"
                                 "alerts: [{on: [problem], exec: [/bin/true]}]\n")
        c.manifest("api", INCIDENT_MANIFEST.format(service="api", keys="place: {group: pool, count: 3}\n"
                                                                       "ports: {main: auto}"))
        for version in "1", "2", "3", "hangs":
            c.release("api", version, {"bin/program": f"{self.PROGRAM}# {version}\n"})
        c.run("deploy", "api", "1")
        self.deploy_token = c.run("token", "add", "pipeline", "--role", "deploy", "--service", "api").stdout.strip()
        self.master = self.enterContext(Master(c))
        self.master.await_leader()

    def follow(self, *steps, **settings):
        done = run_script("outage.js", {
            **settings,
            "url": self.master.url, "token": self.master.token(), "deployToken": self.deploy_token, "steps": steps,
            "cli": {"command": self.c.command(), "environment": self.c.environment()}})
        self.assertEqual(done.returncode, 0, f"{done.stdout}\n--- master\n{self.master.log()}")

    def lose_host3(self):
        self.c.bed.kill(3)
        wait_for(lambda: self.master.get("hosts/host3")["state"] == "down", what="the loss of host3")

    def break_version(self, version):
        """Ends the instances of api, and lets this version of it fail at every start."""
        for host in 1, 2, 3:
            self.c.bed.exec(host, f"rm -f /etc/broken-*; touch /etc/broken-{version}")
        self.c.run("signal", "KILL", "api")
        wait_for(lambda: self.master.get("services/api")["serving"] == 0, what="the outage")


class HealthyPageTest(OutagePageTest):
    def test_every_action_agrees_with_status(self):
        self.follow("deploy", "roll back", "refuse a second rollback", "drain host2", *self.AFTER_DRAIN,
                    *self.CHANGES, "refuse a confirmation after a colleague's deploy")


class HostDownPageTest(OutagePageTest):
    def test_every_action_agrees_with_status(self):
        self.lose_host3()
        self.follow("say that a log lacks a host", "deploy", "roll back", "undo nothing with a second rollback",
                    "drain host2", *self.AFTER_DRAIN, *self.CHANGES, "drain host3", "undrain host3")


class AllCrashPageTest(OutagePageTest):
    def test_every_action_agrees_with_status(self):
        self.break_version("1")
        self.follow("drain host2", *self.CHANGES, "deploy", nothingServes=True)
        self.c.run("drain", "host2", "--yes")
        self.break_version("2")
        self.follow(*self.AFTER_DRAIN, "roll back", "refuse a second rollback", nothingServes=True)


class InstalledLeaderPageTest(OutagePageTest):
    def test_a_canary_an_interrupt_and_the_loss_of_the_leader(self):
        c = self.c
        self.master.stop()
        c.append("cluster.yaml", "serve: {listen: '0.0.0.0:8470', behind_proxy: true}\n")
        c.edit("api", "observe: 0s", "observe: 0s, canary: 1")
        c.run("apply", "--yes")
        c.run("serve", "--install")
        for version in "2", "hangs":
            c.run("release", "push", "api", version)
        self.master.url = f"http://{c.bed.addr(1)}:8470"
        [leader] = c.instances("clusterctl-master").values()
        self.follow("stop at a canary, and finish", "interrupt a deploy that hangs",
                    "lose the leader during a deploy that hangs",
                    killLeader=[str(word) for word in c.bed.exec_command(1, "kill", "-KILL", str(leader["pid"]))])
        self.assertRegex(c.run("history", "api").stdout, r"the token operate-\d+ has interrupted it")


class RoutePageTest(OutagePageTest):
    def test_visitors_get_every_answer_during_the_actions(self):
        c, site = self.c, "api.example.com"
        cert, key = self_signed(c.directory, f"DNS:{site}")
        c.append("cluster.yaml", "ingress: {hosts: [host1]}\n")
        c.manifest("api", json.dumps({
            "service": "api", "place": {"group": "pool", "count": 3}, "run": ["bin/echo"], "ports": {"http": "auto"},
            "health": {"ready": {"http": "http:/"}, "start_timeout": "2m"}, "upgrade": {"observe": "0s"},
            "secrets": {"cert": {"file": str(cert)}, "key": {"file": str(key)}},
            "route": {"host": site, "tls": {"cert": "{{secret.cert}}", "key": "{{secret.key}}"}}}))
        c.release("api", "4", {"bin/echo": ECHO})
        c.run("apply", "--yes", "--set", "api=4")
        with load([c.bed.addr(1)], site):
            self.follow("restart", "drain an instance", "undrain the instance", "scale and reset", "migrate",
                        "drain host3")


class NothingServesPageTest(OutagePageTest):
    def test_a_rollback_ends_the_outage_although_a_host_is_down(self):
        self.c.run("deploy", "api", "2")
        self.break_version("2")
        self.lose_host3()
        wait_for(lambda: self.master.get("timeline", q="service-down")["entries"], what="the outage's row")
        with self.master.stream("logs?service=api&follow=true&lines=10") as log:
            self.follow("advise the rollback before a restart", "roll back", "find the outage in the timeline")
            self.c.bed.boot(3)
            log.until("line", lambda line: line["text"] == "up on host3")


@needs_node
class ChartPageTest(BrowserTest):
    HOSTS = 1

    def test_charts_cross_midnight_and_a_change_of_the_clocks(self):
        self.c.run("bootstrap")
        now = int(time.time()) // 300
        store_points(self.c, 1, "host@@@1", range(now - 300, now + 1))
        master = self.enterContext(Master(self.c))
        wait_for(lambda: master.get("hosts/host1")["state"] == "up", what="the host's session")
        done = run_script("charts.js", {"url": master.url, "token": master.token("read"), "newest": now * 300})
        self.assertEqual(done.returncode, 0, f"{done.stdout}\n--- master\n{master.log()}")


@needs_node
class OnCallTest(BrowserTest):
    """With SCREENSHOTS=DIRECTORY, it saves the images of docs/dashboard.md and others there."""

    OPTIONS = {"cluster": "shop"}

    def release(self, service, version, fault=""):
        self.c.release(service, version, {"bin/program": STORY_PROGRAM.format(fault=fault)})

    def deploy(self, service, version, keys):
        self.c.manifest(service, STORY_MANIFEST.format(service=service, keys=keys))
        self.release(service, version)
        self.c.run("deploy", service, version)

    def open_site(self):
        """Deploys `web` behind the ingress. It has visitors while the result is entered."""
        site = "shop.example.com"
        cert, key = self_signed(self.c.directory, f"DNS:{site}")
        self.c.append("cluster.yaml", "ingress: {hosts: [host1]}\n")
        self.c.manifest("web", json.dumps({
            "service": "web", "place": {"hosts": ["host1", "host2"]}, "run": ["bin/echo"], "ports": {"http": "auto"},
            "health": {"ready": {"http": "http:/"}, "start_timeout": "2m"},
            "secrets": {"cert": {"file": str(cert)}, "key": {"file": str(key)}},
            "route": {"host": site, "tls": {"cert": "{{secret.cert}}", "key": "{{secret.key}}"}}}))
        self.c.release("web", "3.4.0", {"bin/echo": ECHO})
        self.c.run("apply", "--yes", "--set", "web=3.4.0")
        return load([self.c.bed.addr(1)], site)

    def follow(self, *stories):
        done = run_script("stories.js", {"url": self.master.url, "token": self.token, "stories": stories})
        self.assertEqual(done.returncode, 0, f"{done.stdout}\n--- master\n{self.master.log()}")

    def states(self, service):
        return [(one["host"], one["version"], one["condition"])
                for one in self.master.get("instances", service=service)["instances"] if one["host"] != "host3"]

    def test_three_clicks_lead_from_the_overview_to_the_fix(self):
        self.c.append("cluster.yaml", "registry: {hosts: [host1]}\n"
                                      "groups: {storage: [host2, host3]}\n"
                                      "teams: {search: {services: ['search-*'], hosts: storage, memory: 4G}}\n"
                                      "alerts: [{on: [crash, host-down, problem], exec: [/bin/true]}]\n")
        self.deploy("database", "15.4", "place: {group: storage, count: 1}\nstateful: true")
        if self.c.instances("database")["database/0"]["host"] != "host3":
            self.c.run("-y", "migrate", "database/0", "--to", "host3")
        self.deploy("api", "4.1.0", "place: {hosts: [host1, host2]}\ndepends_on: [database]\nenv: {WORKERS: '4'}")
        self.deploy("billing", "2.7.0", "place: {hosts: [host2]}")
        self.c.write("password", "of-the-repository")
        self.c.append("cluster.yaml", "secrets: {restic: {file: password}}\n"
                      "backups: {repository: /opt/vault, env: {RESTIC_PASSWORD: '{{secret.restic}}'}}\n")
        self.deploy("uploads", "1.3.0", "place: {hosts: [host2]}\nstateful: true\n"
                    "hooks: {pre_start: [cp, /etc/passwd, file]}\nbackup: {schedule: '@daily', live: true}")
        visitors = self.open_site()
        self.token = self.c.run("token", "add", "on-call", "--role", "operate").stdout.strip()
        self.master = self.enterContext(Master(self.c))
        self.master.await_leader()

        self.release("api", "4.2.0", "echo \"KeyError: 'DATABASE_URL'\" >&2; exit 1")
        self.c.run("deploy", "api", "4.2.0", check=3)
        self.release("api", "4.2.1")
        with visitors:
            self.follow("the daily questions")
        self.follow("a failed deploy", "the output of a failed deploy", "a restart with downtime")
        self.release("api", "4.3.0", '[ "$CLUSTERCTL_INSTANCE" = api/0 ] || exit 1')
        self.c.run("deploy", "api", "4.3.0", "--no-rollback", check=5)
        self.follow("an abandoned rollout")
        wait_for(lambda: self.states("api") == [("host1", "4.2.1", "ready"), ("host2", "4.2.1", "ready")])

        processes = "place: {hosts: [host1]}\nprocesses: {inbox: {}, outbox: {}}"
        self.deploy("mail", "1.0.0", processes)
        self.release("mail", "1.2.0", '[ "$CLUSTERCTL_SERVICE" = mail-inbox ] || exit 1')
        self.c.run("deploy", "mail", "1.2.0", check=3)
        self.deploy("mail", "1.2.1", processes)
        self.follow("an application")
        self.assertEqual([one["version"] for one in self.c.instances("mail").values()], ["1.0.0"] * 2)

        if os.environ.get("SCREENSHOTS"):
            time.sleep(75)  # the charts need a few samples
        self.release("billing", "2.8.0", "until [ -e damaged ]; do sleep 0.2; done; sleep 1\n"
                                         "echo 'fatal: cannot open the invoice journal' >&2; exit 1")
        self.c.run("deploy", "billing", "2.8.0")
        self.c.bed.exec(2, "touch", "/opt/clusterctl/services/billing/instances/0/data/damaged")
        self.c.bed.kill(3)
        wait_for(lambda: self.master.get("hosts/host3")["state"] == "down", what="the loss of host3")
        self.follow("a silence", "a crash loop", "a dead host with a stateful service", "a pause", "last night")
        wait_for(lambda: self.states("billing") == [("host2", "2.7.0", "ready")])
        wait_for(lambda: [state[1:] for state in self.states("database")] == [("15.4", "ready")])


if __name__ == "__main__":
    unittest.main()
