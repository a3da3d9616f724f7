"""Backups of files that contain SQLite databases."""

import contextlib
import unittest

from backup_case import WithRepository
from backups import Notes
from harness import wait_for

# The first byte of the second page is the type of the table's root page.
DAMAGE = "printf X | dd of={0} bs=1 seek=4096 conv=notrunc"
# The small cache makes SQLite write uncommitted pages into the database.
CRASH_IN_TRANSACTION = """sqlite3 app.db 'pragma cache_size = 1' begin "update t set text = 'lost'" \\
  'insert into t select randomblob(4000) from generate_series(1, 200)' '.system kill -9 $PPID'
test -s app.db-journal"""


class SqliteFiles(WithRepository):
    HOSTS = 2

    def with_database(self, service, name="app.db", mode="wal", **backup):
        notes = Notes(self.c, service, dumps=False)
        notes.edit_backup(**backup)
        self.c.text("deploy", service)
        self.sql(notes, f"pragma journal_mode = {mode}; create table t as select 'saved' as text", name)
        return notes

    def sql(self, notes, text, name="app.db"):
        return self.c.run("run", "--inside", notes.service, "--", "sqlite3", f"./{name}", text).stdout.strip()

    @contextlib.contextmanager
    def while_restic_reads(self, before, after=":"):
        """Runs these scripts around each `restic backup`, outside its mount namespace as a service is."""
        top = self.c.bed.live_root(2)
        (top / "opt/before").write_text(before)
        (top / "opt/after").write_text(after)
        (top / "opt/restic").write_text(
            '#!/bin/sh\ncase " $* " in *" backup "*) ;; *) exec /opt/real-restic "$@" ;; esac\n'
            'nsenter -t1 -m sh /opt/before >/dev/null 2>&1\n/opt/real-restic "$@"; status=$?\n'
            'nsenter -t1 -m sh /opt/after >/dev/null 2>&1\nexit $status\n')
        self.c.bed.exec(2, "chmod +x /opt/restic; cp /usr/bin/restic /opt/real-restic; "
                           "mount --bind /opt/restic /usr/bin/restic")
        try:
            yield
        finally:
            self.c.bed.exec(2, "umount -l /usr/bin/restic")

    def test_a_file_that_is_half_written_while_restic_reads_is_sound_in_the_snapshot(self):
        for service, mode, backup in ("live", "wal", {"live": True}), ("stopping", "delete", {}):
            with self.subTest(service):
                notes = self.with_database(service, mode=mode, **backup)
                file = f"{notes.data}/app.db"
                with self.while_restic_reads(f"cp {file} /opt/whole; {DAMAGE.format(file)}", f"cat /opt/whole >{file}"):
                    self.assertNotIn("may be damaged", notes.back_up())
                notes.restore()
                self.assertEqual(self.sql(notes, "pragma integrity_check; update t set text = text returning text"),
                                 "ok\nsaved")

    def test_the_snapshot_has_the_commits_in_the_log_but_not_the_log(self):
        name = "-it's a [db]*?$HOME"
        notes = self.with_database("logged", name, live=True)
        self.c.run("run", "--inside", "logged", "--", "sqlite3", f"./{name}", ".dbconfig no_ckpt_on_close on",
                   "insert into t values ('committed')")
        self.assertIn("-wal", self.c.bed.exec(2, f"ls {notes.data}").stdout)
        notes.back_up()
        notes.restore()
        self.assertNotIn("-wal", self.c.bed.exec(2, f"ls {notes.data}").stdout)
        self.assertEqual(self.sql(notes, "select * from t", name), "saved\ncommitted")

    def test_a_verification_finds_a_damaged_database(self):
        notes = self.with_database("damaged", live=True)
        self.c.bed.exec(2, DAMAGE.format(f"{notes.data}/app.db"))
        notes.back_up()
        self.assertIn("app.db in the snapshot is damaged", notes.verify(check=2))

    def test_only_the_writers_of_a_busy_database_are_blocked(self):
        notes = self.with_database("busy", mode="persist", live=True)
        self.assertNotIn("WAL", notes.back_up())
        writer = self.enterContext(self.c.start("run", "--inside", "busy", "--", "sqlite3", "app.db", "begin",
                                                "update t set text = 'open'", ".system sleep 54321"))
        self.addCleanup(writer.kill)
        wait_for(lambda: self.c.processes(2, "^sleep 54321"), what="the open transaction")
        self.assertRegex(notes.back_up(), "had to block the writes to the database app.db.* WAL")
        self.c.bed.exec(2, f"kill {self.c.bed.exec(2, 'pgrep -fx sleep.54321').stdout.strip()}")
        writer.wait(60)
        notes.restore()
        self.assertEqual(self.sql(notes, "select * from t"), "saved")

    def test_the_hot_journal_of_a_crashed_writer_is_rolled_back_in_the_snapshot(self):
        notes = self.with_database("crashed", mode="delete", live=True)
        self.c.run("run", "--inside", "crashed", "--", "sh", "-c", CRASH_IN_TRANSACTION)
        notes.back_up()
        notes.restore()
        self.assertEqual(self.sql(notes, "pragma integrity_check; select * from t"), "ok\nsaved")

    def test_a_null_value_is_a_note_and_hides_no_later_damage(self):
        def declare(name, text):
            self.c.run("run", "--inside", "doubted", "--", "sqlite3", "app.db", ".dbconfig defensive off",
                       f"pragma writable_schema = on; update sqlite_schema set sql = '{text}' where name = '{name}'")

        notes = self.with_database("doubted", live=True)
        self.sql(notes, "create table n (a, b); create index i on n (b);"
                        "insert into n select null, value from generate_series(1, 100000)")
        declare("n", "create table n (a not null, b)")
        notes.back_up()
        self.assertIn('found only "NULL value in n.a"', notes.verify())
        declare("i", "create index i on n (min(b, 99999))")
        notes.back_up()
        self.assertIn("is damaged: row 100000 missing from index i", notes.verify(check=2))

    def test_a_host_without_sqlite3_deploys_and_reports_only_a_database_that_has_changed(self):
        notes = self.with_database("plain", live=True)
        self.c.bed.exec(2, "cp /usr/bin/sqlite3 /opt/sqlite3; mount --bind /dev/null /usr/bin/sqlite3")
        self.addCleanup(self.c.bed.exec, 2, "umount -l /usr/bin/sqlite3")
        self.c.text("deploy", "plain", "--force")
        notes.back_up()
        self.assertEqual(self.c.problems("plain"), {})
        with self.while_restic_reads(f"/opt/sqlite3 {notes.data}/app.db 'insert into t values (1)'"):
            self.assertIn("has no sqlite3", notes.back_up())
            self.assertEqual(set(self.c.problems("plain")), {"backup-gap"})
            notes.edit_backup(omit=["app.db"])
            self.c.text("apply", "plain")
            notes.back_up()
        self.assertEqual(self.c.problems("plain"), {})


if __name__ == "__main__":
    unittest.main()
