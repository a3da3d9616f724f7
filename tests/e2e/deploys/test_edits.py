"""An edit or a rollout is proved before its command exits 0."""

import unittest

from simulated import Scenarios, real_hosts

IDLE = "while :; do sleep 1; done"


class Edits(Scenarios):
    HOSTS = 3

    def pids(self, service):
        return {name: one["pid"] for name, one in self.c.instances(service, check=None).items()}

    def script(self, service, text, manifest, versions="1"):
        """Deploys a shell script on host1."""
        self.c.manifest(service, f"service: {service}\nuser: root\nrun: [bin/run]\n{manifest}")
        for version in versions:
            self.c.release(service, version, {"bin/run": f"#!/bin/sh\n{text}\n{IDLE}\n"})
        self.c.run("deploy", service, "1")

    def web(self, service, **options):
        self.c.web(service, **options)
        for version in "12":
            self.c.release(service, version)
        self.c.run("deploy", service, "1")

    def test_an_instance_that_is_down_does_not_veto_an_update(self):
        c = self.c
        c.web("api", place="{hosts: [host1, host2, host3]}")
        c.release("api", "1", crashes_if="exists('/etc/broken')")
        c.run("deploy", "api", "1")
        c.bed.exec(1, "touch", "/etc/broken")
        c.run("signal", "KILL", "api/0")
        c.wait_for(lambda: c.instances("api", check=None)["api/0"]["restarts"] > 1, what="the crashes")
        before = self.pids("api")
        c.edit("api", "grace: 3s", "grace: 4s")
        c.run("apply", "api", "--yes", check=2)
        c.bed.exec(1, "rm", "/etc/broken")
        [plan] = c.json("plan", "api")["services"]
        self.assertEqual(plan["kept"], ["api/1", "api/2"])
        self.assertEqual([self.pids("api")[name] for name in plan["kept"]], [before[name] for name in plan["kept"]])

    def test_a_client_that_is_deployed_during_a_rollout_follows_the_later_batches(self):
        c = self.c
        self.web("back")
        c.template("front.conf", "port = {{port.main}}\n{{#services.back}}back {{port.main}}\n{{/services.back}}")

        def colleague():
            c.web("front", place="{hosts: [host3]}", more="depends_on: [back]\non_change: {back: restart}\n")
            c.edit("front", "app.conf.mustache", "front.conf")
            c.release("front", "1")
            c.run("deploy", "front", "1")

        _, done = c.run_faulty(2, "exec", "deploy", "back", "2", name="start", command=colleague)
        self.assertEqual(done.returncode, 0, done.stderr)
        listed = c.get(c.endpoints("front")[0])[1]["conf"].splitlines()[1:]
        self.assertEqual(listed, [f"back {one['ports']['main']}" for one in c.endpoints("back")])

    def test_a_check_follows_the_endpoints_of_its_dependency_without_a_restart(self):
        c = self.c
        self.web("store")
        check = '{exec: [/bin/true, "{{#services.store}}{{port.main}} {{/services.store}}"]}'
        c.web("user", place="{hosts: [host3]}", more="depends_on: [store]\non_change: {store: restart}\n")
        c.edit("user", "  start_timeout:", f"  live: {check}\n  start_timeout:")
        c.release("user", "1")
        c.run("deploy", "user", "1")
        before = self.pids("user")
        c.run("deploy", "store", "2")
        self.assertTrue(c.json("plan", "user")["empty"])
        self.assertEqual(self.pids("user"), before)

    def test_a_member_that_was_stopped_during_a_move_starts_with_the_new_peers(self):
        c = self.c
        c.template("ring.conf", "port = {{port.main}}\n{{#peers}}{{host}}\n{{/peers}}")
        c.web("ring", place="{group: all, count: 2}", more="reload: {signal: WINCH}\n")
        c.edit("ring", "app.conf.mustache", "ring.conf")
        c.release("ring", "1")
        c.run("deploy", "ring", "1")
        first, second = (one["host"] for one in c.endpoints("ring"))
        [free] = {"host1", "host2", "host3"} - {first, second}
        c.run("stop", "ring/0", "--yes")
        c.run("migrate", "ring/1", "--to", free, "--yes")
        c.run("start", "ring/0")
        self.assertEqual(c.get(c.endpoints("ring")[0])[1]["conf"].splitlines()[1:], [first, free])

    @real_hosts
    def test_a_liveness_check_must_pass_five_times(self):
        c = self.c
        self.script("flaky", "", "place: {hosts: [host1]}\nupgrade: {observe: 0s}\n")
        count = "echo >>/run/asked; test $(wc -l </run/asked) != 5"
        c.append("services/flaky.yaml", f"health: {{live: {{exec: [sh, -c, '{count}'], interval: 1m, timeout: 1m}}}}\n")
        before = self.pids("flaky")
        self.assertIn("fails the new `health.live`", c.run("apply", "flaky", "--yes", check=3).stdout)
        c.run("apply", "flaky", "--yes")
        self.assertEqual(self.pids("flaky"), before)

    @real_hosts
    def test_bounds_that_every_process_exceeds_are_refused(self):
        c = self.c
        self.script("slow", "held=$(seq 500000); sleep 1; touch /run/slow",
                    "place: {hosts: [host1]}\nupgrade: {observe: 0s}\nrestart: {memory: {above: 1G}}\n"
                    "health: {ready: {exec: [test, -e, /run/slow]}, start_timeout: 5m}\n")
        before = self.pids("slow")
        c.edit("slow", "5m", "200ms")
        c.edit("slow", "1G", "1M")
        refused = c.run("apply", "slow", "--yes", check=77)
        for text in "`restart.memory` is", "`health.start_timeout` is 200ms", "deploy slow 1 --force":
            self.assertIn(text, refused.stdout + refused.stderr)
        c.edit("slow", "200ms", "4m")
        c.edit("slow", "1M", "500M")
        c.run("apply", "slow", "--yes")
        self.assertEqual(self.pids("slow"), before)

    @real_hosts
    def test_a_rollout_asks_its_first_instance_again_before_the_commit(self):
        # The start of late/1 makes late/0 fail. The rollout ends long before that is a lapse.
        check = 'test "$CLUSTERCTL_VERSION $CLUSTERCTL_INSTANCE" != "2 late/0" -o ! -e /run/late'
        self.script("late", 'test "$CLUSTERCTL_VERSION $CLUSTERCTL_INSTANCE" = "2 late/1" && touch /run/late',
                    "place: {hosts: [host1], per_host: 2}\nupgrade: {batch: 1, observe: 100ms, drain: 0s}\n"
                    f"health: {{ready: {{exec: [sh, -c, '{check}'], interval: 3s, timeout: 3s}}}}\n", "12")
        self.assertIn("now fails its readiness check", self.c.run("deploy", "late", "2", check=(2, 3)).stdout)


class Advertise(Scenarios):
    HOSTS = 1

    @real_hosts
    def test_a_new_address_is_planned_and_published_only_if_it_answers(self):
        c = self.c
        c.web("web", place="{hosts: [host1]}")
        c.release("web", "1")
        c.run("deploy", "web", "1")
        old = c.bed.addr(1)
        c.edit("../cluster", f"address: {old}", f"advertise: 'fd77::1', address: {old}")
        c.bed.exec(1, "ip addr add fd77::1/64 dev eth0 nodad")  # the program listens only on IPv4
        c.run("apply", "--yes", check=77)
        for command in ["sync"], ["restart", "web", "--yes"], ["stop", "web", "--yes"], ["start", "web"]:
            c.run(*command)
            self.assertIn([one["address"] for one in c.endpoints("web")], ([old], []))

        c.edit("../cluster", "'fd77::1'", "10.99.0.1")
        c.bed.exec(1, "ip addr add 10.99.0.1/24 dev eth0")
        self.assertEqual(len(c.json("plan")["services"][0]["addresses"]), 1)
        c.run("apply", "--yes")
        self.assertEqual(c.endpoints("web")[0]["address"], "10.99.0.1")


if __name__ == "__main__":
    unittest.main()
