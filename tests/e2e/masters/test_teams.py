"""Teams deploy their own services through a real master, within their entry in cluster.yaml."""

import json
import os
import re
import shlex
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from ci_runner import Runner
from harness import SharedCluster, wait_for
from manual_sections import read_sections
from repositories import Repository
from serve_harness import Master

PAGE = read_sections("docs/teams.md")
PLATFORM = (PAGE["Add a team"][0][1].replace("[host4, host5]", "[host2, host3]")
            .replace("vars: {region: north}", "vars: {region: north, admin: for-operators}"))
MORE = """  shop: {services: ["shop*"], hosts: app, memory: 1G, domains: [shop.example.com]}
secrets: {restic: {file: restic.key}}
backups: {repository: /srv/backups, env: {RESTIC_PASSWORD: "{{secret.restic}}"}}
"""
API = """#!/usr/bin/python3 -S
import os, signal, socket
listener = socket.create_server(("", int(os.environ["PORT"])))
signal.pause()
"""
QUICK = {"release": "none", "run": ["/bin/sleep", "9999"], "upgrade": {"observe": "0s", "drain": "0s"}}


class Team(Runner):
    """A team's repository, and its token."""

    def __init__(self, cluster, server, name, token):
        super().__init__(cluster.directory, server, token)
        self.write("inventory/cluster.yaml", f"cluster: demo\nteam: {name}\n")

    def write(self, path, text):
        (self.home / path).parent.mkdir(parents=True, exist_ok=True)
        (self.home / path).write_text(text)

    def describe(self, service, **keys):
        self.write(f"inventory/services/{service}.yaml",
                   json.dumps({"service": service, "limits": {"memory": "128M"}, **QUICK, **keys}))

    def refused(self, *words, because):
        done = self.run(*words, check=77)
        if because not in done.stderr:
            raise AssertionError(f"{words}: no {because!r} in {done.stderr}")


class TeamsCase(SharedCluster):
    HOSTS = 3
    SETTINGS = "registry: {hosts: [host1]}\n"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.c.write("restic.key", "the-backups-password")
        cls.c.append("cluster.yaml", PLATFORM + MORE + cls.SETTINGS)
        cls.describe("search-db", place={"hosts": ["host1"]}, ports={"main": {"socket": True}})
        cls.c.run("deploy", "search-db")
        cls.tokens = 0

    @classmethod
    def describe(cls, service, **keys):
        cls.c.manifest(service, json.dumps({"service": service, **QUICK, **keys}))

    def team(self, name="search", role="deploy"):
        type(self).tokens += 1
        token = self.c.run("token", "add", f"{name}-{self.tokens}", "--team", name, "--role", role).stdout.strip()
        return Team(self.c, self.url, name, token)

    def deploy(self, team, service, **keys):
        team.describe(service, **keys)
        done = team.run("deploy", service)
        self.addCleanup(self.c.run, "--lock-wait", "1m", "retire", service, "--yes", "--force")
        return done

    def environment_of(self, service):
        one = next(iter(self.c.instances(service).values()))
        return self.c.bed.exec(int(one["host"][4:]), "cat", f"/proc/{one['pid']}/environ").stdout.split("\0")

    def audit(self, action):
        return [one for one in self.c.json("history", "--cluster", "-n", "100")["entries"] if one["action"] == action]


class ForegroundCase(TeamsCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.master = cls.enterClassContext(Master(cls.c))
        cls.master.await_leader()
        cls.url = cls.master.url


class ManualTest(ForegroundCase):
    def test_the_manuals_team_deploys_rotates_scales_runs_and_retires(self):
        for line in PAGE["Add a team"][1][1].splitlines():
            token = self.c.run(*shlex.split(line)[2:]).stdout.strip()
        team = Team(self.c, self.url, "search", token)
        *files, (_, commands) = PAGE["Deploy as a team"]
        for _, text in files:
            team.write(re.match(r"# (\S+)", text)[1], text)
        team.write("build/bin/api", API)
        (team.home / "build/bin/api").chmod(0o755)
        team.variables["KEY"] = "the-first-key"
        for line in commands.splitlines():
            program, *words = shlex.split(line)[1:]
            if program == "export":
                team.variables.update([words[0].split("=")])
                continue
            done = team.run(*words)
            if words[0] in ("deploy", "apply"):
                self.assertIn(f"KEY={team.variables['KEY']}", self.environment_of("search-api"))
            if words[0] == "plan":
                self.assertIn("search-api", done.stdout)
                self.assertNotIn("search-db", done.stdout)
            if words[0] == "scale":
                instances = self.c.instances("search-api").values()
                self.assertEqual((len(instances), {one["host"] for one in instances}), (3, {"host2", "host3"}))
                self.assertRegex(team.run("run", "search-api", "--", "/usr/bin/id", "-un").stdout, "^cc-search-api-")
            if words[0] == "run":
                self.assertEqual(done.stdout, "north\n")
        self.assertEqual(self.c.instances("search-api"), {})
        for secret in "the-first-key", "a-rotated-key", "printenv":
            self.assertNotIn(secret, self.master.log())


class RefusalsTest(ForegroundCase):
    def test_the_output_of_a_run_is_only_text(self):
        team = self.team()
        self.deploy(team, "search-count")
        for output in "42", "[1, 2]", '{"error": "none"}':
            self.assertEqual(team.run("run", "search-count", "--", "/bin/echo", output).stdout, output + "\n")

    def test_a_team_builds_its_first_release_from_a_commit(self):
        team = self.team()
        repo = Repository(team.home / "app", {"PATH": os.environ["PATH"], **team.variables})
        manifest = {"service": "search-built", "limits": {"memory": "128M"}, "build": {},
                    "run": QUICK["run"], "upgrade": QUICK["upgrade"]}
        commit = repo.commit({"inventory/cluster.yaml": "cluster: demo\nteam: search\n", "page.txt": "hello",
                              "inventory/services/search-built.yaml": json.dumps(manifest)})
        self.assertIn("service", json.loads(repo.run("schema", "service").stdout)["properties"])
        repo.run("deploy", "search-built")
        self.addCleanup(self.c.run, "--lock-wait", "1m", "retire", "search-built", "--yes", "--force")
        self.assertIn(commit, self.c.instances("search-built")["search-built/0"]["version"])

    def test_a_team_hears_of_the_mistakes_in_its_manifests(self):
        team = self.team()
        team.run("history", check=77)
        team.describe("search-root", user="root", limits={})
        self.assertRegex(team.run("validate").stderr, "(?s)limits.memory is missing.*user: a master refuses")
        team.refused("deploy", "search-root", because="`user`")
        self.assertIn("deploy search-root", [one["command"] for one in self.audit("refusal")
                                             if one["login"] == f"token:search-{self.tokens}"][0])
        team.describe("search-typo", bogus=1)
        self.assertIn("bogus", team.run("deploy", "search-root", check=65).stderr)

    def test_a_team_reaches_nothing_of_other_owners(self):
        team, shop = self.team(), self.team("shop")
        self.deploy(shop, "shop")
        self.c.run("apply", "--yes")
        for because, keys in (("`user`", {"user": "root"}),
                              ("`tags`", {"processes": {"a": {}, "b": {"tags": ["public"]}}}),
                              ("secret.restic", {"env": {"A": "{{secret.restic}}"}}),
                              ("teams.search.uses", {"env": {"A": "{{#vars}}{{admin}}{{/vars}}"}}),
                              ("teams.search.hosts", {"place": {"hosts": ["host1"]}}),
                              ("teams.search.domains",
                               {"ports": {"http": "auto"}, "route": {"host": "shop.example.com"}})):
            team.describe("search-own", **keys)
            team.refused("deploy", "search-own", because=because)
        self.assertNotIn("search-own", self.c.run("history").stdout)

        self.deploy(team, "search-own")
        team.refused("run", "search-own", "--", "/bin/echo", "{{secret.restic}}", because="secret.restic")
        team.refused("run", "search-own", "--", "/bin/echo", "{{vars.admin}}", because="vars.admin")
        team.refused("run", "search-own", "--host", "host1", "--", "/bin/true", because="teams.search.hosts")
        for other in "search-db", "shop":
            for words in (["deploy", other], ["logs", other], ["retire", other, "--yes"], ["scale", other, "2"],
                          ["plan", other], ["run", other, "--", "/bin/true", "typed-1"]):
                team.refused(*words, because="has no access to")
        self.assertNotIn("typed-1", self.master.log())
        self.assertIn("the team search deploys it", self.c.run("deploy", "search-own", check=77).stderr)
        self.assertNotIn("has not deployed", self.c.run("render", "search-own", check=65).stderr)

        pager = self.team(role="oncall")
        pager.run("restart", "search-own")
        self.team(role="read").refused("restart", "search-own", because="needs the role oncall or operate")
        for words in (["deploy", "search-own"], ["stop", "search-own", "--yes"], ["logs", "shop"],
                      ["retire", "search-own", "--yes"], ["run", "search-own", "--", "/bin/true"]):
            pager.run(*words, check=77)

    def test_of_two_deploys_that_together_exceed_the_quota_one_is_refused(self):
        shop = self.team("shop")
        names = ["shop-a", "shop-b"]
        for name in names:
            shop.describe(name, limits={"memory": "600M"})
        with ThreadPoolExecutor() as pool:
            done = dict(zip(names, pool.map(lambda name: shop.run("deploy", name, check=None), names)))
        winner, loser = sorted(names, key=lambda name: done[name].returncode)
        self.assertEqual([done[winner].returncode, done[loser].returncode], [0, 77], done)
        self.assertIn("teams.shop.memory", done[loser].stderr)
        shop.refused("scale", winner, "2", because="teams.shop.memory")
        shop.run("retire", winner, "--yes")
        self.deploy(shop, loser, limits={"memory": "600M"})

    def test_an_unfinished_rollout_counts_with_its_old_and_new_instances(self):
        shop = self.team("shop")
        self.deploy(shop, "shop-mixed", place={"count": 2}, limits={"memory": "500M"})
        shop.describe("shop-mixed", place={"count": 1}, limits={"memory": "1000M"})
        shop.refused("deploy", "shop-mixed", because="old and new instances")

        shop.describe("shop-next", limits={"memory": "600M"})
        for memory in "200M", "128M":
            shop.describe("shop-mixed", place={"count": 2}, limits={"memory": memory})
            shop.run("deploy", "shop-mixed", "--canary-only")
            shop.refused("deploy", "shop-next", because="teams.shop.memory")
        shop.run("deploy", "shop-mixed")
        shop.run("--dry-run", "deploy", "shop-next")

    def test_a_team_is_told_that_its_route_needs_an_ingress(self):
        done = self.deploy(self.team("shop"), "shop-front", ports={"http": {"socket": True}},
                           route={"host": "shop.example.com"})
        self.assertIn("the cluster has no ingress", done.stderr)

    def test_a_team_has_only_its_share_of_the_routes(self):
        def keys(paths):
            return {"ports": {"http": {"socket": True}},
                    "route": [{"host": "shop.example.com", "path": f"/{path}"} for path in paths]}

        shop = self.team("shop")
        self.deploy(shop, "shop-many", **keys(range(25)))
        shop.describe("shop-many")  # Its deployed routes still count.
        shop.describe("shop-more", **keys(["more"]))
        shop.refused("deploy", "shop-more", because="26 routes")

    def test_revoking_a_token_ends_its_run(self):
        team = self.team()
        self.deploy(team, "search-busy")
        with team.start("run", "search-busy", "--", "/bin/sleep", "7777"):
            wait_for(lambda: self.c.processes(2, "sleep 7777") + self.c.processes(3, "sleep 7777"), what="the run")
            self.c.run("token", "revoke", f"search-{self.tokens}", "--cancel")
            wait_for(lambda: not self.c.processes(2, "sleep 7777") + self.c.processes(3, "sleep 7777"), what="its end")
        self.assertIn(f"token:search-{self.tokens}", [one["login"] for one in self.audit("run")])


class OwnViewTest(ForegroundCase):
    SETTINGS = TeamsCase.SETTINGS + "alerts: [{on: [problem], exec: [/bin/true]}]\n"

    def test_status_top_and_alerts_show_a_team_only_its_own(self):
        team, shop, pager = self.team(), self.team("shop"), self.team(role="oncall")
        self.assertIn("team search: 0", team.run("status", "--strict").stdout)
        self.deploy(team, "search-seen", place={"count": 2}, restart={"policy": "never"})
        self.deploy(shop, "shop-hidden", restart={"policy": "never"})
        for service in "search-seen", "shop-hidden":
            for one in self.c.instances(service).values():
                self.c.bed.exec(int(one["host"][4:]), "kill", "-9", str(one["pid"]))
        wait_for(lambda: {one["service"] for one in self.c.json("alerts")["alerts"]} >= {"search-seen", "shop-hidden"},
                 what="both alerts")
        for matcher in ["--service", "search-seen"], ["--service", "shop-hidden"], ["--reason", "search-db"]:
            self.c.run("alerts", "silence", "1h", *matcher)
        for words in ["-v", "status"], ["top", "-n", "1"], ["alerts"]:
            for output in "text", "json":
                shown = pager.run("-o", output, *words).stdout
                self.assertIn("search-seen", shown)
                self.assertNotRegex(shown, "shop|search-db")
        own = json.loads(shown)
        self.assertEqual((bool(own["alerts"]), len(own["silences"])), (True, 1))
        for one in self.c.json("alerts")["silences"]:
            done = pager.run("alerts", "unsilence", one["id"], check=None)
            self.assertEqual(done.returncode == 0, one["id"] == own["silences"][0]["id"], done.stderr)
            self.assertNotIn("shop", done.stderr)

        quota = {"memory_used": 256 << 20, "memory_quota": 4 << 30}
        self.assertEqual(json.loads(team.run("-o", "json", "status").stdout)["teams"], {"search": quota})
        self.assertEqual(self.c.json("status")["teams"],
                         {"search": quota, "shop": {"memory_used": 128 << 20, "memory_quota": 1 << 30}})
        wait_for(lambda: f'team_memory_used_bytes{{team="search"}} {256 << 20}\n'
                 in self.master.request("GET", "/metrics").body.decode(), what="the metric")
        self.assertEqual(self.master.get("overview")["teams"]["search"], quota)


class HandoverTest(ForegroundCase):
    def give(self, *names):
        """Makes these the further names of the team search, and waits until the master knows."""
        path = Path(self.c.inventory, "cluster.yaml")
        path.write_text(re.sub(r'"!search-db".*\]', json.dumps(["!search-db", *names])[1:], path.read_text()))
        probe = self.team(role="read")
        for name in "notes", "old":
            wait_for(lambda: (probe.run("history", name, check=None).returncode != 77) == (name in names),
                     what="the master's new inventory")

    def test_a_handover_and_its_reversal_restart_nothing(self):
        c = self.c
        c.write("notes.key", "the-notes-key")
        keys = {"place": {"group": "app"}, "limits": {"memory": "128M"}, "secrets": {"key": {"file": "notes.key"}},
                "env": {"KEY": "{{secret.key}}"}}
        for service in "old", "notes":
            self.describe(service, user="root", **keys)
            c.run("deploy", service)
        c.run("retire", "old", "--yes")
        for service in "old", "notes":
            Path(c.inventory, f"services/{service}.yaml").unlink()
        self.give("notes", "old")
        self.assertIn("`user`", c.run("apply", "--yes", check=77).stderr)
        team = self.team()
        team.describe("old")
        team.refused("deploy", "old", because="has not handed it over")
        team.refused("restart", "notes", because="has not handed it over")

        self.give()
        self.describe("notes", user="auto", **keys)
        c.run("apply", "--yes")
        before = self.pids("notes")
        Path(c.inventory, "services/notes.yaml").unlink()
        self.give("notes", "old")
        handover = c.run("apply", "--yes")
        self.assertRegex(handover.stderr, r"notes passes to the team search.*secret\.key")
        self.assertIn("apply: no instance was changed", handover.stdout)
        team.refused("run", "notes", "--", "/bin/true", because="another owner")
        team.refused("rollback", "notes", because="runs as root")
        team.run("deploy", "old")
        team.run("retire", "old", "--yes")

        self.describe("notes", user="auto", **keys)
        self.give()
        self.assertIn("notes returns from the team search", c.run("apply", "--yes").stderr)
        self.assertEqual(self.pids("notes"), before)
        self.assertEqual(len(self.audit("handover")), 3)


class SurvivalTest(TeamsCase):
    HOSTS = 5  # three members of the registry, which are not the team's two hosts
    SETTINGS = "registry: {hosts: [host1, host4, host5]}\n"

    def config_of(self, team, service):
        return team.run("run", service, "--", "/bin/cat", "{{conf_dir}}/app.conf").stdout

    def start_master(self):
        master = self.enterContext(Master(self.c))
        master.await_leader()
        self.url = master.url
        return master

    def test_a_teams_service_outlasts_the_platforms_commands_and_its_masters(self):
        c = self.c
        c.append("cluster.yaml", "serve: {hosts: [host4], down_after: 3s}\n")
        first = self.start_master()
        teams = {"search-web": self.team(), "shop": self.team("shop")}
        for service, team in teams.items():
            for edit in "12":
                team.write("inventory/templates/app.conf", f"{service} {edit}")
                team.describe(service, config=[{"template": "app.conf", "path": "app.conf"}],
                              ports={"main": {"socket": True}}, failover={"after": "1s"})
                team.run("deploy", service)
        before = [self.pids(service) for service in teams]
        for service, team in teams.items():
            self.assertEqual(self.config_of(team, service), f"{service} 2")
        first.stop()

        self.describe("front", place={"hosts": ["host1"]}, connect={"search": "search-web"})
        c.run("deploy", "front")
        for words in ["apply", "--yes"], ["sync"], ["serve", "--install"]:
            c.run("--lock-wait", "1m", *words, timeout=600)
        self.assertEqual([self.pids(service) for service in teams], before)
        lost = c.instances("search-web")["search-web/0"]["host"]

        # The only master is lost, and the quorum with it.
        for host in 4, 5:
            c.bed.kill(host)
        c.run("registry", "recover", "--yes")
        path = Path(c.inventory, "cluster.yaml")
        path.write_text(path.read_text().replace(self.SETTINGS, TeamsCase.SETTINGS))
        c.bed.boot(5)  # With three hosts down, the brake would hold the failover back.
        c.await_host(5)
        c.run("--lock-wait", "1m", "sync", check=4)

        # A master that has never seen the team's files
        self.start_master()
        team = teams["search-web"]
        team.variables["CLUSTERCTL_SERVER"] = self.url
        c.bed.kill(int(lost[4:]))
        wait_for(lambda: [one["host"] != lost for one in c.endpoints("search-web")] == [True], seconds=120,
                 what="the failover")
        team.run("--lock-wait", "1m", "rollback", "search-web", "--skip-unreachable")
        self.assertEqual(self.config_of(team, "search-web"), "search-web 1")


if __name__ == "__main__":
    unittest.main()
