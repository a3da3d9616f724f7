"""The program of test_docker.py's image, and its peer on another host.

It answers each line on port 80 with JSON of what it sees. The peer answers with the address of its client.
"""

import ctypes
import errno
import json
import os
import pwd
import resource
import socket
import stat
import subprocess
import sys
import threading
from collections.abc import Callable
from pathlib import Path

ECHO_PORT = 7000
PEER = os.environ.get("PEER", "")


def outcome(action: Callable[..., object], *arguments: object) -> object:
    try:
        result = action(*arguments)
    except OSError as error:
        return errno.errorcode.get(error.errno or 0, repr(error))
    return result if isinstance(result, (str, int, list)) else "works"


def in_background(action: Callable[..., object], *arguments: object) -> None:
    threading.Thread(target=action, args=arguments, daemon=True).start()


def answer_datagrams() -> None:
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind(("", ECHO_PORT))
    while True:
        client = server.recvfrom(100)[1]
        server.sendto(client[0].encode(), client)


def serve(port: int, answer: Callable[[str, str], str]) -> None:
    def talk(client: socket.socket, address: tuple[str, int]) -> None:
        with client:
            for line in client.makefile():
                client.sendall(answer(line.strip(), address[0]).encode() + b"\n")

    in_background(answer_datagrams)
    server = socket.create_server(("", port))
    print("listening", flush=True)
    while True:
        in_background(talk, *server.accept())


def connect(host: str, kind: int = socket.SOCK_STREAM, port: int = ECHO_PORT, source: str = "") -> socket.socket:
    client = socket.socket(type=kind)
    client.settimeout(30)
    client.bind((source, 0))
    client.connect((host, port))
    return client


def ask(client: socket.socket) -> str:
    """The address that the peer sees."""
    client.send(b"\n")
    return client.recv(100).decode().strip()


def ping() -> bool:
    client = socket.socket(type=socket.SOCK_DGRAM, proto=socket.IPPROTO_ICMP)
    client.settimeout(30)
    client.sendto(b"\x08" + bytes(7), (PEER, 0))
    return client.recv(100)[0] == 0


def process() -> dict[str, object]:
    status = dict(line.split(":\t", 1) for line in Path("/proc/1/status").read_text().splitlines())
    libc = ctypes.CDLL(None, use_errno=True)
    return {
        **{key: status[key].strip() for key in "Uid Gid Groups Umask NoNewPrivs Seccomp SigIgn SigBlk".split()},
        **{f"capability {bit} in {key}": True for key in status if key.startswith("Cap")
           for bit in range(64) if int(status[key], 16) >> bit & 1},
        **{f"env {name}": value for name, value in os.environ.items()},
        **{name: resource.getrlimit(getattr(resource, name)) for name in dir(resource)
           if name.startswith("RLIMIT_") and name != "RLIMIT_OFILE"},
        **{f"stream {number}": stat.filemode(os.fstat(number).st_mode)[0] for number in range(3)},
        "pid": os.getpid(), "argv": sys.argv, "workdir": os.getcwd(), "account": pwd.getpwuid(os.getuid()),
        "cgroup": Path("/proc/1/cgroup").read_text().splitlines()[-1],
        "reopen stdout": outcome(open, "/dev/stdout", "w"),
        "set-user-ID": subprocess.check_output(["/files/id", "-u"], text=True),
        "user namespace": subprocess.run(["unshare", "--user", "true"], capture_output=True).returncode,
        "mount": libc.mount(b"none", b"/tmp", b"tmpfs", 0, None)}


def files() -> dict[str, object]:
    seen: dict[str, object] = {}
    for path in Path("/files").iterdir():
        info = path.lstat()
        seen[f"file {path}"] = [stat.filemode(info.st_mode), info.st_uid, info.st_gid, info.st_nlink, info.st_mtime]
        seen[f"attributes {path}"] = os.listxattr(path, follow_symlinks=False)
    for path in [*Path("/dev").iterdir(), *map(Path, "/ /tmp /data /data/seed /etc/hosts /etc/resolv.conf".split())]:
        info = path.lstat()
        seen[f"file {path}"] = [stat.filemode(info.st_mode), info.st_uid, info.st_gid, os.access(path, os.W_OK)]
    for name in "/ /data /dev /dev/shm /proc /proc/sys /sys /sys/fs/cgroup".split():
        seen[f"mount {name}"] = os.statvfs(name).f_flag & (os.ST_RDONLY | os.ST_NOEXEC | os.ST_NOSUID)
    return {**seen, "size of /dev/shm": os.statvfs("/dev/shm").f_blocks, "/.dockerenv": os.path.exists("/.dockerenv"),
            "/etc/mtab": os.path.exists("/etc/mtab")}


def network() -> dict[str, object]:
    own = socket.gethostname()
    settings = "ipv4/ip_unprivileged_port_start ipv4/ping_group_range ipv4/ip_local_port_range core/somaxconn"
    return {
        **{name: Path("/proc/sys/net", name).read_text() for name in settings.split()},
        **{f"name {name}": outcome(socket.gethostbyname, name)
           for name in ("localhost", "far.test", "host.docker.internal", "listed.test")},
        "host name": own, "/etc/hostname": Path("/etc/hostname").read_text() == own + "\n",
        "own address has its name": socket.gethostbyaddr(socket.gethostbyname(own))[0] == own,
        "resolv.conf": sorted(line for line in Path("/etc/resolv.conf").read_text().splitlines()
                              if line.startswith(("nameserver", "search"))),
        "interfaces": sorted(name for _, name in socket.if_nameindex()),
        "MTU": connect(PEER).getsockopt(socket.IPPROTO_IP, 14),
        "outbound TCP": ask(connect(PEER)), "outbound UDP": ask(connect(PEER, socket.SOCK_DGRAM)),
        "outbound from its own name": ask(connect(PEER, source=own)),
        "closed TCP port": outcome(lambda: connect(PEER, port=1)),
        "closed UDP port": outcome(lambda: ask(connect(PEER, socket.SOCK_DGRAM, 1))),
        "the host's loopback": outcome(lambda: connect("127.0.0.1", port=22)),
        "neighbor by TCP": bool(ask(connect("db"))),
        "neighbor by UDP": outcome(lambda: bool(ask(connect("db", socket.SOCK_DGRAM)))),
        "ping": ping(), "raw socket": outcome(socket.socket, socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP),
        "listen on port 53": outcome(socket.create_server, ("", 53))}


KEPT: dict[str, socket.socket] = {}


def kept_connections() -> dict[str, object]:
    """The first report opens them, and later ones use them again."""
    if not KEPT:
        KEPT.update(TCP=connect(PEER), UDP=connect(PEER, socket.SOCK_DGRAM), link=connect("db"), probed=connect(PEER))
        KEPT["probed"].setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        for option in socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT:
            KEPT["probed"].setsockopt(socket.IPPROTO_TCP, option, 3)
    return {f"kept {name}": bool(ask(client)) for name, client in KEPT.items()}


if __name__ == "__main__":
    if sys.argv[1] == "peer":
        serve(ECHO_PORT, lambda _, client: client)
    serve(80, lambda _, client: json.dumps({**process(), **files(), **network(), **kept_connections(),
                                            "TCP client": client}))
