"""`import` of Compose projects, and the commands that it prints."""

import json
import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

import images
from compose_case import NO_DOCKER, PASSWORD, ComposeTest, write_files
from harness import CLUSTERCTL, wait_for
from image_case import ImageTest
from images import Image, file, layer
from proxy_load import get_from_proxy, requests_to_proxy
from serve_harness import Master

SHOP = """
name: shop
x-app: &app
  image: ${REGISTRY}/app:1.4
  environment: {REDISCLI_AUTH: "${DB_PASSWORD}", log.level: "{{debug}}"}
  volumes: ["pages:/pages"]
services:
  web:
    image: ${REGISTRY}/nginx
    ports: ["8080:80"]
    volumes: ["./sites:/etc/nginx/conf.d:ro", "pages:/pages:ro"]
    depends_on: [worker]
  migrate:
    <<: *app
    command: redis-cli -h db incr schema
    depends_on: {db: {condition: service_healthy}}
  worker:
    <<: *app
    command:
      - bash
      - -c
      - |
        trap exit TERM
        redis-cli -h store.internal get schema >/pages/schema
        perl -e 'socket S, 2, 2, 0; bind S, pack "Snx12", 2, 7; send S, $$m, 0, $$a while $$a = recv S, $$m, 99, 0' &
        until read answer < <(exec 3<>/dev/tcp/web/80; echo GET /seed >&3; cat <&3); do sleep 1; done
        echo "web says $$answer"; wait
    ports: ["7007:7/udp"]
    hostname: hand
    read_only: true
    tmpfs: /scratch:size=1m
    shm_size: 2mb
    depends_on: {migrate: {condition: service_completed_successfully}}
  db:
    image: ${REGISTRY}/app:1.4
    command: redis-server --dir /data --requirepass ${DB_PASSWORD}
    healthcheck: {test: redis-cli ping}
    volumes: ["./db files:/data", "./geo.bin:/geo.bin:ro"]
    networks: {default: {aliases: [store.internal]}}
volumes:
  pages:
"""


class Files(unittest.TestCase):
    def setUp(self):
        self.home = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def clusterctl(self, *args, check=0):
        """Without skopeo, so that no registry is asked."""
        done = subprocess.run([CLUSTERCTL, *args], cwd=self.home, env={"PATH": "/nonexistent"}, capture_output=True,
                              text=True, timeout=60)
        self.assertEqual(done.returncode, check, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def test_a_new_inventory_is_valid_and_keeps_passwords_out_of_git(self):
        write_files(self.home, {"compose.yaml": SHOP, ".env": f"REGISTRY=r.test\nDB_PASSWORD={PASSWORD}\n"})
        self.clusterctl("--dry-run", "import")
        self.assertFalse((self.home / "inventory").exists())
        output = self.clusterctl("import")
        self.assertIn("ports and volumes are unknown", output)
        self.clusterctl("validate")
        tracked = subprocess.check_output("git init -q; git add inventory; git diff --cached", shell=True,
                                          cwd=self.home, text=True)
        self.assertIn("secret.db_password", tracked)
        self.assertNotIn("s3same", tracked + output)
        self.assertEqual((self.home / "inventory/secrets/shop/values.yaml").stat().st_mode & 0o777, 0o600)

        self.assertNotIn("Wrote", self.clusterctl("import"))
        web, db = (self.home / f"inventory/services/{name}.yaml" for name in ("web", "db"))
        web.write_text(web.read_text() + "# mine\n")
        db.unlink()
        self.assertIn("services/web.yaml", self.clusterctl("import"))
        self.assertEqual((web.read_text()[-7:], db.exists()), ("# mine\n", True))

    def test_the_commands_protect_secrets_and_other_projects(self):
        project = "services: {web: {build: {context: ., args: [MAPS=$MAPS_ID]}, ports: ['8080:80']}}"
        write_files(self.home, {"compose.yaml": project, "blog/compose.yaml": project, ".env": "MAPS_ID=hush-1234"})
        self.clusterctl("import")
        subprocess.run([CLUSTERCTL, "release", "add", "web", "1", "--image", "-"], cwd=self.home, check=True,
                       input=Image([layer(file("a"))]).saved(), capture_output=True)
        report = self.clusterctl("import")
        for text in "inventory >>.dockerignore", 'MAPS="${MAPS_ID:?}"', "] || docker save":
            self.assertIn(text, report)

        commands = self.clusterctl("import", "blog/compose.yaml").rpartition(", run:")[2]
        self.assertTrue(commands.endswith("clusterctl deploy blog-web 1\n"), commands)
        done = subprocess.run(["bash", "-c", f'clusterctl() {{ "$0" "$@"; }}; {NO_DOCKER}{commands}', CLUSTERCTL],
                              cwd=self.home, capture_output=True, text=True)
        self.assertIn("error: choose another port", done.stdout)

    def test_which_ports_listen_on_all_addresses(self):
        def scopes(host):
            write_files(self.home, {"inventory/cluster.yaml": f"cluster: c\nhosts: {{h: {{{host}}}}}\n"})
            self.report = self.clusterctl("import")
            return " ".join(re.findall(r"(local|public|all_addresses): true", web.read_text()))

        web = self.home / "inventory/services/web.yaml"
        ports = ["443:1", "5432:2", "0.0.0.0:81:3", "127.0.0.1:80:4"]
        write_files(self.home, {"compose.yaml": f"name: p\nservices: {{web: {{build: ., ports: {ports}}}}}"})
        self.assertEqual(scopes("address: 192.0.2.1"), "all_addresses all_addresses public local")
        self.assertIn("port 5432 of web listens on all addresses", self.report)
        web.unlink()
        for host in "address: 192.0.2.1, advertise: 10.0.0.1", "address: 192.0.2.1":  # the repetition widens none
            self.assertEqual(scopes(host), "all_addresses public public local")
            self.assertIn("`all_addresses: true` in `ports.tcp2`", self.report)
        web.write_text(web.read_text().replace("local: true", "local: true, all_addresses: true"))
        self.assertIn("cannot be combined", self.clusterctl("validate", check=65))

    def test_a_refused_service_leaves_the_others(self):
        write_files(self.home, {"c.yml": "name: p\nservices:\n  vpn: {image: vpn, privileged: true}\n"
                                         "  app: {build: {context: src, args: [NPM_TOKEN=hush-hush]}, tty: true}\n"})
        output = self.clusterctl("import", "c.yml", check=65)
        for text in ["c.yml:3: privileged", "c.yml:4: tty", 'build -t p-app --build-arg NPM_TOKEN="${NPM_TOKEN:?}" src',
                     "docker save p-app:latest | clusterctl release add app 1 --image -"]:
            self.assertIn(text, output)
        self.assertEqual(os.listdir(self.home / "inventory/services"), ["app.yaml"])


class Shop(ComposeTest):
    def test_it_runs_unedited_with_the_printed_commands(self):
        self.run_project({"compose.yaml": SHOP, "db files/old": "brought along", "geo.bin": "\0binary",
                          "sites/shop.conf": "server { listen 127.0.0.1:3000; root /pages; }"})
        [web], [db] = self.c.endpoints("web"), self.c.endpoints("db")
        self.assertEqual((web["ports"], self.c.get(web, "/schema")), ({"main": 8080}, (200, 1)))
        self.await_log("worker", "web says 42")
        self.assertEqual(self.shell("db", "cat /data/old /geo.bin"), "brought along\0binary")
        with self.c.bed.tcp_socket(1) as client:
            self.assertNotEqual(client.connect_ex((db["address"], db["ports"]["main"])), 0)
        echo = f"exec 3<>/dev/udp/{web['address']}/7007; echo ping >&3; head -n1 <&3"
        self.assertEqual(self.c.bed.exec(1, "bash", "-c", echo).stdout, "ping\n")
        seen = self.shell("worker", "cat /proc/mounts; unset REDISCLI_AUTH; env")
        for pattern in ["overlay / overlay ro", "/scratch tmpfs rw.*size=1024k", "/dev/shm tmpfs .*size=2048k",
                        "HOSTNAME=hand", r"log.level=\{\{debug}}"]:
            self.assertRegex(seen, pattern)
        self.assertIn("shop-db-1", self.shell("db", "echo newer >/data/old; getent hosts shop-db-1"))
        self.assertIn("skipped, because the instance is deployed", self.paste(self.report, NO_DOCKER))
        self.assertEqual(self.shell("db", "cat /data/old"), "newer")


class Tasks(ImageTest):
    def problems(self):
        """Without that of the master which the test has ended."""
        return [one for one in self.c.json("status")["problems"] if one["kind"] != "no-leader"]

    def test_a_task_runs_once_for_each_version_before_those_that_wait(self):
        self.manifest("task", schedule="@deploy", stateful=True, volumes={"runs": "/runs"},
                      secrets={"key": {"file": "key"}}, env={"KEY": "{{secret.key}}"})
        Path(self.c.inventory, "key").write_text("hush-hush")
        self.manifest("web", depends_on=["task"])
        script = "echo $CLUSTERCTL_VERSION >>/runs/log; printf \"$KEY step $CLUSTERCTL_VERSION\"; [ -e /runs/works ]"
        task = self.source(images.shell(Entrypoint=["sh", "-c"], Cmd=[script]))
        for version in "12":
            self.c.run("release", "add", "task", version, "--image", task)
        self.assertIn("task, which is not deployed", self.deploy("web", images.shell(), check=65))
        both = ["apply", "--yes", "--set", "task=1", "--set", "web=1"]
        self.c.run(*both, check=3)
        self.assertEqual(self.c.instances(check=None), {})
        self.assertIn("the task of version 1 failed: exit status 1", self.c.run("status").stdout)
        self.await_log("task", "step 1")
        self.assertNotIn("hush", self.c.run("logs", "task").stdout)
        with Master(self.c) as master:
            wait_for(lambda: "deploy task 1 --run-hooks" in json.dumps(master.get("problems")), what="the problem")
        works = Path(self.c.live_path(1, "services/task/instances/0/data/runs/works"))
        works.touch()
        for command in both, both, ["deploy", "task", "2"], ["rollback", "task"], ["restart", "task", "web", "--yes"]:
            self.c.run(*command)
        self.assertEqual(self.shell("task", "cat /runs/log").split(), ["1", "1", "2"])
        self.c.run("start", "task", "--now")
        self.c.edit("task", '"KEY"', '"A": "1", "KEY"')
        warnings = self.c.run("apply", "--yes").stderr
        self.assertIn("--run-hooks", warnings)
        self.assertNotIn("nothing serves", warnings)
        self.c.run("status", "--strict")

        works.unlink()
        self.c.run("deploy", "task", "2", "--run-hooks", check=3)
        [problem] = self.problems()
        self.assertIn("deploy task 2 --run-hooks", str(problem["next"]))
        self.c.run("deploy", "task", "1")
        self.assertEqual(self.problems(), [])
        works.touch()
        self.c.run("deploy", "task", "2", "--run-hooks")
        self.assertRegex(self.c.run("status", "task").stdout, r"last run at \S+ succeeded")
        self.assertEqual(self.c.run("logs", "task").stdout.count("step 2"), 3)


class ThreeHosts(ComposeTest):
    HOSTS = 3

    def test_the_manual_spreads_a_project_under_installed_masters(self):
        cluster = Path(self.c.inventory, "cluster.yaml")
        three_hosts = cluster.read_text()
        cluster.write_text(re.sub(r"(?m)^ +host[23]:.*\n", "", three_hosts))
        self.c.run("serve", "--install", timeout=400)
        self.run_project({"compose.yaml": """
            services:
              web:
                image: ${REGISTRY}/nginx
                ports: ["80:80"]
                depends_on: [db]
                healthcheck: {test: [CMD, bash, -c, "exec 3<>/dev/tcp/db/6379; echo ping >&3; read -u3"]}
              db: {image: "${REGISTRY}/app:1.4", command: redis-server --requirepass $DB_PASSWORD, volumes: [/data]}
            """})
        cluster.write_text(three_hosts)
        with requests_to_proxy(self.c):
            self.c.run("registry", "members", "add", "host[2-3]", "--yes")
            self.c.append("cluster.yaml", '\ningress: {hosts: "host[2-3]"}\n')
            self.c.append("services/web.yaml", "route: {host: shop.example.com}\n")
            self.c.run("apply", "--yes", timeout=400)
        with requests_to_proxy(self.c, host=2):
            self.c.edit("web", "{hosts: [host1]}", "{group: all, count: 3}\nfailover: true")
            self.c.edit("web", "port: 80, inside: 80, all_addresses: true", "inside: 80")
            self.assertIn("remove `local`", self.c.run("validate", check=65).stderr)
            self.c.edit("db", ", local: true", "")
            self.c.run("apply", "--yes", timeout=400)
            self.c.edit("../cluster", "host[2-3]", "host[1-3]")
            self.c.run("apply", "--yes", timeout=400)
        self.assertEqual(len(self.c.json("serve", "--install")["masters"]), 3)
        self.assertEqual(self.c.versions("web"), ["1"] * 3)
        wait_for(lambda: get_from_proxy(self.c)[0] == 200)


if __name__ == "__main__":
    unittest.main()
