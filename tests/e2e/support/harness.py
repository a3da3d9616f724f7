"""A cluster of test hosts, an inventory in a temporary directory, and the real clusterctl on them.

BUILD_DIR names the build directory (default: build/release).
"""

import concurrent.futures
import contextlib
import dataclasses
import http.client
import json
import os
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import textwrap
import time
import unittest

import advice

HERE = os.path.dirname(os.path.abspath(__file__))
TOP = os.path.dirname(os.path.dirname(os.path.dirname(HERE)))
BUILD_DIR = os.path.abspath(os.environ.get("BUILD_DIR", os.path.join(TOP, "build", "release")))
CLUSTERCTL = os.path.join(BUILD_DIR, "clusterctl")
CRASH_SIGNALS = (signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV, signal.SIGTRAP)
FAULTS = os.path.join(BUILD_DIR, "tests", "drivers", "clusterctl_faults")
sys.path.insert(0, os.path.join(TOP, "tests", "testbed"))

from testbed import Testbed, TestbedError, namespaces_permitted  # noqa: E402

advice.check_all_of(CLUSTERCTL, FAULTS)

# A service in one script: answers with its version, its arguments and its config; ready at
# /healthz. MODE decides how it misbehaves. It does without http.server, whose import would
# more than double the cost of a start.
SERVER = """#!/usr/bin/python3
import json, os, select, signal, socket, socketserver, sys, threading, time
VERSION, MODE = "{version}", "{mode}"
port = int(os.environ["PORT_MAIN"])
conf_path = sys.argv[1] if len(sys.argv) > 1 else None
print("version", VERSION, "on port", port, flush=True)
print("a line on stderr", file=sys.stderr, flush=True)
if MODE == "crash":
    print("cannot open the puzzle database", file=sys.stderr, flush=True)
    sys.exit(3)

class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        while request := self.rfile.readline().decode().split():
            headers = b"".join(iter(lambda: self.rfile.readline().strip().lower(), b""))
            self.path = request[1]
            self.do_GET()
            if request[-1] != "HTTP/1.1" or b"connection: close" in headers: break
    def do_GET(self):
        code = 503 if MODE == "never-ready" and self.path == "/healthz" else 200
        conf = open(conf_path).read() if conf_path else ""
        body = json.dumps({{"version": VERSION, "pid": os.getpid(), "uid": os.getuid(), "conf": conf,
                           "cwd": os.getcwd(), "env": dict(os.environ)}}).encode()
        reason = b"OK" if code == 200 else b"Service Unavailable"
        self.wfile.write(b"HTTP/1.1 %d %s\\r\\nContent-Length: %d\\r\\n\\r\\n%s" % (code, reason, len(body), body))

class http_server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    def shutdown(self): os.write(self.stop[1], b".")
    def serve_forever(self):  # the inherited loop notices a shutdown only twice a second
        while self.stop[0] not in (ready := select.select([self.stop[0], self], [], [], 1)[0]):
            if ready: self._handle_request_noblock()

server = http_server(("0.0.0.0", port), Handler, "LISTEN_FDS" not in os.environ)
if "LISTEN_FDS" in os.environ: server.socket = socket.socket(fileno=3)
server.stop = os.pipe()
signal.signal(signal.SIGHUP, lambda *_: print("reloaded", flush=True))
signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=server.shutdown).start())
server.serve_forever()
print("bye", flush=True)
"""


@dataclasses.dataclass
class Program:
    """A SERVER whose behavior the simulator knows too. The conditions are Python expressions that each process evaluates
    at its start. They may use `host` (its name), `index`, `conf` (the text of its config) and `exists(path)`."""

    mode: str = "good"  # or "crash" or "never-ready"
    crashes_if: str = "False"
    dies_if: str = "False"  # exits `dies_after` seconds after its first health check
    dies_after: float = 0.3

    def script(self, version):
        facts = ('host, index = os.environ["CLUSTERCTL_HOST"], int(os.environ["CLUSTERCTL_INSTANCE"].split("/")[1])\n'
                 'conf, exists = open(conf_path).read(), os.path.exists\n')
        dies = f"threading.Timer({self.dies_after}, lambda: (print('out of puzzles', flush=True), os._exit(9))).start()"
        text = SERVER.format(version=version, mode=self.mode)
        if self == Program(self.mode):
            return text
        return (text.replace('if MODE == "crash":', f'{facts}if MODE == "crash" or ({self.crashes_if}):')
                    .replace("        code = 503", f"        if DIES and self.path == '/healthz': {dies}\n        code = 503")
                    .replace("class Handler", f"DIES = {self.dies_if}\nclass Handler"))


MANIFEST = """
service: {service}
place: {place}
run: [bin/server, "{{{{conf_dir}}}}/app.conf"]
ports: {{main: auto}}
config: [{{template: app.conf.mustache, path: app.conf, mode: "0640"}}]
health:
  ready: {{http: "main:/healthz"}}
  start_timeout: {start_timeout}
restart: {{policy: always, backoff: 100ms..2s, limit: "10 in 1m"}}
stop: {{signal: TERM, grace: 3s}}
upgrade: {{batch: {batch}, order: {order}, drain: 1s, observe: 0s}}
"""

TEMPLATE = """name = {{instance.name}}
host = {{host.name}}
port = {{port.main}}
version = {{version}}
"""


def wait_for(condition, seconds=60, what="the condition"):
    """The first true value of condition(); the suite's one way of waiting. It looks for half of the time at most: most
    looks are commands that connect to every host, which others need the processors for."""
    end = time.monotonic() + seconds
    while True:
        begun = time.monotonic()
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            raise AssertionError(f"{what}: not within {seconds} s")
        time.sleep(min(max(0.05, time.monotonic() - begun), 1))


IS_FULL = os.environ.get("TEST_VARIANTS") == "all"


def variants(*every, least=1):
    """What a test is repeated with: all of it in `./dev test --full`, else the first ones, as a run must stay short."""
    return every if IS_FULL else every[:least]


@contextlib.contextmanager
def shell_command_for(function):
    """Yields a shell command that calls the function in this process, and the descriptors that the command needs."""
    (called, calls), (returned, returns) = os.pipe(), os.pipe()

    def serve():
        with open(called) as signal_of_call, open(returns, "w"):
            if signal_of_call.readline():
                function()

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        result = pool.submit(serve)
        with open(calls, "w"), open(returned):
            yield f"echo >/dev/fd/{calls}; cat /dev/fd/{returned}", (calls, returned)
        result.result()


class Cluster:
    """Test hosts and an inventory of their own. Use as a context manager or call close()."""

    def __init__(self, hosts=3, user="deploy", cluster="demo", **bed):
        self.directory = tempfile.mkdtemp(prefix="clusterctl-e2e-")
        self.bed = self.make_bed(hosts, bed)
        self.inventory = os.path.join(self.directory, "inventory")
        os.makedirs(os.path.join(self.inventory, "services"))
        os.makedirs(os.path.join(self.inventory, "templates"))
        # Only this home's ssh_config: settings in the machine's own would cost every command two runs of `ssh -G`.
        ssh_config = os.path.join(self.directory, "only-home.ssh_config")
        with open(ssh_config, "w") as file:
            file.write(f"Include {self.directory}/.ssh/config\n")
        self.write("cluster.yaml", self.bed.inventory(user, cluster).replace(
            ", become: ", f", config_file: {json.dumps(ssh_config)}, become: ", 1))
        self.template("app.conf.mustache", TEMPLATE)

    def make_bed(self, hosts, options):
        return Testbed(hosts, **{"fast": True, **options}).up()

    wait_for = staticmethod(wait_for)
    variants = staticmethod(variants)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.bed.down()
        shutil.rmtree(self.directory, ignore_errors=True)

    # ---- files ----
    def write(self, path, text):
        with open(os.path.join(self.inventory, path), "w") as file:
            file.write(text)

    def append(self, path, text):
        with open(os.path.join(self.inventory, path), "a") as file:
            file.write(text)

    def template(self, name, text):
        self.write(f"templates/{name}", text)

    def manifest(self, service, text):
        self.write(f"services/{service}.yaml", textwrap.dedent(text))

    def web(self, service="web", place="{hosts: [host1, host2]}", batch=1, order="start-first", start_timeout="15s",
            more=""):
        self.manifest(service, MANIFEST.format(service=service, place=place, batch=batch, order=order,
                                               start_timeout=start_timeout) + more)

    def edit(self, service, old, new):
        """Changes a manifest; `old` must be in it."""
        path = f"{self.inventory}/services/{service}.yaml"
        with open(path) as file:
            text = file.read()
        if old not in text:
            raise AssertionError(f"{path}: no {old!r} in it")
        with open(path, "w") as file:
            file.write(text.replace(old, new))

    def release(self, service, version, files=None, mode="good", check=True, **behavior):
        """Adds a release of {path: content}; executable when the path begins with bin/. By default it is a Program."""
        files = files or {"bin/server": self.script(service, version, Program(mode, **behavior))}
        source = tempfile.mkdtemp(dir=self.directory)
        for path, content in files.items():
            full = os.path.join(source, path)
            os.makedirs(os.path.dirname(full), exist_ok=True)
            with open(full, "wb") as file:
                file.write(content if isinstance(content, bytes) else content.encode())
            os.chmod(full, 0o755 if path.startswith("bin/") else 0o644)
        return self.run("release", "add", service, version, source, check=0 if check else None)

    def script(self, _service, version, program):
        return program.script(version)

    # ---- clusterctl ----
    def command(self, *args, inventory=None):
        return [CLUSTERCTL, "-i", inventory or self.inventory, *map(str, args)]

    def environment(self):
        # A home of its own: no ssh_config, agent or known_hosts of whoever runs the tests.
        return {"PATH": os.environ["PATH"], "HOME": self.directory, "LC_ALL": "C.UTF-8", "USER": "tester"}

    def execute(self, command, timeout):
        return subprocess.run(command, env=self.environment(), capture_output=True, text=True, timeout=timeout,
                              stdin=subprocess.DEVNULL)

    def run(self, *args, check=0, timeout=180, inventory=None):
        """Exit status must be `check`, or one of a tuple. None accepts any, except that of a crash."""
        done = self.execute(self.command(*args, inventory=inventory), timeout)
        accepted = check if isinstance(check, tuple) else (check,)
        if -done.returncode in CRASH_SIGNALS or (check is not None and done.returncode not in accepted):
            raise AssertionError(f"clusterctl {' '.join(map(str, args))}: exit {done.returncode}, not {check}\n"
                                 f"--- stdout\n{done.stdout}\n--- stderr\n{done.stderr}")
        return done

    def start(self, *args, ci_job=""):
        environment = {**self.environment(), **({"CI_JOB_URL": ci_job} if ci_job else {})}
        return subprocess.Popen(self.command(*args), env=environment, stdout=subprocess.PIPE,
                                stderr=subprocess.PIPE, text=True, stdin=subprocess.DEVNULL)

    def run_faulty(self, step, action, *args, name="", command="", timeout=240):
        """Something happens just before the step with this number (0: none), of all or of those called `name`:
        "kill", "interrupt", or "exec" of `command`, a function or (not in the simulator) a shell command. Returns the
        names of the steps that were reached, and the process when it had ended."""
        shell = shell_command_for(command) if callable(command) else contextlib.nullcontext((command, ()))
        with tempfile.NamedTemporaryFile("r", dir=self.directory) as log, shell as (command, descriptors):
            faults = {"FAULT_STEP": str(step), "FAULT_ACTION": action, "FAULT_NAME": name, "FAULT_COMMAND": command,
                      "FAULT_LOG": log.name}
            done = subprocess.run([FAULTS, "-i", self.inventory, *args], capture_output=True, text=True, timeout=timeout,
                                  stdin=subprocess.DEVNULL, env={**self.environment(), **faults}, pass_fds=descriptors)
            if "FAULT_COMMAND failed" in done.stderr:
                raise AssertionError(f"{command}: {done.stderr}")
            return [line.split(" ", 1)[1].strip() for line in log], done

    def testbed_command(self, *words):
        """A shell command that does to the hosts what `testbed WORDS` does."""
        program = os.path.join(TOP, "tests", "testbed", "testbed")
        return shlex.join(["env", f"TESTBED_DIR={self.bed.state.dir}", program, *map(str, words)])

    def json(self, *args, check=0):
        return json.loads(self.run("-o", "json", *args, check=check).stdout)

    def instances(self, service=None, check=0):
        """instance → its status object, of generations that are shown."""
        found = self.json("status", *([service] if service else []), check=check)
        return {one["instance"]: one for one in found["instances"]}

    def endpoints(self, service):
        return self.json("resolve", service)["endpoints"]

    def events(self):
        """The journals of all hosts, oldest first."""
        return [json.loads(line) for line in self.run("-o", "jsonl", "events").stdout.splitlines()]

    # ---- hosts ----
    def set_memory(self, host, gibibytes):
        """Makes the host report this size, until its next boot."""
        self.bed.exec(host, "sh", "-ec", f"sed -E 's/^(MemTotal|MemFree|MemAvailable):.*/\\1: {gibibytes << 20} kB/' "
                      "/proc/meminfo >/etc/meminfo; mount --bind /etc/meminfo /proc/meminfo")

    def await_host(self, host):
        """Until it answers again, after a boot or a cut."""
        wait_for(lambda: self.run("ping", "-l", f"host{host}", check=None).returncode == 0, what=f"host{host}")

    def get(self, endpoint, path="/", **headers):
        """HTTP GET of a service, from host 1: (status, parsed body)."""
        address = (endpoint["address"], endpoint["ports"]["main"])
        with contextlib.closing(http.client.HTTPConnection(*address)) as connection:
            try:
                connection.sock = self.bed.tcp_socket(1)
                connection.sock.settimeout(30)
                connection.sock.connect(address)
                connection.request("GET", path, headers=headers)
                response = connection.getresponse()
                return response.status, json.loads(response.read())
            except (OSError, http.client.HTTPException) as error:
                raise TestbedError(f"GET {path} from {address}: {error!r}") from None

    def versions(self, service):
        """What each published endpoint answers with."""
        return sorted(self.get(endpoint)[1]["version"] for endpoint in self.endpoints(service))

    def root_path(self, host, *parts):
        """A path below the cluster's root on a host, seen from here; also while the host is off."""
        return os.path.join(self.bed.root(host), "opt/clusterctl", *parts)

    def live_path(self, host, *parts):
        return os.path.join(self.bed.live_root(host), "opt/clusterctl", *parts)

    def use_up_reserve(self, host):
        """For good, so that the shim has nothing to fall back on when its disk is full."""
        self.bed.exec(host, "cd /opt/clusterctl/shim && rm -rf reserve && touch reserve")

    def registry_file(self, host):
        with open(self.live_path(host, "registry/registry.json")) as file:
            return json.load(file)

    @staticmethod
    def listen(port):
        """A shell command for a host: something that is no service listens on this port from then on."""
        return (f"setsid /usr/bin/python3 -c \"import socket, time; s = socket.create_server(('0.0.0.0', {port})); "
                f"time.sleep(1000)\" </dev/null >/dev/null 2>&1 & until ss -Hltn | grep -q ':{port} '; do sleep 0.1; done")

    def processes(self, host, pattern):
        """pids on the host whose command line matches."""
        done = self.bed.exec(host, "pgrep", "-f", pattern, check=False)
        return [int(pid) for pid in done.stdout.split()]

    def shim_pids(self, host):
        """Of its anchor and its supervisor."""
        return self.processes(host, "^[^ ]*clusterctl-shim[^ ]* (run|anchor|supervise) ")

    def kill_shim(self, host):
        """Every process of it, at once. One that dies has no command line any more, but still its locks.

        The processes are stopped first, because each restarts the other. Cron, which starts the shim every
        minute, stays stopped until the next boot.
        """
        self.bed.exec(host, "pkill", "-STOP", "-f", "^(/usr/sbin/cron|[^ ]*clusterctl-shim)")
        pids = self.processes(host, "^[^ ]*clusterctl-shim")
        self.bed.exec(host, "kill", "-KILL", *map(str, pids))
        for pid in pids:
            wait_for(lambda: not (self.bed.live_root(host) / "proc" / str(pid)).exists(), what=f"the end of {pid}")


def remove_in_use(directory):
    """One in which a shim may write meanwhile."""
    wait_for(lambda: shutil.rmtree(directory, ignore_errors=True) or not os.path.exists(directory), what="its removal")


def interrupt(process):
    process.send_signal(signal.SIGINT)


class ClusterTest(unittest.TestCase):
    """Tests that have a cluster, `c`."""

    HOSTS = 3
    OPTIONS = {}  # of Cluster()

    def deployed(self, service, *versions, **manifest):
        """A service as Cluster.web() makes it, at each of these versions in turn (1.0.0)."""
        self.c.web(service, **manifest)
        for version in versions or ["1.0.0"]:
            self.c.release(service, version)
            done = self.c.run("deploy", service, version)
        return done

    def pids(self, service):
        return {i: s["pid"] for i, s in self.c.instances(service).items()}


@unittest.skipUnless(namespaces_permitted(), "test hosts with power loss need root and namespaces")
class SharedCluster(ClusterTest):
    """One cluster for all tests of a class; every test has services of its own."""

    @classmethod
    def setUpClass(cls):
        cls.c = Cluster(cls.HOSTS, **cls.OPTIONS)
        cls.addClassCleanup(cls.c.close)
