#!/usr/bin/env python3
"""The current build against the stored data and the interface of each release (see docs/compatibility.md)."""

import json
import os
import re
import subprocess
import sys
import tempfile
import unittest

from harness import BUILD_DIR, CLUSTERCTL, TOP, namespaces_permitted, wait_for
from images import needs_containers
from serve_harness import Master

sys.path.insert(0, os.path.join(TOP, "tests", "compat"))

import etcd_data  # noqa: E402
import stored_data  # noqa: E402
import surface  # noqa: E402
from compat_cluster import HERE, RECORDED, CompatCluster  # noqa: E402

SURFACE = json.loads((HERE / "surface.json").read_text())
READY_IN_0_11 = """worker/0 db/0 nightly/0 shop-site/0 shop-site/1 shop-mailer/0 clusterctl-ingress/0 box/0 ledger/0
    billing/0 tenants/0 pair/0 pair/1 wiki-web/0 wiki-reader/0 diary/0 gallery/0 thumbs/0 mail/0 quotes/0 quotes/1
    quotes/2 pricer/0 rates/0 rates/1 rates/2 rates/3 forum-site/0 forum-jobs/0 prices/0 prices/1""".split()
MASTERS = "clusterctl-master"
needs_hosts = unittest.skipUnless(namespaces_permitted(), "test hosts need root and namespaces")


class Interface(unittest.TestCase):
    maxDiff = None

    def test_commands_and_options_remain(self):
        commands = surface.command_line(CLUSTERCTL)
        available = {name: {**commands[""], **options} for name, options in commands.items()}
        short_options = surface.short_options(CLUSTERCTL)
        self.assertEqual(surface.changed_values(SURFACE["commands"], available), [])
        self.assertEqual(short_options, SURFACE["short_options"])

    def test_manifest_keys_keep_their_meaning(self):
        keys = surface.manifest_keys(CLUSTERCTL)
        self.assertEqual(surface.changed_values(SURFACE["manifest_keys"], keys), [])
        self.assertEqual(set(SURFACE["schema_keys"]) - set(surface.schema_keys(CLUSTERCTL)), set())

    def test_a_missing_key_and_a_changed_type_are_detected(self):
        recorded = surface.key_types([{"gone": 1, "list": [{"port": 1}], "error": None}])
        current = surface.key_types([{"added": 1, "list": [{"port": "1"}], "error": "text"}])
        self.assertEqual(surface.broken_keys(recorded, current),
                         [".gone is missing", ".list[].port was number and is string"])
        self.assertEqual(surface.changed_values({"gone": 1, "list": [True]}, {"added": 1, "list": [1]}),
                         [".gone is missing", ".list[0] was True and is 1"])


@needs_hosts
class JsonKeysAndExitCodes(unittest.TestCase):
    def test_every_command_keeps_them(self):
        with CompatCluster() as cluster:
            steps = surface.Session(cluster).run()
        for name, recorded in SURFACE["steps"].items():
            with self.subTest(name):
                self.assertEqual(steps[name]["exit"], recorded["exit"])
                self.assertEqual(surface.broken_keys(recorded["keys"], steps[name]["keys"]), [])


@needs_hosts
class StoredData(unittest.TestCase):
    maxDiff = None

    def test_all_of_0_1_0_opens(self):
        with CompatCluster() as self.c:
            self.open(stored_data.restore(self.c, HERE / "0.1.0/data.tar.gz"), "worker/0")
            self.check_host_files()
            self.check_client_library()
            self.check_changes()

    def test_all_of_0_2_0_opens(self):
        with CompatCluster() as self.c:
            self.open(stored_data.restore(self.c, HERE / "0.2.0/data.tar.gz"), "worker/0", "db/0", "nightly/0")
            self.check_changes()
            self.c.run("serve", "--uninstall")
            self.assertNotIn(f"desired/{MASTERS}", self.c.json("registry", "show")["keys"])
            self.check_host_files(("warning", "the data of db is not backed up"))
            self.check_data_and_secret_move()
            with Master(self.c) as master:
                master.request("GET", "/api/v1/overview", token=(self.c.path / "token").read_text().strip(), check=200)

    def test_all_of_0_3_0_opens_and_its_canary_is_finished(self):
        def answer(*url):
            done = self.c.bed.exec(1, "curl", "-sf", "--noproxy", "*", *url, check=False)
            return done.stdout and json.loads(done.stdout)

        with CompatCluster() as self.c:
            self.open(stored_data.restore(self.c, HERE / "0.3.0/data.tar.gz"), "worker/0", "db/0", "nightly/0",
                      "shop-site/0", "shop-site/1", "shop-mailer/0", "clusterctl-ingress/0")
            self.check_changes()
            self.c.run("serve", "--uninstall")
            problems = self.c.json("status", "shop")["problems"]
            self.assertEqual([one["kind"] for one in problems if one["service"]], ["canary"])
            [undo] = [one["next"][1]["command"].split()[1:] for one in problems if one["service"]]
            self.assertEqual(self.c.json("--dry-run", *undo)["version"], "1")
            self.c.run("deploy", "shop", "2")
            self.check_data_and_secret_move()
            mailer = answer(f"http://127.0.0.1:{self.c.endpoints('shop-mailer')[0]['ports']['main']}/")
            for url in ([f"http://127.0.0.1:{mailer['env']['SITE']}/"], ["-HHost:shop.example.com", "127.0.0.1"]):
                self.assertEqual(wait_for(lambda: answer(*url), what=url[-1])["env"]["CLUSTERCTL_VERSION"], "2")
            with Master(self.c) as master:
                token = (self.c.path / "deploy-token").read_text().strip()
                master.request("GET", "/api/v1/services/shop-site", token=token, check=200)
                master.request("GET", "/api/v1/services/web", token=token, check=403)

    @needs_containers
    def test_all_of_0_4_0_opens_and_its_container_has_its_volume_and_link(self):
        def in_box(script):
            return self.c.run("run", "box", "--", "sh", "-c", script).stdout

        with CompatCluster(containers=True) as self.c:
            self.open(stored_data.restore(self.c, HERE / "0.4.0/data.tar.gz"), "worker/0", "db/0", "nightly/0",
                      "shop-site/0", "shop-site/1", "shop-mailer/0", "clusterctl-ingress/0", "box/0")
            self.check_changes()
            self.c.run("serve", "--uninstall")
            self.check_defaults_arrive_in_place("box")
            self.c.run("verify", "box")
            self.assertEqual(in_box("cat /notes/seed /notes/starts"), "from the image\n" + 2 * in_box("id -u"))
            self.assertEqual(json.loads(in_box("curl -sf $SITE"))["env"]["CLUSTERCTL_SERVICE"], "shop-site")
            self.assertIn("set `network: nat`", self.c.run("deploy", "box", "1", "--force").stderr)
            for host in 1, 2, 3:
                self.assertNotIn("cctl", self.c.bed.exec(host, "nft list ruleset; ip link").stdout)

    @needs_containers
    def test_the_container_of_0_4_0_starts_without_nft(self):
        with CompatCluster(containers=True) as self.c:
            for host in 1, 2, 3:
                self.c.bed.exec(host, "mount --bind /dev/null /usr/sbin/nft")
            self.open(stored_data.restore(self.c, HERE / "0.4.0/data.tar.gz"), "worker/0", "db/0", "nightly/0",
                      "shop-site/0", "shop-site/1", "shop-mailer/0", "clusterctl-ingress/0", "box/0")
            self.c.run("restart", "box")
            self.assertIn("shop-site", self.c.run("run", "--inside", "box", "--", "sh", "-c", "curl -sf $SITE").stdout)
            for host in 1, 2, 3:
                self.c.bed.exec(host, "test ! -x /usr/sbin/nft")

    @needs_containers
    def test_all_of_0_5_0_opens_and_its_snapshot_is_restored(self):
        with CompatCluster(containers=True) as self.c:
            self.open(stored_data.restore(self.c, HERE / "0.5.0/data.tar.gz"), "worker/0", "db/0", "nightly/0",
                      "shop-site/0", "shop-site/1", "shop-mailer/0", "clusterctl-ingress/0", "box/0", "ledger/0",
                      "billing/0")
            self.assertEqual([host for host in (1, 2, 3) if self.c.bed.exec(
                host, "grep -rq key-of-billing /opt/clusterctl/services/billing", check=False).returncode == 0], [1])
            self.check_changes()
            self.c.run("serve", "--uninstall")
            for service in "box", "ledger", "billing":
                self.check_defaults_arrive_in_place(service)
            self.assertIn("cctl", self.c.bed.exec(1, "nft list ruleset").stdout)
            self.assertIn("shop-site", self.c.run("run", "--inside", "box", "--", "sh", "-c", "curl -sf $SITE").stdout)
            rows = self.c.bed.live_root(1) / "opt/clusterctl/services/ledger/instances/0/data/rows"
            rows.write_text("damaged\n")
            self.c.run("data", "restore", "ledger/0", "--yes")
            self.assertEqual(rows.read_text(), "first row\n")

    @needs_containers
    def test_all_of_0_6_0_opens_with_its_build_shared_images_wildcard_and_primary(self):
        with CompatCluster(containers=True) as self.c:
            self.open(stored_data.restore(self.c, HERE / "0.6.0/data.tar.gz"), "worker/0", "db/0", "nightly/0",
                      "shop-site/0", "shop-site/1", "shop-mailer/0", "clusterctl-ingress/0", "box/0", "ledger/0",
                      "billing/0", "tenants/0", "pair/0", "pair/1")
            self.check_changes()
            self.c.run("serve", "--uninstall")
            for service in "box", "tenants", "pair":
                self.check_defaults_arrive_in_place(service)
                self.c.run("verify", service)
            self.assertEqual([one["role"] for one in self.c.instances("pair").values()], ["standby", "primary"])
            visit = "curl -sfk --noproxy '*' --connect-to ::127.0.0.1: https://a.tenants.example.com"
            answer = wait_for(lambda: self.c.bed.exec(1, visit, check=False).stdout, what="the wildcard route")
            self.assertRegex(json.loads(answer)["env"]["CLUSTERCTL_VERSION"], "^g[0-9a-f]{12}")
            self.assertEqual(self.c.run("run", "--inside", "box", "--", "cat", "/added").stdout, "in version 2\n")
            self.c.run("rollback", "box")
            self.c.run("run", "--inside", "box", "--", "sh", "-c", "test -s /start && test ! -e /added")

    @needs_containers
    def test_all_of_0_7_0_opens_with_its_shared_image_databases_and_mounted_volume(self):
        def inside(service, *command):
            return self.c.run("run", "--inside", service, "--", *command).stdout

        with CompatCluster(containers=True) as self.c:
            self.open(stored_data.restore(self.c, HERE / "0.7.0/data.tar.gz"), "worker/0", "db/0", "nightly/0",
                      "shop-site/0", "shop-site/1", "shop-mailer/0", "clusterctl-ingress/0", "box/0", "ledger/0",
                      "billing/0", "tenants/0", "pair/0", "pair/1", "wiki-web/0", "wiki-reader/0", "diary/0")
            self.check_changes()
            self.c.run("serve", "--uninstall")
            for service in "wiki", "diary":
                self.check_defaults_arrive_in_place(service)
            self.assertEqual(inside("wiki-reader", "cat", "/notes/seed"), "from the image\n")
            self.c.edit("wiki", "  web:\n", "  web:\n    stateful: true\n    volumes: {pages: /pages}\n")
            self.c.run("apply", "wiki", "--yes")
            self.assertEqual(inside("wiki-web", "sqlite3", "/pages/wiki.db", "select * from pages"), "first page\n")
            inside("diary", "sh", "-c", "echo photo >upload; sqlite3 diary.db 'delete from pages'")
            self.c.run("data", "restore", "diary/0", "--yes")
            self.assertEqual(inside("diary", "sh", "-c", "cat upload; sqlite3 diary.db 'select * from pages'"),
                             "photo\nfirst page\n")

    @needs_containers
    def test_all_of_0_8_0_opens_with_its_guest_assets_live_backup_and_settings_of_a_job(self):
        def inside(service, *command):
            return self.c.run("run", "--inside", service, "--", *command).stdout

        def visit(path):
            return self.c.bed.exec(1, "curl", "-sf", "--noproxy", "*", f"http://192.0.2.1/{path}", check=False).stdout

        with CompatCluster(containers=True) as self.c:
            self.open(stored_data.restore(self.c, HERE / "0.8.0/data.tar.gz"), "worker/0", "db/0", "nightly/0",
                      "shop-site/0", "shop-site/1", "shop-mailer/0", "clusterctl-ingress/0", "box/0", "ledger/0",
                      "billing/0", "tenants/0", "pair/0", "pair/1", "wiki-web/0", "wiki-reader/0", "diary/0",
                      "gallery/0", "thumbs/0", "mail/0")
            self.check_changes()
            self.c.run("serve", "--uninstall")
            for service in "gallery", "thumbs", "mail":
                self.check_defaults_arrive_in_place(service)
            self.assertEqual(wait_for(lambda: visit("2.js"), what="the route"), "script 2")
            self.assertEqual(visit("1.js"), "script 1")

            inside("gallery", "sqlite3", "/files/gallery.db", "delete from pages")
            self.assertEqual(inside("thumbs", "sqlite3", "files/gallery.db", "select count(*) from pages"), "0\n")
            self.c.run("data", "restore", "gallery/0", "--yes")
            self.assertEqual(inside("thumbs", "sqlite3", "files/gallery.db", "select * from pages"), "first page\n")

            self.assertEqual(inside("mail", "printenv", "MAIL_FORMAT"), "html\n")
            with Master(self.c) as master:
                token = (self.c.path / "settings-token").read_text().strip()
                self.assertTrue(master.request("GET", "/api/v1/session", token=token, check=200).json["settings"])
                stored_data.run_job(self.c, master.url, "rollback", "mail")
            self.assertEqual(self.c.instances("mail")["mail/0"]["version"], "1")
            self.assertEqual(inside("mail", "sh", "-c", "echo ${MAIL_KEY:+key}$MAIL_FORMAT"), "key\n")

    @needs_containers
    def test_all_of_0_9_0_opens_with_its_withdrawn_instance_variables_drain_and_core(self):
        with CompatCluster(containers=True) as self.c:
            self.open(stored_data.restore(self.c, HERE / "0.9.0/data.tar.gz"), "worker/0", "db/0", "nightly/0",
                      "shop-site/0", "shop-site/1", "shop-mailer/0", "clusterctl-ingress/0", "box/0", "ledger/0",
                      "billing/0", "tenants/0", "pair/0", "pair/1", "wiki-web/0", "wiki-reader/0", "diary/0",
                      "gallery/0", "thumbs/0", "mail/0", "quotes/0", "quotes/1", "quotes/2", "pricer/0")
            self.check_changes()
            self.c.run("serve", "--uninstall")
            self.check_defaults_arrive_in_place("quotes")
            self.assertEqual([one["state"] for one in self.c.endpoints("quotes")], ["ready"] * 3)
            self.assertIn("<market>&lt;seed&gt;</market>", self.c.run("render", "quotes/1").stdout)
            self.c.run("cores", "pricer", "--fetch", "fetched", check=2)  # its program is of no release
            [core] = (self.c.path / "fetched").rglob("core*")
            self.assertTrue(core.read_bytes().startswith(b"\x7fELF"))
            self.c.run("undrain", "host3", "--back", "--yes")
            self.assertEqual(sorted(one["host"] for one in self.c.endpoints("quotes")), ["host1", "host2", "host3"])

    @needs_containers
    def test_all_of_0_10_0_opens_with_its_scale_drained_instance_minimum_and_two_keys(self):
        def states():
            return [one["state"] for one in self.c.endpoints("rates")]

        with CompatCluster(containers=True) as self.c:
            self.open(stored_data.restore(self.c, HERE / "0.10.0/data.tar.gz"), "worker/0", "db/0", "nightly/0",
                      "shop-site/0", "shop-site/1", "shop-mailer/0", "clusterctl-ingress/0", "box/0", "ledger/0",
                      "billing/0", "tenants/0", "pair/0", "pair/1", "wiki-web/0", "wiki-reader/0", "diary/0",
                      "gallery/0", "thumbs/0", "mail/0", "quotes/0", "quotes/1", "quotes/2", "pricer/0",
                      "rates/0", "rates/1", "rates/2", "rates/3")
            self.check_changes()
            masters = self.c.json("registry", "show", "masters")["value"]
            for keys in "keys", "ecdsa_keys":
                self.assertEqual(sorted(masters[keys]), ["host1", "host2"])  # an install leaves out the drained host
            self.c.run("serve", "--uninstall")
            self.check_defaults_arrive_in_place("rates")
            self.assertEqual(states(), ["ready", "draining", "ready", "ready"])
            self.c.run("drain", "rates/0", "--yes")
            self.assertIn("min_serving", self.c.run("drain", "rates/2", "--yes", check=77).stderr)
            for instance in "rates/0", "rates/1":
                self.c.run("undrain", instance)
            self.c.run("scale", "rates", "--reset", "--yes")
            self.assertEqual(states(), ["ready"] * 3)

    @needs_containers
    def test_all_of_0_11_0_opens_with_its_agent_shared_files_alert_and_passed_host(self):
        with CompatCluster(containers=True) as self.c:
            self.open(stored_data.restore(self.c, HERE / "0.11.0/data.tar.gz"), *READY_IN_0_11)
            self.check_changes()
            self.c.run("serve", "--uninstall")
            self.c.run("verify", "forum")
            self.assertEqual([one["version"] for one in self.c.endpoints("prices")], ["1", "2"])
            self.c.run("deploy", "prices", "1")
            self.assertEqual([one["version"] for one in self.c.endpoints("prices")], ["1", "1"])
            self.c.run("deploy", "clusterctl-consul")  # the recording lacks its executable
            self.assertEqual(self.c.instances("clusterctl-consul")["clusterctl-consul/0"]["state"], "ready")

    @needs_containers
    def test_all_of_0_12_0_opens_with_its_defaults_private_files_secret_for_each_host_and_pre_stop(self):
        with CompatCluster(containers=True) as self.c:
            self.open(stored_data.restore(self.c, HERE / "0.12.0/data.tar.gz"), *READY_IN_0_11, "safe/0", "safe/1")
            self.check_changes()
            self.check_defaults_arrive_in_place("safe")
            for host in 1, 2:
                pid = self.c.instances("safe")[f"safe/{host - 1}"]["pid"]
                self.assertIn(f"SEAL=not-a-real-seal-{host}\0",
                              self.c.bed.exec(host, "cat", f"/proc/{pid}/environ").stdout)
            safe = self.c.bed.live_root(1) / "opt/clusterctl/services/safe"
            self.assertEqual((safe / "1/.env").stat().st_mode & 0o007, 0)
            self.c.run("stop", "safe/0", "--yes")
            self.assertEqual((safe / "instances/0/data/handover").read_text(), "handed over\n")

    def test_the_etcd_engine_of_0_2_0_opens(self):
        with CompatCluster() as self.c, etcd_data.restored(self.c, "0.2.0") as answers:
            self.open(answers)
            self.c.run("rollback", "web")
            self.assertEqual([one["version"] for one in self.c.endpoints("web")], ["1", "1"])

    def open(self, answers, *beside_web):
        def ready():
            return {name for name, one in self.c.instances().items() if one["state"] == "ready"}

        for host in "host1", "host2", "host3":  # only the shims
            self.c.run("bootstrap", host)
        wait_for(lambda: ready() == {"web/0", "web/1", *beside_web}, what="the start of the services")
        self.check_answers(answers)
        self.c.run("bootstrap", "--lock-wait", "2m")
        refusal = self.c.run("plan", "web", check=0 if "safe/0" in beside_web else 77).stderr  # 0.12.0 or later
        for user, manifest in set(re.findall(r"add `user: (\w+)` to inventory/(\S+)", refusal)):
            self.c.append(manifest, f"user: {user}\n")

    def check_defaults_arrive_in_place(self, service):
        def pids():
            return {name: one["pid"] for name, one in self.c.instances(service).items()}

        before = pids()
        self.c.run("apply", service, "--lock-wait", "2m")
        self.assertEqual((self.c.json("plan", service)["empty"], pids()), (True, before), service)

    def check_data_and_secret_move(self):
        (self.c.path / "inventory/password").unlink()
        target = 2 if self.c.instances("db")["db/0"]["host"] == "host1" else 1
        self.c.run("migrate", "db/0", "--to", f"host{target}")
        data = self.c.bed.live_root(target) / "opt/clusterctl/services/db/instances/0/data"
        self.assertEqual((data / "rows").read_text(), "first row\n")
        pid = self.c.instances("db")["db/0"]["pid"]
        self.assertIn("PASSWORD=not-a-real-password\0", self.c.bed.exec(target, "cat", f"/proc/{pid}/environ").stdout)

    def check_answers(self, answers):
        for query, recorded in answers["queries"].items():
            with self.subTest(query):
                if query.startswith("resolve"):
                    for needs_a_leader in ("master", "outages"):
                        recorded.pop(needs_a_leader, None)
                for from_defaults in ("spec_digest", "user"):  # `render` shows today's manifest
                    recorded.get("generation", {}).pop(from_defaults, None)
                for lock in recorded.get("locks", []):
                    for depends_on_now in ("age_ms", "expired", "expires_in_ms", "holder_gone"):
                        del lock[depends_on_now]
                self.assertEqual(surface.changed_values(recorded, self.c.json(*query.split())), [])
        for query, recorded in answers["streams"].items():
            with self.subTest(query):
                current = stored_data.json_lines(self.c, query)
                lost = [line for line in recorded if all(surface.changed_values(line, one) for one in current)]
                self.assertEqual(lost, [])

    def check_host_files(self, *expected):
        self.c.run("verify")
        findings = self.c.json("doctor", check=None)["findings"]
        about_the_machine = {"disk", "inodes", "ports", "clock"}
        # The recording has an interrupted rollout, which is a finding once its lock is stale.
        findings = [one for one in findings if not one["problem"].startswith("locked: its first rollout")]
        self.assertEqual([(one["level"], one["problem"]) for one in findings if one["check"] not in about_the_machine],
                         list(expected))
        self.assertEqual(self.c.instances("worker")["worker/1"]["state"], "stopped")
        self.assertFalse(any(one.get("remade") for one in self.c.instances().values()))
        self.check_defaults_arrive_in_place("worker")

    def check_client_library(self):
        with tempfile.TemporaryDirectory() as directory:
            client = os.path.join(directory, "client")
            subprocess.run(["c++", "-std=c++17", "-I", os.path.join(TOP, "include"), RECORDED / "client.cc",
                            os.path.join(BUILD_DIR, "src/naming/libclusterctl-naming.a"), "-pthread", "-o", client],
                           check=True)
            printed = subprocess.check_output([client, self.c.live_path(1, "run/naming.sock"), "web"], text=True)
        self.assertEqual(printed.split(), [f"{one['address']}:{one['ports']['main']}"
                                           for one in self.c.endpoints("web")])

    def check_changes(self):
        self.c.run("apply", "--plan", "web.plan", "--yes", check=7)  # it opens, and the manifest has changed since
        self.c.run("apply", "web", "--lock-wait", "2m")
        self.assertTrue(self.c.json("plan", "web")["empty"])
        self.c.run("rollback", "web", "1")  # reads the stored spec
        self.assertEqual([one["version"] for one in self.c.endpoints("web")], ["1", "1"])
        self.assertTrue(self.c.json("history")["intact"])


if __name__ == "__main__":
    unittest.main()
