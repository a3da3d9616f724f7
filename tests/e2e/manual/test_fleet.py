"""Follows docs/fleet.md with a C++ server and a Java client, and runs its blocks as they are printed.

Only the hosts' addresses, the webhook and the prefix of clusterctl's libraries are replaced.
The operator, QA and each CI job have a home directory of their own.
With SCREENSHOTS=DIRECTORY, it saves the README's picture of the dashboard there.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import advice
from browser import run_script
from guide_case import WEBHOOK
from harness import CLUSTERCTL, TOP, SharedCluster, wait_for
from naming_install import install_libraries
from recipe_steps import sections_of

HERE = Path(__file__).resolve().parent
PAGE = Path(TOP, "docs/fleet.md").read_text()
OPERATIONS = re.findall(r"^\| [^|]+ \| `(.*?)`", sections_of(PAGE)["Everyday operations"], re.M)[1:]
CERTIFICATE = "openssl req"


def blocks_of(text):
    return re.findall(r"^```(\w+)\n(.*?)^```$", text, re.M | re.S)


def write_block(directory, block):
    verb, name = re.match(r"\S+ (Create|Add to) (\S+)", block).groups()
    path = directory / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text((path.read_text() if verb == "Add to" else "") + block)


def alerts_in(text):
    """The webhook writes its messages one after another."""
    while text := text.lstrip():
        message, end = json.JSONDecoder().raw_decode(text)
        yield from message["alerts"]
        text = text[end:]


class Machine:
    """A home directory, and a working directory in it."""

    def __init__(self, home, **variables):
        self.home, self.work = home, home / "work"
        for name in "work", "bin", ".ssh":
            (home / name).mkdir(parents=True)
        self.variables = {"HOME": str(home), "PATH": f"{home}/bin:/usr/bin:/bin", "USER": home.name, **variables}

    def with_clusterctl(self):
        (self.home / "bin/clusterctl").symlink_to(CLUSTERCTL)
        return self

    def shell(self, script, check=0):
        done = subprocess.run(["sh", "-ec", script], cwd=self.work, env=self.variables, text=True, timeout=900,
                              stdin=subprocess.DEVNULL, capture_output=True)
        assert done.returncode == check, f"{script}\nexit {done.returncode}\n{done.stdout}\n{done.stderr}"
        return done

    def give(self, other, *names):
        subprocess.run(["cp", "-r", *names, other.work], cwd=self.work, check=True)


class PageTest(unittest.TestCase):
    """Needs no hosts."""

    def test_it_is_no_longer_than_the_guide_for_one_host(self):
        other = Path(TOP, "docs/production.md").read_text()
        self.assertLessEqual(PAGE.count("\n"), other.count("\n"))
        self.assertLessEqual(len(PAGE.encode()), len(other.encode()))

    def test_its_inventory_is_valid(self):
        machine = Machine(Path(self.enterContext(tempfile.TemporaryDirectory()))).with_clusterctl()
        for language, block in blocks_of(PAGE):
            if language not in ("sh", "java"):
                write_block(machine.work, block)
            elif block.startswith(CERTIFICATE):
                machine.shell(block)
        machine.shell("ssh-keygen -q -t ed25519 -N '' -f key; echo alice $(cat key.pub) > inventory/allowed_signers")
        result = json.loads(machine.shell("clusterctl -o json validate").stdout)
        self.assertEqual((result["valid"], result["warnings"]), (True, []))

    def test_its_commands_parse(self):
        commands = re.findall(r"^ *clusterctl (.*)", "".join(block for _, block in blocks_of(PAGE)), re.M)
        self.assertIn("serve --install", commands)
        for command in commands + OPERATIONS:
            self.assertEqual(advice.parse_error(CLUSTERCTL, tuple(shlex.split(command, comments=True))), "", command)


class FleetTest(SharedCluster):
    HOSTS = 5

    def setUp(self):
        bed, top = self.c.bed, Path(self.c.directory)
        self.operator = Machine(top / "operator", EMAIL="operator@example.com", GIT_AUTHOR_NAME="Operator",
                                GIT_COMMITTER_NAME="Operator").with_clusterctl()
        self.qa = Machine(top / "qa", VERSION="1.1.0")
        self.builder = Machine(top / "builder", VERSION="1.1.0").with_clusterctl()
        self.deployer = Machine(top / "deployer", VERSION="1.1.0").with_clusterctl()
        self.qa.shell("ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519")
        (self.operator.home / ".ssh/config").write_text(
            f"IdentityFile {bed.key}\nUserKnownHostsFile {self.operator.home}/.ssh/known_hosts\n")
        for host in range(1, self.HOSTS + 1):
            # As docs/logs.md says for containers: root on a test host may lack CAP_SYS_RESOURCE.
            bed.exec(host, "echo 'Set disable_coredump false' >> /etc/sudo.conf; "
                           "echo 'Defaults rlimit_core=\"0,infinity\"' >> /etc/sudoers")
        (bed.live_root(1) / "opt/webhook.py").write_text(WEBHOOK)
        bed.exec(1, "touch /opt/alerts; setsid /usr/bin/python3 /opt/webhook.py </dev/null >/dev/null 2>&1 &")
        wait_for(lambda: ":9000" in bed.exec(1, "ss -ltn").stdout, what="the webhook")

        prefix = install_libraries(top)
        self.build_programs(f"{prefix}/share/java/clusterctl-naming.jar")
        page = (PAGE.replace("10.0.0.1", bed.addr(1)[:-1]).replace("/usr/share/java", f"{prefix}/share/java")
                .replace("https://chat.example.com", f"http://{bed.addr(1)}:9000"))
        self.steps = {int(title[0]): blocks_of(text) for title, text in sections_of(page).items() if title[0].isdigit()}

    def build_programs(self, jar):
        for folder in "cpp", "fleet":
            shutil.copytree(HERE / folder, self.operator.work / folder)
        self.operator.shell(f"""git init
            cmake -S fleet -B build -DCMAKE_BUILD_TYPE=Debug
            cmake --build build
            javac -cp {jar} -d target/classes fleet/Orders.java
            jar --create --file target/orders.jar -C target/classes .""")

    def follow(self, blocks):
        """On the operator's machine. Returns the output of the last block."""
        output = ""
        for language, block in blocks:
            if language == "sh":
                output = self.operator.shell(block).stdout
            elif language != "java":
                write_block(self.operator.work, block)
        return output

    def endpoints(self, service):
        found = json.loads(self.operator.shell(f"clusterctl -o json resolve {service}").stdout)["endpoints"]
        return [one for one in found if one["state"] == "ready"]

    def versions(self):
        return [one["version"] for one in self.endpoints("quotes")]

    def await_alert(self, event):
        def find():
            text = (self.c.bed.live_root(1) / "opt/alerts").read_text()
            return next((one for one in alerts_in(text) if one["event"] == event), None)

        return wait_for(find, seconds=120, what=f"the alert {event}")

    def await_clients(self):
        """Until each client reaches all three servers. Returns their hosts."""
        hosts = sorted(one["host"] for one in self.endpoints("quotes"))
        clients = self.endpoints("orders")
        self.assertEqual((len(hosts), len(clients)), (3, 2))
        for client in clients:
            wait_for(lambda: sorted(self.c.get(client)[1]["hosts"]) == hosts, what="the client's endpoints")
            self.assertEqual(self.c.get(client)[1]["key"], "<your API key>")
        return hosts

    def check_configs(self):
        for endpoint in self.endpoints("quotes"):
            size = 1024 if endpoint["host"] in ("host4", "host5") else 256
            self.assertIn(f"cache_mb = {size}", self.operator.shell(f"clusterctl logs {endpoint['instance']}").stdout)

    def lose_power(self):
        self.assertIn("host4", self.await_clients())
        self.c.bed.kill(4)
        self.assertEqual(self.await_alert("failover")["host"], "host4")
        self.assertNotIn("host4", self.await_clients())
        self.c.bed.boot(4)
        wait_for(lambda: "healthy" in self.operator.shell(
            "if clusterctl status --strict >&2; then echo healthy; fi").stdout, seconds=180, what="the return of host4")

    def crash(self):
        signal, fetch = self.steps[5]
        self.follow([signal])
        self.assertIn("cache_mb = ", "".join(self.await_alert("crash")["lines"]))
        [gdb] = re.findall(r"\bgdb .*", self.follow([fetch]))
        self.assertRegex(self.operator.shell(f"{gdb} -nx -batch -ex bt").stdout, r"Server::serveFor .*server.cc:\d+")

    def require_signatures(self):
        (_, sign), *rest = self.steps[6]
        self.operator.give(self.qa, "releases")
        self.qa.shell(sign)
        self.qa.give(self.operator, "quotes.sig", "orders.sig", "alice.pub")
        self.follow(rest)
        # Without that file, a revoked key would stay valid.
        self.operator.shell("mv inventory/master.key .")
        self.assertIn("master.key", self.operator.shell("clusterctl sync", check=2).stderr)
        self.operator.shell("mv master.key inventory/ && clusterctl sync")

    def run_pipeline(self):
        token, (_, build), (_, sign), (_, deploy) = self.steps[7]
        self.deployer.variables["CLUSTERCTL_TOKEN"] = self.follow([token]).strip()
        self.operator.give(self.deployer, "inventory/master.pem")
        self.builder.shell(f"git clone {self.operator.work} .")  # without the secrets and master.key
        self.operator.give(self.builder, "stage")
        self.builder.shell(build)
        self.builder.give(self.qa, "releases.tar")
        self.builder.give(self.deployer, "releases.tar")

        unsigned = re.sub(r"clusterctl release sign .*\n", "", deploy)
        self.assertIn("is not signed off", self.deployer.shell(unsigned, check=77).stderr)
        self.assertEqual(self.versions(), ["1.0.0"] * 3)

        self.qa.shell(sign)
        self.qa.give(self.deployer, "quotes.sig")
        self.deployer.shell(deploy)
        self.assertEqual(self.versions(), ["1.1.0"] * 3)
        self.assertIn("alice@qa.example.com", self.operator.shell("clusterctl -o json history quotes").stdout)

        # `orders` has a secret. Its CI job deploys in a checkout, as GitLab's would.
        build, sign, deploy = (block.replace("quotes", "orders") for block in (build, sign, deploy))
        self.builder.shell(build)
        self.builder.give(self.qa, "releases.tar")
        self.qa.shell(sign)
        self.qa.give(self.builder, "orders.sig")
        self.builder.variables["CLUSTERCTL_TOKEN"] = self.deployer.variables["CLUSTERCTL_TOKEN"]
        self.builder.shell(f"cp inventory/master.pem .\n{deploy}")
        self.assertEqual([one["version"] for one in self.endpoints("orders")], ["1.1.0"] * 2)

    def save_picture(self, path):
        token = self.operator.shell("clusterctl token add ops --role operate").stdout.strip()
        done = run_script("fleet_picture.js", {"url": f"https://{self.c.bed.addr(1)}:8470/", "token": token,
                                               "path": str(path)})
        self.assertEqual(done.returncode, 0, done.stdout)

    def test_from_the_build_directories_to_a_signed_deploy(self):
        self.follow(self.steps[1] + self.steps[2] + self.steps[3])
        self.check_configs()
        self.follow(self.steps[4])
        self.lose_power()
        self.crash()
        self.require_signatures()
        self.run_pipeline()
        if directory := os.environ.get("SCREENSHOTS"):
            self.save_picture(Path(directory, "fleet.png"))
        for words in OPERATIONS:
            # No rollout runs, so there is none to interrupt.
            self.operator.shell(f"clusterctl --yes {words}", check=77 if "--interrupt" in words else 0)
        self.operator.shell("clusterctl undrain quotes/1 && clusterctl scale quotes --reset")
        self.assertEqual(self.versions(), ["1.0.0"] * 3)
        self.await_clients()
        self.assertNotIn("master.key", self.operator.shell("git ls-files").stdout)


if __name__ == "__main__":
    unittest.main()
