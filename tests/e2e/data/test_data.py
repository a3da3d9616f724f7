"""Export and import, the checks before a move, one writer, and work in progress, on test hosts."""

import random
import subprocess
import unittest
from pathlib import Path

from data_cluster import DataCluster, tar_of
from harness import wait_for
from serve_harness import Master

IDLE = "#!/bin/sh\nexec sleep 100000\n"
FILL = ("mkdir -p deep/er empty && head -c 300000 /dev/urandom >deep/er/rows && ln deep/er/rows same && "
        "ln -s deep link && mkfifo pipe && truncate -s 5M holes && printf x >\"$(printf 'n\\377me')\" && "
        f"printf y >{'long' * 50} && chmod 500 deep && touch -d @1000000000 same")
SHOW = ("find . -mindepth 1 -printf '%p %y %m %u %n %l %Ts\\n' | sort | cat -v; "
        "find . -type f | sort | xargs -d '\\n' cat | cksum")


class ArchiveTest(DataCluster):
    def test_an_export_is_a_standard_archive_and_an_import_restores_it(self):
        self.stateful("db")
        self.inside("db", FILL)
        before, pids = self.inside("db", SHOW), self.pids("db")
        self.assertIn(b"say yes with -y", self.piped("export", "db/0", check=64).stderr)
        live = self.piped("export", "db/0", "--live")
        self.assertIn(b"may be inconsistent", live.stderr)
        self.assertEqual(self.pids("db"), pids)
        archive = self.piped("export", "db/0", "-y").stdout
        self.assertNotEqual(self.pids("db"), pids)
        data = self.c.live_path(1, "services/db/instances/0/data")
        compared = subprocess.run(["tar", "--zstd", "-df", "-", "-C", data],
                                  input=archive, capture_output=True)
        self.assertEqual((compared.returncode, compared.stdout, compared.stderr), (0, b"", b""))

        self.inside("db", "echo later >later")
        self.assertIn(b"the previous data is in", self.piped("import", "db/0", "-y", given=archive).stdout)
        self.assertEqual(self.inside("db", SHOW), before)
        self.assertEqual(self.where("db"), ("host1", "ready"))
        self.c.run("migrate", "db/0", "--to", "host2")
        copies = self.c.json("data", "list", "db")["copies"]
        self.assertEqual([(one["host"], one["owner"], one["set_aside"]) for one in copies],
                         [("host1", False, True), ("host1", False, False), ("host2", True, False)])
        self.assertTrue(Path(f"{self.c.bed.live_root(1)}{copies[0]['path']}/later").exists())

    def test_any_order_of_entries_is_imported_and_a_damaged_archive_changes_nothing(self):
        self.stateful("kv")
        rows = random.Random(1).randbytes(100_000)
        whole = tar_of(("a/x", b"1"), ("b", None), ("/b/rows", rows), ("a", None), ("./b/y", b"2"))
        self.piped("import", "kv/0", "-y", given=whole)
        self.assertEqual(self.inside("kv", "stat -c '%n %a %U' a b b/y; cat a/x b/y"),
                         "a 750 nobody\nb 750 nobody\nb/y 640 nobody\n12")
        before, pids = self.inside("kv", SHOW), self.pids("kv")
        packed = subprocess.run(["zstd"], input=whole, capture_output=True, check=True).stdout
        for damaged in (b"", bytes(10240), b"no archive" * 200, whole[:1024], whole[:5000], packed[:-2],
                        packed[:50_000] + b"?" + packed[50_001:], whole[:1024] + bytes(1024) + whole[2048:],
                        tar_of(("../out", b"1"))):
            with self.subTest(damaged[:20], size=len(damaged)):
                refused = self.piped("import", "kv/0", "-y", given=damaged, check=65)
                self.assertIn(b"nothing was changed", refused.stderr)
        self.assertEqual((self.inside("kv", SHOW), self.pids("kv")), (before, pids))

        self.c.run_faulty(1, "kill", "data", "export", "kv/0", "-y", name="export data")
        self.assertEqual(self.where("kv", check=None), ("host1", "stopped"))
        self.assertIn("in a move or a copy", str(self.c.run("start", "kv", "--without-quorum", "-y", check=2)))
        self.c.run("sync")
        self.assertEqual(self.where("kv"), ("host1", "ready"))


class MoveChecksTest(DataCluster):
    OPTIONS = {"disk_size": {1: "96M", 2: "32M"}}

    def test_a_move_checks_before_it_stops_anything_and_can_leave_a_full_disk(self):
        c = self.c
        self.stateful("db")
        pids = self.pids("db")
        self.inside("db", "head -c 40M /dev/zero >big; ln -s /var/tmp tables; ln -s \"$PWD/big\" inner")
        refused = c.run("migrate", "db/0", "--to", "host3", check=77).stderr
        self.assertIn("(tables -> /var/tmp)", refused)
        move = ["migrate", "db/0", "--accept-links", "--to"]
        self.assertIn("is free there", c.run(*move, "host2", "--dry-run", check=77).stderr)
        end = self.start_waiting_command("db")
        self.assertIn("is in progress on host1", c.run(*move, "host3", check=77).stderr)
        end()
        self.assertEqual(self.pids("db"), pids)

        c.bed.exec(1, "cat /dev/zero >/opt/ballast 2>/dev/null; true")
        self.assertIn("db/0 moved", c.run(*move, "host3", check=None).stdout)
        self.assertEqual(self.inside("db", "wc -c <big"), f"{40 << 20}\n")


class WorkInProgressTest(DataCluster):
    def test_a_change_waits_for_a_run_and_says_if_it_stops_one(self):
        c = self.c
        flag = c.bed.live_root(1) / "flags/report.runs"
        c.manifest("report", """
            service: report
            release: none
            place: {hosts: [host1]}
            run: [/bin/sh, -c, "touch /flags/report.runs; while [ -e /flags/report.runs ]; do sleep 0.1; done"]
            schedule: "* * * * * *"
            upgrade: {drain: 1s}
            """)
        c.run("deploy", "report")
        wait_for(flag.exists, what="a run")
        c.edit("report", "upgrade:", "env: {A: b}\nupgrade:")
        self.assertEqual(c.json("plan", "report")["services"][0]["runs_in_progress"],
                         [{"instance": "report/0", "host": "host1", "command": None}])
        self.assertEqual(c.json("apply", "report")["applied"][0]["stopped_runs"], ["report/0"])

        # On its schedule, the next run could begin before the change has seen the end of this one.
        c.edit("report", "* * * * * *", "0 0 29 2 *")
        c.run("apply", "report")
        flag.unlink()
        self.addCleanup(self.enterContext(c.start("start", "report", "--now")).kill)
        wait_for(flag.exists, what="a run of the new generation")
        c.edit("report", "drain: 1s", "drain: 1m")
        c.edit("report", "A: b", "A: c")
        with c.start("apply", "report") as applying:
            self.assertTrue(any("waiting up to 1m for its run" in line for line in applying.stderr))
            flag.unlink()
            said = "".join(applying.communicate())
        self.assertEqual(applying.returncode, 0)
        self.assertNotIn("was already stopped", said)

    def test_a_prune_keeps_what_a_command_or_another_environment_uses(self):
        c = self.c
        c.manifest("app", "service: app\nplace: {hosts: [host1]}\nrun: [bin/run]\n")
        for version in "1234":
            c.release("app", version, {"bin/run": IDLE + f"# {version}\n"})
        c.run("deploy", "app", "4")
        other = Path(c.directory, "other")
        other.mkdir()
        (other / "cluster.yaml").write_text("extends: ../inventory\ncluster: other\nroot: /opt/other\n")

        def kept():
            (pruned,) = c.json("release", "prune", "app", "--keep", "1", "-y")["services"]
            return {(one["where"], one["version"]): one["kept_by"] for one in pruned["kept"]}

        self.assertIn("other may use it", kept()["local store", "3"])
        c.run("deploy", "app", "2", inventory=str(other))
        end = self.start_waiting_command("app", "--version", "1")
        now = kept()
        end()
        self.assertEqual(sorted(now), [("host1", "1"), ("local store", "1"), ("local store", "2")])
        self.assertIn("is in progress", now["host1", "1"])
        self.assertEqual(now["local store", "2"], "used by other")


class BootTest(DataCluster):
    def reboot(self, host):
        self.c.bed.kill(host)
        self.c.bed.boot(host)
        self.c.await_host(host)

    def await_watch(self, host):
        state = self.c.bed.live_root(host) / "opt/clusterctl/shim/state/state.json"
        wait_for(lambda: b'"watched":true' in state.read_bytes(), what="the record of the master's watch")

    def note(self, service):
        return self.c.instances(service, check=None)[f"{service}/0"]["note"]

    def test_the_leader_confirms_an_instance_at_boot(self):
        self.stateful("db")
        with Master(self.c):
            self.await_watch(1)
            self.reboot(1)
            wait_for(lambda: self.where("db", check=None) == ("host1", "ready"), what="the start")
        self.assertIn("for the leader to confirm", self.c.run("events", "db").stdout)

    def test_without_a_leader_it_starts_anyway(self):
        self.stateful("kv")
        with Master(self.c):
            self.await_watch(1)
        self.reboot(1)
        self.assertIn("for the leader to confirm", self.note("kv"))
        wait_for(lambda: self.where("kv", check=None) == ("host1", "ready"), what="the start")


if __name__ == "__main__":
    unittest.main()
