"""A real shim without SSH, and a client that speaks PROTOCOL.md to it."""

import ctypes
import hashlib
import json
import os
import shutil
import signal
import socket
import struct
import subprocess
import tempfile
import time
import unittest

HERE = os.path.dirname(os.path.abspath(__file__))
BUILD_DIR = os.environ.get("BUILD_DIR") or os.path.join(HERE, "..", "..", "..", "build", "release")
SHIM = os.path.abspath(os.path.join(BUILD_DIR, "clusterctl-shim"))

REQUEST, REPLY, ITEM, DATA, END, CANCEL = range(1, 7)
CALLER = {"by": "test@here", "reason": "a test", "token": 0}


def sha256(data):
    return hashlib.sha256(data).hexdigest()


class ShimError(Exception):
    def __init__(self, error):
        super().__init__(f"{error['code']}: {error['message']}")
        self.code = error["code"]
        self.message = error["message"]


class Client:
    """One connection. Frames of other requests than the one asked about are kept for later."""

    def __init__(self, path, timeout=30):
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self.socket.settimeout(timeout)
        try:
            self.socket.connect(path)
        except OSError:
            self.socket.close()
            raise
        self.buffer = b""
        self.next_id = 1
        self.waiting = []

    def close(self):
        self.socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def send(self, kind, number, payload=b""):
        self.socket.sendall(struct.pack(">IBI", len(payload), kind, number) + payload)

    def begin(self, op, **fields):
        number = self.next_id
        self.next_id += 1
        fields["op"] = op
        self.send(REQUEST, number, json.dumps(fields).encode())
        return number

    def read_frame(self):
        while True:
            if len(self.buffer) >= 9:
                length, kind, number = struct.unpack(">IBI", self.buffer[:9])
                if len(self.buffer) >= 9 + length:
                    payload = self.buffer[9:9 + length]
                    self.buffer = self.buffer[9 + length:]
                    return kind, number, payload
            more = self.socket.recv(1 << 16)
            if not more:
                raise EOFError("the shim hung up")
            self.buffer += more

    def frame_of(self, number):
        for i, (kind, its, payload) in enumerate(self.waiting):
            if its in (number, 0):
                del self.waiting[i]
                return kind, payload
        while True:
            kind, its, payload = self.read_frame()
            if its in (number, 0):
                return kind, payload
            self.waiting.append((kind, its, payload))

    def finish(self, number):
        """→ (reply, items, data) once the reply is there."""
        items, data = [], b""
        while True:
            kind, payload = self.frame_of(number)
            if kind == ITEM:
                items.append(json.loads(payload))
            elif kind == DATA:
                data += payload
            elif kind == REPLY:
                reply = json.loads(payload)
                if "error" in reply:
                    raise ShimError(reply["error"])
                return reply, items, data

    def ask(self, op, **fields):
        return self.finish(self.begin(op, **fields))[0]

    def items(self, op, **fields):
        return self.finish(self.begin(op, **fields))[1]

    def push(self, service, version, files, digest=None, tamper=None, chunk=65536):
        """files: path → (content, executable) or a link's target as str."""
        entries, contents = [], []
        for path, what in files.items():
            if isinstance(what, str):
                entries.append({"path": path, "link": what})
                contents.append(b"")
                continue
            content, executable = what
            entries.append({"path": path, "sha256": sha256(content), "size": len(content),
                            "executable": executable})
            contents.append(content)
        digest = digest or release_digest(entries)
        number = self.begin("push", service=service, version=version, digest=digest, files=entries)
        kind, payload = self.frame_of(number)
        if kind == REPLY:
            raise ShimError(json.loads(payload)["error"])
        need = json.loads(payload)["files"]
        stream = b"".join(contents[i] for i in need)
        if tamper:
            stream = tamper(stream)
        for at in range(0, len(stream), chunk):
            self.send(DATA, number, stream[at:at + chunk])
        if need:
            self.send(END, number)
        reply = self.finish(number)[0]
        reply["needed"] = need
        reply["digest"] = digest
        return reply


def release_digest(entries):
    return sha256(json.dumps(sorted(entries, key=lambda e: e["path"])).encode())


def wait_until(condition, timeout=60, what="it"):
    deadline = time.monotonic() + timeout
    while time.monotonic() < deadline:
        value = condition()
        if value:
            return value
        time.sleep(0.01)
    raise AssertionError(f"{what} did not happen within {timeout} s")


def read(path):
    with open(path) as f:
        return f.read()


def read_bytes(path):
    with open(path, "rb") as f:
        return f.read()


def alive(pid):
    try:
        with open(f"/proc/{pid}/stat") as f:
            return f.read().rsplit(")", 1)[1].split()[0] not in "ZX"
    except OSError:
        return False


# A service in sh: prints its environment, then listens with python or just waits.
WAITER = b"#!/bin/sh\necho \"up as $$ in $PWD\"\necho \"to stderr\" >&2\nenv | sort\nexec sleep 1000\n"


class ShimTest(unittest.TestCase):
    before_exec = None

    def setUp(self):
        self.base = tempfile.mkdtemp(prefix="cctl-shim-")
        os.chmod(self.base, 0o755)
        self.root = os.path.join(self.base, "r")
        self.clients = []
        self.pids = set()

    def tearDown(self):
        for client in self.clients:
            client.close()
        if os.path.exists(os.path.join(self.root, "shim", "current")):
            self.shim("uninstall", "--root", self.root, "--stop-services", check=False)
        self.kill_pair()
        subprocess.run(["chmod", "-R", "u+w", self.base], check=False,
                       stderr=subprocess.DEVNULL)
        shutil.rmtree(self.base, ignore_errors=True)

    # ---- the executable ----

    def shim(self, *args, check=True, binary=SHIM, env=None):
        done = subprocess.run([binary, *args], capture_output=True, text=True, timeout=120, env=env,
                              preexec_fn=self.before_exec)
        if check and done.returncode != 0:
            raise AssertionError(f"{args}: exit {done.returncode}: {done.stderr}")
        return done

    def install(self, *more, cluster="demo", host="host1", **kwargs):
        return self.shim("install", "--root", self.root, "--cluster", cluster, "--host", host,
                         "--advertise", "127.0.0.1", "--operator", str(os.getuid()),
                         "--no-boot-hook", *more, **kwargs)

    def info(self):
        return json.loads(self.shim("info", "--root", self.root).stdout)

    def shim_pid(self):
        return self.info()["pid"]

    def control(self):
        return os.path.join(self.root, "run", "control.sock")

    def connect(self, timeout=30):
        client = Client(self.control(), timeout)
        client.ask("hello", protocol=2, client="test")
        self.clients.append(client)
        return client

    def kill_pair(self, wait=True):
        """Supervisor and anchor, at once: nothing of the shim is left, its services live on."""
        try:
            info = self.info()
        except AssertionError:
            return
        if not info["running"]:
            return
        for number, pid in ((signal.SIGSTOP, info["anchor"]), (signal.SIGKILL, info["pid"]),
                            (signal.SIGKILL, info["anchor"])):
            try:
                os.kill(pid, number)
            except ProcessLookupError:
                pass
        if wait:
            wait_until(lambda: not self.info()["running"], what="release of the lock")

    def kill_shim(self, restart=True):
        self.kill_pair()
        if restart:
            self.shim("start", "--root", self.root)

    def kill_one(self, which):
        """One of the two; returns once the other has started a supervisor again."""
        before = self.info()
        os.kill(before[which], signal.SIGKILL)
        wait_until(lambda: self.info()["pid"] not in (before["pid"], 0) and self.answers(),
                   what="another supervisor")
        return before

    def answers(self):
        try:
            with Client(self.control(), 5) as client:
                return client.ask("hello", protocol=2, client="x")
        except (ShimError, EOFError, OSError):
            return None

    # ---- a service ----

    def deploy(self, client, files, argv, service="svc", version="1.0", index=0, start=True,
               ports=(), digest=None, **spec):
        pushed = client.push(service, version, files, digest)
        return self.new_generation(client, pushed["digest"], argv, service, version, index, start,
                                   ports, **spec)

    def new_generation(self, client, digest, argv, service="svc", version="1.0", index=0,
                       start=True, ports=(), **spec):
        instance = {"service": service, "index": index}
        allocated = client.ask("allocate", instance=instance, caller=CALLER,
                               ports=[{"name": n} if isinstance(n, str) else n for n in ports],
                               pool_low=21000, pool_high=29999)
        full = {"service": service, "index": index, "generation": allocated["generation"],
                "version": version, "release_digest": digest, "spec_digest": "",
                "argv": argv, "env": {}, "ports": allocated["ports"], "config": [],
                "ready": {"kind": "none"}, "start_timeout": 20000,
                "restart": {"when": "always", "backoff_min": 50, "backoff_max": 400,
                            "limit_count": 10, "limit_window": 60000},
                "stop_signal": 15, "stop_grace": 2000, "log_max_size": 1 << 20, "log_keep": 3}
        full.update(spec)
        client.ask("prepare", spec=full, caller=CALLER)
        if not start:
            return full
        reply = client.ask("start", instance=instance, generation=allocated["generation"],
                           caller=CALLER)
        return full, reply

    def status(self, client, service="svc", index=0):
        found = [s for s in client.items("status") if (s["service"], s["index"]) == (service, index)]
        return found

    def one(self, client, **kwargs):
        found = self.status(client, **kwargs)
        self.assertEqual(len(found), 1, found)
        return found[0]

    def events(self, client, kind=None):
        return [e for e in client.items("events") if kind in (None, e["kind"])]

    def log_path(self, service="svc", index=0):
        return os.path.join(self.root, "services", service, "instances", str(index), "log",
                            "current")

    def log_text(self, service="svc", index=0):
        """Empty until the first line creates the file."""
        try:
            return read(self.log_path(service, index))
        except FileNotFoundError:
            return ""


def crc32c(text):
    value = 0xFFFFFFFF
    for byte in text.encode():
        value ^= byte
        for _ in range(8):
            value = (value >> 1) ^ (0x82F63B78 if value & 1 else 0)
    return value ^ 0xFFFFFFFF


def install_filter(code):
    """Of the system calls of this process and its children: seccomp(2), in the instructions of classic BPF."""
    buffer = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *one) for one in code))
    program = struct.pack("HxxxxxxP", len(code), ctypes.addressof(buffer))
    libc = ctypes.CDLL(None, use_errno=True)
    if libc.prctl(38, 1, 0, 0, 0) != 0 or libc.prctl(22, 2, program, 0, 0) != 0:
        os.write(2, b"no seccomp filter\n")
        os._exit(126)


def forget_new_calls():
    """What this process and its children ask of the kernel is answered as Linux 4.18 would."""
    new = [424, 434, 435, 436]  # pidfd_send_signal, pidfd_open, clone3, close_range: all machines
    code = [(0x20, 0, 0, 0)]  # the number of the call
    code += [(0x15, len(new) - i, 0, number) for i, number in enumerate(new)]
    install_filter(code + [(0x06, 0, 0, 0x7fff0000), (0x06, 0, 0, 0x00050000 | 38)])  # allow, ENOSYS
