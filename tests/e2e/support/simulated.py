"""Scenario tests: the real command line against simulated hosts, registers and time (tests/sim/cli).

A test of `Scenarios` gets a fresh SimCluster, which has the interface of harness.Cluster. Nothing happens between two
calls, so these tests are deterministic. With TEST_HOSTS=real, and in `./dev test --full`, the same tests run on test
hosts instead.
"""

import json
import os
import re
import shlex
import signal
import subprocess

import advice
from harness import BUILD_DIR, CLUSTERCTL, IS_FULL, Cluster, ClusterTest, TestbedError, namespaces_permitted

DRIVER = os.path.join(BUILD_DIR, "tests", "sim", "cli", "clusterctl_sim")
ALL_REAL = os.environ.get("TEST_HOSTS") == "real" or IS_FULL


class NeedsRealHosts(AssertionError):
    def __init__(self, what):
        super().__init__(f"the simulator has no {what}; mark the test with @real_hosts")


class SimBed:
    """The driver process, with those methods of Testbed that the simulator supports."""

    def __init__(self, hosts, environment):
        self.hosts = range(1, hosts + 1)
        self.programs = {}  # (service, version) -> harness.Program
        self.files = set()  # (host name, path)
        self.driver = subprocess.Popen([DRIVER, str(hosts)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                       env=environment)

    def down(self):
        self.driver.communicate()

    def ask(self, what, **fields):
        message = {"do": what, **fields}
        while True:
            print(json.dumps(message), file=self.driver.stdin, flush=True)
            line = self.driver.stdout.readline()
            if not line:
                raise AssertionError(f"clusterctl_sim ended with status {self.driver.wait()} during {what} {fields}")
            answer = json.loads(line)
            if not (isinstance(answer, dict) and "launch" in answer):
                return answer
            message = self.behavior(answer["launch"], answer["host"])

    def behavior(self, process, host):
        if process["argv"][0] == "/bin/false":
            return {"crashes": True, "exit_status": 1}
        program = self.programs.get((process["service"], process["version"]))
        if not program or process["argv"][0] != "bin/server":
            raise NeedsRealHosts(f"program {process['argv']} of {process['service']} {process['version']}")
        facts = {"host": host, "index": process["index"], "conf": process["config"].get("app.conf", ""),
                 "exists": lambda path: (host, path) in self.files}
        if program.mode == "crash" or eval(program.crashes_if, facts):
            return {"crashes": True, "exit_status": 3, "last_line": "cannot open the puzzle database"}
        if eval(program.dies_if, facts):
            return {"lifetime_ms": round(program.dies_after * 1000), "exit_status": 9, "last_line": "out of puzzles"}
        return {"never_ready": program.mode == "never-ready"}

    def inventory(self, _user, cluster):
        hosts = "".join(f"  host{host}: {{}}\n" for host in self.hosts)
        return f"cluster: {cluster}\nroot: /opt/clusterctl\nreleases: ../releases\nhosts:\n{hosts}"

    def cut(self, host, other=None):
        """Fake hosts do not talk to each other, so only the link to the operator matters."""
        if other:
            raise NeedsRealHosts("network between hosts")
        self.ask("cut", host=host)

    def heal(self, host, _other=None):
        self.ask("heal", host=host)

    def kill(self, host):
        self.ask("power-off", host=host)

    def boot(self, host):
        self.heal(host)
        self.ask("boot", host=host)

    def processes(self, host):
        return self.ask("inspect", host=host)["processes"]

    def pids(self, host, pattern):
        return [one["pid"] for one in self.processes(host)
                if re.search(pattern, f"/opt/clusterctl/services/{one['service']}/{one['version']}/{one['argv'][0]}")]

    def exec(self, host, *words):
        match shlex.split(words[0]) if len(words) == 1 else words:
            case ["touch", path]:
                self.files.add((f"host{host}", path))
            case ["rm", path]:
                self.files.remove((f"host{host}", path))
            case ["pkill", "-KILL", "sshd"]:  # until the next boot
                self.ask("end-sessions", host=host)
                self.cut(host)
            case ["pkill", "-9", "^sshd;", "/usr/sbin/sshd", *_]:
                self.ask("end-sessions", host=host)
            case ["pkill", "-KILL", "-f", pattern] if self.pids(host, pattern):
                for pid in self.pids(host, pattern):
                    self.ask("kill-process", host=host, pid=pid)
            case _:
                raise NeedsRealHosts(f"command {words}")


class SimStream:
    """Standard output or error of a SimCommand. Reading lets simulated time pass."""

    def __init__(self, command):
        self.command, self.text = command, ""

    def readline(self):
        while "\n" not in self.text and self.command.returncode is None:
            self.command.follow(until_output=True)
        line, newline, self.text = self.text.partition("\n")
        return line + newline

    def __iter__(self):
        return iter(self.readline, "")

    def close(self):
        self.text = ""


class SimCommand:
    """A running clusterctl, with the interface of subprocess.Popen."""

    def __init__(self, bed, arguments, ci_job="", hold_at=0, hold_name=""):
        self.bed, self.args = bed, arguments
        self.job = bed.ask("start", arguments=arguments, ci_job=ci_job, hold_at=hold_at, hold_name=hold_name)
        self.stdout, self.stderr = SimStream(self), SimStream(self)
        self.returncode, self.held, self.steps = None, False, []

    def follow(self, seconds=None, until_output=False):
        """Until the command ends or is held at its step. Fails the test if the command has broken an invariant."""
        seconds = 600 if seconds is None else seconds
        state = self.bed.ask("follow", job=self.job, ms=round(seconds * 1000), until_output=until_output)
        self.stdout.text += state["out"]
        self.stderr.text += state["err"]
        self.returncode, self.held, self.steps = state["exit"], state["held"], state["steps"]
        if state["violations"]:
            raise AssertionError(f"{shlex.join(self.args)}: {state['violations']}\n{self.stderr.text}")
        is_done = self.returncode is not None or self.held or (until_output and state["out"] + state["err"])
        if seconds and not is_done:
            raise subprocess.TimeoutExpired(self.args, seconds, self.stdout.text, self.stderr.text)

    def poll(self):
        self.follow(0)
        return self.returncode

    def wait(self, timeout=None):
        self.follow(timeout)
        return self.returncode

    def communicate(self, timeout=None):
        self.wait(timeout)
        return advice.checked(CLUSTERCTL, self.args, self.stdout.text, self.stderr.text)

    def send_signal(self, number):
        self.bed.ask("signal", job=self.job, signal=number)

    def kill(self):
        self.send_signal(signal.SIGKILL)

    def completed(self, timeout):
        out, err = self.communicate(timeout)
        return subprocess.CompletedProcess(self.args, self.returncode, out, err)


class SimCluster(Cluster):
    def make_bed(self, hosts, _options):
        return SimBed(hosts, self.environment())

    def script(self, service, version, program):
        self.bed.programs[service, version] = program
        return f"#!/bin/sh\n# {version} {program}\n"

    def execute(self, command, timeout):
        return SimCommand(self.bed, command[1:]).completed(timeout)

    def start(self, *args, ci_job=""):
        return SimCommand(self.bed, self.command(*args)[1:], ci_job)

    def run_faulty(self, step, action, *args, name="", command=None, timeout=240):
        running = SimCommand(self.bed, self.command(*args)[1:], hold_at=step, hold_name=name)
        running.follow(timeout)
        if running.held:
            if action == "exec":
                command()
            else:
                running.send_signal({"kill": signal.SIGKILL, "interrupt": signal.SIGINT}[action])
            self.bed.ask("release", job=running.job)
        done = running.completed(timeout)
        return running.steps, done

    def wait_for(self, condition, seconds=60, what="the condition"):
        """Checks often at first, because many states last only for a moment."""
        waited = 0
        while not (value := condition()):
            if waited > seconds * 1000:
                raise AssertionError(f"{what}: not within {seconds} simulated seconds")
            pause = max(10, waited // 4)
            self.bed.ask("sleep", ms=pause)
            waited += pause
        return value

    def await_host(self, _host):
        pass

    @staticmethod
    def variants(*every, least=1):
        return every

    def events(self):
        """Only the kinds start, ready and exit."""
        return sorted(self.bed.ask("events"), key=lambda event: event["at"])

    def get(self, endpoint, _path="/"):
        for process in self.bed.processes(int(endpoint["address"].rpartition(".")[2])):
            if process["ready"] and process["ports"].get("main") == endpoint["ports"]["main"]:
                return 200, {"version": process["version"], "pid": process["pid"], "env": process["env"],
                             "conf": process["config"].get("app.conf", "")}
        raise TestbedError(f"nothing listens at {endpoint}")

    def processes(self, host, pattern):
        return self.bed.pids(host, pattern)

    def registry_file(self, host):
        return {"services": self.bed.ask("inspect", host=host)["names"]}


def real_hosts(test):
    """Marks a test of Scenarios that always runs on test hosts."""
    test.needs_real_hosts = True
    return test


def simulated_hosts(test):
    """Marks a test or a class of Scenarios that never runs on test hosts, such as one that counts on their memory."""
    test.needs_real_hosts = False
    return test


class Scenarios(ClusterTest):
    """With SHARES_HOSTS, the tests that run on test hosts share one cluster, so every test has services of its own."""

    SHARES_HOSTS = True
    needs_real_hosts = ALL_REAL

    def furnish(self):
        """Called once for each new cluster, `self.c`."""

    def setUp(self):
        if not getattr(getattr(self, self._testMethodName), "needs_real_hosts", self.needs_real_hosts):
            self.c = self.enterContext(SimCluster(self.HOSTS))
            self.furnish()
        elif not namespaces_permitted():
            self.skipTest("test hosts with power loss need root and namespaces")
        elif not self.SHARES_HOSTS:
            self.c = self.enterContext(Cluster(self.HOSTS, **self.OPTIONS))
            self.furnish()
        elif "shared" in vars(type(self)):
            self.c = self.shared
        else:
            self.c = self.enterClassContext(Cluster(self.HOSTS, **self.OPTIONS))
            self.furnish()
            type(self).shared = self.c
