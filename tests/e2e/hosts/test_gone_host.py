"""A host is lost for good, and taken out of the inventory."""

import re
import unittest

from simulated import Scenarios, real_hosts


class GoneHostTest(Scenarios):
    HOSTS = 4  # the last is no member of the registry

    def test_what_it_had_is_given_up_and_everything_else_goes_on(self):
        for service in ("left", "back"):
            self.deployed(service, place="{hosts: [host1, host2, host4]}")
        self.deployed("halted", place="{group: all, count: 1}")
        if self.c.instances("halted")["halted/0"]["host"] != "host4":
            self.c.run("migrate", "halted/0", "--to", "host4")
        self.c.run("stop", "-y", "halted")
        self.c.bed.kill(4)
        for service in ("left", "back"):
            self.c.edit(service, "host1, host2, host4", "host1, host2")
        path = f"{self.c.inventory}/cluster.yaml"
        with open(path) as file:
            text = file.read()
        shorter = re.sub(r"(?m)^ *host4:.*\n", "", text)
        self.assertNotEqual(shorter, text)
        with open(path, "w") as file:
            file.write(shorter)

        # Before the registry is told, a restart goes on without it.
        self.assertIn("host4", self.c.run("restart", "left").stderr)
        self.c.run("apply", "left", check=64)  # nobody is there to be asked
        self.c.run("apply", "-y", "left")
        self.assertEqual([e["instance"] for e in self.c.endpoints("left")], ["left/0", "left/1"])
        self.assertEqual(self.c.run("restart", "left").stderr.count("host4"), 0)
        self.assertIn("nothing to do", self.c.run("apply", "left").stdout)

        # What was stopped there before cannot be started there any more, nor anywhere else but by name.
        self.assertIn("'clusterctl migrate halted/0' starts it elsewhere", self.c.run("start", "halted", check=64).stderr)
        self.c.run("migrate", "halted/0")
        self.assertEqual(self.c.versions("halted"), ["1.0.0"])

        # The version to go back to was placed there, too; it goes where the service is now.
        self.c.release("back", "1.1.0")
        self.c.run("deploy", "back", "1.1.0")
        self.assertNotIn("host4", self.c.run("rollback", "back").stderr)
        self.assertEqual(self.c.versions("back"), ["1.0.0", "1.0.0"])

    def set_key(self, key, value):
        """A line of cluster.yaml, in place of one with the same key."""
        path = f"{self.c.inventory}/cluster.yaml"
        with open(path) as file:
            text = re.sub(f"(?m)^{key}:.*\\n", "", file.read())
        with open(path, "w") as file:
            file.write(f"{text}{key}: {value}\n")

    def views(self, service):
        self.set_key("views", f"[{{plain: {service}.txt, service: {service}, hosts: [host3]}}]")

    def test_nothing_that_an_unreachable_proxy_sends_clients_to_is_stopped(self):
        self.views("fronted")
        self.deployed("fronted")
        before = self.c.instances("fronted")
        self.c.release("fronted", "1.1.0")
        self.c.bed.cut(3, 0)
        self.addCleanup(self.c.bed.heal, 3, 0)
        done = self.c.run("deploy", "fronted", "1.1.0", check=4)
        self.assertRegex(done.stderr, "nothing was changed: host3: it has a view of fronted that cannot be updated: .*no answer")
        for order in (["deploy", "fronted", "1.1.0"], ["restart", "fronted"]):
            self.assertIn("host3: it has a view of fronted", self.c.run("--dry-run", *order, check=4).stderr)
        self.assertEqual({i: s["pid"] for i, s in self.c.instances("fronted", check=4).items()},
                         {i: s["pid"] for i, s in before.items()})
        self.assertIn("host3: it has a view of fronted", self.c.run("deploy", "fronted", "1.1.0", "--skip-unreachable", check=None).stderr)
        self.assertEqual(self.c.versions("fronted"), ["1.1.0", "1.1.0"])

    @real_hosts
    def test_what_a_proxy_was_told_of_before_it_was_cut_off_is_not_stopped(self):
        self.views("told")
        self.deployed("told")
        self.c.release("told", "1.1.0")
        self.addCleanup(self.c.bed.heal, 3, 0)
        _, done = self.c.run_faulty(2, "exec", "deploy", "told", "1.1.0", name="publish", command=lambda: self.c.bed.cut(3, 0))
        self.assertEqual(done.returncode, 5, done.stderr)
        self.assertEqual(self.c.versions("told"), ["1.0.0", "1.1.0"])
        with open(self.c.live_path(3, "registry/views/told.txt")) as file:
            self.assertEqual(sorted(file.read().split()),
                             sorted(f"{e['address']}:{e['ports']['main']}" for e in self.c.endpoints("told")))
        self.c.bed.heal(3, 0)
        self.c.run("deploy", "told", "1.1.0")
        self.assertEqual(self.c.versions("told"), ["1.1.0", "1.1.0"])

    def test_what_went_on_while_its_host_was_away_is_published_where_it_belongs_again(self):
        def front(hosts):
            self.set_key("groups", f'{{front: "{hosts}"}}')

        front("host[1-2]")
        self.deployed("grouped", place="{group: front, per_host: 1}")
        self.c.bed.cut(2, 0)
        self.addCleanup(self.c.bed.heal, 2, 0)
        front("host1")
        self.c.run("apply", "grouped", "-y", "--skip-unreachable", check=None)
        self.assertEqual(len(self.c.endpoints("grouped")), 1)
        self.c.bed.heal(2, 0)
        front("host[1-2]")
        self.c.run("apply", "grouped", "-y")
        self.assertEqual(len(self.c.endpoints("grouped")), 2)
        self.assertIn("nothing to do", self.c.run("apply", "grouped", "-y").stdout)


if __name__ == "__main__":
    unittest.main()
