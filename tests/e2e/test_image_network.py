"""The private network of a container, on test hosts."""

import socket
import subprocess
import unittest

import images
from images import Image, programs
from test_images import ImageTest

# Answers every query for an IPv4 address with the bytes of its second argument.
NAME_SERVER = r"""
import socket, sys
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind((sys.argv[1], 53))
print(flush=True)
while True:
    query, peer = server.recvfrom(512)
    question = query[12:query.index(0, 12) + 5]
    records = [b"\xc0\x0c\0\1\0\1\0\0\0\1\0\4" + bytes.fromhex(sys.argv[2])] * (question[-3] == 1)
    header = query[:2] + b"\x81\x80\0\1\0" + bytes([len(records)]) + bytes(4)
    server.sendto(header + question + b"".join(records), peer)
"""


class Names(ImageTest):
    HOSTS = 2

    def use_name_server(self, host: int, address: str, answer: str) -> None:
        command = self.c.bed.exec_command(host, "/usr/bin/python3", "-c", NAME_SERVER, address,
                                          socket.inet_aton(answer).hex())
        server = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE))
        self.addCleanup(server.kill)
        self.assertEqual(server.stdout.readline(), b"\n")
        (self.c.bed.live_root(1) / "etc/resolv.conf").write_text(f"nameserver {address}\n")

    def test_a_container_resolves_its_links_and_follows_the_hosts_resolver(self) -> None:
        image = Image([*images.base(), programs("redis-server")], Cmd=["redis-server", "--port", "53"])
        self.manifest("store", ports={"main": {"inside": 53}})
        self.deploy("store", image)
        names = "db db.internal host.docker.internal far.test"
        script = f"while sleep 0.2; do echo $(for n in {names}; do getent -s dns hosts $n; done); done"
        self.manifest("app", connect={"db": {"service": "store", "aliases": ["db.internal"]}}, init=True,
                      run=["sh", "-c", f"redis-server --port 53 >/dev/null & {script}"], ports={"main": {"inside": 53}})
        self.use_name_server(2, self.c.bed.addr(2), "192.0.2.7")
        self.deploy("app", image)
        self.await_log("app", f"10.213.251.10 db 10.213.251.10 db.internal {self.c.bed.addr(1)} host.docker.internal "
                              "192.0.2.7 far.test")
        self.use_name_server(1, "127.0.0.53", "192.0.2.8")
        self.await_log("app", "192.0.2.8 far.test")


if __name__ == "__main__":
    unittest.main()
