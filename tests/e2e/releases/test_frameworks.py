"""Applications from the generators of Rails, Next.js and Django, and the examples of docs/repository.md.

These generators write no Dockerfile; Rails does so only since 7.1. The base images are stand-ins.
"""

import json
import os
import re
import subprocess
import unittest
from pathlib import Path

import images
import yaml
from base_images import BaseImages
from harness import TOP, wait_for
from image_case import ImageTest
from repositories import Repository
from serve_harness import Master

RAILS_DOCKERFILE = """FROM localhost/ruby
WORKDIR /rails
ENV RAILS_ENV=production RAILS_SERVE_STATIC_FILES=1
COPY . .
RUN mkdir -p log storage tmp && chown -R app:app db log storage tmp
USER 1000:1000
EXPOSE 3000
CMD ["./bin/rails", "server"]
"""

NEXT_FILES = {"next.config.mjs": "export default {output: 'standalone'};\n", "Dockerfile": """
FROM localhost/node-build AS build
WORKDIR /app
COPY . .
RUN NEXT_TELEMETRY_DISABLED=1 node_modules/.bin/next build

FROM localhost/node
WORKDIR /app
COPY --from=build --chown=app:app /app/.next/standalone ./
COPY public public
USER app
ENV PORT=3000 HOSTNAME=0.0.0.0
CMD ["node", "server.js"]
""", "app/time/route.js": "export const revalidate = 1;\nexport const GET = () => Response.json(Date.now());\n"}

# A post is a group of django.contrib.auth, which the worker renames.
DJANGO_FILES = {"Dockerfile": """FROM localhost/python
WORKDIR /app
COPY . .
USER app
CMD ["python3", "-m", "gunicorn", "--bind", "0.0.0.0:8000", "shop.wsgi"]
""", "Procfile": """
worker: python3 manage.py shell -c 'import worker'
release: python3 manage.py migrate
""", "worker.py": """
import signal, sys, time
from django.contrib.auth.models import Group
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
while True:
    for post in Group.objects.exclude(name__contains=" "):
        post.name += " by " + open("public/version.txt").read()
        post.save()
    time.sleep(0.5)
""", "shop/urls.py": """
from django import http, urls
from django.contrib.auth.models import Group
from django.views.decorators.csrf import csrf_exempt
@csrf_exempt
def posts(request):
    if request.POST:
        Group.objects.create(name=request.POST["post[name]"])
    return http.JsonResponse(list(Group.objects.order_by("id").values()), safe=False)
urlpatterns = [urls.path("posts", posts),
               urls.path("version.txt", lambda _: http.HttpResponse(open("public/version.txt")))]
"""}
DJANGO_SETTINGS = """
ALLOWED_HOSTS = ["shop.test"]
DATABASES["default"] = {"ENGINE": "django.db.backends.postgresql", "HOST": "db", "NAME": "shop", "USER": "shop"}
"""


def example(page, heading):
    """The first block after the heading that is no shell command."""
    text = Path(TOP, "docs", page).read_text().partition(f"# {heading}\n")[2]
    return re.search(r"```(?:yaml|dockerfile)\n(.*?)```", text, re.S)[1]


class FrameworkCase(ImageTest):
    def setUp(self):
        self.home = Path(self.c.directory)
        self.bases = BaseImages(self.home, self.c.environment())

    def repository(self, name):
        return Repository(self.home / name, self.bases.environment)

    def succeed(self, script, directory, environment):
        done = subprocess.run(["sh", "-ec", script], cwd=directory, env=environment, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=1800)
        self.assertEqual(done.returncode, 0, f"{script}\n{done.stdout}\n{done.stderr}")

    def visit(self, name, path, *options):
        return subprocess.check_output(["curl", "-fsS", "--noproxy", "*", "-H", f"Host: {name}.test", *options,
                                        f"http://{self.c.bed.addr(1)}/{path}"], text=True)

    def static_site(self, more=""):
        self.bases.add_nginx()
        site = self.repository("site")
        dockerfile = re.sub(r"FROM \S+/", "FROM localhost/", example("repository.md", "A static site"))
        site.commit({"Dockerfile": dockerfile + more, "public/version.txt": "one"})
        site.run("init", "--host=host1", "--domain=site.test")
        site.use_hosts_of(self.c)
        return site


class ExamplesTest(FrameworkCase):
    def test_build_arguments_and_a_writable_tmp(self):
        site = self.static_site("ARG API_URL\nARG CLUSTERCTL_COMMIT\nENV BUILT=$API_URL,$CLUSTERCTL_COMMIT\n"
                                "COPY public /app/tmp\n")
        site.edit("services/site.yaml", "build: .*",
                  example("repository.md", "Build arguments") + example("repository.md", "A writable `tmp/`"))
        site.run("deploy")
        done = site.run("run", "--inside", "site", "--", "sh", "-c", "echo $BUILT >/app/tmp/a && cat /app/tmp/a")
        self.assertEqual(done.stdout, f"https://api.example.com,{site.git('rev-parse', 'HEAD')}\n")


class FourApplicationsTest(FrameworkCase):
    def generate(self, name, script):
        repo = self.repository(name)
        self.succeed(script, repo.path, {**os.environ, "NEXT_TELEMETRY_DISABLED": "1"})
        return repo

    def join(self, repo, files):
        repo.commit({**files, "public/version.txt": "one"})
        return repo.run("-i", "../site/inventory", "init", f"--domain={repo.path.name}.test").stdout

    def rails(self):
        self.bases.add_ruby()
        repo = self.generate("blog", "PATH=/usr/bin; rails new . --api --minimal --skip-bundle --skip-listen; "
                                     "bundle install --local; bin/rails generate scaffold post name")
        said = self.join(repo, {"Dockerfile": RAILS_DOCKERFILE})
        (self.home / "blog.env").write_text("RAILS_MASTER_KEY=" + (repo.path / "config/master.key").read_text())
        self.site.edit("services/blog.yaml", r"\Z", re.search(r"blog.env, .*\n((.+\n)+)", said)[1])
        return repo

    def nextjs(self):
        repo = self.generate("news", "npx --yes create-next-app@15.5.28 . --yes --js --app --empty --use-npm "
                                     "--no-eslint --no-tailwind --no-src-dir --no-turbopack")
        self.bases.add_node(repo.path / "node_modules")
        self.join(repo, NEXT_FILES)
        return repo

    def django(self):
        self.bases.add_python()
        repo = self.generate("shop", "/usr/bin/python3 -m django startproject shop .")
        self.join(repo, {**DJANGO_FILES,
                         "shop/settings.py": (repo.path / "shop/settings.py").read_text() + DJANGO_SETTINGS})
        self.manifest("postgres", ports={"main": {"inside": 5432}}, stateful=True,
                      volumes={"data": "/var/lib/postgresql/data"},
                      env={"POSTGRES_USER": "shop", "POSTGRES_DB": "shop"},
                      mounts=[{"host": "/usr", "inside": "/usr", "read_only": True}])
        self.deploy("postgres", images.postgres(""))
        self.site.edit("services/shop.yaml", r"\Z", "connect: {db: postgres}\n")
        return repo

    def push(self, repo, master):
        """Runs the guide's job, with only this repository, the inventory and a token."""
        name = repo.path.name
        job = self.home / repo.commit({"public/version.txt": "two"})
        for one in {repo, self.site}:
            one.git("clone", ".", job / one.path.name)
        step = yaml.safe_load(example("production.md", "A second application"))["jobs"]["deploy"]["steps"][-1]
        token = self.site.run("token", "add", name, "--role=deploy", f"--service={name}").stdout.strip()
        self.succeed(step["run"].replace("shop/", "site/"), job, {
            **self.bases.variables, "PATH": "/usr/sbin:/usr/bin", "HOME": job, "RUNNER_TEMP": job,
            "CLUSTERCTL_SERVER": master.url, "CLUSTERCTL_TOKEN": token})

    def posts(self, name):
        return [post["name"] for post in json.loads(self.visit(name, "posts"))]

    def post(self, text):
        for name in "blog", "shop":
            self.visit(name, "posts", "-d", f"post[name]={text}")
        wait_for(lambda: " by " in self.posts("shop")[-1], what="the worker")

    def check_cache_of_nextjs(self):
        def cached():
            return self.site.run("run", "--inside", "news", "--", "bash", "-O", "globstar", "-c",
                                 "cat .next/**/time.body").stdout
        before = cached()
        wait_for(lambda: self.visit("news", "time") and cached() != before, what="a new page in the cache")

    def test_they_share_a_host_and_take_a_second_commit(self):
        self.site = self.static_site()
        self.c.inventory = str(self.site.path / "inventory")
        self.site.run("deploy")
        repos = [self.site]
        for make in self.rails, self.django, self.nextjs:
            repos.append(make())
            repos[-1].run("-i", "../site/inventory", "deploy")
        self.assertEqual([self.visit(repo.path.name, "version.txt") for repo in repos], ["one"] * 4)
        self.post("first")

        master = self.enterContext(Master(self.c))
        for repo in repos:
            self.push(repo, master)
        self.assertEqual([self.visit(repo.path.name, "version.txt") for repo in repos], ["two"] * 4)
        self.post("second")
        self.assertEqual(self.posts("blog"), ["first", "second"])
        self.assertEqual(self.posts("shop"), ["first by one", "second by two"])
        self.check_cache_of_nextjs()


if __name__ == "__main__":
    unittest.main()
