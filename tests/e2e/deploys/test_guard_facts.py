"""Guards that act on what a host reports, or on what a manifest newly says."""

import json
import pathlib
import subprocess
import unittest

from harness import SharedCluster, interrupt, wait_for
from simulated import Scenarios, real_hosts, simulated_hosts

IDLE = ["/bin/sleep", "100000"]
PASSWORD = "Kq7-vT93xw-Lm25"


class Services:
    def service(self, name, **keys):
        self.c.write("password", PASSWORD)
        self.c.manifest(name, json.dumps({"service": name, "release": "none", "place": {"hosts": ["host1"]},
                                          "run": IDLE, "upgrade": {"observe": "0s", "drain": "0s"}, **keys}))


class NewValues(Services, Scenarios):
    HOSTS = 1

    @real_hosts
    def test_a_secret_in_any_command_needs_raw(self):
        secrets = {"key": {"file": "password"}}
        self.service("hooked", secrets=secrets, hooks={"pre_start": ["/bin/true", "{{secret.key}}"]})
        self.assertIn("a check or a hook has the secret key", self.c.run("deploy", "hooked", check=65).stderr)
        self.c.edit("hooked", "secret.key", "secret.key | raw")
        self.c.run("deploy", "hooked")

    @real_hosts
    def test_a_shell_variable_is_refused_with_its_literal_form(self):
        self.service("web", env={"PASSWORD": "${DB_PASSWORD}"})
        self.assertIn("${{! as is}}{DB_PASSWORD}", self.c.run("deploy", "web", check=65).stderr)
        self.service("web", env={"PASSWORD": "${DB_PASSWORD:?required}"})
        self.c.run("deploy", "web", check=65)
        self.service("web", env={"PASSWORD": "${{! as is}}{DB_PASSWORD}", "MODE": "${MODE:plain}"})
        self.assertIn("env.MODE: ${MODE} is passed as it is", self.c.run("deploy", "web").stderr)
        self.assertEqual(self.c.json("render", "web/0")["generation"]["env"]["PASSWORD"], "${DB_PASSWORD}")

    @real_hosts
    def test_a_new_no_does_not_open_a_section(self):
        self.service("gate", env={"MODE": "{{#vars.anonymous}}open{{/vars.anonymous}}"})
        settings = pathlib.Path(self.c.inventory, "cluster.yaml").read_text()
        for value, code in ("no", 65), ("false", 0), ("off", 65), ('"off"', 0), ("off", 0), ("No", 65):
            self.c.write("cluster.yaml", f"{settings}vars: {{anonymous: {value}}}\n")
            self.c.run("deploy", "gate", check=code)

    @simulated_hosts
    def test_mistaken_input_names_its_cause(self):
        for keys, advice in (("limits: {cpus: 0-3,8}", "quote a value with commas"),
                             ("health: {ready: Off}", "write off"),
                             ("limits: {core: infinity}", "write unlimited"), ('env: {A: "a\\_b"}', "u00A0")):
            self.c.manifest("web", f"service: web\nplace: {{hosts: [host1]}}\nrun: [bin/run]\n{keys}\n")
            self.assertIn(advice, self.c.run("validate", check=65).stderr)

    @simulated_hosts
    def test_labels_that_differ_only_in_case_are_reported(self):
        self.c.write("cluster.yaml", "cluster: c\nhosts: {a: {labels: {zone: eu}}, b: {labels: {zone: EU}}}\n")
        self.assertIn("only in case", self.c.run("validate").stderr)

    @simulated_hosts
    def test_nested_blocks_count_towards_the_steps_of_a_playbook(self):
        steps = [{"check": {"instances": "all"}}]
        for _ in range(3):
            steps = [{"each_host": "all", "steps": steps}]
        self.c.write("cluster.yaml", 'cluster: c\nhosts: {"host[1-200]": {}}\n')
        self.c.write("play.yaml", json.dumps({"play": "nested", "steps": steps}))
        self.assertIn("more than 10000 steps", self.c.run("play", f"{self.c.inventory}/play.yaml", check=65).stderr)


class Files(Services, SharedCluster):
    HOSTS = 2

    def test_only_a_file_that_may_be_data_stops_an_upgrade_first_or_keeps_an_instance_on_its_host(self):
        self.service("web", place={"group": "all", "count": 1})
        self.c.run("deploy", "web")
        host = self.c.instances("web")["web/0"]["host"]
        self.c.run("run", "web", "--", "sh", "-c", "mkdir __pycache__; for f in a.hprof .sh_history __pycache__/a; "
                                                   "do echo x >$f; done")
        self.assertNotIn("lasting files", self.c.run("--dry-run", "deploy", "web", "--force").stderr)
        self.c.run("--dry-run", "migrate", "web/0")
        self.c.run("run", "web", "--", "sh", "-c", "echo x >rows")
        self.assertIn(f"such as rows on {host}", self.c.run("--dry-run", "deploy", "web", "--force").stderr)
        self.c.run("--dry-run", "migrate", "web/0", check=77)
        drained = self.c.run("--dry-run", "drain", host, "--leave", "--yes")
        self.assertIn("web/0: would be left running", drained.stdout + drained.stderr)
        self.c.run("retire", "web", "--yes")

    def test_redis_below_a_script_keeps_its_keys_before_its_first_save(self):
        def redis(*command):
            [one] = self.c.endpoints("cache")
            return self.c.bed.exec(1, "redis-cli", "-p", str(one["ports"]["main"]), *command).stdout.strip()

        self.service("cache", run=["/bin/sh", "-c", "redis-server --port $PORT; true"], ports={"main": "auto"})
        self.c.run("deploy", "cache")
        redis("set", "order", "paid")
        self.c.run("deploy", "cache", "--force")
        self.assertEqual(redis("get", "order"), "paid")
        self.c.run("retire", "cache", "--yes")

    def test_a_stateful_move_does_not_leave_its_workdir_behind(self):
        for host in 1, 2:
            self.c.bed.exec(host, "install", "-d", "-m", "777", "/var/lib/db")
        self.service("db", stateful=True, workdir="/var/lib/db", place={"group": "all", "count": 1})
        self.c.run("deploy", "db")
        self.c.run("--dry-run", "migrate", "db/0")
        self.c.run("run", "db", "--", "sh", "-c", "echo x >rows")
        for host in 1, 2:
            self.c.bed.exec(host, "echo umask 22 >/var/lib/db/.profile")
        self.assertIn("its workdir /var/lib/db is not copied", self.c.run("migrate", "db/0", check=77).stderr)
        self.c.run("retire", "db", "--yes")

    def test_a_new_account_has_the_same_id_on_every_host(self):
        self.c.bed.exec(1, "useradd", "--system", "earlier")
        self.service("pair", place={"hosts": ["host1", "host2"]})
        self.c.run("deploy", "pair")
        ids = {self.c.bed.exec(host, "sh", "-c", "grep ^cc-pair /etc/passwd | cut -d: -f3,4").stdout for host in (1, 2)}
        self.assertRegex(" ".join(ids), r"^(\d+):\1\n$")
        self.c.run("retire", "pair", "--yes")


class OneHost(Services, SharedCluster):
    HOSTS = 1

    def shell(self, script):
        run = " ".join(self.c.command("run", "db", "--"))
        return subprocess.run(["bash", "-o", "pipefail", "-c", script.replace("RUN", run)], cwd=self.c.directory,
                              env=self.c.environment(), stdin=subprocess.DEVNULL, capture_output=True, text=True)

    def test_run_fails_only_if_a_stream_has_lost_bytes(self):
        self.service("db", secrets={"key": {"file": "password"}}, env={"KEY": "{{secret.key}}"})
        self.c.run("deploy", "db")
        for script, code in {"RUN printenv KEY | gzip >dump": 2, "RUN printenv KEY >dump": 2,
                             "RUN echo rows | gzip >dump": 0, "RUN printenv KEY >log 2>&1": 0,
                             "RUN printenv KEY >>log": 0, "CI=true RUN printenv KEY | cat": 0,
                             "echo rows | RUN cat": 2, "echo rows | RUN true": 0, "true | RUN cat": 0}.items():
            with self.subTest(script):
                self.assertEqual(self.shell(script).returncode, code)
        self.assertEqual(self.shell("echo a >list; { RUN true; cat; } <list").stdout, "a\n")

    def test_private_files_are_named_and_stay_private_in_the_store(self):
        site = pathlib.Path(self.c.directory, "site")
        site.mkdir(0o755)
        for name, mode in {"index.html": 0o644, "app.js": 0o600, ".env": 0o644}.items():
            (site / name).write_text(name)
            (site / name).chmod(mode)
        self.service("site", user="root")
        self.c.edit("site", '"release": "none", ', "")
        for words in ("release", "add", "site", "1", site), ("release", "show", "site", "1"), ("deploy", "site", "1"):
            done = self.c.run(*words)
            self.assertIn("can read app.js", done.stdout + done.stderr)
        [stored] = pathlib.Path(self.c.directory).glob("**/releases/site/1/files")
        self.assertEqual({one.name for one in stored.iterdir() if one.stat().st_mode & 0o004}, {"index.html"})

    def test_a_first_deploy_that_no_client_can_reach_fails(self):
        for name, bind, code in ("inner", "127.0.0.1", 2), ("outer", "0.0.0.0", 0):
            self.service(name, run=["/bin/sh", "-c", f"exec nc -lk {bind} $PORT"], ports={"main": "auto"})
            self.c.run("deploy", name, check=code)
        self.c.run("deploy", "inner", check=2)
        self.c.run("deploy", "inner", "--force", check=2)
        self.c.edit("inner", "127.0.0.1", "0.0.0.0")
        self.c.run("deploy", "inner")

    def test_keys_of_an_unmarked_release_are_closed_or_named(self):
        installed = pathlib.Path(self.c.live_path(1, "services/old"))

        def readable():
            return [version for version in "12" if (installed / version).stat().st_mode & 1]

        self.c.manifest("old", "service: old\nplace: {hosts: [host1]}\nrun: [bin/run]\nshared: [tmp]\n"
                               "upgrade: {observe: 0s}\n")
        key = f"-----BEGIN PRIVATE KEY-----\n{'A' * 64}\n-----END PRIVATE KEY-----\n"
        for version in "12":  # today's client would mark a key, so it is written on the host
            self.c.release("old", version, {"bin/run": f"#!/bin/sh\n# {version}\nexec sleep 9999\n",
                                            "tls.key": "-" * len(key)})
            self.c.run("deploy", "old", version)
        former_link, current_link = sorted(installed.glob("instances/0/generations/*/release/tls.key"))
        self.c.kill_shim(1)
        self.c.run("status", "old", check=None)
        self.c.run("sync")
        wait_for(lambda: readable() == ["2"], what="the closed release")
        wait_for(lambda: not former_link.exists(), what="the removal of its linked tree")
        self.assertTrue(current_link.exists())
        (installed / "2/tls.key").write_text(key)
        self.assertIn("private key in tls.key of old 2", self.c.run("doctor", check=None).stdout)
        self.c.run("rollback", "old", "--yes")
        self.assertIn("1", readable())
        self.c.run("retire", "old", "--yes")

    def test_an_account_that_cannot_be_created_names_the_cause(self):
        self.service("late")
        self.c.bed.exec(1, "mount", "--bind", "-o", "ro", "/etc", "/etc")
        try:
            self.assertIn("/etc is read-only; write `user`", self.c.run("deploy", "late", check=3).stdout)
        finally:
            self.c.bed.exec(1, "umount", "/etc")

    def test_an_interrupt_ends_the_pre_stop_hook(self):
        self.service("member", hooks={"pre_stop": {"run": ["/bin/sleep", "7777"], "timeout": "1h"}})
        self.c.run("deploy", "member")
        stop = self.enterContext(self.c.start("restart", "member", "--yes"))
        self.addCleanup(stop.kill)
        wait_for(lambda: self.c.processes(1, "sleep 777[7]"), what="the hook")
        interrupt(stop)
        wait_for(lambda: not self.c.processes(1, "sleep 777[7]"), what="the end of the hook")

    def test_a_lone_instance_that_is_only_late_is_no_outage(self):
        self.c.web("busy", place="{hosts: [host1]}")
        self.c.release("busy", "1")
        self.c.run("deploy", "busy", "1")
        self.c.run("signal", "STOP", "busy")
        self.addCleanup(self.c.run, "signal", "CONT", "busy")
        problems = wait_for(lambda: self.c.json("status", "busy", check=None)["problems"], what="the problem")
        self.assertEqual([one["severity"] for one in problems], ["warning"], problems)
        self.c.run("status", "busy", "--fail-on", "critical")


if __name__ == "__main__":
    unittest.main()
