"""Observes the interface of a build: commands, options, manifest keys, JSON keys with their types, and exit codes.

record.py stores the observations of the released build, and the tests compare those of the current build with them.
"""

import json
import re
import signal
import socket
import subprocess
import tempfile

from compat_cluster import IDLE, RECORDED, SERVER, wait_for
from serve_harness import Master

# Completion offers only long options. With a missing inventory, these exit 65 unless an option is unknown (64).
SHORT_OPTIONS = ("-h", "-q -v -y -l host1 -o json status", "status -w -n 1", "top -n 1", "logs web -f -n 1",
                 "events -f", "history -n 1", "play missing.yaml -e a=b")

# Hosts omit these keys when the value is zero, which depends on timing.
SOMETIMES_OMITTED = {"cpu", "cpu_user", "cpu_system", "io_read", "io_written", "load1", "uptime", "max_rss"}

ROUTES = ("/healthz", *(f"/api/v1/{path}" for path in (
    "session", "overview", "problems", "instances", "services", "services/web", "hosts", "hosts/host1", "endpoints",
    "dependencies", "status", "history", "events", "timeline", "usage", "services/web/releases", "operations")),
    *(f"/v1/{path}" for path in (
        "agent/self", "status/leader", "catalog/datacenters", "catalog/nodes", "catalog/services",
        "catalog/service/web", "health/service/web", "health/state/any")))

ASK_NAMING_SOCKET = """
import socket
client = socket.socket(socket.AF_UNIX)
client.connect("/opt/clusterctl/run/naming.sock")
client.sendall(b'{"resolve":"web"}\\n{"watch":"unknown"}\\n')
answers = client.makefile()
print(answers.readline() + answers.readline(), end="")
"""


def run_offline(binary, *args):
    with tempfile.TemporaryDirectory() as home:
        return subprocess.run([binary, *map(str, args)], cwd=home, env={"HOME": home}, capture_output=True, text=True,
                              stdin=subprocess.DEVNULL, timeout=60)


def version_of(binary):
    return run_offline(binary, "version").stdout.split()[1]


def complete(binary, *words):
    """Returns {candidate: whether it has a description}. Commands and options have one."""
    lines = run_offline(binary, "completion", "words", "--", *words).stdout.splitlines()
    return {line.split("\t")[0]: "\t" in line for line in lines}


def command_line(binary):
    """Returns {command: {option: "flag" or "value"}}. Global options are listed under the command ""."""
    def options(words, skipped=()):
        return {option: "flag" if "--quiet" in complete(binary, *words, option, "--qui") else "value"
                for option in complete(binary, *words, "--") if option not in skipped}

    def walk(words):
        commands[" ".join(words)] = options(words, commands[""])
        for name, is_command in complete(binary, *words, "").items():
            if is_command and len(words) < 3:
                walk([*words, name])

    commands = {"": options([])}
    for command in complete(binary, ""):
        walk([command])
    return commands


def short_options(binary):
    return {line: run_offline(binary, "-i", "missing", *line.split()).returncode for line in SHORT_OPTIONS}


def manifest_keys(binary):
    """Returns what the build makes of an inventory that uses every key and every template variable."""
    def output(line):
        return json.loads(run_offline(binary, "-i", RECORDED / "inventory", "-o", "json", *line.split()).stdout)

    services = sorted(path.stem for path in (RECORDED / "inventory/services").iterdir())
    found = {line: output(line) for line in (f"render {service} --sample --version 1" for service in services)}
    for rendering in found.values():  # the digest also covers the defaults, which a release may change
        rendering["generation"]["spec_digest"] = type_name(rendering["generation"]["spec_digest"])
    return {**found, "hosts": output("hosts"), "validate": {"valid": output("validate")["valid"]}}


def schema_keys(binary):
    """Returns the path of every key in the schemas of the inventory, the manifests and the playbooks."""
    def walk(schema, path):
        if isinstance(schema, list):
            return {key for one in schema for key in walk(one, path)}
        if not isinstance(schema, dict):
            return set()
        named = {f"{path}.{name}": one for name, one in schema.get("properties", {}).items()}
        others = [one for keyword, one in schema.items() if keyword != "properties"]
        return {*named, *walk(others, path), *(key for name, one in named.items() for key in walk(one, name))}

    return sorted(key for kind in complete(binary, "schema", "")
                  for key in walk(json.loads(run_offline(binary, "schema", kind).stdout), kind))


def json_values(text):
    """Yields each of the JSON values that follow one another in `text`."""
    while text := text.lstrip():
        value, end = json.JSONDecoder().raw_decode(text)
        yield value
        text = text[end:]


def type_name(value):
    names = {dict: "object", list: "array", str: "string", bool: "boolean", int: "number", float: "number"}
    return names.get(type(value), "null")


def key_types(values):
    """Returns {path: types} of JSON values, such as {".hosts[].port": "number", ".error": "null|string"}."""
    types = {}

    def walk(value, path):
        if path:
            types.setdefault(path, set()).add(type_name(value))
        if isinstance(value, dict):
            for key in value.keys() - SOMETIMES_OMITTED:
                walk(value[key], f"{path}.{key}")
        elif isinstance(value, list):
            for element in value:
                walk(element, f"{path}[]")

    for one in values:
        walk(one, "")
    return {path: "|".join(sorted(names)) for path, names in sorted(types.items())}


def broken_keys(recorded, current):
    """Lists the keys that disappeared or changed type. A key that was null may have any type."""
    problems = []
    for path, types in recorded.items():
        before = set(types.split("|")) - {"null"}
        if path not in current:
            problems.append(f"{path} is missing")
        elif before and before != set(current[path].split("|")) - {"null"}:
            problems.append(f"{path} was {types} and is {current[path]}")
    return problems


def changed_values(recorded, current, path=""):
    """Lists the differences between two JSON values. Objects may have gained keys."""
    if isinstance(recorded, dict) and isinstance(current, dict):
        return [problem for key, value in recorded.items() for problem in
                (changed_values(value, current[key], f"{path}.{key}") if key in current
                 else [f"{path}.{key} is missing"])]
    if isinstance(recorded, list) and isinstance(current, list) and len(recorded) == len(current):
        return [problem for i, value in enumerate(recorded)
                for problem in changed_values(value, current[i], f"{path}[{i}]")]
    same = type_name(recorded) == type_name(current) and recorded == current
    return [] if same else [f"{path} was {recorded!r} and is {current!r}"]


class Session:
    """Runs every command on a cluster. `steps` maps each step to its exit code and the types of its JSON keys."""

    def __init__(self, cluster):
        self.c = cluster
        self.steps = {}

    def run(self):
        self.prepare()
        self.deploy()
        self.inspect()
        self.change()
        self.serve()
        self.applications()
        self.on_call()
        self.contend()
        self.lose_hosts()
        self.remove()
        return self.steps

    def note(self, name, exit_code, output):
        assert name not in self.steps, name
        self.steps[name] = {"exit": exit_code, "keys": key_types(json_values(output))}

    def step(self, *lines, when=""):
        for line in lines:
            done = self.c.run("-o", "json", "--yes", *line.split(), check=None)
            self.note(f"{line} ({when})" if when else line, done.returncode, done.stdout)

    def prepare(self):
        c = self.c
        c.write_hosts(c.bed.addr, "sign_off: {required: false, allowed_signers: allowed_signers}\n")
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", c.path / "key"], check=True)
        c.write("allowed_signers", "qa@example.com " + (c.path / "key.pub").read_text())
        c.web(place="{group: all, count: 2}", start_timeout="60s")
        for version, mode in (("2", "good"), ("crash", "crash"), ("slow", "never-ready")):
            c.release("web", version, mode=mode)
        good = SERVER.format(version="half", mode="good")
        c.release("web", "half", {"bin/server": good.replace(
            "port = int", 'assert os.environ["CLUSTERCTL_INSTANCE"] == "web/0"\nport = int')})
        c.idle_service("client", "{hosts: [host1]}", "depends_on: [web]\non_change: {web: none}\n")
        (c.path / "source/bin").mkdir(parents=True)
        (c.path / "source/bin/server").write_text(SERVER.format(version="1", mode="good"))
        (c.path / "source/bin/server").chmod(0o755)
        self.step("version", "init example --host 192.0.2.1", "validate", "hosts", "deps", "deps web --reverse",
                  "release add web 1 source", "release sign web 1 --key key", "release list", "release show web 1",
                  "release verify web 1", "release show web missing", "status --no-such-option", "-i missing status")
        c.manifest("broken", "service: broken\nno_such_key: 1\n")
        self.step("validate", when="with a mistake")
        (c.path / "inventory/services/broken.yaml").unlink()

    def deploy(self):
        self.step("ping", "bootstrap --dry-run", "bootstrap", "deploy web 1", "deploy client 1",
                  "deploy web 2 --dry-run --diff", "deploy web 2", "deploy web crash", "rollback web")

    def inspect(self):
        c = self.c
        self.step("status", "top -n 1 --interval 100ms", "logs web", "events", "history", "resolve web", "verify",
                  "render web/0", "exec host1 -- false", "registry status", "registry show",
                  "registry show desired/web", "registry members")
        endpoint = c.endpoints("web")[0]
        with socket.create_connection((endpoint["address"], endpoint["ports"]["main"]), timeout=60):
            self.step("clients web --for 100ms")
        doctor = c.json("doctor", check=None)  # its findings depend on the machine
        self.note("doctor", 0, json.dumps({**doctor, "findings": []}))
        (c.bed.live_root(1) / "opt/clusterctl/services/client/instances/0/core/core.1.42.20260301T120000Z").touch()
        self.step("cores")
        watch = c.start("-o", "json", "watch", "web")
        first = watch.stdout.readline()
        watch.send_signal(signal.SIGINT)
        watch.communicate(timeout=60)
        self.note("watch web", watch.returncode, first)

        self.note("naming socket", 0, c.bed.exec(1, "/usr/bin/python3", "-c", ASK_NAMING_SOCKET).stdout)
        self.note("registry.json", 0, json.dumps(wait_for(
            lambda: "web" in c.registry_file(1)["services"] and c.registry_file(1))))
        self.note("services/web.json", 0, c.bed.exec(1, "cat", "/opt/clusterctl/registry/services/web.json").stdout)
        environment = c.get(endpoint)[1]["env"]
        self.note("environment of a service", 0, json.dumps(
            {name: value for name, value in environment.items() if not name.startswith(("LC_", "TZ"))}))

    def change(self):
        c = self.c
        self.step("plan --out stale.plan", "stop web/0", "start web/0", "restart client", "reload web",
                  "signal HUP web", "migrate web/1 --to host3", "drain host3", "undrain host3", "sync",
                  "apply --plan stale.plan")
        c.edit("client", "depends_on", "env: {ADDED: later}\ndepends_on")
        self.step("plan --diff", "render client --diff", "apply")
        (c.path / "steps.yaml").write_bytes((RECORDED / "playbook.yaml").read_bytes())
        self.step("play steps.yaml -e version=2", "release prune web --keep 1 --dry-run", "retire web")

    def serve(self):
        """The commands of masters, HTTP routes and metrics."""
        self.step("token add ci --role read", "token list", "token revoke ci", "failover pause", "failover resume",
                  "alerts silence 1h --host host3", "alerts unsilence --host host3", "run client -- /bin/true",
                  "release push web 2", "release rm web half --dry-run", "serve --install --dry-run")
        with Master(self.c) as master:
            master.await_leader()
            self.note("POST restart", 0, json.dumps(master.act("services/client/restart")))
            for route in ROUTES:
                reply = master.request("GET", route)
                self.note(f"GET {route}", reply.status, reply.body.decode())
            paths = master.get("openapi.json")["paths"]
            self.note("routes", 0, json.dumps({path: dict.fromkeys(methods, 0) for path, methods in paths.items()}))
            metrics = re.findall(r"^# TYPE (\S+) (\S+)", master.request("GET", "/metrics").body.decode(), re.M)
            self.note("metrics", 0, json.dumps({name: {kind: 0} for name, kind in metrics}))
            master.stop()

    def applications(self):
        """Applications, canaries, data and deploy tokens."""
        self.c.idle_service("shop", "{hosts: [host1]}", "processes: {site: {}, db: {stateful: true}}\n")
        self.c.release("shop", "2", {"bin/idle": IDLE})
        self.step("apply shop --set shop=1", "deploy shop 2 --canary-only", "status shop", "rollback shop",
                  "data list", "token add pipeline --role deploy --service shop --expires 1h",
                  "token revoke pipeline", "retire shop")
        (self.c.path / "inventory/services/shop.yaml").unlink()

    def on_call(self):
        """`scale`, the drain of an instance, and `min_serving`."""
        self.c.idle_service("pool", "{group: all, count: 2}", "upgrade: {min_serving: 1, observe: 0s, drain: 0s}\n")
        self.step("deploy pool 1", "scale pool 3", "scale pool 1", "scale pool --reset", "drain pool/0",
                  "drain pool/1", "undrain pool/0", "rollback pool --interrupt", "retire pool")
        (self.c.path / "inventory/services/pool.yaml").unlink()

    def contend(self):
        c = self.c
        deploy = c.start_slow_deploy("web", "slow")
        self.step("lock show", "restart web", "lock break web --dry-run", when="during a deploy")
        deploy.send_signal(signal.SIGINT)
        output = deploy.communicate(timeout=120)[0]
        self.note("deploy web slow (interrupted)", deploy.returncode, output)
        deploy = c.start_slow_deploy("web", "slow")
        deploy.kill()
        deploy.communicate()
        self.step("lock break web", "deploy web half --no-rollback")

    def lose_hosts(self):
        config = self.c.path / "ssh_config"
        reachable = config.read_text()
        config.write_text("Host host2 host3\n  Port 1\n" + reachable)  # nothing listens there
        self.step("ping", "restart client", when="two hosts unreachable")
        config.write_text(reachable)

    def remove(self):
        self.step("retire client", "registry members replace host3 --dry-run", "registry recover",
                  "unbootstrap host3 --dry-run", "unbootstrap all --purge")
