"""Simulated days on which the faults stay, and an operator follows the printed advice.

A seed chooses a service, troubles that never end, and a command. The oracle reads only the fake processes and the
endpoints that a client's host has. Its rules:

    worse    Something served before or during a command, and nothing serves after it.
    untrue   A command exits 0 without its result, or says that a version is back while nothing serves.
    slow     A stateless service is down, and the first good command does not restore it on every good host.
    stuck    A good release and a good host exist, and the advice does not lead to them.
"""

import dataclasses
import random
import re
import shlex

from simulated import SimCluster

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
TROUBLES = ("broken host", "no new start", "hanging start", "full disk", "dead host", "drained", "stopped")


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
        wishes = ["rollback", "hotfix", "bad hotfix"]
        if outage == "nowhere" and is_stateless:
            wishes += ["restart", "lower count"] if count > 2 else ["restart"]
        wish = pick.choice(wishes)
        has_bad_target = outage == "everywhere" and wish == "rollback" and pick.random() < 0.3
        return cls(kind, count, upgrade, trouble, pick.randrange(count), outage, has_bad_target, wish)


class Day:
    def __init__(self, cluster: SimCluster, story: Story):
        self.c, self.story = cluster, story
        self.service = "api-web" if story.kind == "application" else "api"
        self.crashing = {("3bad", f"host{host}") for host in WORKERS}  # pairs of a version and a host
        self.hanging = set()  # hosts
        self.log = [str(story)]
        cluster.bed.behavior = self.behavior

    def behavior(self, process, host):
        if (process["version"], host) in self.crashing:
            return {"crashes": True, "exit_status": 3}
        return {"never_ready": host in self.hanging}

    def write_manifest(self, count):
        self.c.write("services/api.yaml", f"""
service: api
place: {{group: workers, count: {count}}}
run: [bin/server]
ports: {{main: auto}}
health: {{ready: {{tcp: main}}, start_timeout: 4s}}
upgrade: {{{self.story.upgrade}, observe: 1s, drain: 1s}}
{KINDS[self.story.kind]}
""")

    def set_up(self):
        self.c.append("cluster.yaml", 'registry: {hosts: [host1]}\ngroups: {workers: "host[2-5]"}\n')
        self.write_manifest(self.story.count)
        for version in ("0", "1", "2", "3", "3bad"):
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

    def kill_processes(self, host):
        for process in self.c.bed.processes(host):
            self.c.bed.ask("kill-process", host=host, pid=process["pid"])

    def strike(self):
        story, bed = self.story, self.c.bed
        host = self.hosts[story.victim]
        if story.trouble in ("drained", "stopped"):
            verb = "drain" if story.trouble == "drained" else "stop"
            self.c.run(verb, f"{self.service}/{story.victim}", "--yes", "--allow-degraded")
        elif story.trouble == "hanging start":
            self.hanging.add(f"host{host}")
        else:
            bed.ask({"dead host": "power-off", "full disk": "fill-disk"}.get(story.trouble, "break-disk"), host=host)
        if story.trouble == "broken host":
            self.kill_processes(host)
        others = [one for one in self.hosts.values() if one != host]
        struck = {"nowhere": [], "partly": others[:1], "everywhere": WORKERS}[story.outage]
        versions = ["2", "1"] if story.has_bad_target else ["2"]
        self.crashing |= {(version, f"host{one}") for one in struck for version in versions}
        for one in struck:
            self.kill_processes(one)
        bed.ask("sleep", ms=6000)

    def serving(self):
        """The version of each process that a client on host1 would reach, by host."""
        found = {}
        for endpoint in self.c.registry_file(1)["services"].get(self.service, {}).get("endpoints", []):
            host = int(endpoint["host"].removeprefix("host"))
            if endpoint["state"] == "ready":
                found |= {host: one["version"] for one in self.c.bed.processes(host)
                          if one["ready"] and one["service"] == self.service and one["ports"] == endpoint["ports"]}
        return found

    def run(self, command):
        """Returns the exit code, the output, and whether anything served before or meanwhile."""
        running, has_served = self.c.start(*command, "--yes"), bool(self.serving())
        while running.poll() is None:
            self.c.bed.ask("sleep", ms=500)
            has_served = has_served or bool(self.serving())
        output = "".join(reversed(running.communicate()))
        self.c.bed.ask("sleep", ms=3000)
        self.log.append(f"$ clusterctl {shlex.join(command)}\n{output}[exit {running.returncode}] {self.serving()}")
        return running.returncode, output, has_served

    def next_command(self, wish, last, output, tried):
        """An option that the last message names; else the wish, after a remedy; else the next remedy."""
        choices = [[*last, option] for option in ("--skip-unreachable", "--allow-degraded")
                   if option in output and option not in last]
        if last[0] != wish[0]:
            return [*max((one for one in tried if one[0] == wish[0]), key=len)]
        advice = re.findall(r"(?<!then run )'clusterctl ([^']+)'", output)
        for problem in self.c.json("status", check=None)["problems"]:
            advice += [step["command"].removeprefix("clusterctl ") for step in problem["next"]
                       if not step.get("do_first")]
        undoing = {"rollback", "deploy"} - {wish[0]}
        choices += [words for words in map(shlex.split, advice) if words[0] in CHANGING - undoing]
        return next((one for one in choices if one not in tried), None)

    def first_command(self):
        """With the version that it should leave serving, if there is one."""
        if self.story.wish == "lower count":
            self.write_manifest(self.story.count - 1)
        return {"rollback": (["rollback", "api"], "0" if self.story.has_bad_target else "1"),
                "hotfix": (["deploy", "api", "3"], "3"), "bad hotfix": (["deploy", "api", "3bad"], None),
                "restart": (["restart", "api"], None), "lower count": (["apply"], None)}[self.story.wish]

    def live(self):
        """Returns the rules that were broken."""
        story = self.story
        self.set_up()
        self.strike()
        wish, goal = self.first_command()
        # Only a recovery goes on past a process that cannot start, and none goes on without the release.
        blocks = story.trouble == "full disk" or (story.trouble == "no new start" and story.outage != "everywhere")
        if blocks and (story.kind, story.wish, self.hosts[story.victim]) == ("application", "hotfix", 3):
            goal = None  # the worker has no other host, so no good host can take a new release of it
        good_hosts = {host for index, host in self.hosts.items() if index != story.victim}
        must_be_quick = (goal and story.outage == "everywhere" and "stateful" not in KINDS[story.kind]
                         and story.trouble != "dead host" and not story.has_bad_target
                         and not (story.kind == "hooked" and story.wish == "hotfix"))  # its hook may meet the bad host
        broken, tried, command = [], [], wish
        while command and len(tried) < MOST_COMMANDS:
            code, output, has_served = self.run(command)
            now = self.serving()
            is_met = set(now.values()) == {goal}
            if has_served and not now and "--allow-degraded" not in command:
                broken.append(f"worse: {shlex.join(command)}")
            if (code == 0 and command[0] == wish[0] and goal and not is_met) or (" is back" in output and not now):
                broken.append(f"untrue: {shlex.join(command)}")
            if must_be_quick and not tried and not good_hosts <= {host for host in now if now[host] == goal}:
                broken.append(f"slow: {shlex.join(command)}")
            tried.append(command)
            if not goal or is_met:
                return broken
            command = self.next_command(wish, command, output, tried)
        return [*broken, f"stuck after {len(tried)} commands"]


def live_day(story):
    """Returns the broken rules, and the day's commands with their output."""
    with SimCluster(5) as cluster:
        day = Day(cluster, story)
        try:
            return day.live(), "\n".join(day.log)
        except AssertionError as error:
            return [str(error)], "\n".join(day.log)
