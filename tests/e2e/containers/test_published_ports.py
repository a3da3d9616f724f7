"""Who can reach the published port of a container, on test hosts."""

import re
import shutil
import unittest

import docker_host
import images
from harness import wait_for
from image_case import ImageTest
from probe_image import probe_image

# Prints the protocols by which an address answers. A connected UDP socket ignores an answer from another address.
VISITOR = """
import socket, sys
address, port = sys.argv[1], int(sys.argv[2])
for name, kind in ("tcp", socket.SOCK_STREAM), ("udp", socket.SOCK_DGRAM):
    client = socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, kind)
    client.settimeout(10)
    try:
        client.connect((address, port))
        client.send(b"\\n")
        print(name * bool(client.recv(100)))
    except OSError:
        pass
"""
BOTH = ["tcp", "udp"]


class PortsTest(ImageTest):
    """host2 is the visitor, and the provider's router."""
    HOSTS = 2

    def declare(self, service: str, port: int, **keys: bool) -> None:
        self.manifest(service, run=["peer"], mounts=[{"host": "/usr", "inside": "/usr", "read_only": True}],
                      ports={name: {"port": port, "inside": 7000, "protocol": name, **keys} for name in BOTH})

    def publish(self, service: str, port: int, **keys: bool) -> str:
        self.declare(service, port, **keys)
        return str(self.deploy(service, probe_image(self.c.bed.addr(2))))

    def add_addresses(self) -> dict[str, str]:
        bed = self.c.bed
        second, outer = (f"{bed.addr(1).rpartition('.')[0]}.{last}" for last in (201, 202))
        for host in 1, 2:
            bed.exec(host, "echo 0 >/proc/sys/net/ipv6/conf/eth0/disable_ipv6 && "
                           f"ip address add fd00:90::{host}/64 dev eth0 nodad")
        bed.exec(1, f"ip address add {second}/32 dev eth0")
        bed.exec(2, "nft", "table ip cloud { chain out { type nat hook output priority -100; "
                           f"ip daddr {outer} dnat to {second}; }}; }}")
        return {"first": bed.addr(1), "second": second, "IPv6": "fd00:90::1", "NAT": outer}

    def visit(self, address: str, port: int) -> list[str]:
        return list(self.c.bed.exec(2, "/usr/bin/python3", "-c", VISITOR, address, str(port)).stdout.split())

    def visit_all(self, addresses: dict[str, str], port: int) -> dict[str, list[str]]:
        wait_for(lambda: self.visit(addresses["first"], port) == BOTH, what=f"port {port}")
        return {way: seen for way, address in addresses.items() if (seen := self.visit(address, port))}

    def set_on_host1(self, keys: str) -> None:
        address = f"address: {self.c.bed.addr(1)}"
        self.c.edit("../cluster", address, f"{address}, {keys}")


class PublicIpv6(PortsTest):
    def test_a_visitor_gets_no_private_address(self) -> None:
        self.add_addresses()
        for host in 1, 2:
            self.c.bed.exec(host, f"ip address add 2001:db8::{host}/64 dev eth0 nodad")
        self.manifest("web", ports={"main": {"port": 8000, "inside": 80, "all_addresses": True}})
        self.deploy("web", images.nginx("1"))
        seen = self.c.bed.exec(2, "curl", "-sm30", "--noproxy", "*", "http://[2001:db8::1]:8000/peer").stdout
        self.assertEqual(seen, '"192.0.0.8"')


class AllAddresses(PortsTest):
    def test_only_the_key_widens_a_port_and_a_plan_warns_of_a_new_address(self) -> None:
        addresses = self.add_addresses()
        self.publish("web", 8000, public=True)
        self.assertEqual(self.visit_all(addresses, 8000), {"first": BOTH})
        self.set_on_host1(f"advertise: {addresses['second']}")
        self.assertIn("set `ports.tcp.all_addresses: true`", self.c.run("plan", check=(0, 2)).stderr)
        self.declare("web", 8000, public=True, all_addresses=True)
        self.assertNotIn("moves from", self.c.run("apply", "--yes").stderr)
        self.assertEqual(self.visit_all(addresses, 8000), dict.fromkeys(addresses, BOTH))


class ForeignAddress(PortsTest):
    def test_the_advice_for_an_address_on_no_interface_works(self) -> None:
        foreign, own = (f"advertise: {self.c.bed.addr(host)}" for host in (2, 1))
        self.set_on_host1(foreign)
        self.publish("db", 8001, local=True)
        self.assertEqual(self.c.json("status")["problems"], [])
        self.assertIn(f"`{own}`", self.publish("web", 8000, public=True))
        self.c.edit("../cluster", foreign, own)
        self.assertNotIn("moves from", self.c.run("apply", "--yes").stderr)
        wait_for(lambda: self.visit(self.c.bed.addr(1), 8000) == BOTH)


class OutsideTest(PortsTest):
    def doctor(self) -> str:
        done = self.c.run("doctor", "--limit", "host1", check=(0, 2))
        return " ".join((done.stdout + done.stderr).split())

    def follow_advice(self, output: str, port: int) -> None:
        [command] = re.findall(rf"port {port}, but .* run 'sudo ([^']*)'", output)
        self.assertIn(command, self.doctor())
        self.c.bed.exec(1, command)
        self.assertNotIn("cannot reach", self.doctor())


class ClosedIngress(OutsideTest):
    def test_the_warning_has_the_command_and_a_jump_host_prevents_the_check(self) -> None:
        self.c.bed.exec(1, "nft", "table inet own { chain in { type filter hook input priority 0; "
                                  "iif != lo tcp dport 443 reject with tcp reset; }; }")
        self.c.append("cluster.yaml", "\ningress: {hosts: host1}\n")
        self.follow_advice(self.c.run("apply", "--yes").stderr, 443)
        self.set_on_host1(f"ssh: {{proxy_jump: root@{self.c.bed.addr(2)}}}")
        self.assertIn("cannot tell whether visitors reach port 80 or 443", self.doctor())


class ClosedOnLoopbackToo(OutsideTest):
    def test_the_warning_has_the_command(self) -> None:
        self.c.bed.exec(1, "iptables -A INPUT -p tcp --dport 8000 -j DROP")
        self.follow_advice(self.publish("web", 8000, all_addresses=True), 8000)


class ClosedByUfw(OutsideTest):
    def test_the_warning_has_the_command(self) -> None:
        etc = self.c.bed.live_root(1) / "etc"
        shutil.copytree("/etc/ufw", etc / "ufw", dirs_exist_ok=True)
        (etc / "default").mkdir(exist_ok=True)
        shutil.copy("/etc/default/ufw", etc / "default")
        self.c.bed.exec(1, "ufw logging off && ufw allow 22/tcp && ufw --force enable")
        self.follow_advice(self.publish("web", 8000, all_addresses=True), 8000)


class LikeDocker(PortsTest):
    OPTIONS = docker_host.CLUSTER_OPTIONS

    def test_the_same_visitors_reach_both(self) -> None:
        addresses = self.add_addresses()
        docker = docker_host.Docker(self.c.bed)
        docker.load("probe:1", probe_image(self.c.bed.addr(2)))
        docker("run", "--detach", "--volume", "/usr:/usr:ro", "-p", "8001:7000", "-p", "8001:7000/udp", "probe:1",
               "peer")
        self.publish("web", 8000, all_addresses=True)
        for port in 8000, 8001:
            self.assertEqual(self.visit_all(addresses, port), dict.fromkeys(addresses, BOTH), port)


if __name__ == "__main__":
    unittest.main()
