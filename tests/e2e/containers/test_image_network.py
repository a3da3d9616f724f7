"""The private network of a container, on test hosts."""

import json
import re
import shutil
import socket
import subprocess
import unittest
from pathlib import Path

import images
from harness import wait_for
from image_case import ImageTest
from images import Image, programs
from nat_case import NAME_SERVER, NatTest
from serve_harness import Master

STORE = "10.138.149.155"  # the address of every link to the service "store", in every build


class Names(ImageTest):
    HOSTS = 2

    def use_name_server(self, host: int, address: str, answer: str) -> None:
        command = self.c.bed.exec_command(host, "/usr/bin/python3", "-c", NAME_SERVER, address,
                                          socket.inet_aton(answer).hex())
        server = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE))
        self.addCleanup(server.kill)
        self.assertEqual(server.stdout.readline(), b"\n")
        (self.c.bed.live_root(1) / "etc/resolv.conf").write_text(f"nameserver {address}\nsearch corp.test\n")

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
        self.await_log("app", f"{STORE} db {STORE} db.internal {self.c.bed.addr(1)} host.docker.internal "
                              "192.0.2.7 far.test")
        self.assertIn("redis", self.c.run("run", "--inside", "store", "--", "bash", "-c",
                                          f": </dev/tcp/{STORE}/53 && echo redis").stdout)
        self.manifest("plain", network="host", init=True, run=["sh", "-c", script])
        self.deploy("plain", image)
        self.use_name_server(1, "127.0.0.53", "192.0.2.8")
        for service in "app", "plain":
            self.await_log(service, "192.0.2.8 far.test")


class StoppedTarget(ImageTest):
    HOSTS = 2

    def test_only_an_operators_stop_ends_the_wait_and_only_with_the_key(self) -> None:
        def counts() -> dict[str, tuple[int, int]]:
            return {link["name"]: (link["waiting"], link["failed"])
                    for host in self.c.json("status")["hosts"] for link in host.get("links", [])}

        def expect(**wanted: tuple[int, int]) -> None:
            self.c.run("run", "--inside", "app", "--", "bash", "-c", ": </dev/tcp/quick/80; : </dev/tcp/patient/80")
            wait_for(lambda: counts() == wanted, what=str(wanted))

        self.manifest("cache", ports={"main": {"inside": 80}}, place={"hosts": ["host2"]}, stateful=True,
                      volumes={"data": "/data"})
        self.deploy("cache", images.nginx("1"))
        link = {"service": "cache", "wait": "1h"}
        self.manifest("app", connect={"quick": {**link, "wait_if_stopped": False}, "patient": link})
        self.deploy("app", images.shell())
        self.c.run("stop", "cache", "--yes")
        expect(quick=(0, 1), patient=(1, 0))
        self.c.run("start", "cache")
        expect(quick=(0, 1), patient=(0, 0))
        self.c.run("drain", "host2", "--stop", "--yes")
        expect(quick=(1, 1), patient=(1, 0))


class Nat(NatTest):
    def test_the_kernel_carries_traffic_and_keeps_neighbors_out(self) -> None:
        bed = self.c.bed
        bed.exec(1, "iptables", "-P", "FORWARD", "DROP")
        self.manifest("web", ports={"main": {"inside": 80}})
        self.assertIn("its firewall was set up", self.deploy("web", images.nginx("1")))
        self.assertEqual(self.c.processes(1, "pasta"), [])
        self.assertIn("SSH-", self.connects("web", bed.addr(2), 22))
        self.assertIn("SSH-", self.connects("web", "host.docker.internal", 22))
        self.assertIn("refused", self.connects("web", bed.addr(2), 23))
        self.assertEqual(self.client_address("web", 2), bed.addr(2))

        # The program's network: a socket that is bound to its own name, and its own published port.
        inside = ["nsenter", "-n", "-t", str(self.c.processes(1, "^nginx: master")[0]), "curl", "-sm30"]
        port = self.c.endpoints("web")[0]["ports"]["main"]
        self.assertEqual(bed.exec(1, *inside, "--noproxy", "*", "--interface", "10.213.251.2",
                                  f"http://{bed.addr(1)}:{port}/peer").stdout, '"10.213.251.1"')

        bed.exec(1, "iptables -P FORWARD ACCEPT; nft flush ruleset")
        wait_for(lambda: "masquerade" in self.ruleset(), what="the restored rules")
        self.assertIn("SSH-", self.connects("web", bed.addr(2), 22))

        # A neighbor sends to the container, and through the host. Counters show what the host lets pass.
        [own] = bed.exec(1, "ip route | awk '/cctl/ { print $1 }'").stdout.split()
        bed.exec(1, "nft", "table ip watch { "
                           "chain early { type filter hook forward priority -9; udp dport 9 counter; }; "
                           "chain late { type filter hook forward priority 9; udp dport 9 counter; }; }")
        bed.exec(1, f"ip route add 192.0.2.1 via {bed.addr(2)}")
        for target in own, "192.0.2.1":
            bed.exec(2, "bash", "-c", f"ip route add {target} via {bed.addr(1)} && echo >/dev/udp/{target}/9")
        wait_for(lambda: "packets 2 " in self.ruleset(), what="the neighbor's packets")
        self.assertIn("packets 0 ", bed.exec(1, "nft list chain ip watch late").stdout)

        self.c.run("unbootstrap", "host1", "--yes")
        self.assertNotIn("cctl", self.ruleset())
        self.assertEqual(bed.exec(1, "cat /proc/sys/net/ipv4/conf/eth0/forwarding").stdout, "0\n")


class FirewallReload(NatTest):
    def test_the_manuals_line_keeps_a_connection_while_the_shims_rules_are_gone(self) -> None:
        bed = self.c.bed
        [line] = re.findall(r"`(table ip keep_nat .*)`", (Path(__file__).parents[3] / "docs/containers.md").read_text())
        bed.exec(1, "nft", f"flush ruleset; {line}")
        with bed.tcp_socket(2) as server:
            server.settimeout(60)
            server.bind((bed.addr(2), 7000))
            server.listen()
            self.manifest("app", init=True, run=["bash", "-c", f"exec 3<>/dev/tcp/{bed.addr(2)}/7000; cat <&3 >&3"])
            self.deploy("app", images.shell())
            peer = self.enterContext(server.accept()[0])
        peer.settimeout(30)
        shim = [str(pid) for pid in self.c.shim_pids(1)]
        bed.exec(1, "kill", "-STOP", *shim)
        self.addCleanup(bed.exec, 1, "kill", "-CONT", *shim)
        bed.exec(1, "nft", f"flush ruleset; {line}")
        peer.sendall(b"x")
        self.assertEqual(peer.recv(1), b"x")


class Trial(NatTest):
    def test_doctor_finds_a_rule_that_stops_only_containers(self) -> None:
        self.manifest("app")
        self.deploy("app", images.shell())
        self.assertNotIn("container", self.c.run("doctor", check=(0, 2)).stdout)
        self.c.bed.exec(1, "nft", "table ip own { chain out { type filter hook forward priority 0; drop; }; }")
        self.assertRegex(" ".join(self.c.run("doctor", check=None).stdout.split()),
                         f"a container cannot connect .*{self.c.bed.addr(2)}:22")

    def test_the_trial_fails_without_a_resolver(self) -> None:
        self.c.run("bootstrap")
        done = self.c.bed.exec(1, "/opt/clusterctl/shim/current try-network", check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("its resolver failed", done.stderr)


class Ufw(NatTest):
    def test_outbound_traffic_passes_and_a_published_port_obeys(self) -> None:
        bed = self.c.bed
        shutil.copytree("/etc/ufw", bed.live_root(1) / "etc/ufw", dirs_exist_ok=True)
        (bed.live_root(1) / "etc/default").mkdir(exist_ok=True)
        shutil.copy("/etc/default/ufw", bed.live_root(1) / "etc/default")
        bed.exec(1, "ufw logging off && ufw allow 22/tcp && ufw --force enable")
        self.manifest("web", ports={"main": {"inside": 80, "port": 8080}})
        self.deploy("web", images.nginx("1"))
        for _ in range(2):
            self.assertIn("SSH-", self.connects("web", bed.addr(2), 22))
            self.assertIn("policy drop", bed.exec(1, "nft list chain ip filter FORWARD").stdout)
            bed.exec(1, "ufw reload")
        with bed.tcp_socket(2) as client:
            client.settimeout(1)
            self.assertNotEqual(client.connect_ex((bed.addr(1), 8080)), 0)
        bed.exec(1, "ufw allow 8080/tcp")
        self.assertEqual(self.client_address("web", 2), bed.addr(2))


class Firewalld(NatTest):
    BUS = """<busconfig><listen>unix:path=/run/dbus/system_bus_socket</listen><policy context="default">
<allow own="*"/><allow send_destination="*"/><allow receive_sender="*"/></policy></busconfig>"""

    def start_firewalld(self) -> None:
        bed = self.c.bed
        bed.exec(1, "mkdir -p /run/dbus /etc/firewalld")
        (bed.live_root(1) / "etc/bus.conf").write_text(self.BUS)
        (bed.live_root(1) / "etc/firewalld/firewalld.conf").write_text("DefaultZone=public\nIPv6_rpfilter=no\n")
        bed.exec(1, "dbus-daemon --config-file /etc/bus.conf --fork && firewalld --log-target file")
        wait_for(lambda: bed.exec(1, "firewall-cmd --state || true").stdout == "running\n", what="firewalld")

    def test_outbound_traffic_passes_and_a_published_port_obeys(self) -> None:
        bed = self.c.bed
        self.start_firewalld()
        self.manifest("web", ports={"main": {"inside": 80, "port": 8080}}, network="nat")
        self.deploy("web", images.nginx("1"))
        self.assertIn("SSH-", self.connects("web", bed.addr(2), 22))
        bed.exec(1, "firewall-cmd --reload")
        self.assertIn("SSH-", self.connects("web", bed.addr(2), 22))
        self.assertRaises(OSError, self.client_address, "web", 2)
        bed.exec(1, "firewall-cmd --add-port 8080/tcp")
        self.assertEqual(self.client_address("web", 2), bed.addr(2))

        trusted = "firewall-cmd --permanent --zone trusted --list-interfaces"
        self.assertIn("cctl", bed.exec(1, trusted).stdout)
        bed.exec(1, "firewall-cmd --permanent --zone trusted --remove-interface cctl+ && firewall-cmd --reload")
        wait_for(lambda: "cctl" in bed.exec(1, trusted).stdout, seconds=120, what="the restored entry")
        self.assertIn("SSH-", self.connects("web", bed.addr(2), 22))
        self.c.run("unbootstrap", "host1", "--yes")
        self.assertNotIn("cctl", bed.exec(1, trusted).stdout + self.ruleset())


class Pasta(NatTest):
    def test_a_host_whose_firewall_drops_falls_back_and_names_the_remedy(self) -> None:
        bed = self.c.bed
        bed.exec(1, "nft", "table inet own { chain forward { type filter hook forward priority 0; policy drop; }; }")
        self.manifest("web", ports={"main": {"inside": 80}})
        self.assertIn("fall back to pasta", self.deploy("web", images.nginx("1")))
        self.assertIn("SSH-", self.connects("web", bed.addr(2), 22))
        self.assertEqual(self.client_address("web", 2), "10.213.251.1")
        self.assertNotIn("cctl", self.ruleset())

        self.manifest("web", ports={"main": {"inside": 80}}, network="nat")
        refused = self.c.run("deploy", "web", "1", check=3)
        for line in re.findall(r'`(.ifname \S+ accept)`', refused.stdout + refused.stderr):
            bed.exec(1, "nft", f"add rule inet own forward {line}")
        self.c.run("deploy", "web", "1")
        self.assertIn("SSH-", self.connects("web", bed.addr(2), 22))
        self.assertEqual(self.client_address("web", 2), bed.addr(2))


class WithoutNft(NatTest):
    def test_a_container_starts_again_with_pasta_and_returns_to_nat(self) -> None:
        bed = self.c.bed
        bed.exec(1, "mount --bind /dev/null /usr/sbin/nft")
        self.manifest("web", ports={"main": {"inside": 80}})
        self.assertIn("install the package nftables", self.deploy("web", images.nginx("1")))
        self.c.run("restart", "web")
        self.assertIn("SSH-", self.connects("web", bed.addr(2), 22))
        self.assertEqual(self.client_address("web", 2), "10.213.251.1")

        bed.exec(1, "umount /usr/sbin/nft")
        self.c.run("restart", "web")
        self.assertIn("SSH-", self.connects("web", bed.addr(2), 22))
        self.assertEqual(self.client_address("web", 2), bed.addr(2))


class OldFirewallRecipe(NatTest):
    # From 0.4.0's recipe for hosts with public addresses.
    RULES = """table inet clusterctl
delete table inet clusterctl
table inet clusterctl {
  chain input {
    type filter hook input priority filter; policy drop
    ct state established,related accept
    iifname { "lo", "wg0" } accept
    meta l4proto { icmp, ipv6-icmp } accept
    ip6 daddr fe80::/64 udp dport 546 accept
    udp dport 51820 accept
    tcp dport { 22, 80, 443 } accept
  }
}"""

    def test_outbound_traffic_passes_and_the_advice_opens_the_hosts_ports(self) -> None:
        bed = self.c.bed
        bed.exec(1, "nft", self.RULES)
        self.manifest("old", ports={"main": {"inside": 80}}, network="pasta")
        self.deploy("old", images.nginx("1"))
        self.manifest("web", ports={"main": {"inside": 80}}, network="nat")
        [advice] = set(re.findall(r"`(iifname \S+ accept)`", self.deploy("web", images.nginx("1"))))
        for _ in range(2):
            for service in "old", "web":
                self.assertIn("SSH-", self.connects(service, bed.addr(2), 22))
            bed.exec(1, "nft", self.RULES)

        # The recipe drops packets to this closed port, so a refusal shows that they pass.
        bed.exec(1, "nft", f"add rule inet clusterctl input {advice}")
        self.assertIn("refused", self.connects("web", "host.docker.internal", 23))


class NewAddress(ImageTest):
    def test_a_container_keeps_its_address_until_it_is_replaced(self) -> None:
        def published() -> str:
            [endpoint] = self.c.endpoints("web")
            self.c.bed.exec(1, "bash", "-c", f": </dev/tcp/{endpoint['address']}/{endpoint['ports']['main']}")
            return str(endpoint["address"])

        old, new = self.c.bed.addr(1), "10.99.0.1"
        self.manifest("web", ports={"main": {"inside": 80}})
        self.deploy("web", images.nginx("1"))
        self.c.bed.exec(1, f"ip address add {new}/24 dev eth0")
        settings = Path(self.c.inventory, "cluster.yaml")
        settings.write_text(settings.read_text().replace(f"address: {old}", f"address: {old}, advertise: {new}"))
        self.c.run("sync")
        self.assertEqual(published(), old)
        for command in "start", "restart":
            self.c.run(command, "web")
            published()
        self.c.run("apply", "--yes")
        self.assertEqual(published(), new)


class Helpers(ImageTest):
    def test_a_helper_that_keeps_dying_is_a_problem(self) -> None:
        def child_of(parent: object) -> str:
            return str(self.c.bed.exec(1, f"pgrep -P {parent} -x container", check=False).stdout.strip())

        def is_reported() -> bool:
            return "the resolver keeps ending" in json.dumps(master.get("problems"))

        self.manifest("app")
        self.deploy("app", images.shell())
        master = self.enterContext(Master(self.c))
        runner, killed = child_of(self.pids("app")["app/0"]), {""}
        for _ in range(3):
            self.assertFalse(is_reported())
            [resolver] = wait_for(lambda: {child_of(runner)} - killed, what="another resolver")
            self.c.bed.exec(1, "kill", "-KILL", resolver)
            killed.add(resolver)
        wait_for(is_reported, what="the problem")
        self.assertIn("the resolver keeps ending", self.c.run("doctor", check=None).stdout)
        self.c.run("restart", "app")
        wait_for(lambda: not is_reported(), what="the end of the problem")


class Forwarder(ImageTest):
    def forwarders(self) -> list[int]:
        return list(self.c.processes(1, "^clusterctl-shim forward"))

    def ping(self) -> None:
        self.c.run("run", "--inside", "app", "--", "bash", "-ec",
                   "exec 3<>/dev/tcp/db/6379; echo PING >&3; read -t 60 line <&3; [[ $line = +PONG* ]]")

    def test_each_forwarder_serves_a_containers_links_itself(self) -> None:
        bed = self.c.bed
        self.manifest("db", ports={"main": {"inside": 6379}}, stateful=False)
        self.deploy("db", images.redis())
        self.manifest("app", connect={"db": "db"}, run=["bash", "-c", f"exec 3<>/dev/tcp/db/6379; {images.IDLE}"])
        self.deploy("app", images.shell())
        wait_for(lambda: "app/0" in self.c.run("clients", "db").stdout, what="the client")
        self.assertEqual(bed.exec(1, "ss -Htn dst 127.0.0.1").stdout, "")

        # A shim with another digest retires the forwarder, which keeps the program's connection.
        [first] = self.forwarders()
        bed.exec(1, "cp /opt/clusterctl/shim/current /opt/next && echo >>/opt/next && "
                    "/opt/next install --root /opt/clusterctl --cluster demo --host host1")
        [second] = wait_for(lambda: set(self.forwarders()) - {first}, what="the next forwarder")
        wait_for(lambda: f"pid={first}," not in bed.exec(1, "ss -Htlp").stdout, what="the retirement")
        self.ping()
        self.assertIn(first, self.forwarders())
        bed.exec(1, "kill", "-KILL", str(second))
        self.ping()
        self.c.run("stop", "app", "--yes")
        wait_for(lambda: first not in self.forwarders(), what="the end of the retired forwarder")


class Links(ImageTest):
    def test_a_link_delivers_what_a_command_wrote_before_its_exit(self) -> None:
        # The sink is so slow that the buffers are full when the command ends.
        sink = ("import socket, time\nserver = socket.create_server(('', 7000))\nwhile True:\n"
                " client = server.accept()[0]\n if not client.recv(1): continue\n count = 1\n"
                " while data := client.recv(65536): count += len(data); time.sleep(0.02)\n"
                " print('received', count, flush=True)")
        self.c.manifest("sink", json.dumps({
            "service": "sink", "release": "none", "place": {"hosts": ["host1"]}, "user": "root",
            "run": ["/usr/bin/python3", "-c", sink], "ports": {"main": 7000}}))
        self.c.run("deploy", "sink")
        self.manifest("source", connect={"sink": "sink"})
        self.deploy("source", Image([*images.base(), programs("head")], Cmd=["sh", "-c", images.IDLE]))
        self.shell("source", "head -c 16000000 /dev/zero >/dev/tcp/sink/7000")
        self.await_log("sink", "received")
        self.assertIn("received 16000000", self.c.run("logs", "sink").stdout)

        self.c.run("stop", "sink", "--yes")
        lost = self.c.run("run", "source", "--", "bash", "-c", "echo lost >/dev/tcp/sink/7000")
        self.assertIn("NOT delivered", lost.stderr)

    def test_a_link_reuses_the_ports_of_closed_connections(self) -> None:
        server = ("import contextlib, socket\nserver = socket.create_server(('', 7001))\nwhile True:\n"
                  " with server.accept()[0] as one, contextlib.suppress(OSError): one.send(b'hi\\n'); one.recv(1)")
        self.c.manifest("cache", json.dumps({
            "service": "cache", "release": "none", "place": {"hosts": ["host1"]}, "user": "root",
            "run": ["/usr/bin/python3", "-c", server], "ports": {"main": 7001}}))
        self.c.run("deploy", "cache")
        self.manifest("busy", connect={"cache": "cache"})
        self.deploy("busy", images.shell())
        self.c.bed.exec(1, "sysctl", "net.ipv4.tcp_max_tw_buckets=65536", "net.ipv4.ip_local_port_range=40000 40299")
        self.addCleanup(self.c.bed.exec, 1, "sysctl", "net.ipv4.ip_local_port_range=32768 60999")
        self.shell("busy", "for i in {1..400}; do read line </dev/tcp/cache/7001 || exit; sleep 0.005; done")


if __name__ == "__main__":
    unittest.main()
