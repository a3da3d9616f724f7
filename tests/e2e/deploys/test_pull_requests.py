"""A job whose token has --settings deploys its commit's code and settings together."""

import copy
import json
import re
import unittest
from pathlib import Path

from harness import SharedCluster, wait_for
from ingress_harness import self_signed
from repositories import Repository
from serve_harness import Master
from sleeper import sleeper

JOB_KEYS = {"env", "run", "hooks", "check", "health"}
SHOP = {"service": "shop", "place": {"hosts": ["host1"]}, "user": "nobody", "run": ["bin/run"],
        "upgrade": {"observe": "0s", "drain": "0s"}, "processes": {"site": {}, "worker": {}}}

# Each start logs the variables that this commit expects, and those that it has got.
PROGRAM = """#!/bin/sh
echo "started: {0}|$(env | grep -o '^MAIL_[A-Z]*')|{1}|$(cat "$1")"
exec sleep 9999
"""


class Month(SharedCluster):
    HOSTS = 1

    def write_commit(self, variable, program="run", text="plain", crashes=False, **keys):
        manifest = {**SHOP, "build": {}, "run": [f"bin/{program}", "{{conf_dir}}/mail"],
                    "config": [{"template": "mail", "path": "mail"}],
                    "env": {variable or "KEY": "{{secret.key}}"}, **keys}
        self.main.git("rm", "-rq", "--ignore-unmatch", "bin")
        self.main.write({f"bin/{program}": "#!/bin/false\n" if crashes else PROGRAM.format(variable, text),
                         "inventory/templates/mail": text,
                         "inventory/services/shop.yaml": json.dumps(manifest)})
        (self.main.path / "bin" / program).chmod(0o755)
        self.main.commit()

    def merge(self, subject, *args, **keys):
        self.main.git("switch", "-C", "topic")
        self.write_commit(*args, **keys)
        self.main.git("switch", "main")
        self.main.git("merge", "--squash", "topic")
        self.main.git("commit", "--message", subject)
        return self.job()

    def job(self):
        return self.main.clone("job-" + self.main.git("rev-parse", "HEAD"), **self.variables)

    def starts(self):
        log = self.main.run("logs", "shop-site", "--lines=100", **self.variables).stdout
        return [line.partition("started: ")[2].split("|") for line in log.splitlines() if "started: " in line]

    def ship(self, job, variable, command="deploy"):
        count = len(self.starts())
        job.run(command, "shop")
        wait_for(lambda: len(self.starts()) > count, what="the new instance's line")
        self.assertEqual(self.starts()[-1][0], variable)
        self.assertEqual(job.git("status", "--porcelain"), "")
        return job

    def test_a_month_of_pull_requests_needs_no_ssh(self):
        c = self.c
        cert, key = self_signed(c.directory, f"IP:{c.bed.addr(1)}")
        main = self.main = Repository(Path(c.directory, "main"), c.environment())
        main.git("switch", "-C", "main")
        main.write({"inventory/cluster.yaml": Path(c.inventory, "cluster.yaml").read_text(),
                    ".gitignore": "releases\n"})
        main.add_settings(serve={"listen": "0.0.0.0:8470", "tls": {"cert": str(cert), "key": str(key)}},
                          secrets={"key": {"env": "MAIL_KEY"}}, require_committed=True)
        self.write_commit("")
        main.run("deploy", MAIL_KEY="a-long-key")
        main.run("serve", "--install")
        token = main.run("token", "add", "ci", "--role=deploy", "--service=shop", "--settings").stdout
        self.variables = {"CLUSTERCTL_SERVER": f"https://{c.bed.addr(1)}:8470", "CLUSTERCTL_TOKEN": token,
                          "SSL_CERT_FILE": str(cert)}
        behind = main.clone("behind", MAIL_KEY="a-long-key")

        added = self.merge("Add a variable", "MAIL_OLD")
        self.assertIn("'clusterctl deploy shop' over SSH", added.run("deploy", "--version-only", check=7).stderr)
        self.ship(added, "MAIL_OLD")
        self.ship(self.merge("Rename it <b>für</b> \x1b[31mall", "MAIL_NEW"), "MAIL_NEW")
        main.git("revert", "--no-edit", "HEAD")
        self.ship(self.job(), "MAIL_OLD")
        self.ship(self.merge("Change the command", "MAIL_OLD", program="serve"), "MAIL_OLD")
        bad = self.ship(self.merge("Send HTML", "MAIL_HTML", text="htlm"), "MAIL_HTML")
        self.ship(bad, "MAIL_OLD", "rollback")
        fixed = self.ship(self.merge("Fix HTML", "MAIL_HTML", text="html"), "MAIL_HTML")
        self.ship(added, "MAIL_OLD")
        self.ship(fixed, "MAIL_HTML")
        self.assertEqual([one for one in self.starts() if one[0] != one[1] or one[2] != one[3]], [])

        self.assertIn("subject: Rename it <b>für</b> ?[31mall\n", fixed.run("history", "shop").stdout)
        self.assertIn("Fix HTML", fixed.run("release", "list").stdout)
        self.assertIn("Fix HTML", main.run("release", "list", "--cluster").stdout)
        self.assertIn("which token:ci has deployed", behind.run("deploy", check=7).stderr)
        behind.git("fetch", "--unshallow")
        for variables in {}, self.variables:
            self.assertRegex(behind.run("--dry-run", "deploy", check=0 if variables else 7, **variables).stderr,
                             r"lacks the running commit \w+ \(Fix HTML\)")

        larger = self.merge("Raise a limit", "MAIL_HTML", limits={"nofile": 500})
        self.assertRegex(larger.run("deploy", check=7).stderr, "`limits`.*'clusterctl deploy shop' over SSH")
        self.assertNotIn("lacks", main.run("deploy", MAIL_KEY="a-long-key").stderr)
        self.assertIn("Raise a limit", main.run("release", "list").stdout)
        larger.run("deploy")

        self.change_a_secret_after_a_failed_job()
        self.deploy_beside_a_branch_on_staging()

    def change_a_secret_after_a_failed_job(self):
        main = self.main
        running = main.git("rev-parse", "HEAD")[:12]
        self.merge("Use a queue", "MAIL_QUEUE", crashes=True, limits={"nofile": 500}).run("deploy", check=3)
        refusal = main.run("apply", check=7, MAIL_KEY="a-newer-key").stderr
        self.assertIn("env.MAIL_QUEUE", refusal)
        self.assertEqual(re.findall(r"from commit (\w+)", refusal)[0], running)
        main.git("switch", "-C", "rotation")
        main.git("restore", "--source", running, "inventory/services", "inventory/templates")
        main.commit()
        main.run("apply", "shop", MAIL_KEY="a-newer-key")
        main.run("run", "--inside", "shop-site", "--", "sh", "-c", 'test "$MAIL_HTML|$MAIL_QUEUE" = "a-newer-key|"')
        main.git("switch", "main")
        main.run("apply", check=7, MAIL_KEY="a-newer-key")
        self.ship(self.merge("Fix the queue", "MAIL_QUEUE", limits={"nofile": 500}), "MAIL_QUEUE")

    def deploy_beside_a_branch_on_staging(self):
        main = self.main
        staging = json.loads((main.path / "inventory/services/shop.yaml").read_text())
        main.commit({"inventory/services/staging.yaml": json.dumps({**staging, "service": "staging"})})
        main.run("deploy", "staging", MAIL_KEY="a-newer-key")
        token = main.run("token", "add", "preview", "--role=deploy", "--service=staging", "--settings").stdout
        main.git("switch", "-C", "topic")
        main.commit({"inventory/templates/mail": "experiment"})
        self.job().run("deploy", "staging", CLUSTERCTL_TOKEN=token)
        main.git("switch", "main")
        self.assertNotIn("templates/mail", main.run("restart", "shop", MAIL_KEY="a-newer-key").stderr)
        self.write_commit("MAIL_QUEUE", limits={"nofile": 600})
        self.assertNotIn("templates/mail", main.run("deploy", "shop", MAIL_KEY="a-newer-key").stderr)
        self.assertIn("templates/mail by token:preview@",
                      main.run("deploy", "staging", check=7, MAIL_KEY="a-newer-key").stderr)
        self.assertEqual([one for one in self.starts() if one[0] != one[1] or one[2] != one[3]], [])


class JobsOverSsh(SharedCluster):
    HOSTS = 1

    def test_a_failed_jobs_edit_stays_away_from_every_earlier_version(self):
        c = self.c
        main = Repository(Path(c.directory, "main"), c.environment())
        main.write({"inventory/cluster.yaml": Path(c.inventory, "cluster.yaml").read_text(),
                    ".gitignore": "releases\n"})
        manifest = {"service": "mail", "place": SHOP["place"], "run": ["bin/run"], "upgrade": {"observe": "500ms"}}

        def job(version, variable, program="exec sleep 9999", check=0):
            main.commit({"inventory/services/mail.yaml": json.dumps({**manifest, "env": {variable: "set"}})})
            release = Path(c.directory, version, "bin/run")
            release.parent.mkdir(parents=True)
            release.write_text(f"#!/bin/sh\n# {version}\n{program}\n")
            release.chmod(0o755)
            main.run("deploy", "mail", version, "--from", str(release.parents[1]), check=check,
                     CI="true", GITHUB_RUN_ID=version, GITHUB_REPOSITORY="team/mail")

        job("1", "OLD")
        job("2", "OLD")
        job("3", "NEW", "exit 1", check=3)
        self.assertIn("env.NEW", main.run("apply", check=7).stderr)
        main.run("rollback", "mail", "1")
        self.assertIn("env.NEW", main.run("apply", check=7).stderr)


def key_paths(schema, path=()):
    """Yields each key of a JSON Schema, as a tuple. A name that users choose is `site`."""
    keys = dict(schema.get("properties", {}))
    if isinstance(schema.get("additionalProperties"), dict):
        keys["site"] = schema["additionalProperties"]
    for key, inner in keys.items():
        yield (*path, key)
        if key != "processes":
            yield from key_paths(inner, (*path, key))
    for form in [*schema.get("anyOf", []), *schema.get("oneOf", []), *filter(None, [schema.get("items")])]:
        yield from key_paths(form, path)


class Rights(SharedCluster):
    """A master in the foreground gets requests that no clusterctl would send."""

    HOSTS = 1
    ROOT = {**SHOP, "service": "admin", "processes": {"site": {}, "worker": {"user": "root"}}}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for manifest in SHOP, cls.ROOT:
            cls.c.manifest(manifest["service"], json.dumps(manifest))
            cls.c.run("deploy", manifest["service"], "1", "--from", sleeper(f"{cls.c.directory}/build", 1))
        cls.master = cls.enterClassContext(Master(cls.c))
        cls.token = cls.add_token("ci", "--settings")
        cls.cluster = cls.master.request("GET", "/api/v1/session", token=cls.token).json["cluster"]

    @classmethod
    def add_token(cls, name, *options):
        return cls.c.run("token", "add", name, "--role=deploy", "--service=shop", "--service=admin",
                         *options).stdout.strip()

    def post(self, manifest, service="shop", token=None, check=202, **settings):
        body = {"format": 1, "command": "deploy", "operands": [service, "1"], "settings": {
            "format": 1, "cluster": self.cluster, "manifest": json.dumps(manifest), "templates": {}, "variables": {},
            **settings}}
        started = self.master.request("POST", "/api/v1/commands", body, token or self.token, check=check).json
        if check != 202:
            return started
        return self.master.request("GET", f"/api/v1/operations/{started['id']}?wait=100s", token=self.token).json

    def test_every_other_key_is_refused(self):
        schema = json.loads(self.c.run("schema", "service").stdout)
        paths = {one for one in key_paths(schema) if one[0] not in JOB_KEYS}
        self.assertLess({("user",), ("build", "run"), ("vars",), ("route", "tls", "key")}, paths)
        before = self.c.json("history", "shop")
        paths |= {("future",), ("processes", "mailer"), *(("processes", "site", one[0]) for one in paths)}
        for path in sorted(paths):
            manifest = place = copy.deepcopy(SHOP)
            for key in path[:-1]:
                place = place.setdefault(key, {})
            place[path[-1]] = "other"
            ended = self.post(manifest)
            self.assertEqual(ended["exit"], 7, path)
            self.assertRegex(ended["error"], f"`{path[0]}[.`].*'clusterctl deploy shop 1' over SSH")
        self.assertEqual(self.c.json("history", "shop"), before)

    def test_the_allowed_keys_need_the_right_and_leave_the_checkout(self):
        manifest = {**SHOP, "run": ["bin/run", "x"], "check": ["/bin/true"], "hooks": {"pre_start": ["/bin/true"]},
                    "health": {"ready": {"exec": ["/bin/true"]}},
                    "processes": {"site": {"env": {"MODE": "new"}}, "worker": {}}}
        self.post(manifest, token=self.add_token("plain"), check=403)
        self.assertEqual(self.post(manifest, cluster="staging")["exit"], 64)
        self.assertEqual(self.post(manifest)["error"], None)
        self.assertEqual(self.c.run("run", "--inside", "shop-site", "--", "printenv", "MODE").stdout, "new\n")
        self.assertEqual(json.loads(Path(self.c.inventory, "services/shop.yaml").read_text()), SHOP)

    def test_a_privileged_process_is_refused_without_an_upload(self):
        manifest = {**self.ROOT, "env": {"MODE": "new"}}
        for name in "admin", "admin-site":
            self.assertIn("admin-worker runs as root", self.post(manifest, name)["error"])
        self.assertEqual(self.post(self.ROOT, "admin")["exit"], 0)
        token = self.add_token("root", "--settings", "--allow-privileged")
        self.assertEqual(self.post(manifest, "admin", token)["exit"], 0)


if __name__ == "__main__":
    unittest.main()
