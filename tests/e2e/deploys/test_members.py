"""What a clustered system needs: lists of members, hand-overs, files that it cannot reload, and keys for each host."""

import json
import re
import subprocess
import unittest
from pathlib import Path

from harness import SharedCluster
from serve_harness import Master
from simulated import Scenarios

LIST = "{{#%s}}{{#first}}[{{/first}}{{host}}:{{port.main}}{{#self}}*{{/self}}{{^last}},{{/last}}{{/%s}}]"


class Lists(Scenarios):
    HOSTS = 4

    def service(self, name, template, port, **keys):
        self.c.template(f"{name}.mustache", template)
        self.c.manifest(name, json.dumps({
            "service": name, "place": {"group": "all", "count": 3}, "run": ["bin/server", "{{conf_dir}}/app.conf"],
            "ports": {"main": port}, "config": [{"template": f"{name}.mustache", "path": "app.conf"}],
            "health": {"ready": {"http": "main:/healthz"}}, "upgrade": {"observe": "0s", "drain": "1s"}, **keys}))

    def deploy(self, name, version="1", check=0, **behavior):
        self.c.release(name, version, **behavior)
        return self.c.run("deploy", name, version, check=check)

    def configs(self, name):
        return [self.c.get(one)[1]["conf"] for one in self.c.endpoints(name)]

    def hosts(self, name):
        return [one["host"] for one in self.c.endpoints(name)]

    def spare_host(self, name):
        return min({f"host{number}" for number in range(1, 5)} - set(self.hosts(name)))

    def listed(self, hosts, port, own=None):
        return "[" + ",".join(f"{host}:{port}{'*' * (host == own)}" for host in hosts) + "]"

    def check_peers(self, name, port):
        hosts = self.hosts(name)
        self.assertEqual(self.configs(name), [self.listed(hosts, port, own) for own in hosts])

    def test_members_change_only_with_the_placement(self):
        self.service("raft", "", 7100, stateful=True)
        self.service("node", LIST % ("members.raft", "members.raft"), "auto", place={"hosts": ["host1"]},
                     depends_on=["raft"])
        self.deploy("raft")
        self.deploy("node")
        self.assertEqual(self.configs("node"), [self.listed(self.hosts("raft"), 7100)])
        before = self.pids("node"), self.configs("node")
        self.deploy("raft", "2")
        for command in ("restart", "raft"), ("stop", "raft/1"), ("stop", "raft"), ("sync",), ("start", "raft"):
            self.c.run(*command, *["--yes"] * (command[0] == "stop"))
            self.assertEqual((self.pids("node"), self.configs("node")), before, command)

        self.c.run("migrate", "raft/1", "--to", self.spare_host("raft"))
        self.assertEqual(self.configs("node"), [self.listed(self.hosts("raft"), 7100)])
        self.assertNotEqual(self.pids("node"), before[0])

    def test_a_client_restarts_for_a_member_that_has_moved_while_it_was_stopped(self):
        self.service("idle", "", 7106, stateful=True, place={"hosts": ["host1", "host2"]})
        self.service("user", LIST % ("members.idle", "members.idle"), "auto", place={"hosts": ["host1"]},
                     depends_on=["idle"])
        self.deploy("idle")
        self.deploy("user")
        self.c.run("stop", "idle/1", "--yes")
        before = self.pids("user")
        self.c.edit("idle", "host2", "host3")
        self.c.run("apply", "idle", "--yes")
        self.assertEqual(self.configs("user"), [self.listed(["host1", "host3"], 7106)])
        self.assertNotEqual(self.pids("user"), before)

    def test_a_stateful_client_restarts_for_a_file_with_reload_false(self):
        self.service("store", "", 7107, place={"hosts": ["host1"]})
        self.service("keeper", LIST % ("members.store", "members.store"), "auto", place={"hosts": ["host1"]},
                     depends_on=["store"], stateful=True, reload={"signal": "HUP"},
                     config=[{"template": "keeper.mustache", "path": "app.conf", "reload": False}])
        self.deploy("store")
        self.deploy("keeper")
        self.c.edit("store", "host1", "host2")
        self.c.run("apply", "store", "--yes")
        self.assertEqual(self.configs("keeper"), [self.listed(["host2"], 7107)])

    def test_members_of_another_service_are_an_error(self):
        self.service("lone", LIST % ("members.raft", "members.raft"), "auto")
        done = self.c.run("validate", check=65)
        Path(self.c.inventory, "services/lone.yaml").unlink()
        self.assertIn("name that service in depends_on", done.stdout + done.stderr)

    def test_peers_reload_before_a_moved_member_starts(self):
        self.service("mesh", LIST % ("peers", "peers"), 7101, stateful=True, reload={"signal": "HUP"})
        self.deploy("mesh")
        before = self.pids("mesh")
        steps, done = self.c.run_faulty(0, "kill", "migrate", "mesh/2", "--to", self.spare_host("mesh"))
        self.assertEqual((done.returncode, "`peers`" in done.stderr), (0, False), done.stderr)
        self.assertEqual([one for one in steps if one in ("stop", "reload", "start")],
                         ["stop", "reload", "reload", "start"])
        self.check_peers("mesh", 7101)
        self.assertEqual({**self.pids("mesh"), "mesh/2": 0}, {**before, "mesh/2": 0})

    def test_peers_reload_before_an_added_member_starts(self):
        self.service("grown", LIST % ("peers", "peers"), 7102, reload={"signal": "HUP"})
        self.deploy("grown")
        self.c.edit("grown", '"count": 3', '"count": 4')
        steps, done = self.c.run_faulty(0, "kill", "apply", "grown", "--yes")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual([one for one in steps if one in ("reload", "start")], ["reload"] * 3 + ["start"])
        self.check_peers("grown", 7102)

    def test_peers_get_the_old_list_back_if_the_move_fails(self):
        self.service("stuck", LIST % ("peers", "peers"), 7103, stateful=True, reload={"signal": "HUP"})
        self.deploy("stuck", crashes_if="exists('/opt/no-stuck')")
        hosts, spare = self.hosts("stuck"), self.spare_host("stuck")
        self.c.bed.exec(int(spare[-1]), "touch", "/opt/no-stuck")
        self.c.run("migrate", "stuck/2", "--to", spare, check=3)
        self.assertEqual(self.hosts("stuck"), hosts)
        self.check_peers("stuck", 7103)

    def test_the_plan_says_that_peers_cannot_reload(self):
        self.service("rigid", LIST % ("peers", "peers"), 7104, stateful=True)
        self.deploy("rigid")
        done = self.c.run("migrate", "rigid/2", "--to", self.spare_host("rigid"), "--dry-run")
        self.assertIn("rigid/[0-1] cannot reload the new `peers`", done.stderr)

    def test_a_file_with_reload_false_replaces_the_process(self):
        self.c.template("start.mustache", "size = 1")
        self.service("broker", "level = 1", 7105, reload={"signal": "HUP"}, config=[
            {"template": "broker.mustache", "path": "app.conf"},
            {"template": "start.mustache", "path": "start.conf", "reload": False}])
        self.deploy("broker")
        before = self.pids("broker")
        self.c.template("broker.mustache", "level = 2")
        self.c.run("apply", "broker", "--yes")
        self.assertEqual((self.pids("broker"), self.configs("broker")), (before, ["level = 2"] * 3))
        self.c.template("start.mustache", "size = 2")
        self.c.run("apply", "broker", "--yes")
        self.assertEqual([name for name, pid in self.pids("broker").items() if pid == before[name]], [])


class PreStop(SharedCluster):
    """The hook notes its instance, its process, and whether its host still lists that process."""

    HOOK = ('grep -c "\\"main\\": *$PORT" /opt/clusterctl/registry/services/{{service}}.json | '
            'sed "s|^|{{instance.name}} $CLUSTERCTL_PID |" >>/var/flags/{{service}}; . /var/flags/{{service}}.sh')

    def deploy(self, name, **keys):
        self.name = name
        self.sabotage("")
        self.c.web(name, **keys, more="hooks: " + json.dumps(
            {"pre_stop": {"run": ["sh", "-c", self.HOOK], "timeout": "20s"}}))
        for version in "1", "2":
            self.c.release(name, version)
        self.c.run("deploy", name, "1")

    def sabotage(self, script):
        for host in 1, 2, 3:
            Path(self.c.bed.live_root(host), f"var/flags/{self.name}.sh").write_text(script)

    def hooks_of(self, *command, check=0):
        """The instances whose hooks have run. Each must have had its old process and its endpoint."""
        before = self.pids(self.name)
        self.done = self.c.run(*command, check=check)
        ran = []
        for log in (Path(self.c.bed.live_root(host), "var/flags", self.name) for host in (1, 2, 3)):
            ran += [line.split() for line in log.read_text().splitlines()] if log.exists() else []
            log.unlink(missing_ok=True)
        self.assertEqual(ran, [[name, str(before[name]), "1"] for name, *_ in ran])
        return sorted(int(name[-1]) for name, *_ in ran)

    def test_it_runs_before_each_kind_of_stop(self):
        self.deploy("web", place="{group: all, count: 2}")
        spare = min({"host1", "host2", "host3"} - {one["host"] for one in self.c.endpoints("web")})
        self.assertEqual(self.hooks_of("deploy", "web", "2"), [0, 1])
        self.assertEqual(self.hooks_of("restart", "web"), [0, 1])
        self.assertEqual(self.hooks_of("migrate", "web/1", "--to", spare), [1])
        self.assertEqual(self.hooks_of("stop", "web/0", "--yes"), [0])
        self.assertEqual(self.hooks_of("start", "web/0"), [])
        self.assertEqual(len(self.hooks_of("scale", "web", "1")), 1)

    def test_it_is_skipped_where_nobody_can_take_over_or_wait(self):
        self.deploy("quiet", order="stop-first")
        self.c.release("quiet", "3", crashes_if="index == 1")
        self.assertEqual(self.hooks_of("deploy", "quiet", "3", check=3), [0, 1], "not again in the undo")
        self.c.run("deploy", "quiet", "2")
        for host in 1, 2:
            Path(self.c.bed.live_root(host), "var/flags/quiet").unlink()
        self.assertEqual(self.hooks_of("rollback", "quiet"), [])
        self.c.run("drain", "quiet/0")
        self.assertEqual(self.hooks_of("restart", "quiet/0"), [])
        self.assertEqual(self.hooks_of("stop", "quiet", "--yes"), [])

    def test_a_failure_stops_nothing_and_exits_2(self):
        self.deploy("stubborn")
        self.sabotage("echo no successor; exit 1")
        self.assertEqual(self.hooks_of("deploy", "stubborn", "2", check=2), [0, 1])
        self.assertIn("no successor", self.done.stdout + self.done.stderr)
        self.assertEqual(self.c.versions("stubborn"), ["2", "2"])
        self.c.run("plan", "stubborn", "--check")

        before = self.pids("stubborn")
        self.c.edit("stubborn", '"20s"', '"200ms"')
        self.c.run("apply", "stubborn", "--yes")
        self.assertEqual(self.pids("stubborn"), before)
        self.sabotage("sleep 1000")
        stopped = self.c.json("stop", "stubborn/0", "--yes", check=2)
        self.assertEqual((stopped["exit"], stopped["failures"]), (2, []))
        self.assertIn("timed out after 200ms", stopped["unclean_stops"][0]["problem"])
        self.assertEqual(len(self.c.endpoints("stubborn")), 1)
        self.assertEqual(self.c.json("history", "stubborn")["entries"][-1]["outcome"], "partial")

    def test_a_failure_holds_up_no_other_service(self):
        self.deploy("base")
        self.deployed("top", more="depends_on: [base]\n")
        self.sabotage("exit 1")
        before = self.pids("top")
        self.c.run("restart", "base", "top", "--yes", check=2)
        self.assertEqual(set(self.pids("top").values()) & set(before.values()), set())
        export = subprocess.run(self.c.command("data", "export", "base/0", "--yes"), env=self.c.environment(),
                                capture_output=True, check=False)
        self.assertEqual(export.returncode, 2, export.stderr)

    def test_a_failure_hides_no_crash_of_the_successor(self):
        self.deploy("late", place="{hosts: [host1], per_host: 2}", order="stop-first")
        self.sabotage("""[ $CLUSTERCTL_INSTANCE = late/1 ] &&
            kill -9 $(grep -lsz '^CLUSTERCTL_INSTANCE=late/0$' /proc/[0-9]*/environ | cut -d/ -f3); exit 1""")
        self.c.run("deploy", "late", "2", check=3)
        self.assertEqual(self.c.versions("late"), ["1", "1"])


class History(SharedCluster):
    HOSTS = 1

    def test_it_names_the_ssh_login(self):
        self.deployed("web", place="{hosts: [host1]}")
        self.c.edit("../cluster", "user: deploy", "user: root")
        self.c.run("restart", "web", "--yes")
        self.assertEqual([one["ssh_login"] for one in self.c.json("history", "web")["entries"]], ["deploy", "root"])
        self.assertIn("via SSH as deploy", self.c.run("history", "web").stdout)


class SecretsOfHosts(SharedCluster):
    """Only host1 may run a master."""

    HOSTS = 4

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.c.append("cluster.yaml", "registry: {hosts: [host1]}\ngroups: {brokers: 'host[2-4]'}\n")
        cls.c.template("key.mustache", "{{secret.key}}")

    def key(self, host):
        return Path(self.c.directory, f"{self.name}-host{host}.key")

    def deploy(self, name, hosts, place, check=0, **keys):
        self.name = name
        for host in hosts:
            self.key(host).write_text(f"{name}-key-of-{host}\n")
        self.c.manifest(name, json.dumps({
            "service": name, "place": {"group": "brokers", **place}, "run": ["bin/server", "{{conf_dir}}/key"],
            "ports": {"main": "auto"}, "config": [{"template": "key.mustache", "path": "key"}],
            "secrets": {"key": {"file": f"../{name}-{{{{ host.name }}}}.key"}},
            "upgrade": {"observe": "0s", "drain": "1s"}, **keys}))
        self.c.release(name, "1")
        return self.c.run("deploy", name, "1", check=check)

    def served(self):
        return {one["host"]: self.c.get(one)[1]["conf"] for one in self.c.endpoints(self.name)}

    def stored_on(self, host):
        found = self.c.bed.exec(host, f"grep -rhao '{self.name}-key-of-[0-9]' /opt/clusterctl", check=False)
        return {int(one[-1]) for one in found.stdout.split()}

    def test_a_host_gets_only_its_own_value(self):
        self.deploy("tls", (2, 3, 4), {"count": 2}, failover=True)
        self.assertEqual(self.served(), {"host2": "tls-key-of-2", "host3": "tls-key-of-3"})
        before = self.pids("tls")
        self.c.run("plan", "tls", "--check")
        self.key(3).write_text("tls-key-of-3-rotated")
        self.c.run("apply", "tls", "--yes")
        self.assertEqual(self.pids("tls")["tls/0"], before["tls/0"])

        self.key(4).unlink()
        self.assertIn("host4 keeps its stored value", self.c.run("deploy", "tls", "1").stderr)
        for host in 2, 3:
            self.key(host).unlink()
        self.c.run("migrate", "tls/0", "--to", "host4")
        self.assertEqual(self.served(), {"host4": "tls-key-of-4", "host3": "tls-key-of-3-rotated"})
        self.assertEqual([self.stored_on(host) for host in (1, 2, 3, 4)], [{2, 3, 4}, {2}, {3}, {4}])

    def test_a_missing_value_bars_only_that_host(self):
        self.assertIn("host2 cannot take an instance", self.deploy("gap", (3, 4), {"count": 2}).stderr)
        self.assertEqual(self.served(), {"host3": "gap-key-of-3", "host4": "gap-key-of-4"})
        self.assertIn("has no value for that host", self.c.run("migrate", "gap/0", "--to", "host2", check=77).stderr)
        self.c.run("scale", "gap", "3")
        self.assertEqual(set(self.served()), {"host3", "host4"})

    def test_an_instance_that_lacks_its_value_is_refused_or_skipped(self):
        self.assertRegex(self.deploy("each", (2, 3), {"per_host": 1}, check=65).stderr,
                         "(?s)host4.*each-host4.key.*; or add --skip-unreachable")
        self.c.run("deploy", "each", "1", "--skip-unreachable", check=2)
        self.assertEqual(set(self.served()), {"host2", "host3"})

    def test_a_failover_avoids_a_host_without_a_value(self):
        self.deploy("spare", (2, 4), {"count": 1}, failover={"after": "0s"})
        with Master(self.c) as master:
            master.await_leader()
            self.c.bed.kill(2)
            self.addCleanup(self.c.await_host, 2)
            self.addCleanup(self.c.bed.boot, 2)
            self.c.wait_for(lambda: re.search(r"spare/0.*host4", self.c.run("resolve", "spare", check=None).stdout),
                            120)
            self.assertNotRegex(master.log(), "spare/0.*host3")
        self.assertEqual(self.served(), {"host4": "spare-key-of-4"})


if __name__ == "__main__":
    unittest.main()
