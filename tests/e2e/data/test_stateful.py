"""Stateful services on real hosts: Redis keeps its keys through upgrades, moves and interruptions."""

import glob
import os
import unittest

from harness import IS_FULL, SharedCluster, variants, wait_for

# It writes its file only when it stops.
REDIS = """
service: {service}
release: none
place: {place}
run: [/usr/bin/redis-server, --port, "{{{{port.main}}}}", --save, "3600 1", --protected-mode, "no"]
ports: {{main: auto}}
health: {{ready: {{tcp: main}}, start_timeout: 60s}}
upgrade: {{drain: 1s}}
"""


class RedisCluster(SharedCluster):
    def redis(self, service, place="{group: all, count: 1}", more="stateful: true\n", is_renamed=False):
        """Under another name, the shim does not know that the server saves when it stops."""
        self.c.manifest(service, REDIS.format(service=service, place=place) + more)
        if is_renamed:
            for host in 1, 2, 3:
                self.c.bed.exec(host, "cp -f /usr/bin/redis-server /etc/store")
            self.c.edit(service, "/usr/bin/redis-server", "/etc/store")
        self.c.run("deploy", service)
        self.addCleanup(os.remove, f"{self.c.inventory}/services/{service}.yaml")
        self.addCleanup(self.c.run, "retire", service, "--yes")

    def ask(self, service, *command):
        """The number of the host that serves, and its answer."""
        (endpoint,) = self.c.endpoints(service)
        return self.ask_at(endpoint, *command)

    def ask_at(self, endpoint, *command):
        host = int(endpoint["host"][-1])
        return host, self.c.bed.exec(host, "redis-cli", "-p", str(endpoint["ports"]["main"]), *command).stdout.strip()

    def running(self):
        return [host for host in (1, 2, 3) if self.c.processes(host, "^[^ ]*redis-server")]

    def data(self, host, service):
        return self.c.live_path(host, f"services/{service}/instances/0/data")


class MoveTest(RedisCluster):
    def test_every_kind_of_move_takes_the_data_along(self):
        c = self.c
        self.redis("kv", "{hosts: [host1]}", "stateful: true\nuser: nobody\n")
        self.ask("kv", "incr", "n")
        c.run("deploy", "kv", "--force")
        self.assertEqual(self.ask("kv", "incr", "n"), (1, "2"))

        c.edit("kv", "host1", "host2")
        self.assertIn("its data is copied", c.run("apply", "kv").stdout)
        self.assertEqual(self.ask("kv", "incr", "n"), (2, "3"))
        [left] = glob.glob(self.data(1, "kv") + ".old-moved-*")
        original, copy = (os.stat(path + "/dump.rdb") for path in (left, self.data(2, "kv")))
        self.assertEqual((copy.st_uid, copy.st_mode), (original.st_uid, original.st_mode))

        c.edit("kv", "{hosts: [host2]}", "{group: all, count: 1}")
        c.run("apply", "kv")
        c.run("drain", "host2", "--yes")
        self.assertTrue(os.path.exists(left))
        c.run("undrain", "host2")
        self.assertEqual(self.ask("kv", "incr", "n"), (1, "4"))
        self.assertEqual(self.running(), [1])

    def test_undrain_back_takes_the_newest_data_along(self):
        def count():
            return sorted(self.ask_at(endpoint, "incr", "n") for endpoint in self.c.endpoints("spread"))

        self.redis("spread", "{group: all, count: 3}")
        count()
        self.c.run("drain", "host2", "--yes")
        self.assertNotIn(2, [host for host, _ in count()])
        self.c.run("undrain", "host2", "--back")
        self.assertEqual(count(), [(1, "3"), (2, "3"), (3, "3")])

    def test_a_target_that_does_not_start_leaves_the_source_serving(self):
        c = self.c
        self.redis("picky", more="stateful: true\nhooks: {pre_start: [/usr/bin/test, '{{host.name}}', '!=', host2]}\n")
        self.ask("picky", "incr", "n")
        c.run("migrate", "picky/0", "--to", "host2", check=3)
        self.assertEqual(self.ask("picky", "incr", "n"), (1, "2"))

    def test_leaving_an_unreachable_host_needs_without_data(self):
        c = self.c
        self.redis("lost")
        c.bed.kill(1)
        try:
            move = ["migrate", "lost/0", "--to", "host2"]
            self.assertIn("--without-data", c.run(*move, "--skip-unreachable", check=77).stderr)
            self.assertIn("moves without its data", c.run(*move, "--without-data", check=4).stderr)
        finally:
            c.bed.boot(1)
        wait_for(lambda: c.run("sync", check=None).returncode == 0 and self.running() == [2], what="the old copy's end")

    def test_a_retired_service_comes_back_on_the_host_with_its_newest_data(self):
        self.redis("again")
        self.c.run("migrate", "again/0", "--to", "host3")
        self.ask("again", "incr", "n")
        self.c.run("retire", "again", "--yes")
        self.c.run("deploy", "again")
        self.assertEqual(self.ask("again", "incr", "n"), (3, "2"))
        self.c.run("retire", "again", "--yes")
        self.c.edit("again", "{group: all, count: 1}", "{hosts: [host1]}")
        self.c.run("deploy", "again")
        self.assertEqual(self.ask("again", "incr", "n"), (1, "3"))

    def test_a_kill_at_the_end_of_the_grace_is_reported(self):
        self.redis("slow", more="stateful: true\nstop: {signal: HUP, grace: 100ms}\n")
        self.assertIn("may not have saved its data", self.c.run("deploy", "slow", "--force").stderr)

    def test_a_service_without_the_key_is_known_by_its_first_file(self):
        c = self.c
        self.redis("cache", more="", is_renamed=True)
        self.assertIn("further upgrades stop it first", c.run("deploy", "cache", "--force").stderr)
        self.ask("cache", "set", "kept", "yes")
        c.run("deploy", "cache", "--force")
        self.assertEqual(self.ask("cache", "get", "kept"), (1, "yes"))
        self.assertIn("stateful: true", c.run("migrate", "cache/0", "--to", "host2", check=77).stderr)

    def test_a_move_names_the_first_file_that_it_leaves_behind(self):
        self.redis("unsaved", more="", is_renamed=True)
        self.assertRegex(self.c.run("migrate", "unsaved/0").stderr, r"has left dump.rdb on host\d behind")


class InterruptedMoveTest(RedisCluster):
    OPTIONS = {"real_disks": IS_FULL}

    def test_a_blackout_during_a_move_loses_no_write(self):
        c = self.c
        self.redis("saved")
        for count, step in enumerate(("copy data", "install data", "start", "commit move", "publish", "forget",
                                      "record")):
            with self.subTest(step):
                source, _ = self.ask("saved", "incr", "n")
                _, done = c.run_faulty(1, "kill", "migrate", "saved/0", "--to", f"host{source % 3 + 1}", name=step)
                self.assertEqual(done.returncode, -9)
                for change in c.bed.kill, c.bed.boot, c.await_host:
                    for host in 1, 2, 3:
                        change(host)
                wait_for(lambda: c.run("sync", check=None).returncode == 0, what="a sync")
                wait_for(lambda: c.run("status", "--strict", check=None).returncode == 0, what="the instance")
                owner, value = self.ask("saved", "get", "n")
                self.assertEqual((self.running(), value), ([owner], str(count + 1)))

    def test_a_killed_move_loses_no_write(self):
        c = self.c
        self.redis("kv")
        # The step before which the move is killed, and whether the target owns the data by then.
        steps = variants(("commit move", False), ("publish", True), ("copy data", False), ("forget", True),
                         ("withdraw", False), ("drain", False), ("stop", False), ("install data", False),
                         ("start", False), ("observe", False), ("record", True), least=2)
        for count, (step, has_moved) in enumerate(steps):
            with self.subTest(step):
                source, _ = self.ask("kv", "incr", "n")
                target = source % 3 + 1
                _, done = c.run_faulty(1, "kill", "migrate", "kv/0", "--to", f"host{target}", name=step)
                self.assertEqual(done.returncode, -9)
                self.assertLessEqual(len(self.running()), 1)
                if step == "publish":  # the source is stopped, and still installed
                    c.bed.kill(source)
                    c.bed.boot(source)
                    c.await_host(source)
                    self.assertNotIn(source, self.running())
                wait_for(lambda: c.run("sync", check=None).returncode == 0, what="a sync")
                owner = target if has_moved else source
                self.assertEqual(self.ask("kv", "get", "n"), (owner, str(count + 1)))
                self.assertEqual(self.running(), [owner])
                self.assertEqual([one["host"] for one in c.json("status", "kv")["instances"]], [f"host{owner}"])

    def test_a_killed_apply_copies_again_when_it_is_repeated(self):
        c = self.c
        self.redis("db", "{hosts: [host1]}")
        self.ask("db", "incr", "n")
        c.edit("db", "host1", "host3")
        c.run_faulty(1, "kill", "apply", "db", name="commit move")
        self.assertIn("data copied and verified", c.run("apply", "db").stderr)
        self.assertEqual(self.ask("db", "get", "n"), (3, "1"))
        self.assertEqual(self.running(), [3])


if __name__ == "__main__":
    unittest.main()
