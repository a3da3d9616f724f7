"""Origins, verifications, and what a restore does before it stops the instance. With the real restic."""

import re
import tempfile
import unittest
from pathlib import Path

import images
from backup_case import WithRepository
from backups import PASSWORD, ROOT, VAULT, BackupCluster, Notes
from harness import wait_for

MAPPED_WRITER = """
import mmap, signal
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
with open("rows", "w+b", 0) as file:
    file.write(b"-----")
    rows = mmap.mmap(file.fileno(), 5)
    rows[:] = b"early"
    signal.sigwait([signal.SIGTERM])
    rows[:] = b"final"
"""


class EmptyTest(WithRepository):
    HOSTS = 2

    def test_no_files_are_no_proof(self):
        notes = Notes(self.c, "astray", dumps=False, run=["sh", "-c", "echo $$ >app.pid; exec sleep 100000"])
        self.c.text("deploy", "astray")
        self.assertIn("is empty", notes.verify())
        listed = notes.listed()
        self.assertEqual((listed["verify"]["at"], listed["snapshots"][0]["empty"]), (None, True))
        self.assertIn("astray/0 is empty", self.c.text("doctor", check=(0, 2)))

    def test_an_empty_dump_fails_only_beside_data(self):
        notes = Notes(self.c, "misnamed")
        self.c.text("deploy", "misnamed")
        self.assertIn("is empty", notes.verify())
        self.c.bed.exec(2, f"head -c 1M /dev/urandom >{notes.data}/real")
        notes.back_up()
        self.assertIn("which database `dump` names", notes.verify(check=2))
        notes.write("saved")
        notes.back_up()
        self.assertIn("can be restored", notes.verify())


class OriginTest(unittest.TestCase):
    def test_a_drill_leaves_production_alone(self):
        c = self.enterContext(BackupCluster(3))
        whole = Path(c.inventory, "cluster.yaml").read_text()

        def cluster_on(host):
            c.write("cluster.yaml", re.sub(rf"(?m)^(  host[^{host}]:|groups:|registry:).*\n", "", whole))
            return Notes(c, "db", host=host)

        def repository():
            return c.bed.exec(1, f"find {VAULT} -printf '%p %T@\n'").stdout

        origin = cluster_on(1).saved().listed()["origin"]
        drill, before = cluster_on(2), repository()
        c.text("deploy", "db", check=2)
        drill.restore("--from", "demo/db/0")
        drill.back_up(check=77)
        self.assertEqual((drill.rows(), repository()), ("saved", before))
        drill.restore()
        drill.write("rehearsal")
        drill.back_up()

        production = cluster_on(1)
        production.back_up()
        production.restore()
        self.assertEqual(production.rows(), "newer")

        c.bed.exec(1, f"rm -r {ROOT}/shim/acceptor; sync")
        c.bed.kill(1)
        c.bed.boot(1)
        c.await_host(1)
        c.text("deploy", "db")
        self.assertEqual(production.listed()["origin"], origin)

        successor = cluster_on(3)
        c.text("deploy", "db", check=2)
        successor.restore("--snapshot", re.search(rf"--snapshot (\w+) .*{origin}", successor.restore(check=77))[1])
        self.assertEqual(successor.rows(), "newer")

    def test_a_later_snapshot_without_an_origin_is_not_passed_over(self):
        c = self.enterContext(BackupCluster(1))
        notes = Notes(c, "db", host=1).saved()
        c.bed.exec(1, f"echo moved | TZ=UTC RESTIC_PASSWORD={PASSWORD} restic -r sftp:vault:{VAULT}/demo/db/0 backup "
                      "--stdin --stdin-filename dump --tag epoch=1,serial=3,version=system,dump,complete "
                      """--time "$(date -ud '1 minute' '+%F %T')" """)
        notes.restore("--snapshot", re.search(r"--snapshot (\w+) .*origin none", notes.restore(check=77))[1])
        self.assertEqual(notes.rows(), "moved")


class VerifyTest(WithRepository):
    HOSTS = 2
    OPTIONS = {"real_disks": True, "containers": True}

    def test_a_dump_that_load_rejects_is_a_problem(self):
        notes = Notes(self.c, "rejected")
        notes.edit_backup(verify="*/10 * * * * *")
        notes.sabotage("load", "echo unknown role >&2; exit 1")
        self.c.text("deploy", "rejected")
        problem = wait_for(lambda: self.c.problems("rejected").get("backup"), 120, "the scheduled verification")
        self.assertIn("unknown role", problem["text"])
        notes.edit_backup(verify="never")
        self.c.text("apply", "rejected", "-y")
        self.assertIn("unknown role", notes.verify(check=2))
        notes.sabotage("load")
        notes.write("saved")
        notes.back_up()
        self.c.bed.exec(2, f"mkdir {notes.data}/uploads; touch {notes.data}/uploads/photo")
        self.assertRegex(notes.verify(), "does not bring back .*: uploads")
        listed = notes.listed()
        self.assertEqual((listed["verify"]["snapshot"], self.c.problems("rejected")), (listed["last"]["snapshot"], {}))

    def test_a_service_that_needs_its_network_is_no_problem_for_ever(self):
        c, notes = self.c, Notes(self.c, "linked")
        notes.sabotage("run", f"nc -z {c.bed.addr(1)} {c.bed.port(1)}")
        c.text("deploy", "linked")
        self.assertIn("before it was ready", notes.verify(check=2))
        notes.back_up()
        self.assertIn("backup", c.problems("linked"))
        notes.back_up("--force")
        self.assertEqual((c.problems("linked"), notes.listed()["verify"]["at"]), ({}, None))

    def test_load_reaches_nothing_of_the_host(self):
        c, notes = self.c, Notes(self.c, "isolated").saved()
        c.bed.exec(2, "umask 0; mkdir /opt/open; setsid nc -lkU /opt/open/socket </dev/null >/dev/null 2>&1 &")
        attempts = ["touch /opt/open/file", "nc -zU /opt/open/socket", f"nc -z {c.bed.addr(1)} {c.bed.port(1)}",
                    f"nc -z {c.bed.addr(2)} {c.bed.port(2)}"]
        wait_for(lambda: c.run("run", "isolated", "--", "sh", "-ec", ";".join(attempts), check=None).returncode == 0,
                 what="their success outside the sandbox")
        notes.sabotage("load", f"echo other >{notes.data}/rows; if {' || '.join(attempts)}; then exit 1; fi")
        notes.verify()
        self.assertEqual(notes.rows(), "newer")

    def test_a_container_does_not_write_to_its_mounts(self):
        c = self.c
        c.bed.exec(2, "mkdir -m 777 /opt/mounted; echo seed >/opt/mounted/seed")
        notes = Notes(c, "boxed", image=True, network="host", volumes={"data": "/data"},
                      mounts=[{"host": "/opt/mounted", "inside": "/mounted"}])
        for key in "release", "run", "health":
            del notes.keys[key]
        notes.edit_backup(dump=["cat", "/mounted/seed"], load=["sh", "-ec", "cat >/data/new; : >/mounted/new"])
        c.text("deploy", "boxed", "1", "--image", images.shell().oci(tempfile.mkdtemp(dir=c.directory)))
        notes.verify()
        self.assertEqual(c.bed.exec(2, f"ls /opt/mounted; ls {notes.data}/data").stdout, "seed\n")

    def test_a_restart_and_a_power_cut_leave_nothing_behind(self):
        c, notes = self.c, Notes(self.c, "cut").saved()
        for interrupt in lambda: c.run("restart", "cut", "-y"), lambda: self.power_cycle(2):
            self.start_until(notes, "load", "data", "verify", "cut")
            self.assertTrue(notes.scratch_dirs())
            interrupt()
            wait_for(lambda: not notes.scratch_dirs() and not c.processes(2, "^sleep 54321"), what="the removal")
            self.assertEqual(notes.rows(), "newer")


class RestoreTest(WithRepository):
    HOSTS = 2

    def test_from_a_retired_service_with_another_secret(self):
        c = self.c
        c.write("key", "the first value")
        keys = {"secrets": {"key": {"file": "key"}}, "env": {"KEY": "{{secret.key}}", "DB": "{{secret.db_password}}"}}
        Notes(c, "former", **keys).saved()
        c.run("retire", "former", "-y")
        c.write("key", "the second value")
        notes = Notes(c, "renamed", **keys)
        c.text("deploy", "renamed")
        for source, code in ("former/0", 64), ("../former/0", 64), ("demo/unknown/0", 77):
            notes.restore("--from", source, check=code)
        self.assertEqual(re.findall(r"secret (\w+) has changed", notes.restore("--from", "demo/former/0")), ["key"])
        self.assertEqual((notes.rows(), c.snapshots("renamed")[-1]["epoch"]), ("saved", 2))

    def test_a_copy_does_not_load_into_its_original(self):
        c = self.c
        Notes(c, "original", ports={"main": 3306}).saved()
        copy = Notes(c, "copy", ports={"main": 3307})
        c.text("deploy", "copy")
        self.assertIn("could overwrite the live data", copy.restore("--from", "demo/original/0", check=77))
        copy.edit(env={"MYSQL_TCP_PORT": "{{port.main}}"})
        c.text("apply", "copy", "-y")
        copy.restore("--from", "demo/original/0")
        self.assertEqual(copy.rows(), "saved")

    def test_the_version_returns_with_its_data(self):
        c, notes = self.c, Notes(self.c, "app", dumps=False)
        del notes.keys["release"]
        notes.edit_backup(live=True)
        notes.sabotage("run", "[ $CLUSTERCTL_VERSION = 1 ] || echo damaged >rows")
        for version in "1", "2":
            c.release("app", version)
            c.text("deploy", "app", version)
        advice = re.search(r"data restore app/0 (--snapshot \w+ --with-version)", notes.restore("--dry-run"))[1].split()
        notes.sabotage("run", "[ $CLUSTERCTL_VERSION = 2 ]")
        notes.restore(*advice, check=3)
        self.assertEqual((notes.rows(), notes.status()["version"]), ("damaged", "2"))
        notes.sabotage("run", "[ $CLUSTERCTL_VERSION = 1 ] || echo damaged >rows")
        c.run("stop", "app", "-y")
        notes.restore(*advice)
        self.assertEqual((notes.rows(), notes.status()["version"], c.problems("app")), ("none", "1", {}))
        self.assertTrue(c.json("plan", "app")["empty"])
        self.assertIn("version 1 stays", notes.restore("--with-version", "--dry-run"))

    def test_what_does_not_fit_stops_nothing(self):
        c, notes = self.c, Notes(self.c, "large", dumps=False)
        notes.edit_backup(live=True)
        c.bed.exec(2, f"mkdir -p {notes.data}; mount -t tmpfs -o size=4m tmpfs {notes.data}; "
                      f"head -c 3M /dev/urandom >{notes.data}/photo; ln -s /opt/elsewhere {notes.data}/more")
        self.assertIn("more -> /opt/elsewhere leads out", c.text("deploy", "large"))
        pid = notes.status()["pid"]
        for command in notes.restore, notes.verify:
            self.assertIn("make room", command(check=77))
        c.bed.exec(2, f"rm {notes.data}/photo")
        notes.verify()
        self.assertEqual((notes.status()["pid"], notes.scratch_dirs()), (pid, ""))

    def test_a_stop_saves_mapped_writes(self):
        Notes(self.c, "mapped", dumps=False, run=["python3", "-c", MAPPED_WRITER],
              health={"ready": {"exec": ["grep", "early", "rows"]}})
        self.c.text("deploy", "mapped")
        dump = f"RESTIC_PASSWORD={PASSWORD} restic --no-lock -r {VAULT}/demo/mapped/0 dump latest /data/rows"
        self.assertEqual(self.c.bed.exec(1, dump).stdout, "final")


class ReinstalledHostTest(WithRepository):
    HOSTS = 1

    def test_each_service_gets_its_own_files(self):
        c = self.c
        c.bed.exec(1, "mkdir /opt/fresh; cp -a /etc/passwd /etc/group /etc/*shadow /opt/fresh")
        c.write("templates/private", "{{secret.db_password}}")
        services = [Notes(c, name, host=1, backup=False, config=[{"template": "private", "path": "private"}],
                          run=["sh", "-ec", "umask 77; cat {{conf_dir}}/private >>rows; exec sleep 100000"])
                    for name in ("third", "second", "first")]
        for notes in services:
            c.run("deploy", notes.service)

        def owners(form):
            return c.bed.exec(1, "stat", "-c", form, *(f"{notes.data}/rows" for notes in services)).stdout.split()

        names, numbers = owners("%U:%G"), owners("%u")
        c.bed.exec(1, f"cp -a /opt/fresh/* /etc; useradd --system --uid {numbers[2]} newcomer; sync")
        self.power_cycle(1)
        wait_for(lambda: all(notes.status()["state"] == "ready" for notes in services), what="the services")
        self.assertEqual((owners("%U:%G"), owners("%u")[:2]), (names, numbers[:2]))


if __name__ == "__main__":
    unittest.main()
