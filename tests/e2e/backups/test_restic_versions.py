"""All that depends on restic's version or on the storage: Debian's restic and a current one, over SFTP and S3."""

import shutil
import unittest

from backups import PASSWORD, VAULT, BackupCluster, Notes
from conda_forge import install_from_conda_forge
from harness import wait_for


@unittest.skipUnless(shutil.which("micromamba"), "an S3 server and a current restic come from conda-forge")
class DebianOverSftp(unittest.TestCase):
    IS_CURRENT, USES_S3 = False, False

    @classmethod
    def setUpClass(cls):
        c = cls.c = cls.enterClassContext(BackupCluster(2))
        tools = f"{c.directory}/tools"
        install_from_conda_forge(tools, "rclone", "restic=0.18")
        if cls.IS_CURRENT:
            shutil.copy(f"{tools}/bin/restic", c.bed.live_root(2) / "opt")
        cls.url = f"sftp:vault:{VAULT}"
        cls.env = {"PATH": "/opt:/usr/bin", "AWS_ACCESS_KEY_ID": "acme", "AWS_SECRET_ACCESS_KEY": "s3-secret"}
        if cls.USES_S3:
            shutil.copy(f"{tools}/bin/rclone", c.bed.live_root(1) / "opt")
            c.bed.exec(1, "setsid /opt/rclone serve s3 --auth-key acme,s3-secret --dir-cache-time 100ms "
                          f"--addr {c.bed.addr(1)}:9000 /opt </dev/null >/dev/null 2>&1 &")
            wait_for(lambda: ":9000" in c.bed.exec(1, "ss -ltn").stdout, what="the S3 server")
            cls.url = f"s3:http://{c.bed.addr(1)}:9000/vault"

    def setUp(self):
        self.c.use_repository(self.url, **self.env)

    def with_photo(self, service):
        notes = Notes(self.c, service, dumps=False)
        notes.edit_backup(live=True)
        self.c.bed.exec(2, f"mkdir -p {notes.data}; cd {notes.data}; head -c 1M /dev/urandom >photo; "
                           "truncate -s 8M sparse")
        self.c.text("deploy", service)
        return notes

    def largest_pack(self, notes):
        return self.c.bed.exec(1, f"ls -S {VAULT}/demo/{notes.instance}/data/*/*").stdout.split()[0]

    def test_a_dump_and_errors_that_look_like_no_snapshot(self):
        c, notes = self.c, Notes(self.c, "dumped", env={"KEY": "{{secret.db_password}}"}).saved()
        notes.sabotage("dump", "exit 1")
        notes.back_up(check=2)
        notes.sabotage("dump")
        notes.verify()
        notes.restore()
        self.assertEqual(notes.rows(), "saved")
        c.bed.exec(1, f"cd {VAULT}/demo; cp -a dumped unlisted; for one in unlisted/0/snapshots/*; do "
                      "seq 99 >$one; mv $one ${one%/*}/$(seq 99 | sha256sum | cut -c-64); done")
        Notes(c, "unlisted")
        self.assertIn("could not list", c.text("deploy", "unlisted", check=77))
        c.use_repository(self.url, **{**self.env, "AWS_ACCESS_KEY_ID": "former", "RESTIC_PASSWORD": "former"})
        self.assertNotIn("message_type", c.text("deploy", "unlisted", check=77))

    def test_a_reader_fails_no_backup(self):
        c, notes = self.c, self.with_photo("read")
        env = " ".join(f"{name}={value}" for name, value in self.env.items())
        c.bed.exec(2, f"RESTIC_PASSWORD={PASSWORD} {env} setsid sh -c 'restic -r {self.url}/demo/read/0 "
                      "dump latest /data/photo | sleep 9999' </dev/null >/dev/null 2>&1 &")
        wait_for(lambda: c.bed.exec(1, f"ls {VAULT}/demo/read/0/locks", check=False).stdout, what="the reader's lock")
        notes.write("saved")
        notes.back_up()
        notes.write("newer")
        notes.restore()
        self.assertEqual((notes.rows(), c.problems("read"), notes.scratch_dirs()), ("saved", {}, ""))
        if self.IS_CURRENT:
            self.assertLess(int(c.bed.exec(2, f"stat -c %b {notes.data}/sparse").stdout), 1000)

    def test_a_lost_file_is_repaired(self):
        c, notes = self.c, self.with_photo("lost")
        c.bed.exec(1, f"rm {self.largest_pack(notes)}")
        notes.write("newer")
        pid = notes.status()["pid"]
        notes.restore(check=2)
        self.assertEqual(notes.status()["pid"], pid)
        notes.verify(check=2)
        self.assertIn("data verify lost/0 --repair", c.problems("lost")["backup"]["next"][0]["command"])
        self.assertIn("was removed", notes.verify("--repair"))
        self.assertEqual(c.problems("lost"), {})

    def test_a_changed_file_is_repaired(self):
        c, notes = self.c, self.with_photo("changed")
        pack = self.largest_pack(notes)
        c.bed.exec(1, f"dd if=/dev/zero of={pack} bs=100 seek=100 count=1 conv=notrunc")
        self.assertIn("--repair", notes.verify(check=2))
        if "restic 0.14" in c.bed.exec(2, "PATH=/opt:/usr/bin restic version").stdout:
            self.assertIn(pack[-64:][:8], notes.verify("--repair", check=2))
            c.bed.exec(1, f"rm {pack}")
        self.assertNotIn("was removed", notes.verify("--repair"))


class DebianOverS3(DebianOverSftp):
    USES_S3 = True


class CurrentOverSftp(DebianOverSftp):
    IS_CURRENT = True


class CurrentOverS3(DebianOverSftp):
    IS_CURRENT, USES_S3 = True, True


if __name__ == "__main__":
    unittest.main()
