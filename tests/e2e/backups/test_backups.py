"""Backups and restores with the real restic."""

import re
import shlex
import signal
import unittest
from pathlib import Path

from backup_case import WithRepository
from backups import PASSWORD, ROOT, VAULT, BackupCluster, Notes
from ci_runner import Runner
from harness import wait_for
from serve_harness import Master


class SmokeTest(WithRepository):
    def test_a_dump_comes_back_after_the_loss_of_its_host(self):
        c, notes = self.c, Notes(self.c, "lost")
        backup = notes.keys["backup"]
        notes.edit(backup=False)
        c.run("deploy", "lost")
        notes.write("saved")
        pid = notes.status()["pid"]
        notes.edit(backup=backup)
        self.assertIn("backups begin", c.text("apply", "lost", "-y"))
        self.assertEqual((notes.status()["pid"], notes.status()["backup"]["last"]["bytes"]), (pid, 6))
        c.text("run", "--inside", "lost", "--", "sh", "-c", f"env; ! grep -rs {PASSWORD[:12]} {ROOT}/services/lost")
        notes.write("newer")
        self.assertIn("can be restored", notes.verify())
        self.assertEqual((notes.rows(), notes.scratch_dirs()), ("newer", ""))

        c.bed.kill(2)
        self.assertIn("clusterctl data restore lost/0", c.text("status", check=None))
        self.assertIn("replace that host", notes.restore(check=77))
        notes.place_on(3)
        self.assertRegex(notes.restore("--if-lost"), r"restored on host3 from snapshot \w{8} .* old")
        self.assertIn("nothing to do", notes.restore("--if-lost"))
        self.assertEqual(notes.rows(), "saved")
        self.assertEqual([one["epoch"] for one in c.snapshots("lost")], [1, 2])


class DumpTest(WithRepository):
    def test_half_a_dump_and_an_empty_one_are_not_saved(self):
        notes = Notes(self.c, "half").saved()
        notes.sabotage("dump", "echo no more rows >&2; exit 3")
        self.assertIn("exit status 3: no more rows", notes.back_up(check=2))
        self.assertIn("no more rows", self.c.problems("half")["backup"]["text"])
        notes.sabotage("dump")
        notes.write("-n")
        self.assertIn("wrote nothing", notes.back_up(check=2))
        self.assertEqual(len(self.c.bed.exec(1, f"ls {VAULT}/demo/half/0/snapshots").stdout.split()), 2)
        notes.restore()
        self.assertEqual((notes.rows(), self.c.problems("half")), ("saved", {}))

    def test_no_trial_dump_is_cut_short(self):
        notes = Notes(self.c, "whole")
        notes.sabotage("dump", "echo begun >>dumps; grep -q none rows || seq 500000; echo ended >>dumps")
        notes.saved().restore()
        self.assertRegex(self.c.bed.exec(2, f"cat {notes.data}/dumps").stdout, r"\A(begun\nended\n){2,}\Z")

    def test_a_failed_or_interrupted_restore_loses_nothing(self):
        notes = Notes(self.c, "undone").saved()
        notes.sabotage("load", "touch junk; exit 1")
        self.assertIn("its data is as it was", notes.restore(check=3))
        self.assertEqual((notes.rows(), notes.status()["state"]), ("newer", "ready"))
        notes.sabotage("load")
        notes.sabotage("run", "if grep -q saved rows; then exit 1; fi")
        notes.restore(check=3)
        self.assertEqual((notes.rows(), notes.status()["state"]), ("newer", "ready"))
        notes.sabotage("run")
        for number in (signal.SIGINT, signal.SIGKILL):
            process = self.start_until(notes, "load", "data", "restore", "undone/0", "-y")
            self.assertEqual(self.c.json("status", "undone", check=None)["instances"][-1]["state"], "starting")
            process.send_signal(number)
            process.communicate()
            self.c.run("sync")
            self.assertEqual((notes.rows(), notes.status()["state"]), ("newer", "ready"))
        self.assertEqual(self.c.bed.exec(2, f"ls {notes.data}*").stdout.split(), ["rows"])
        notes.back_up()

    def test_backups_follow_a_move_and_refuse_the_copy_that_it_leaves(self):
        c, notes = self.c, Notes(self.c, "moved").saved()
        notes.place_on(3)
        c.text("apply", "moved", "-y")
        notes.write("latest")
        notes.back_up()
        c.bed.kill(3)
        notes.place_on(2)
        self.assertIn("its backup failed", c.text("apply", "moved", "-y", "--without-data", check=4))
        self.assertIn("data restore moved/0", notes.back_up(check=77))
        self.boot(3)
        notes.restore()
        self.assertEqual(notes.rows(), "latest")

    def test_an_empty_replacement_is_saved_only_by_force(self):
        c, notes = self.c, Notes(self.c, "emptied").saved()
        good = c.snapshots("emptied")[-1]["id"]
        c.bed.exec(2, f"rm {notes.data}/rows")
        c.run("restart", "emptied", "-y")
        wait_for(lambda: "backup" in c.problems("emptied"), what="the refusal")
        notes.back_up(check=77)
        notes.back_up("--force")
        notes.restore("--snapshot", good)
        self.assertEqual(notes.rows(), "saved")

    def test_a_returning_host_is_not_backed_up(self):
        c, notes = self.c, Notes(self.c, "returns").saved()
        notes.edit_backup(schedule="*/10 * * * * *")
        c.text("apply", "returns", "-y")
        c.bed.kill(2)
        notes.place_on(3)
        notes.restore()
        self.boot(2)
        wait_for(lambda: "outdated copy" in c.text("events", "returns"), what="the refusal")
        c.run("sync")
        self.assertEqual([one["host"] for one in c.json("status", "returns")["instances"]], ["host3"])
        c.run("retire", "returns", "-y")


class FilesTest(WithRepository):
    def test_files_come_back_with_their_modes_for_the_user_of_another_host(self):
        c, notes = self.c, Notes(self.c, "files", dumps=False)
        self.assertIn("each backup stops its instance", c.text("deploy", "files"))
        c.run("run", "files", "--", "sh", "-c", "mkdir -m 700 sub; echo saved >rows; ln -s ../rows sub/link")
        pid = notes.status()["pid"]
        notes.back_up()
        self.assertNotIn(notes.status()["pid"], (pid, None))
        self.assertEqual(len(c.bed.exec(1, f"ls {VAULT}/demo/files/0/snapshots").stdout.split()), 2)
        notes.write("newer")
        c.bed.exec(3, "useradd --system takes-the-uid")
        notes.place_on(3)
        notes.restore("--to", "host3")
        self.assertEqual(c.run("run", "files", "--", "sh", "-c", "stat -c %a sub; cat sub/link").stdout, "700\nsaved\n")
        self.assertEqual(c.bed.exec(2, f"cat {notes.data}.old-*/rows").stdout, "newer\n")

    def test_a_restore_writes_onto_a_mounted_disk(self):
        notes = Notes(self.c, "disk", dumps=False)
        notes.edit_backup(live=True)
        self.c.bed.exec(2, f"mkdir -p /opt/disk {notes.data}; mount --bind /opt/disk {notes.data}")
        aside = re.search(r"previous data is in (\S+)", notes.saved().restore())[1]
        self.assertEqual(self.c.bed.exec(2, f"cat /opt/disk/rows {aside}/rows").stdout, "saved\nnewer\n")

    def test_a_slow_repository_does_not_keep_the_instance_stopped(self):
        c, notes = self.c, Notes(self.c, "slow", dumps=False)
        notes.edit_backup(max_stop="1s")
        c.text("deploy", "slow", "--without-data")
        user = c.bed.exec(2, f"stat -c %u {notes.data}").stdout.strip()
        c.bed.exec(2, f"echo 'pgrep -u {user} >/dev/null || sleep 600; echo {PASSWORD}' >/opt/password")
        self.addCleanup(c.use_repository, f"sftp:vault:{VAULT}")
        c.use_repository(f"sftp:vault:{VAULT}", RESTIC_PASSWORD_COMMAND="sh /opt/password")
        self.assertIn("`backup.max_stop`", c.text("apply", "slow", "-y", check=2))
        self.assertIsNotNone(notes.status()["pid"])


class FilesInUseTest(WithRepository):
    HOSTS = 2

    def test_a_file_may_vanish_during_a_backup(self):
        notes = Notes(self.c, "vanishes", dumps=False)
        notes.edit_backup(live=True)
        notes.sabotage("run", "while :; do seq 200 | xargs touch; seq 200 | xargs rm; done &")
        self.addCleanup(self.c.run, "retire", "vanishes", "-y")
        notes.saved().back_up()

    def test_a_hidden_file_does_not_pass_for_the_data(self):
        notes = Notes(self.c, "hidden", dumps=False).saved()
        self.c.bed.exec(2, f"cd {notes.data} && touch .lock && rm *")
        self.assertIn("files are gone", notes.back_up(check=77))
        self.c.run("restart", "hidden", "-y")
        self.assertIn("has replaced", notes.back_up(check=77))

    def test_files_are_not_saved_while_a_command_may_write(self):
        c, notes = self.c, Notes(self.c, "busy", dumps=False, stop={"grace": "2m"})
        notes.sabotage("run", "trap 'touch stops; until [ -e go ]; do sleep 0.1; done; exit' TERM; sleep 9999 & wait")
        c.bed.exec(2, f"mkdir -p {notes.data}; touch {notes.data}/go")
        c.text("deploy", "busy")
        c.bed.exec(2, f"cd {notes.data} && rm go stops")
        with c.start("data", "backup", "busy") as backup:
            wait_for(lambda: "stops" in c.bed.exec(2, f"ls {notes.data}").stdout, what="the stop")
            c.run("run", "busy", "--", "touch", "go")
            self.assertIn("may be writing", backup.communicate()[0])
        self.start_until(notes, "command", "run", "busy", "--", "sh", "-c", "exec sleep 54321")
        self.assertIn("may be writing", notes.back_up(check=2))

    def test_a_kill_and_a_failed_start_are_reported(self):
        notes = Notes(self.c, "stubborn", dumps=False, stop={"grace": "1s"})
        notes.sabotage("run", "trap '' TERM")
        self.assertIn("raise `stop.grace`", self.c.text("deploy", "stubborn"))
        notes.sabotage("run", "exit 1")
        self.assertIn("NOT ready again", notes.back_up(check=2))


class LossAfterMoveTest(WithRepository):
    def test_the_move_fails_and_the_restore_offers_the_newer_copy(self):
        c, notes = self.c, Notes(self.c, "moved", place={"group": "database", "count": 1}).saved()
        notes.host = 3
        move = self.start_until(notes, "dump", "migrate", "moved/0", "--to", "host3", "-y")
        c.bed.kill(3)
        self.assertIn("became unreachable", "".join(move.communicate(timeout=300)))
        self.assertEqual(move.returncode, 5)
        advice = "migrate moved/0 --to host2 --without-data --skip-unreachable"
        self.assertIn(advice, notes.restore(check=77))
        c.text(*advice.split(), "-y", check=None)
        notes.host = 2
        self.assertEqual((notes.rows(), notes.status()["state"]), ("newer", "ready"))


class RecoveryTest(WithRepository):
    def test_a_load_without_effect_is_undone(self):
        notes = Notes(self.c, "ignored").saved()
        notes.write("$(seq 100)")
        notes.back_up()
        notes.sabotage("load", "echo none >rows")
        self.c.run("stop", "ignored", "-y")
        said = notes.restore(check=3)
        self.assertIn("still empty", said)
        self.assertIn("was stopped by an operator", said)
        self.assertEqual(len(notes.rows().split()), 100)

    def test_stray_files_do_not_pass_for_the_data_and_hooks_are_not_lost(self):
        c = self.c
        Notes(c, "earlier").saved()
        c.bed.exec(1, f"cp -a {VAULT}/demo/earlier {VAULT}/demo/stray")
        notes = Notes(c, "stray", hooks={"pre_deploy": {"run": ["echo", "migrated"]}})
        c.bed.exec(2, f"mkdir -p {notes.data}; touch {notes.data}/log")
        self.assertIn("--run-hooks", c.text("deploy", "stray", check=2))
        self.assertIn("waits for its data", c.text("apply", "stray", "-y", check=2))
        notes.edit(place={"hosts": ["host2", "host3"]})
        self.assertIn("running pre_deploy on host3", c.text("deploy", "stray", "--run-hooks", check=2))
        notes.restore()
        self.assertEqual(notes.rows(), "saved")

    def test_a_restore_names_the_clients_whose_migrations_it_undoes(self):
        notes = Notes(self.c, "migrated").saved()
        self.c.web("client", more="depends_on: [migrated]\nhooks: {pre_deploy: [/bin/true]}\n")
        self.c.release("client", "1")
        self.c.run("apply", "client", "--yes", "--set", "client=1")
        self.assertIn("deploy client 1 --run-hooks", notes.restore())
        self.assertNotIn("--run-hooks", notes.restore("--dry-run"))
        self.c.release("client", "2")
        self.c.run("deploy", "client", "2", "--canary-only")
        advice = "deploy client 2 --canary-only --run-hooks"
        self.assertIn(advice, notes.restore("--dry-run"))
        said = notes.restore("--dry-run", "--snapshot", self.c.snapshots("migrated")[-1]["id"])
        self.assertIn("rollback client 1", said)
        self.assertNotIn(advice, said)
        self.assertIn("running pre_deploy", self.c.text(*advice.split()))
        self.assertEqual(self.c.versions("client"), ["1", "2"])
        self.c.run("deploy", "client", "2")
        notes.restore("--snapshot", self.c.snapshots("migrated")[0]["id"])
        self.assertIn("deploy client 2 --run-hooks", self.c.text("deploy", "client", "2", check=77))
        self.c.run("rollback", "client", "1")
        self.assertIn("running pre_deploy", self.c.text("deploy", "client", "2"))
        self.c.run("rollback", "client")
        self.assertNotIn("running pre_deploy", self.c.text("deploy", "client", "2"))

    def test_a_move_tries_the_new_host(self):
        notes = Notes(self.c, "tried").saved()
        notes.place_on(3)
        notes.sabotage("dump", "exit 1")
        for _ in range(2):
            self.assertIn("its backup failed", self.c.text("apply", "tried", "-y", check=2))
        notes.sabotage("dump")
        self.assertIn("as snapshot", self.c.text("apply", "tried", "-y"))

    def test_a_repaired_load_reaches_an_instance_whose_host_is_dead(self):
        c, notes = self.c, Notes(self.c, "repaired", place={"group": "database", "count": 1})
        load = notes.keys["backup"]["load"]
        notes.edit_backup(load=["false"])
        c.text("deploy", "repaired")
        host = int(notes.status()["host"][-1])
        c.bed.kill(host)
        self.addCleanup(self.boot, host)
        notes.edit_backup(load=load)
        self.assertIn("apply repaired --skip-unreachable", notes.restore(check=3))
        c.text("apply", "repaired", "--skip-unreachable", "-y", check=4)
        notes.restore()


class ClientsTest(WithRepository):
    def client(self, name, database):
        self.c.web(name, more=f"depends_on: [{database}]\nhooks: {{pre_deploy: [/bin/true]}}\n")
        self.c.release(name, "1")

    def test_a_migration_waits_for_a_dump(self):
        notes = Notes(self.c, "busy").saved()
        self.client("waiting", "busy")
        self.start_until(notes, "dump", "data", "backup", "busy")
        deploy = self.enterContext(self.c.start("deploy", "waiting", "1"))
        said = next(line for line in deploy.stderr if "backup of busy" in line or "running pre_deploy" in line)
        self.assertIn("waiting up to", said)
        self.c.bed.exec(notes.host, "kill", *map(str, self.c.processes(notes.host, "^sleep 54321")))
        self.assertEqual(deploy.wait(120), 0)

    def test_the_data_of_another_service_needs_the_migration_again(self):
        staging = Notes(self.c, "staging").saved()
        self.client("ahead", "staging")
        self.c.run("deploy", "ahead", "1")
        Notes(self.c, "live").saved()
        cluster = re.search(r"cluster: (\S+)", self.c.without_backups)[1]
        self.assertIn("deploy ahead 1 --run-hooks", staging.restore("--from", f"{cluster}/live/0"))
        self.c.run("deploy", "ahead", "1", check=77)

    def with_sqlite_dump(self, service):
        notes = Notes(self.c, service, release="required", shared=["storage"], health={}, run=["/bin/sleep", "100000"])
        sqlite = ["/usr/bin/sqlite3", "{{data_dir}}/storage/db"]
        notes.edit_backup(dump=[*sqlite, ".dump"], load=sqlite)
        self.c.release(service, "1")
        self.c.text("deploy", service, "1")
        self.in_storage(notes, "sqlite3 db 'create table photos as select 1'")
        notes.back_up()
        self.assertEqual(self.c.problems(service), {})
        return notes

    def in_storage(self, notes, script):
        as_owner = f"setpriv --reuid $(stat -c %u .) sh -ec {shlex.quote(script)}"
        return self.c.bed.exec(notes.host, f"cd {notes.data}/storage && {as_owner}").stdout

    def test_uploads_beside_a_dumped_database_are_a_problem(self):
        notes = self.with_sqlite_dump("rails")
        notes.verify()
        self.in_storage(notes, "echo picture >first")
        notes.back_up()
        self.assertIn("storage/first", self.c.problems("rails")["backup-gap"]["text"])
        self.assertIn("storage/first", notes.verify(check=2))
        self.in_storage(notes, "mv db db.log; mkdir db")
        notes.back_up(check=2)
        self.assertEqual(set(self.c.problems("rails")), {"backup", "backup-gap"})
        self.in_storage(notes, "rmdir db; mv db.log db")
        notes.edit_backup(omit=["storage/first"])
        self.c.text("apply", "rails", "-y")
        notes.verify()
        self.assertEqual(self.c.problems("rails"), {})
        notes.edit_backup(omit=[])
        self.c.text("apply", "rails", "-y")
        self.assertIn("storage/first", notes.verify(check=2))
        notes.edit(backup=True)
        self.c.text("apply", "rails", "-y")
        notes.back_up()
        self.assertEqual(self.c.problems("rails"), {})

    def test_a_sqlite_dump_replaces_only_its_database(self):
        notes = self.with_sqlite_dump("queued")
        self.in_storage(notes, "sqlite3 queue 'create table jobs as select 2'")
        self.assertIn("storage/queue", notes.verify(check=2))
        self.in_storage(notes, "mkdir -p a/b; echo picture >a/b/first; echo damaged >db; touch yarn.lock")
        notes.restore()
        found = self.in_storage(notes, "touch a/b/second; ls; cat a/b/first; sqlite3 db 'select * from photos'; "
                                "sqlite3 queue 'insert into jobs values (3); select * from jobs'")
        self.assertEqual(found.split(), ["a", "db", "queue", "yarn.lock", "picture", "1", "2", "3"])

    def test_uploads_follow_a_scripted_sqlite_dump_to_another_host(self):
        migrate = "mkdir -p storage; sqlite3 $DB 'create table if not exists photos as select 1'; exec sleep 100000"
        notes = Notes(self.c, "scripted", env={"DB": "storage/db"}, run=["sh", "-ec", migrate])
        notes.edit_backup(dump=["sh", "-c", 'sqlite3 "$DB" .dump'], load=["sh", "-c", "sqlite3 $DB"])
        self.c.text("deploy", "scripted")
        self.assertIn("let `load` delete it first", notes.verify(check=2))
        notes.edit_backup(load=["sh", "-c", "rm -f $DB $DB-*; sqlite3 $DB"])
        self.c.text("apply", "scripted", "-y")
        self.in_storage(notes, "echo picture >first; echo line >app.log; sqlite3 db 'delete from photos'")
        self.assertIn("storage/first", notes.verify(check=2))
        notes.place_on(3)
        notes.restore("--to", "host3")
        notes.host = 3
        self.assertEqual(self.in_storage(notes, "cat first; sqlite3 db 'select * from photos'"), "picture\n1\n")

    def with_sqlite_scripts(self, service, dump, load):
        """The manifest does not show what they run. The program creates two databases and a key."""
        start = ("mkdir -p storage; cd storage; [ -e .key ] || echo fresh >.key; "
                 "for db in db queue; do sqlite3 $db 'create table if not exists t (x)'; done; exec sleep 100000")
        notes = Notes(self.c, service, run=["sh", "-ec", start])
        for host in (3, 2):
            notes.place_on(host)
            notes.sabotage("dump", f"cd storage; {dump}")
            notes.sabotage("load", f"cd storage; {load}")
        notes.edit_backup(**{name: ["sh", "-e", f"/opt/{service}-{name}"] for name in ("dump", "load")})
        self.c.text("deploy", service)
        self.in_storage(notes, "mkdir up; echo picture >up/first; echo mine >.key; "
                        "sqlite3 db 'insert into t values (1)'; sqlite3 queue 'insert into t values (2)'; "
                        "echo film >up/video; touch -d yesterday .key queue up/*")
        notes.back_up()
        self.in_storage(notes, "sqlite3 db 'delete from t'; echo later | tee up/first >second")
        return notes

    def test_a_sqlite_dump_in_a_script_file_replaces_only_what_it_loads(self):
        notes = self.with_sqlite_scripts("opaque", "sqlite3 db .dump >left.sql; gzip <left.sql",
                                         "rm db; gunzip | sqlite3 db")
        self.assertIn("storage/queue", notes.verify(check=2))
        self.assertIn("storage/queue", self.c.problems("opaque")["backup-gap"]["text"])
        notes.place_on(3)
        notes.restore("--to", "host3")
        found = self.in_storage(notes, "cat .key up/first second; "
                                "for db in db queue; do sqlite3 $db 'select * from t'; done")
        self.assertEqual(found.split(), ["mine", "later", "later", "1", "2"])

    def test_an_archive_with_sqlite_replaces_all_files(self):
        notes = self.with_sqlite_scripts("archived", "tar c .", "tar x")
        self.assertEqual(self.c.problems("archived"), {})
        notes.verify()
        notes.restore()
        found = self.in_storage(notes, "ls; cat up/first; sqlite3 db 'select * from t'")
        self.assertEqual(found.split(), ["db", "queue", "up", "picture", "1"])

    def test_a_file_that_an_archive_has_omitted_is_kept(self):
        notes = self.with_sqlite_scripts("partial", "tar c --exclude queue *", "tar x")
        self.in_storage(notes, "mkdir new; touch new/third; sqlite3 queue 'insert into t values (3)'")
        notes.restore()
        found = self.in_storage(notes, "ls; cat .key; sqlite3 queue 'select * from t'")
        self.assertEqual(found.split(), ["db", "queue", "up", "mine", "2", "3"])

    def test_uploads_that_an_archive_excludes_are_a_problem_and_are_kept(self):
        notes = self.with_sqlite_scripts("excluded", "tar c --exclude video .", "tar x")
        self.assertIn("up/video", notes.verify(check=2))
        self.assertIn("up/video", self.c.problems("excluded")["backup-gap"]["text"])
        notes.restore()
        self.assertEqual(self.in_storage(notes, "cat up/*").split(), ["picture", "film"])

    def test_uploads_follow_to_another_host_after_their_database_was_deleted(self):
        notes = self.with_sqlite_scripts("deleted", "sqlite3 db .dump", "rm db; sqlite3 db")
        self.in_storage(notes, "rm db queue")
        notes.place_on(3)
        notes.restore("--to", "host3")
        self.assertEqual(self.in_storage(notes, "cat .key up/video").split(), ["mine", "film"])

    def test_a_load_must_not_leave_the_log_of_an_empty_sqlite_database(self):
        start = "pragma journal_mode=wal; create table if not exists t (x)"
        notes = Notes(self.c, "logged", health={"ready": {"exec": ["test", "-e", "storage/db-wal"]}},
                      run=["sh", "-ec", f"mkdir -p storage; exec sqlite3 storage/db '{start}' '.shell sleep 100000'"])
        notes.edit_backup(dump=["sh", "-ec", "cd storage; sqlite3 db '.backup copy'; cat copy; rm copy"],
                          load=["sh", "-ec", "cd storage; cat >db"])
        self.c.text("deploy", "logged")
        self.in_storage(notes, "sqlite3 db 'insert into t values (1)'")
        notes.back_up()
        self.assertIn("left storage/db-wal", notes.verify(check=2))
        notes.edit_backup(load=["sh", "-ec", "cd storage; cat >new; mv new db"])
        self.c.text("apply", "logged", "-y")
        self.assertIn("left storage/db-wal", notes.restore(check=3))
        notes.edit_backup(load=["sh", "-ec", "cd storage; rm -f db db-*; cat >db"])
        self.c.text("apply", "logged", "-y")
        self.in_storage(notes, "sqlite3 db 'delete from t'")
        notes.restore()
        self.assertEqual(self.in_storage(notes, "sqlite3 db 'select * from t'"), "1\n")

    def test_a_file_that_a_sqlite_dump_has_too_is_restored(self):
        notes = Notes(self.c, "both")
        notes.edit_backup(dump=["sh", "-ec", "cat rows; sqlite3 db 'create table if not exists t (x)' .dump"],
                          load=["sh", "-ec", "read line; echo $line >rows; rm db; sqlite3 db"])
        notes.saved().verify()
        self.assertEqual(self.c.problems("both"), {})
        notes.restore()
        self.assertEqual(notes.rows(), "saved")

    def test_a_dump_does_not_pass_for_shared_uploads(self):
        notes = Notes(self.c, "photos", release="required", shared=["uploads", "tmp"], health={},
                      run=["/bin/sleep", "100000"])
        notes.edit_backup(dump=["/bin/echo", "rows"], load=["/bin/cat"])
        self.c.release("photos", "1")
        self.c.text("deploy", "photos", "1")
        self.c.bed.exec(notes.host, f"echo picture >{notes.data}/uploads/first")
        notes.back_up()
        self.assertIn("does not bring back the files in uploads", notes.verify(check=2))

    def test_files_behind_a_link_are_a_problem_until_they_are_back(self):
        notes = Notes(self.c, "linked", dumps=False).saved()
        uploads = f"{notes.data}/uploads"
        self.c.bed.exec(notes.host, f"mkdir /opt/big; echo picture >/opt/big/photo; ln -s /opt/big {uploads}")
        notes.back_up(check=(0, 2))
        self.assertIn("behind the link uploads", self.c.problems("linked")["backup-gap"]["text"])
        self.c.bed.exec(notes.host, f"rm {uploads}; mv /opt/big {uploads}")
        notes.back_up()
        self.assertEqual(self.c.problems("linked"), {})


class OtherClustersTest(unittest.TestCase):
    def test_installed_masters_learn_the_new_place(self):
        c = self.enterContext(BackupCluster(3))
        notes = Notes(c, "db").saved()
        c.text("serve", "--install")
        notes.place_on(3)
        notes.restore("--to", "host3")
        token = c.run("token", "add", "ci", "--role", "deploy", "--service", "db").stdout.strip()
        [binary] = Path(c.live_path(1, "services/clusterctl-master")).glob("[0-9]*/**/clusterctl")
        deploy = ["env", "CLUSTERCTL_SERVER=http://127.0.0.1:8470", f"CLUSTERCTL_TOKEN={token}",
                  f"/{binary.relative_to(c.bed.live_root(1))}", "deploy", "db"]
        wait_for(lambda: c.bed.exec(1, *deploy, check=False).returncode == 0, what="the pipeline's deploy")
        self.assertEqual(notes.status()["host"], "host3")

    def test_without_root_and_with_a_local_repository(self):
        c = self.enterContext(BackupCluster(1, user="plain"))
        c.use_repository("/home/plain/vault")
        notes = Notes(c, "db", dumps=False, host=1, user="plain")
        self.assertIn("on the same disk", c.text("deploy", "db"))
        c.run("run", "db", "--", "sh", "-c", "mkdir fixed; touch fixed/file secret; chmod 555 fixed; chmod 0 secret")
        self.assertRegex(notes.back_up(check=2), "cannot read .*/data/secret")
        c.run("run", "db", "--", "rm", "-f", "secret")
        notes.back_up()
        notes.verify()
        notes.restore()
        self.assertEqual(c.run("run", "db", "--", "stat", "-c%a", "fixed").stdout, "555\n")
        dumped = Notes(c, "dumped", host=1, user="plain")
        c.text("deploy", "dumped")
        self.assertIn("runs as root", dumped.verify(check=77))
        self.assertEqual(c.problems("dumped"), {})


class MasterTest(WithRepository):
    HOSTS = 2

    def test_a_pipeline_backs_up_only_its_own_service(self):
        c = self.c
        notes = Notes(c, "piped")
        Notes(c, "other")
        c.text("deploy", "piped")
        notes.write("some")
        token = c.run("token", "add", "ci", "--role", "deploy", "--service", "piped").stdout.strip()
        master = self.enterContext(Master(c))
        wait_for(lambda: master.get("overview")["hosts"]["up"] == 2, what="the master's sessions")
        ci = Runner(c.directory, master.url, token)
        snapshot = re.search(r"as snapshot (\w+)", ci.run("data", "backup", "piped").stdout)[1]
        ci.run("data", "backup", "other", check=77)
        ci.run("data", "backup", "piped", "--force", check=64)
        ci.run("data", "restore", "piped/0", "--from", "demo/other/0", check=64)
        c.text("data", "verify", "piped")
        wait_for(lambda: "'verify'" in str(master.get("instances")), what="the proof in the API")
        wait_for(lambda: snapshot in str(master.get("instances")), what="the backup in the API")
        metrics = master.request("GET", "/metrics", token=master.token("read"), check=200).body.decode()
        self.assertRegex(metrics, r'backup_last_verify_timestamp_seconds{service="piped".*} [1-9]')
        self.assertRegex(metrics, r'backup_last_success_bytes{service="piped".*} 5\n')


class PowerCutTest(WithRepository):
    OPTIONS = {"real_disks": True}

    def test_during_a_backup_and_during_a_restore(self):
        c, notes = self.c, Notes(self.c, "cut").saved()
        process = self.start_until(notes, "dump", "data", "backup", "cut")
        wait_for(lambda: c.bed.exec(1, f"ls {VAULT}/demo/cut/0/locks").stdout, what="restic's lock")
        self.power_cycle(2)
        process.kill()
        self.assertEqual(len(c.snapshots("cut")), 2)
        wait_for(lambda: len(c.snapshots("cut")) == 3, seconds=180, what="the backup that makes up for it")
        notes.write("newest")
        process = self.start_until(notes, "load", "data", "restore", "cut/0", "-y")
        c.bed.kill(2)
        process.kill()
        process.wait()
        self.boot(2)
        c.run("sync")
        self.assertEqual((notes.rows(), notes.status()["state"]), ("newest", "ready"))


class RepositoryTest(WithRepository):
    HOSTS = 2

    def test_each_fault_has_a_clear_error_and_keeps_nothing_down(self):
        c, notes = self.c, Notes(self.c, "faults").saved()
        pid = notes.status()["pid"]
        Notes(c, "fresh")
        c.bed.exec(1, f"mv {VAULT}/demo {VAULT}/away")
        self.assertIn("has vanished", notes.back_up(check=77))
        c.bed.exec(1, f"mv {VAULT}/away {VAULT}/demo")
        c.password = "another-password"
        self.assertIn("wrong password", c.text("apply", "faults", "-y", check=2))
        self.assertIn("wrong password", notes.restore(check=2))
        c.password = PASSWORD
        c.use_repository(f"sftp://127.0.0.1:9/{VAULT}")
        self.assertIn("Connection refused", c.text("apply", "faults", "-y", check=2))
        self.assertIn("--without-data", c.text("deploy", "fresh", check=77))
        c.use_repository("/opt/small")
        c.bed.exec(2, "mkdir /opt/small; mount -t tmpfs -o size=256k tmpfs /opt/small")
        notes.sabotage("dump", "head -c 1000000 /dev/urandom")
        self.assertIn("no space left", c.text("apply", "faults", "-y", check=2))
        c.bed.exec(2, "mount --bind /dev/null /usr/bin/restic")
        self.assertIn("restic is not installed", notes.back_up(check=2))
        self.assertIn("restic is missing", c.text("doctor", check=None))
        self.assertEqual(notes.status()["pid"], pid)


if __name__ == "__main__":
    unittest.main()
