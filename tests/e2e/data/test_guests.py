"""Services that use the data of another: with `data_of`, or by a mount of its path."""

import json
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

import images
from backup_case import WithRepository
from backups import ROOT, Notes
from harness import CLUSTERCTL, wait_for
from recipe_steps import paste

ANY_HOST = {"group": "database", "count": 1}
QUICK = {"observe": "0s", "drain": "0s"}
# It stays in the directory in which it has started, as a program with an open database does.
ECHO = ["sh", "-c", "trap exit TERM; while sleep 0.1; do cat rows >echo; done"]

UNTIL_FINISH = ["sh", "-c", 'until [ "$(cat rows)" = finish ]; do cat rows >echo; sleep 0.1; done; echo whole >result']


class WithGuest(WithRepository):
    def owner(self, name):
        notes = Notes(self.c, name, dumps=False, upgrade=QUICK).saved()
        notes.edit(place=ANY_HOST)
        self.c.run("apply", name)
        return notes

    def guest(self, notes, **keys):
        name = f"{notes.service}-guest"
        self.c.manifest(name, json.dumps({"service": name, "release": "none", "data_of": notes.service, "run": ECHO,
                                          "upgrade": QUICK, **keys}))
        self.c.run("deploy", name)
        return name

    def await_echo(self, notes, text):
        notes.write(text)
        wait_for(lambda: self.c.bed.exec(notes.host, f"cat {notes.data}/echo", check=False).stdout.strip() == text,
                 what="the guest's echo")

    def start_run(self, notes, job):
        run = self.enterContext(self.c.start("start", job, "--now"))
        self.addCleanup(run.kill)
        self.await_echo(notes, "running")
        return run

    def check_export_waits(self, notes, job, meanwhile=lambda export: None):
        run = self.start_run(notes, job)
        archive = Path(self.c.directory, f"{job}.tar.zst")
        export = self.enterContext(subprocess.Popen(
            [CLUSTERCTL, "-i", self.c.inventory, "data", "export", f"{notes.service}/0", "--yes"],
            stdout=self.enterContext(archive.open("wb")), stderr=subprocess.PIPE, text=True, env=self.c.environment()))
        self.addCleanup(export.kill)
        self.assertTrue(any(f"for the run of {job}" in line for line in export.stderr))
        meanwhile(export)
        notes.write("finish")
        self.assertEqual((run.wait(60), export.wait(60)), (0, 0))
        self.assertIn("result", subprocess.check_output(["tar", "tf", archive], text=True))


class Guests(WithGuest):
    def test_a_guest_stops_for_a_backup_and_an_import_but_not_for_a_deploy(self):
        notes = self.owner("notes")
        guest = self.guest(notes)
        before = self.pids(guest)
        self.c.run("deploy", "notes", "--force")
        self.assertEqual(self.pids(guest), before)
        notes.back_up()
        self.await_echo(notes, "after the backup")
        self.assertNotEqual(self.pids(guest), before)
        paste(self.c, "clusterctl data export notes/0 >archive && clusterctl data import notes/0 <archive", "--yes")
        self.await_echo(notes, "after the import")
        self.assertIn("a move of notes/0", self.c.text("migrate", f"{guest}/0", "--to", "host3", check=77))

    def test_a_guest_waits_through_a_killed_move_and_a_reboot(self):
        notes = self.owner("moved")
        guest = self.guest(notes)
        self.c.run_faulty(1, "kill", "migrate", "moved/0", "--to", "host3", name="bring guest")
        self.power_cycle(2)
        # The power may fail before the host has recorded the owner's removal, so either reason can follow.
        wait_for(lambda: "waits for the data of moved/0" in self.c.text("status", guest, check=None), what="its wait")
        self.assertFalse(self.c.instances(guest, check=None)[f"{guest}/0"]["pid"])
        self.c.run("sync")
        notes.host = 3
        self.await_echo(notes, "after the move")
        self.assertEqual(self.c.problems(guest), {})

    def test_the_commands_for_the_first_processes_carry_the_data_over(self):
        notes = Notes(self.c, "shop", dumps=False, upgrade=QUICK).saved()
        notes.edit(data_of="web", processes={"web": {}, "echo": {"run": ECHO}})
        self.c.text("deploy", "shop", check=77)
        paste(self.c, "echo outdated >rows; tar c rows | clusterctl data import shop-web/0", "--yes")
        refusal = self.c.text("deploy", "shop", check=77)
        paste(self.c, "\n".join(re.findall(r"^ +(clusterctl .*)", refusal, re.M)))
        notes.data = f"{ROOT}/services/shop-web/instances/0/data"
        self.assertEqual(notes.rows(), "newer")
        self.await_echo(notes, "shared")
        self.assertEqual({one for one in self.c.instances(check=None) if "shop" in one}, {"shop-web/0", "shop-echo/0"})


class Conflicts(WithGuest):
    def test_a_stopping_backup_does_not_end_the_run_of_a_job(self):
        notes = self.owner("busy")
        job = self.guest(notes, schedule="0 0 29 2 *", run=UNTIL_FINISH)
        run = self.start_run(notes, job)
        self.assertIn("has a run in progress", notes.back_up(check=None))
        notes.write("finish")
        self.assertEqual(run.wait(60), 0)
        notes.back_up()

    def test_an_export_waits_for_the_run_of_a_job(self):
        notes = self.owner("exported")
        self.check_export_waits(notes, self.guest(notes, schedule="0 0 29 2 *", run=UNTIL_FINISH, upgrade={}))

    def test_an_export_also_waits_for_a_run_that_begins_meanwhile(self):
        def start_another(export):
            self.addCleanup(self.enterContext(self.c.start("start", "late", "--now")).kill)
            self.assertTrue(any("for the run of late" in line for line in export.stderr))

        notes = self.owner("shared")
        keys = {"schedule": "0 0 29 2 *", "run": UNTIL_FINISH, "upgrade": {}}
        self.c.manifest("late", json.dumps({"service": "late", "release": "none", "data_of": "shared", **keys}))
        self.c.run("deploy", "late")
        self.check_export_waits(notes, self.guest(notes, **keys), start_another)

    def test_a_job_that_runs_every_minute_does_not_hold_off_a_backup(self):
        notes = self.owner("often")
        self.guest(notes, schedule="* * * * *", run=["sleep", "25"])
        wait_for(lambda: self.c.processes(2, "sleep 25$"), 120, "a run")
        self.assertIn("has a run in progress", notes.back_up(check=2))
        before = notes.status()["backup"]["last"]
        wait_for(lambda: notes.status()["backup"]["last"] != before, 180, "the retry")

    def test_a_service_with_its_own_files_does_not_become_a_guest(self):
        self.owner("first")
        second = Notes(self.c, "second", dumps=False).saved()
        del second.keys["stateful"], second.keys["backup"]
        second.edit(data_of="first")
        self.assertIn("its own files", self.c.text("apply", "second", check=77))

    def test_the_owner_serves_while_a_worker_finishes_its_task(self):
        notes = self.owner("patient")
        finish = "trap 'touch asked; until [ -e /opt/finish ]; do sleep 0.1; done; exit' TERM; "
        self.guest(notes, run=["sh", "-c", finish + "while sleep 0.1; do cat rows >echo; done"], stop={"grace": "5m"})
        self.await_echo(notes, "working")
        before = self.pids("patient")
        restore = self.enterContext(self.c.start("data", "restore", "patient/0", "--yes"))
        self.addCleanup(restore.kill)
        wait_for(lambda: "asked" in self.c.bed.exec(2, f"ls {notes.data}").stdout, 120, "the worker's stop signal")
        self.assertEqual((self.pids("patient"), len(self.c.endpoints("patient"))), (before, 1))
        self.c.bed.exec(2, "touch /opt/finish")
        self.assertEqual(restore.wait(120), 0)
        self.await_echo(notes, "restored")

    def test_a_guest_that_cannot_follow_blocks_the_move_and_any_guest_a_retire(self):
        notes = self.owner("tied")
        self.c.bed.exec(2, "cp /usr/bin/sleep /opt/only-here")
        guest = self.guest(notes, run=["/opt/only-here", "100000"])
        before = self.pids("tied"), self.pids(guest)
        self.assertIn("cannot follow it to host3", self.c.text("migrate", "tied/0", "--to", "host3", check=77))
        self.assertIn(f"{guest} uses its data", self.c.text("retire", "tied", "--yes", check=77))
        self.assertEqual((self.pids("tied"), self.pids(guest)), before)
        self.c.run("stop", guest, "--yes")
        self.c.run("migrate", "tied/0", "--to", "host3")


class OneApply(WithGuest):
    def test_one_apply_moves_the_owner_and_changes_its_guest(self):
        notes = self.owner("both")
        guest = self.guest(notes)
        notes.place_on(3)
        self.c.edit(guest, ">echo", ">echo; touch edited")
        self.c.run("apply", "--yes")
        self.await_echo(notes, "moved")
        self.assertEqual([one["host"] for one in self.c.json("status", guest)["instances"]], ["host3"])


class LostHost(WithGuest):
    def test_the_guest_of_a_lost_host_follows_the_restore(self):
        notes = self.owner("lost")
        guest = self.guest(notes)
        self.c.bed.kill(2)
        notes.restore("--to", "host3")
        notes.host = 3
        self.await_echo(notes, "restored")
        self.boot(2)
        self.c.run("sync")
        self.assertEqual([one["host"] for one in self.c.json("status", guest)["instances"]], ["host3"])


@images.needs_containers
class NewUser(WithGuest):
    HOSTS = 1
    OPTIONS = {"containers": True}

    def test_the_old_user_of_an_image_writes_nothing_after_the_change(self):
        def deploy(version, uid):
            passwd = images.file("etc/passwd", f"root:x:0:0::/:\napp:x:{uid}:{uid}::/:\n")
            image = images.shell(images.directory("files", owner=uid), passwd, User="app" if uid else "")
            self.c.run("deploy", "site", version, "--image", image.oci(tempfile.mkdtemp(dir=self.c.directory)))

        write = 'echo >"/files/$CLUSTERCTL_SERVICE.$(id -u).$1"'
        self.c.manifest("site", json.dumps({
            "service": "site", "image": True, "place": {"hosts": ["host1"]}, "stateful": True, "data_of": "web",
            "volumes": {"files": "/files"}, "upgrade": QUICK,
            "run": ["sh", "-c", f"note() {{ {write}; }}; trap 'note last; exit' TERM; while sleep 0.1; do :; done"],
            "processes": {"web": {"upgrade": {"order": "start-first"}}, "worker": {}}}))
        for version, uid in ("1", 0), ("2", 1000), ("3", 1001):
            deploy(version, uid)
            owners = self.c.bed.exec(1, f"find {ROOT}/services/site-web/instances/0/data/files -printf '%U\\n'").stdout
            self.assertEqual(set(owners.split()), {str(uid)})
        self.assertEqual(len(owners.split()), 5)


@images.needs_containers
class MountedByPath(WithGuest):
    OPTIONS = {"containers": True}

    def test_an_export_never_ends_its_run_but_a_restore_does(self):
        def deploy(**keys):
            self.c.manifest("report", json.dumps({
                "service": "report", "image": True, "network": "host", "user": "root", "place": {"hosts": ["host2"]},
                "mounts": [{"host": notes.data, "inside": "/pages"}], "schedule": "0 0 29 2 *", "run": UNTIL_FINISH,
                **keys}))
            self.c.run("deploy", "report", "1", "--image", image)

        notes = self.owner("orders")
        image = images.shell(images.directory("pages"), WorkingDir="/pages").oci(tempfile.mkdtemp(dir=self.c.directory))
        deploy()
        self.check_export_waits(notes, "report")
        deploy(upgrade=QUICK)
        notes.write("again")
        run = self.start_run(notes, "report")
        paste(self.c, "clusterctl data export orders/0 >archive", "--yes")
        self.await_echo(notes, "after the export")
        notes.restore()
        self.assertNotEqual(run.wait(60), 0)

    def test_it_stops_only_for_a_restore_and_blocks_a_move(self):
        def describe(**keys):
            self.c.manifest("reader", json.dumps({"service": "reader", "image": True, "network": "host", "run": ECHO,
                                                  "user": "root", "upgrade": QUICK, **keys}))

        notes = self.owner("files")
        notes.data += "/pages"
        self.c.bed.exec(2, f"mkdir {notes.data}; echo first >{notes.data}/rows")
        describe(place={"hosts": ["host2"]}, mounts=[{"host": notes.data, "inside": "/pages"}])
        image = images.shell(images.directory("pages"), WorkingDir="/pages")
        self.c.run("deploy", "reader", "1", "--image", image.oci(tempfile.mkdtemp(dir=self.c.directory)))
        before = self.pids("reader")
        notes.back_up()
        self.assertEqual(self.pids("reader"), before)
        notes.restore()
        self.await_echo(notes, "after the restore")
        self.assertIn("`data_of: files` and `volumes: {pages: /pages}`",
                      self.c.text("migrate", "files/0", "--to", "host3", check=77))
        describe(data_of="files", volumes={"pages": "/pages"})
        self.c.run("apply", "reader")
        self.c.run("migrate", "files/0", "--to", "host3")
        notes.host = 3
        self.await_echo(notes, "after the move")
        describe(data_of="files", mounts=[{"host": notes.data, "inside": "/pages", "read_only": True}],
                 run=["sh", "-c", images.IDLE])
        self.c.run("apply", "reader")
        self.c.run("migrate", "files/0", "--to", "host2")
        self.assertEqual(self.c.run("run", "--inside", "reader", "--", "cat", "rows").stdout, "after the move\n")


if __name__ == "__main__":
    unittest.main()
