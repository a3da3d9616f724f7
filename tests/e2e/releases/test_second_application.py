"""What a deploy from a repository says to a host that is in use or unfit, and after a failure."""

import re
import shlex
import shutil
import unittest
from pathlib import Path

from harness import SharedCluster
from ingress_harness import fetch_plain
from repositories import Repository
from serve_harness import Master

SERVER = "web: /usr/bin/python3 -m http.server $PORT\n"


class ApplicationCase(SharedCluster):
    HOSTS = 1

    def application(self, name, files=None):
        repo = Repository(Path(self.c.directory, name), self.c.environment())
        repo.commit({"Procfile": SERVER, "index.html": name, **(files or {})})
        repo.run("init", "--host=host1", f"--domain={name}.test")
        repo.use_hosts_of(self.c)
        repo.edit(f"services/{name}.yaml", "observe: 10s", "observe: 0s, drain: 0s")
        return repo

    def refused(self, repo, code):
        said = repo.run("deploy", check=code).stderr
        self.assertFalse((repo.path / ".clusterctl").exists(), said)
        self.assertNotRegex(said, "purge|another root|building")
        return said

    def page(self, name):
        return fetch_plain(self.c.bed.addr(1), f"{name}.test").body.decode()


class SecondApplicationTest(ApplicationCase):
    def test_the_advice_leads_to_two_sites(self):
        shop, blog = self.application("shop"), self.application("blog")
        shop.edit("services/shop.yaml", r"\Z", "shared: [tmp]\n")
        shop.run("deploy")
        shop.run("run", "shop", "--", "/bin/touch", "tmp/order")
        advice = self.refused(blog, 77).splitlines()[-1]
        self.assertRegex(blog.run("unbootstrap", "--purge", "host1", check=64).stderr,
                         r'(?s)cluster "shop":\s+running: clusterctl-ingress/0, shop/0\s.*data of shop: ')

        blog.edit("cluster.yaml", "/opt/clusterctl", "/opt/blog")
        for said in self.refused(blog, 65), blog.run("deploy", "clusterctl-ingress", check=65).stderr:
            self.assertIn('clusterctl-ingress/0 of cluster "shop"', said)
            self.assertIn(advice, said)

        advice = blog.run(*shlex.split(advice)[1:]).stdout.splitlines()[-1]
        shop.edit("services/blog.yaml", "observe: 10s", "observe: 0s, drain: 0s")
        shop.run("apply", "--yes")
        blog.run(*shlex.split(advice)[1:])
        self.assertEqual((self.page("shop"), self.page("blog")), ("shop", "blog"))

        token = shop.run("token", "add", "ci", "--role=deploy", "--service=blog").stdout
        self.c.inventory = str(shop.path / "inventory")
        job = {"CLUSTERCTL_SERVER": self.enterContext(Master(self.c)).url, "CLUSTERCTL_TOKEN": token}
        self.assertIn("use only one", shop.run("-i", "../blog/inventory", "deploy", check=64, **job).stderr)
        shutil.rmtree(blog.path / "inventory")
        blog.commit({"index.html": "second"})
        shop.run("deploy", "--version-only", **job)
        self.assertEqual((self.page("shop"), self.page("blog")), ("shop", "second"))


class SameNameTest(ApplicationCase):
    def test_another_repository_does_not_replace_the_site(self):
        first = self.application("shop")
        first.run("deploy")
        first.path = first.path.rename(first.path.with_name("first"))
        second = self.application("shop", {"index.html": "other"})
        second.edit("services/shop.yaml", "shop.test", "other.test")
        self.assertIn("init --app shop-2 --domain other.test", self.refused(second, 77))
        self.assertEqual(self.page("shop"), "shop")
        first.edit("services/shop.yaml", "shop.test", "moved.test")
        first.run("deploy")
        self.assertEqual(self.page("moved"), "shop")


class UnfitHostTest(ApplicationCase):
    def test_nothing_is_built(self):
        repo = self.application("shop", {"Dockerfile": "FROM scratch\nEXPOSE 80\n"})
        self.c.bed.exec(1, self.c.listen(443))
        self.assertIn("needs port 443, and another process", self.refused(repo, 65))
        repo.edit("cluster.yaml", "user: deploy", "user: plain")
        self.assertIn("sudo", self.refused(repo, 2))
        repo.edit("cluster.yaml", "become: sudo", "become: none")
        self.assertIn("an image needs root", self.refused(repo, 65))
        other = "arm64" if "x86" in self.c.bed.exec(1, "uname -m").stdout else "amd64"
        repo.edit("services/shop.yaml", "dockerfile: Dockerfile", f"arch: {other}")
        self.assertIn("`build.arch`", self.refused(repo, 65))
        repo.edit("cluster.yaml", "user: plain", "user: absent")
        self.refused(repo, 4)
        repo.edit("cluster.yaml", "user: absent", "port: 1")
        self.refused(repo, 8)


class FailureTest(ApplicationCase):
    def test_the_advice_deploys_the_corrected_commit(self):
        repo = self.application("shop", {"Procfile": "web: sh serve\nrelease: sh migrate\n"})
        words = ["deploy"]
        for fix in {"migrate": ""}, {"serve": SERVER.replace("web:", "exec")}:
            done = repo.run(*words, check=3)
            self.assertNotIn("deploy shop g", done.stdout + done.stderr)
            words = re.search("next: .*'clusterctl (.*)'", done.stdout)[1].split()
            repo.commit(fix)
        repo.run(*words)
        self.assertEqual(self.page("shop"), "shop")


class VirtualEnvironmentTest(ApplicationCase):
    def test_its_scripts_run_on_the_host(self):
        repo = self.application("shop", {"requirements.txt": "", "Procfile": SERVER + "release: pip --version\n"})
        done = repo.run("deploy", PIP_NO_INDEX="1")
        self.assertRegex(done.stdout + done.stderr, "pip .* from /opt/clusterctl/.*/venv/")


if __name__ == "__main__":
    unittest.main()
