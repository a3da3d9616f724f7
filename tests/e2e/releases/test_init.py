"""What `init` reads in a repository, and how an application joins an inventory. These need no host."""

import json
import os
import re
import shutil
import tempfile
import unittest
from pathlib import Path

import yaml
from repositories import Repository

PROCFILE = 'web: bin/web\nworker: bin/jobs --all\nrelease: bin/migrate "$DATABASE_URL"\n'


def dockerfile(name):
    return {"Dockerfile": Path(__file__).with_name("dockerfiles").joinpath(f"{name}.Dockerfile").read_text()}


def rails(production):
    return {**dockerfile("rails"), "bin/rails": "", "config/application.rb": "",
            "config/routes.rb": 'Rails.application.routes.draw do\n  get "up" => "rails/health#show"\nend\n',
            "config/database.yml": 'default: &default\n  adapter: sqlite3\n  pool: <%= ENV["POOL"] %>\n'
                                   f"production:\n  {production}\n"}


class InitCase(unittest.TestCase):
    def setUp(self):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def repository(self, name, files):
        shutil.rmtree(self.top / name, ignore_errors=True)
        repo = Repository(self.top / name, {"PATH": os.environ["PATH"], "HOME": str(self.top)})
        repo.commit(files)
        return repo

    def init(self, files, *options, domain="shop.test"):
        self.shop = self.repository("shop", files)
        self.said = self.shop.run("init", f"--domain={domain}", *options).stdout
        return self.read("services/shop.yaml")

    def read(self, name):
        return yaml.safe_load((self.shop.path / "inventory" / name).read_text())


class RulesTest(InitCase):
    def test_ten_frameworks_need_no_option(self):
        for name, port in dict(rails=80, nextjs=3000, django=8000, fastapi=80, flask=8080, express=4000, nuxt=3000,
                               go=8080, aspnet=8080, vite=80).items():
            with self.subTest(name):
                manifest, is_root = self.init(dockerfile(name)), name in ("fastapi", "vite")
                self.assertEqual(manifest["ports"], {"http": {"inside": port}})
                self.assertEqual(manifest.get("user"), None if is_root else "auto")
                self.assertEqual("\nuser: auto\n" in self.said, is_root)
                self.assertEqual("--build-arg" in self.said, name == "nextjs")
                self.assertRegex(self.said, f"(?s)port +{port}, .*files vanish.*\nstateful: true\nvolumes: ")

    def test_the_other_two_get_a_port(self):
        for name, tmpfs in ("spring", ["/tmp"]), ("phoenix", None):
            self.assertEqual(self.init(dockerfile(name))["ports"], {"http": {"inside": 8080}})
            self.assertIn("8080, passed in $PORT; picked because", self.said)
            manifest = self.init(dockerfile(name), "--port=4000")
            self.assertEqual((manifest["user"], manifest.get("tmpfs")), ("auto", tmpfs))

    def test_it_picks_one_of_several_ports(self):
        for exposed, port in {"80 443": 80, "22 3000": 3000, "1025 8025": 8025, "8443 9000": 9000, "$P": 8080}.items():
            self.assertEqual(self.init({"Dockerfile": f"FROM x\nEXPOSE {exposed}"})["ports"]["http"]["inside"], port)
            self.assertIn("picked", self.said)

    def test_an_address_in_place_of_a_domain(self):
        for given, host in ("192.0.2.7", "192.0.2.7"), ("2001:DB8::7", "[2001:db8::7]"):
            self.assertEqual(self.init(rails("<<: *default"), domain=given)["route"], {"host": host})
            self.assertNotRegex(self.said, "In DNS|accept the terms")
            self.assertIn("an IP address gets no certificate", self.said)
        self.shop.run("init", "new", "--run=a", "--domain=192.0.2.777", check=64)

    def test_ports_in_commands(self):
        for lines in ("CMD pg_isready -p 5432 && serve --port=81", "CMD serve -p ${PORT:-81}",
                      "ENV PORT=1\r\nCMD manage.py runserver \\\r\n 0.0.0.0:81", "ENV P 81\nEXPOSE $P # web",
                      'ENTRYPOINT ["java", "-Dserver.port=81"]', "ENV PORT=81\nCMD serve --cache redis:6379"):
            self.assertEqual(self.init({"Dockerfile": f"FROM x\n{lines}"})["ports"]["http"]["inside"], 81, lines)

    def test_a_procfile_beside_a_dockerfile(self):
        own_check = {"health": {"ready": {"exec": ["true"]}}}
        for name, more in dict(rails={}, go={"entrypoint": []}, django=own_check).items():
            manifest = self.init({**dockerfile(name), "Procfile": PROCFILE})
            self.assertNotIn("run", manifest["processes"]["web"])
            self.assertEqual(manifest["processes"]["worker"],
                             {"run": ["bin/jobs", "--all"], "upgrade": {"observe": "10s"}, **more})
            self.assertEqual(manifest["hooks"]["pre_deploy"], ["/bin/sh", "-c", 'exec bin/migrate "$DATABASE_URL"'])
            self.assertNotIn("Procfile", self.shop.run("release", "build", "--dry-run").stderr)

    def test_the_procfile_gives_a_wrapper_its_command(self):
        manifest = self.init({"Dockerfile": 'FROM x\nENTRYPOINT ["/entrypoint.sh"]', "Procfile": "web: serve -p 81"})
        self.assertEqual((manifest["run"], manifest.get("entrypoint")), (["serve", "-p", 81], None))

    def test_rails_keeps_its_sqlite_database(self):
        moved = {"DATABASE_URL": "sqlite3:storage/production.sqlite3"}
        for production, env in (("primary:\n    <<: *default\n    database: storage/production.sqlite3", None),
                                ("<<: *default\n  database: db/production.sqlite3", moved),
                                ("<<: *default\n  # database: somewhere/production.sqlite3", moved)):
            manifest = self.init({**rails(production), "Procfile": PROCFILE})
            self.assertEqual((manifest["stateful"], manifest["volumes"], manifest.get("env")),
                             (True, {"storage": "/rails/storage"}, env))
            web = manifest["processes"]["web"]
            self.assertEqual(web["health"]["ready"], {"http": "http:/up", "host": "shop.test"})
            self.assertEqual((manifest["data_of"], web["upgrade"]["order"]), ("web", "start-first"))
            self.assertIn("worker", manifest["processes"])
        manifest = self.init(rails("<<: *default"), "--run=puma")
        self.assertEqual(manifest["shared"], ["log", "storage", "tmp"])
        self.assertIn("{{conf_dir}}", manifest["env"]["PIDFILE"])
        for other in "adapter: postgresql", 'url: <%= ENV["DATABASE_URL"] %>':
            self.assertNotIn("volumes", self.init(rails(f"<<: *default\n  {other}")))

    def test_volumes_are_kept(self):
        manifest = self.init({"Dockerfile": 'FROM x\nENV D=/a\nVOLUME ["$D/data", "/b c/data/"]\nEXPOSE 1'})
        self.assertEqual(manifest["volumes"], {"data": "/a/data", "data-2": "/b c/data"})

    def refusal(self, files):
        repo = self.repository("shop", files)
        said = repo.run("init", "--app=shop", check=65).stderr
        self.assertEqual(repo.git("status", "--porcelain"), "")
        return said

    def test_no_volume_hides_later_commits(self):
        start = "FROM x\nEXPOSE 1\nWORKDIR /code\nCOPY --chown=1 main.js ./\n"
        for lines in "VOLUME /code", "VOLUME /code/node_modules", "COPY dist /srv/html\nVOLUME /srv/html":
            self.assertIn("later commit", self.refusal({"Dockerfile": start + lines}))
        for lines in "VOLUME /code/data", "WORKDIR /data\nVOLUME /data", "COPY seed.db /data/\nVOLUME /data":
            self.assertIn("data", self.init({"Dockerfile": start + lines})["volumes"])

    def test_a_worker_skips_an_entry_point_that_ignores_its_command(self):
        for lines, last, entrypoint in (('COPY . .\nENTRYPOINT ["sh", "ops/go.sh"]', "exec serve", []),
                                        ('COPY ops/go.sh /bin/\nENTRYPOINT ["go.sh"]', "exec serve", []),
                                        ("COPY ops /\nENTRYPOINT /go.sh", 'exec "$@"', []),
                                        ('COPY ops/go.sh /start\nENTRYPOINT ["/start"]', 'exec "$@"', None)):
            manifest = self.init({"Dockerfile": f"FROM x\nEXPOSE 1\n{lines}", "Procfile": PROCFILE,
                                  "ops/go.sh": f"#!/bin/sh\n{last}\n"})
            self.assertEqual(manifest["processes"]["worker"].get("entrypoint"), entrypoint, lines)

    def test_the_migration_gets_the_variables_of_the_entry_point(self):
        manifest = self.init({"Dockerfile": 'FROM x\nCOPY go.sh /\nENTRYPOINT ["/go.sh"]\nCMD ["serve"]\nEXPOSE 80',
                              "go.sh": '#!/bin/sh\nexport DB=/data/db\nexec "$@"', "Procfile": "release: migrate"})
        self.assertEqual(manifest["hooks"]["pre_deploy"], ["/go.sh", "migrate"])

    def test_rails_migrates_unless_its_entry_point_does(self):
        for line, has_hook in ("rm -f tmp/pids/server.pid", True), ("bin/rails db:prepare", False):
            files = {**rails("<<: *default"), "bin/docker-entrypoint": f'#!/bin/bash -e\n{line}\nexec "${{@}}"'}
            self.assertEqual("hooks" in self.init(files), has_hook)

    def test_each_database_of_rails_has_its_own_adapter_and_path(self):
        sqlite, server = "\n    <<: *default\n    database: storage/a", "\n    adapter: postgresql\n    database: b"
        for primary, cache in (sqlite, server), (server, sqlite), (sqlite, sqlite):
            manifest = self.init(rails(f"primary:{primary}\n  cache:{cache}"))
            self.assertEqual(("volumes" in manifest, manifest.get("env")), (primary == sqlite, None))
        by_variable = rails(f"primary:{sqlite}")
        by_variable["Dockerfile"] += "ENV DATABASE_URL=sqlite3:///data/a\n"
        for files in by_variable, rails("url: sqlite3:///data/a?timeout=5"):
            self.assertEqual(self.init(files)["volumes"]["data"], "/data")
        for production in "url: sqlite3:db/a", f"primary:{sqlite}\n  queue:{sqlite.replace('storage', 'db')}":
            self.assertIn("erase db/a", self.refusal(rails(production)))

    def test_a_lock_file_gives_the_build(self):
        files = {"Procfile": PROCFILE, "package-lock.json": "{}"}
        self.assertEqual(self.init(files)["build"], {"run": "npm ci"})
        self.assertNotIn("Procfile", self.shop.run("release", "build", "--dry-run").stderr)
        files.update({"package.json": '{"scripts": {"build": "vite"}}', "Gemfile.lock": ""})
        self.assertRegex(self.init(files)["build"]["run"],
                         "^npm ci && npm run build && .*bundle install && BUNDLE_BIN=[a-z/]+ bundle binstubs --all ")
        self.assertEqual(self.init(files, "--build=make")["build"], {"run": "make"})

    def test_a_host_with_its_login(self):
        for host, hosts in (("ann@192.0.2.1", {"192.0.2.1": {"ssh": {"user": "ann"}}}),
                            ("root@a.test", {"a.test": {"ssh": {"user": "root", "become": "none"}}}),
                            ("ann@2001:db8::1", {"host1": {"address": "2001:db8::1", "ssh": {"user": "ann"}}})):
            self.init(dockerfile("go"), "--host", host)
            self.assertEqual(self.read("cluster.yaml")["hosts"], hosts)
        for host in "@a", "ann@", "a b@c", "a:22":
            self.assertIn("USER@", self.shop.run("init", "new", "--host", host, check=64).stderr)


class RuntimeTest(InitCase):
    def test_the_search_path_is_that_of_the_service(self):
        for name, programs in {"requirements.txt": "venv/bin", "uv.lock": ".venv/bin", "yarn.lock": "node_modules/.bin",
                               "Gemfile.lock": "vendor/bundle/bin"}.items():
            manifest = self.init({"Procfile": "web: serve", name: ""})
            self.assertIn("{{release_dir}}/%s:/usr/" % programs, manifest["env"]["PATH"])
            self.assertEqual(manifest["run"][2], "exec serve")

    def test_a_command_with_its_own_search_path_still_matches_the_procfile(self):
        self.init({"Procfile": "web: serve"})
        self.shop.edit("services/shop.yaml", "exec serve", "PATH=$PWD/venv/bin:$PATH; exec serve")
        self.assertNotIn("Procfile", self.shop.run("release", "build", "--dry-run").stderr)

    def test_static_files_are_collected_or_the_build_warns(self):
        manage = "import os, sys  # django\nos.environ['DATABASE_URL']\nopen(sys.argv[1], 'w')"
        for options in [], ["--with=postgres"]:
            self.init({"Procfile": "web: serve", "my site/manage.py": manage}, *options)
            self.assertEqual("warning: collectstatic failed" in self.shop.run("release", "build").stderr, not options)
            self.assertEqual(len(list(self.shop.path.rglob("collectstatic"))), len(options))
        self.assertEqual(self.init({"Procfile": "web: serve", "manage.py": "import flask"})["build"], {})

    def test_a_pin_of_another_runtime_is_reported(self):
        for files, is_reported in (({"runtime.txt": "python-2.7.18"}, True), ({".python-version": "3"}, False),
                                   ({"runtime.txt": "python-2.7.18", **dockerfile("go")}, False)):
            self.init({"Procfile": "web: serve", **files})
            self.assertEqual("but this machine's /usr/bin/python3 is 3." in self.said, is_reported)


class AdviceTest(InitCase):
    def test_the_lines_for_a_new_worker_fit_the_manifest(self):
        for files in {}, dockerfile("django"), dockerfile("go"), rails("<<: *default"):
            procfile = "web: serve\n"
            before = self.init({**files, "Procfile": procfile})
            for name in "worker", "clock":
                procfile += f"{name}: bin/{name}\n"
                self.shop.commit({"Procfile": procfile})
                said = self.shop.run("release", "build", "--dry-run").stderr
                self.shop.edit("services/shop.yaml", r"\Z", re.search(r"Add .*?:\n(.*route: null\n)", said, re.S)[1])
                self.assertNotIn("Procfile", self.shop.run("release", "build", "--dry-run").stderr)
                web, added = (yaml.safe_load(self.shop.run("render", f"shop-{one}", "--manifest").stdout)
                              for one in ("web", name))
                self.assertEqual(web["route"], before["route"])
                self.assertEqual(added.keys() & {"ports", "route", "stateful"}, set())

    def test_the_hint_for_replicas_fits_the_manifest(self):
        self.init(dockerfile("go"))
        self.shop.edit("services/shop.yaml", "place: {", "place: {replicas: 3, ")
        hint = re.search("write like `(.*?)`", self.shop.run("validate", check=65).stderr)[1]
        self.shop.edit("services/shop.yaml", "replicas: 3", hint)
        self.shop.run("validate")
        self.assertIn("scale shop 3", self.shop.run("scale", "shop=3", check=64).stderr)


class WithTest(InitCase):
    def setUp(self):
        super().setUp()
        self.secrets = self.top / "shop.env"

    def test_both_servers(self):
        manifest = self.init({"Procfile": PROCFILE}, "--with", "redis", "--with=postgres,redis")
        self.assertEqual(manifest["connect"], {"db": "shop-db", "redis": "shop-redis"})
        self.assertEqual(manifest["env"].keys(), {"DATABASE_URL", "REDIS_URL"})
        for name in manifest["connect"].values():
            self.assertTrue(self.read(f"services/{name}.yaml")["ports"]["main"]["local"])
            self.assertRegex(self.said, rf"clusterctl deploy {name} \d+\.\d+")
            self.shop.edit(f"services/{name}.yaml", r"\Z", re.search(f"{name}.yaml:\n(backup: .*\n)", self.said)[1])
        self.shop.add_settings(secrets={"key": {"env": "KEY"}},
                               backups={"repository": "sftp:vault:/a", "env": {"RESTIC_PASSWORD": "{{secret.key}}"}})
        self.assertEqual(self.shop.run("validate").stderr, "")
        passwords = re.fullmatch(r"DB_PASSWORD=(\w{64})\nREDIS_PASSWORD=(\w{64})\n", self.secrets.read_text()).groups()
        self.assertNotEqual(*passwords)
        self.shop.commit()
        self.assertNotRegex(self.said + self.shop.git("show"), "|".join(passwords))
        self.assertEqual(self.secrets.stat().st_mode & 0o777, 0o600)

    def test_it_replaces_nothing(self):
        own = "# mine\nexport DB_PASSWORD='correct horse'"
        self.secrets.symlink_to("vault.env")
        self.secrets.write_text(own)
        self.init({"Procfile": PROCFILE}, "--with=postgres,redis")
        self.assertRegex((self.top / "vault.env").read_text(), rf"^{own}\nREDIS_PASSWORD=\w+\n$")
        self.assertIn("kept DB_PASSWORD", self.said)

    def test_mistakes_and_dry_runs_write_nothing(self):
        repo = self.repository("shop", {"Procfile": "web: a\nredis: b"})
        self.assertIn("postgres or redis", repo.run("init", "--with=mysql", check=64).stderr)
        self.assertIn("shop-redis", repo.run("init", "--with=redis", check=65).stderr)
        self.assertIn("inside", repo.run("init", "--with=postgres", check=65, HOME=repo.path).stderr)
        self.assertIn("HOME", repo.run("init", "--with=postgres", check=65, HOME="").stderr)
        self.assertIn("would add", repo.run("init", "--with=postgres", "--dry-run").stdout)
        self.assertFalse(self.secrets.exists())
        for text in "A='open", "DB_PASSWORD=":
            self.secrets.write_text(text)
            self.assertIn("shop.env", repo.run("init", "--with=postgres", check=65).stderr)
            self.assertEqual(self.secrets.read_text(), text)
        self.assertEqual(repo.git("status", "--porcelain"), "")

    def test_a_later_server_and_staging(self):
        before = self.init({"Procfile": PROCFILE})
        command = "-i", "inventory", "init", "--with=postgres"
        said = self.shop.run(*command).stdout
        self.assertEqual(self.read("services/shop.yaml"), before)
        self.shop.edit("services/shop.yaml", r"\Z", re.search(r"Merge these.*\n((.+\n)+)", said)[1])
        self.assertIn("DATABASE_URL=postgresql://shop:", self.shop.run("render", "shop", "--sample").stdout)
        self.assertIn("has shop-db already", self.shop.run(*command, check=64).stderr)
        self.shop.run(*command, "--app=staging")
        self.assertEqual(self.read("services/staging.yaml")["connect"], {"db": "staging-db"})
        self.assertNotEqual((self.top / "staging.env").read_text(), self.secrets.read_text())

    def test_frameworks_get_the_variables_that_they_read(self):
        files = {"Procfile": PROCFILE, "manage.py": "import django", "config/settings/base.py":
                 "env('DJANGO_SECRET_KEY'), env(\"ALLOWED_HOSTS\")\n# env('CELERY_BROKER_URL')"}
        self.assertEqual(self.init(files)["env"], {"ALLOWED_HOSTS": "shop.test"})
        self.assertIn("Write DJANGO_SECRET_KEY=", self.said)
        self.assertEqual(self.init(files, "--with=redis")["env"].keys(),
                         {"ALLOWED_HOSTS", "DJANGO_SECRET_KEY", "REDIS_URL"})
        self.assertIn("\nDJANGO_SECRET_KEY=", self.secrets.read_text())
        manifest = self.init({**rails("<<: *default"), "config/credentials.yml.enc": ""}, "--with=postgres")
        self.assertRegex(manifest["env"]["DATABASE_URL"], "^postgresql:")
        self.shop.edit("services/shop.yaml", r"\Z", re.search(r"Write RAILS_MASTER_KEY.*\n((.+\n)+)", self.said)[1])
        self.shop.run("validate")


class JoinTest(InitCase):
    def setUp(self):
        super().setUp()
        self.init({"Procfile": "web: a", "api/Procfile": "web: b"}, "--host=web1.test")
        self.shop.commit()
        self.blog = self.repository("blog", {"Procfile": "web: c"})

    def join(self, *options, check=0):
        return self.blog.run("-i", "../shop/inventory", "init", *options, check=check)

    def chosen(self, repo):
        done = repo.run("-i", self.top / "shop/inventory", "-o", "json", "--dry-run", "release", "build")
        return json.loads(done.stdout)["service"]

    def test_it_adds_one_manifest(self):
        self.assertIn("  clusterctl -i ../shop/inventory deploy blog\n", self.join("--domain=blog.test").stdout)
        self.assertEqual([repo.git("status", "--porcelain") for repo in (self.shop, self.blog)],
                         ["?? inventory/services/blog.yaml", ""])
        manifest = self.read("services/blog.yaml")
        self.assertEqual((manifest["build"], manifest["place"]), ({"context": "../blog"}, {"hosts": ["web1.test"]}))

    def test_mistakes_write_nothing(self):
        for option, code, text in (("--app=shop", 64, "never overwrites"), ("--domain=shop.test", 65, "shop.test"),
                                   ("--host=web2.test", 64, "has no host"), ("-i../typo", 64, "no cluster.yaml")):
            self.assertIn(text, self.join("--run=a", option, check=code).stderr)
        self.assertIn("would write", self.join("--run=a", "--dry-run").stdout)
        self.assertEqual([repo.git("status", "--porcelain") for repo in (self.shop, self.blog)], ["", ""])

    def test_another_checkout_builds_its_own_commit(self):
        self.join("--app=blog")
        first = self.blog.commit()
        self.blog.git("worktree", "add", "../fix")
        self.blog.path = self.top / "fix"
        build = "-i", "../shop/inventory", "release", "build"
        self.assertIn(self.blog.commit(), self.blog.run(*build).stdout)
        self.join("--app=staging")
        self.assertIn(first, self.blog.run(*build, "blog").stdout)

    def test_each_repository_builds_its_own_application(self):
        self.assertEqual(self.chosen(self.blog), "shop")
        self.join("--app=blog")
        self.shop.run("-i", "inventory", "init", "api", "--app=api")
        self.assertEqual((self.chosen(self.shop), self.chosen(self.blog)), ("shop", "blog"))
        shutil.rmtree(self.blog.path)
        self.assertEqual(self.chosen(self.shop), "shop")
        self.shop.run("-i", "inventory", "init", "--app=staging")
        self.assertIn("`build`: shop, staging\n", self.shop.run("deploy", check=64).stderr)
        self.shop.path /= "api"
        self.assertEqual(self.chosen(self.shop), "api")


if __name__ == "__main__":
    unittest.main()
