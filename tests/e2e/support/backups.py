"""What the tests of backups share: a cluster with a repository on host1, and a small stateful service."""

import json
import shlex
from pathlib import Path

from harness import Cluster

ROOT = "/opt/clusterctl"
VAULT = "/opt/vault"
PASSWORD = "password-of-the-repository"


def trust_vault(bed, index, vault):
    config = (f"Host vault\n HostName {bed.addr(vault)}\n Port {bed.port(vault)}\n User deploy\n"
              " IdentityFile ~/.ssh/vault\n StrictHostKeyChecking accept-new\n")
    for name, text in {"config": config, "vault": Path(bed.key).read_text()}.items():
        bed.exec(index, f"umask 77; mkdir -p /root/.ssh; printf %s {shlex.quote(text)} >/root/.ssh/{name}")


class BackupCluster(Cluster):
    """Its hosts reach the repository over SFTP."""

    def __init__(self, hosts=3, **options):
        super().__init__(hosts, **options)
        self.password = PASSWORD
        self.bed.exec(1, f"install -d -o deploy {VAULT}")
        for index in range(1, hosts + 1):
            self.trust_vault(index)
        self.append("cluster.yaml", f"groups: {{database: 'host[{min(2, hosts)}-{hosts}]'}}\n"
                    "secrets: {restic: {env: RESTIC_PASSWORD}, db_password: {env: DB_PASSWORD}}\n")
        self.without_backups = Path(self.inventory, "cluster.yaml").read_text()
        self.use_repository(f"sftp:vault:{VAULT}")

    def trust_vault(self, index):
        trust_vault(self.bed, index, 1)

    def use_repository(self, repository, **env):
        settings = {"repository": repository, "env": {"RESTIC_PASSWORD": "{{secret.restic}}", **env}}
        self.write("cluster.yaml", f"{self.without_backups}backups: {json.dumps(settings)}\n")

    def environment(self):
        return {**super().environment(), "RESTIC_PASSWORD": self.password, "DB_PASSWORD": "database'password"}

    def text(self, *args, check=0):
        done = self.run(*args, check=check, timeout=400)
        assert PASSWORD not in done.stdout + done.stderr
        return done.stdout + done.stderr

    def snapshots(self, service):
        return self.json("data", "list", service, check=None)["backups"][0]["snapshots"]

    def problems(self, service):
        found = self.json("status", service, check=None)["problems"]
        return {one["kind"]: one for one in found if one["service"] == service or one["kind"] == "host"}


class Notes:
    """Keeps the file `rows` in its data directory. Its `dump` and `load` also run the scripts of `sabotage`."""

    def __init__(self, c, service, dumps=True, host=2, **keys):
        self.c, self.service, self.instance, self.host = c, service, f"{service}/0", host
        self.data = f"{ROOT}/services/{service}/instances/0/data"
        hook = f"[ ! -e /opt/{service}-$0 ] || . /opt/{service}-$0"
        commands = {"dump": ["sh", "-ec", f"cat rows; {hook}", "dump"],
                    "load": ["sh", "-ec", f"cat >rows; {hook}", "load"]}
        self.keys = {"service": service, "release": "none", "stateful": True, "place": {"hosts": [f"host{host}"]},
                     "run": ["sh", "-ec", f"[ -e rows ] || echo none >rows; {hook}; exec sleep 100000", "run"],
                     "user": "auto", "health": {"ready": {"exec": ["sh", "-c", "pgrep -u $(id -u) -x sleep"]}},
                     "backup": {"schedule": "0 0 29 2 *", **(commands if dumps else {})}}
        self.edit(**keys)

    def edit(self, **keys):
        self.keys.update(keys)
        self.c.manifest(self.service, json.dumps(self.keys))

    def edit_backup(self, **keys):
        self.edit(backup={**self.keys["backup"], **keys})

    def place_on(self, host):
        self.host = host
        self.edit(place={"hosts": [f"host{host}"]})

    def sabotage(self, command, script=""):
        self.c.bed.exec(self.host, f"printf %s {shlex.quote(script)} >/opt/{self.service}-{command}; sync")

    def write(self, text):
        self.c.bed.exec(self.host, f"echo {text} >{self.data}/rows; sync")

    def rows(self):
        return self.c.bed.exec(self.host, f"cat {self.data}/rows", check=False).stdout.strip()

    def status(self):
        return self.c.instances(self.service, check=None)[self.instance]

    def back_up(self, *options, check=0):
        return self.c.text("data", "backup", self.service, *options, check=check)

    def verify(self, *options, check=0):
        return self.c.text("data", "verify", self.service, "-y", *options, check=check)

    def listed(self):
        return self.c.json("data", "list", self.service)["backups"][0]

    def scratch_dirs(self):
        return self.c.bed.exec(self.host, f"ls -A {self.data}/.. {self.data} | grep scratch", check=False).stdout

    def restore(self, *options, check=0):
        return self.c.text("data", "restore", self.instance, "-y", *options, check=check)

    def saved(self):
        """Its newest snapshot has "saved", and its data "newer"."""
        self.c.text("deploy", self.service)
        self.write("saved")
        self.back_up()
        self.write("newer")
        return self
