#!/usr/bin/env python3
"""Upgrades a live cluster of each release under load, then runs the old and the new clusterctl in turns. Needs root."""

import argparse
import collections
import http.client
import json
import pathlib
import subprocess
import sys
import threading
import time

import surface
from compat_cluster import HERE, RELEASES, CompatCluster, is_at_least, namespaces_permitted, wait_for
from container_upgrade import upgrade_containers
from images import shell
from ingress_upgrade import upgrade_ingress, upgrade_listener
from master_keys import keep_ecdsa_keys

TOP = HERE.parent.parent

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


def build_released(commit):
    """Builds a released commit in build/compat and returns its build directory."""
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


class Comparison:
    def __init__(self, cluster, old, new):
        self.c = cluster
        self.binaries = {"old": str(old), "new": str(new)}

    def using(self, build):
        self.c.binary = self.binaries[build]
        return self.c

    def run(self, build, line, check=0):
        say(f"{build}: clusterctl {line}")
        return self.using(build).run("--yes", *line.split(), check=check)

    def processes(self, build):
        return {name: (one["pid"], one["generation"], one["restarts"])
                for name, one in self.using(build).instances().items()}

    def shim_versions(self):
        return {host["shim_version"] for host in self.using("new").json("status")["hosts"]}

    def create(self):
        say("== creating a cluster with the old build")
        c = self.using("old")
        c.web(place="{group: all, count: 2}", batch=2, start_timeout="60s")
        c.web("socket", place="{hosts: [host2]}", start_timeout="60s")
        c.edit("socket", "{main: auto}", "{main: {socket: true}}")
        c.template("ticker.mustache", "{{#services.web}}{{address}}:{{port.main}}\n{{/services.web}}")
        c.manifest("ticker", TICKER_MANIFEST)
        for version in "123":
            c.release("web", version)
        c.release("socket", "1")
        c.release("ticker", "1", {"bin/ticker": TICKER})
        c.idle_service("stopped", "{hosts: [host3]}")
        for service in ("web", "socket", "ticker", "stopped"):
            self.run("old", f"deploy {service} 1")
        self.run("old", "stop stopped")

    def upgrade(self, load):
        say("== upgrading under load")
        before = self.processes("old")
        expect("shim versions", self.shim_versions(), {surface.version_of(self.binaries["old"])})
        findings = self.using("new").json("doctor", check=None)["findings"]
        expect("hosts with an old shim", [one["host"] for one in findings if one["check"] == "shim"],
               ["host1", "host2", "host3"])
        self.check_agreement("1")
        load.check()
        self.run("new", "bootstrap")
        load.check()
        self.run("old", "bootstrap --force")
        self.check_shims_are_new()
        for build in self.binaries:
            expect(f"processes according to the {build} build", self.processes(build), before)
        self.check_agreement("1")

    def alternate(self, load, first, second, version, host):
        """Deploys `version` and returns to version 1. Each build continues from the other's changes."""
        say(f"== taking turns, {first} build first")
        self.run(first, f"deploy web {version}")
        self.check_agreement(version)
        self.run(second, "rollback web")
        self.run(first, "restart web/0")
        self.run(second, "stop web/0")
        self.run(first, "sync")
        expect("pid of the stopped instance", self.processes(first)["web/0"][0], None)
        self.run(first, "start web/0")
        self.run(second, f"migrate web/1 --to {host}")
        self.check_agreement("1")
        load.check()

    def fail_over_with_old_masters(self, release):
        """Masters of the old build supervise the new shims and what the new build deploys, and are then upgraded."""
        say("== old masters beside the new command and shims")
        token = self.run("new", "token add ci --role deploy --service web --settings").stdout.strip()
        self.run("old", "serve --install")
        self.check_settings_token(release, token)
        if not is_at_least(release, "0.4.0"):
            self.check_new_keys_are_refused()
        c = self.using("new")
        c.web("movable", place="{group: all, count: 1}", start_timeout="60s", more="failover: {after: 4s}\n")
        c.release("movable", "1")
        if release == "0.2.0":
            c.edit("movable", "drain: 1s", "drain: 1s, min_drain: 2s")
            expect("a new key is refused", "serve --install" in c.run("deploy", "movable", "1", check=77).stderr, True)
            c.edit("movable", ", min_drain: 2s", "")
        self.run("new", "deploy movable 1")
        self.run("new", "migrate movable/0 --to host3")
        c.bed.kill(3)
        wait_for(lambda: [(one["host"] != "host3", one["state"]) for one in
                          c.registry_file(1)["services"]["movable"]["endpoints"]] == [(True, "ready")],
                 seconds=120, what="the failover")
        c.bed.boot(3)
        c.await_host(3)
        wait_for(lambda: not c.processes(3, "services/movable/"), seconds=120, what="the removal of the old copy")
        wait_for(lambda: not c.json("status", check=None).get("outages", True), what="the host's return")
        self.run("new", "--lock-wait 60s serve --install")
        version = surface.version_of(self.binaries["new"])
        expect("the masters are upgraded",
               [one["version"].startswith(version) for one in c.instances("clusterctl-master").values()], [True] * 3)
        expect("the token's right", self.session_of(token)["settings"], True)

    def session_of(self, token):
        return json.loads(self.c.bed.exec(1, "curl", "--noproxy", "*", "--oauth2-bearer", token,
                                          "http://127.0.0.1:8470/api/v1/session").stdout)

    def check_settings_token(self, release, token):
        """Masters before 0.8.0 refuse it, and the old build rewrites its register."""
        if is_at_least(release, "0.8.0"):
            wait_for(lambda: self.session_of(token).get("settings"), what="the old master's acceptance")
        else:
            wait_for(lambda: "unknown" in self.session_of(token)["error"], what="the old master's refusal")
            refused = self.run("new", "token add more --role deploy --service web --settings", check=77)
            expect(f"the remedy in {refused.stderr}", "serve --install" in refused.stderr, True)
        if is_at_least(release, "0.3.0"):
            self.run("old", "token add other --role deploy --service web")
            self.run("old", "token revoke other")

    def fail_over_after_old_rotation(self):
        """What the new build has recorded must not undo a later deploy or rotation by the old one."""
        say("== a failover after the old build has deployed and changed a secret")
        c = self.using("new")
        versions = {"rotated": "1", "upgraded": "2"}
        c.write("token", "first-token")
        for service in versions:
            c.web(service, place="{group: all, count: 1}", start_timeout="60s",
                  more="failover: {after: 4s}\nsecrets: {token: {file: token}}\nenv: {TOKEN: '{{secret.token}}'}\n")
            for version in "12":
                c.release(service, version)
            self.run("new", f"deploy {service} 1")
            self.run("new", f"migrate {service}/0 --to host3")
        self.run("old", "deploy upgraded 2")
        c.write("token", "second-token")
        for service in versions:
            self.run("old", f"apply {service}")
        expect("`plan` is empty", self.using("new").json("plan")["empty"], True)
        c.bed.kill(3)
        for service, version in versions.items():
            [moved] = wait_for(lambda name=service: [one for one in c.registry_file(1)["services"][name]["endpoints"]
                                                     if one["host"] != "host3"], seconds=120, what="the failover")
            _, answer = c.get(moved)
            expect(f"what {service} runs", (answer["version"], answer["env"]["TOKEN"]), (version, "second-token"))

    def check_new_keys_are_refused(self):
        c = self.using("new")
        image = pathlib.Path(c.directory, "image.tar")
        image.write_bytes(shell().saved())
        for keys, arguments in (("image: true", f"1 --image {image}"),
                                ("user: auto\nrelease: none\nrun: [/bin/sleep, '9999']", "")):
            c.manifest("novel", f"service: novel\nplace: {{hosts: [host1]}}\n{keys}\n")
            done = self.run("new", f"deploy novel {arguments}", check=77)
            expect(f"the remedy in {done.stderr}", "serve --install" in done.stderr, True)
        pathlib.Path(c.inventory, "services/novel.yaml").unlink()

    def check_shims_are_new(self):
        expect("shim versions", self.shim_versions(), {self.using("new").json("version")["version"]})

    def check_agreement(self, version):
        """Both builds see nothing to change, the same endpoints and the same intact history."""
        views = []
        for build in self.binaries:
            c = self.using(build)
            expect(f"`plan` of the {build} build is empty", c.json("plan")["empty"], True)
            history = c.json("history", "web")
            expect(f"history problems according to the {build} build", history["problems"], [])
            endpoints = c.endpoints("web")
            expect("published versions", [one["version"] for one in endpoints], [version] * 2)
            views.append(([one["digest"] for one in history["entries"]], [one["ports"] for one in endpoints]))
        expect("history and endpoints according to the new build", views[1], views[0])

    def check_ticker(self):
        lines = self.using("new").run("-o", "json", "logs", "ticker", "-n", "100000").stdout.splitlines()
        numbers = [int(json.loads(line)["text"]) for line in lines]
        expect("the ticker's log is complete", numbers and numbers == list(range(1, len(numbers) + 1)), True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", required=True, type=pathlib.Path, help="build directory of the current source")
    parser.add_argument("--old", type=pathlib.Path, action="append", default=[],
                        help="build directory of a released commit; repeatable (default: build every release)")
    options = parser.parse_args()
    for directory in (options.build, *options.old):
        if not (directory / "clusterctl").exists():
            parser.error(f"{directory} contains no clusterctl; build it first")
    if not namespaces_permitted():
        sys.exit("compat: the test hosts need root and permission to create namespaces")
    for old in options.old or map(build_released, RELEASES.values()):
        compare(old.resolve() / "clusterctl", options.build.resolve() / "clusterctl")


def compare(old, new):
    release = surface.version_of(old)
    started = time.monotonic()
    with CompatCluster() as cluster:
        comparison = Comparison(cluster, old, new)
        comparison.create()
        with Load(cluster, ["web", "socket"]) as load:
            comparison.upgrade(load)
            comparison.alternate(load, "old", "new", version="2", host="host3")
            comparison.alternate(load, "new", "old", version="3", host="host2")
        comparison.check_shims_are_new()
        comparison.check_ticker()
        if release != "0.1.0":
            comparison.fail_over_with_old_masters(release)
            comparison.fail_over_after_old_rotation()
    if release == "0.3.0":
        say("== upgrading the ingress under load")
        load.answered += upgrade_ingress(old, new)
    if release == "0.6.0":
        say("== upgrading the ingress under load")
        load.answered += upgrade_listener(old, new)
    if release == "0.4.0":
        say("== upgrading below running containers")
        upgrade_containers(old, new)
    if release == "0.9.0":
        say("== the old command beside masters with ECDSA keys")
        keep_ecdsa_keys(old, new)
    say(f"compat: {release} passed in {time.monotonic() - started:.0f} s; {load.answered} requests, none failed")


if __name__ == "__main__":
    try:
        main()
    except AssertionError as failure:
        sys.exit(f"compat: failed: {failure}")
