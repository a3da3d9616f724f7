"""A test cluster whose inventory names no address or absolute path, for use with more than one build."""

import contextlib
import pathlib
import shutil
import sys

HERE = pathlib.Path(__file__).resolve().parent
RELEASES = {"0.1.0": "a9c42f0", "0.2.0": "b30194d", "0.3.0": "99828b47", "0.4.0": "f26b3c12", "0.5.0": "6c073ff6",
            "0.6.0": "b64c4ec8", "0.7.0": "864bae57", "0.8.0": "c5b2fbcb", "0.9.0": "e00e6c4a",
            "0.10.0": "ffa64b64", "0.11.0": "eadc8d59", "0.12.0": "d3460712"}
RECORDED = HERE / "0.1.0"  # also has the inputs that later recordings share
sys.path.insert(0, str(HERE.parent / "e2e/support"))

from harness import CLUSTERCTL, SERVER, Cluster, namespaces_permitted, wait_for  # noqa: E402

__all__ = ["HERE", "IDLE", "RECORDED", "RELEASES", "SERVER", "CompatCluster", "is_at_least", "namespaces_permitted",
           "wait_for"]

CLUSTER_YAML = """\
cluster: demo
root: /opt/clusterctl
releases: ../releases
ssh: {user: deploy, become: sudo, config_file: ../ssh_config}
hosts:
"""

IDLE = "#!/bin/sh\necho started\nexec sleep 100000\n"


def is_at_least(release, first):
    """Compares by number, because 0.10.0 follows 0.9.0."""
    return [int(part) for part in release.split(".")] >= [int(part) for part in first.split(".")]


class CompatCluster(Cluster):
    """Three hosts. Commands run `binary` in the cluster's directory, so they can use relative paths."""

    def __init__(self, binary=CLUSTERCTL, **bed):
        super().__init__(3, **bed)
        self.binary = str(binary)
        self.wrapper = []
        self.path = pathlib.Path(self.directory)
        shutil.copy(self.bed.ssh_config, self.path / "ssh_config")
        self.write_hosts(self.bed.addr)

    def write_hosts(self, advertise, more=""):
        hosts = "".join(f"  host{i}: {{advertise: {advertise(i)}, labels: {{rack: r{i}}}}}\n" for i in (1, 2, 3))
        self.write("cluster.yaml", CLUSTER_YAML + hosts + more)

    def command(self, *args, inventory=None):
        return [*self.wrapper, "env", "-C", self.directory, self.binary, *map(str, args)]

    def run_faulty(self, *args, **options):
        with contextlib.chdir(self.directory):
            return super().run_faulty(*args, **options)

    def idle_service(self, service, place, more=""):
        """Writes the manifest of a service without ports, and adds its release 1."""
        self.manifest(service, f"service: {service}\nplace: {place}\nrun: [bin/idle]\n{more}")
        self.release(service, "1", {"bin/idle": IDLE})

    def start_slow_deploy(self, service, version):
        """Starts deploying a version that never becomes ready, and returns once an instance of it runs."""
        process = self.start("-o", "json", "deploy", service, version)
        wait_for(lambda: any(one["version"] == version and one["pid"]
                             for one in self.json("status", service)["instances"]), what="the start of the deploy")
        return process
