"""One release to many hosts, on uplinks that are shaped so that they are the limit."""

import contextlib
import dataclasses
import importlib
import os
import random
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from figures import Figure, Options
from supervisor.record import wait_for

from . import peers
from .cluster import MB, TESTBED, Cluster, Command, cluster
from .services import against

ZONES = 3
PARTS = "bare,directory,rsync,image,faults,first,firewalled,zones,token,masters"


@dataclasses.dataclass
class Push:
    """`seconds` has the time at which each host had the release, and `sent` the bytes that it has sent."""

    wall: float
    seconds: dict[int, float]
    sent: dict[int, int]  # 0 is this machine
    output: str

    def fallbacks(self) -> list[str]:
        return re.findall(r".*gets its own copy.*", self.output)


class Shaped:
    """Hosts whose uplinks, like this machine's, take `seconds` for one release."""

    def __init__(self, hosts: Cluster, options: Options) -> None:
        self.hosts = hosts
        self.bed = importlib.import_module("testbed").Testbed(directory=hosts.directory / "testbed")
        self.numbers = range(1, len(hosts.hosts) + 1)
        self.random = random.Random(options.seed)
        self.size = int(self.random.uniform(9, 13) * MB)
        self.seconds = float(os.environ.get("BENCH_SECONDS", 8 if options.quick else 30))
        self.rate = int(self.size * 8 / self.seconds)
        self.releases = 0
        self.throttle = contextlib.ExitStack()  # of this machine's link
        self.settings = hosts.directory / "inventory/cluster.yaml"

    def shape(self, host: int, rate: int) -> None:
        self.bed.exec(host, *f"tc qdisc replace dev eth0 root tbf rate {rate}bit burst 32kb latency 200ms".split())

    def shape_all(self) -> None:
        for host in self.numbers:
            self.shape(host, self.rate)
        self.throttle.enter_context(self.hosts.throttled(f"{self.rate}bit"))

    @contextlib.contextmanager
    def unshaped(self) -> Iterator[None]:
        self.throttle.close()
        yield
        self.shape_all()

    @contextlib.contextmanager
    def rules(self, hosts: range | list[int], rule: str) -> Iterator[None]:
        """An nftables rule for the incoming packets of these hosts."""
        for host in hosts:
            self.bed.exec(host, "nft", "-f", "-", input="table inet bench { chain in { "
                          f"type filter hook input priority 0; {rule}; }}; }}\n")
        yield
        for host in hosts:
            self.bed.exec(host, "nft", "delete", "table", "inet", "bench")

    def files(self) -> dict[str, bytes]:
        """Files of many sizes. Each is part noise and part text, and all compress to about `size`."""
        weights = [self.random.lognormvariate(0, 2) for _ in range(200)]
        sizes = [int(self.size * weight / sum(weights)) for weight in weights]
        return {f"lib{index}.dat": self.random.randbytes(size) + b"some text, " * (size // 20)
                for index, size in enumerate(sizes)}

    def new_source(self, is_image: bool = False) -> tuple[str, Path]:
        """A new service, so that no host has a base or a part of its pack."""
        self.releases += 1
        service = f"s{self.releases}"
        source = self.hosts.directory / "sources" / service
        source.mkdir(parents=True)
        keys = f"image: {service}\nuser: auto\n" if is_image else "run: [sleep, 1d]\nuser: nobody\n"
        (self.hosts.directory / f"inventory/services/{service}.yaml").write_text(
            f"service: {service}\nplace: {{group: all, per_host: 1}}\nupgrade: {{observe: 0s}}\n{keys}")
        if is_image:
            images = importlib.import_module("images")
            source /= "image.tar"
            source.write_bytes(images.shell(*(images.file(*one) for one in self.files().items()),
                                            Cmd=["sleep", "1d"]).saved())
        else:
            for name, content in self.files().items():
                (source / name).write_bytes(content)
        return service, source

    def sent(self) -> dict[int, int]:
        counter = "sys/class/net/{}/statistics/tx_bytes"
        return {0: int(Path("/", counter.format(self.hosts.link)).read_text()),
                **{host: int(Path(self.bed.live_root(host), counter.format("eth0")).read_text())
                   for host in self.numbers}}

    def idle_rate(self) -> float:
        """The bytes per second that this machine sends in the quietest of three samples."""
        def sample(seconds: float = 5) -> float:
            before = self.sent()[0]
            time.sleep(seconds)
            return (self.sent()[0] - before) / seconds

        return min(sample() for _ in range(3))

    def watch(self, service: str, command: Command, failing: int = 0, **environment: str) -> Push:
        """With a `failing` host, it interrupts the command once all others have the release."""
        places = {host: Path(self.bed.live_root(host), "opt/clusterctl/services", service, "1")
                  for host in self.numbers}
        before, began = self.sent(), time.monotonic()
        seconds: dict[int, float] = {}
        log = self.hosts.directory / "push.log"
        with log.open("w") as output, subprocess.Popen(command, env=self.hosts.environment | environment,
                                                       cwd=self.hosts.directory / "sources", stdout=output,
                                                       stderr=output, stdin=subprocess.DEVNULL) as process:
            has_ended = False
            while not has_ended:
                time.sleep(0.05)
                has_ended = process.poll() is not None
                seconds = {host: time.monotonic() - began for host, path in places.items() if path.exists()} | seconds
                if failing and set(places) - {failing} <= set(seconds):
                    process.terminate()
        if process.returncode != 0 and not failing:
            raise RuntimeError(f"{command!r} exited {process.returncode}:\n{log.read_text()}")
        return Push(time.monotonic() - began, seconds, {one: count - before[one] for one, count in self.sent().items()},
                    log.read_text())

    def add(self, is_image: bool = False) -> str:
        service, source = self.new_source(is_image)
        self.hosts.output("release", "add", service, "1", *(["--image"] if is_image else []), str(source))
        return service

    def push(self, service: str, *options: str, failing: int = 0) -> Push:
        return self.watch(service, self.hosts.clusterctl("-v", *options, "release", "push", service, "1"), failing)

    def pack_size(self, service: str) -> int:
        return max(pack.stat().st_size for pack in self.hosts.directory.glob(f"**/releases/{service}/1/packs/*"))

    def to_one_host(self, is_image: bool = False) -> float:
        return self.push(self.add(is_image), "--limit", "host1").wall

    def bare_upload(self) -> float:
        payload = self.hosts.directory / "noise"
        payload.write_bytes(self.random.randbytes(self.size))
        upload = f"ssh -F {self.hosts.ssh_config} host1 'cat >/dev/null' <{payload}"
        return self.hosts.measure(["sh", "-c", upload]).wall


def busiest(fleet: Shaped, name: str, service: str, push: Push) -> Figure:
    row = against(f"{name}, the busiest sender", max(push.sent.values()) / MB, fleet.pack_size(service) / MB, 1.15,
                  "the pack", "MB")
    senders = sorted(push.sent, key=lambda one: -push.sent[one])[:3]
    row.notes = [", ".join(f"{f'host{one}' if one else 'this machine'} {push.sent[one] / MB:.2f}" for one in senders)]
    return row


def to_all(fleet: Shaped, name: str, one: float, is_image: bool = False) -> list[Figure]:
    service = fleet.add(is_image)
    push = fleet.push(service)
    count = len(fleet.numbers)
    time_row = against(f"{name} to {count} hosts", push.wall, one, 1.3 if count <= 16 else 1.5, "one host")
    time_row.notes = push.fallbacks()
    return [time_row, busiest(fleet, f"{name} to {count} hosts", service, push)]


def with_one_bad_host(fleet: Shaped, one: float, bad: int) -> list[Figure]:
    def others(name: str) -> Figure:
        push = fleet.push(fleet.add(), failing=bad)
        latest = max(push.seconds[host] for host in fleet.numbers if host != bad)
        row = against(f"the others, host{bad} {name}", latest, one, 2, "one host")
        row.notes = push.fallbacks()
        return row

    rows = []
    with fleet.rules([bad], "tcp dport 21000-29999 drop"):
        rows.append(others("firewalled"))
    with fleet.rules([bad], f"limit rate over {fleet.rate // 80} bytes/second burst 65536 bytes drop"):
        rows.append(others("receives at a tenth"))
    fleet.shape(bad, fleet.rate // 10)
    rows.append(others("sends at a tenth"))
    fleet.shape(bad, fleet.rate)
    packs = "/opt/clusterctl/shim/state/transfers"
    fleet.bed.exec(bad, "sh", "-ec", f"mkdir -p {packs}; mount -t tmpfs -o size={fleet.size // 4} full {packs}")
    rows.append(others("fills up"))
    fleet.bed.exec(bad, "umount", "--lazy", packs)
    with fleet.rules([bad], f"quota over {fleet.size // 4} bytes drop"):
        rows.append(others("dies"))
    return rows


def with_all_firewalled(fleet: Shaped) -> Figure:
    """To four hosts, because each takes a whole upload."""
    settings = fleet.settings.read_text()
    with fleet.rules(fleet.numbers, "tcp dport 21000-29999 drop"):
        chained = fleet.push(fleet.add(), "--limit", "host[1-4]").wall
        fleet.settings.write_text(settings + "transfers: direct\n")
        direct = fleet.push(fleet.add(), "--limit", "host[1-4]").wall
        fleet.settings.write_text(settings)
    return against("four hosts, all firewalled", chained, direct, 1.1, "transfers: direct")


def into_zones(fleet: Shaped) -> Figure:
    """Neighbors in the inventory are in different zones."""
    settings = fleet.settings.read_text()
    fleet.settings.write_text(re.sub(r"(?m)^  host(\d+): \{",
                                     lambda host: f"{host[0]}labels: {{zone: z{int(host[1]) % ZONES}}}, ", settings))
    service = fleet.add()
    entered = []
    with contextlib.ExitStack() as counters:
        zones = [[host for host in fleet.numbers if host % ZONES == zone] for zone in range(ZONES)]
        for zone in zones:
            own = ", ".join(map(fleet.bed.addr, zone))
            counters.enter_context(fleet.rules(zone, f"ip saddr != {{ {own} }} counter"))
        fleet.push(service)
        for zone in zones:
            listed = "".join(fleet.bed.exec(host, "nft", "list", "table", "inet", "bench").stdout for host in zone)
            entered.append(sum(map(int, re.findall(r"bytes (\d+)", listed))))
    fleet.settings.write_text(settings)
    return against(f"into the busiest of {ZONES} zones", max(entered) / MB, fleet.pack_size(service) / MB, 1.15,
                   "the pack", "MB")


def with_token(fleet: Shaped) -> list[Figure]:
    """The master runs on this machine, so only its own uploads are shaped.

    Its heartbeats and registry reads go on without any release, so their idle rate is subtracted from its bytes.
    """
    hosts = fleet.hosts
    sources = {name: fleet.new_source(is_image) for name, is_image in [("a directory", False), ("an image", True)]}
    alone, source = fleet.new_source()
    manifest = hosts.directory / f"inventory/services/{alone}.yaml"
    manifest.write_text(manifest.read_text().replace("group: all, per_host: 1", "hosts: [host1]"))
    services = [alone, *(service for service, _ in sources.values())]
    token = hosts.output("token", "add", "ci", "--role", "deploy", *(f"--service={one}" for one in services)).strip()
    port = importlib.import_module("reserved_port").reserved_port()

    def deploy(service: str, source: Path) -> Push:
        return fleet.watch(service, [hosts.program, "deploy", service, "1", "--from" if source.is_dir() else "--image",
                                     source], CLUSTERCTL_SERVER=f"http://127.0.0.1:{port}", CLUSTERCTL_TOKEN=token)

    log = hosts.directory / "master.log"
    rows = []
    with log.open("w") as output, subprocess.Popen(hosts.clusterctl("serve", "--listen", f"127.0.0.1:{port}"),
                                                   env=hosts.environment, stdout=output, stderr=output) as master:
        try:
            wait_for(lambda: "log in at" in log.read_text(), 120, "the master's start", step=0.2)
            one = max(deploy(alone, source).seconds.values())
            for name, (service, source) in sources.items():
                idle = fleet.idle_rate()
                push = deploy(service, source)
                whole = push.sent[0]
                push.sent[0] -= int(idle * push.wall)
                rows += [Figure(f"with a token, {name}", "s", max(push.seconds.values()), one,
                                notes=["until the last host has it; the floor is the first two copies"]),
                         busiest(fleet, f"with a token, {name}", service, push)]
                rows[-1].notes.append(f"with the idle master's {idle / 1000:.1f} KB/s, this machine sends "
                                      f"{whole / fleet.pack_size(service):.2f} x the pack")
        finally:
            master.terminate()
    return rows


def run(options: Options) -> list[Figure]:
    sys.path += [str(TESTBED.parent), str(TESTBED.parents[1] / "e2e/support")]
    parts = os.environ.get("BENCH_CHAIN", PARTS).split(",")
    rows = []
    counts = os.environ.get("BENCH_HOSTS", "5" if options.quick else "16,64").split(",")
    for index, count in enumerate(map(int, counts)):
        with cluster(options, count, containers=True) as hosts:
            fleet = Shaped(hosts, options)
            with fleet.throttle:
                fleet.shape_all()
                one = fleet.to_one_host()
                bare = fleet.bare_upload() if "bare" in parts else None
                rows.append(Figure("a directory to one host", "s", one, bare,
                                   notes=[f"{fleet.size / MB:.1f} MB at {fleet.rate / MB:.1f} Mbit/s; "
                                          "the floor is a bare upload"]))
                if "directory" in parts:
                    rows += to_all(fleet, "a directory", one)
                if index > 0:
                    continue
                if "rsync" in parts and (rsync := peers.rsync(hosts, fleet.new_source()[1], "copy", "-z")):
                    rows[-2].peers = {"rsync -z": rsync.wall}
                if "image" in parts:
                    rows += to_all(fleet, "an image", fleet.to_one_host(is_image=True), is_image=True)
                if "faults" in parts:
                    rows += with_one_bad_host(fleet, one, fleet.random.choice(fleet.numbers[1:-1]))
                if "first" in parts:
                    rows += with_one_bad_host(fleet, one, 1)
                if "firewalled" in parts:
                    rows.append(with_all_firewalled(fleet))
                if "zones" in parts:
                    rows.append(into_zones(fleet))
                if "token" in parts:
                    rows += with_token(fleet)
                if "masters" in parts:
                    with fleet.unshaped():
                        hosts.output("serve", "--install")
                    rows += to_all(fleet, "with masters, a directory", one)
    return rows
