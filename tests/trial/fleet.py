"""Ten slow services on five unequal hosts, a master, and the client that judges them."""

import contextlib
import subprocess
from pathlib import Path

from harness import TOP, Cluster, wait_for
from serve_harness import Master

PROGRAMS = Path(__file__).with_name("programs")
SERVICES = [f"svc{number}" for number in range(10)]
COUNT = 3
GIBIBYTES = {2: 2, 3: 4, 4: 4, 5: 8, 6: 16}  # by host; host1 has the client
MANIFEST = """
service: {service}
place: {{group: pool, count: {count}}}
failover: true
run: [bin/replica]
ports: {{main: {port}}}
env: {{START_SECONDS: "{start}", SETTING: "{setting}"}}
limits: {{memory: {memory}M}}
health: {{ready: {{http: "main:/", interval: 1s}}, start_timeout: 30s}}
upgrade: {upgrade}
"""


class Fleet(contextlib.ExitStack):
    def __init__(self, record):
        super().__init__()
        self.record = record
        self.versions = dict.fromkeys(SERVICES, "1")
        self.releases = 1

    def set_up(self):
        self.c = c = self.enter_context(Cluster(1 + len(GIBIBYTES)))
        c.append("cluster.yaml", 'groups: {pool: "host[2-6]"}\nregistry: {hosts: "host[1-3]"}\n')
        for host in GIBIBYTES:
            self.set_memory(host)
        self.write_manifests(0)
        self.run("bootstrap")
        for service in SERVICES:
            self.add_release(service, "1")
        self.run("apply --parallel 10 " + " ".join(f"--set {service}=1" for service in SERVICES))
        self.deploy_client()
        self.enter_context(Master(c)).await_leader()

    def set_memory(self, host):
        self.c.bed.exec(host, "sh", "-ec", f"sed -E 's/^(MemTotal|MemAvailable):.*/\\1: {GIBIBYTES[host] << 20} kB/' "
                        "/proc/meminfo >/etc/meminfo; mount --bind /etc/meminfo /proc/meminfo")

    def write_manifests(self, setting):
        for number, service in enumerate(SERVICES):
            self.c.manifest(service, MANIFEST.format(
                service=service, count=COUNT, port=9100 + number if number % 3 == 0 else "auto", start=2 + number % 4,
                setting=setting, memory=256 << number % 3, upgrade="{min_serving: 2}" if number % 5 == 1 else "{}"))

    def add_release(self, service, version):
        self.c.release(service, version, {"bin/replica": (PROGRAMS / "replica").read_text()})

    def new_release(self, service, suffix=""):
        self.releases += 1
        self.add_release(service, version := f"{self.releases}{suffix}")
        return version

    def deploy_client(self):
        classes = Path(self.c.directory, "classes")
        subprocess.run(["javac", "-sourcepath", f"{TOP}/java", "-d", classes, PROGRAMS / "Caller.java"], check=True)
        self.c.manifest("caller", f"""
            service: caller
            place: {{hosts: [host1]}}
            run: [sh, -c, 'exec java -Xmx64m -cp "{{{{release_dir}}}}" Caller {" ".join(SERVICES)} >>/flags/requests']
            """)
        self.c.bed.exec(1, "install -m 666 /dev/null /flags/requests")
        self.run(f"deploy caller 1 --from {classes}")

    def run(self, line, accepted=(0,)):
        """Returns the exit code."""
        self.record.note(f"$ clusterctl {line}")
        done = self.c.run("--yes", "--lock-wait", "3m", *line.split(), check=None, timeout=900)
        self.record.note(f"{done.stderr}{done.stdout}exit {done.returncode}")
        if done.returncode not in accepted:
            raise AssertionError(f"'{line}' has exited {done.returncode}: {done.stderr[-500:]}")
        return done.returncode

    def requests(self):
        return (self.c.bed.live_root(1) / "flags/requests").read_text().split("\n")[:-1]

    def await_requests(self):
        """Until the client has had a further request of each service."""
        seen = len(self.requests())
        wait_for(lambda: {line.split()[1].rstrip(",") for line in self.requests()[seen:]} == set(SERVICES),
                 what="the client's requests")

    def instances(self, service):
        return list(self.c.instances(service, check=None).values())

    def is_whole(self):
        return all([(one["version"], one["state"]) for one in self.c.endpoints(service)] == [(version, "ready")] * COUNT
                   for service, version in self.versions.items()) and self.c.json("plan", check=None).get("empty")
