"""Applications with several processes: deploys from a source, canaries, hooks, jobs and the console."""

import fcntl
import hashlib
import http.server
import os
import pty
import select
import ssl
import struct
import subprocess
import tempfile
import termios
import threading
import unittest
from pathlib import Path

from harness import SharedCluster, wait_for
from serve_harness import Master

APPLICATION = """
service: {name}
place: {{hosts: [host1]}}
hooks: {{pre_deploy: [sh, -c, "seq 70; echo {{{{version}}}} >> migrations"]}}
upgrade: {{drain: 0s}}
processes:
  web: {{run: [bin/serve], place: {{hosts: [host1, host2]}}}}
  worker: {{run: [bin/work]}}
  report: {{run: [sh, -c, "echo reported $CLUSTERCTL_VERSION; test ! -e fail"], schedule: "30 2 29 2 *"}}
"""
SECRET = "pass/word+1"


class Applications(SharedCluster):
    HOSTS = 2

    def build(self, worker="exec sleep 600"):
        """A source directory whose programs are not executable."""
        source = Path(tempfile.mkdtemp(dir=self.c.directory))
        for path, text in {"bin/serve": "#!/bin/sh\nexec sleep 600\n", "bin/work": f"#!/bin/sh\n{worker}\n",
                           ".git/HEAD": "main", "data": os.urandom(5000).hex()}.items():
            (source / path).parent.mkdir(exist_ok=True)
            (source / path).write_text(text)
        return source

    def deploy(self, name, version, *options, check=0, **build):
        return self.c.run("deploy", name, version, "--from", self.build(**build), "--executable", "bin/*",
                          "--exclude", ".git", *options, check=check)

    def versions(self, name):
        return {instance: one["version"] for instance, one in self.c.instances(name).items()}

    def test_processes_deploy_and_roll_back_together(self):
        c = self.c
        c.manifest("shop", APPLICATION.format(name="shop"))
        first = self.deploy("shop", "1")
        self.assertIn("pre_deploy: 1\n", first.stderr)
        self.assertRegex(first.stderr, "host1: shop-worker 1 installed, 0 B sent")
        self.assertRegex(first.stdout, r"shop-report: next runs at (20\d\d-02-29 02:30(, )?){3} \(UTC\)")
        at_1 = dict.fromkeys(["shop-web/0", "shop-web/1", "shop-worker/0", "shop-report/0"], "1")
        self.assertEqual(self.versions("shop"), at_1)

        self.assertIn("1 is back", self.deploy("shop", "2", worker="exit 3", check=3).stdout)
        self.assertEqual(self.versions("shop"), at_1)
        self.deploy("shop", "3")
        c.run("rollback", "shop")
        self.assertEqual(self.versions("shop"), at_1)
        self.assertIn("warning: shop-web: pre_deploy is skipped", c.run("deploy", "shop", "3", "--dry-run").stderr)
        self.assertIn("no instance was changed", c.run("deploy", "shop", "1", "--run-hooks").stdout)
        self.assertEqual(c.run("run", "shop", "--", "cat", "migrations").stdout.split(), ["1", "2", "3", "1"])

        self.assertIn("reported 1\n", c.run("start", "shop", "--now").stdout)
        c.run("run", "shop-report", "--", "touch", "fail")
        self.assertFalse(c.json("start", "shop-report", "--now", check=2)["runs"][0]["succeeded"])
        self.assertIn("shop-report/0: ", c.run("logs", "shop").stdout)
        c.run("release", "add", "shop", "unused", self.build())
        c.run("release", "prune", "shop", "--keep", "0", "-y")
        stored = {one["version"] for one in c.json("release", "list", "shop")["releases"]}
        self.assertEqual(stored - {"2"}, {"1", "3"})  # a host may keep the failed generation
        c.edit("shop", "hosts: [host1, host2]", "group: all, count: 2")
        c.run("apply", "shop")
        moved = c.json("migrate", "shop", "--from", "host2", "--to", "host1")["processes"]
        self.assertEqual([one["services"][0]["done"] for one in moved], [True])
        self.assertEqual(len(c.json("retire", "shop", "-y")["processes"]), 3)
        self.assertEqual(self.versions("shop"), {})

    def test_a_canary_waits_beside_a_master(self):
        c = self.c
        c.manifest("blog", APPLICATION.format(name="blog"))
        c.run("release", "add", "blog", "1", self.build(), "--executable", "bin/")
        c.edit("blog", "hooks: {", 'hooks: {post_deploy: [test, -e, ready], ')
        self.assertIn("post_deploy failed", c.run("apply", "blog", "--set", "blog=1", check=2).stdout)
        at_1 = self.versions("blog")
        with Master(c) as master:
            self.deploy("blog", "2", "--canary-only")
            [problem] = wait_for(lambda: master.get("problems", service="blog-web")["problems"], what="the canary")
            self.assertEqual((problem["kind"], problem["next"][0]["command"]), ("canary", "clusterctl deploy blog 2"))
            for command in (["sync"], ["apply", "blog"], ["deploy", "blog", "2", "--canary-only"]):
                c.run(*command)
            self.assertEqual(self.versions("blog"), {**at_1, "blog-web/0": "2"})
            self.assertIn("the canary of 2", c.run("status", "blog").stdout)
            master.act("services/blog/rollback")
        self.assertEqual(self.versions("blog"), at_1)
        self.assertEqual(c.json("status", "blog")["problems"], [])

    def test_a_release_is_downloaded_and_verified(self):
        c = self.c
        archive, key = Path(c.directory, "site.tar.xz"), Path(c.directory, "tls.pem")
        subprocess.run(["tar", "-cJf", archive, "-C", self.build(), "."], check=True)
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=test", "-addext",
                        "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", key], check=True, capture_output=True)

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.send_response({"/blob": 200, "/cut": 200, "/busy": 429}.get(self.path, 302))
                self.send_header("Location", "/blob")
                self.send_header("Content-Length", str(archive.stat().st_size))
                self.end_headers()
                self.wfile.write(archive.read_bytes()[:10 if self.path == "/cut" else None])

            def log_message(self, *_):
                pass

        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Handler))
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(key)
        server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)

        def add(*options, path="site.tar.xz?token=1"):
            url = f"https://127.0.0.1:{server.server_port}/{path}"
            return subprocess.run(c.command("release", "add", "site", "1", url, "--unpack", *options), text=True,
                                  env={**c.environment(), "SSL_CERT_FILE": str(key)}, capture_output=True)

        self.assertEqual([add().returncode, add("--sha256", "0" * 64).returncode], [64, 77])
        self.assertEqual([add("--sha256", "0" * 64, path=path).returncode for path in ("cut", "busy")], [4, 4])
        added = add("--sha256", hashlib.sha256(archive.read_bytes()).hexdigest())
        self.assertIn("use --exclude .git", added.stderr)
        self.assertEqual(len(c.json("release", "show", "site", "1")["files"]), 4)


class Console(SharedCluster):
    HOSTS = 1

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.c.write(".env", f"TOKEN='{SECRET}'\n")
        cls.c.manifest("db", """
            service: db
            release: none
            user: nobody
            place: {hosts: [host1]}
            run: [sleep, "600"]
            secrets_from: {file: .env}
            env: {TOKEN: "{{secret.TOKEN}}", URL: "db://{{secret.TOKEN | urlencode}}@host"}
        """)
        cls.c.run("deploy", "db")

    def start(self, *args, **streams):
        process = subprocess.Popen(self.c.command("run", *args), env=self.c.environment(), **streams)
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def piped(self, given, *args, check=0):
        process = self.start(*args, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        out, err = process.communicate(given, timeout=120)
        self.assertEqual(process.returncode, check, err)
        return out, err

    def test_input_and_output_pass_byte_for_byte(self):
        dump = os.urandom(5 << 20) + SECRET.encode()
        self.assertTrue(self.piped(dump, "--stdin", "db", "--", "cat", "/dev/stdin") == (dump, b""))
        self.assertEqual(self.piped(dump, "--stdin", "db", "--", "head", "-c", "3")[0], dump[:3])
        out, err = self.piped(b"select 1", "db", "--", "sh", "-c", "cat; echo $TOKEN $URL", check=2)
        self.assertEqual(out, b"(secret) db://(secret)@host\n")
        self.assertIn(b"pass that with --stdin", err)

    def test_input_is_not_encoded(self):
        dump = os.urandom(6 << 20)
        counter = self.c.bed.live_root(1) / "sys/class/net/eth0/statistics/rx_bytes"
        before = int(counter.read_text())
        self.assertEqual(int(self.piped(dump, "--stdin", "db", "--", "wc", "-c")[0]), len(dump))
        self.assertLess(int(counter.read_text()) - before, 1.2 * len(dump))

    def test_a_command_that_reads_nothing_of_an_endless_input_can_be_interrupted(self):
        with open("/dev/zero", "rb") as endless:
            process = self.start("--stdin", "db", "--", "sh", "-c", "head -c 3000000 | wc -c; exec sleep 8765",
                                 stdin=endless, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.assertEqual(process.stdout.readline(), b"3000000\n")
        process.terminate()
        wait_for(lambda: not self.c.processes(1, "sleep 876[5]"), what="the end of the command")

    def test_the_history_masks_a_secret_in_the_command(self):
        self.c.run("run", "db", "--", "true", "marker", SECRET)
        self.assertRegex(self.c.json("history", "db")["entries"][-1]["command"], r"marker '?\(secret\)'?$")

    def test_a_guessed_format_warns_and_a_named_one_keeps_the_value(self):
        self.c.write("sops.env", "V=pa$$word\n")
        for more, value in ("", "pa$word"), (", format: sops-dotenv", "pa$$word"):
            self.c.manifest("other", "service: other\nrelease: none\nplace: {hosts: [host1]}\nrun: [sleep, '600']\n"
                            "env: {V: '{{secret.V}}'}\nsecrets_from: {command: [cat, sops.env]" + more + "}\n")
            self.assertEqual("secrets_from.format" in self.c.run("deploy", "other").stderr, not more)
            self.assertEqual(self.c.json("render", "other", "--show-secrets")["generation"]["env"]["V"], value)

    def test_a_lost_connection_is_no_end_of_the_input_and_ends_all_descendants(self):
        script = "setsid sleep 4321 & trap '' TERM; echo reading; timeout 2 cat; echo $? > ended"
        process = self.start("--stdin", "db", "--", "sh", "-c", script, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.assertEqual(process.stdout.readline(), b"reading\n")
        process.kill()
        ended = Path(self.c.live_path(1, "services/db/instances/0/data/ended"))
        self.assertEqual(wait_for(lambda: ended.exists() and ended.read_text()), "124\n")
        wait_for(lambda: not self.c.processes(1, "sleep 432[1]"), what="the end of the daemon")

    def test_a_terminal_has_its_size_and_ctrl_c(self):
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, theirs)
        modes, seen = termios.tcgetattr(theirs), bytearray()

        def resize(rows, columns):
            fcntl.ioctl(ours, termios.TIOCSWINSZ, struct.pack("4H", rows, columns, 0, 0))

        def expect(text):
            while text not in seen:
                self.assertTrue(select.select([ours], [], [], 60)[0], f"{text} is not in {seen}")
                seen.extend(os.read(ours, 4096))
            seen.clear()

        resize(31, 101)
        script = ("trap 'stty size' WINCH; trap 'echo caught; exit 5' INT; stty size; read line; "
                  "echo got-$line > /dev/tty; while :; do sleep 0.05; done")
        process = self.start("--tty", "db", "--", "sh", "-c", script, stdin=theirs, stdout=theirs, stderr=theirs)
        expect(b"31 101\r\n")
        os.write(ours, b"hello\r")
        expect(b"got-hello")
        resize(40, 120)
        expect(b"40 120")
        os.write(ours, b"\x03")
        expect(b"exit status 5")
        self.assertEqual(process.wait(60), 2)
        self.assertEqual(termios.tcgetattr(theirs), modes)


if __name__ == "__main__":
    unittest.main()
