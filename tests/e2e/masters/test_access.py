"""What tokens may do through a real master, and what the audit records of it."""

import datetime
import json
import os
import subprocess
import time
import unittest

from ci_runner import Runner
from harness import SharedCluster, wait_for
from serve_harness import Master

SHIFTED_CLOCK = """
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t clock, struct timespec* now) {
  const int result = (int)syscall(SYS_clock_gettime, clock, now);
  if (clock == CLOCK_REALTIME) now->tv_sec += atol(getenv("CLOCK_SHIFT"));
  return result;
}
"""


class AccessTest(SharedCluster):
    HOSTS = 1

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for service in "search-api", "billing", "hardened":
            cls.describe(service, user="root" if service == "hardened" else "nobody")
            cls.c.run("deploy", service)
        cls.describe("report", user="nobody", run=["/bin/echo", "reported"], schedule="0 0 1 1 *")
        cls.c.run("deploy", "report")
        cls.master = cls.enterClassContext(Master(cls.c))
        cls.master.await_leader()

    @classmethod
    def describe(cls, service, **keys):
        cls.c.manifest(service, json.dumps({
            "service": service, "release": "none", "place": {"hosts": ["host1"]}, "run": ["/bin/sleep", "9999"],
            "upgrade": {"observe": "0s", "drain": "0s"}, **keys}))

    def holder(self, name, role, *services):
        limits = [word for service in services for word in ("--service", service)]
        token = self.c.run("token", "add", name, "--role", role, *limits).stdout.strip()
        return Runner(self.c.directory, self.master.url, token)

    def audit(self):
        history = self.c.json("history", "--cluster", "-n", "100")
        self.assertTrue(history["intact"])
        return history["entries"]

    def test_oncall_restarts_and_silences_only_its_services_and_leaves_a_trace(self):
        pager = self.holder("pager", "oncall", "search-*")
        before = self.pids("search-api")
        pager.run("restart", "search-api")
        self.assertNotEqual(self.pids("search-api"), before)
        for refused in (["stop", "search-api", "--yes"], ["deploy", "search-api"], ["logs", "billing"],
                        ["restart", "search-api", "--allow-degraded"], ["alerts", "silence", "1h"],
                        ["history", "--cluster"]):
            pager.run(*refused, check=77)
        self.assertIn("--cluster", pager.run("history", "search-api", "--cluster", check=64).stderr)

        own = json.loads(pager.run("-o", "json", "alerts", "silence", "1h", "--service", "search-api").stdout)["id"]
        other = self.c.json("alerts", "silence", "1h", "--service", "billing")["id"]
        pager.run("alerts", "unsilence", other, check=77)
        self.master.request("POST", "/api/v1/alerts/unsilence", {"id": other},
                            token=pager.variables["CLUSTERCTL_TOKEN"], check=403)
        pager.run("alerts", "unsilence", own)
        self.c.run("alerts", "unsilence", other)

        self.c.run("token", "revoke", "pager")
        entries = [one for one in self.audit() if "pager" in one["detail"]]
        self.assertEqual([one["action"] for one in entries if one["service"] == "@access"],
                         ["token add", "token revoke"])
        refusal = next(one for one in entries if one["action"] == "refusal")
        self.assertEqual((refusal["login"], refusal["command"]), ("token:pager", "clusterctl stop search-api"))
        self.assertNotIn("@access", self.c.run("history").stdout)

    def test_a_killed_run_is_in_the_audit_and_no_token_sees_arguments(self):
        with subprocess.Popen(self.c.command("run", "billing", "--", "/bin/sh", "-c", "echo up; sleep 999", "typed-1"),
                              env=self.c.environment(), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as killed:
            self.assertEqual(killed.stdout.readline(), b"up\n")
            killed.kill()
        self.c.run("run", "billing", "--", "/bin/true", "typed-2")
        self.c.run("exec", "host1", "--", "true", "typed-3")
        self.c.run("render", "billing/0", "--show-secrets")
        commands = [one for one in self.audit() if one["service"] == "@commands"]
        self.assertEqual([one["action"] for one in commands], ["run", "run", "exec", "render"])
        self.assertIn("typed-1", commands[0]["command"])

        viewer = self.holder("viewer", "read")
        seen = [viewer.run("-o", "json", *words).stdout
                for words in (["history", "--cluster"], ["history"], ["events", "billing"])]
        seen += [json.dumps(self.master.get(path, service="billing")) for path in ("history", "events")]
        for text in seen:
            self.assertIn("arguments hidden", text)
            self.assertNotIn("typed-", text)
        self.assertNotIn("typed-", json.dumps(self.master.get("timeline", all="true", since="1h")))

    def test_oncall_repeats_a_job_but_passes_no_arguments(self):
        pager = self.holder("repeater", "oncall", "report")
        pager.run("start", "report", "--now")
        wait_for(lambda: "reported" in self.c.run("logs", "report").stdout, what="the run")
        pager.run("start", "report", "--now", "--", "typed-4", check=77)
        self.assertIn("refused token repeater", self.master.log())
        self.assertNotIn("typed-4", self.master.log() + json.dumps(self.audit()))

    def test_a_tokens_rollback_does_not_restore_root(self):
        self.describe("hardened", user="nobody")
        self.c.run("apply", "hardened", "--yes")
        before = self.pids("hardened")
        for name, role, services in ("ci", "deploy", ["hardened"]), ("night", "oncall", []):
            refused = self.holder(name, role, *services).run("rollback", "hardened", check=77)
            self.assertIn("runs as root", refused.stderr)
        self.assertEqual(self.pids("hardened"), before)
        self.assertIn("token:ci", [one["login"] for one in self.audit() if "runs as root" in one["detail"]])
        self.holder("admin", "operate").run("rollback", "hardened")

        # It gains nothing by a rollback between two specs that both run as root.
        self.describe("hardened", user="root", env={"EDIT": "1"})
        self.c.run("apply", "hardened", "--yes")
        self.holder("later", "deploy", "hardened").run("rollback", "hardened")

    def test_ends_count_from_the_clusters_clock(self):
        library = os.path.join(self.c.directory, "clock.so")
        subprocess.run(["gcc", "-shared", "-fPIC", "-x", "c", "-o", library, "-"], input=SHIFTED_CLOCK, text=True,
                       check=True)

        def ask(hours, *words):
            shifted = {**self.c.environment(), "LD_PRELOAD": library, "CLOCK_SHIFT": str(hours * 3600)}
            return json.loads(subprocess.run(self.c.command("-o", "json", *words), env=shifted, check=True,
                                             stdout=subprocess.PIPE).stdout)

        def days_until(text):
            return round((datetime.datetime.fromisoformat(text).timestamp() - time.time()) / 86400)

        self.addCleanup(self.c.run, "failover", "resume")
        self.assertEqual(days_until(ask(-240, "failover", "pause", "48h")["until"]), 2)
        self.assertEqual(days_until(ask(-240, "token", "add", "brief", "--expires", "48h")["expires"]), 2)
        slow = ask(-240, "alerts", "silence", "48h", "--host", "host1")
        fast = ask(240, "alerts", "silence", "48h", "--host", "host1")
        self.assertEqual([days_until(one["until"]) for one in (slow, fast)], [2, 2])
        for silence in fast, slow:
            ask(240, "alerts", "unsilence", silence["id"])


class ExecAuditTest(SharedCluster):
    HOSTS = 1

    def test_a_killed_exec_is_in_the_audit(self):
        self.c.run("token", "add", "first")
        with self.c.start("exec", "host1", "--", "sleep", "8888") as killed:
            wait_for(lambda: self.c.processes(1, "^sleep 8888"), what="the command")
            killed.kill()
        wait_for(lambda: "exec" in [one["action"] for one in self.c.json("history", "--cluster")["entries"]],
                 what="its entry")


class BackupSecretsTest(SharedCluster):
    HOSTS = 1

    def test_a_manifests_secrets_from_cannot_replace_a_secret_of_backups(self):
        c = self.c
        c.write("cluster.env", "restic=a-long-password\nrepo=/srv/of-cluster\n")
        c.append("cluster.yaml", "secrets_from: {file: cluster.env}\nbackups: "
                                 "{repository: '{{secret.repo}}', env: {RESTIC_PASSWORD: '{{secret.restic}}'}}\n")
        c.manifest("notes", json.dumps({
            "service": "notes", "release": "none", "place": {"hosts": ["host1"]}, "stateful": True,
            "backup": {"live": True}, "secrets_from": {"file": "own.env"}, "run": ["/bin/sleep", "9999"]}))
        c.write("own.env", "repo=/srv/of-manifest\n")
        self.assertIn("`backups` in cluster.yaml uses secret repo", c.run("deploy", "notes", check=65).stderr)
        c.write("own.env", "other=/srv/of-manifest\n")
        c.run("--dry-run", "deploy", "notes")


if __name__ == "__main__":
    unittest.main()
