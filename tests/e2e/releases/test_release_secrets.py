"""`release add` keeps secrets out of releases. It needs no hosts."""

import os
import shlex
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from harness import CLUSTERCTL


class ReleaseSecretsTest(unittest.TestCase):
    def setUp(self):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.put("app/page.txt", "public")
        self.settings("")

    def put(self, name, text):
        (self.top / name).parent.mkdir(parents=True, exist_ok=True)
        (self.top / name).write_text(text)

    def settings(self, line):
        self.put("inventory/cluster.yaml", f"cluster: demo\nreleases: ../releases\nhosts: {{localhost: {{}}}}\n{line}")

    def add(self, *arguments, status=0):
        done = subprocess.run([CLUSTERCTL, "release", "add", "web", "1", *arguments], cwd=self.top, text=True,
                              capture_output=True, env={**os.environ, "HOME": str(self.top)}, timeout=120)
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stderr

    def test_a_private_file_is_refused_and_the_named_option_excludes_it(self):
        self.put("app/a [b]", "KEY=made-up\n")
        for line in ("secrets_from: {file: '../app/a [b]'}", "secrets: {key: {file: '~/app/a [b]'}}",
                     "ssh: {identity_file: '../app/a [b]'}", "serve: {tls: {cert: c, key: '../app/a [b]'}}"):
            self.settings(line)
            refusal = self.add("app", status=77)
        self.assertFalse((self.top / "releases").exists())
        self.add("app", *shlex.split(refusal.split("; use ")[1]))
        self.assertEqual(os.listdir(self.top / "releases/web/1/files"), ["page.txt"])

    def test_a_copy_in_an_archive_is_refused(self):
        for name in "inventory/.env", "app/conf/copy":
            self.put(name, "KEY=made-up\n")
        self.put("inventory/services/db.yaml", "service: db\nplace: {hosts: [localhost]}\nrun: [bin/db]\n"
                                               "secrets_from: {file: .env}\n")
        archive = shutil.make_archive(self.top / "app", "gztar", self.top / "app")
        self.assertIn("--exclude /conf/copy", self.add(archive, "--unpack", status=77))

    def test_a_stored_release_stays_usable(self):
        self.add("app")
        self.settings("secrets: {key: {file: ../app/page.txt}}")
        self.assertIn("--exclude /page.txt in the next version", self.add("app"))

    def test_a_source_that_is_missing_empty_or_a_pipe_is_skipped(self):
        os.mkfifo(self.top / "inventory/pipe")
        self.put("app/empty", "")
        self.settings("secrets: {a: {file: pipe}, b: {file: gone}, c: {file: ../app/empty}}")
        self.assertNotIn("--exclude", self.add("app"))


if __name__ == "__main__":
    unittest.main()
