"""Container images on test hosts, with the real skopeo, runc and pasta."""

import gzip
import hashlib
import io
import json
import os
import pty
import select
import shutil
import signal
import socket
import subprocess
import tarfile
import tempfile
import unittest
from pathlib import Path

import images
from ci_runner import Runner
from harness import CLUSTERCTL, wait_for
from image_case import ImageTest
from images import Image, directory, file, layer, link
from proxy_load import get_from_proxy, requests_to_proxy
from serve_harness import Master


class Adding(unittest.TestCase):
    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.home / "tmp").mkdir()
        (self.home / "cluster.yaml").write_text("cluster: demo\nreleases: store\nhosts: {host1: {}}\n")

    def add(self, source, *options, path=os.environ["PATH"]):
        piped = isinstance(source, bytes)
        done = subprocess.run([CLUSTERCTL, "-i", self.home, "release", "add", "web", "1", "--image", "-"
                               if piped else source,
                               *options], input=source if piped else b"", capture_output=True, timeout=120,
                              env={"PATH": path, "HOME": self.home, "TMPDIR": self.home / "tmp"})
        self.assertEqual(os.listdir(self.home / "tmp"), [])
        return done.returncode, (done.stdout + done.stderr).decode()

    def test_every_source_gives_the_same_release(self):
        image = Image([layer(file("a", "1"), file("odd\\name\n", "2"), file("caf\udce9", "3")), layer()], Cmd=["/a"])
        (self.home / "web:1.tar").write_bytes(image.saved())
        self.assertIn("(added)", self.add(image.saved())[1])
        for source in self.home / "web:1.tar", gzip.compress(image.saved()), image.oci(self.home / "oci",
                                                                                       compression=1):
            self.assertIn("the same content was there already", self.add(source)[1])

    def shown(self):
        command = [CLUSTERCTL, "-i", self.home, "-o", "json", "release", "show", "web", "1"]
        return json.loads(subprocess.run(command, capture_output=True, check=True).stdout)

    def test_a_layer_may_be_empty_or_lack_its_end_marker(self):
        image = Image([layer(file("a", "1"))[:1024], b"", layer(file("b", "2"))], Cmd=["/a"])
        self.assertIn("(added)", self.add(image.oci(self.home / "oci", compression=1))[1])
        self.assertLessEqual({"content/a", "content/b"}, {one["path"] for one in self.shown()["files"]})

    def test_the_tag_and_the_platform_choose_among_saved_images(self):
        wanted = Image([layer(file("wanted"))])
        others = {"shop:0": Image([layer(file("old"))]), "shop:2": Image([layer(file("new"))])}
        foreign = Image([layer(file("foreign"))], "s390x")
        status, output = self.add(images.saved_together(*others.items()))
        self.assertEqual(status, 65)
        self.assertIn("several images (shop:0, shop:2)", output)
        self.assertIn("linux/s390x", self.add(images.saved_together(("shop:0", wanted), ("shop:1", foreign)))[1])
        entries = [*others.items(), ("shop:1", foreign), ("example.com:5000/shop:1", wanted)]
        self.assertIn("(added)", self.add(images.saved_together(*entries))[1])
        self.assertEqual(self.shown()["image"],
                         {"name": "-", "digest": "sha256:" + hashlib.sha256(wanted.config).hexdigest()})
        self.assertIn("content/wanted", [one["path"] for one in self.shown()["files"]])
        self.assertIn("the same content was there already", self.add(images.oci_archive(*entries))[1])

    def test_a_bad_image_leaves_nothing(self):
        good = Image([layer(file("a", "content" * 1000))])
        damaged = good.oci(self.home / "oci")
        for blob in self.home.glob("oci/blobs/sha256/*"):
            blob.write_bytes(blob.read_bytes().replace(b"content", b"changed"))
        for expected, *arguments in [
                ("Digest did not match", good.saved().replace(b"content", b"changed")),
                ("Digest did not match", damaged),
                ("skopeo failed", good.saved()[:5000]),
                ("it is empty", b""),
                ("No such file", self.home / "absent.tar"),
                ("linux/s390x", Image(good.layers, "s390x").saved()),
                ("raise --max-size", good.oci(self.home / "large", compression=1), "--max-size", "4K"),
                ("layer 1", Image([good.layers[0][:2000]]).saved()),
                ('".."', Image([layer(file("../escaped"))]).saved()),
                ("no file of the image", Image([layer(link("a", "/etc/passwd", tarfile.LNKTYPE))]).saved())]:
            with self.subTest(expected):
                status, output = self.add(*arguments)
                self.assertNotEqual(status, 0)
                self.assertIn(expected, output)
                self.assertFalse((self.home / "store").exists())
        self.assertIn("install the package skopeo", self.add(good.saved(), path="/nonexistent")[1])

    def test_a_link_does_not_lead_out_of_the_release(self):
        outside = self.home / "outside"
        outside.mkdir()
        (outside / "kept").touch()
        image = Image([layer(link("a", str(outside)), link("b", "../" * 20 + str(outside))),
                       layer(file("a/one"), file("b/two"), file("a/.wh.kept"))])
        self.assertEqual(self.add(image.saved())[0], 0)
        self.assertEqual(os.listdir(outside), ["kept"])
        self.assertEqual(sorted(os.listdir(f"{self.home}/store/web/1/files/content{outside}")), ["one", "two"])


class Nginx(ImageTest):
    def test_port_80_upgrades_under_load_and_leaves_nothing(self):
        self.c.append("cluster.yaml", "\ningress: {hosts: [host1]}\n")
        self.manifest("web", ports={"main": {"inside": 80}}, route={"host": "shop.example.com"},
                      health={"ready": {"http": "main:/"}, "start_timeout": "2m"}, upgrade={"drain": "1s"})
        self.piped("deploy", "web", "1", "--image", "-", data=images.nginx("1").saved())
        self.c.run("apply", "--yes")
        wait_for(lambda: get_from_proxy(self.c)[0] == 200)
        with requests_to_proxy(self.c) as responses:
            self.deploy("web", images.nginx("2"), "2")
        self.assertEqual({body["version"] for _, body in responses}, {"1", "2"})
        self.await_log("web", "SIGQUIT")
        [endpoint] = self.c.endpoints("web")
        self.assertEqual(self.c.get({**endpoint, "address": "127.0.0.1"}, "/peer"), (200, "10.213.251.1"))
        self.c.run("verify", "web")

        before = self.await_ready("web")
        self.assertEqual(before["processes"], 2)
        self.c.bed.exec(1, "kill", "-KILL", *map(str, self.c.processes(1, "^nginx: master")))
        self.assertEqual(self.await_ready("web", before["pid"])["last_exit"]["signal"], 9)
        self.assertEqual(self.c.versions("web"), ["2"])
        self.c.run("stop", "web", "--yes")
        wait_for(lambda: not self.remains(), what="the removal of the containers")


class Redis(ImageTest):
    HOSTS = 2

    def owners(self, host):
        volume = Path(self.c.live_path(host, "services/redis/instances/0/data/store"))
        return [(volume / name).lstat().st_uid for name in (".", "seed", "appendonlydir", "zone")]

    def test_data_and_owners_survive_and_a_link_follows(self):
        for host, uid in (1, 999), (2, 990):
            passwd = self.c.bed.live_root(host) / "etc/passwd"
            passwd.write_text(f"other:x:{uid}:{uid}::/:\n{passwd.read_text()}")
        keys = {"place": {"group": "all"}, "ports": {"main": {"inside": 6379}}}
        self.manifest("redis", **keys)
        self.assertIn("volumes: {data: /data}", self.deploy("redis", images.redis(), check=65))
        self.manifest("redis", stateful=True, volumes={"store": "/data"}, **keys)
        self.c.run("deploy", "redis", "1")
        self.manifest("client", connect={"db": "redis"}, stateful=False, entrypoint=["sh", "-c"], init=True,
                      run=["while sleep 0.5; do redis-cli -h db get key; done"],
                      health={"ready": {"exec": ["redis-cli", "-h", "{{connect.db.host}}", "-p", "{{connect.db.port}}",
                                                 "ping"]}})
        self.deploy("client", images.redis())
        self.shell("client", "redis-cli -h db set key kept")
        self.shell("redis", "ln -s /etc/localtime zone")
        self.assertEqual(self.owners(1), [999, 101, 999, 0])

        self.c.run("migrate", "redis/0", "--to", "host2")
        self.assertEqual(self.owners(2), [999, 101, 999, 0])
        self.c.bed.kill(2)
        self.c.bed.boot(2)
        self.await_ready("redis")
        self.shell("client", "redis-cli -h db append key -and-moved")
        self.await_log("client", "kept-and-moved")

        archive = self.piped("data", "export", "redis/0", "--yes")
        self.shell("client", "redis-cli -h db flushall")
        self.piped("data", "import", "redis/0", "--yes", data=archive)
        self.assertEqual(self.shell("client", "redis-cli -h db get key"), "kept-and-moved")
        self.assertEqual(self.owners(2), [999, 101, 999, 0])


class Features(ImageTest):
    def test_an_application_with_hooks_and_a_job(self):
        self.manifest("shop", user="auto", stateful=False, volumes={"notes": "/notes"},
                      hooks={name: ["sh", "-c", f"echo {name} >>/notes/log"] for name in ("pre_deploy", "pre_start")},
                      processes={"front": {},
                                 "tick": {"run": ["sh", "-c", "echo tick $COLOR"], "schedule": "*/2 * * * * *"}})
        self.deploy("shop", images.shell(directory("notes"), Env=["COLOR=blue"]))
        self.await_log("shop-tick", "tick blue")
        self.c.run("stop", "shop-tick", "--yes")
        self.assertEqual(self.shell("shop-front", "cat /notes/log; exit 7", check=2), "pre_deploy\npre_start")
        self.assertGreater(int(self.shell("shop-front", "id -u")), 1 << 30)

    def test_input_and_a_terminal(self):
        self.manifest("console")
        self.deploy("console", images.shell(User="redis"))
        self.assertEqual(self.piped("run", "--stdin", "console", "--", "sh", "-c", "id -G; cat /dev/stdin",
                                    data=b"typed"), b"999 50\ntyped")
        for options in [], ["--inside"]:
            self.converse(*options)

    def converse(self, *options):
        ours, theirs = (self.enterContext(io.FileIO(fd, "r+")) for fd in pty.openpty())
        command = self.c.command("run", *options, "--tty", "console", "--", "sh", "-c",
                                 "trap 'exit 5' INT; tty; read a; echo $a-$TERM; read a")
        with subprocess.Popen(command, env={**self.c.environment(), "TERM": "vt100"}, stdin=theirs, stdout=theirs,
                              stderr=theirs) as process:
            try:
                seen = b""
                for expected, answer in (b"/dev/pts/0", b"hello\r"), (b"hello-vt100", b"\x03"), (b"exit status 5", b""):
                    while expected not in seen:
                        self.assertTrue(select.select([ours], [], [], 60)[0], seen)
                        seen += ours.read(4096)
                    ours.write(answer)
                self.assertEqual(process.wait(60), 2)
            finally:
                process.kill()

    def test_a_command_inside_shares_the_instances_files_and_network(self):
        self.manifest("entered", ports={"main": {"inside": 80}})
        self.deploy("entered", images.nginx("1"))
        shutil.rmtree(f"{self.c.directory}/releases/entered")
        inside, data = ("run", "--inside", "--stdin", "entered/0", "--"), bytes(range(256)) * 4000
        self.piped(*inside, "sh", "-c", "cat >/tmp/copy", data=data)
        self.assertEqual(self.piped(*inside, "bash", "-c", ": </dev/tcp/127.0.0.1/3000 && cat /tmp/copy"), data)
        self.assertIn("exit status 7", self.c.run(*inside, "sh", "-c", "exit 7", check=2).stderr)
        self.assertIn("timed out", self.c.run("--timeout", "1s", *inside, "sleep", "777", check=2).stderr)
        wait_for(lambda: not self.c.processes(1, "^sleep 777"), what="the command's end")
        self.assertIn("no instance entered/1", self.c.run("run", "--inside", "entered/1", "--", "id", check=64).stderr)
        self.c.run("stop", "entered", "--yes")
        self.assertIn("entered/0 does not run", self.c.run(*inside, "id", check=2).stderr)

    def test_no_process_of_an_interrupted_command_sees_the_end_of_its_input(self):
        self.manifest("loads")
        self.deploy("loads", Image([*images.base(), images.programs("setsid")], Cmd=["sh", "-c", images.IDLE]))
        pids = self.pids("loads")
        inside = ("run", "--inside", "--stdin", "loads", "--", "sh", "-c")
        load = "setsid sh -c 'echo reads; cat; : >/tmp/committed'; true"
        with subprocess.Popen(self.c.command(*inside, load), env=self.c.environment(), stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
            self.assertEqual(process.stdout.readline(), b"reads\n")
            process.send_signal(signal.SIGINT)
            process.wait()
        wait_for(lambda: not self.c.processes(1, "^sh -c echo reads"), what="the command's end")
        self.c.run(*inside, "test ! -e /tmp/committed")
        self.assertEqual(self.pids("loads"), pids)

    def test_a_command_inside_a_service_without_an_image_has_its_files(self):
        self.c.template("note", "noted")
        self.c.manifest("plain", json.dumps({
            "service": "plain", "release": "none", "place": {"hosts": ["host1"]}, "run": ["sleep", "1000"],
            "user": "root", "config": [{"file": "note", "path": "note"}], "env": {"CONF": "{{conf_dir}}"}}))
        self.c.run("deploy", "plain")
        script = 'cat {{conf_dir}}/note; p=$CLUSTERCTL_PID; grep -qz "^CONF=$CONF$" /proc/$p/environ && echo " $p"'
        self.assertEqual(self.c.run("run", "--inside", "plain", "--", "sh", "-c", script).stdout.split(),
                         ["noted", str(self.pids("plain")["plain/0"])])
        for command in ("run", "--inside", "plain"), ("exec", "host1"):
            self.assertIn("[1,2] [ -e x ]\n", self.c.run(*command, "--", "echo", "[1,2]", "[ -e x ]").stdout)

    def test_a_mounted_config_is_checked_and_reloaded(self):
        site = "server { listen 127.0.0.1:3000; return 200 '{\"version\": \"%s\"}'; }"
        self.c.template("site", site % "first")
        self.manifest("site", ports={"main": {"inside": 80}}, check=["nginx", "-t"],
                      reload={"run": ["nginx", "-s", "reload"]},
                      config=[{"file": "site", "path": "site", "mount": "/etc/nginx/conf.d/site.conf"}])
        self.deploy("site", images.nginx("1"))
        pids = self.pids("site")
        self.c.template("site", "nonsense;")
        done = self.c.run("deploy", "site", "1", check=3)
        self.assertIn("unknown directive", done.stdout + done.stderr)
        self.c.template("site", site % "2nd")
        self.c.run("deploy", "site", "1")
        wait_for(lambda: self.c.versions("site") == ["2nd"])
        self.assertEqual(self.pids("site"), pids)
        for private in "1", "instances/0/current", "instances/0/data":
            self.assertEqual(os.stat(self.c.live_path(1, "services/site", private)).st_mode & 0o77, 0)

    def test_a_port_is_closed_unless_the_program_listens_on_it(self):
        self.manifest("closed", ports={"main": {"inside": 3000}}, health={"start_timeout": "5s"})
        self.assertIn("nothing listens on 0.0.0.0:3000", self.deploy("closed", images.nginx("1"), check=3))
        self.manifest("closed", ports={"main": {"inside": 80, "local": True}, "inner": {"inside": 3000}},
                      health={"ready": {"tcp": "main"}})
        self.assertIn("port inner accepts no connection", self.c.run("deploy", "closed", "1").stderr)
        [endpoint] = self.c.endpoints("closed")
        for address, port, is_open in [("127.0.0.1", "main", True), (endpoint["address"], "main", False),
                                       ("127.0.0.1", "inner", False)]:
            with self.c.bed.tcp_socket(1) as client:
                self.assertEqual(client.connect_ex((address, endpoint["ports"][port])) == 0, is_open)

    def test_outbound_traffic_and_names_survive_the_helpers(self):
        resolver = ("import socket; s = socket.socket(type=socket.SOCK_DGRAM); s.bind(('127.0.0.53', 53))\n"
                    "while True:\n q, peer = s.recvfrom(512)\n"
                    " s.sendto(q[:2] + bytes.fromhex('8180 0001 0001 0000 0000') + q[12:]"
                    " + bytes.fromhex('c00c 0001 0001 00000001 0004')"
                    f" + {socket.inet_aton(self.c.bed.addr(1))}, peer)")
        server = self.enterContext(subprocess.Popen(self.c.bed.exec_command(1, "/usr/bin/python3", "-c", resolver)))
        self.addCleanup(server.kill)
        (self.c.bed.live_root(1) / "etc/resolv.conf").write_text("nameserver 127.0.0.53\n")
        greeted = ["bash", "-c", "read line </dev/tcp/ssh.test/22 && [[ $line = SSH-* ]]"]
        self.manifest("caller", ports={"main": {"inside": 80}}, health={"ready": {"exec": greeted}},
                      reload={"run": greeted}, network="pasta")
        self.deploy("caller", images.nginx("1"))
        pids = self.pids("caller")
        runner = self.c.bed.exec(1, "pgrep", "-P", str(pids["caller/0"])).stdout.strip()
        helpers = self.c.bed.exec(1, "pgrep", "-P", runner, "-f", "pasta|hold").stdout.split()
        self.assertEqual(len(helpers), 3)
        self.c.bed.exec(1, "kill", "-KILL", *helpers)
        wait_for(lambda: self.c.run("reload", "caller", check=None).returncode == 0)
        self.assertEqual((self.c.versions("caller"), self.pids("caller")), (["1"], pids))

    def test_the_hosts_network_and_files(self):
        self.manifest("open", network="host", ports={"main": 80}, health={"ready": {"http": "main:/"}},
                      mounts=[{"host": "/etc/hostname", "inside": "/name", "read_only": True}])
        self.deploy("open", images.nginx("1"))
        self.assertEqual(self.c.get(self.c.endpoints("open")[0], "/peer"), (200, self.c.bed.addr(1)))
        self.assertEqual(self.shell("open", "cat /name; echo >/name", check=2), "host1")

    def test_a_restart_has_a_clean_and_verified_tree(self):
        self.manifest("clean", run=["sh", "-c", f"echo found $(ls /srv) $(cat /srv/a).; echo >/srv/b; {images.IDLE}"])
        self.deploy("clean", images.shell(file("srv/a", "intact", 0o600)))
        tree = Path(self.c.live_path(1, "services/clean/1/content/srv"))
        (tree / "c").write_text("forged")
        (tree / "../../.attributes/srv/d").write_text("forged")
        self.c.run("restart", "clean")
        wait_for(lambda: self.c.run("logs", "clean").stdout.count("found a intact.") == 2)
        (tree / "a").write_text("forged")
        self.c.run("verify", "clean", check=77)
        self.c.run("deploy", "clean", "1", "--force")
        self.c.run("verify", "clean")

        self.manifest("clean")
        self.deploy("clean", images.shell(), "2")
        shutil.rmtree(f"{self.c.directory}/releases/clean")
        self.c.run("rollback", "clean", "--yes")  # uses the host's copy
        self.assertEqual(self.shell("clean", "cat /srv/a"), "intact")

    def test_reinstalling_a_damaged_image_leaves_a_running_container_its_files(self):
        self.manifest("mended", run=["sh", "-c", f"echo found $(cat /srv/a).; {images.IDLE}"],
                      reload={"run": ["cat", "/srv/unread"]})
        self.deploy("mended", images.shell(file("srv/a", "intact"), file("srv/unread")))
        pids = self.pids("mended")
        Path(self.c.live_path(1, "services/mended/1/content/srv/a")).write_text("forged")
        self.c.run("deploy", "mended", "1")
        self.c.run("verify", "mended")
        self.c.run("reload", "mended")
        self.assertEqual(self.pids("mended"), pids)
        self.c.bed.exec(1, "kill", "-KILL", str(pids["mended/0"]))
        wait_for(lambda: self.c.run("logs", "mended").stdout.count("found intact.") == 2)

    def test_a_token_uploads_only_an_unprivileged_image(self):
        operator = self.c.bed.exec(1, "id", "-u", "deploy").stdout.strip()
        users = {"by-name": "redis", "by-operator": operator, "by-number": "4000", "by-sudo": "4000"}
        for service, user in users.items():
            self.manifest(service, user=user, setuid=service == "by-sudo")
        self.c.run("bootstrap")
        services = [f"--service={name}" for name in users]
        token = self.c.run("token", "add", "ci", "--role", "deploy", *services).stdout.strip()
        master = Master(self.c)
        self.addCleanup(master.close)
        wait_for(lambda: master.get("overview")["hosts"]["up"] == 1)
        ci = Runner(self.c.directory, master.url, token)
        source = self.source(images.shell(file("etc/passwd", "4000:x:0:0::/:\nredis:x:0:0::/:\n")))
        for service in "by-name", "by-operator", "by-sudo":
            self.assertIn("--allow-privileged", ci.run("deploy", service, "1", "--image", source, check=77).stderr)
        ci.run("deploy", "by-number", "1", "--image", source)
        self.assertEqual(self.shell("by-number", "id -u"), "4000")


class Failover(ImageTest):
    HOSTS = 3

    def test_installed_masters_replace_a_container_after_an_interrupted_deploy(self):
        self.c.run("serve", "--install", timeout=400)
        self.manifest("web", place={"group": "all"}, ports={"main": {"inside": 80}}, failover={"after": "1s"},
                      health={"start_timeout": "5m"})
        self.deploy("web", images.nginx("1"))
        host = int(self.await_ready("web")["host"][-1])

        never_ready = images.shell(Cmd=["sh", "-c", f"echo second version; {images.IDLE}"])
        with self.c.start("deploy", "web", "2", "--image", self.source(never_ready)) as deploy:
            try:
                self.await_log("web", "second version")
            finally:
                deploy.send_signal(signal.SIGINT)
            output = deploy.communicate(timeout=180)
        self.assertEqual(deploy.returncode, 130, output)
        self.assertEqual(self.c.versions("web"), ["1"])
        wait_for(lambda: len(os.listdir(self.c.live_path(host, "containers"))) == 1, what="the new container's end")

        self.c.bed.kill(host)
        wait_for(lambda: {one["host"] for one in self.c.endpoints("web")} - {f"host{host}"}, seconds=180,
                 what="the replacement")
        self.c.bed.boot(host)
        wait_for(lambda: not self.remains(host) and self.c.run("status", check=None).returncode == 0, seconds=180,
                 what="the removal of the old container")
        self.assertEqual(self.c.versions("web"), ["1"])


class Runtimes(ImageTest):
    def test_a_missing_program_is_named_and_crun_replaces_runc(self):
        self.manifest("web", ports={"main": {"inside": 80}}, health={"ready": {"exec": ["id"]}})
        self.c.run("bootstrap")
        self.assertNotIn("trial container", self.c.run("doctor", check=(0, 2)).stdout)
        self.c.bed.exec(1, "mount --bind /usr/bin/false /usr/sbin/runc")
        self.assertIn("a trial container failed", self.c.run("doctor", check=None).stdout)
        self.c.bed.exec(1, "for name in runc pasta nft; do mount --bind /dev/null $(command -v $name); done")
        self.assertIn("install the package nftables", self.c.run("doctor", check=None).stdout)
        self.assertIn("install the package nftables", self.deploy("web", images.nginx("1"), check=77))
        self.c.bed.exec(1, "umount /usr/bin/pasta")
        self.assertIn("fall back to pasta", self.c.run("deploy", "web", "1").stderr)
        self.assertEqual(self.c.versions("web"), ["1"])
        self.c.run("stop", "web", "--yes")
        wait_for(lambda: not self.remains(), what="the removal of the containers")


if __name__ == "__main__":
    unittest.main()
