"""Jobs with shards, retries, arguments and failover, and what a drain does to their runs."""

import unittest

from ci_runner import Runner
from failover_case import FAILOVER, FailureCase
from harness import SharedCluster, variants, wait_for
from serve_harness import Master

# Its first attempt fails if it is shard 1, and every attempt waits for the file `go`.
SHARD = """#!/bin/sh
name=/flags/NAME
echo "shard $*"
if [ "$1" = 1 ] && mkdir "$name.failed" 2>/dev/null; then exit 3; fi
touch "$name.begun.$1"
until [ -e "$name.go" ]; do sleep 0.05; done
touch "$name.done.$1"
"""
JOB = """
service: {name}
place: {{group: all, count: {count}}}
run: [bin/shard, "{{{{instance.index}}}}", "{{{{instance.count}}}}"]
schedule: {{cron: "0 0 1 1 *", retries: {retries}}}
"""


def deploy_job(c, name, count, retries=0, more=""):
    c.manifest(name, JOB.format(name=name, count=count, retries=retries) + more)
    c.release(name, "1", {"bin/shard": SHARD.replace("NAME", name)})
    c.run("deploy", name, "1")


class BatchWork(SharedCluster):
    HOSTS, SHARDS = variants((3, 4), (6, 20))[-1]

    def marked(self, name, mark):
        return sorted(int(path.suffix[1:]) for host in range(1, self.HOSTS + 1)
                      for path in (self.c.bed.live_root(host) / "flags").glob(f"{name}.{mark}.*"))

    def release_runs(self, name):
        for host in range(1, self.HOSTS + 1):
            self.c.bed.exec(host, "touch", f"/flags/{name}.go")

    def results(self, name):
        return [one["job"].get("last_run") for one in self.c.instances(name).values()]

    def problems(self, name):
        return [(one["kind"], one["index"]) for one in self.c.json("status", name, check=(0, 2))["problems"]]

    def test_shards_finish_through_a_failed_attempt_a_killed_client_and_a_drain(self):
        deploy_job(self.c, "sum", self.SHARDS, retries=1)
        everyone = list(range(self.SHARDS))
        client = self.c.start("start", "sum", "--now", "--", "-x", "[a,b]")
        self.assertTrue(any(f"shard 0 {self.SHARDS} -x [a,b]" in line for line in client.stdout))
        client.kill()
        client.communicate()
        wait_for(lambda: self.marked("sum", "begun") == everyone, what="the second attempt")

        drain = self.c.start("drain", "host1", "--yes", "--verbose")
        self.addCleanup(self.c.run, "undrain", "host1")
        self.assertTrue(any("waiting up to 10m for its run" in line for line in drain.stderr))
        self.release_runs("sum")
        _, errors = drain.communicate()
        self.assertEqual(drain.returncode, 0, errors)
        wait_for(lambda: all(self.results("sum")), what="all results")
        self.assertEqual([one["succeeded"] for one in self.results("sum")], [True] * self.SHARDS)
        self.assertEqual(self.marked("sum", "done"), everyone)
        self.assertEqual(self.problems("sum"), [])

    def test_status_names_a_failed_shard_and_a_lower_count_removes_the_highest(self):
        deploy_job(self.c, "part", 3)
        self.release_runs("part")
        runs = self.c.json("start", "part", "--now", check=2)["runs"]
        self.assertEqual([(one["succeeded"], one["output"]) for one in runs],
                         [(index != 1, [f"shard {index} 3"]) for index in range(3)])
        self.assertEqual(self.problems("part"), [("instance", 1)])
        self.c.edit("part", "count: 3", "count: 2")
        self.c.run("apply", "part", "--yes")
        self.assertEqual([one["output"] for one in self.c.json("start", "part", "--now")["runs"]],
                         [["shard 0 2"], ["shard 1 2"]])

    def test_a_run_that_a_move_ends_is_missed_until_one_succeeds(self):
        deploy_job(self.c, "late", 1)
        client = self.c.start("start", "late", "--now")
        wait_for(lambda: self.marked("late", "begun"), what="the run")
        self.c.run("migrate", "late/0", "--run-wait", "100ms")
        client.communicate()
        self.assertEqual(client.returncode, 2)
        self.assertEqual(self.problems("late"), [("missed-run", 0)])
        self.release_runs("late")
        self.c.run("start", "late", "--now")
        self.assertEqual(self.problems("late"), [])


class JobTokens(SharedCluster):
    HOSTS = 1

    def test_a_token_runs_a_job_and_passes_arguments_only_if_it_may_edit_run(self):
        self.c.manifest("say", "service: say\nplace: {hosts: [host1]}\nuser: nobody\nrelease: none\n"
                               "run: [/bin/echo, said]\nschedule: '0 0 1 1 *'\n")
        self.c.run("deploy", "say")
        master = self.enterContext(Master(self.c))
        master.await_leader()

        def runner(name, *options):
            return Runner(self.c.directory, master.url, self.c.run("token", "add", name, *options).stdout.strip())

        plain = runner("plain", "--role", "deploy", "--service", "say")
        self.assertIn("said", plain.run("start", "say", "--now").stdout)
        self.assertIn("may not pass arguments", plain.run("start", "say", "--now", "--", "more", check=77).stderr)
        editor = runner("editor", "--role", "deploy", "--service", "say", "--settings")
        self.assertIn("said more", editor.run("start", "say", "--now", "--", "more").stdout)
        self.assertIn("nothing to move", runner("mover", "--role", "operate").run("rebalance", "--yes").stdout)


class JobFailover(FailureCase):
    def missed_runs(self):
        return [one["text"] for one in self.c.json("status", "sum", check=None)["problems"]
                if one["kind"] == "missed-run"]

    def test_a_job_fails_over_with_the_loss_of_its_run_and_its_old_host_does_not_keep_it(self):
        deploy_job(self.c, "sum", 1, more=FAILOVER)
        self.c.run("migrate", "sum/0", "--to", "host3")
        master = self.master()
        client = self.c.start("start", "sum", "--now")
        wait_for(lambda: master.get("instances", service="sum")["instances"][0]["job"].get("running_since"),
                 what="the run")
        client.kill()
        client.communicate()
        self.c.bed.kill(3)
        master.await_log("sum/0: failed over to host")
        self.c.bed.boot(3)
        self.await_states(master, {3: "up"})

        def hosts():
            return [one["host"] for one in self.c.json("status", "sum", check=None)["instances"]]

        wait_for(lambda: hosts() == ["host1"], what="the removal of the old copy")
        self.assertEqual(master.act("cluster/rebalance", dry_run=True)["result"]["moves"], [])
        [missed] = self.missed_runs()
        self.assertIn("was lost with host3", missed)
        self.c.bed.exec(1, "touch", "/flags/sum.go")
        self.c.run("start", "sum", "--now")
        self.assertEqual(self.missed_runs(), [])

    def test_a_move_off_an_unreachable_host_does_not_vouch_for_the_last_run(self):
        deploy_job(self.c, "sum", 1)
        self.c.run("migrate", "sum/0", "--to", "host3")
        self.c.bed.kill(3)
        self.c.run("migrate", "sum/0", "--skip-unreachable", "--allow-degraded", check=4)
        [missed] = self.missed_runs()
        self.assertIn("not known, because host3 did not answer", missed)


if __name__ == "__main__":
    unittest.main()
