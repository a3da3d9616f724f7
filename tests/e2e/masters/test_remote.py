"""Commands through real masters, from a directory that has neither an inventory nor an SSH key."""

import contextlib
import json
import os
import select
import shutil
import socket
import socketserver
import subprocess
import threading
import unittest
from pathlib import Path

from ci_runner import Runner
from harness import Program, SharedCluster, interrupt, wait_for
from reserved_port import reserved_port
from serve_harness import TIMEOUT, Master

SHOP = """
service: shop
place: {hosts: [host1, host2]}
user: nobody
upgrade: {drain: 0s}
processes:
  front: {run: [bin/server], ports: {main: auto}, health: {ready: {http: "main:/healthz"}, start_timeout: 2m}}
  nightly: {run: [/bin/true], schedule: "0 3 1 1 *", place: {hosts: [host1]}}
"""
CHATTY = json.dumps({"service": "chatty", "release": "none", "place": {"hosts": ["host1"]}, "ports": {},
                     "run": ["/bin/sh", "-c", r"printf 'event: end\n\ndata: %s\n' $(seq 30000); exec sleep 1d"]})


@contextlib.contextmanager
def relay(master, cut_at):
    """Yields the URL of a relay to the master. It drops a connection in place of passing on the bytes `cut_at`."""

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", master.port)) as upstream:
                other = {self.request: upstream, upstream: self.request}
                while True:
                    source = select.select(list(other), [], [])[0][0]
                    if not (data := source.recv(1 << 16)) or cut_at in data:
                        return
                    other[source].sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield f"http://127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()


class ThroughMaster(SharedCluster):
    HOSTS = 2
    SERVICES = ()

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.store = Path(cls.c.directory, "releases")
        cls.key = os.path.join(cls.c.directory, "qa_key")
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", cls.key], check=True)
        cls.c.write("allowed_signers", "qa@example.com " + Path(cls.key + ".pub").read_text())
        cls.c.append("cluster.yaml", "\nsign_off: {required: true, allowed_signers: allowed_signers}\n")
        for service in (*cls.SERVICES, "rooted"):
            cls.c.web(service, place="{hosts: [host1]}", start_timeout="5m",
                      more="user: root\n" if service == "rooted" else "user: nobody\n")
            cls.c.edit(service, "drain: 1s", "drain: 0s")
        cls.c.manifest("shop", SHOP)
        cls.c.manifest("chatty", CHATTY)
        cls.c.run("bootstrap")
        cls.c.run("token", "add", "first")
        cls.m = cls.master()

    @classmethod
    def master(cls, *options, **settings):
        master = Master(cls.c, *options, **settings)
        cls.addClassCleanup(master.close)
        wait_for(lambda: master.get("overview")["hosts"]["up"] == cls.HOSTS, what="the master's sessions")
        return master

    def token(self, name, service, *options):
        return self.c.run("token", "add", name, "--role", "deploy", "--service", service, *options).stdout.strip()

    def runner(self, service):
        return Runner(self.c.directory, self.m.url, self.token(f"ci-{service}", service, "--expires", "30d"))

    def signed(self, ci, service, version, mode="good"):
        ci.build(version, mode)
        ci.run("release", "add", service, version, "build")
        ci.run("release", "sign", service, version, "--key", self.key)

    def copies(self, service, version):
        return sum(os.path.exists(self.c.live_path(host, "services", service, version)) for host in (1, 2))

    def assert_nothing_left(self, service, version):
        self.assertEqual(list(self.store.glob(".adding-*")), [])
        self.assertFalse((self.store / service / version).exists())
        self.assertEqual(self.copies(service, version), 0)


class Deploy(ThroughMaster):
    SERVICES = ("web", "guarded")

    def test_a_signed_release_needs_only_the_binary_and_a_token(self):
        ci = self.runner("web")
        ci.build("1.0.0")
        (ci.home / "build/large").write_bytes(os.urandom(300_000))
        (ci.home / "build/empty").touch()
        (ci.home / "build/link").symlink_to("large")
        self.signed(ci, "web", "1.0.0")
        self.assertIn("dry run, nothing was changed", ci.run("--dry-run", "deploy", "web", "1.0.0").stdout)
        self.assert_nothing_left("web", "1.0.0")

        done = ci.run("deploy", "web", "1.0.0", "--from", "build", CI_JOB_URL="job-7")
        self.assertIn("uploading web 1.0.0", done.stderr)
        self.assertIn("web 1.0.0: 1 of 1 instance ready", done.stdout)
        self.assertEqual(self.c.versions("web"), ["1.0.0"])
        self.assertEqual(self.copies("web", "1.0.0"), 2)
        self.assertTrue((self.store / ".used-by/demo/web/1.0.0").exists())
        self.assertRegex(ci.run("history", "web").stdout,
                         r"(?s)by token:ci-web@\S+ \(job-7\).*signed by qa@example.com")

        for args, code in ((["history", "web"], 0), (["-o", "json", "history", "web", "-n", "1"], 0),
                           (["--color", "always", "history", "web"], 0), (["logs", "web", "--grep", "version"], 0),
                           (["deploy", "web", "1.0.0"], 0), (["--dry-run", "restart", "web/0"], 0),
                           (["-o", "json", "status", "web/7"], 64), (["-o", "json", "deploy", "web"], 64)):
            with self.subTest(args):
                remote = ci.run(*args, check=code)
                self.assertEqual(remote.stdout, self.c.run(*args, check=code).stdout)
                self.assertNotIn("uploading", remote.stderr)
        before = self.pids("web")
        ci.run("restart", "web")
        [instance] = json.loads(ci.run("-o", "json", "status", "web", "--strict").stdout)["instances"]
        self.assertNotEqual(instance["pid"], before["web/0"])

    def test_refusals_leave_nothing_behind(self):
        ci = self.runner("guarded")

        def refused(service, text, **variables):
            self.assertIn(text, ci.run("deploy", service, "9", "--from", "build", check=77, **variables).stderr)
            self.assert_nothing_left(service, "9")

        ci.build("9")
        refused("guarded", "is not signed off")
        for service in ("guarded", "web", "rooted"):
            self.signed(ci, service, "9")
        refused("web", "has no access to web")
        refused("guarded", "expired", CLUSTERCTL_TOKEN=self.token("old", "guarded", "--expires", "1ms"))
        refused("guarded", "has the role operate", CLUSTERCTL_TOKEN=self.m.token("operate"))
        refused("rooted", "--allow-privileged", CLUSTERCTL_TOKEN=self.token("plain", "rooted"))
        ci.run("--dry-run", "deploy", "rooted", "9",
               CLUSTERCTL_TOKEN=self.token("mighty", "rooted", "--allow-privileged"))
        self.assertIn("name a service", ci.run("status", check=77).stderr)
        self.assertIn("needs SSH", ci.run("apply", check=64).stderr)
        self.assertIn("needs SSH", ci.run("logs", "guarded", "--file", "*", check=64).stderr)

        stored = ci.home / "releases/guarded/9"
        header = json.dumps({"release": json.loads((stored / "release.json").read_text()), "files_follow": True,
                             "signatures": [path.read_text() for path in stored.glob("signatures/*")]}) + "\n"
        content = (stored / "files/bin/server").read_text()
        for body, text in ((header + content.replace("bye", "BYE"), "differs from its list"),
                           (header + content[:-1], "ends within"), (header + content + "x", "continues after"),
                           (header.replace("bin/server", "../server") + content, "header is invalid"),
                           (header.replace(f'"size": {len(content)}', f'"size": {5 << 30}'), "is larger than")):
            reply = self.m.request("PUT", "/api/v1/services/guarded/releases/9", body, ci.variables["CLUSTERCTL_TOKEN"])
            self.assertIn(text, reply.body.decode())
            self.assert_nothing_left("guarded", "9")

    def test_bad_limits_create_no_token(self):
        for options, code in (("--role deploy", 64), ("--service !web", 64), ("--allow-privileged", 64),
                              ("--expires 30", 64), ("--role deploy --service shop-front", 64),
                              ("--role deploy --service nope", 65)):
            self.c.run("token", "add", "bad", *options.split(), check=code)


class FurtherCases(ThroughMaster):
    SERVICES = ("failing", "resumed", "followed")

    def test_a_log_that_looks_like_events_arrives_whole(self):
        self.c.run("deploy", "chatty")
        logs = "logs", "chatty", "--since", "1h"
        wait_for(lambda: "data: 30000" in self.c.run(*logs).stdout, what="the last line")
        self.assertEqual(self.runner("chatty").run(*logs).stdout, self.c.run(*logs).stdout)

    def test_an_application_with_a_canary(self):
        ci = self.runner("shop")
        for version in ("1", "2"):
            self.signed(ci, "shop", version)
        self.assertIn("shop-nightly: next runs at", ci.run("deploy", "shop", "1").stdout)
        self.assertIn("the canary is ready", ci.run("deploy", "shop", "2", "--canary-only").stdout)
        self.assertEqual(sorted(self.c.versions("shop-front")), ["1", "2"])
        ci.run("rollback", "shop")
        self.assertEqual(self.c.versions("shop-front"), ["1", "1"])
        self.assertTrue(self.m.act("services/shop/deploy", version="2", canary_only=True)["result"]["canary"])
        ci.run("deploy", "shop", "2", CLUSTERCTL_TOKEN=self.m.token("operate"))
        self.assertEqual(self.c.versions("shop-front"), ["2", "2"])
        ci.run("restart", "shop-front/0")
        self.assertIn("shop-front/1: ", ci.run("logs", "shop").stdout)
        self.assertEqual(self.m.get("status", service="shop")["total"], 3)
        views = ci.run("-o", "json", "status", "shop", "--watch", "-n", "2", "--interval", "100ms").stdout
        self.assertEqual([len(json.loads(line)["instances"]) for line in views.splitlines()], [3, 3])

    def test_a_failure_and_ctrl_c_roll_back(self):
        ci = self.runner("failing")
        for version, mode in (("1", "good"), ("2", "crash"), ("3", "never-ready")):
            self.signed(ci, "failing", version, mode)
        ci.run("deploy", "failing", "1")
        failed = ci.run("deploy", "failing", "2", check=3).stdout
        self.assertIn("cannot open the puzzle database", failed)
        self.assertRegex(failed, r"evidence: /.*\nthat directory is on the master's machine, \w")
        with ci.start("deploy", "failing", "3") as (process, output):
            wait_for(lambda: "version 3" in ci.run("logs", "failing").stdout, what="the new process")
            ci.run("restart", "failing", check=6)
            interrupt(process)
            self.assertEqual(process.wait(TIMEOUT), 130, output())
            self.assertIn("1 is back", output())
        self.assertEqual(self.c.versions("failing"), ["1"])
        other = Runner(self.c.directory, self.m.url, ci.variables["CLUSTERCTL_TOKEN"])
        other.build("changed")
        self.assertIn("other content", other.run("deploy", "failing", "1", "--from", ".", check=77).stderr)

    def test_a_lost_connection_resumes_on_another_master(self):
        ci = self.runner("resumed")
        ci.build("1")
        (ci.home / "build/large").write_bytes(bytes(500_000) + b"cut here" * 50_000)
        self.signed(ci, "resumed", "1")
        closed = f"http://127.0.0.1:{reserved_port()}"
        ci.run("deploy", "resumed", "1", check=4, CLUSTERCTL_SERVER=closed)
        with self.master("--name", "second") as second:
            for cut_at, args in ((b"cut here", ["deploy", "resumed", "1"]), (b"202 Accepted", ["restart", "resumed"]),
                                 (b'"succeeded"', ["restart", "resumed"]), (b"event: end", ["status", "resumed"])):
                with relay(self.m, cut_at) as url:
                    done = ci.run(*args, CLUSTERCTL_SERVER=f"{closed},{url},{second.url}")
                self.assertIn(url, done.stderr)
                self.assertEqual(done.stdout.count("1 of 1 instance"), 1)
        actions = [entry["action"] for entry in self.c.json("history", "resumed")["entries"]]
        self.assertEqual(actions, ["deploy", "restart", "restart"])
        wait_for(lambda: not list(self.store.glob(".adding-*")), what="the removal of the cut upload")

    def test_followed_logs_outlast_a_master_with_tls_but_not_their_token(self):
        ci = self.runner("followed")
        self.signed(ci, "followed", "1")
        certificate, key = str(ci.home / "api.crt"), str(ci.home / "api.key")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=test", "-addext",
                        "subjectAltName=IP:127.0.0.1", "-out", certificate, "-keyout", key], check=True,
                       capture_output=True)
        second = self.master("--name", "tls", "--tls-cert", certificate, "--tls-key", key, ca_file=certificate)
        self.assertIn("not trusted", ci.run("status", "followed", check=77, CLUSTERCTL_SERVER=second.url).stderr)
        ci.variables.update(CLUSTERCTL_SERVER=f"{second.url},{self.m.url}", SSL_CERT_FILE=certificate)
        ci.run("deploy", "followed", "1")
        with ci.start("logs", "followed", "-f") as (process, output):
            wait_for(lambda: "version 1" in output(), what="the first line")
            self.assertEqual(second.stop(), 0)
            self.c.run("signal", "HUP", "followed")
            wait_for(lambda: "reloaded" in output(), what="a line through the other master")
            self.assertEqual(output().count("version 1"), 1)
            self.c.run("token", "revoke", "ci-followed")
            self.assertEqual(process.wait(TIMEOUT), 77, output())


class FailingHost(ThroughMaster):
    SERVICES = ("lonely",)

    def test_an_upload_needs_two_hosts(self):
        ci = self.runner("lonely")
        self.signed(ci, "lonely", "1")
        ci.run("deploy", "lonely", "1")
        self.signed(ci, "lonely", "2")
        blocked = Path(self.c.live_path(2, "services/lonely"))
        shutil.rmtree(blocked)
        blocked.touch()
        # The registry does not know this spec yet, as during a deploy that has not taken its lock.
        staged = Path(self.c.live_path(1, "services/lonely/specs", "0" * 64))
        staged.mkdir()
        self.assertIn("reached only 1 of 2 hosts", ci.run("deploy", "lonely", "2", check=1).stderr)
        self.assert_nothing_left("lonely", "2")
        self.assertEqual(self.copies("lonely", "1"), 1)
        self.assertTrue(staged.exists())
        self.c.bed.kill(2)
        wait_for(lambda: self.m.get("hosts/host2")["state"] == "down", TIMEOUT, "the loss of host2")
        self.assertIn("2 reachable hosts", ci.run("deploy", "lonely", "2", check=4).stderr)


class SignerLeaves(ThroughMaster):
    SERVICES = ("web",)

    def test_the_releases_are_named_and_a_new_signature_reaches_everybody(self):
        ci = self.runner("web")
        for version in "12":
            self.signed(ci, "web", version)
            ci.run("deploy", "web", version)
        self.assertNotIn("signed off", self.c.run("plan").stderr)
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", ci.home / "key"], check=True)
        self.c.write("allowed_signers", "new@example.com " + (ci.home / "key.pub").read_text())
        self.assertRegex(self.c.run("plan").stderr, r"(?s)last good release, 1, is no.*running release, 2, is no")
        self.assertIn("release push web 1", ci.run("rollback", "web", check=77).stderr)
        ci.run("release", "sign", "web", "1", "--key", "key")
        ci.run("release", "push", "web", "1")
        self.assertNotIn("last good release", self.c.run("sync").stderr)
        ci.run("rollback", "web")
        self.assertEqual(self.c.versions("web"), ["1"])


class InstalledMaster(SharedCluster):
    HOSTS = 1

    def test_its_store_stays_small_and_a_rollback_finds_the_release_on_a_host(self):
        self.c.web(place="{hosts: [host1]}", start_timeout="5m", more="user: nobody\n")
        self.c.run("serve", "--install")
        token = self.c.run("token", "add", "ci", "--role", "deploy", "--service", "web").stdout.strip()
        [binary] = Path(self.c.live_path(1, "services/clusterctl-master")).glob("[0-9]*/**/clusterctl")

        def on_host(*args):
            return self.c.bed.exec(1, "env", "CLUSTERCTL_SERVER=http://127.0.0.1:8470", f"CLUSTERCTL_TOKEN={token}",
                                   f"/{binary.relative_to(self.c.bed.live_root(1))}", *args, check=False)

        wait_for(lambda: on_host("status", "web").returncode == 0, what="the master's session")
        server = Path(self.c.live_path(1, "server"))
        server.touch(0o755)
        for version in "1234":
            server.write_text(Program().script(version))
            done = on_host("deploy", "web", version, "--from", "/opt/clusterctl/server")
            self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(sorted(os.listdir(self.c.live_path(1, "master/releases/web"))), ["2", "3", "4"])
        self.assertEqual(on_host("rollback", "web", "1").returncode, 0)
        self.assertEqual(self.c.versions("web"), ["1"])

    def test_it_is_restarted_when_it_is_frozen_and_keeps_its_port(self):
        self.c.run("serve", "--install")
        self.c.manifest("rival", "service: rival\nrelease: none\nplace: {hosts: [host1]}\nrun: [/bin/true]\n"
                                 "ports: {main: {port: 8470}}\n")
        self.assertIn("choose another port", self.c.run("deploy", "rival", check=65).stderr)
        [frozen] = self.pids("clusterctl-master").values()
        self.c.bed.exec(1, f"kill -STOP {frozen}")
        for code in 2, 0:
            wait_for(lambda: self.c.run("status", "--fail-on", "critical", check=None).returncode == code, 120,
                     what=f"exit {code} from the check")
        self.assertNotIn(frozen, self.pids("clusterctl-master").values())


if __name__ == "__main__":
    unittest.main()
