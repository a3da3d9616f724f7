"""rollback: specs and releases come from wherever they are; what is kept as evidence. See simulated.py."""

import hashlib
import json
import os
import shlex
import shutil
import unittest

from simulated import Scenarios, real_hosts


class RollbackTest(Scenarios):
    def conf(self, service):
        return [self.c.get(endpoint)[1]["conf"] for endpoint in self.c.endpoints(service)]

    @real_hosts
    def test_specs_lie_on_the_hosts_under_their_digests(self):
        self.deployed("specs", "1.0.0")
        for host in (1, 2):
            directory = self.c.root_path(host, "services/specs/specs")
            names = os.listdir(directory)
            self.assertEqual(len(names), 1)
            path = os.path.join(directory, names[0], "spec.json")
            with open(path, "rb") as file:
                self.assertEqual(hashlib.sha256(file.read()).hexdigest(), names[0])
            self.assertEqual(os.stat(path).st_mode & 0o777, 0o400)

    def test_a_spec_with_a_hidden_variable_stays_on_the_hosts_of_its_place(self):
        for service, place, survives in ("pinned", "{hosts: [host1]}", False), ("free", "{group: all, count: 1}", True):
            self.deployed(service, "1.0.0", place=place, more="env: {KEY: first-key}\nsecrets: [KEY]\n")
            self.c.edit(service, "first-key", "second-key")
            self.c.run("apply", service)
            host = int(self.c.endpoints(service)[0]["host"].removeprefix("host"))
            self.c.bed.cut(host)
            done = self.c.run("rollback", service, "--skip-unreachable", check=4 if survives else 1)
            self.assertEqual("has a hidden variable (KEY)" in done.stderr, not survives, done.stderr)
            self.c.bed.heal(host)

    def test_back_and_back_again(self):
        self.deployed("twice", "1.0.0")
        self.assertIn("nothing to go back to", self.c.run("rollback", "twice", check=1).stderr)
        self.c.release("twice", "1.1.0")
        self.c.run("deploy", "twice", "1.1.0")
        done = self.c.run("rollback", "twice")
        self.assertRegex(done.stdout.splitlines()[-1], r"^twice 1\.0\.0: 2 of 2 instances ready in ")
        self.assertEqual(self.c.versions("twice"), ["1.0.0", "1.0.0"])
        self.c.run("rollback", "twice", "1.1.0")
        self.assertEqual(self.c.versions("twice"), ["1.1.0", "1.1.0"])

    def test_more_capacity_stays_and_is_nothing_to_go_back_from(self):
        self.deployed("scaled", "1.0.0", "1.1.0", place="{hosts: [host1]}")
        self.c.edit("scaled", "[host1]", "[host1, host2, host3]")
        self.c.edit("scaled", "drain: 1s", "drain: 1500ms")
        self.c.run("apply", "scaled")
        for named, expected in ([], "1.0.0"), (["1.1.0"], "1.1.0"), (["1.0.0"], "1.0.0"):
            self.c.run("rollback", "scaled", *named)
            self.assertEqual(self.c.versions("scaled"), [expected] * 3)
        _, done = self.c.run_faulty(2, "interrupt", "rollback", "scaled", "1.1.0", name="start")
        self.assertEqual(done.returncode, 130, done.stdout + done.stderr)
        self.c.run("rollback", "scaled")
        self.assertEqual(self.c.versions("scaled"), ["1.1.0"] * 3)
        # An edit of its own configuration is, also half-way.
        self.c.edit("scaled", "app.conf.mustache", "other.conf.mustache")
        self.c.template("other.conf.mustache", "other = yes\n")
        self.c.run("apply", "scaled")
        _, done = self.c.run_faulty(2, "interrupt", "rollback", "scaled", name="start")
        self.assertEqual(done.returncode, 130, done.stdout + done.stderr)
        self.c.run("rollback", "scaled")
        self.assertEqual([conf.startswith("name = ") for conf in self.conf("scaled")], [True] * 3)

    def test_an_interrupted_one_goes_on_when_it_is_repeated(self):
        self.deployed("halfway", "1.0.0", "1.1.0", place="{hosts: [host1, host2, host3]}")
        _, done = self.c.run_faulty(2, "interrupt", "rollback", "halfway", name="start")
        self.assertEqual(done.returncode, 130, done.stdout + done.stderr)
        self.assertEqual(sorted(self.c.versions("halfway")), ["1.0.0", "1.1.0", "1.1.0"])
        self.c.run("rollback", "halfway")
        self.assertEqual(self.c.versions("halfway"), ["1.0.0"] * 3)
        self.c.run("rollback", "halfway", check=77)
        self.assertEqual(self.c.versions("halfway"), ["1.0.0"] * 3)

    def test_what_failed_on_a_host_is_not_gone_back_to(self):
        self.deployed("partly", place="{hosts: [host1, host2]}")
        self.c.edit("partly", "drain: 1s", "drain: 1s, max_failures: 1")
        self.c.release("partly", "2.0.0", crashes_if="exists('/flags/partly')")
        self.c.bed.exec(2, "touch /flags/partly")
        self.c.run("deploy", "partly", "2.0.0", check=2)
        self.c.release("partly", "2.1.0")
        self.c.run("deploy", "partly", "2.1.0")
        self.c.run("rollback", "partly")
        self.assertEqual(self.c.versions("partly"), ["1.0.0"] * 2)

    def test_a_version_that_was_never_good_is_refused(self):
        self.deployed("never", "1.0.0", "1.1.0")
        self.c.release("never", "1.2.0", mode="crash")
        self.c.run("deploy", "never", "1.2.0", check=3)
        done = self.c.run("rollback", "never", "1.2.0", check=1)
        self.assertIn("good: 1.1.0, 1.0.0", done.stderr)
        self.c.run("rollback", "never", "1.0.0")
        self.assertEqual(self.c.versions("never"), ["1.0.0", "1.0.0"])

    @real_hosts
    def test_manifest_and_templates_go_back_too_and_from_a_fresh_checkout(self):
        self.c.template("back.mustache", "colour = red\nport = {{port.main}}\n")
        self.c.web("back")
        self.c.edit("back", "app.conf.mustache", "back.mustache")
        self.c.release("back", "1.0.0")
        self.c.run("deploy", "back", "1.0.0")
        self.c.template("back.mustache", "colour = blue\nport = {{port.main}}\n")
        self.c.release("back", "1.1.0")
        self.c.run("deploy", "back", "1.1.0")
        self.assertTrue(all("blue" in conf for conf in self.conf("back")))
        # A CI runner that has the inventory of today and no releases.
        shutil.rmtree(f"{self.c.directory}/releases")
        done = self.c.run("rollback", "back")
        self.assertNotIn("fetching back 1.0.0", done.stderr)
        self.assertIn("the inventory says otherwise", done.stderr)
        self.assertTrue(all("red" in conf for conf in self.conf("back")), self.conf("back"))
        self.assertEqual(self.c.versions("back"), ["1.0.0", "1.0.0"])
        self.assertIn("exactly as added", self.c.run("release", "verify", "back", "1.0.0").stdout)

    def test_a_config_change_is_undone_by_a_rollback_of_the_same_version(self):
        self.c.web("config")
        self.c.release("config", "1.0.0")
        self.c.run("deploy", "config", "1.0.0")
        with open(f"{self.c.inventory}/services/config.yaml") as file:
            text = file.read()
        self.c.manifest("config", text + "env: {COLOUR: blue}\n")
        self.c.run("deploy", "config", "1.0.0")
        colours = [self.c.get(e)[1]["env"].get("COLOUR") for e in self.c.endpoints("config")]
        self.assertEqual(colours, ["blue", "blue"])
        self.assertIn("settings: env.COLOUR", self.c.run("history", "config").stdout)
        self.assertIn("settings: env.COLOUR", self.c.run("rollback", "config").stdout)
        colours = [self.c.get(e)[1]["env"].get("COLOUR") for e in self.c.endpoints("config")]
        self.assertEqual(colours, [None, None])

    @real_hosts
    def test_a_spec_or_release_changed_on_a_host_is_not_believed(self):
        self.deployed("forged", "1.0.0", "1.1.0")
        self.c.append("services/forged.yaml", "\ntags: [edited]\n")  # so that only the hosts have the specs
        directory = self.c.root_path(1, "services/forged/specs")
        for name in os.listdir(directory):
            path = os.path.join(directory, name, "spec.json")
            os.chmod(path, 0o644)
            with open(path, "a") as file:
                file.write(" ")
        shutil.rmtree(f"{self.c.directory}/releases/forged")
        program = self.c.root_path(1, "services/forged/1.0.0/bin/server")
        os.chmod(program, 0o755)
        with open(program, "a") as file:
            file.write("# changed\n")
        done = self.c.run("rollback", "forged")
        # host1's are passed over; host2's are as they should be, and go to host1 as well.
        self.assertIn("not what was put there", done.stderr)
        self.assertEqual(self.c.versions("forged"), ["1.0.0", "1.0.0"])
        with open(program) as file:
            self.assertNotIn("# changed", file.read())

    def state(self, host):
        with open(self.c.root_path(host, "shim/state/state.json")) as file:
            return json.load(file)["body"]

    @real_hosts
    def test_pruning_leaves_what_runs_and_what_can_be_gone_back_to(self):
        self.deployed("pruned", "1.0.0", "1.1.0", "1.2.0")
        self.c.release("pruned", "1.3.0")  # never deployed
        installed = lambda host: sorted(n for n in os.listdir(self.c.root_path(host, "services/pruned")) if n[0] == "1")
        stored = lambda: sorted(os.listdir(f"{self.c.directory}/releases/pruned"))
        self.c.run("release", "prune", "pruned", check=64)  # no terminal, no -y
        done = self.c.run("release", "prune", "pruned", "--keep", "1", "--dry-run")
        self.assertRegex(done.stdout, r"pruned 1\.0\.0 in host1: (stays|would go)")
        self.assertEqual((installed(1), stored()), (["1.0.0", "1.1.0", "1.2.0"], ["1.0.0", "1.1.0", "1.2.0", "1.3.0"]))
        # Generations are kept for a while, and with them what they were made of.
        for _ in range(6):
            self.c.run("deploy", "pruned", "1.2.0", "--force")
        token = lambda: self.state(1)["tokens"]["pruned"]
        before = token()
        done = self.c.run("release", "prune", "pruned", "--keep", "1", "-y")
        self.c.wait_for(lambda: token() > before, what="the token of the lock that it held")
        self.assertIn("pruned 1.0.0 in host1: removed", done.stdout)
        self.assertIn("pruned 1.0.0 in local store: removed", done.stdout)
        self.assertEqual((installed(1), stored()), (["1.1.0", "1.2.0"], ["1.1.0", "1.2.0", "1.3.0"]))
        self.assertIn("(good: 1.2.0, 1.1.0)", self.c.run("rollback", "pruned", "1.0.0", check=1).stderr)
        self.c.run("rollback", "pruned")
        self.assertEqual(self.c.versions("pruned"), ["1.1.0", "1.1.0"])
        self.c.run("verify", "pruned")

    @real_hosts
    def test_what_is_pruned_while_a_deploy_waits_for_its_lock_is_pushed_again(self):
        self.deployed("waits", "1.0.0")
        self.c.release("waits", "1.1.0")
        prune = shlex.join(self.c.command("release", "prune", "waits", "-y"))
        _, done = self.c.run_faulty(1, "exec", "deploy", "waits", "1.1.0", name="lock", command=prune)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("waits: 0 releases and 2 specs removed", done.stdout)
        self.c.release("waits", "1.2.0")
        self.c.run("deploy", "waits", "1.2.0")
        self.c.run("rollback", "waits")
        self.assertEqual(self.c.versions("waits"), ["1.1.0", "1.1.0"])

    @real_hosts
    def test_a_host_that_cannot_prune_has_failed_and_is_not_unreachable(self):
        self.deployed("jammed", "1.0.0")
        self.c.release("jammed", "1.1.0")
        self.c.web("jammed", place="{hosts: [host1]}")
        self.c.run("deploy", "jammed", "1.1.0")  # host2 has 1.0.0 for nothing now
        directory = "/opt/clusterctl/services/jammed"
        self.c.bed.exec(2, "sh", "-c", f"mount --bind {directory} {directory} && mount -o remount,ro,bind {directory}")
        self.addCleanup(self.c.bed.exec, 2, "umount", directory)
        for version in ("1.2.0", "1.3.0"):
            self.c.release("jammed", version)
            self.c.run("deploy", "jammed", version)
        done = self.c.run("release", "prune", "jammed", "--keep", "1", "-y", check=2)
        self.assertIn("host2: not pruned, and so neither is the local store", done.stdout)
        self.assertIn("1.0.0", os.listdir(f"{self.c.directory}/releases/jammed"))

    @real_hosts
    def test_before_anything_is_put_back_evidence_is_kept(self):
        self.deployed("evidence", "1.0.0")
        self.c.release("evidence", "1.1.0", mode="crash")
        done = self.c.run("deploy", "evidence", "1.1.0", "--evidence", f"{self.c.directory}/proof", check=3)
        path = next(line.split(": ", 1)[1] for line in done.stdout.splitlines() if line.startswith("evidence: "))
        self.assertTrue(path.startswith(f"{self.c.directory}/proof/evidence-1.1.0-"), path)
        self.assertEqual(os.stat(path).st_mode & 0o777, 0o700)

        def text(name):
            with open(os.path.join(path, name)) as file:
                return file.read()

        self.assertIn("deploy evidence 1.1.0", text("summary.txt"))
        self.assertEqual(text("summary.txt").count("exit status 3"), 1, text("summary.txt"))
        self.assertIn('"exit_status": 3', text("failures.json"))
        self.assertIn("cannot open the puzzle database", text("host1-evidence-0/output.log"))
        self.assertIn("exit status 3", text("host1-evidence-0/events.jsonl"))
        self.assertIn("\n-version = 1.0.0\n", text("host1-evidence-0/config.diff"))
        self.assertIn("\n+version = 1.1.0\n", text("host1-evidence-0/config.diff"))
        self.assertIn('"kind":"phase"', text("timeline.jsonl"))

    @real_hosts
    def test_an_apply_that_fails_keeps_evidence_and_one_that_is_interrupted_says_what_stands(self):
        self.deployed("applied", "1.0.0")
        self.c.edit("applied", "}}/app.conf", "}}/missing.conf")
        self.c.edit("applied", "start_timeout: 15s", "start_timeout: 2s")
        _, done = self.c.run_faulty(1, "interrupt", "apply", "applied", name="start")
        self.assertEqual(done.returncode, 130, done.stdout + done.stderr)
        self.assertIn("applied 1.0.0: interrupted; all of it is as before\n", done.stdout)
        done = self.c.run("apply", "applied", "--evidence", f"{self.c.directory}/proofs", check=3)
        self.assertIn(f"evidence: {self.c.directory}/proofs/applied-1.0.0-", done.stdout)
        self.assertEqual(self.c.versions("applied"), ["1.0.0"] * 2)


if __name__ == "__main__":
    unittest.main()
