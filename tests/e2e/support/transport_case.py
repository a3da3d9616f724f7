"""Real sshds on loopback, and the driver of the SSH transport."""

import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import unittest

from reserved_port import reserved_port

BUILD = pathlib.Path(os.environ.get("BUILD_DIR", "build/release"))
DRIVER = pathlib.Path(os.environ.get("TRANSPORT_DRIVER", BUILD / "tests/drivers/transport_driver"))
IS_ROOT = os.geteuid() == 0
LOGIN = subprocess.run(["id", "-un"], capture_output=True, text=True, check=True).stdout.strip()
# From OpenSSH 9.8 on, sshd turns an address away after failed logins, and these tests fail many on purpose.
SSHD_HAS_PENALTIES = b"persourcepenalties" in pathlib.Path("/usr/sbin/sshd").read_bytes()


def keygen(path, kind="ed25519", passphrase=""):
    subprocess.run(["ssh-keygen", "-q", "-t", kind, "-N", passphrase, "-f", str(path)], check=True)
    return path


def fingerprint(path):
    out = subprocess.run(["ssh-keygen", "-lf", str(path)], capture_output=True, text=True, check=True)
    return out.stdout.split()[1]


def wait_for(condition, what, seconds=60):
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > end:
            raise AssertionError(f"timed out waiting for {what}")
        time.sleep(0.01)


def descendants(ancestor):
    out = subprocess.run(["ps", "-eo", "pid=,ppid="], capture_output=True, text=True).stdout
    parents = {int(pid): int(parent) for pid, parent in map(str.split, out.splitlines())}
    found = [ancestor]
    for pid in found:
        found += [child for child, parent in parents.items() if parent == pid]
    return found[1:]


def is_running(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rsplit(") ", 1)[1][0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


class Sshd:
    """A real sshd. As root in a mount namespace where the login has a plain shell, so that nobody's
    start-up files take part."""

    def __init__(self, directory, port=None, host_keys=("ed25519",), config="", shell="/bin/sh", env=None):
        self.dir = pathlib.Path(directory)
        self.dir.mkdir(parents=True, exist_ok=True)
        self.port = port or reserved_port()
        self.home = self.dir / "home"
        self.home.mkdir(exist_ok=True)
        self.keys = []
        for kind in host_keys:
            path = self.dir / f"host_{kind}"
            if not path.exists():
                keygen(path, kind)
            self.keys.append(path)
        self.authorized = self.dir / "authorized_keys"
        self.authorized.touch()
        lines = [f"Port {self.port}", "ListenAddress 127.0.0.1", "StrictModes no", "PidFile none",
                 "UsePAM no", f"AuthorizedKeysFile {self.authorized}", "MaxStartups 300:30:400",
                 "MaxAuthTries 20"]
        lines += ["PerSourcePenalties no"] if SSHD_HAS_PENALTIES else []
        lines += [f"HostKey {key}" for key in self.keys]
        (self.dir / "sshd_config").write_text(config + "\n" + "\n".join(lines) + "\n")
        self.log = self.dir / "log"
        self.shell = shell
        self.env = {**os.environ, **(env or {})}
        self.process = None
        self.start()

    def start(self):
        sshd = f"exec /usr/sbin/sshd -D -e -f '{self.dir}/sshd_config' 2>>'{self.log}'"
        if IS_ROOT:
            os.makedirs("/run/sshd", exist_ok=True)
            passwd = self.dir / "passwd"
            passwd.write_text("".join(
                f"root:x:0:0:root:{self.home}:{self.shell}\n" if line.startswith("root:") else line
                for line in pathlib.Path("/etc/passwd").read_text().splitlines(keepends=True)))
            command = ["unshare", "-m", "sh", "-c", f"mount --bind '{passwd}' /etc/passwd; {sshd}"]
        else:
            command = ["sh", "-c", sshd]
        self.process = subprocess.Popen(command, start_new_session=True, env=self.env)
        wait_for(self.listens, "sshd")

    def listens(self):
        if self.process.poll() is not None:
            raise AssertionError("sshd ended: " + self.log.read_text())
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", self.port)) == 0

    def authorize(self, key, options=""):
        with open(self.authorized, "a") as f:
            f.write(options + pathlib.Path(f"{key}.pub").read_text())

    def known_line(self, kind="ed25519", name=None):
        kind_key = " ".join((self.dir / f"host_{kind}.pub").read_text().split()[:2])
        return f"{name or f'[127.0.0.1]:{self.port}'} {kind_key}\n"

    def children(self):
        """All processes of all connections: of a login other than root, sshd has two each."""
        return descendants(self.process.pid)

    def stop(self):
        for pid in self.children() + [self.process.pid]:
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
        self.process.wait()


class Case(unittest.TestCase):
    ENGINE = "builtin"

    def by_engine(self, builtin, openssh):
        return openssh if self.ENGINE == "openssh" else builtin

    @classmethod
    def setUpClass(cls):
        cls.tmp = pathlib.Path(tempfile.mkdtemp(prefix="transport-"))
        cls.key = keygen(cls.tmp / "id")
        cls.sshd = Sshd(cls.tmp / "sshd")
        cls.sshd.authorize(cls.key)

    @classmethod
    def tearDownClass(cls):
        cls.sshd.stop()
        shutil.rmtree(cls.tmp, ignore_errors=True)

    def setUp(self):
        self.dir = pathlib.Path(tempfile.mkdtemp(dir=self.tmp))
        self.known = self.dir / "known_hosts"
        self.known.write_text(self.sshd.known_line())
        self.home = self.dir / "clienthome"
        (self.home / ".ssh").mkdir(parents=True)
        self.started = []
        self.addCleanup(self.stop_all)

    def stop_all(self):
        for thing in self.started:
            thing.stop()

    def another_sshd(self, name="other", **options):
        sshd = Sshd(self.dir / name, **options)
        self.started.append(sshd)
        sshd.authorize(self.key)
        return sshd

    def command(self, *words, **options):
        usual = {"port": self.sshd.port, "identity": self.key, "known-hosts": self.known, "engine": self.ENGINE}
        usual.update({key.replace("_", "-"): value for key, value in options.items()})
        line = [str(DRIVER)]
        for key, value in usual.items():
            if value is not None:
                line += [f"--{key}", str(value)]
        return line + [str(word) for word in words]

    def env(self, **extra):
        env = {"HOME": str(self.home), "PATH": os.environ["PATH"]}
        env.update({key: str(value) for key, value in extra.items()})
        return env

    def drive(self, *words, env=None, **options):
        run = subprocess.run(self.command(*words, **options), capture_output=True, text=True,
                             env=self.env(**(env or {})), timeout=120)
        self.assertEqual(run.stderr, "")
        lines = run.stdout.splitlines()
        self.assertTrue(lines, f"no output, exit {run.returncode}")
        return json.loads(lines[-1])

    def ok(self, *words, **options):
        result = self.drive(*words, **options)
        self.assertTrue(result["ok"], result)
        return result

    def refused(self, *words, code="unreachable", **options):
        result = self.drive(*words, **options)
        self.assertFalse(result["ok"], result)
        self.assertEqual(result["code"], code, result)
        return result
