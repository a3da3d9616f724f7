"""No service takes all of a thing that its host shares, and none is exposed or expires unseen."""

import subprocess
import unittest
from pathlib import Path

from harness import wait_for
from misdeeds import SLEEP
from network_harness import NetworkCase

LEAKER = """
import socket, sys, time
held = [socket.create_connection(("127.0.0.1", int(sys.argv[1]))) for _ in range(300)]
time.sleep(9999)
"""
CA_SETTINGS = """[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
default_md = sha256
policy = any
[any]
commonName = supplied
"""


class HostShares(NetworkCase):
    def problems(self, kind):
        return [one for one in self.c.json("status", check=(0, 2))["problems"] if one["kind"] == kind]

    def test_a_leaking_client_leaves_connections_for_the_others(self):
        c = self.cluster(2)
        self.service("db", 2, ["/usr/bin/perl", "-MIO::Socket", "-e", """
            $server = IO::Socket::INET->new(LocalPort => 5432, Listen => 999, ReuseAddr => 1); $SIG{PIPE} = 'IGNORE';
            while ($client = $server->accept) { print $client "hello"; push @open, $client }"""], ports={"main": 5432})
        self.client(1)
        c.run("apply", "--yes", "--set", "db=system")
        # A new forwarder inherits the limit of the supervisor.
        for pid in c.shim_pids(1):
            c.bed.exec(1, "prlimit", "--nofile=512:512", "--pid", str(pid))
        [forwarder] = c.processes(1, "clusterctl-shim forward")
        c.bed.exec(1, "kill", "-KILL", str(forwarder))
        self.service("leaky", 1, ["/usr/bin/python3", "-c", LEAKER, "{{connect.db.port}}"], connect={"db": "db"})
        c.run("deploy", "leaky")
        # The problem is critical until the shim has replaced the forwarder, which may take a second.
        wait_for(lambda: [(one["severity"], "leaky held" in one["text"]) for one in self.problems("shim")]
                 == [("warning", True)], what="the warning")
        self.assertEqual(self.greeting(1, self.link_port()), "hello")

    def test_a_worker_that_is_killed_for_memory_is_an_event_and_a_warning(self):
        c = self.cluster(1)
        # Test hosts have no memory controller, so plain files stand for it.
        c.bed.exec(1, "mount -t tmpfs none /sys/fs/cgroup; cd /sys/fs/cgroup; echo cpu memory >cgroup.controllers;"
                      ": >cgroup.subtree_control")
        self.service("app", 1, SLEEP, limits={"memory": "64M"})
        c.run("deploy", "app")
        c.bed.exec(1, "cd /sys/fs/cgroup/clusterctl-*; mkdir -p app.0.1;"
                      "printf 'oom 1\\noom_kill 1\\n' >app.0.1/memory.events")
        wait_for(lambda: self.problems("out-of-memory"), what="the warning")
        c.run("signal", "KILL", "app/0", "--yes")
        wait_for(lambda: any(one["kind"] == "exit" for one in c.events()), what="the exit")
        self.assertEqual([one["text"] for one in c.events() if "out of memory" in one["text"]],
                         ["out of memory (limit 64.0 MiB): the kernel has killed 1 of its processes"])

    def test_a_service_that_has_filled_the_disk_is_retired_even_after_a_boot(self):
        c = self.cluster(1, disk_size={1: "64M"})
        self.service("other", 1, SLEEP)
        self.service("app", 1, ["/bin/sh", "-c", "while sleep 0.2; do cat /dev/zero >>/var/tmp/fill; done 2>/dev/null"])
        c.run("deploy", "other")
        c.run("deploy", "app", check=(0, 2))
        wait_for(lambda: self.problems("disk"), what="a full disk")
        self.assertNotIn("takes no part in the registry", c.run("status", check=None).stderr)
        c.bed.kill(1)
        c.bed.boot(1)
        c.await_host(1)
        wait_for(lambda: c.processes(1, "^/bin/sleep"), what="the other service")
        c.run("retire", "app", "--yes")
        wait_for(lambda: not self.problems("disk"), what="the removal of its temporary files")

    def test_a_linked_port_on_a_public_address_must_say_so(self):
        c = self.cluster(1)
        self.add_address(1, "203.0.113.1")
        self.advertise(1, "203.0.113.1")
        self.server(1)
        self.client(1)
        self.assertIn("`ports.main.public: true`", c.run("deploy", "db", check=77).stderr)
        self.server(1, ports={"main": {"port": 5432, "public": True}})
        c.run("deploy", "db")

    def test_a_certificate_in_a_secret_of_a_host_is_a_problem_before_it_ends(self):
        c = self.cluster(1)
        directory = Path(c.directory)
        (directory / "ca.conf").write_text(CA_SETTINGS, "utf-8")

        def deploy_certificate(days):
            subprocess.run(f"""set -e; : >index; stamp() {{ date -ud "$1" +%Y%m%d%H%M%SZ; }}
                openssl req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=app \\
                  -keyout key -out request
                openssl ca -batch -notext -config ca.conf -selfsign -keyfile key -in request -out {c.bed.addr(1)}.pem \\
                  -startdate $(stamp '-1 year') -enddate $(stamp '+{days} days')""",
                           shell=True, check=True, cwd=directory, capture_output=True)
            c.run("deploy", "app")

        self.service("app", 1, SLEEP, secrets={"cert": {"file": f"{directory}/{{{{host.address}}}}.pem"}},
                     env={"CERT": "{{secret.cert}}"})
        deploy_certificate(2)
        self.assertEqual([(one["service"], one["severity"]) for one in self.problems("expiry")], [("app", "warning")])
        deploy_certificate(200)
        self.assertEqual(self.problems("expiry"), [])


if __name__ == "__main__":
    unittest.main()
