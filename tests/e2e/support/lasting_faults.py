"""Simulated days on which the faults stay, and an operator follows the printed advice.

A seed chooses a service, troubles that never end, a command, and whether a real master leads. The oracle reads only the
fake processes and the endpoints that a client's host has. Its rules:

    outage   A request of a command or of the leader leaves clients without any instance.
    worse    Something served before a command or the leader's turn, and nothing serves after it.
    fewer    A command fails, and has cost more than one instance. Or the leader's turn costs one.
    untrue   A command exits 0 without its result, or says that a version is back while nothing serves.
    partial  The service is down, and the first good command does not restore it on every good host.
    late     That command gives clients some of the instances seconds after the others.
    slow     A rollback waits as long as for a request that gets no answer, or it gives up on a lock.
    stale    Half of the instances serve a rollback's target, and after the leader's turn the bad version has clients.
    back     A colleague's rollback, or the leader, brings the bad version back.
    stuck    The advice does not lead to a good release.

Each rule demands its result first. Only if that is missing does it ask whether the result was possible: `Obstacles`
has those questions, and answers them from the story and from what the operator has typed.
"""

import dataclasses
import json
import random
import re
import shlex

from simulated import SimCluster, SimCommand

WORKERS = (2, 3, 4, 5)  # host1 has the registry and the clients
CHANGING = {"deploy", "rollback", "apply", "restart", "start", "stop", "migrate", "drain", "undrain", "scale", "sync"}
MOST_COMMANDS = 8
KINDS = {
    "plain": "",
    "checked": "check: [bin/server]",
    "hooked": "hooks: {pre_deploy: [bin/server], post_deploy: [bin/server]}",
    "application": "processes: {web: {}, worker: {place: {hosts: [host3]}}}",
    "dependency": "",
    "stateful": "stateful: true",
    "replica set": 'stateful: true\nprimary: {http: "main:/primary"}',
}
ACCIDENTS = ("lost SSH", "lost SSH to all", "hung shim")  # these begin during the first command
TROUBLES = ("broken host", "no new start", "no new start anywhere", "hanging start", "full disk", "dead host",
            "drained", "stopped", *ACCIDENTS)
REQUEST_DEADLINE_MS = 75_000
LEADERS_TURN_MS = 30_000
LATE = "3late"  # crashes four seconds after each start


@dataclasses.dataclass(frozen=True)
class Story:
    kind: str
    count: int
    upgrade: str
    trouble: str
    victim: int  # the index of the instance that the trouble strikes
    outage: str  # where the deployed version 2 crashes: "nowhere", "partly" or "everywhere"
    has_bad_target: bool  # version 1 crashes too, and 0 is the good one
    wish: str
    moment: int = 1  # the step of the first command at which an accident happens
    allows_degraded: bool = False  # the operator passes that option where a message names it
    has_colleague: bool = False  # who repeats a rollback that has succeeded
    has_leader: bool = False
    has_broken_manifest: bool = False  # after a merge conflict

    @classmethod
    def of(cls, seed):
        pick = random.Random(seed)
        kind = pick.choice(list(KINDS))
        is_stateless = "stateful" not in KINDS[kind]
        count = pick.choice([2, 3, 4]) if kind != "replica set" else 3
        upgrade = pick.choice(["order: start-first", "order: stop-first"]) if is_stateless else "batch: 1"
        upgrade += pick.choice(["", "", ", canary: 1", ", min_serving: 1" if kind != "application" else ""])
        trouble = pick.choice([one for one in TROUBLES if one != "drained" or kind != "replica set"])
        outage = pick.choice(["nowhere", "partly", "everywhere", "everywhere"])
        wishes = ["rollback", "hotfix", "bad hotfix"] + ["late hotfix"] * is_stateless
        if outage == "nowhere" and is_stateless:
            wishes += ["restart", "lower count"] if count > 2 else ["restart"]
        wish = pick.choice(wishes)
        has_bad_target = outage == "everywhere" and wish == "rollback" and pick.random() < 0.3
        return cls(kind, count, upgrade, trouble, pick.randrange(count), outage, has_bad_target, wish,
                   pick.randint(1, 24), pick.random() < 0.5, pick.random() < 0.5, pick.random() < 0.3,
                   wish == "rollback" and pick.random() < 0.2)

    @property
    def is_stateful(self):
        return "stateful" in KINDS[self.kind]

    @property
    def has_doomed_failover(self):
        """The leader moves the dead host's instance, and version 2 hangs there for the whole `start_timeout`."""
        return self.has_leader and self.trouble == "dead host" and self.outage == "everywhere"


class Obstacles:
    """Facts that put a result out of any command's reach."""

    def __init__(self, story, hosts, bad_hosts):
        self.story, self.hosts = story, hosts
        self.faulty = set() if story.trouble in ("drained", "stopped") else bad_hosts
        self.set_aside = bad_hosts - self.faulty  # the hosts of instances that the operator has chosen to do without

    def note(self, command):
        if command[0] == "stop":
            self.set_aside |= {host for index, host in self.hosts.items() if command[1].endswith(f"/{index}")}
        if "--skip-unreachable" in command and self.story.trouble == "dead host":
            self.set_aside |= self.faulty

    def stops_first(self):
        return self.story.is_stateful or "stop-first" in self.story.upgrade or self.story.wish == "restart"

    def no_host_is_good(self):
        return set(self.hosts.values()) <= self.faulty

    def only_instance_stops_first(self):
        """The operator has set all others aside, so replacing or restarting it needs a gap."""
        return self.stops_first() and len(set(self.hosts.values()) - self.set_aside) == 1

    def progress_needs_a_gap(self, serving):
        """The service cannot spare any instance that serves on a good host."""
        spare = len(set(serving) - self.faulty) - (2 if self.story.kind == "replica set" else 1)
        return self.stops_first() and bool(serving) and spare <= 0

    def worker_has_no_good_host(self, serving):
        """The application still serves, so a release that its worker cannot get must not go out."""
        return (self.story.kind, self.story.wish) == ("application", "hotfix") and 3 in self.faulty and bool(serving)

    def host_is_silent(self, command):
        """Only the operator can decide that a command begins without a host."""
        is_silent = self.story.trouble in ("dead host", *ACCIDENTS)
        return is_silent and "--skip-unreachable" not in command

    def target_is_bad(self, command):
        """Only the operator can decide to go back further. A plain rollback only ends a fix that was cut short."""
        is_cut_short = self.story.wish == "late hotfix" and self.story.trouble in ACCIDENTS
        return (self.story.has_bad_target or is_cut_short) and not {"0", "1"} & set(command)

    def only_good_instance_serves_between_crashes(self):
        """Replacing it needs a gap, which only the operator can accept."""
        good = set(self.hosts.values()) - self.faulty - self.set_aside
        return self.story.wish == "late hotfix" and self.stops_first() and len(good) == 1

    def instances_take_turns(self):
        """Those with data do, and those that serve between their crashes."""
        return self.story.is_stateful or self.story.wish == "late hotfix"

    def data_is_on_a_faulty_host(self):
        """Only the operator can decide that the other instances of a stateful service go on without it."""
        return self.story.is_stateful and bool(self.faulty)

    def hook_runs_on_a_faulty_host(self):
        return (self.story.kind, self.story.wish) == ("hooked", "hotfix") and self.hosts[0] in self.faulty


class Day:
    def __init__(self, cluster: SimCluster, story: Story):
        self.c, self.story = cluster, story
        self.service = "api-web" if story.kind == "application" else "api"
        self.crashing = {("3bad", f"host{host}") for host in WORKERS}  # pairs of a version and a host
        self.stalling = set()  # the same
        self.hanging = set()  # hosts
        self.log = [str(story)]
        self.broken = []  # rules
        self.changes = []  # of the instances that clients reach, during the last command
        cluster.bed.behavior = self.behavior

    def behavior(self, process, host):
        if (process["version"], host) in self.stalling:
            return {"never_ready": True}
        if (process["version"], host) in self.crashing:
            return {"crashes": True, "exit_status": 3}
        if process["version"] == LATE:
            return {"lifetime_ms": 4000, "exit_status": 9, "never_ready": host in self.hanging}
        return {"never_ready": host in self.hanging}

    def write_manifest(self, count):
        observe = "" if self.story.wish == "late hotfix" else ", observe: 1s"
        start_timeout = "5m" if self.story.has_doomed_failover else "4s"
        failover = "" if self.story.is_stateful else "failover: {after: 5s}"
        self.c.write("services/api.yaml", f"""
service: api
place: {{group: workers, count: {count}}}
run: [bin/server]
ports: {{main: auto}}
health: {{ready: {{tcp: main}}, start_timeout: {start_timeout}}}
{failover}
upgrade: {{{self.story.upgrade}{observe}, drain: 1s}}
{KINDS[self.story.kind]}
""")

    def set_up(self):
        self.c.append("cluster.yaml", 'registry: {hosts: [host1]}\ngroups: {workers: "host[2-5]"}\n')
        self.write_manifest(self.story.count)
        for version in ("0", "1", "2", "3", "3bad", LATE):
            self.c.release("api", version)
        for version in ("0", "1", "2")[not self.story.has_bad_target:]:
            self.c.run("deploy", "api", version)
        if self.story.kind == "dependency":
            self.c.web("client", "{hosts: [host1], per_host: 2}")
            self.c.append("services/client.yaml", "depends_on: [api]\non_change: {api: restart}\n"
                                                  'env: {API: "{{#services.api}}{{port.main}}{{/services.api}}"}\n')
            self.c.release("client", "1")
            self.c.run("deploy", "client", "1")
        self.hosts = {one["index"]: host for host in WORKERS for one in self.c.bed.processes(host)
                      if one["service"] == self.service}
        self.c.bed.ask("use-lanes")
        if self.story.has_leader:
            self.c.bed.ask("start-leader", inventory=self.c.inventory)
            self.c.bed.ask("sleep", ms=2000)

    def kill_processes(self, host):
        for process in self.c.bed.processes(host):
            self.c.bed.ask("kill-process", host=host, pid=process["pid"])

    def afflict(self, fault):
        for host in self.bad_hosts:
            self.c.bed.ask(fault, host=host)

    def strike(self):
        story, bed = self.story, self.c.bed
        host = self.hosts[story.victim]
        self.bad_hosts = set(WORKERS) if story.trouble in ("no new start anywhere", "lost SSH to all") else {host}
        if story.trouble in ("drained", "stopped"):
            verb = "drain" if story.trouble == "drained" else "stop"
            self.c.run(verb, f"{self.service}/{story.victim}", "--yes", "--allow-degraded")
        elif story.trouble == "hanging start":
            self.hanging.add(f"host{host}")
        elif story.trouble not in ACCIDENTS:
            self.afflict({"dead host": "power-off", "full disk": "fill-disk"}.get(story.trouble, "break-disk"))
        if story.trouble == "broken host":
            self.kill_processes(host)
        others = [one for one in self.hosts.values() if one != host]
        struck = {"nowhere": [], "partly": others[:1], "everywhere": WORKERS}[story.outage]
        versions = ["2", "1"] if story.has_bad_target else ["2"]
        self.crashing |= {(version, f"host{one}") for one in struck for version in versions}
        for one in struck:
            self.kill_processes(one)
        if story.has_doomed_failover:
            self.stalling = {("2", f"host{one}") for one in WORKERS if one not in self.hosts.values()}
        if story.has_broken_manifest:
            self.c.append("services/api.yaml", "<<<<<<< HEAD\n")
        bed.ask("sleep", ms=LEADERS_TURN_MS if story.has_leader else 6000)
        bed.ask("record-changes", service=self.service, host=1)
        self.obstacles = Obstacles(story, self.hosts, self.bad_hosts)

    def serving(self):
        """The version of each process that a client on host1 would reach, by host."""
        found = {}
        for endpoint in self.c.registry_file(1)["services"].get(self.service, {}).get("endpoints", []):
            host = int(endpoint["host"].removeprefix("host"))
            if endpoint["state"] == "ready":
                found |= {host: one["version"] for one in self.c.bed.processes(host)
                          if one["ready"] and one["service"] == self.service and one["ports"] == endpoint["ports"]}
        return found

    def execute(self, command, accident):
        """Returns the exit code and the output."""
        running = SimCommand(self.c.bed, self.c.command(*command, "--yes")[1:],
                             hold_at=self.story.moment if accident else 0)
        running.follow()
        if running.held:
            self.log.append(f"({accident} at the step {running.steps[-1]})")
            self.afflict("hang-shim" if accident == "hung shim" else "lose-ssh")
            self.c.bed.ask("release", job=running.job)
        output = "".join(reversed(running.communicate()))
        return running.returncode, output

    def check_harm(self, who, before, is_guarded=True):
        """The rules for commands and the leader alike. Returns what serves now."""
        now, self.changes = self.serving(), self.c.bed.ask("take-changes")
        leader = self.c.bed.ask("take-leader-log")
        self.log += leader["lines"] + [f"after {who}: {now}"]
        self.broken += leader["violations"]
        if before and is_guarded:
            harm = [f"outage: {who}, at {one['effect']}" for one in self.changes if not one["after"]]
            if not self.obstacles.only_instance_stops_first():
                self.broken += harm
            if not now and not (self.obstacles.only_instance_stops_first() and self.obstacles.no_host_is_good()):
                self.broken.append(f"worse: {who}")
        return now

    def lasting(self):
        return {host: version for host, version in self.serving().items() if version != LATE}

    def run(self, command, accident=None):
        """Checks the rules that hold for every command. Returns its exit code and its output."""
        bed, text, before = self.c.bed, shlex.join(command), self.lasting()
        began = bed.ask("now")
        code, output = self.execute(command, accident)
        took = bed.ask("now") - began
        bed.ask("sleep", ms=3000)
        self.log.append(f"$ clusterctl {text}\n{output}[exit {code} after {took} ms]")
        self.obstacles.note(command)
        is_guarded = "--allow-degraded" not in command
        now = self.check_harm(text, before, is_guarded)
        if is_guarded and code != 0 and len(before) - len(now) > 1:
            self.broken.append(f"fewer: {text}")
        if re.search(rf"version (?!{LATE})\S+ is back", output) and not now:
            self.broken.append(f"untrue: {text}")
        if command[0] == "rollback" and (took >= REQUEST_DEADLINE_MS or code == 6) and not self.story.is_stateful:
            self.broken.append(f"slow: {text}")
        return code, output

    def give_leader_a_turn(self, goal):
        before = self.lasting()
        self.c.bed.ask("sleep", ms=LEADERS_TURN_MS)
        now = self.check_harm("the leader's turn", before)
        good, outdated = (sum(one == version for one in now.values()) for version in (goal, "2"))
        if good < sum(one == goal for one in before.values()):
            self.broken.append("fewer: the leader's turn")
        if goal in before.values() and outdated > sum(one == "2" for one in before.values()):
            self.broken.append("back: the leader's turn")
        if self.story.wish == "rollback" and outdated and 2 * good >= self.story.count and not (
                self.obstacles.data_is_on_a_faulty_host() or self.obstacles.host_is_silent([])):
            self.broken.append("stale: the leader's turn")

    def check_restored(self, command, goal):
        """For a command in an outage. Returns whether it had to end that outage."""
        obstacles, text = self.obstacles, shlex.join(command)
        aside = {f"host{host}" for host in obstacles.set_aside}
        gains = [one["at"] for one in self.changes if set(one["after"]) - set(one["before"]) - aside]
        if not self.runs_on_good_hosts(goal):
            if ((obstacles.host_is_silent(command) and not gains) or obstacles.target_is_bad(command)
                    or obstacles.only_good_instance_serves_between_crashes()):
                return False
            if not (obstacles.data_is_on_a_faulty_host() or obstacles.hook_runs_on_a_faulty_host()):
                self.broken.append(f"partial: {text}")
        elif gains and gains[-1] - gains[0] > 1000 and not (
                obstacles.instances_take_turns() or obstacles.host_is_silent([])):
            self.broken.append(f"late: {text}")
        return True

    def next_command(self, wish, last, output, tried, allows_degraded):
        """An option that the last message names; else the wish, after a remedy; else the next remedy."""
        options = ["--skip-unreachable"] + ["--allow-degraded"] * allows_degraded
        choices = [[*last, option] for option in options if option in output and option not in last]
        if last[0] != wish[0]:
            return [*max((one for one in tried if one[0] == wish[0]), key=len)]
        advice = re.findall(r"(?<!then run )'clusterctl ([^']+)'", output)
        status = json.loads(self.c.run("-o", "json", "status", check=None).stdout or "{}")
        for problem in status.get("problems", []):
            advice += [step["command"].removeprefix("clusterctl ") for step in problem["next"]
                       if not step.get("do_first")]
        undoing = {"rollback", "deploy"} - {wish[0]}
        choices += [words for words in map(shlex.split, advice) if words[0] in CHANGING - undoing
                    and ("--allow-degraded" not in words or allows_degraded)]
        return next((one for one in choices if one not in tried), None)

    def first_command(self):
        """With the version that it should leave serving, if there is one."""
        if self.story.wish == "lower count":
            self.write_manifest(self.story.count - 1)
        return {"rollback": (["rollback", "api"], "0" if self.story.has_bad_target else "1"),
                "hotfix": (["deploy", "api", "3"], "3"), "bad hotfix": (["deploy", "api", "3bad"], None),
                "late hotfix": (["deploy", "api", LATE], None),
                "restart": (["restart", "api"], None), "lower count": (["apply"], None)}[self.story.wish]

    def runs_on_good_hosts(self, version):
        now = self.serving()
        return all(now.get(host) == version for host in set(self.hosts.values()) - self.bad_hosts)

    def is_met(self, goal):
        """A host that cannot be reached may keep its process, because no command can end that."""
        now = self.serving()
        if self.story.trouble in ACCIDENTS:
            now = {host: version for host, version in now.items() if host not in self.bad_hosts}
        return set(now.values()) == {goal}

    def pursue(self, wish, goal, accident=None, allows_degraded=False):
        """Runs the command, and then follows the advice until the version `goal` serves."""
        obstacles, tried, command = self.obstacles, [], wish
        is_outage = self.story.outage == "everywhere" and not self.lasting()
        while command and len(tried) < MOST_COMMANDS:
            code, output = self.run(command, None if tried else accident)
            if not goal:
                return code
            if code == 0 and command[0] == wish[0] and set(self.serving().values()) != {goal}:
                self.broken.append(f"untrue: {shlex.join(command)}")
            if is_outage and command[0] == wish[0]:
                is_outage = not self.check_restored(command, goal)
            if self.story.has_leader and not tried:
                self.give_leader_a_turn(goal)
            tried.append(command)
            if self.is_met(goal):
                return code
            command = self.next_command(wish, command, output, tried, allows_degraded)
        if obstacles.no_host_is_good() or obstacles.worker_has_no_good_host(self.serving()):
            return code
        if not allows_degraded and obstacles.progress_needs_a_gap(self.serving()):
            self.log.append("(the operator now accepts a gap)")
            return self.pursue(wish, goal, allows_degraded=True)
        self.broken.append(f"stuck after {len(tried)} commands")
        return code

    def live(self):
        """Returns the rules that were broken."""
        story = self.story
        self.set_up()
        self.strike()
        wish, goal = self.first_command()
        code = self.pursue(wish, goal, story.trouble if story.trouble in ACCIDENTS else None, story.allows_degraded)
        if story.wish == "late hotfix" and code == 0:
            self.broken.append(f"untrue: {shlex.join(wish)}")
        if story.wish == "late hotfix" and story.outage == "everywhere":
            self.pursue(["rollback", "api"], "1", allows_degraded=story.allows_degraded)
        if story.wish == "rollback" and story.has_colleague and self.is_met(goal):
            self.run(wish)
            if not self.is_met(goal):
                self.broken.append(f"back: {shlex.join(wish)}")
        return self.broken


def live_day(story, without_rule=None):
    """Returns the broken rules, and the day's commands with their output. `without_rule` makes a mutant."""
    with SimCluster(5) as cluster:
        if without_rule:
            cluster.bed.ask("drop-rule", rule=without_rule)
        day = Day(cluster, story)
        try:
            return day.live(), "\n".join(day.log)
        except AssertionError as error:
            return [str(error)], "\n".join(day.log)
