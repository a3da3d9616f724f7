"""`init` for an application, and `release build`. These need no host."""

import json
import os
import shutil
import tempfile
import unittest
from pathlib import Path

import images
from repositories import Repository


class BuildCase(unittest.TestCase):
    def setUp(self):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.repo = Repository(self.top / "shop", {"PATH": os.environ["PATH"], "HOME": str(self.top)})

    def application(self, files, **build):
        self.repo.commit(files)
        self.repo.run("init", "--host=web1.test", "--port=80" if "Dockerfile" in files else "--run=./server")
        self.set_build(**build)

    def set_build(self, **keys):
        self.repo.edit("services/shop.yaml", "build: .*", f"build: {json.dumps(keys)}")

    def built(self, repo=None, **variables):
        repo = repo or self.repo
        version = repo.run("release", "build", **variables).stdout.strip()
        top = repo.path / ".clusterctl/releases/shop" / version / "files"
        return {str(path.relative_to(top)): path.read_bytes() for path in top.rglob("*") if path.is_file()}

    def refused(self, code, text, repo=None, **variables):
        repo = repo or self.repo
        self.assertIn(text, repo.run("release", "build", check=code, **variables).stderr)
        self.assertFalse((repo.path / ".clusterctl").exists())


class InitTest(BuildCase):
    def manifest(self, name):
        return json.loads(self.repo.run("-o", "json", "render", name, "--manifest").stdout)["manifest"]

    def test_a_procfile_gives_processes_and_a_hook(self):
        self.repo.write({"Procfile": '\ufeff# all\r\nworker: a && b\r\nweb:A=1 serve "$PORT"\r\nrelease: migrate'})
        self.assertIn("plain HTTP", self.repo.run("init", "--yes", "--host=192.0.2.1", "--domain=Shop.test").stdout)
        web = self.manifest("shop-web")
        self.assertEqual((web["run"][2], web["hooks"]["pre_deploy"][2], web["route"]),
                         ('exec env A=1 serve "$PORT"', "exec migrate", {"host": "shop.test"}))
        self.assertEqual(web["upgrade"], {"observe": "10s"})
        self.assertEqual(self.manifest("shop-worker")["run"][2], "a && b")
        self.assertIn("never overwrites", self.repo.run("init", "--app=other", check=64).stderr)

    def test_a_dockerfile_gives_its_port_and_user(self):
        self.repo.write({"Dockerfile": "FROM scratch\nEXPOSE 1\nFROM scratch\nUSER 7:8\nEXPOSE 3000/tcp 53/udp\n"})
        self.repo.run("init", "--app=api")
        api = self.manifest("api")
        self.assertEqual((api["ports"], api["user"]), ({"http": {"inside": "3000"}}, "auto"))

    def test_it_guesses_nothing(self):
        for files, code, text in (({"compose.yaml": ""}, 64, "clusterctl import"),
                                  ({"Procfile": "\nweb"}, 65, "Procfile:2"),
                                  ({"Procfile": "web: a\nweb: b"}, 65, "twice"),
                                  ({"Procfile": "worker: a"}, 65, "no process `web`")):
            self.repo.write(files)
            self.assertIn(text, self.repo.run("init", "--domain=shop.test", check=code).stderr)
            self.assertFalse((self.repo.path / "inventory").exists())

    def test_it_says_that_a_package_named_inventory_is_not_released(self):
        self.assertNotIn("other files", self.repo.run("init", "--run=a", "fresh").stdout)
        self.repo.write({"inventory/models.py": ""})
        self.assertIn("inventory/ has other files", self.repo.run("init", "--run=a").stdout)

    def test_a_new_store_stays_out_of_git_and_of_releases(self):
        self.repo.run("init")
        self.repo.commit()
        added = [self.repo.run("-o", "json", "release", "add", "hello", version, ".", "--exclude=.git").stdout
                 for version in "12"]
        self.assertEqual(*(json.loads(text)["files"] for text in added))
        self.assertEqual(self.repo.git("status", "--porcelain"), "")


class BuildTest(BuildCase):
    def test_only_committed_files_outside_the_inventories_are_released(self):
        self.application({"a b\u00e9": "1", ".gitignore": ".env", ".env": "A=1", ".gitattributes": "a* export-ignore"})
        shutil.copytree(self.repo.path / "inventory", self.repo.path / "staging")
        self.repo.commit()
        self.repo.write({"notes": "untracked"})
        self.repo.add_settings(vars={"edited": 1})
        self.assertEqual(set(self.built()), {"a b\u00e9", ".gitignore", ".gitattributes"})
        self.assertIn("notes", self.repo.run("release", "build").stderr)

    def test_an_environment_with_a_mistake_is_not_released(self):
        self.application({"production/cluster.yaml": "extends: ../inventory\ncluster: production\ntypo: 1\n",
                          "production/password": "correct horse", "kind/cluster.yaml": "kind: Cluster\n"})
        self.assertEqual(set(self.built()), {"kind/cluster.yaml"})

    def test_an_edit_of_the_procfile_is_reported(self):
        self.repo.commit({"Procfile": "web: A=1 serve\nworker: a && b\nrelease: check\n"})
        self.repo.run("init", "--app=shop")
        self.assertNotIn("Procfile", self.repo.run("release", "build").stderr)
        self.repo.commit({"Procfile": "web: A=1 serve\nworker: b\nrelease: migrate\n"})
        self.assertIn("do not run: release, worker;", self.repo.run("release", "build").stderr)

    def test_a_build_with_another_value_gets_a_warning(self):
        self.application({"main": ""}, run="echo ${API_URL} >api")
        self.assertEqual(self.built(API_URL="staging"), self.built())
        reused = self.repo.run("release", "build", API_URL="production")
        self.assertIn("another value of API_URL", reused.stderr)

    def test_a_bundler_gets_its_variables_from_the_manifest(self):
        self.application({"main": ""}, run="printenv VITE_API >api")
        self.repo.edit("services/shop.yaml", r"\Z", "env: {VITE_API: first one}\n")
        self.assertEqual(self.built(VITE_API="laptop")["api"], b"first one\n")
        self.repo.edit("services/shop.yaml", "first one", "second")
        self.assertEqual(self.built()["api"], b"second\n")

    def test_a_bundlers_variable_that_the_dockerfile_lacks_is_named(self):
        self.application({"Dockerfile": "FROM scratch\n# ARG VITE_C\narg VITE_A=1 \\\n  VITE_B\nCMD serve VITE_C\n"})
        self.repo.edit("services/shop.yaml", r"\Z", "env: {VITE_A: a, VITE_B: b, VITE_C: c}\n")
        said = self.repo.run("release", "build", check=65, CLUSTERCTL_BUILDER="false").stderr
        self.assertEqual([name for name in "ABC" if f"add `ARG VITE_{name}`" in said], ["C"])

    def test_a_bundlers_variable_may_use_vars_that_are_not_secret(self):
        self.application({"main": ""}, run="printenv VITE_API VITE_KEY >api || true")
        self.repo.edit("services/shop.yaml", r"\Z", "vars: {domain: example.com, key: hidden-value}\nsecrets: [key]\n"
                       "env: {VITE_API: 'api.{{vars.domain}}', VITE_KEY: '{{vars.key}}'}\n")
        self.assertEqual(self.built()["api"], b"api.example.com\n")

    def test_a_subdirectory_gets_no_advice_to_begin_again(self):
        self.application({"src/main": ""})
        self.repo.path /= "src"
        self.assertIn("a parent directory has one", self.repo.run("status", check=65).stderr)

    def test_a_build_in_a_git_hook_leaves_the_repository_alone(self):
        self.application({"main": ""}, run="mkdir lib; cd lib; git init; touch code; git add --all; rm -rf .git")
        self.built(GIT_DIR=f"{self.repo.path}/.git", GIT_INDEX_FILE=f"{self.repo.path}/.git/index")
        self.assertEqual(self.repo.git("ls-files"), "main")

    def test_a_commit_is_built_once_for_each_build_setting(self):
        run = "mkdir out; cp ../../lib out; echo $$ >out/pid; echo $CLUSTERCTL_TOKEN$CLUSTERCTL_COMMIT >out/env; ls"
        self.application({"apps/web/main": "", "lib": "shared"}, context="apps/web", run=run, output="out")
        first = self.built(CLUSTERCTL_TOKEN="private")
        self.assertEqual((first["lib"], first["env"].decode().strip()), (b"shared", self.repo.git("rev-parse", "HEAD")))
        self.assertEqual(self.built(), first)
        self.set_build(context="apps/web")
        self.assertEqual(set(self.built()), {"main"})
        self.assertEqual(self.repo.run("release", "build", "shop", "2").stdout, "2\n")
        self.repo.commit()
        self.assertIn("not from this commit", self.repo.run("release", "build", "shop", "2", check=77).stderr)

    def test_mistakes_store_nothing(self):
        self.application({"main": "1"}, run="echo oops; exit 3")
        self.repo.run("release", "build", "--dry-run")
        self.refused(65, "oops")
        for keys, text in (({"output": "dist"}, "dist does not exist"), ({"output": ".."}, "outside the repository"),
                           ({"dockerfile": "D"}, "image: true"), ({"context": "none"}, "not a directory")):
            self.set_build(**keys)
            self.refused(65, text)
        self.set_build()
        self.repo.write({"main": "2"})
        self.refused(77, "uncommitted changes: main")
        shutil.rmtree(self.repo.path / ".git")
        self.refused(65, "has no git commit", GIT_CEILING_DIRECTORIES=str(self.top))

    def test_a_bare_deploy_needs_exactly_one_build(self):
        self.repo.run("deploy", check=64)
        self.application({"main": ""})
        self.repo.write({"inventory/services/api.yaml": "{service: api, place: {group: all}, run: [a], build: {}}"})
        self.assertIn("api, shop", self.repo.run("deploy", check=64).stderr)

    def test_a_missing_builder(self):
        self.application({"Dockerfile": "FROM scratch"})
        for name in "git", "sh", "env":
            (self.top / name).symlink_to(shutil.which(name))
        self.refused(65, "install docker, podman or buildah", PATH=str(self.top))
        self.refused(65, "CLUSTERCTL_BUILDER names absent", CLUSTERCTL_BUILDER="absent")

    def test_submodules(self):
        library = Repository(self.top / "library", self.repo.environment)
        library.commit({"code": "inner"})
        self.application({})
        self.repo.git("submodule", "add", library.path, "vendor/library")
        self.repo.commit()
        self.assertEqual(self.built()["vendor/library/code"], b"inner")
        self.refused(65, "git submodule update", self.repo.clone("job"))

    def test_git_lfs(self):
        self.repo.git("lfs", "install", "--local")
        self.repo.git("lfs", "track", "*.bin")
        self.application({"assets/large.bin": "content"})
        self.repo.commit()
        self.assertEqual(self.built(GIT_LFS_SKIP_SMUDGE="1")["assets/large.bin"], b"content")
        self.refused(65, "large.bin is only a pointer", self.repo.clone("job"))

    def test_the_source_of_a_secret_is_refused_in_files_and_reported_in_an_image(self):
        self.application({"password": "correct horse"})
        self.repo.add_settings(secrets={"db": {"file": "../password"}})
        self.refused(77, "out of git")
        image = images.Image([images.layer(images.file("app/copy", "correct horse"))], Cmd=["a"]).oci(self.top / "oci")
        self.assertIn("/app/copy has the content of `secrets.db`",
                      self.repo.run("release", "add", "shop", "1", "--image", image).stderr)


@images.needs_containers
class BuildahTest(BuildCase):
    def buildah(self):
        storage = self.top / "storage.conf"
        storage.write_text(f'[storage]\ndriver="vfs"\ngraphroot="{self.top}/graph"\nrunroot="{self.top}/run"\n')
        return {"CLUSTERCTL_BUILDER": "buildah", "BUILDAH_ISOLATION": "chroot", "CONTAINERS_STORAGE_CONF": str(storage)}

    def test_a_build_secret_stays_out_of_the_image(self):
        (self.repo.path / "root.tar").write_bytes(images.programs("sh", "wc"))
        self.application({"Dockerfile": "FROM scratch\nADD root.tar /\nRUN --mount=type=secret,id=t "
                                        '["/usr/bin/sh", "-c", "wc -c </run/secrets/t >/size"]'},
                         options=["--secret=id=t,env=T"])
        files = self.built(T="correct horse", **self.buildah())
        self.assertEqual(files["content/size"], b"13\n")
        self.assertFalse([name for name, content in files.items() if b"correct horse" in content])

    def test_an_image_with_the_secrets_file_is_refused(self):
        self.application({"Dockerfile": "FROM scratch\nCOPY . /www/", ".env": "KEY=correct-horse-battery\n"})
        self.repo.edit("cluster.yaml", r"\Z", "secrets_from: {file: ../.env, format: dotenv}\n")
        self.assertIn("/www/.env", self.repo.run("release", "build", check=77, **self.buildah()).stderr)
        self.repo.commit({".dockerignore": ".env\n", ".env.example": "KEY=change-me\n"})
        self.assertIn("content/www/.env.example", self.built(**self.buildah()))


if __name__ == "__main__":
    unittest.main()
