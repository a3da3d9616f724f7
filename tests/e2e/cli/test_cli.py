"""What needs no hosts: arguments, init, validate, releases, exit codes."""

import json
import os
import re
import subprocess
import sys
import tempfile
import unittest

from harness import CLUSTERCTL

HERE = os.path.dirname(os.path.abspath(__file__))


class CliTest(unittest.TestCase):
    def setUp(self):
        temporary = tempfile.TemporaryDirectory()
        self.addCleanup(temporary.cleanup)
        self.directory = temporary.name

    def run_in(self, *args, check=0, **options):
        done = subprocess.run([CLUSTERCTL, *args], cwd=self.directory, capture_output=True, text=True,
                              stdin=subprocess.DEVNULL, timeout=60, **options)
        if check is not None:
            self.assertEqual(done.returncode, check, done.stdout + done.stderr)
        return done

    def test_init_makes_a_valid_inventory_and_never_overwrites(self):
        done = self.run_in("init")
        self.assertIn("clusterctl deploy hello 1.0.0", done.stdout)
        self.assertIn("valid", self.run_in("validate").stdout)
        self.run_in("release", "add", "hello", "1.0.0", "releases-src/hello")
        self.assertIn("exists already", self.run_in("init", check=64).stderr)
        for host in ("host:22", "me@", '"', ""):
            self.assertIn("--host", self.run_in("init", "new", "--host", host, check=64).stderr)
        self.assertFalse(os.path.exists(f"{self.directory}/new"))

    def test_the_examples_of_the_manual_are_valid(self):
        with open(os.path.join(HERE, "..", "..", "..", "man", "clusterctl-inventory.5"), encoding="utf-8") as file:
            blocks = re.findall(r"^\.nf\n(.*?)^\.fi$", file.read(), re.M | re.S)
        cluster, views, service = blocks[0], next(b for b in blocks if b.startswith("views:")), next(
            b for b in blocks if b.startswith("service: sudoku-solver"))
        other = "service: {0}\nplace: {{hosts: [host1]}}\nrun: [bin/{0}]\nports: {{main: auto}}\n"
        for path, text in {"cluster.yaml": cluster + views, "allowed_signers": "", "templates/solver.conf.mustache": "",
                           "services/sudoku-solver.yaml": service, "services/puzzle-store.yaml": other.format("puzzle-store"),
                           "services/web-server.yaml": other.format("web-server")}.items():
            path = os.path.join(self.directory, "inventory", path)
            os.makedirs(os.path.dirname(path), exist_ok=True)
            with open(path, "w", encoding="utf-8") as file:
                file.write(text)
        self.assertIn("valid", self.run_in("validate").stdout)

    def test_every_mistake_comes_in_one_run_with_its_place(self):
        self.run_in("init")
        with open(f"{self.directory}/inventory/cluster.yaml", "a") as file:
            file.write("prots: 1-2\nhosts: {}\n")
        with open(f"{self.directory}/inventory/services/hello.yaml", "a") as file:
            file.write("usr: nobody\n")
        done = self.run_in("validate", check=65)
        self.assertRegex(done.stderr, r"inventory/cluster\.yaml:\d+:\d+: .*prots")
        self.assertRegex(done.stderr, r"inventory/services/hello\.yaml:\d+:\d+: .*usr")
        found = json.loads(self.run_in("validate", "-o", "json", check=65).stdout)
        self.assertFalse(found["valid"])
        self.assertGreaterEqual(len(found["problems"]), 3)

    def test_validate_tells_what_is_not_read(self):
        self.run_in("init")
        services = f"{self.directory}/inventory/services"
        os.rename(f"{services}/hello.yaml", f"{services}/hello.ymal")
        done = self.run_in("validate")
        self.assertIn("0 services", done.stdout)
        self.assertIn("inventory/services/hello.ymal: not read", done.stderr)

    def test_mistakes_in_allowed_signers_come_with_those_of_services(self):
        self.run_in("init")
        with open(f"{self.directory}/inventory/cluster.yaml", "a") as file:
            file.write("sign_off: {required: true, allowed_signers: signers}\n")
        with open(f"{self.directory}/inventory/signers", "w") as file:
            file.write("alice ssh-dss AAAA\n")
        with open(f"{self.directory}/inventory/services/hello.yaml", "a") as file:
            file.write("usr: nobody\n")
        done = self.run_in("validate", check=65)
        self.assertIn("inventory/signers:1:", done.stderr)
        self.assertIn("usr", done.stderr)

    def test_no_inventory_says_where_it_looked_and_what_to_do(self):
        done = self.run_in("status", check=65)
        self.assertIn("inventory: there is no cluster.yaml", done.stderr)
        self.assertIn("init", done.stderr)

    def test_usage_mistakes(self):
        self.run_in(check=64)
        self.assertIn("deploy", self.run_in("deplyo", check=64).stderr)
        self.run_in("deploy", "--help")
        self.run_in("--version")

    def test_help_extends_the_help_option(self):
        brief = self.run_in("release", "add", "--help").stdout
        self.assertIn("Examples:\n  clusterctl release add ", brief)
        full = self.run_in("help", "release", "add").stdout
        self.assertTrue(full.startswith(brief.split("\nRun ")[0]), full)
        self.assertIn("JSON output:", full)
        self.assertIn("deploy", self.run_in("help").stdout)
        self.assertIn('"deploy"', self.run_in("help", "deplyo", check=64).stderr)

    def test_the_generated_reference_is_up_to_date(self):
        script = os.path.join(HERE, "..", "..", "..", "packaging", "reference.py")
        done = subprocess.run([sys.executable, script, "--check", "--build", os.path.dirname(CLUSTERCTL)],
                              capture_output=True, text=True, timeout=60)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_version_names_the_commit_and_the_libraries(self):
        found = json.loads(self.run_in("version", "-o", "json").stdout)
        for library in ("libssh", "openssl"):
            self.assertRegex(found[library], r"^\d+\.\d+\.\d+$")
        if os.path.exists(os.path.join(HERE, "..", "..", "..", ".git")):
            self.assertRegex(found["commit"], r"^[0-9a-f]{40}$")
        self.assertEqual(self.run_in("version").stdout.splitlines(),
                         [self.run_in("--version").stdout.strip(), f"commit {found['commit'] or 'unknown'}",
                          f"libssh {found['libssh']}", f"OpenSSL {found['openssl']}"])

    def test_a_service_may_be_called_like_a_command(self):
        self.run_in("init")
        with open(f"{self.directory}/inventory/services/hello.yaml") as file:
            place = next(line for line in file if line.startswith("place:"))
        with open(f"{self.directory}/inventory/services/top.yaml", "w") as file:
            file.write(f"service: top\n{place}run: [bin/top]\nports: {{main: auto}}\ndepends_on: [hello]\n")
        self.assertIn("hello", self.run_in("deps", "top").stdout)
        self.assertIn("no service \"sync\"", self.run_in("deps", "sync", check=None).stderr)

    def test_environment_variables_stand_for_options(self):
        self.run_in("init", "elsewhere")
        environment = {**os.environ, "CLUSTERCTL_INVENTORY": "elsewhere/inventory"}
        self.assertIn("valid", self.run_in("validate", env=environment).stdout)

    def test_release_store(self):
        self.run_in("init")
        found = json.loads(self.run_in("release", "add", "hello", "1.0.0", "releases-src/hello", "-o", "json").stdout)
        self.assertFalse(found["already"])
        found = json.loads(self.run_in("release", "add", "hello", "1.0.0", "releases-src/hello", "-o", "json").stdout)
        self.assertTrue(found["already"])
        with open(f"{self.directory}/releases-src/hello/bin/hello", "a") as file:
            file.write("# changed\n")
        self.assertIn("bin/hello", self.run_in("release", "add", "hello", "1.0.0", "releases-src/hello", check=77).stderr)
        listed = json.loads(self.run_in("release", "list", "-o", "json").stdout)["releases"]
        self.assertEqual([(r["service"], r["version"]) for r in listed], [("hello", "1.0.0")])
        store = os.path.join(self.directory, "releases/hello/1.0.0")
        subprocess.run(["sha256sum", "-c", "--quiet", "../SHA256SUMS"], cwd=f"{store}/files", check=True)
        self.run_in("release", "verify", "hello", "1.0.0")
        path = f"{store}/files/bin/hello"
        os.chmod(path, 0o755)
        with open(path, "a") as file:
            file.write("# an intruder\n")
        self.run_in("release", "verify", "hello", "1.0.0", check=77)
        self.assertIn("not what was added", self.run_in("deploy", "hello", "1.0.0", check=77).stderr)

    def test_render_sample_contacts_nothing(self):
        self.run_in("init")
        self.assertIn("hello", self.run_in("render", "hello", "--sample").stdout)


if __name__ == "__main__":
    unittest.main()
