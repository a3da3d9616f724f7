"""The image of docker_probe.py."""

import struct
import tarfile
from pathlib import Path

from images import Image, directory, file, layer, link

PROBE = (Path(__file__).parents[1] / "support/docker_probe.py").read_text()


def probe_image(peer: str) -> Image:
    """It needs the host's /usr."""
    may_bind = struct.pack("<5I", 0x02000001, 1 << 10, 0, 0, 0).decode()
    return Image([layer(
        *(link(name, f"usr/{name}") for name in ("bin", "lib", "lib64")), directory("usr"), directory("tmp", 0o1777),
        directory("etc"), file("etc/passwd", "root:x:0:0::/root:\napp:x:999:999::/data:\n"),
        file("etc/group", "root:x:0:\napp:x:999:\nstaff:x:50:app\n"), file("etc/nsswitch.conf", "hosts: files dns\n"),
        directory("data", 0o750, 999), file("data/seed", owner=999), file("probe.py", PROBE), directory("files"),
        file("files/private", "same", 0o600, 999), file("files/copy", "same"), directory("files/shared", 0o2775, 50),
        file("files/linked", "twice", 0o777), link("files/hard", "files/linked", tarfile.LNKTYPE),
        link("files/soft", "copy"), file("files/fifo", type=tarfile.FIFOTYPE),
        file("files/id", Path("/usr/bin/id").read_bytes(), 0o4755),
        file("files/capable", pax_headers={"SCHILY.xattr.security.capability": may_bind}),
        file("files/noted", pax_headers={"SCHILY.xattr.user.note": "text"}))],
        Entrypoint=["/usr/bin/python3", "/probe.py"], Cmd=["probe"], Env=[f"PEER={peer}"], WorkingDir="/data",
        StopSignal="SIGKILL")
