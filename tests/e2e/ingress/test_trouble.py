"""Busy, hanging and failing servers behind the ingress, with the default settings. Each test needs its own cluster."""

import concurrent.futures
import contextlib
import http.client
import threading
import unittest
from pathlib import Path

from harness import TOP, wait_for
from ingress_case import SHOP
from ingress_harness import fetch
from site_case import SiteCase

SERVER = Path(TOP, "tests/trial/programs/catalog.py").read_text()


class TroubleCase(SiteCase):
    def deploy(self, count, **keys):
        self.ingress()
        self.service("web", {"host": SHOP}, count, upgrade={"order": "start-first"},
                     health={"ready": {"http": "http:/healthz"}, "start_timeout": "2m"}, **keys)
        for version in "good", "next", "bad":
            self.c.release("web", version, {"bin/echo": SERVER})
        self.c.run("apply", "--set", "web=good")

    @contextlib.contextmanager
    def visitors(self, path="/"):
        """Five a second, who give up after three seconds."""
        def visit():
            with contextlib.suppress(OSError), \
                    contextlib.closing(http.client.HTTPConnection(self.addresses[0], timeout=3)) as connection:
                fetch(connection, SHOP, path)

        def arrive():
            while not finished.wait(0.2):
                pool.submit(visit)

        finished = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            pool.submit(arrive)
            try:
                yield
            finally:
                finished.set()

    def outliers(self):
        return [one for one in self.problems("errors") if one["index"] is not None]


class HangTest(TroubleCase):
    def test_a_hanging_instance_is_named_and_set_aside_until_it_answers(self):
        self.deploy(2)
        first, second = (str(self.c.instances("web")[f"web/{index}"]["pid"]) for index in (0, 1))

        def answered_by():
            return {self.get().body.decode() for _ in range(6)}

        self.c.bed.exec(1, "kill", "-STOP", second)
        with self.visitors():
            wait_for(lambda: [one["index"] for one in self.outliers() if "no request" in one["text"]] == [1],
                     what="the problem")
            self.assertEqual(answered_by(), {first})
        self.c.bed.exec(1, "kill", "-CONT", second)
        wait_for(lambda: answered_by() == {first, second}, 150, "its return")
        wait_for(lambda: answered_by() and not self.outliers(), what="the end of the problem")


class CanaryTest(TroubleCase):
    def test_a_waiting_canary_that_fails_is_a_problem(self):
        self.deploy(5)
        self.c.run("deploy", "web", "bad", "--canary-only")
        with self.visitors():
            [problem] = wait_for(self.outliers, what="the problem")
        self.assertIn("the canary of bad", problem["text"])
        self.assertEqual(problem["alert"], "problem")
        self.assertRegex(problem["next"][0]["command"], r"^clusterctl rollback web --change \w+$")


class QueueTest(TroubleCase):
    def test_a_drain_empties_the_accept_queue(self):
        self.deploy(1, stop={"grace": "2m"})
        connections = [self.connect() for _ in range(75)]
        for connection in connections:
            connection.request("GET", "/page", headers={"Host": SHOP})
        self.c.run("deploy", "web", "next")
        self.assertEqual({one.getresponse().status for one in connections}, {200})


class SlowRequestTest(TroubleCase):
    @contextlib.contextmanager
    def waiting_deploy(self, version):
        self.c.release("web", version, {"bin/echo": SERVER})
        with concurrent.futures.ThreadPoolExecutor() as pool:
            deploy = pool.submit(self.c.run, "deploy", "web", version)
            wait_for(lambda: self.c.instances("web", check=None)["web/0"]["version"] == version, what="the new version")
            self.assertRaises(TimeoutError, deploy.result, 10)  # twice the default of `upgrade.drain`
            yield
            deploy.result()

    def test_a_deploy_waits_for_an_upload_and_a_download(self):
        self.ingress()
        server = """require('http').createServer((request, reply) => request.resume().on('end', () =>
                    request.url != '/big' ? reply.end() :
                    reply.write(Buffer.alloc(5e7), () => setTimeout(() => reply.end(), 1000))
                    )).listen(process.env.PORT)"""
        self.service("web", {"host": SHOP}, upgrade={"order": "start-first"}, run=["node", "-e", server])
        self.c.run("apply", "--set", "web=1")
        upload = self.connect()
        upload.request("POST", "/", b"x" * 99_999, headers={"Host": SHOP, "Content-Length": "100000"})
        with self.waiting_deploy("2"):
            upload.send(b"x")
            self.assertEqual(upload.getresponse().status, 200)
        download = self.connect()
        download.request("GET", "/big", headers={"Host": SHOP})
        with self.waiting_deploy("3"):
            self.assertEqual(len(download.getresponse().read()), 5e7)


class RejectionTest(TroubleCase):
    def test_a_version_that_rejects_every_visitor_is_rolled_back(self):
        self.deploy(1)
        self.c.release("web", "rude", {"bin/echo": SERVER.replace('== "bad"', '== "rude"').replace("(500", "(400")})
        self.assertEqual({self.get().status for _ in range(30)}, {200})
        with self.visitors():
            for order in "start-first", "stop-first":
                self.c.edit("web", "start-first", order)
                self.assertIn("gets 400 from the new version", self.c.run("deploy", "web", "rude", check=3).stdout)


class ScannerTest(TroubleCase):
    def test_its_404s_do_not_roll_a_release_back(self):
        self.deploy(1)
        self.c.release("web", "2", {"bin/echo": SERVER.replace("500 if is_bad", "404 if b'.php' in request")})
        self.assertEqual({self.get().status for _ in range(30)}, {200})
        with self.visitors("/admin.php"):
            self.assertIn("A scanner can cause that", self.c.run("deploy", "web", "2").stderr)


class LoginTest(TroubleCase):
    def test_an_api_without_a_front_page_can_gain_a_login(self):
        self.deploy(1)
        for version, status in ("2", "404 if b' / ' in request"), ("3", "401 if b'/healthz' not in request"):
            self.c.release("web", version, {"bin/echo": SERVER.replace("500 if is_bad", status)})
        self.c.run("deploy", "web", "2")
        with contextlib.closing(self.connect()) as connection:
            self.assertEqual({fetch(connection, SHOP, "/orders").status for _ in range(30)}, {200})
        with self.visitors("/orders"):
            self.assertRegex(self.c.run("deploy", "web", "3").stderr, "gets 401 .* A new login can cause that")


class RedirectTest(TroubleCase):
    def test_only_an_error_for_the_name_of_the_route_fails_a_rollout(self):
        self.deploy(1)
        program = SERVER.replace("500 if is_bad", "301 if b'https' not in request else 500 if b'TENANT' not in request")
        for version, tenant in ("2", SHOP), ("3", "other.test"):
            self.c.release("web", version, {"bin/echo": program.replace("TENANT", tenant)})
        self.assertNotIn("redirect", self.c.run("deploy", "web", "2").stderr)
        self.c.run("restart", "web")
        self.c.edit("web", "2m", "20s")
        self.assertIn(f"https://{SHOP}/healthz answers 500", self.c.run("deploy", "web", "3", check=3).stdout)


class LivenessTest(TroubleCase):
    def test_a_release_that_never_passes_its_liveness_check_is_rolled_back(self):
        self.deploy(1)
        self.service("web", {"host": SHOP}, upgrade={"observe": "20s"},
                     health={"ready": {"http": "http:/healthz"}, "live": {"http": "http:/live"}})
        self.assertIn("good is back", self.c.run("deploy", "web", "bad", check=3).stdout)


class DroppedRequestsTest(TroubleCase):
    def test_requests_that_get_no_answer_on_a_used_connection_are_a_problem(self):
        self.deploy(1)

        def visit():
            with contextlib.closing(self.connect()) as connection:
                self.assertEqual(fetch(connection, "other.test").status, 404)
                with contextlib.suppress(ConnectionError):  # HAProxy 2.6 only closes the connection
                    self.assertEqual(fetch(connection, SHOP, "/drop").status, 502)

        [problem] = wait_for(lambda: visit() or self.problems("errors"), what="the problem")
        self.assertIn("only 0 of", problem["text"])


class DeadRouteTest(TroubleCase):
    def test_a_wrong_protocol_is_planned_and_is_a_problem_without_traffic(self):
        self.deploy(1)
        self.c.edit("web", '"route": {', '"route": {"protocol": "h2c", ')
        self.assertRegex(self.c.run("plan").stdout, f"route {SHOP}/ changes: protocol\nplan: 1 route to change")
        self.c.run("apply")
        [problem] = wait_for(lambda: self.problems("route"), what="the problem")
        self.assertEqual((problem["service"], problem["severity"]), ("web", "critical"))


class CheckTest(TroubleCase):
    def test_the_checks_of_the_proxy_end_without_a_reset(self):
        self.ingress()
        self.service("web", {"host": SHOP})
        self.c.run("apply", "--set", "web=1")
        port = self.c.endpoints("web")[0]["ports"]["http"]
        rules = "; ".join(f"tcp dport {port} tcp flags {flag} counter" for flag in ("syn", "rst"))
        self.c.bed.exec(1, "nft",
                        f"add table ip seen {{ chain in {{ type filter hook input priority 0; {rules}; }}; }}")

        def packets():
            return [int(part.split()[0]) for part in self.c.bed.exec(1, "nft list ruleset").stdout.split("packets")[1:]]

        wait_for(lambda: packets()[0] >= 4, what="some checks")
        self.assertEqual(packets()[1], 0)


if __name__ == "__main__":
    unittest.main()
