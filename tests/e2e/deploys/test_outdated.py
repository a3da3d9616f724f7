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
USES_KEY = {"TOKEN": "{{secret.key}}"}

# The exit codes of a full clone, a shallow one and a copy without git, after a fix was deployed from a branch.
# Code needs git, and a secret's value is in no commit.
CLONES = "full", "shallow", "none"
TABLE = {
    #                            by another  by the same operator
    "manifest": {"behind":      ((7, 7, 7), (7, 0, 0)),
                 "branch":      ((7, 7, 7), (7, 0, 0)),
                 "rebase":      ((0, 0, 0), (0, 0, 0)),
                 "squash":      ((0, 0, 0), (0, 0, 0)),
                 "revert":      ((0, 0, 7), (0, 0, 0)),
                 "late-revert": ((0, 7, 7), (0, 0, 0))},
    "code": {"behind":          ((7, 7), (0, 0)),
             "branch":          ((0, 0), (0, 0)),
             "rebase":          ((0, 0), (0, 0)),
             "squash":          ((0, 0), (0, 0)),
             "revert":          ((0, 0), (0, 0))},
    "shell secret": {"behind":  ((7, 7, 7), (7, 7, 7))},
    "stored secret": {"behind": ((7, 7, 7), (0, 0, 0))},
}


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


class Table(Checkouts):
    def check(self, part, command, fix, **keys):
        """`fix` edits the origin. Each history is a branch of it, which the clones check out."""
        for column, is_colleague in enumerate((True, False)):
            self.begin(is_colleague, **keys)
            self.origin.git("switch", "-c", "topic")
            fix()
            self.origin.commit()
            self.origin.run(command, self.name, KEY="second-value")
            for history, codes in TABLE[part].items():
                self.make_history(history)
                for kind, code in zip(CLONES, codes[column]):
                    with self.subTest(history, clone=kind, colleague=is_colleague):
                        self.clone(kind, history).run("--dry-run", command, self.name, check=code, KEY="first-value")

    def make_history(self, history):
        origin = self.origin
        origin.git("switch", "-c", history, "topic" if history.endswith("revert") else "main")
        if history == "rebase":
            origin.commit({"notes": "meanwhile"})
            origin.git("cherry-pick", "topic")
        elif history.endswith("revert"):
            if history == "late-revert":  # a shallow clone knows the parent of its commit, but no earlier one
                origin.commit({"notes": "meanwhile"})
            origin.git("revert", "--no-edit", "topic")
        elif history != "behind":
            if history == "squash":
                origin.git("merge", "--squash", "topic")
            origin.edit(f"services/{self.name}.yaml", '"B": "old"', '"B": "new"')
            origin.commit()

    def test_a_manifest(self):
        self.check("manifest", "apply", lambda: self.write(self.origin, FIXED))

    def test_code(self):
        self.check("code", "deploy", lambda: self.write(self.origin, FIRST, code="fixed"))

    def test_a_secret_from_the_shell(self):
        self.check("shell secret", "apply", lambda: None, secrets={"key": {"env": "KEY"}}, env=USES_KEY)

    def test_a_stored_secret(self):
        self.check("stored secret", "apply", lambda: None, secrets={"key": {"command": ["printenv", "KEY"]}},
                   env=USES_KEY)


class Manifests(Checkouts):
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
        self.begin(fixer_is_colleague=False, secrets={"key": {"env": "KEY"}}, env=USES_KEY)
        self.origin.run("apply", self.name, KEY="mistyped-value")
        kept = self.origin.run("-o", "json", "apply", self.name, "--yes", check=7, KEY="first-value")
        self.assertEqual(json.loads(kept.stdout)["kept_secrets"], [f"{self.name}.key"])
        advised = kept.stderr.partition("go back with 'clusterctl ")[2].partition("'")[0].split()
        self.assertEqual(advised[:3], ["apply", self.name, "--set"])
        self.origin.run(*advised, KEY="first-value")
        self.origin.run("apply", self.name, KEY="first-value")


if __name__ == "__main__":
    unittest.main()
