"""Several operators and pipelines on one cluster."""

import contextlib
import http.server
import shutil
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

from ci_runner import Runner
from harness import SharedCluster, interrupt, wait_for
from serve_harness import Master
from sleeper import SLEEPER, sleeper
from terminal import Terminal


def commit(directory):
    def git(*words):
        return subprocess.run(["git", "-C", directory, "-c", "user.name=test", "-c", "user.email=test@example.com",
                               *words],
                              check=True, capture_output=True, text=True).stdout.strip()

    git("init")
    git("add", ".")
    git("commit", "--allow-empty", "-m", "Change")
    return git("rev-parse", "HEAD")


class TeamCase(SharedCluster):
    HOSTS = 2

    def checkout(self):
        """A copy of the inventory, with an empty release store."""
        return shutil.copytree(self.c.inventory, Path(tempfile.mkdtemp(dir=self.c.directory), "inventory"))

    def service(self, name, more=""):
        self.c.manifest(name, f"service: {name}\n{SLEEPER}{more}")
        return Path(self.c.directory, "source", name)

    def run_as_colleague(self, *words, check=0, machine="laptop", **variables):
        done = subprocess.run(["unshare", "--uts", "sh", "-c", 'hostname $0; "$@"', machine, *self.c.command(*words)],
                              env={**self.c.environment(), **variables}, capture_output=True, text=True)
        self.assertEqual(done.returncode, check, done.stderr)
        return done


class DivergedManifest(TeamCase):
    def test_an_edit_of_an_old_manifest_does_not_drop_a_colleagues_setting(self):
        c = self.c
        c.run("deploy", "shop", "1", "--from", sleeper(self.service("shop", "build: {}\n"), 1))
        c.append("cluster.yaml", "overrides: {shop: {env: {STAGE: test}}}\n")
        c.run("apply")
        commit(c.inventory)
        other = self.checkout()
        self.service("shop", "build: {}\nenv: {PAY: card}\n")
        commit(c.inventory)
        self.run_as_colleague("apply", "--yes")
        manifest, edit = other / "services/shop.yaml", "tags: [mine]\n"
        manifest.write_text(manifest.read_text() + edit)
        for command in ("deploy", "shop", "1"), ("apply", "--yes"):
            self.assertIn("lacks the change of services/shop.yaml", c.run(*command, inventory=other, check=7).stderr)
            commit(other)
        shutil.copy(f"{c.inventory}/services/shop.yaml", manifest)  # as a squashed merge brings it
        commit(other)
        manifest.write_text(manifest.read_text() + edit)
        commit(other)
        c.run("apply", "--yes", inventory=other)

        commit(other)  # a shallow clone would know the change as its parent
        c.inventory = str(other)
        self.service("shop", "build: {}\n")  # a revert, which a pipeline gets without its history
        commit(other)
        c.inventory = str(other.with_name("shallow"))
        subprocess.run(["git", "clone", "-q", "--depth=1", f"file://{other}", c.inventory], check=True)
        self.assertIn("git fetch --unshallow", self.run_as_colleague("deploy", "shop", "1", check=7).stderr)
        subprocess.run(["git", "-C", c.inventory, "fetch", "-q", "--unshallow"], check=True)
        self.run_as_colleague("deploy", "shop", "1")


class OutdatedValues(TeamCase):
    def test_a_colleagues_variable_and_secret_stay(self):
        c, key = self.c, Path(self.c.directory, "key")
        key.write_text("first-key")
        c.append("cluster.yaml", f"vars: {{api: old}}\nsecrets: {{key: {{file: {key}}}}}\n")
        source = self.service("shop", "env: {API: '{{vars.api}}', KEY: '{{secret.key}}'}\n")
        c.run("deploy", "shop", "1", "--from", sleeper(source, 1))
        commit(c.inventory)
        other = self.checkout()
        before = (other / "cluster.yaml").read_text()
        c.write("cluster.yaml", before.replace("api: old", "api: new"))
        key.write_text("second-key")
        self.run_as_colleague("apply")
        (other / "cluster.yaml").write_text(before + "keep_releases: 12\n")
        self.assertIn("which the cluster keeps", c.run("restart", "shop", inventory=other).stderr)
        self.assertIn("lacks the change of cluster.yaml", c.run("deploy", "shop", "1", inventory=other, check=7).stderr)
        key.write_text("first-key")
        for options in (), ("--yes",):
            done = c.run("apply", *options, check=7)
            self.assertIn("keeps the rotated secret key", done.stderr)
            self.assertIn("no instance was changed", done.stdout)
        terminal = Terminal(c, "apply", "shop")
        terminal.until("brings back a secret")
        terminal.type("y\n")
        self.assertEqual(terminal.close(), 0)


class Reverts(TeamCase):
    HOSTS = 1

    def test_git_proves_the_revert_of_an_edit_that_was_applied_before_its_commit(self):
        c = self.c
        c.run("deploy", "shop", "1", "--from", sleeper(self.service("shop", "env: {MODE: plain}\n"), 1))
        commit(c.inventory)
        behind = self.checkout()
        c.edit("shop", "plain", "fancy")
        self.run_as_colleague("apply", "shop")
        commit(c.inventory)
        before_revert = self.checkout()
        commit(behind)
        self.assertIn("without a commit", c.run("deploy", "shop", "1", inventory=behind, check=7).stderr)
        c.edit("shop", "fancy", "plain")
        commit(c.inventory)
        self.run_as_colleague("deploy", "shop", "1", machine="desktop")
        commit(before_revert)
        self.assertIn("merge commit", c.run("deploy", "shop", "1", inventory=before_revert, check=7).stderr)

    def test_a_pipeline_returns_to_a_variable_but_not_to_the_file_of_one_runner(self):
        key = Path(self.c.directory, "key")
        source = self.service("mail", f"secrets: {{a: {{env: KEY}}, b: {{file: {key}}}}}\n"
                                      "env: {A: '{{secret.a}}', B: '{{secret.b}}'}\n")
        self.c.run("release", "add", "mail", "1", sleeper(source, 1))
        for job, value in enumerate(("first-key", "second-key", "first-key")):
            key.write_text(value)
            self.run_as_colleague("deploy", "mail", "1", machine=f"runner{job}", KEY=value, CI="true",
                                  BUILDKITE_REPO="git@git.test:mail")
        self.assertEqual(self.c.run("run", "--stdin", "--inside", "mail/0", "--", "printenv", "A", "B").stdout.split(),
                         ["first-key", "second-key"])


class UnsharedManifest(TeamCase):
    HOSTS = 1

    def test_apply_removes_a_colleagues_service_only_after_it_had_the_manifest(self):
        c, other = self.c, self.checkout()
        commit(other)
        c.run("release", "add", "wiki", "1", sleeper(self.service("wiki"), 1))
        self.run_as_colleague("deploy", "wiki", "1")
        self.run_as_colleague("serve", "--install")
        self.assertIn("wiki: is skipped", c.run("apply", "--yes", inventory=other).stderr)
        self.assertIn("would remove wiki", c.run("apply", "wiki", "--yes", inventory=other, check=77).stderr)
        manifest = Path(shutil.copy(f"{c.inventory}/services/wiki.yaml", other / "services"))
        commit(other)
        manifest.unlink()
        c.run("apply", "--yes", inventory=other)
        self.assertEqual(c.endpoints("wiki"), [])


class Operators(TeamCase):
    def test_a_colleague_finishes_a_canary_and_sees_its_commits(self):
        c, source = self.c, self.service("shop")
        c.run("deploy", "shop", "1", "--from", sleeper(source, 1))
        built = commit(sleeper(source, 2))
        c.run("deploy", "shop", "2", "--from", source, "--canary-only")

        other = self.checkout()
        self.assertRegex(c.run("release", "list", "shop", "--cluster", inventory=other).stdout, r"shop +2 .* no +host")
        with open(other / "cluster.yaml", "a") as file:
            file.write("\nrequire_committed: true\n")
        self.assertIn("not in a git repository", c.run("deploy", "shop", "2", inventory=other, check=77).stderr)
        committed = commit(other)
        untracked = other / "services/new.yaml"
        untracked.write_text(f"service: new\n{SLEEPER}")
        self.assertIn("uncommitted changes", c.run("apply", inventory=other, check=77).stderr)
        untracked.unlink()
        c.run("deploy", "shop", "2", inventory=other)
        self.assertIn(f"commit  {built[:12]}\n", c.run("release", "show", "shop", "2", inventory=other).stdout)
        self.assertIn("bin/run", c.run("release", "show", "shop", "1", inventory=other).stdout)
        self.assertIn(f"source: commit {built[:12]}\n  inventory: commit {committed[:12]}\n",
                      c.run("history", "shop").stdout)

        said = c.run("deploy", "shop", "1.5", "--from", sleeper(source, 3)).stderr
        self.assertIn("1.5 is older than the running 2", said)
        self.assertTrue(c.json("history", "shop")["entries"][-1]["source_commit"]["uncommitted"])

    def test_a_failed_deploy_fits_one_screen_and_its_next_command_works(self):
        c = self.c
        c.web("noisy", place="{group: all, count: 4}", batch=4)
        c.release("noisy", "2", {"bin/server": "#!/bin/sh\nseq -f line%g 200; exit 3\n"})

        def next_step():
            lines = c.run("deploy", "noisy", "2", check=3).stdout.splitlines()
            self.assertLessEqual(len(lines), 24)
            self.assertIn("    line200", lines)
            return lines[-3]  # before what serves, and the result

        self.assertIn("run 'clusterctl deploy noisy 2' again", next_step())
        c.release("noisy", "1")
        c.run("deploy", "noisy", "1")
        self.assertIn("line180", c.run(*next_step().removeprefix("next: clusterctl ").split()).stdout)

    def test_a_first_deploy_names_the_command_that_brings_up_its_dependency(self):
        c, source = self.c, self.service("front", "connect: {db: db}\n")
        c.web("db")
        c.release("db", "7")
        done = c.run("deploy", "front", "1", "--from", sleeper(source, 1), check=None)
        self.assertIn("'clusterctl apply --set db=7 --set front=1' brings up both", done.stdout + done.stderr)
        c.run("apply", "--set", "db=7", "--set", "front=1")
        self.assertIn("2 healthy links", c.run("status", "front").stdout)
        self.assertIn("front.db", c.run("-v", "status", "front").stdout)

    def test_a_revert_is_current_and_its_ancestor_is_not(self):
        c = self.c
        c.run("deploy", "reverted", "1", "--from", sleeper(self.service("reverted"), 1))
        own = self.checkout()
        before = (own / "cluster.yaml").read_text()
        commit(own)
        behind = shutil.copytree(own, own.parent / "behind")
        for text in (before + "\nalerts: [{on: [crash], host_exec: [/bin/true]}]\n", before):
            (own / "cluster.yaml").write_text(text)
            commit(own)
            said = c.run("restart", "reverted", inventory=own).stderr
            self.assertIn("changed settings: alerts", said)
            self.assertNotIn("lacks the change", said)
            said = c.run("restart", "reverted", inventory=behind).stderr
            self.assertEqual("lacks the change of cluster.yaml" in said, text != before)

    def test_a_refused_login_is_no_lost_quorum(self):
        self.c.run("bootstrap")
        for user in ("plain", "unknown"):
            file = self.checkout() / "cluster.yaml"
            file.write_text(file.read_text().replace("user: deploy", f"user: {user}"))
            self.assertIn("cannot log in", self.c.run("history", inventory=file.parent, check=4).stderr)
            for command in ("status", "doctor"):
                self.assertNotIn("quorum", self.c.run(command, inventory=file.parent, check=(0, 2, 4)).stdout)


class InstalledMasters(TeamCase):
    HOSTS = 1

    def loaded(self):
        [master] = self.c.instances("clusterctl-master").values()
        self.assertEqual(master["status_text"],
                         "inventory " + self.c.json("registry", "show", "masters")["value"]["bundle"][:12])
        return master["status_text"]

    def test_they_keep_what_an_old_checkout_lacks(self):
        c = self.c
        c.run("deploy", "cache", "1", "--from", sleeper(self.service("cache"), 1))
        c.run("serve", "--install")
        old, first = self.checkout(), self.loaded()
        self.service("new")
        c.run("sync")
        second = self.loaded()
        self.assertNotEqual(first, second)
        self.assertIn("lacks the change of services/new.yaml", c.run("stop", "cache", "-y", inventory=old).stderr)
        self.assertEqual(self.loaded(), second)
        self.assertIn("undoes the change of services/new.yaml", c.run("sync", inventory=old).stderr)
        self.assertEqual(self.loaded(), first)


class TwoOperators(TeamCase):
    HOSTS = 1

    def test_a_slow_apply_does_not_send_a_manifest_that_a_colleague_has_replaced(self):
        c = self.c
        for name in ("slow", "fixed"):
            c.run("deploy", name, "1", "--from", sleeper(self.service(name), 1))
        c.run("serve", "--install")
        colleague = self.checkout()
        with open(colleague / "services/fixed.yaml", "a") as file:
            file.write("env: {FIX: applied}\n")
        self.service("slow", "env: {MODE: new}\nhealth: {start_timeout: 3m, ready: {exec: [test, -e, /flags/ready]}}\n")
        slow = c.start("apply", "-y")
        wait_for(lambda: "slow" in c.run("lock", "show").stdout)
        self.assertIn("services/fixed.yaml", c.run("apply", "fixed", "-y", inventory=colleague).stderr)
        c.bed.exec(1, "touch", "/flags/ready")
        said = slow.communicate(timeout=120)[1]
        self.assertEqual(slow.returncode, 0, said)
        self.assertIn("pushed the inventory to the masters: services/slow.yaml\n", said)


class Pipelines(TeamCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.c.append("cluster.yaml", "\nkeep_releases: 3\n")
        cls.c.manifest("queued", f"service: queued\n{SLEEPER}"
                       "hooks: {pre_deploy: [/bin/sh, -c, 'echo held; until [ -e /flags/go ]; do sleep 0.1; done']}\n")
        cls.c.edit("queued", "{group: all, count: 2}", "{hosts: [host1]}")
        cls.c.web(place="{hosts: [host1]}", more="user: nobody\n")
        cls.c.run("bootstrap")
        cls.token = cls.c.run("token", "add", "ci", "--role", "deploy", "--service", "queued", "--service",
                              "web").stdout.strip()
        cls.m = Master(cls.c)
        cls.addClassCleanup(cls.m.close)
        wait_for(lambda: cls.m.get("overview")["hosts"]["up"] == cls.HOSTS, what="the master's sessions")

    def test_they_keep_their_order_and_hear_of_another_manifest(self):
        ci = Runner(self.c.directory, self.m.url, self.token)
        with open(shutil.copytree(self.c.inventory, ci.home / "inventory") / "services/queued.yaml", "a") as file:
            file.write("env: {MODE: new}\n")
        with contextlib.ExitStack() as stack:
            jobs = []
            for version in "12345":
                built = commit(sleeper(ci.home / version, version))
                job, said = stack.enter_context(ci.start("--lock-wait", "3m", "deploy", "queued", version, "--from",
                                                         version,
                                                         "--exclude", ".git", PATH="/usr/bin"))
                wait_for(lambda said=said: "held" in said() or "waiting for" in said(), what=f"job {version}")
                jobs.append(job)
            self.assertIn("differs from the masters'", said())
            interrupt(jobs[2])
            self.assertEqual(jobs.pop(2).wait(60), 130)
            self.c.bed.exec(1, "touch", "/flags/go")
            self.assertEqual([job.wait(120) for job in jobs], [0] * 4)
        self.assertEqual([one["to"] for one in self.c.json("history", "queued")["entries"] if one["to"]], list("1245"))
        self.assertEqual(self.m.get("services/queued/releases")["releases"][0]["commit"]["id"], built)
        oldest = self.c.json("release", "list", "queued", "--cluster")["releases"][0]
        self.assertEqual((oldest["version"], oldest["hosts"]), ("1", ["host1"]))  # a past generation holds it there

    def test_one_that_waits_gets_the_new_manifest_and_needs_its_token_still(self):
        c, source = self.c, self.service("late", "env: {MODE: old}\n"
                                         "health: {start_timeout: 3m, ready: {exec: [test, -e, /flags/late]}}\n")
        c.edit("late", "{group: all, count: 2}", "{hosts: [host1]}")
        tokens = [c.run("token", "add", name, "--role", "deploy", "--service", "late").stdout.strip() for name in "ab"]
        holder = c.start("deploy", "late", "1", "--from", sleeper(source, 1, "echo mode=$MODE"))
        wait_for(lambda: "late" in c.run("lock", "show").stdout)
        with contextlib.ExitStack() as stack:
            jobs = []
            for token in tokens:
                ci = Runner(c.directory, self.m.url, token)
                wait_for(lambda ci=ci: ci.run("history", "late", check=None).returncode == 0, what="the manifest")
                job, said = stack.enter_context(ci.start("--lock-wait", "3m", "deploy", "late", "1"))
                wait_for(lambda said=said: "waiting for" in said(), what="the job's place in the queue")
                jobs.append(job)
            reloads = self.m.log().count("reloaded the inventory")
            c.edit("late", "MODE: old", "MODE: new")
            c.run("token", "revoke", "b")
            wait_for(lambda: self.m.log().count("reloaded the inventory") > reloads and
                     ci.run("history", "late", check=None).returncode != 0, what="the edit and the revocation")
            c.bed.exec(1, "touch", "/flags/late")
            holder.communicate(timeout=120)
            self.assertEqual(jobs[0].wait(120), 0)
            wait_for(lambda: any("revoked" in (one["error"] or "") for one in self.m.get("operations")["operations"]))
        self.assertIn("mode=new", c.run("logs", "late").stdout)
        self.assertEqual(len(c.json("history", "late")["entries"]), 2)

    def test_twenty_deploys_leave_few_releases_and_a_rollback(self):
        ci = Runner(self.c.directory, self.m.url, self.token)
        for version in range(1, 21):
            ci.build(str(version))
            ci.run("deploy", "web", str(version), "--from", "build")
        for host, kept in (1, 5), (2, 3):  # an instance keeps five generations
            versions = sorted(int(one.name) for one in Path(self.c.live_path(host, "services/web")).glob("[0-9]*"))
            self.assertEqual(versions, list(range(21 - kept, 21)))
        self.c.run("rollback", "web", inventory=self.checkout())
        self.assertEqual(self.c.versions("web"), ["19"])

    def test_a_proxy_without_a_master_is_a_transient_fault(self):
        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.send_error(int(self.path.split("/")[1]))

            def log_message(self, *_):
                pass

        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        runners = [Runner(self.c.directory, f"http://127.0.0.1:{server.server_port}/{status}", self.token)
                   for status in (429, 502)]
        jobs = [self.enterContext(ci.start("deploy", "web", "1"))[0] for ci in runners]
        self.assertEqual([job.wait(120) for job in jobs], [4, 4])


if __name__ == "__main__":
    unittest.main()
