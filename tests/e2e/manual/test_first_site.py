"""A new user's first site, with the commands that `init` and the manual print."""

import json
import re
import shlex
import subprocess
import unittest
import zipfile
from pathlib import Path

import images
from base_images import BaseImages
from guide_case import REQUIRE_PASSWORD
from harness import CLUSTERCTL, wait_for
from image_case import ImageTest
from ingress_harness import fetch_plain
from recipe_steps import read_recipe, sections_of
from repositories import Repository

# A visit queues a name in Redis, and the worker saves that in PostgreSQL.
DJANGO_FILES = {"Procfile": """web: python -m gunicorn shop.wsgi
worker: python manage.py shell -c 'import worker'
release: python manage.py migrate
""", "requirements.txt": "./debian-1-py3-none-any.whl\n", "jobs.py": """
import os, subprocess, urllib.parse
def redis(*words):
    url = urllib.parse.urlsplit(os.environ["REDIS_URL"])
    return subprocess.check_output(["/usr/bin/redis-cli", "-e", "-h", url.hostname, "-p", str(url.port), *words],
                                   env={"REDISCLI_AUTH": url.password}, text=True).split()
""", "worker.py": """
import jobs
from django.contrib.auth.models import Group
while True:
    Group.objects.create(name=jobs.redis("blpop", "names", "0")[1])
""", "shop/urls.py": """
import jobs
from django import http, urls
from django.contrib.auth.models import Group
from django.templatetags.static import static
def page(request):
    if request.GET:
        jobs.redis("rpush", "names", request.GET["name"])
    return http.JsonResponse({"style": static("admin/css/base.css"), "names": list(map(str, Group.objects.all()))})
urlpatterns = [urls.path("", page)]
"""}
DJANGO_SETTINGS = """
import os, urllib.parse
DEBUG, SECRET_KEY, ALLOWED_HOSTS = False, os.environ["SECRET_KEY"], os.environ["ALLOWED_HOSTS"].split(",")
url = urllib.parse.urlsplit(os.environ["DATABASE_URL"])
DATABASES["default"] = {"ENGINE": "django.db.backends.postgresql", "HOST": url.hostname, "PORT": url.port,
                        "NAME": url.path[1:], "USER": url.username, "PASSWORD": url.password}
STATIC_ROOT = BASE_DIR / "staticfiles"
STATICFILES_STORAGE = "django.contrib.staticfiles.storage.ManifestStaticFilesStorage"
"""
# It gives the virtualenv Debian's packages, so the build needs no network.
WHEEL = {"debian.pth": "/usr/lib/python3/dist-packages\n", "debian-1.dist-info/RECORD": "",
         "debian-1.dist-info/METADATA": "Metadata-Version: 2.1\nName: debian\nVersion: 1\n",
         "debian-1.dist-info/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n"}


def commands_in(page, heading):
    return re.search(r"```sh\n(.*?)```", sections_of(read_recipe(f"../{page}"))[heading], re.S)[1]


class FirstSiteCase(ImageTest):
    def setUp(self):
        self.home = Path(self.c.directory)
        (self.home / ".ssh").mkdir(exist_ok=True)
        (self.home / ".ssh/config").write_text(Path(self.c.bed.ssh_config).read_text())
        self.repo = Repository(self.home / "shop", {**self.c.environment(), "PIP_NO_INDEX": "1"})

    def paste(self, script):
        done = subprocess.run(["sh", "-ec", f'clusterctl() {{ {shlex.quote(CLUSTERCTL)} "$@"; }}\n{script}'],
                              cwd=self.repo.path, env=self.repo.environment, stdin=subprocess.DEVNULL, timeout=900,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.assertEqual(done.returncode, 0, f"{script}\n{done.stdout}")
        return done.stdout


class DjangoTest(FirstSiteCase):
    def postgres_with_its_programs(self):
        binaries, bare = max(Path("/usr/lib/postgresql").glob("*/bin")), images.postgres(REQUIRE_PASSWORD)
        programs = images.programs("mkdir", "chmod", "sed", "locale", f"{binaries}/postgres", f"{binaries}/psql")
        files = BaseImages(self.home, {}).installed("postgres", "lib/postgresql/*/bin", "lib/postgresql/*/lib/[dp]*.so",
                                                    "share/postgresql", "share/zoneinfo")
        return images.Image([*images.base(), programs, files, *bare.layers], **json.loads(bare.config)["config"])

    def publish_images(self, commands):
        """A local registry answers for the official images."""
        registry, settings = self.start_registry()[0], self.home / ".config/containers"
        with open(settings / "registries.conf", "a") as file:
            file.write(f'[[registry]]\nprefix = "docker.io"\nlocation = "{registry}"\ninsecure = true\n')
        self.tool("skopeo", "login", "--authfile", settings / "auth.json", "-uci", "-psesame", registry)
        stand_ins = {"postgres": self.postgres_with_its_programs(), "redis": images.redis()}
        for (name, image), tag in zip(stand_ins.items(), re.findall(r"deploy shop-\w+ (\S+)", commands)):
            self.tool("skopeo", "copy", self.source(image), f"docker://{registry}/library/{name}:{tag}")

    def page(self, query=""):
        return json.loads(fetch_plain(self.c.bed.addr(1), "shop.example.com", f"/{query}").body)

    def load_a_dump_of_another_owner(self):
        inside = "clusterctl run --inside --stdin shop-db --"
        self.paste(f"{inside} psql -c 'CREATE ROLE u7; ALTER TABLE auth_group OWNER TO u7'\n"
                   f"{inside} pg_dump -Fc >latest.dump\n"
                   f"{inside} psql -c 'REASSIGN OWNED BY u7 TO shop; DROP ROLE u7; DELETE FROM auth_group'")
        self.assertEqual(self.page()["names"], [])
        self.paste(commands_in("database.md", "Load a dump"))
        self.assertEqual(self.page()["names"], ["ann"])

    def test_four_commands_give_a_page_with_postgres_redis_and_a_worker(self):
        settings = self.paste("/usr/bin/python3 -m django startproject shop .; cat shop/settings.py")
        with zipfile.ZipFile(self.repo.path / DJANGO_FILES["requirements.txt"].strip(), "w") as wheel:
            for name, text in WHEEL.items():
                wheel.writestr(name, text)
        self.repo.commit({**DJANGO_FILES, "shop/settings.py": settings + DJANGO_SETTINGS})
        commands = commands_in("repository.md", "PostgreSQL and Redis")
        self.assertEqual(commands.count("clusterctl "), 4)
        self.publish_images(commands)
        said = self.paste(commands)
        self.assertEqual(re.findall(r"^  (clusterctl .*)", said, re.M), commands.splitlines()[1:])
        self.assertNotIn("collectstatic failed", said)
        self.assertRegex(self.page("?name=ann")["style"], r"base\..*css")
        wait_for(lambda: self.page()["names"] == ["ann"], what="the worker")

        self.assertIn("/venv", self.paste("clusterctl run shop -- python manage.py shell -c "
                                          "'import sys; print(sys.prefix)'"))
        for secret in re.findall("=(.*)", (self.home / "shop.env").read_text()):
            self.assertNotIn(secret, self.c.bed.exec(1, "ps axww").stdout)
        self.load_a_dump_of_another_owner()
        self.repo.commit({"worker.py": "import time\ntime.sleep(2)\nraise SystemExit(1)"})
        self.assertIn("shop-worker/0", self.repo.run("deploy", check=3).stdout)


class EverydayTest(FirstSiteCase):
    def test_ruby_at_an_address_gets_a_worker_and_more_instances(self):
        address, procfile = self.c.bed.addr(1), "web: bundle exec serve\n"
        self.repo.write({
            "Procfile": procfile, "Gemfile": "gem 'site', path: 'site'",
            "site/site.gemspec": "Gem::Specification.new('site', '1') { |s| s.summary = s.author = 'a'; "
                                 "s.executables = ['serve'] }",
            "site/bin/serve": "ARGV.empty? ? exec('python3 -m http.server $PORT') : puts('from the bundle')"})
        self.paste("bundle lock --local")
        # The host has an older Bundler than the lock file, and the repository has a binstub that insists on that.
        lock = (self.repo.path / "Gemfile.lock").read_text()
        self.repo.environment["BUNDLER_VERSION"] = own = lock.split()[-1]
        self.repo.write({"Gemfile.lock": lock.replace(own, "2.99.0"), "bin/bundle": "#!/bin/sh\nexit 42"})
        (self.repo.path / "bin/bundle").chmod(0o755)
        self.repo.commit()
        said = self.repo.run("init", "--host=host1", f"--domain={address}")
        self.assertRegex(said.stdout + said.stderr, "(?s)For HTTPS.*everywhere.*acme")
        self.repo.edit("services/shop.yaml", "10s", "0s")
        self.assertEqual(self.repo.run("deploy").stdout.splitlines()[-1], f"http://{address}/")
        self.assertEqual(self.repo.run("run", "shop", "--", "serve", "once").stdout, "from the bundle\n")

        self.repo.commit({"Procfile": procfile + "worker: sleep 100000"})
        said = self.repo.run("deploy", "--dry-run").stderr
        self.repo.edit("services/shop.yaml", r"\Z", re.search(r"^processes:\n( .*\n)+", said, re.M)[0])
        self.repo.run("deploy")
        self.repo.edit("services/shop.yaml", "web: {}", "web: {place: {per_host: 2}}")
        self.repo.run("apply", "--yes")
        self.assertEqual(re.findall(r"^shop\S+", self.repo.run("status", "--strict").stdout, re.M),
                         ["shop-web/0", "shop-web/1", "shop-worker/0"])
        self.assertEqual(fetch_plain(address, address).status, 200)


class FixedPortTest(FirstSiteCase):
    def test_the_first_worker_starts_from_its_own_commit(self):
        procfile = "web: python3 -m http.server 3000\n"
        self.repo.commit({"Procfile": procfile})
        self.repo.run("init", "--host=host1", "--domain=shop.example.com", "--port=3000")
        self.repo.edit("services/shop.yaml", "10s", "0s")
        self.repo.run("deploy")
        self.repo.commit({"Procfile": procfile + "worker: sh work", "work": "exec sleep 100000"})
        said = self.repo.run("deploy", "--dry-run").stderr
        self.repo.edit("services/shop.yaml", r"\Z", re.search(r"^processes:\n( .*\n)+", said, re.M)[0])
        build, apply = re.findall("'(clusterctl .*?)'", said.partition("Add this")[2])
        self.paste(apply.replace("VERSION", re.search(r"g\w{12}-\w+", self.paste(build))[0]) + " --yes")
        self.assertEqual(re.findall(r"^shop\S+", self.repo.run("status", "--strict").stdout, re.M),
                         ["shop-web/0", "shop-worker/0"])
        self.assertEqual(fetch_plain(self.c.bed.addr(1), "shop.example.com").status, 200)


if __name__ == "__main__":
    unittest.main()
