"""A manifest that omits every key that it can is safe."""

import pathlib
import re
import subprocess
import unittest

import images
from harness import Cluster, SharedCluster, namespaces_permitted, wait_for
from images import needs_containers

IDLE = {"bin/run": "#!/bin/sh\nexec sleep 100000\n"}
LISTENER = """#!/usr/bin/python3
import os, socket, time
while os.path.exists("/etc/not-yet"): time.sleep(0.05)
server = socket.create_server(("", int(os.environ["PORT_MAIN"])))
while True: server.accept()[0].close()
"""
PASSWORD = "Kq7-vT93xw-Lm25-zzB"


class ShortManifests(SharedCluster):
    HOSTS = 1

    def short(self, service, more="", files=None, versions="1"):
        self.c.write("password", PASSWORD)
        self.c.manifest(service, f"service: {service}\nplace: {{hosts: [host1]}}\nrun: [bin/run]\n"
                                 f"secrets: {{password: {{file: password}}}}\nupgrade: {{observe: 0s}}\n{more}")
        for version in versions:
            self.c.release(service, version, files or IDLE)

    def reads(self, service, path):
        return self.c.run("run", service, "--", "cat", path, check=(0, 2)).returncode == 0

    def test_a_service_reads_neither_the_private_files_nor_the_logs_of_another(self):
        source = pathlib.Path(self.c.directory, "shop")
        for name, mode in {"bin/run": 0o755, "key": 0o600, ".env": 0o644, ".git/HEAD": 0o644, "page": 0o644}.items():
            (source / name).parent.mkdir(parents=True, exist_ok=True)
            (source / name).write_text("#!/bin/sh\necho started\nexec sleep 100000\n")
            (source / name).chmod(mode)
        self.short("shop", versions="")
        self.short("blog")
        self.c.run("deploy", "blog", "1")
        for version in "12":  # the second shares files with the first
            self.c.run("deploy", "shop", version, "--from", source)
            for name in "key", ".env", ".git/HEAD", "page":
                path = f"/opt/clusterctl/services/shop/{version}/{name}"
                self.assertEqual((self.reads("shop", path), self.reads("blog", path)), (True, name == "page"), path)
        self.c.run("verify", "shop")
        [log] = pathlib.Path(self.c.live_path(1, "services/shop/instances/0/log")).glob("current*")
        self.assertEqual(log.stat().st_mode & 0o777, 0o640)

    def test_a_service_reads_its_own_private_files_at_its_first_start(self):
        program = '#!/bin/sh\n. "$(dirname "$0")/../.env"\necho "key $KEY"\nexec sleep 100000\n'
        self.short("dotenv", files={"bin/run": program, ".env": "KEY=1\n"})
        self.c.run("deploy", "dotenv", "1")
        wait_for(lambda: "key 1" in self.c.run("logs", "dotenv").stdout, what="the line with the key")

    def test_a_root_service_keeps_the_group_that_it_has_given_a_private_file(self):
        self.short("server", "user: root\n", {**IDLE, ".env": "KEY=1\n"})
        self.c.run("deploy", "server", "1")
        path = "/opt/clusterctl/services/server/1/.env"
        self.assertEqual(self.c.bed.exec(1, f"stat -c %a:%G {path} && chgrp daemon {path}").stdout, "440:root\n")
        self.c.run("deploy", "server", "1", "--force")
        self.assertEqual(self.c.bed.exec(1, f"stat -c %a:%G {path}").stdout, "440:daemon\n")

    def test_postgres_gets_no_longer_grace_for_waiting_on_its_clients(self):
        program = "#!/bin/sh\nprintf postgres >/proc/$$/comm\ntrap : TERM\nwhile :; do sleep 0.1; done\n"
        self.short("db", "stateful: true\n", {"bin/run": program})
        self.c.append("services/db.yaml", "health: {ready: {exec: [pgrep, -x, postgres]}}\n")
        self.c.run("deploy", "db", "1")
        self.c.run("stop", "db", "--yes")
        self.assertIn("still running after 10s: killed", self.c.run("events", "db").stdout)

    def test_an_old_shell_does_not_bring_back_a_secret_that_its_user_has_replaced(self):
        self.short("keyed", "env: {KEY: '{{secret.password}}'}\n")
        self.c.edit("keyed", "{file: password}", "{env: KEY}")
        self.addCleanup(self.c.edit, "keyed", "{env: KEY}", "{file: password}")
        for value in "leaked-value", "fresh-value", "leaked-value":
            self.c.execute(["env", f"KEY={value}", *self.c.command("deploy", "keyed", "1")], 180).check_returncode()
        pid = self.pids("keyed")["keyed/0"]
        self.assertIn("KEY=fresh-value\0", self.c.bed.exec(1, f"cat /proc/{pid}/environ").stdout)

    def test_an_instance_is_ready_once_it_listens_and_a_check_changes_in_place(self):
        self.short("late", "ports: {main: auto}\n", {"bin/run": LISTENER})
        self.c.bed.exec(1, "touch /etc/not-yet")
        deploy = self.c.start("deploy", "late", "1")
        wait_for(lambda: self.c.processes(1, "services/late/1/bin/run"), what="its process")
        self.assertEqual(self.c.instances("late", check=None)["late/0"]["state"], "starting")
        self.c.bed.exec(1, "rm /etc/not-yet")
        self.assertEqual((deploy.communicate(), deploy.returncode)[1], 0)

        before = self.pids("late")
        self.c.append("services/late.yaml", "health: {live: {tcp: main}}\nstop: {grace: 1s}\nlogs: {keep: 2}\n")
        self.assertIn("1 instance to update", self.c.run("plan", "late").stdout)
        self.c.run("apply", "late")
        self.assertTrue(self.c.json("plan", "late")["empty"])
        self.c.edit("late", "{tcp: main}", "{exec: [/bin/false]}")
        self.assertIn("health.live", (done := self.c.run("apply", "late", check=3)).stdout + done.stderr)
        self.assertEqual(self.pids("late"), before)

    def test_a_declared_low_port_can_be_bound(self):
        self.short("low", "ports: {main: 81}\n", {"bin/run": LISTENER})
        self.c.run("deploy", "low", "1")
        self.assertNotEqual(self.c.run("run", "low", "--", "id", "-u").stdout, "0\n")

    def test_a_long_start_or_stop_says_what_it_waits_for(self):
        self.short("mute", "ports: {main: auto}\nstateful: true\n", {"bin/run": LISTENER.replace(
            "server = ", "import signal; signal.signal(15, lambda *_: None)\nserver = ")})
        self.c.bed.exec(1, "touch /etc/not-yet")
        for command, text, end in (
                (("deploy", "mute", "1"), "to listen on a port", "rm /etc/not-yet"),
                (("stop", "mute", "--yes"), "`stop.grace` sets", "pkill -KILL -f 'services/mute/1/bin/ru[n]'")):
            with self.c.start(*command) as running:
                said = any(text in line for line in running.stderr)
                self.c.bed.exec(1, end)
                self.assertEqual((said, running.communicate() and running.returncode), (True, 0))

    def test_a_tag_in_a_variable_is_refused_if_it_names_a_secret(self):
        self.short("tagged", "vars: {key: '{{secret.password}}', other: '{{theirs}}'}\n", versions="")
        self.addCleanup(pathlib.Path(self.c.inventory, "services/tagged.yaml").unlink)
        self.assertEqual(re.findall(r"vars\.\w+: a tag", self.c.run("validate", check=65).stderr), ["vars.key: a tag"])

    def test_lasting_files_make_an_upgrade_stop_first(self):
        writer = "#!/bin/sh\nexec flock -n rows sh -c 'echo row >>rows; exec sleep 100000'\n"
        self.short("notes", files={"bin/run": writer}, versions="12")
        for version in "12":
            self.c.run("deploy", "notes", version)
        self.assertEqual(self.c.run("run", "notes", "--", "cat", "rows").stdout, "row\nrow\n")

    def test_a_run_of_a_job_finishes_on_its_old_version(self):
        job = "#!/bin/sh\necho begun\nuntil [ -e /etc/finish ]; do sleep 0.05; done\necho done $CLUSTERCTL_VERSION\n"
        self.short("report", "schedule: '0 0 1 1 *'\n", {"bin/run": job}, "12")
        self.c.run("deploy", "report", "1")
        run = self.c.start("start", "report", "--now")
        wait_for(lambda: "begun" in self.c.run("logs", "report").stdout, what="the run")
        self.c.run("deploy", "report", "2")
        self.c.bed.exec(1, "touch /etc/finish")
        self.assertEqual((run.communicate(), run.returncode)[1], 0)
        self.assertIn("done 1", self.c.run("logs", "report").stdout)
        self.assertIn("done 2", (done := self.c.run("start", "report", "--now")).stdout + done.stderr
                      + self.c.run("logs", "report").stdout)

    def test_a_client_that_lists_endpoints_follows_an_upgrade(self):
        self.short("store", "ports: {main: auto}\n", {"bin/run": LISTENER}, "12")
        self.short("reader", "depends_on: [store]\n"
                             "env: {STORE: '{{#services.store}}{{port.main}}{{/services.store}}'}\n")
        self.c.run("deploy", "store", "1")
        self.c.run("deploy", "reader", "1")
        self.c.run("deploy", "store", "2")
        environment = self.c.bed.exec(1, "cat", f"/proc/{self.pids('reader')['reader/0']}/environ").stdout
        self.assertIn(f"STORE={self.c.endpoints('store')[0]['ports']['main']}\0", environment)

    def test_no_part_of_a_secret_survives_a_cut_line(self):
        lines = 'for n in 486 16376; do printf "%0${n}d%s\\n" 0 "$PASSWORD"; done'
        self.short("loud", "env: {PASSWORD: '{{secret.password}}'}\n",
                   {"bin/run": f"#!/bin/sh\n{lines}\nexec sleep 100000\n"})
        self.c.run("deploy", "loud", "1")
        wait_for(lambda: self.c.run("logs", "loud").stdout.count(PASSWORD) == 2, what="both passwords, whole")
        self.c.run("signal", "KILL", "loud", "--yes")
        events = wait_for(lambda: re.findall(".*0000.*", self.c.run("-o", "json", "events", "loud").stdout))
        self.assertNotIn(PASSWORD[:4], "".join(events))

    def test_a_secret_is_refused_where_it_would_leak_or_break_a_file(self):
        self.c.template("keyed.conf", 'password "{{secret.password}}"\n')
        self.short("keyed", "config: [{template: keyed.conf, path: keyed.conf}]\n")
        self.c.edit("keyed", "[bin/run]", "[bin/run, '{{secret.password}}']")
        self.assertIn("`run` has the secret password", self.c.run("validate").stderr)
        self.assertIn("secret.password | raw", self.c.run("deploy", "keyed", "1", check=65).stderr)
        self.c.edit("keyed", "secret.password}}", "secret.password | raw}}")
        self.c.run("deploy", "keyed", "1")
        self.c.write("password", 'with"a-quote')
        refusal = self.c.run("apply", "keyed", check=65).stderr
        self.assertEqual(("secret.password | json" in refusal, "a-quote" in refusal), (True, False))
        self.c.run("restart", "keyed", "--yes")

    def test_run_forwards_a_file_and_does_not_save_a_masked_dump(self):
        def run(script):
            command = " ".join(self.c.command("run", "dump", "--"))
            return subprocess.run(["sh", "-c", script.replace("RUN", command)], env=self.c.environment(), text=True,
                                  cwd=self.c.directory, capture_output=True, stdin=subprocess.DEVNULL)

        self.short("dump", "env: {PASSWORD: '{{secret.password}}'}\n")
        self.c.run("deploy", "dump", "1")
        self.assertEqual(run("printf 'a\\nb\\n' >rows; RUN cat <rows").stdout, "a\nb\n")
        self.assertEqual(run("while read row; do RUN echo $row; done <rows").stdout, "a\nb\n")
        self.assertEqual([run(f"RUN printenv PASSWORD {to}saved").returncode for to in (">", ">>")], [2, 0])

    def test_a_clone_that_is_behind_undoes_nothing_under_the_same_login(self):
        def git(directory, *words):
            subprocess.run(["git", "-C", directory, "-c", "user.name=test", "-c", "user.email=test@example.com",
                            *words], check=True, capture_output=True)

        self.short("team", "env: {MODE: old}\n")
        own, other = (pathlib.Path(self.c.directory, name) for name in ("own", "other"))
        subprocess.run(["cp", "-r", self.c.inventory, own], check=True)
        for words in ("init",), ("add", "."), ("commit", "-m", "First"), ("clone", ".", str(other)):
            git(own, *words)
        self.c.run("deploy", "team", "1", inventory=str(own))
        manifest = other / "services/team.yaml"
        manifest.write_text(manifest.read_text().replace("MODE: old", "MODE: new"))
        git(other, "commit", "-am", "Fix")
        self.c.run("apply", "team", inventory=str(other))
        for command in "apply team", "deploy team 1":
            self.c.run(*command.split(), inventory=str(own), check=7)
        self.c.run("apply", "team", "--set", "team=1", inventory=str(own))


@unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")
class ShortInventories(unittest.TestCase):
    def test_it_needs_neither_become_nor_registry_and_survives_a_new_order_of_hosts(self):
        with Cluster(4) as c:
            text = pathlib.Path(c.inventory, "cluster.yaml").read_text().replace(", become: sudo", "")
            c.write("cluster.yaml", text)
            c.manifest("idle", "service: idle\nplace: {hosts: [host1]}\nrun: [bin/run]\nupgrade: {observe: 0s}\n")
            c.release("idle", "1", IDLE)
            c.run("deploy", "idle", "1")
            c.write("cluster.yaml", re.sub(r"((?:  host[1-3]:.*\n)+)(  host4:.*\n)", r"\2\1", text))
            self.assertEqual(c.json("hosts")["hosts"][0]["host"], "host4")
            c.run("restart", "idle", "--yes")
            c.run("unbootstrap", "host[1-4]", "--purge", "--yes")

    def test_cores_give_way_before_the_disk_is_full(self):
        if re.match("[|/]", pathlib.Path("/proc/sys/kernel/core_pattern").read_text()):
            self.skipTest("core_pattern does not write to the working directory")
        crasher = '#!/usr/bin/python3\nimport os\nwhile not os.path.exists("/etc/crash"): os.system("sleep 0.1")\n' \
                  'heap = b"x" * 20_000_000\nos.abort()\n'
        with Cluster(1, user="root", disk_size={1: "160M"}) as c:
            c.manifest("cache", "service: cache\nplace: {hosts: [host1]}\nrun: [bin/run]\nlimits: {core: unlimited}\n"
                                "restart: {backoff: 50ms..50ms, limit: 6 in 10m}\nupgrade: {observe: 0s}\n")
            c.release("cache", "1", {"bin/run": crasher})
            c.run("deploy", "cache", "1")
            c.bed.exec(1, "fallocate -l $(($(df -B1 --output=avail /opt | tail -1) - 90000000)) /opt/filler")
            c.bed.exec(1, "touch /etc/crash")
            wait_for(lambda: c.instances("cache", check=None)["cache/0"]["state"] == "failed", what="its last crash")
            self.assertGreater(int(c.bed.exec(1, "df -B1 --output=avail /opt | tail -1").stdout), 20_000_000)
            self.assertIn("ABRT", c.run("cores", "cache").stdout)

    @needs_containers
    def test_a_linked_container_on_a_public_address_admits_only_the_hosts(self):
        def answers(host):
            ping = "printf 'PING\\r\\n' | nc -q 1 -w 2 203.0.113.1 6379"
            return "PONG" in c.bed.exec(host, ping, check=False).stdout

        def write_hosts(count):
            hosts = "".join(f"  host{i}: {{address: {c.bed.addr(i)}, advertise: 203.0.113.{i}}}\n"
                            for i in range(1, count + 1))
            c.write("cluster.yaml", re.sub(r"(  host\d:.*\n)+", hosts, text))

        with Cluster(2, containers=True) as c:
            text = pathlib.Path(c.inventory, "cluster.yaml").read_text()
            for i in 1, 2:
                device = f"$(ip -o -4 addr show to {c.bed.addr(i)} | cut -d' ' -f2)"
                c.bed.exec(i, f"ip addr add 203.0.113.{i}/24 dev {device}")
            write_hosts(1)
            c.manifest("db", "service: db\nplace: {hosts: [host1]}\nimage: true\nstateful: true\nports: {main: 6379}\n"
                             "volumes: {data: /data}\nupgrade: {observe: 0s}\n")
            c.manifest("web", "service: web\nplace: {hosts: [host1]}\nrun: [bin/run]\nconnect: {db: db}\n")
            c.run("deploy", "db", "1", "--image", images.redis().oci(pathlib.Path(c.directory, "db")))
            self.assertEqual((answers(1), answers(2)), (True, False))
            write_hosts(2)
            c.run("bootstrap", "host2")
            self.assertTrue(answers(2))
            write_hosts(1)
            c.run("sync")
            self.assertFalse(answers(2))
            before = c.instances("db")["db/0"]["pid"]
            c.edit("db", "{main: 6379}", "{main: {port: 6379, public: true}}")
            c.run("apply", "db")
            self.assertEqual((answers(2), c.instances("db")["db/0"]["pid"]), (True, before))


if __name__ == "__main__":
    unittest.main()
