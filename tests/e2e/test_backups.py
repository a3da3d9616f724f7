"""Backups and restores with the real restic."""

import re
import signal
import unittest

from backups import PASSWORD, ROOT, VAULT, BackupCluster, Notes
from harness import SharedCluster, wait_for
from serve_harness import Master
from test_remote import Runner


class WithRepository(SharedCluster):
    @classmethod
    def setUpClass(cls):
        cls.c = BackupCluster(cls.HOSTS, **cls.OPTIONS)
        cls.addClassCleanup(cls.c.close)

    def power_cycle(self, host):
        self.c.bed.kill(host)
        self.boot(host)

    def boot(self, host):
        self.c.bed.boot(host)
        self.c.await_host(host)

    def start_until(self, notes, command, *args):
        """Returns the clusterctl process, once the instance's `command` hangs."""
        notes.sabotage(command, "exec sleep 54321")
        process = self.enterContext(self.c.start(*args))
        self.addCleanup(process.kill)
        wait_for(lambda: self.c.processes(notes.host, "^sleep 54321"), what=command)
        notes.sabotage(command)
        return process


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

        c.bed.kill(2)
        self.assertIn("clusterctl data restore lost/0", c.text("status", check=None))
        self.assertIn("replace that host", notes.restore(check=77))
        notes.place_on(3)
        self.assertRegex(notes.restore(), r"restored on host3 from snapshot \w{8} .* old")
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


class MasterTest(WithRepository):
    HOSTS = 2

    def test_a_pipeline_backs_up_only_its_own_service(self):
        c = self.c
        Notes(c, "piped")
        Notes(c, "other")
        c.text("deploy", "piped")
        token = c.run("token", "add", "ci", "--role", "deploy", "--service", "piped").stdout.strip()
        master = self.enterContext(Master(c))
        wait_for(lambda: master.get("overview")["hosts"]["up"] == 2, what="the master's sessions")
        ci = Runner(c.directory, master.url, token)
        snapshot = re.search(r"as snapshot (\w+)", ci.run("data", "backup", "piped").stdout)[1]
        ci.run("data", "backup", "other", check=77)
        ci.run("data", "backup", "piped", "--force", check=64)
        wait_for(lambda: snapshot in str(master.get("instances")), what="the backup in the API")
        metrics = master.request("GET", "/metrics", token=master.token("read"), check=200).body.decode()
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
