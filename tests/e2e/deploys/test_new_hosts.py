"""Three hosts join six full ones, and `rebalance` fills them while a client uses every service."""

import json
import re
import subprocess
import unittest
from pathlib import Path

from harness import SharedCluster

GIBIBYTES = 8  # of each host, and so its number of instances
PORTS = range(9901, 9901 + GIBIBYTES)  # of the client's links, one for each service
# Asks each link in turn on a new connection, until its input ends.
LOAD = """
import json, select, socket, sys
answered, failures = 0, []
while not select.select([sys.stdin], [], [], 0.01)[0]:
    for port in map(int, sys.argv[1:]):
        try:
            with socket.create_connection(("127.0.0.1", port), timeout=60) as link:
                link.sendall(b"GET / HTTP/1.0\\r\\n\\r\\n")
                answer = link.makefile("rb").read()
        except OSError as error:
            answer = repr(error).encode()
        if answer.startswith(b"HTTP/1.1 200"):
            answered += 1
        else:
            failures.append(f"{port}: {answer}")
        if answered + len(failures) == 1:
            print("begun", flush=True)
print(json.dumps({"answered": answered, "failures": failures}))
"""


class NewHosts(SharedCluster):
    HOSTS = 9

    def reserved_points(self):
        hosts = self.c.json("top", "-n", "1", "--interval", "100ms")["hosts"]
        return [100 * one["memory_reserved"] / (GIBIBYTES << 30) for one in hosts]

    def fill_six_hosts(self):
        for port in PORTS:
            self.deployed(f"web{port}", place="{group: all, count: 6}", batch=6, start_timeout="2m",
                          more="limits: {reserve: 1G}\n")
        links = {f"web{port}": {"service": f"web{port}", "local_port": port} for port in PORTS}
        self.c.manifest("client", json.dumps({"service": "client", "place": {"hosts": ["host1"]}, "release": "none",
                                              "run": ["sleep", "infinity"], "connect": links,
                                              "upgrade": {"observe": "0s"}}))
        self.c.run("deploy", "client")

    def test_one_rebalance_evens_out_the_hosts_and_fails_no_request(self):
        for host in range(1, self.HOSTS + 1):
            self.c.set_memory(host, GIBIBYTES)
        all_nine = Path(self.c.inventory, "cluster.yaml").read_text()
        self.c.write("cluster.yaml", re.sub(r"(?m)^  host[7-9]: .*\n", "", all_nine))
        self.fill_six_hosts()
        self.assertEqual(self.reserved_points(), [100] * 6)

        command = self.c.bed.exec_command(1, "/usr/bin/python3", "-S", "-c", LOAD, *map(str, PORTS))
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as load:
            self.assertEqual(load.stdout.readline(), "begun\n")
            self.c.write("cluster.yaml", all_nine)
            self.c.run("rebalance", "--yes", timeout=900)
            result = json.loads(load.communicate()[0])
        self.assertEqual(result["failures"], [])
        self.assertGreater(result["answered"], 10 * len(PORTS))
        points = self.reserved_points()
        self.assertEqual(len(points), self.HOSTS)
        self.assertLessEqual(max(points) - min(points), 15, points)
        self.assertEqual(self.c.json("rebalance", "--yes")["moves"], [])


if __name__ == "__main__":
    unittest.main()
