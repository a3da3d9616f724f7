"""Reservations, `apart`, zones and `rebalance`. A simulated host has 4 GiB."""

import unittest

from simulated import Scenarios, real_hosts, simulated_hosts

ZONED = "{group: all, count: %d, spread: zone}"


class TightHosts(Scenarios):
    HOSTS = 4
    SHARES_HOSTS = False  # each service changes where the next ones go

    def furnish(self):
        with open(f"{self.c.inventory}/cluster.yaml") as file:
            text = file.read()
        for host, zone in enumerate("aabb", 1):
            text = text.replace(f"host{host}: {{", f"host{host}: {{labels: {{zone: {zone}}}, ")
        self.c.write("cluster.yaml", text)

    def hosts(self, service):
        return sorted(one["host"] for one in self.c.endpoints(service))

    def problems(self):
        return {one["kind"]: one for one in self.c.json("status")["problems"]}

    @simulated_hosts
    def test_a_reservation_that_does_not_fit_is_refused_but_blocks_no_drain(self):
        self.deployed("big", place="{group: all, count: 4}", more="limits: {memory: 4G, reserve: 3G}\n")
        self.assertIn("host1 lacks 2.0 GiB", self.c.run("scale", "big", "5", check=77).stderr)
        self.c.run("migrate", "big/0", "--to", "host2", check=77)
        pids = self.pids("big")
        self.c.edit("big", "4G, reserve: 3G", "4G, reserve: 4G")
        self.c.run("apply", "big")
        self.assertEqual(self.pids("big"), pids)

        self.c.web("more", place="{group: all, count: 1}", more="limits: {reserve: 1G}\n")
        self.c.release("more", "1.0.0")
        self.c.run("deploy", "more", "1.0.0", check=77)
        self.assertIn("reservations add up", self.c.run("deploy", "more", "1.0.0", "--overcommit").stderr)
        self.assertIn("memory", self.problems()["overcommitted"]["text"])
        self.c.run("drain", "host4", "--yes")

    @simulated_hosts
    def test_rebalance_fills_empty_hosts_once(self):
        self.c.run("drain", "host3", "host4", "--yes")
        for name in "one", "two":
            self.deployed(name, place=ZONED % 4, more="limits: {memory: 1500M}\n")
        self.deployed("pinned")
        self.c.run("undrain", "host3", "host4")
        self.assertEqual(set(self.problems()), {"crowded", "overcommitted"})

        foreseen = self.c.json("rebalance", "--dry-run")
        self.assertEqual([one["instance"] for one in foreseen["skipped"]], ["pinned/0", "pinned/1"])
        self.assertEqual(self.c.json("rebalance", "--yes")["moves"], foreseen["moves"])
        for name in "one", "two":
            self.assertEqual(self.hosts(name), ["host1", "host2", "host3", "host4"])
        self.assertEqual(self.problems(), {})
        self.assertEqual(self.c.json("rebalance", "--yes")["moves"], [])

    def test_a_drain_of_several_hosts_moves_nothing_among_them(self):
        self.deployed("web", place=ZONED % 2)
        first, second = self.c.json("drain", "host1", "host2", "--yes")["hosts"]
        self.assertEqual(first["services"][0]["moves"][0]["to"], "host4")
        self.assertEqual(second["services"], [])
        self.c.run("undrain", "host2", "host1", "--back")
        self.assertEqual(self.hosts("web"), ["host1", "host3"])

    def test_the_zone_that_a_drain_empties_is_no_unmet_spread(self):
        self.deployed("web", place=ZONED % 4)
        for options in ["--dry-run"], ["--yes"]:
            self.assertNotIn("spread", self.c.run("drain", "host1", "host2", *options).stderr)

    def test_a_folded_plan_calls_an_update_an_update(self):
        for name in "one", "two", "three":
            self.deployed(name, place=ZONED % 2)
            self.c.edit(name, "grace: 3s", "grace: 4s")
        text = self.c.run("plan", check=(0, 2)).stdout
        self.assertIn("the same for 3 services", text)
        self.assertIn("~ update (", text)

    def test_a_lower_count_leaves_no_zone_empty(self):
        self.c.run("drain", "host3", "host4", "--yes")
        self.deployed("web", place=ZONED % 2)
        self.c.run("undrain", "host3", "host4")
        self.c.run("scale", "web", "4")
        self.c.run("scale", "web", "--reset", "--yes")
        self.assertEqual(sorted(one["spread"] for one in self.c.endpoints("web")), ["a", "b"])

    def test_an_added_spread_or_apart_is_not_silently_unmet(self):
        self.deployed("web", place="{group: all, count: 2}")
        self.deployed("orders", place="{hosts: [host1]}")
        pids = self.pids("web")
        self.c.edit("web", "count: 2", "count: 2, spread: zone, apart: [orders]")
        warnings = self.c.run("apply", "web").stderr
        self.assertIn("zone a has 2 of its instances", warnings)
        self.assertIn("shares host1 with orders", warnings)
        self.assertEqual(self.pids("web"), pids)
        self.assertEqual([one["spread"] for one in self.c.endpoints("web")], ["a", "a"])
        self.assertIn("migrate web/", self.problems()["crowded"]["next"][0]["command"])
        self.c.write("../book.yaml", "play: p\nsteps: [{rebalance: {service: web}}]\n")
        self.c.run("play", f"{self.c.directory}/book.yaml", "--yes")
        self.assertEqual(self.hosts("web"), ["host2", "host3"])

    def test_a_rollout_goes_zone_by_zone(self):
        self.deployed("web", place=ZONED % 4)
        self.c.release("web", "1.1.0")
        self.c.run("deploy", "web", "1.1.0")
        hosts = [one["host"] for one in self.c.endpoints("web")]
        starts = [hosts[one["index"]] for one in self.c.events() if one["kind"] == "start"]
        self.assertEqual(starts[4:], ["host1", "host2", "host3", "host4"])

    @simulated_hosts
    def test_the_cost_of_a_zone_is_known_before_the_change(self):
        self.deployed("web", place=ZONED % 4, more="failover: true\nlimits: {reserve: 2G}\n")
        self.assertNotIn("losing zone", self.c.run("plan").stderr)
        self.c.edit("web", "2G", "3G")
        self.assertIn("losing zone b leaves 6.0 GiB unplaced", self.c.run("plan", check=None).stderr)

    @real_hosts
    def test_prefer_restarts_nothing_and_sync_follows_a_label(self):
        self.deployed("index", place=ZONED % 2)
        self.deployed("search", place=ZONED % 2, more="connect: {index: {service: index}}\n")
        pids = self.pids("search")
        self.c.edit("search", "service: index}", "service: index, prefer: zone}")
        self.c.run("apply", "search")
        self.assertEqual(self.pids("search"), pids)
        with open(f"{self.c.inventory}/cluster.yaml") as file:
            text = file.read()
        self.c.write("cluster.yaml", text.replace("zone: b", "zone: c"))
        self.c.run("sync")
        self.assertEqual([one["spread"] for one in self.c.endpoints("index")], ["a", "c"])

    def test_validate_refuses_keys_that_cannot_work(self):
        self.c.web("index", place="{group: all, count: 2}")
        for place, more, error in (
                ("{group: all, apart: [search]}", "", "names itself"),
                ("{group: all, apart: [indx]}", "", 'there is no service "indx"'),
                (ZONED % 2, "connect: {i: {service: index, prefer: zone}}", "`spread: zone` in the place of index"),
                (ZONED % 2, "connect: {i: {service: index, instance: 0, prefer: zone}}", "one instance")):
            self.c.web("search", place=place, more=more)
            done = self.c.run("validate", check=65)
            self.assertIn(error, done.stdout + done.stderr)

    def test_a_job_leaves_an_unreachable_host_only_if_it_may_run_twice(self):
        self.c.manifest("job", "service: job\nplace: {group: all}\nrun: [bin/server]\nschedule: '@daily'\n")
        self.c.release("job", "1.0.0")
        self.c.run("deploy", "job", "1.0.0")
        self.deployed("web", place="{group: all, count: 4}")
        self.c.run("migrate", "job/0", "--to", "host4")
        self.c.bed.cut(4)
        move = "migrate", "job/0", "--skip-unreachable"
        self.assertIn("--allow-degraded", self.c.run(*move, check=77).stderr)
        drained = self.c.json("drain", "host4", "--skip-unreachable", "--yes", check=4)
        self.assertEqual([one["service"] for one in drained["services"]], ["web"])
        self.assertIn("may run twice", self.c.run(*move, "--allow-degraded", check=4).stderr)


class ZonesInTop(Scenarios):
    HOSTS = 4
    furnish = TightHosts.furnish

    @real_hosts  # `top` asks the hosts from threads, and the simulator has only one
    def test_top_names_the_zones_that_can_be_lost(self):
        self.deployed("web", place=ZONED % 2, more="failover: true\nlimits: {reserve: 64M}\n")
        self.assertIn("zone a or b can be lost", self.c.run("top", "-n", "1", "--interval", "100ms").stdout)


if __name__ == "__main__":
    unittest.main()
