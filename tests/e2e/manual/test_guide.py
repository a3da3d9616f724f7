"""Follows docs/production.md with a Procfile, a Dockerfile, a second application and staging."""

import shutil
import subprocess
import unittest

import yaml
from guide_case import PYTHON_FILES, SECOND_APPLICATION, STAGING, GuideCase
from harness import wait_for
from repositories import Repository


class ProcfileTest(GuideCase):
    def test_python(self):
        self.follow_guide(PYTHON_FILES, "wsgi.py")


class SharedHostTest(GuideCase):
    def setUp(self):
        """The master orders the certificates of later sites, so its host gets a tunnel to the authority."""
        super().setUp()
        port = self.authority.port
        tunnel = self.enterContext(subprocess.Popen(
            ["ssh", "-F", self.c.bed.ssh_config, "-NR", f"{port}:127.0.0.1:{port}", "host1"], stdin=subprocess.DEVNULL))
        self.addCleanup(tunnel.kill)
        wait_for(lambda: f":{port}" in self.c.bed.exec(1, "ss -ltn").stdout, what="the tunnel")

    def visit(self, site="shop"):
        hello = f"openssl s_client -connect {site}.example.com:443 || true"
        wait_for(lambda: "BEGIN CERTIFICATE" in self.shell(hello), what="the certificate")
        return super().visit(site)

    def push_with_inventory(self, shop, files, token):
        job = self.home / self.repo.commit(files)
        *checkouts, step = yaml.safe_load(self.shell("cat .github/workflows/deploy.yml"))["jobs"]["deploy"]["steps"]
        for one in (checkout["with"] for checkout in checkouts):
            (shop if "repository" in one else self.repo).git("clone", ".", job / one["path"])
        self.elsewhere(step["run"], token, job, RUNNER_TEMP=self.home / "runner", **step["env"])

    def test_a_second_application_and_staging(self):
        shop = self.repo
        shop.commit({**PYTHON_FILES, "text": "one"})
        shop_token = self.follow_steps()

        self.repo, self.page = Repository(self.home / "blog", shop.environment), SECOND_APPLICATION
        self.repo.commit({"Procfile": "web: /usr/bin/python3 -m http.server $PORT", "index.html": "first"})
        blog_token = self.follow_steps()
        shop.commit()
        self.assertEqual(self.visit("blog"), "first")
        self.push_with_inventory(shop, {"index.html": "second"}, blog_token)
        shutil.rmtree(self.repo.path)

        self.repo, self.page = shop, STAGING
        self.push({"text": "next"}, self.follow_steps())
        self.assertEqual((self.visit(), self.visit("staging")), ("one 2", "next 1"))
        self.push({"text": "two"}, shop_token)
        self.shell("clusterctl apply --yes")
        self.assertEqual([self.visit(site) for site in ("shop", "staging", "blog")], ["two 3", "next 2", "second"])


class DockerfileTest(GuideCase):
    def test_node(self):
        self.follow_with_dockerfile()


if __name__ == "__main__":
    unittest.main()
