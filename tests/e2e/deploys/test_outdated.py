"""One table of the checkouts that may replace what is deployed, and of those that are outdated."""

import itertools
import json
import unittest
from pathlib import Path

from harness import SharedCluster
from repositories import Repository

COLLEAGUE = ["unshare", "--uts", "sh", "-c", 'hostname laptop; exec "$@"', "sh"]
FIRST = {"A": "old", "B": "old"}
FIXED = {"A": "fixed", "B": "old"}


class Checkouts(SharedCluster):
    """`origin` deploys a first commit, and then a fix. Each test chooses who deploys the fix."""

    HOSTS = 1
    numbers = itertools.count()

    def begin(self, fixer_is_colleague=True, **keys):
        self.name = f"web{next(self.numbers)}{type(self).__name__.lower()}"
        self.keys = keys
        origin = self.origin = Repository(Path(self.c.directory, self.name), self.c.environment())
        origin.git("switch", "-C", "main")
        origin.write({"inventory/cluster.yaml": Path(self.c.inventory, "cluster.yaml").read_text(),
                      ".gitignore": "releases\n"})
        self.write(origin, FIRST, code="broken")
        origin.environment["GIT_COMMITTER_DATE"] = "2020-01-01T00:00:00"
        origin.commit()
        del origin.environment["GIT_COMMITTER_DATE"]
        origin.run("deploy", self.name, KEY="first-value")
        origin.prefix = COLLEAGUE if fixer_is_colleague else []

    def write(self, repository, env, code=None):
        repository.write({f"inventory/services/{self.name}.yaml": json.dumps({
            "service": self.name, "place": {"hosts": ["host1"]}, "run": ["bin/run"], "build": {}, "env": env,
            "upgrade": {"observe": "0s", "drain": "0s"}, **self.keys})})
        if code:
            repository.write({"bin/run": f"#!/bin/sh\n# {code}\nexec sleep 9999\n"})
            (repository.path / "bin/run").chmod(0o755)

    def clone(self, kind, label=""):
        clone = self.origin.clone(f"{self.name}-{kind}{label}")
        clone.prefix = []
        if kind == "full":
            clone.git("fetch", "--unshallow")
        if kind == "none":
            (clone.path / ".git").rename(clone.path / "former-git")
        return clone

    def apply_fix(self):
        self.write(self.origin, FIXED)
        self.origin.commit()
        self.origin.run("apply", self.name)

    def dry_apply(self, clone, env, check):
        self.write(clone, env)
        return clone.run("--dry-run", "apply", self.name, check=check)


class Manifests(Checkouts):
    def test_an_edit_is_outdated_if_it_lacks_the_fix_of_another(self):
        for is_colleague in True, False:
            self.begin(is_colleague)
            clones = {kind: self.clone(kind) for kind in ("full", "shallow", "none")}
            self.apply_fix()
            for kind, clone in clones.items():
                with self.subTest(kind, colleague=is_colleague):
                    is_behind = is_colleague or kind == "full"  # only git shows that a login is behind itself
                    self.dry_apply(clone, FIRST, check=7 if is_behind else 0)
                    self.dry_apply(clone, {**FIRST, "B": "new"}, check=7 if is_behind else 0)
                    self.assertNotIn("undoes", self.dry_apply(clone, {**FIXED, "B": "new"}, check=0).stderr)

    def test_an_edit_that_agrees_with_the_last_change_may_still_lack_an_earlier_one(self):
        self.begin()
        clone = self.clone("full")
        for env in FIXED, {**FIXED, "B": "tried"}, FIXED:
            self.write(self.origin, env)
            self.origin.commit()
            self.origin.run("apply", self.name)
        self.dry_apply(clone, {**FIRST, "C": "new"}, check=7)

    def test_a_fix_may_come_back_rebased_or_squashed_and_be_reverted(self):
        self.begin()
        self.origin.git("switch", "-c", "topic")
        self.apply_fix()
        self.origin.git("switch", "main")
        self.write(self.origin, {**FIXED, "B": "reviewed"})
        self.origin.commit()
        self.origin.git("branch", "-D", "topic")
        squashed = self.clone("full")
        squashed.run("apply", self.name)
        squashed.git("revert", "--no-edit", "HEAD")
        squashed.run("apply", self.name)

    def test_a_clone_may_leave_its_own_branch_until_the_upstream_has_it(self):
        self.begin(fixer_is_colleague=False)
        own = self.clone("full")
        own.git("switch", "-c", "trial")
        self.write(own, FIXED)
        own.commit()
        own.run("apply", self.name)
        own.git("switch", "main")
        self.assertIn("undoes the change", own.run("--dry-run", "apply", self.name).stderr)
        self.origin.git("pull", str(own.path), "trial")
        own.git("fetch")
        own.run("--dry-run", "apply", self.name, check=7)


class Code(Checkouts):
    def deploy_fix(self):
        self.write(self.origin, FIRST, code="fixed")
        self.origin.commit()
        self.origin.run("deploy", self.name)

    def test_a_plain_deploy_keeps_the_later_commit_of_another(self):
        for is_colleague in True, False:
            self.begin(is_colleague)
            clones = {kind: self.clone(kind) for kind in ("full", "shallow")}
            self.deploy_fix()
            for kind, clone in clones.items():
                with self.subTest(kind, colleague=is_colleague):
                    clone.run("--dry-run", "deploy", self.name, check=7 if is_colleague else 0)

    def test_an_ancestor_that_has_never_run_is_outdated_and_a_rebased_fix_is_not(self):
        self.begin()
        self.origin.commit({"notes": "between"})
        ancestor, rebased = self.clone("full"), self.clone("full", "-rebased")
        self.deploy_fix()
        ancestor.git("fetch")
        self.assertIn("@laptop has deployed", ancestor.run("deploy", self.name, check=7).stderr)
        self.write(rebased, FIRST, code="fixed, and reviewed")
        rebased.commit()
        self.assertIn("lacks the running commit", rebased.run("deploy", self.name).stderr)


class Secrets(Checkouts):
    def test_an_apply_that_only_keeps_a_secret_says_so(self):
        self.begin(fixer_is_colleague=False, secrets={"key": {"env": "KEY"}}, env={"TOKEN": "{{secret.key}}"})
        self.origin.run("apply", self.name, KEY="mistyped-value")
        kept = self.origin.run("-o", "json", "apply", self.name, "--yes", check=7, KEY="first-value")
        self.assertEqual(json.loads(kept.stdout)["kept_secrets"], [f"{self.name}.key"])
        advised = kept.stderr.partition("go back with 'clusterctl ")[2].partition("'")[0].split()
        self.assertEqual(advised[:3], ["apply", self.name, "--set"])
        self.origin.run(*advised, KEY="first-value")
        self.origin.run("apply", self.name, KEY="first-value")


if __name__ == "__main__":
    unittest.main()
