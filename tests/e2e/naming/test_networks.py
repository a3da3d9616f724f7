"""Private addresses, local ports, firewalls and tunnels."""

import concurrent.futures
import http.client
import json
import os
import socket
import unittest

from harness import interrupt, wait_for
from network_harness import NetworkCase


class AddressTest(NetworkCase):
    def test_health_checks_follow_an_advertise_address_that_is_added_later(self):
        c = self.cluster(1)
        self.server(1)
        c.run("deploy", "db")
        private = self.second_address(1)
        self.add_address(1, private)
        self.advertise(1, private)
        for command in ["sync"], ["restart", "db", "--yes"]:
            c.run(*command)
            self.assertEqual(c.endpoints("db")[0]["address"], c.bed.addr(1))
        c.run("apply", "--yes")
        self.assertEqual(c.endpoints("db")[0]["address"], private)
        self.assertEqual(self.greeting(1, 5432, private), f"host1 {private}")
        c.bed.exec(1, f"ip address del {private}/32 dev eth0")
        self.assertIn("which its host does not have", str(c.json("status")["problems"]))

    def test_config_file_none_reads_no_file(self):
        c = self.cluster(1)
        c.edit("../cluster", json.dumps(f"{c.directory}/only-home.ssh_config"), "none")
        os.mkdir(f"{c.directory}/.ssh")
        c.write("../.ssh/config", "Port 1\n")
        self.assertIn("1 of 1", c.run("ping").stdout)

    def test_a_link_reaches_a_local_port_and_both_ends_stay_together(self):
        c = self.cluster(2)
        local = {"ports": {"main": {"port": 5432, "local": True}}}
        self.server(1, "127.0.0.1", **local)
        self.client(1)
        c.run("apply", "--yes", "--set", "db=system")
        self.assertEqual(self.greeting(1, self.link_port()), f"host1 {c.bed.addr(1)}")

        self.server(2, "127.0.0.1", **local)
        self.assertIn("app may run without db on host1", c.run("deploy", "db", check=65).stderr)
        self.client(2)
        for alone in ("deploy", "db"), ("deploy", "app"), ("apply", "db", "--yes"):
            done = c.run(*alone, check=77)
            self.assertIn("would run without it", done.stdout + done.stderr)
        self.advertise(2, self.second_address(2))  # as behind NAT, the host does not have it
        c.run("apply", "--yes")
        self.assertEqual(self.greeting(2, self.link_port()), f"host2 {c.bed.addr(2)}")

    def test_a_public_address_behind_a_firewall_gets_no_warning(self):
        c = self.cluster(1)
        self.add_address(1, "203.0.113.7")
        c.bed.exec(1, "nft", "add table inet t; add chain inet t c { type filter hook input priority 0; }; "
                             "add rule inet t c iif != lo tcp dport 5432 drop")
        self.server(1, "0.0.0.0")
        self.client(1)
        self.assertNotIn("public address", c.run("deploy", "db").stderr)

    def test_an_internal_service_on_a_public_address_gets_a_warning(self):
        c = self.cluster(1)
        self.add_address(1, "203.0.113.7")  # nothing connects to it
        warning = "listens on the public address 203.0.113.7:5432"
        self.server(1, "0.0.0.0")
        self.client(1)
        for service in "db", "app":
            self.assertIn(warning, c.run("deploy", service).stderr)
        self.assertIn(warning, str(c.json("doctor")["findings"]))
        self.server(1, "0.0.0.0", ports={"main": {"port": 5432, "public": True}})
        self.assertNotIn("public", str(c.json("doctor")["findings"]))
        self.server(1)
        c.run("apply", "--yes")
        self.assertNotIn("public", str(c.json("doctor")["findings"]))


class FirewallTest(NetworkCase):
    def blocked(self):
        return [one for one in self.c.json("status")["problems"] if one["kind"] == "blocked"]

    def check_problem(self, client, provoke=lambda: None):
        self.drop(1, "tcp dport 5432")
        # An endpoint that has accepted before must be silent for a minute, because it may only be busy.
        (problem,) = wait_for(lambda: provoke() or self.blocked(), seconds=240, what="the problem")
        self.assertEqual((problem["service"], problem["host"]), (client, "host2"))
        self.assertIn(f"cannot reach db/0 on host1 at {self.c.bed.addr(1)}:5432", problem["text"])
        self.assertIn(problem["text"], str(self.c.json("doctor")["findings"]))
        self.c.bed.exec(1, "nft flush ruleset")
        wait_for(lambda: not self.blocked(), what="its end")

    def test_a_blocked_link_names_both_hosts_and_the_port(self):
        c = self.cluster(2)
        self.server(1)
        self.client(2, health={"ready": {"exec": ["/bin/false"]}, "start_timeout": "12s"})
        c.run("deploy", "db")
        self.drop(1, "tcp dport 5432")
        self.assertIn("it cannot reach db/0 on host1", c.run("deploy", "app", check=3).stdout)
        self.client(2)
        c.run("deploy", "app")
        self.check_problem("app")
        port = self.link_port()  # from now on, only a failed connection starts a trial
        self.check_problem("app", lambda: self.greeting(2, port))

    def test_a_closed_port_is_a_problem_only_once_it_is_used(self):
        c = self.cluster(2)
        self.service("db", 1, ["/bin/sleep", "9999"], ports={"main": 5432, "other": 5433}, health={"ready": "off"})
        self.service("app", 2, ["/bin/sleep", "9999"], env={"LINK": "{{connect.main.port}}"},
                     connect={port: {"service": "db", "port": port, "wait": "1s"} for port in ("main", "other")})
        self.drop(1, "tcp dport 5433")  # its trials take longer than those of the closed port
        c.run("apply", "--yes", "--set", "db=system")
        self.assertNotIn(":5432", wait_for(self.blocked, what="the silent port")[0]["text"])
        c.run("run", "app", "--", "/bin/bash", "-c", "! cat </dev/tcp/127.0.0.1/$LINK")
        wait_for(lambda: ":5432: Connection refused" in self.blocked()[0]["text"], what="the closed port")

    def test_a_proxy_that_is_blocked_is_a_problem(self):
        c = self.cluster(2)
        c.append("cluster.yaml", "ingress: {hosts: [host2]}\n")
        self.server(1, route={"host": "db.test"})
        c.run("apply", "--yes", "--set", "db=system")
        self.assertEqual(self.blocked(), [])
        self.check_problem("clusterctl-ingress")


class TunnelCase(NetworkCase):
    def tunnel(self, target):
        process = self.enterContext(self.c.start("-o", "json", "tunnel", target))
        self.addCleanup(process.kill)
        return process, json.loads(process.stdout.readline())["port"]


class TunnelTest(TunnelCase):
    def test_a_tunnel_carries_data_follows_a_move_and_ends_at_ctrl_c(self):
        c = self.cluster(3, sshd={3: ["AllowTcpForwarding no"]})
        self.server(1)
        c.run("bootstrap")
        self.assertIn("has no endpoint", c.run("tunnel", "db", check=1).stderr)
        c.run("deploy", "db")
        process, port = self.tunnel("db")
        self.assertIn("cannot listen on", c.run("tunnel", "db", "--listen", port, check=1).stderr)
        self.assertIn("--port: main", c.run("tunnel", "db", "--port", "sql", check=64).stderr)

        data = os.urandom(12 << 20)
        with (socket.create_connection(("127.0.0.1", port), 60) as connection,
              concurrent.futures.ThreadPoolExecutor() as pool):
            pool.submit(lambda: (connection.sendall(data), connection.shutdown(socket.SHUT_WR)))
            with connection.makefile("rb") as answer:
                self.assertEqual(answer.readline().decode(), f"host1 {c.bed.addr(1)}\n")
                self.assertTrue(answer.read() == data)

        late = self.second_address(1)  # the tunnel's session is older than this address
        self.add_address(1, late)
        self.advertise(1, late)
        c.run("apply", "--yes")
        self.assertEqual(self.greeting(0, port, timeout=60), f"host1 {late}")

        self.server(2)
        c.run("apply", "--yes")
        with socket.create_connection(("127.0.0.1", port), 60) as connection:
            self.assertTrue(connection.recv(100).startswith(b"host2 "))
            interrupt(process)
            self.assertEqual(process.wait(60), 0)
            self.assertRaises(ConnectionResetError, connection.recv, 1)

        self.server(3)
        c.run("apply", "--yes")
        self.assertIn("AllowTcpForwarding", c.run("tunnel", "db", check=2).stderr)


class InstalledMastersTest(TunnelCase):
    def test_masters_use_the_private_network_and_lose_their_keys_with_the_shim(self):
        c = self.cluster(2)
        for host in 1, 2:
            self.add_address(host, self.second_address(host))
            self.advertise(host, self.second_address(host))
            self.drop(host, f"ip daddr {c.bed.addr(host)} ip saddr {c.bed.addr(3 - host)} ct state new")
        keys = c.bed.live_root(2) / "home/deploy/.ssh/authorized_keys"
        before = keys.read_text()
        self.assertRegex(c.run("serve", "--install").stdout, r"clusterctl -i \S+ tunnel clusterctl-master")
        token = c.json("token", "add", "reader")["token"]
        _, port = self.tunnel("clusterctl-master")

        def problems():
            connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
            self.addCleanup(connection.close)
            connection.request("GET", "/api/v1/problems", headers={"Authorization": f"Bearer {token}"})
            return [(one["kind"], one["host"]) for one in json.load(connection.getresponse())["problems"]]

        c.run("unbootstrap", "host2", "--yes")
        self.assertEqual(keys.read_text(), before)
        wait_for(lambda: ("host", "host2") in problems(), what="the host's problem")
        self.server(1)
        self.client(2)
        self.drop(1, "tcp dport 5432")
        c.run("apply", "--yes", "--set", "db=system")
        wait_for(lambda: problems() == [("blocked", "host2")], what="the leader's view of the link")


if __name__ == "__main__":
    unittest.main()
