"""What an operator on call relies on: visitors' errors, past clients, old logs, and the masters' own health."""

import collections
import concurrent.futures
import contextlib
import http.client
import json
import re
import socket
import threading
import time
import types
import unittest
from pathlib import Path

from alert_receiver import Receiver
from failover_case import FAILOVER, FailureCase
from harness import TOP, wait_for
from ingress_case import SHOP
from ingress_harness import ECHO, fetch
from installed_masters import SERVICE, keys_file
from serve_harness import Master
from site_case import SiteCase

# Passes its health check. Visitors get the status in its version, such as 500 for "500.1", or the one in /etc/status.
# With a status of 0 they get no answer, and with 1 they wait for one in vain.
STATUS_SERVER = r"""#!/usr/bin/python3
import http.server, os, socket, socketserver, threading

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        status = open("/etc/status").read() if os.path.exists("/etc/status") else os.environ["CLUSTERCTL_VERSION"]
        if status := 200 if self.path == "/" else int(status.split(".")[0] or 200):
            if status == 1:
                threading.Event().wait()
            self.send_response(status)
            self.end_headers()

    def log_message(self, *_):
        pass

server = socketserver.ThreadingTCPServer(("", int(os.environ["PORT"])), Handler, bind_and_activate=False)
server.daemon_threads = True
if "LISTEN_FDS" in os.environ:
    server.socket = socket.socket(fileno=3)
else:
    server.allow_reuse_address = True
    server.server_bind()
    server.server_activate()
server.serve_forever()
"""


class VisitorCase(SiteCase):
    def shop(self, *versions, **keys):
        self.ingress()
        self.service("shop", {"host": SHOP}, **keys)
        for version in versions:
            self.c.release("shop", version, {"bin/echo": STATUS_SERVER})
        self.c.run("apply", "--set", f"shop={versions[0]}")

    @contextlib.contextmanager
    def visitors(self):
        """Yields the count of each status."""
        statuses, finished = collections.Counter(), threading.Event()

        def visit():
            while not finished.wait(0.03):
                statuses[self.get("/cart").status] += 1

        with concurrent.futures.ThreadPoolExecutor() as pool:
            visitor = pool.submit(visit)
            try:
                wait_for(lambda: statuses[200] >= 40, what="the first visitors")
                yield statuses
            finally:
                finished.set()
                visitor.result()

    def version(self):
        return self.c.json("status", "shop")["services"]["shop"]["version"]


class VisitorsTest(VisitorCase):
    def test_errors_roll_a_deploy_back_become_a_problem_and_are_remembered(self):
        self.shop("200", "500")
        with self.visitors():
            self.assertRegex(self.c.run("deploy", "shop", "500", check=3).stdout,
                             r"[1-9]\d+ of \d+ requests \(.*%\) failed on the new instances, and 0 of \d+")
            self.assertEqual(self.get("/cart").status, 200)

            self.service("shop", {"host": SHOP}, upgrade={"errors": "off"})
            self.c.run("deploy", "shop", "500")
            self.c.release("shop", "crash", {"bin/echo": "#!/bin/sh\nexit 3\n"})
            self.c.run("deploy", "shop", "crash", check=3)  # the advice looks past this attempt
            (problem,) = wait_for(lambda: self.problems("errors"), what="the problem")
            self.assertRegex(problem["text"], rf"requests to {SHOP}/ failed .* the last change was deploy 500 by")
            self.c.run("status", "--fail-on", "warning", check=2)
            advice = problem["next"][0]["command"].split()[1:]
            self.assertIn("shop 200: 1 of 1 instance ready", self.c.run(*advice).stdout)
            self.assertIn("was already undone by", self.c.run(*advice).stdout)
            wait_for(lambda: not self.problems("errors"), what="the problem's end")
            self.c.run("status", "--fail-on", "warning")

            wait_for(lambda: self.c.json("--dry-run", "retire", "shop", check=None)["busy_routes"], what="15 seconds")
            refused = self.c.run("retire", "shop", "--yes", check=77)
            self.service("shop", {"host": "other.test"})
            self.assertIn(f"its route {SHOP}/ has visitors", self.c.run("plan").stderr)
        self.assertIn("has served requests throughout", refused.stderr)
        self.assertRegex(refused.stdout, rf"route +{SHOP}/ +host1 +\d+ requests")


class RolloutKindsTest(VisitorCase):
    def test_each_way_to_replace_an_instance(self):
        self.shop("200", "200.1", "0", "500", "503", "500.1", count=2)
        with self.visitors():
            self.assertIn("failed on the new", self.c.run("deploy", "shop", "0", check=3).stdout)
            self.assertIn("A 503 may mean maintenance", self.c.run("deploy", "shop", "503").stderr)
            before_commit, _ = self.c.run("rollback", "shop").stderr.split("200 is deployed")
            self.assertNotIn("watching", before_commit)

            self.assertRegex(self.c.run("deploy", "shop", "200.1", "--canary-only").stdout, r"0 of \d+ requests")
            (canary,) = wait_for(lambda: [one for one in self.problems("canary") if one["notes"]], what="both shares")
            self.assertIn("(0%) failed on the new instances", canary["notes"][0])
            self.c.run("deploy", "shop", "200.1")

            for keys in {"ports": {"http": {"socket": True}}}, {"ports": {"http": 8080}, "upgrade": {}}:
                self.service("shop", {"host": SHOP}, **keys)
                self.c.run("deploy", "shop", "200.1")
                self.assertIn("failed on the new", self.c.run("deploy", "shop", "500", check=3).stdout)
                self.assertEqual(self.version(), "200.1")

            self.service("shop", {"host": SHOP}, ports={"http": 8080}, upgrade={}, stateful=True)
            self.assertIn("It may have changed its data", self.c.run("deploy", "shop", "500.1").stderr)


class HangingVersionTest(VisitorCase):
    def get(self, path):
        with contextlib.closing(http.client.HTTPConnection(self.addresses[0], timeout=self.patience)) as connection:
            try:
                return fetch(connection, SHOP, path)
            except TimeoutError:
                return types.SimpleNamespace(status=None)

    def test_requests_that_visitors_give_up_count_as_failed(self):
        self.patience = 60
        self.shop("200", "1.1")
        with self.visitors():
            self.patience = 0.2
            self.assertIn("failed on the new", self.c.run("deploy", "shop", "1.1", check=3).stdout)
            (self.c.bed.live_root(1) / "etc/status").write_text("1")
            self.assertIn("got a good answer", wait_for(lambda: self.problems("errors"), what="the problem")[0]["text"])


class CanaryTest(VisitorCase):
    def test_a_canary_is_judged_by_its_own_answers_before_the_rollout_is_finished(self):
        self.shop("200", "200.1", "200.2", ports={"http": 8080}, upgrade={})
        status = self.c.bed.live_root(1) / "etc/status"
        with self.visitors() as statuses:
            self.c.run("deploy", "shop", "200.1", "--canary-only")
            status.write_text("500")
            wait_for(lambda: statuses[500] > 2 * statuses[200], what="the errors")
            self.assertIn("failed on the new", self.c.run("deploy", "shop", "200.1", check=5).stdout)
            status.unlink()
        self.c.run("rollback", "shop")
        self.c.run("deploy", "shop", "200.2", "--canary-only")
        self.assertEqual(self.get("/cart").status, 200)
        (canary,) = wait_for(lambda: [one for one in self.problems("canary") if one["notes"]], what="both shares")
        self.assertIn("0 of 1 requests", canary["notes"][0])
        self.c.run("deploy", "shop", "200.2")


class SharedFailureTest(VisitorCase):
    def test_a_failure_of_both_versions_is_a_problem_and_no_rollback(self):
        self.shop("200", "200.1")
        master = self.enterContext(Master(self.c))
        with self.visitors() as statuses:
            (self.c.bed.live_root(1) / "etc/status").write_text("500")
            wait_for(lambda: statuses[500] >= 320, what="a failure that fills the shortest window")
            self.c.run("deploy", "shop", "200.1")
            wait_for(lambda: [one["kind"] for one in master.get("problems")["problems"]] == ["errors"], what="errors")
            wait_for(lambda: master.get("services/shop")["health"] == "degraded", what="the service's health")
            metrics = master.request("GET", "/metrics", token=master.token("read"), check=200).body.decode()
            rules = Path(TOP, "examples/monitoring/alerts.yml").read_text()
            self.assertLessEqual(set(re.findall(r"clusterctl_route_\w+_total", rules)), set(metrics.split()))
            self.c.run("stop", "shop", "--yes")
            self.assertEqual(self.problems("errors"), [])


class HeldRequestTest(SiteCase):
    def test_a_held_request_survives_reloads(self):
        self.ingress()
        wait = "while [ -e /etc/slow ]; do echo waiting; sleep 0.2; done"
        self.service("shop", {"host": SHOP}, upgrade={"order": "stop-first"},
                     hooks={"pre_start": {"run": ["/bin/sh", "-c", wait]}})
        self.service("blog", {"host": "blog.test"})
        self.c.run("apply", "--set", "shop=1", "--set", "blog=1")
        slow = self.c.bed.live_root(1) / "etc/slow"
        slow.touch()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            deploy = pool.submit(self.c.run, "deploy", "shop", "1", "--force")
            self.await_log("shop", "waiting")
            held = [self.connect(), None]
            held[0].request("POST", "/", b"", {"Host": SHOP})
            self.service("blog", {"host": ["blog.test", "news.test"]})
            self.c.run("apply", "blog")
            held[1] = self.connect()
            held[1].request("GET", "/", headers={"Host": SHOP})
            workers = self.workers()
            self.c.run("reload", "clusterctl-ingress")
            wait_for(lambda: self.workers() - workers, what="the reload")
            slow.unlink()
            deploy.result()
        self.assertEqual([one.getresponse().status for one in held], [200, 200])


class DeadHostTest(SiteCase):
    HOSTS = 3

    def test_one_warning_for_each_command(self):
        self.ingress(["host1", "host3"])
        for name in "web", "api":
            self.service(name, {"host": f"{name}.test"}, count=3, upgrade={"batch": 3},
                         secrets={"key": {"command": ["echo", "a-long-secret"]}}, env={"KEY": "{{secret.key}}"})
            self.c.release(name, "2", {"bin/echo": ECHO + "#"})
        self.c.run("apply", "--set", "web=1", "--set", "api=1")
        self.c.bed.kill(3)
        for command in "apply --set web=2 --set api=2", "restart web", "retire api --yes":
            warnings = self.c.run("-q", *command.split(), "--skip-unreachable", check=4).stderr
            about_host = warnings.split("warning: web: this command takes web/0 down; only 1 of 3")[0]
            self.assertRegex(about_host, r"^warning: host3: .*'clusterctl sync' reaches it\n$")
            self.assertEqual(warnings.count("warning: host3"), 1)


class PastTest(FailureCase):
    HOSTS = 2

    def script(self, service, text, keys):
        self.c.manifest(service, json.dumps({"service": service, "run": ["bin/run"], "upgrade": {"observe": "0s"},
                                             "place": {"hosts": ["host1"]}, **keys}))
        self.c.release(service, "1", {"bin/run": f"#!/bin/sh\n{text}\n"})
        self.c.run("deploy", service, "1")

    def test_clients_and_logs_outlast_their_instances(self):
        self.deploy("db", [2])
        self.script("report", 'echo before; echo "order-4711 failed on $CLUSTERCTL_HOST with $KEY"; echo after; '
                    'curl -s "http://$DB/" >/dev/null; echo linked; exec sleep 9999',
                    {"place": {"group": "all", "count": 1}, "connect": {"db": "db"},
                     "secrets": {"key": {"command": ["echo", "hunter2-secret"]}},
                     "env": {"KEY": "{{secret.key}}", "DB": "{{connect.db.host}}:{{connect.db.port}}"}})
        (source,) = [one["host"] for one in self.c.instances("report").values()]
        target = "host2" if source == "host1" else "host1"
        wait_for(lambda: "linked" in self.c.run("logs", "report").stdout, what="the connection")
        self.c.run("migrate", "report/0", "--to", target)
        wait_for(lambda: "linked" in self.c.run("logs", "report").stdout, what="the second connection")

        found = self.c.run("logs", "report", "--since", "1h30m", "--grep", f"on {source}", "-C", "1").stdout
        self.assertRegex(found, rf"^(report/0@{source}: \S+ O (before|order-4711 .*|after)\n){{3}}$")
        master = self.master()
        searched = master.get("logs", service="report", grep="order-4711")
        self.assertEqual([line["text"] for line in searched["lines"]],
                         [f"order-4711 failed on {host} with (secret)" for host in (source, target)])
        self.script("plain", "echo no-secret; exec sleep 9999", {"place": {"hosts": ["host1"]}})
        wait_for(lambda: self.c.run("logs", "plain").stdout, what="the line")
        self.c.run("retire", "plain", "--yes")
        wait_for(lambda: "plain" in [one["service"] for one in master.get("services")["services"]], what="the manifest")
        self.assertEqual([line["text"] for line in master.get("logs", service="plain")["lines"]], ["no-secret"])

        # The hosts no longer store its secret, so they cannot mask it.
        self.c.run("--lock-wait", "1m", "retire", "report", "--yes")
        searched = master.get("logs", service="report", grep="order-4711")
        self.assertEqual(searched["lines"], [])
        self.assertIn(f"has earlier output on {source}", searched["warnings"][0])
        master.close()

        Path(self.c.inventory, "services/report.yaml").unlink()
        self.assertEqual(self.c.run("logs", "report").stdout.count("order-4711"), 2)
        self.assertNotIn("revision", self.c.run("events").stdout)

        self.c.bed.exec(1, "sh", "-c", """echo '{"resolve":"db"}' | nc -U -W1 /opt/clusterctl/run/naming.sock""")
        endpoint = self.c.endpoints("db")[0]
        with contextlib.closing(socket.create_connection((endpoint["address"], endpoint["ports"]["main"]))):
            past = self.c.json("clients", "db", "--since", "2w")["past"]
        self.assertEqual({one["kind"]: (one["count"], one["seen_on"]) for one in past["clients"] if not one["host"]},
                         {"link": (2, ["host1", "host2"]), "naming": (1, ["host1"]), "direct": (1, ["host2"])})
        self.assertEqual({host for gap in past["gaps"] for host in gap["hosts"]}, {"host1", "host2"})

        self.c.bed.kill(2)
        self.assertRegex(self.c.run("clients", "db", "--since", "30d", check=4).stdout, r"no record of .*host2")
        self.assertRegex(self.c.run("logs", "report", "--grep", "order").stderr, r"not searched .*host2")


def lock_masters_out(cluster, host):
    """Removes their keys from the host and restarts them. Returns a function that reads sshd's log from then on."""
    keys, log = keys_file(cluster, host), cluster.bed.state.console(host)
    known = len(log.read_text())
    keys.write_text("".join(line for line in keys.read_text().splitlines(True) if SERVICE not in line))
    for master in cluster.instances(SERVICE).values():
        cluster.bed.exec(int(master["host"][-1]), "kill", str(master["pid"]))
    return lambda: log.read_text()[known:]


class WatchedMastersTest(FailureCase):
    HOSTS = 1

    def kinds(self):
        return {one["kind"] for one in self.c.json("status")["problems"]}

    def test_failures_of_installed_masters_are_problems(self):
        receiver = self.enterContext(Receiver())  # on this machine's loopback, which the test host cannot reach
        page = "if [ -d /opt/clusterctl/master ]; then cat >>/etc/pages; fi"
        self.cluster_yaml += f"""alerts:
  - {{on: [deploy, deploy-failed], exec: [/bin/sh, -c, "{page}"]}}
  - {{on: [deploy], webhook: "{receiver.url}"}}
"""
        self.c.write("cluster.yaml", self.cluster_yaml)
        self.c.run("serve", "--install")
        tested = self.c.json("alerts", "test", check=2)
        self.assertEqual([one["error"] for one in tested["targets"]], [None, None])
        self.assertEqual({one["target"].split()[0]: bool(one["error"]) for one in tested["masters"]},
                         {"exec": False, "webhook": True})

        self.deploy("web", [1])
        self.c.release("web", "2.0.0", mode="crash")
        self.c.run("deploy", "web", "2.0.0", check=3)
        pages = self.c.bed.live_root(1) / "etc/pages"
        wait_for(lambda: "deploy-failed: web: deploy from 1.0.0 to 2.0.0" in pages.read_text(), what="the alert")
        self.assertEqual(pages.read_text().count("] deploy: web: deploy to 1.0.0"), 1)
        wait_for(lambda: self.kinds() == {"undelivered"}, what="the problem of the webhook")
        self.assertIn("cannot send alerts", self.c.run("doctor", check=None).stdout)

        began = time.monotonic()
        sshd_log = lock_masters_out(self.c, 1)
        wait_for(lambda: sshd_log().count("authenticating user") >= 3, what="three failed logins")
        self.assertGreater(time.monotonic() - began, 5, "a current sshd would block this master")
        wait_for(lambda: self.kinds() == {"no-leader", "locked-out"}, what="the lockout")
        self.c.run("serve", "--install")
        wait_for(lambda: not self.kinds() & {"no-leader", "locked-out"}, what="the end of the lockout")


class RefusedMastersTest(FailureCase):
    def test_a_host_that_refuses_all_three_masters_keeps_its_instance(self):
        self.deploy("web", [3, 1], count=1, more=FAILOVER)
        self.c.run("serve", "--install")
        before = self.c.instances("web")["web/0"]
        sshd_log = lock_masters_out(self.c, int(before["host"][-1]))
        wait_for(lambda: sshd_log().count("authenticating user") >= 21, seconds=120,
                 what="seven failed logins for each master")
        self.assertNotIn("drop connection", sshd_log())
        self.assertNotEqual(self.c.json("status")["problems"], [])
        self.c.run("serve", "--install")
        wait_for(lambda: not self.c.json("status")["problems"], seconds=120, what="the end of the lockout")
        after = self.c.instances("web")["web/0"]
        self.assertEqual((after["host"], after["pid"]), (before["host"], before["pid"]))


if __name__ == "__main__":
    unittest.main()
