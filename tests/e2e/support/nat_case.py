"""Containers behind NAT, and a name server for them."""

from image_case import ImageTest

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


class NatTest(ImageTest):
    HOSTS = 2

    def connects(self, service: str, address: str, port: int) -> str:
        """The first line that the server sends, or the error."""
        done = self.c.run("run", "--inside", service, "--", "bash", "-c",
                          f"read -t 30 line </dev/tcp/{address}/{port} && echo $line", check=None)
        return done.stdout + done.stderr

    def ruleset(self) -> str:
        return str(self.c.bed.exec(1, "nft", "list", "ruleset").stdout)

    def client_address(self, service: str, host: int) -> str:
        [endpoint] = self.c.endpoints(service)
        with self.c.bed.tcp_socket(host) as client:
            client.settimeout(30)
            client.connect((endpoint["address"], endpoint["ports"]["main"]))
            client.sendall(b"GET /peer HTTP/1.0\r\n\r\n")
            return str(client.makefile().read().split('"')[-2])
