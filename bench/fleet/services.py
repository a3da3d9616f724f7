"""Many services that are slow to start, beside one of them."""

import json
import urllib.request
from typing import Any

from figures import Figure, Options

from .cluster import Cluster, cluster

START_SECONDS = 5
SERVER = f"""#!/usr/bin/perl
use IO::Socket::INET;
sleep {START_SECONDS};
my $server = IO::Socket::INET->new(LocalPort => $ENV{{PORT}}, Listen => 99, ReuseAddr => 1) or die;
while (my $client = $server->accept) {{ sysread $client, $_, 999; print $client "ok" }}
"""
# It asks through its link 20 times a second, and reports its counts over HTTP.
CLIENT = """#!/usr/bin/python3
import json, os, socket, threading, time
counts = {"ok": 0, "failed": 0}
def ask():
    while True:
        try:
            with socket.create_connection(os.environ["LINK"].split(":"), 30) as link:
                link.sendall(b"?")
                answer = link.recv(9)
        except OSError:
            answer = b""
        counts["ok" if answer == b"ok" else "failed"] += 1
        time.sleep(0.05)
threading.Thread(target=ask).start()
server = socket.create_server(("", int(os.environ["PORT"])))
while True:
    with server.accept()[0] as visitor:
        if visitor.recv(999):
            visitor.sendall(b"HTTP/1.0 200 OK\\r\\n\\r\\n" + json.dumps(counts).encode())
"""
COMMON_KEYS = "user: root\nrun: [bin/run]\nports: {main: auto}\nhealth: {ready: {tcp: main}}\n"


class Services:
    def __init__(self, hosts: Cluster, count: int) -> None:
        self.hosts = hosts
        self.names = [f"s{number}" for number in range(1, count + 1)]
        self.settings = (hosts.directory / "inventory/cluster.yaml").read_text()

    def write(self, path: str, text: str) -> None:
        (self.hosts.directory / "inventory" / path).write_text(text)

    def set_level(self, level: int) -> None:
        self.write("cluster.yaml", f"{self.settings}vars: {{level: {level}}}\n")

    def set_count(self, service: str, count: int) -> None:
        self.write(f"services/{service}.yaml",
                   f"service: {service}\nplace: {{group: all, count: {count}}}\n{COMMON_KEYS}"
                   'env: {LEVEL: "{{vars.level}}"}\n')

    def add_release(self, service: str, program: str, version: str = "1") -> None:
        source = self.hosts.directory / "sources" / service / version
        (source / "bin").mkdir(parents=True)
        (source / "bin/run").write_text(program)
        (source / "bin/run").chmod(0o755)
        self.hosts.output("release", "add", service, version, str(source))

    def seconds(self, *words: str) -> float:
        return self.hosts.measure(self.hosts.clusterctl(*words)).wall

    def deploy(self) -> None:
        self.set_level(1)
        for service in self.names:
            self.set_count(service, 3)
            self.add_release(service, SERVER)
        self.hosts.output("apply", "--parallel", "30", *(f"--set={service}=1" for service in self.names))
        self.deploy_client("s1")

    def deploy_client(self, server: str) -> None:
        self.write("services/client.yaml", f"service: client\nplace: {{hosts: [host1]}}\n{COMMON_KEYS}"
                   f"connect: {{server: {server}}}\n"
                   'env: {LINK: "{{connect.server.host}}:{{connect.server.port}}"}\n')
        self.add_release("client", CLIENT)
        self.hosts.output("deploy", "client", "1")

    def endpoints(self, service: str) -> list[dict[str, Any]]:
        return list(json.loads(self.hosts.output("-o", "json", "resolve", service))["endpoints"])

    def failed_requests(self) -> Figure:
        client = self.endpoints("client")[0]
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f"http://{client['address']}:{client['ports']['main']}/") as answer:
            counts = json.load(answer)
        if counts["ok"] == 0:
            raise RuntimeError("the client got no answer")
        return Figure("failed requests through a link", "requests", counts["failed"], target="0", limit=0,
                      notes=[f"{counts['ok']} succeeded"])


def against(name: str, ours: float, floor: float, limit: float, of: str, unit: str = "s") -> Figure:
    return Figure(name, unit, ours, floor, target=f"{limit} x {of}", limit=limit * floor)


def changes(hosts: Cluster, count: int) -> list[Figure]:
    fleet = Services(hosts, count)
    fleet.deploy()
    # The client is on host1, so no command below changes it.
    instance, host = next((one["instance"], one["host"]) for one in fleet.endpoints("s1") if one["host"] != "host1")
    fleet.set_level(2)
    one_apply = fleet.seconds("apply", "s2")
    fleet.set_level(3)
    rows = [against("apply --parallel 30", fleet.seconds("apply", "--parallel", "30"), one_apply, 1.5, "one service")]
    one_restart = fleet.seconds("restart", instance)
    rows.append(against("restart --host, --parallel 10", fleet.seconds("restart", "--host", host, "--parallel", "10"),
                        one_restart, 1.5, "one instance"))
    drains = {}
    for parallel in ("10", "1", ""):
        drains[parallel] = fleet.seconds("drain", host, *(("--parallel", parallel) if parallel else ()))
        hosts.output("undrain", host, "--back", "--parallel", "10")
    rows.append(against("drain --parallel 10", drains["10"], fleet.seconds("migrate", instance), 1.5, "one instance"))
    rows.append(against("drain", drains[""], drains["1"], 0.5, "--parallel 1"))
    fleet.set_count("s2", 4)
    one_start = fleet.seconds("apply", "s2")
    fleet.set_count("s3", 9)
    rows.append(against("from 3 to 9 instances", fleet.seconds("apply", "s3"), one_start, 1.3, "one start"))
    return [*rows, fleet.failed_requests()]


def first_apply_cpu(options: Options, count: int) -> float:
    """In milliseconds for each service."""
    with cluster(options, 3) as hosts:
        names = [f"tiny{number}" for number in range(count)]
        for service in names:
            hosts.add_release(service, "1", place="{group: all, count: 1}")
        return hosts.measure(hosts.clusterctl("apply", *(f"--set={service}=1" for service in names))).cpu * 1000 / count


def default_apply(options: Options) -> list[Figure]:
    """Nine services on three hosts. They start at once, so the time is that of the default observation and drain."""
    with cluster(options, 3) as hosts:
        fleet = Services(hosts, 9)
        fleet.set_level(1)
        for service in fleet.names:
            fleet.set_count(service, 3)
            fleet.add_release(service, SERVER.replace(f"sleep {START_SECONDS};", ""))
        hosts.output("apply", *(f"--set={service}=1" for service in fleet.names))
        fleet.set_level(2)
        one = fleet.seconds("apply", "s1")
        fleet.set_level(3)
        return [against("apply of nine services", fleet.seconds("apply"), one, 3, "one service")]


def run(options: Options) -> list[Figure]:
    with cluster(options, 4 if options.quick else 10) as hosts:
        rows = changes(hosts, 4 if options.quick else 30)
    few, many = (2, 20) if options.quick else (15, 150)
    return [*rows, against(f"the client's CPU for each service, first apply of {many}", first_apply_cpu(options, many),
                           first_apply_cpu(options, few), 1.5, f"that of {few}", "ms")]
