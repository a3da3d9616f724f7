"""What a plain program sees of its host, its home, and how a running service gets both."""

import json
import unittest
from pathlib import Path

from harness import wait_for
from misdeeds import ATTEMPTS, HARMLESS, SLEEP, MisdeedsCase
from network_harness import NetworkCase

INSTANCE = "services/app/instances/0"
SOCKET_SERVER = """import os, socket
os.umask(0); os.mkdir("/tmp/db")
server = socket.create_server("/tmp/db/sock", family=socket.AF_UNIX)
clients = [server.accept() for _ in range(99)]"""
SOCKET_CLIENT = """import socket, time
client = socket.socket(socket.AF_UNIX); client.connect("/tmp/db" + "/sock")
open("connected.log", "w"); time.sleep(9999)"""


class Levels(MisdeedsCase):
    def test_each_level_denies_its_part(self):
        self.set_up_targets(self.cluster(1))
        self.assertGreaterEqual(len(ATTEMPTS - HARMLESS), 20)
        self.check_levels()

    def test_mounts_and_setuid_open_a_strict_sandbox(self):
        self.set_up_targets(self.cluster(1))
        mounts = [{"host": "/srv/drop"}, {"host": "/dev/shm"}, {"host": "/home/plain", "read_only": True},
                  {"host": "/srv/drop/neighbor", "inside": "/tmp/neighbor"}]
        self.assertEqual(self.what_works(sandbox="strict", mounts=mounts, setuid=True) - HARMLESS, {
            "write a shared directory", "write a shared file", "read the host's /dev/shm", "read a home",
            "read the host's /tmp", "run a setuid program", "keep the right to gain privileges"})


class WithSystemd(MisdeedsCase):
    def test_strict_denies_all_that_a_dynamic_user_is_denied(self):
        c = self.cluster(1, systemd=[1], fast=False)
        self.set_up_targets(c)
        self.assertEqual(c.bed.exec(1, "findmnt -no PROPAGATION /").stdout.strip(), "shared")
        self.check_levels()
        dynamic = c.bed.exec(1, "systemd-run -qP -p DynamicUser=yes -p StateDirectory=app /opt/misdeeds /var/lib/app")
        print("DynamicUser=yes denies:", sorted(ATTEMPTS - set(dynamic.stdout.splitlines())))
        self.assertLess(HARMLESS, set(dynamic.stdout.splitlines()))


class SandboxCase(NetworkCase):
    def shell(self, script, check=0):
        return self.c.run("run", "app", "--", "sh", "-ec", script, check=check).stdout.strip()

    def pid(self):
        return self.c.instances("app")["app/0"]["pid"]


class Account(SandboxCase):
    def test_temporary_files_outlast_a_restart_but_only_var_tmp_a_boot(self):
        c = self.cluster(1)
        self.service("app", 1, SLEEP)
        c.run("deploy", "app")
        self.shell("touch /tmp/a /var/tmp/b /dev/shm/c $HOME/d; ln $TMPDIR/a renamed; rm renamed")
        listing = "ls /tmp/a /var/tmp/b /dev/shm/c 2>/dev/null | xargs; ls $HOME"
        c.run("restart", "app", "--yes")
        c.kill_shim(1)
        c.run("bootstrap")
        self.assertEqual(self.shell(listing), "/dev/shm/c /tmp/a /var/tmp/b\nd")
        c.bed.exec(1, "mkdir -p /opt/clusterctl/tmp/4711/var")  # of an account without an instance
        c.bed.shutdown(1)
        c.bed.boot(1)
        c.await_host(1)
        self.assertEqual(self.shell(listing), "/var/tmp/b\nd")
        c.run("retire", "app", "--yes")
        wait_for(lambda: not list(Path(c.live_path(1, "tmp")).glob("*/")), what="the removal of its files")

    def test_only_the_data_in_a_home_keeps_an_instance_from_moving(self):
        c = self.cluster(2)
        self.service("app", 1, SLEEP, place={"group": "all", "count": 1})
        c.run("deploy", "app")
        self.shell("cd; mkdir -p .m2 .local/share; echo x | tee .m2/jar .local/share/rows")
        self.assertIn(".home/.local/share/rows", c.run("migrate", "app/0", "--to", "host2", "--yes", check=77).stderr)
        self.shell("rm $HOME/.local/share/rows")
        c.run("migrate", "app/0", "--to", "host2", "--yes")

    def test_a_home_moves_with_the_data_and_leaves_a_new_data_directory_empty(self):
        c = self.cluster(2)
        script = 'touch $HOME/.rc; [ -e rows ] || { [ -z "$(ls -A)" ]; touch rows; }; exec sleep 9999'
        self.service("app", 1, ["/bin/sh", "-ec", script], stateful=True, place={"group": "all", "count": 1},
                     health={"ready": {"exec": ["/usr/bin/test", "-e", "rows"]}})
        c.run("deploy", "app")
        self.shell("echo kept >$HOME/note")
        c.run("migrate", "app/0", "--to", "host2", "--yes")
        self.assertEqual(self.shell("cat $HOME/note; echo $CLUSTERCTL_HOST").split(), ["kept", "host2"])

    def test_an_unused_home_stays_out_of_the_data_and_a_used_one_passes_to_a_new_user(self):
        c = self.cluster(1)
        self.service("app", 1, SLEEP, stateful=True)
        c.run("deploy", "app")
        self.shell("touch rows")
        c.run("restart", "app", "--yes")
        c.run("data", "list")
        self.assertEqual(self.shell("ls -A; echo kept >$HOME/note"), "rows")
        self.service("app", 1, SLEEP, stateful=True, user="nobody")
        c.run("deploy", "app", "--yes")
        self.assertEqual(self.shell("cat .home/note"), "kept")

    def test_a_missing_mount_is_created_in_tmp_and_refused_before_a_stop_elsewhere(self):
        c = self.cluster(1)
        self.service("app", 1, SLEEP, stateful=True, mounts=[{"host": "/tmp/sockets"}])
        c.run("deploy", "app")
        self.shell("touch /tmp/sockets/mine")
        c.bed.exec(1, "test -e /tmp/sockets/mine")
        self.service("app", 1, SLEEP, stateful=True, mounts=[{"host": "/srv/absent"}])
        before = self.pid()
        self.assertIn("mounts /srv/absent, which host1 does not have", c.run("deploy", "app", check=77).stderr)
        self.assertEqual(self.pid(), before)

    def test_it_binds_a_low_port_and_gets_the_log_files_of_root(self):
        c = self.cluster(1)
        run = ["/bin/sh", "-ec", "echo started | tee -a {{log_dir}}/own.log; exec nc -lk 81"]
        self.service("app", 1, run, user="root", ports={"main": 81})
        c.run("deploy", "app")
        self.service("app", 1, run, ports={"main": 81})
        c.run("apply", "--yes")
        self.assertEqual(self.shell("cd {{log_dir}}; stat -c %U current; cat own.log").split(),
                         ["root", "started", "started"])

    def test_it_gets_half_of_the_processes_of_the_host(self):
        c = self.cluster(1)
        c.bed.exec(1, "echo 2000 >/run/pid_max; mount --bind /run/pid_max /proc/sys/kernel/pid_max")
        for limits, expected in ({"nofile": 99}, "1000"), ({"nproc": 1500}, "1500"):
            self.service("app", 1, SLEEP, limits=limits)
            c.run("deploy", "app")
            self.assertEqual(self.shell("bash -c 'ulimit -u'"), expected)

    def test_a_denied_start_names_the_key_that_lifts_it(self):
        c = self.cluster(1)
        c.bed.exec(1, "install -d -m 1777 /srv/drop; touch /tmp/socket")
        for level, command, advice in (("strict", "touch /srv/drop/x", "`sandbox: basic`"),
                                       ("basic", "cat /tmp/socket", "`sandbox: off`"),
                                       ("off", "touch /srv/x", "`user`")):
            self.service("app", 1, ["/bin/sh", "-c", command], sandbox=level)
            self.assertRegex(c.run("deploy", "app", check=3).stdout, "exit status 1 .*" + advice)

    def test_a_rootless_host_does_without_basic_and_refuses_strict(self):
        c = self.cluster(1, user="plain")
        self.service("app", 1, SLEEP, user="plain", sandbox="basic")
        c.run("deploy", "app")
        pid = self.pid()
        self.assertIn("sandbox", [one["check"] for one in c.json("doctor", check=(0, 2))["findings"]])
        self.service("app", 1, SLEEP, user="plain", sandbox="strict", upgrade={"order": "stop-first"})
        self.assertIn("does not run as root", c.run("apply", "--yes", check=65).stderr)
        self.assertEqual(self.pid(), pid)


class Restart(SandboxCase):
    def host(self, script):
        return self.c.bed.exec(1, f"set -e; {script}").stdout.strip()

    def list_after_crash(self, change, path):
        """Only a first crash is followed by a start at once, so each gets a new process."""
        self.c.run("restart", "app", "--yes")
        before = self.pid()
        self.host(f"{change.format(pid=before)}; kill -KILL {before}")
        after = wait_for(lambda: (pid := self.pid()) != before and pid, what="the restart")
        return self.host(f"ls /proc/{after}/root{path}")

    def test_it_keeps_the_namespace_only_while_a_new_one_would_be_the_same(self):
        c = self.cluster(1)
        self.host("mkdir -p /srv/drop /srv/disk; rm -rf /run/user")
        self.service("app", 1, SLEEP, sandbox="strict", mounts=[{"host": "/srv/drop", "inside": "/tmp/in/drop"}])
        c.run("deploy", "app")
        for change, path, expected in [
                ("touch /proc/{pid}/root/home/mark", "/home", "mark"),  # a new namespace has a new cover
                ("mv /srv/drop /srv/old; mkdir /srv/drop; touch /srv/drop/new", "/tmp/in/drop", "new"),
                ("cd /proc/{pid}/root/tmp; mv in renamed", "/tmp/in/drop", "new"),
                ("mkdir -p /run/user/7", "/run/user", ""),
                ("mount -t tmpfs none /srv/disk; touch /srv/disk/file", "/srv/disk", "file"),
                ("nsenter -m -t {pid} mount -t tmpfs none /srv/disk", "/srv/disk", "file")]:
            with self.subTest(change):
                self.assertEqual(self.list_after_crash(change, path), expected)

        listing = "ls -l " + " ".join(f"/proc/{pid}/fd" for pid in c.shim_pids(1)) + " || true"
        self.assertIn("mnt:", self.host(listing))
        c.run("stop", "app", "--yes")
        wait_for(lambda: "mnt:" not in self.host(listing), what="the end of the namespace")


class Arrival(SandboxCase):
    def deploy_as_before(self, c):
        """Its generation has neither a home nor a sandbox, as one of 0.12.0."""
        self.service("app", 1, SLEEP, sandbox="off")
        c.run("deploy", "app")
        c.bed.shutdown(1)
        for path in Path(c.root_path(1, INSTANCE)).glob("generations/*/spec*.json"):
            spec = json.loads(path.read_text("utf-8"))
            del spec["has_home"]
            path.write_text(json.dumps(spec), "utf-8")
        c.bed.boot(1)
        c.await_host(1)
        wait_for(lambda: c.instances("app", check=(0, 2))["app/0"]["state"] == "ready")

    def has_sandbox(self, host=1):
        [pid] = self.c.processes(host, "^/bin/sleep")
        return "hidepid" in self.c.bed.exec(host, "cat", f"/proc/{pid}/mounts").stdout

    def test_it_comes_only_with_new_processes_that_hide_no_file(self):
        c = self.cluster(2)
        self.deploy_as_before(c)
        pid = self.pid()
        keys = {"logs": {"keep": 3}, "place": {"hosts": ["host1", "host2"]}}
        self.service("app", 1, SLEEP, **keys)
        c.run("apply", "--yes")
        self.assertEqual(self.pid(), pid)
        self.assertFalse(self.has_sandbox(2))
        self.assertTrue(c.json("plan")["empty"])

        self.shell("mkdir /tmp/hsperfdata_app; touch /tmp/app.sock")
        self.service("app", 1, SLEEP, env={"NEW": "1"}, **keys)
        self.assertIn(" uses /tmp/app.sock. ", c.run("apply", "--yes", check=77).stderr)
        self.shell("rm /tmp/app.sock")
        c.run("apply", "--yes")
        self.assertTrue(self.has_sandbox() and self.has_sandbox(2))
        c.run("rollback", "app", "--yes")
        self.assertFalse(self.has_sandbox())

    def test_it_names_every_client_of_a_socket_that_it_would_hide(self):
        c = self.cluster(1)
        self.service("server", 1, ["/usr/bin/python3", "-c", SOCKET_SERVER], user="root",
                     health={"ready": {"exec": ["/usr/bin/test", "-S", "/tmp/db/sock"]}})
        c.run("deploy", "server")
        connected = {"run": ["/usr/bin/python3", "-c", SOCKET_CLIENT],
                     "health": {"ready": {"exec": ["/usr/bin/test", "-e", "connected.log"]}}}
        clients = {"connected": connected, "configured": {"run": SLEEP, "env": {"DB": "unix:///tmp/db/sock"}}}

        def apply(check, **keys):
            for name, own in clients.items():
                self.service(name, 1, **own, **keys)
            return c.run("apply", "--yes", check=check).stderr

        for name, own in clients.items():
            self.service(name, 1, **own, sandbox="off")
            c.run("deploy", name)
        refusal = apply(77, mounts=[{"host": "/srv"}])
        for name in clients:
            self.assertIn(f"{name}/0 on host1 uses /tmp/db/sock", refusal)
        apply(0, mounts=[{"host": "/tmp/db"}])


if __name__ == "__main__":
    unittest.main()
