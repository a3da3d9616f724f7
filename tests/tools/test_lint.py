"""tools/lint.py with the real linters, on a small project in a temporary directory."""

import json
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / "tools"))

from linting import exempt, tidy  # noqa: E402

# For each linter, a file that only this linter rejects.
FAULTY = {
    "clang-format": ("src/a/spaces.cc", "int  spaces;\n"),
    "clang-tidy": ("src/a/same.h", "inline bool same(int a) { return a == a; }\n"),
    "flake8": ("tests/test_unused.py", "import os\n"),
    "javac": ("examples/Raw.java", "class Raw { java.util.List list; }\n"),
    "mypy": ("tools/untyped.py", "def untyped(a):\n    return a\n"),
    "shellcheck": ("unquoted", "#!/bin/sh\nls $1\n"),
}


class Project(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        (self.root / "tools").mkdir()

    def put(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def lint(self, *arguments, status):
        done = subprocess.run([sys.executable, TOP / "tools/lint.py", "--root", self.root, *arguments], cwd=self.root,
                              capture_output=True, text=True)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr


@unittest.skipUnless(all(map(shutil.which, FAULTY)), "needs the linters, which ./dev lint installs")
class LintTest(Project):
    def setUp(self):
        super().setUp()
        for name in (".clang-format", ".clang-tidy", ".flake8", "mypy.ini"):
            shutil.copy(TOP / name, self.root)
        exempt.write(self.root, "none", [])

    def test_an_error_fails_in_a_new_file_and_is_ignored_in_an_exempt_one(self):
        for name, text in FAULTY.values():
            self.put(name, text)
        output = self.lint(status=1)
        for linter, (name, _) in FAULTY.items():
            self.assertRegex(output, rf"(?s){name}:\d.*{linter}: FAILED")
        exempt.write(self.root, "none", [name for name, _ in FAULTY.values()])
        self.put("src/a/user.cc", '#include "same.h"\n')
        self.assertIn("clang-tidy: ok (files: 1)", self.lint(status=0))
        self.assertIn("shellcheck: FAILED", self.lint("unquoted", status=1))

    def test_files_whose_local_names_collide_are_still_checked(self):
        for name in ("one", "two"):
            self.put(f"src/a/{name}.cc", "static int local;\n")
        self.lint("--only", "clang-tidy", status=0)
        self.put("src/a/two.cc", "static int local;\n" + FAULTY["clang-tidy"][1])
        self.assertRegex(self.lint("--only", "clang-tidy", status=1), "two.cc:2:.*misc-redundant-expression")

    def test_a_file_that_is_no_source_is_an_error(self):
        self.assertIn("typo.cc is not a", self.lint("typo.cc", status=2))


class TidyUnitsTest(Project):
    def test_a_collision_divides_a_component_into_the_largest_units_of_a_build(self):
        units = {"a": ["a"], "b": ["b"], "a_b": ["a", "b"], "c": ["c"]}
        for unit, folders in units.items():
            includes = [f'#include "{self.root}/src/x/{one}/f.cc"\n' for one in folders]
            self.put(f"build/Unity/{unit}.cxx", "".join(includes))
        self.put("build/compile_commands.json",
                 json.dumps([{"file": f"{self.root}/build/Unity/{unit}.cxx"} for unit in units]))
        files = ["src/x/a/f.cc", "src/x/a/f.h", "src/x/b/f.cc", "src/x/c/f.cc"]
        joined = tidy.joined_folders([self.root / "build"])
        self.assertEqual(tidy.split(self.root, files, joined, ""), [files[:3], files[3:]])
        self.assertEqual(tidy.split(self.root, files[:3], joined, ""), [files[:2], files[2:3]])

    def test_a_collision_in_a_folder_sets_apart_only_the_files_with_errors(self):
        files = ["src/a.cc", "src/b.cc", "src/c.cc"]
        for culprit, parts in ("src/b.cc", [files[::2], files[1:2]]), ("src/other.h", [[name] for name in files]):
            output = f"{self.root}/{culprit}:1:12: error: redefinition of 'local' [clang-diagnostic-error]\n"
            self.assertEqual(tidy.split(self.root, files, {}, output), parts)


class ExemptionTest(Project):
    def git(self, *arguments):
        return subprocess.run(["git", "-c", "user.name=Test", "-c", "user.email=test@example.com", "-c",
                               "commit.gpgSign=false", *arguments], cwd=self.root, check=True, capture_output=True,
                              text=True).stdout.strip()

    def commit(self):
        self.git("add", "-A")
        self.git("commit", "-m", "Change")
        return self.git("rev-parse", "HEAD")

    def test_the_list_follows_moves_and_can_only_shrink(self):
        self.git("init")
        for name in ("moved.py", "deleted.py", "cleaned.py"):
            self.put(name, f"print({name!r})\n")
        base = self.commit()
        exempt.write(self.root, base, ["moved.py", "deleted.py", "cleaned.py"])
        self.commit()
        self.assertEqual(exempt.problems(self.root), [])

        self.git("mv", "moved.py", "tools/moved.py")
        self.git("rm", "deleted.py")
        self.assertEqual(["--follow-moves" in one for one in exempt.problems(self.root)], [True, True])
        self.lint("--follow-moves", status=0)
        self.assertEqual(exempt.read(self.root), (base, {"cleaned.py", "tools/moved.py"}))
        exempt.write(self.root, base, ["tools/moved.py"])
        self.commit()
        self.assertEqual(exempt.problems(self.root), [])

        self.put("new.py", "pass\n")
        self.put("deleted.py", "pass\n")
        exempt.write(self.root, base, ["tools/moved.py", "new.py", "deleted.py", "cleaned.py"])
        later = self.commit()
        self.assertEqual(["only shrink" in one for one in exempt.problems(self.root)], [True] * 3)
        exempt.write(self.root, later, ["new.py"])
        self.assertIn("base commit must not change", exempt.problems(self.root)[0])

    def test_the_list_of_this_project(self):
        if not exempt.has_history(TOP):
            self.skipTest("the git history is not available")
        self.assertEqual(exempt.problems(TOP), [])


if __name__ == "__main__":
    unittest.main()
