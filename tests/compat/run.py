#!/usr/bin/env python3
"""Upgrades live clusters of earlier releases under load. Needs root."""

import argparse
import collections
import http.client
import itertools
import json
import pathlib
import subprocess
import sys
import threading
import time

import etcd_data
import surface
from compat_cluster import HERE, RELEASES, CompatCluster, is_at_least, namespaces_permitted, wait_for
from container_upgrade import upgrade_containers
from ingress_upgrade import upgrade_ingress

TOP = HERE.parent.parent
UPGRADED = ("0.1.0", "0.6.0", "0.11.0", "0.12.0")

# It omits every key whose default has changed.
WEB = """
service: {service}
place: {place}
run: [bin/server]
ports: {{main: {port}}}
health: {{ready: {{http: "main:/healthz"}}}}
upgrade: {{drain: 1s, observe: 0s}}
"""

# Writes numbered lines, so that a line lost during the upgrade shows.
TICKER = '#!/bin/sh\ni=0\nwhile :; do i=$((i + 1)); echo "$i"; sleep 0.05; done\n'
TICKER_MANIFEST = """
service: ticker
place: {hosts: [host1]}
run: [bin/ticker]
depends_on: [web]
config: [{template: ticker.mustache, path: web.txt}]
"""


def say(text):
    print(text, flush=True)


def expect(what, actual, expected):
    if actual != expected:
        raise AssertionError(f"{what}: expected {expected!r}, got {actual!r}")


def build_released(release):
    """Builds a release in build/compat and returns its build directory."""
    commit = RELEASES[release]
    compilers = "" if is_at_least(release, "0.12.0") else "/usr/bin/"  # the older ones need Debian's
    source, build = TOP / f"build/compat/{commit}/source", TOP / f"build/compat/{commit}/build"
    if not source.exists():
        archive = subprocess.run(["git", "-C", TOP, "archive", commit], capture_output=True)
        if archive.returncode != 0:
            sys.exit(f"compat: cannot read commit {commit}: {archive.stderr.decode().strip()}\n"
                     "Run `git fetch --unshallow`, or pass a build of that commit with --old.")
        unpacked = source.with_suffix(".partial")
        unpacked.mkdir(parents=True, exist_ok=True)
        subprocess.run(["tar", "--extract", "--directory", unpacked], input=archive.stdout, check=True)
        unpacked.rename(source)
    say(f"== building {commit} in {build}")
    subprocess.run(["cmake", "-S", source, "-B", build, "-G", "Ninja", "-DCMAKE_BUILD_TYPE=Release",
                    f"-DCMAKE_C_COMPILER={compilers}gcc", f"-DCMAKE_CXX_COMPILER={compilers}g++",
                    "-DCLUSTERCTL_UNITY=ON", "-DBUILD_TESTING=OFF", "-DCLUSTERCTL_DASHBOARD=OFF"], check=True)
    subprocess.run(["cmake", "--build", build, "--target", "clusterctl"], check=True)
    return build


class Load:
    """Sends HTTP requests to every ready endpoint that host1 publishes, until the context ends."""

    def __init__(self, cluster, services):
        self.files = [pathlib.Path(cluster.live_path(1, f"registry/services/{name}.json")) for name in services]
        self.answered = 0
        self.failures = collections.Counter()
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self.send_until_stopped)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.thread.join()

    def send_until_stopped(self):
        while not self.stopping.wait(0.02):
            for file in self.files:
                try:
                    self.send(file)
                except Exception as error:
                    self.failures[f"{file.stem}: {error!r}"] += 1

    def send(self, file):
        ready = [one for one in json.loads(file.read_text())["endpoints"] if one["state"] == "ready"]
        endpoint = ready[self.answered // len(self.files) % len(ready)]
        connection = http.client.HTTPConnection(endpoint["address"], endpoint["ports"]["main"], timeout=10)
        try:
            connection.request("GET", "/")
            response = connection.getresponse()
            response.read()
            expect("HTTP status", response.status, 200)
        finally:
            connection.close()
        self.answered += 1

    def check(self):
        """Waits for more requests, then fails if any request has failed."""
        target = self.answered + 20
        wait_for(lambda: self.failures or self.answered >= target, what="more requests")
        expect("failed requests", dict(self.failures), {})


class Upgrade:
    """A cluster that the old build has created."""

    SERVICES = ("web", "socket", "ticker", "stopped")

    def __init__(self, cluster, old, new):
        self.c = cluster
        self.binaries = {"old": str(old), "new": str(new)}
        self.release = surface.version_of(old)
        self.version = surface.version_of(new)
        self.has_masters = self.release != "0.1.0"
        say(f"== creating a cluster of {self.release}")
        c = self.using("old")
        c.manifest("web", WEB.format(service="web", place="{hosts: [host1, host2]}", port="auto"))
        c.manifest("socket", WEB.format(service="socket", place="{hosts: [host2]}", port="{socket: true}"))
        c.template("ticker.mustache", "{{#services.web}}{{address}}:{{port.main}}\n{{/services.web}}")
        c.manifest("ticker", TICKER_MANIFEST)
        for version in "123":
            c.release("web", version)
        c.release("socket", "1")
        c.release("ticker", "1", {"bin/ticker": TICKER})
        c.idle_service("stopped", "{hosts: [host3]}")
        for line in ("deploy web 1", "deploy web 2", "deploy socket 1", "deploy ticker 1", "deploy stopped 1",
                     "stop stopped"):
            self.run("old", line)
        if self.has_masters:
            c.idle_service("movable", "{group: all, count: 1}", "user: root\nfailover: {after: 4s}\n")
            self.run("old", "serve --install")
            self.run("old", "deploy movable 1")

    def using(self, build):
        self.c.binary = self.binaries[build]
        return self.c

    def run(self, build, line, check=0):
        say(f"{build}: clusterctl {line}")
        return self.using(build).run("--yes", "--lock-wait", "2m", *line.split(), check=check)

    def status(self):
        return self.using("new").json("status", check=None)

    def processes(self):
        return {one["instance"]: (one["pid"], one["generation"], one["restarts"])
                for one in self.status()["instances"] if one["instance"].split("/")[0] in self.SERVICES}

    def check_is_new(self):
        status = self.status()
        expect("shim versions", {host["shim_version"] for host in status["hosts"]}, {self.version})
        if self.has_masters:
            masters = self.c.instances("clusterctl-master").values()
            expect("upgraded masters", [one["version"].startswith(self.version) for one in masters], [True] * 3)

    def check_refuses(self, build, advice, lines):
        before = self.processes()
        for line in lines:
            said = self.run(build, line, check=77).stderr
            expect(f"the advice in {said!r}", (advice in said, "registry recover" in said), (True, False))
        expect("processes", self.processes(), before)

    def check_old_client_is_refused(self):
        if is_at_least(self.release, "0.11.0"):
            self.check_refuses("old", "upgrade clusterctl",
                               ("deploy web 3", "apply", "rollback web", "scale movable 2", "sync"))

    def lose_host3(self, build):
        """Switches it off, and waits until its instance of `movable` runs elsewhere."""
        self.run(build, "migrate movable/0 --to host3")
        self.c.bed.kill(3)
        wait_for(lambda: [(one["host"] != "host3", one["state"]) for one in
                          self.c.registry_file(1)["services"]["movable"]["endpoints"]] == [(True, "ready")],
                 seconds=120, what="the failover")

    def regain_host3(self):
        self.c.bed.boot(3)
        self.c.await_host(3)
        wait_for(lambda: not self.status().get("outages", True), seconds=120, what="the host's return")
        wait_for(lambda: not any(one["host"] == "host3" and one["pid"] for one in self.status()["instances"]
                                 if one["instance"] == "movable/0"), seconds=120, what="the stop of the stale copy")

    def in_one_step(self):
        say("== one bootstrap, and then the new defaults")
        with Load(self.c, ["web", "socket"]) as load:
            before = self.processes()
            self.check_refuses("new", "clusterctl bootstrap", ("deploy web 3", "restart web", "stop web"))
            self.run("new", "bootstrap")
            self.check_is_new()
            self.check_old_client_is_refused()
            if not is_at_least(self.release, "0.12.0"):
                refusal = self.run("new", "apply", check=77).stderr
                for service in self.SERVICES:
                    expect(f"{service} in {refusal!r}", f"{service} runs as root: add `user: root`" in refusal, True)
                    self.c.append(f"services/{service}.yaml", "user: root\n")
            applied = self.run("new", "apply").stdout
            if is_at_least(self.release, "0.12.0"):
                expect(f"a changed default in {applied!r}", "or a default has changed" in applied, True)
            expect("`plan` is empty", self.c.json("plan")["empty"], True)
            expect("processes", self.processes(), before)
            self.check_ticker()
            expect("a warning of newer values", "newer variables" in self.run("new", "rollback web").stderr, False)
            expect("versions after the rollback", self.c.versions("web"), ["1", "1"])
            load.check()
        return load.answered

    def with_kills(self):
        say("== a bootstrap that is killed at each step")
        self.run("new", "bootstrap host1 host2")
        self.lose_host3("old")
        self.regain_host3()
        with Load(self.c, ["web", "socket"]) as load:
            before = self.processes()
            for step in itertools.count(1):
                steps, done = self.c.run_faulty(step, "kill", "--lock-wait", "2m", "bootstrap")
                say(f"killed before: {steps[-1]}" if done.returncode < 0 else f"exit {done.returncode}")
                if done.returncode >= 0:
                    break
                if steps[-1] == "raise release":
                    self.lose_host3("old")
                    self.regain_host3()
            expect(f"the exit code, after {done.stderr}", done.returncode, 0)
            expect("processes", self.processes(), before)
            load.check()
        self.check_is_new()
        return load.answered

    def with_a_host_that_is_off(self):
        say("== a host that is off during the upgrade")
        self.lose_host3("old")
        self.run("new", "bootstrap", check=(2, 4))
        self.check_old_client_is_refused()
        self.regain_host3()
        expect("old shims", [one["host"] for one in self.status()["problems"] if one["kind"] == "old-shim"], ["host3"])
        self.c.bed.cut(2)
        self.run("new", "restart ticker")  # needs the vote of host3
        self.c.bed.heal(2)
        wait_for(lambda: not self.status().get("outages", True), seconds=120, what="the return of host2")
        self.run("new", "bootstrap")
        self.check_is_new()
        return 0

    def with_etcd(self):
        say("== the registry in etcd")
        self.run("old", "serve --uninstall")
        self.has_masters = False
        with etcd_data.running_etcd(self.c, advertise=self.c.bed.addr):
            self.run("old", "registry migrate --to etcd")
            self.run("new", "bootstrap")
            self.check_is_new()
            self.check_old_client_is_refused()
        return 0

    def check_ticker(self):
        lines = self.using("new").run("-o", "json", "logs", "ticker", "-n", "100000").stdout.splitlines()
        numbers = [int(json.loads(line)["text"]) for line in lines]
        expect("the ticker's log is complete", numbers and numbers == list(range(1, len(numbers) + 1)), True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", required=True, type=pathlib.Path, help="build directory of the current source")
    parser.add_argument("--old", type=pathlib.Path, action="append", default=[],
                        help="build directory of a released commit; repeatable "
                             f"(default: build {', '.join(UPGRADED)})")
    options = parser.parse_args()
    for directory in (options.build, *options.old):
        if not (directory / "clusterctl").exists():
            parser.error(f"{directory} contains no clusterctl; build it first")
    if not namespaces_permitted():
        sys.exit("compat: the test hosts need root and permission to create namespaces")
    for old in options.old or map(build_released, UPGRADED):
        upgrade_from(old.resolve() / "clusterctl", options.build.resolve() / "clusterctl")


def upgrade_from(old, new):
    release = surface.version_of(old)
    started = time.monotonic()
    ways = [Upgrade.in_one_step]
    if release == UPGRADED[-1]:
        ways += [Upgrade.with_kills, Upgrade.with_a_host_that_is_off, Upgrade.with_etcd]
    answered = 0
    for way in ways:
        with CompatCluster() as cluster:
            answered += way(Upgrade(cluster, old, new))
    if release != "0.1.0":
        say("== the ingress under load, and running containers")
        answered += upgrade_ingress(old, new)
        upgrade_containers(old, new)
    say(f"compat: {release} passed in {time.monotonic() - started:.0f} s; {answered} requests, none failed")


if __name__ == "__main__":
    try:
        main()
    except AssertionError as failure:
        sys.exit(f"compat: failed: {failure}")
