"""A cluster with stateful services, and archives of their data."""

import io
import subprocess
import tarfile

from harness import SharedCluster, wait_for


class DataCluster(SharedCluster):
    def stateful(self, service, more=""):
        self.c.manifest(service, f"service: {service}\nrelease: none\nstateful: true\nuser: nobody\n"
                                 f"place: {{group: all, count: 1}}\nrun: [sleep, '100000']\n{more}")
        self.c.run("deploy", service)
        self.c.run("migrate", f"{service}/0", "--to", "host1")

    def inside(self, service, script):
        return self.c.run("run", service, "--", "sh", "-c", script).stdout

    def piped(self, *args, given=b"", check=0):
        done = subprocess.run(self.c.command("data", *args), input=given, env=self.c.environment(),
                              capture_output=True, timeout=180)
        self.assertEqual(done.returncode, check, done.stderr)
        return done

    def where(self, service, **options):
        instance = self.c.instances(service, **options)[f"{service}/0"]
        return instance["host"], instance["state"]

    def start_waiting_command(self, service, *options):
        """A one-off command on host1. The returned function ends it."""
        flag = self.c.bed.live_root(1) / f"flags/{service}.waits"
        process = self.c.start("run", service, *options, "--", "/bin/sh", "-c",
                               f"touch /flags/{flag.name}; while [ -e /flags/{flag.name} ]; do sleep 0.1; done")
        wait_for(flag.exists, what="the command")

        def end():
            flag.unlink(missing_ok=True)
            process.communicate()
        return end


def tar_of(*entries):
    """Each entry is a name and its content, or None for a directory."""
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w", format=tarfile.GNU_FORMAT) as tar:
        for name, content in entries:
            info = tarfile.TarInfo(name)
            info.type, info.mode = (tarfile.DIRTYPE, 0o750) if content is None else (tarfile.REGTYPE, 0o640)
            info.size = len(content or b"")
            tar.addfile(info, io.BytesIO(content or b""))
    return archive.getvalue()
