"""Links that prefer their zone, and a server that ends its connections without an answer."""

import collections
import unittest
from pathlib import Path

from harness import SharedCluster, wait_for

SERVER = """#!/usr/bin/python3 -S
import _thread, os, socket
def serve(client):
    with client:
        if client.recv(9) and not os.path.exists("/flags/sick"):
            client.sendall(os.environ["CLUSTERCTL_HOST"].encode())
server = socket.create_server(("", int(os.environ["PORT"])))
while True: _thread.start_new_thread(serve, (server.accept()[0],))
"""
ASK = """
import socket, sys
for _ in range(int(sys.argv[1])):
    with socket.create_connection(("127.0.0.1", 9981)) as link:
        link.sendall(b"?")
        print(link.recv(9).decode() or "failed")
"""
PLACE = "place: {group: all, count: 3, spread: zone}\nupgrade: {observe: 0s, drain: 0s}\n"


class LinkZones(SharedCluster):
    def answers(self, count):
        return collections.Counter(self.c.bed.exec(1, "/usr/bin/python3", "-S", "-c", ASK, str(count)).stdout.split())

    def link_of_host1(self):
        return self.c.json("status", "search", "--limit", "host1")["hosts"][0]["links"][0]

    def test_connections_stay_in_their_zone_while_it_answers(self):
        text = Path(self.c.inventory, "cluster.yaml").read_text()
        for host, zone in enumerate("abc", 1):
            text = text.replace(f"host{host}: {{", f"host{host}: {{labels: {{zone: {zone}}}, ")
        self.c.write("cluster.yaml", text)
        self.c.manifest("index", f"service: index\n{PLACE}run: [bin/server]\nports: {{main: auto}}\n")
        self.c.release("index", "1", {"bin/server": SERVER})
        self.c.run("deploy", "index", "1")
        self.c.manifest("search", f"service: search\n{PLACE}release: none\nrun: [sleep, infinity]\n"
                                  "connect: {index: {service: index, local_port: 9981}}\n")
        self.c.run("deploy", "search")
        self.c.edit("search", "9981", "9981, prefer: zone")
        self.c.run("apply", "search")
        self.assertEqual(self.answers(200), {"host1": 200})
        self.assertIn(" 0% cross zones", self.c.run("-v", "status", "search").stdout)

        self.c.run("stop", "index/0", "--yes")
        self.assertEqual(self.answers(100), {"host2": 50, "host3": 50})
        self.c.run("start", "index/0")
        wait_for(lambda: self.answers(1) == {"host1": 1}, what="the return to the zone")

        self.c.bed.exec(1, "touch", "/flags/sick")
        failed = self.answers(200)["failed"]
        self.assertIn(failed, range(1, 20))
        wait_for(lambda: self.link_of_host1()["failed"] == failed, what="the count of failed connections")


if __name__ == "__main__":
    unittest.main()
