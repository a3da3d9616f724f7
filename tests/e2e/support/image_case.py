"""A cluster whose hosts run containers."""

import json
import socket
import subprocess
import tempfile
from pathlib import Path

from harness import SharedCluster, wait_for
from images import needs_containers
from reserved_port import reserved_port


@needs_containers
class ImageTest(SharedCluster):
    HOSTS = 1
    OPTIONS = {"containers": True}

    def manifest(self, service, **keys):
        keys = {"service": service, "image": True, "place": {"hosts": ["host1"]}, "upgrade": {"drain": "0s"}, **keys}
        self.c.manifest(service, json.dumps(keys))

    def source(self, image):
        return image.oci(tempfile.mkdtemp(dir=self.c.directory))

    def deploy(self, service, image, version="1", check=0):
        done = self.c.run("deploy", service, version, "--image", self.source(image), check=check)
        return done.stdout + done.stderr

    def shell(self, service, script, check=0):
        return self.c.run("run", service, "--", "bash", "-c", script, check=check).stdout.strip()

    def piped(self, *args, data=b""):
        done = subprocess.run(self.c.command(*args), env=self.c.environment(), input=data, capture_output=True,
                              timeout=180)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def await_log(self, service, text):
        wait_for(lambda: text in self.c.run("logs", service).stdout, what=text)

    def await_ready(self, service, after_pid=None):
        def ready():
            one = self.c.instances(service, check=None).get(f"{service}/0", {})
            return one.get("state") == "ready" and one["pid"] != after_pid and one
        return wait_for(ready, what=service)

    def container_root(self, service):
        """The image as its running container on host1 has mounted it, without volumes."""
        holder = str(self.await_ready(service)["pid"])
        runner = self.c.bed.exec(1, "pgrep", "-oP", holder).stdout.strip()
        return self.c.bed.live_root(1) / f"proc/{runner}/root/run/user/0/container/rootfs"

    def tool(self, *words):
        subprocess.run(words, env=self.c.environment(), check=True, stdout=subprocess.DEVNULL)

    def start_registry(self):
        home, port = Path(self.c.directory), reserved_port()
        address = f"127.0.0.1:{port}"
        self.tool("htpasswd", "-Bbc", home / "htpasswd", "ci", "sesame")
        (home / "registry.yaml").write_text(json.dumps({
            "version": "0.1", "http": {"addr": address},
            "storage": {"filesystem": {"rootdirectory": f"{home}/registry"}},
            "auth": {"htpasswd": {"realm": "test", "path": f"{home}/htpasswd"}}}))
        (home / ".config/containers").mkdir(parents=True)
        (home / ".config/containers/registries.conf").write_text(
            f'[[registry]]\nlocation = "{address}"\ninsecure = true\n')
        server = self.enterContext(subprocess.Popen(["docker-registry", "serve", home / "registry.yaml"],
                                                    env=self.c.environment(),
                                                    stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.addCleanup(server.kill)
        wait_for(lambda: self.enterContext(socket.socket()).connect_ex(("127.0.0.1", port)) == 0, what="the registry")
        return address, server

    def remains(self, host=1):
        root = self.c.bed.live_root(host)
        return [*root.glob("opt/clusterctl/containers/*"), *root.glob("sys/fs/cgroup/clusterctl-*/*/cgroup.procs"),
                *(line for line in (root / "proc/1/mounts").read_text().splitlines()
                  if " overlay " in line or "nsfs" in line),
                *self.c.processes(host, "^clusterctl-container|pasta|nginx")]
