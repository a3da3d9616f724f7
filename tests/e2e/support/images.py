"""Builds container images from this machine's programs, without a network or a container engine."""

import functools
import gzip
import hashlib
import io
import json
import os
import platform
import re
import shutil
import subprocess
import tarfile
import tempfile
import unittest
from pathlib import Path

from harness import namespaces_permitted
from tblib import cgroups

ARCHITECTURE = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
needs_containers = unittest.skipUnless(namespaces_permitted() and cgroups.permitted(),
                                       "containers need root, cgroup2 and /dev/net/tun")
container_host = cgroups.container_host


def file(name, content="", mode=0o644, owner=0, **attributes):
    info = tarfile.TarInfo(name)
    content = content if isinstance(content, bytes) else content.encode()
    for key, value in dict(size=len(content), mode=mode, uid=owner, gid=owner, mtime=1700000000, **attributes).items():
        setattr(info, key, value)
    return info, content


def directory(name, mode=0o755, owner=0):
    return file(name, mode=mode, owner=owner, type=tarfile.DIRTYPE)


def link(name, target, type=tarfile.SYMTYPE):
    return file(name, mode=0o777, type=type, linkname=target)


def layer(*entries):
    with tarfile.open(fileobj=(output := io.BytesIO()), mode="w") as archive:
        for info, content in entries:
            archive.addfile(info, io.BytesIO(content))
    return output.getvalue()


def libraries(*paths):
    """What these programs load, by its path in an image. An image has no ld.so.conf for other directories than /lib."""
    listing = subprocess.run(["ldd", *paths], capture_output=True, text=True).stdout
    return {path if path.startswith(("/lib", "/usr/lib")) else f"/usr/lib/{Path(path).name}": path
            for path in re.findall(r"(/\S+) \(", listing)}


@functools.cache
def programs(*names):
    """A layer with these programs and their libraries."""
    paths = {f"/usr/bin/{name}": shutil.which(name, path="/usr/sbin:/usr/bin:/usr/local/bin") for name in names}
    paths.update(libraries(*paths.values()))
    return layer(*(file(name, Path(path).read_bytes(), 0o755) for name, path in paths.items()))


def base():
    """A shell, a few tools, and the users nginx (101) and redis (999)."""
    return [layer(*(directory(f"usr/{name}") for name in ("bin", "lib", "lib64")),
                  *(link(name, f"usr/{name}") for name in ("bin", "lib", "lib64")),
                  directory("tmp", 0o1777), directory("run"), link("var/run", "/run"),
                  file("etc/passwd", "root:x:0:0::/root:\nnginx:x:101:101::/:\nredis:x:999:999::/data:\n"),
                  file("etc/group", "root:x:0:\nnginx:x:101:\nredis:x:999:\nstaff:x:50:redis\n"),
                  file("etc/nsswitch.conf", "hosts: files dns\n")),
            programs(*"sh bash cat chown env getent id ln ls readlink setpriv sleep tty".split())]


class Image:
    """A layer is the bytes of a tar archive, or the path of a large one."""

    def __init__(self, layers, architecture=ARCHITECTURE, **config):
        self.layers = layers
        digests = []
        for one in layers:
            with self.open(one) as content:
                digests.append("sha256:" + hashlib.file_digest(content, "sha256").hexdigest())
        self.config = json.dumps({"architecture": architecture, "os": "linux", "config": config,
                                  "rootfs": {"type": "layers", "diff_ids": digests}}).encode()

    @staticmethod
    def open(blob):
        return io.BytesIO(blob) if isinstance(blob, bytes) else open(blob, "rb")

    def saved(self):
        """As `docker save` writes it."""
        return saved_together(("test:latest", self))

    def oci(self, path, compression=0):
        """Writes an OCI layout, and returns its name for --image."""
        blobs = Path(path, "blobs/sha256")
        blobs.mkdir(parents=True)

        def store(blob, kind):
            new = blobs / "new"
            with self.open(blob) as source, \
                    gzip.GzipFile(new, "wb", compression, mtime=0) if "gzip" in kind else open(new, "wb") as target:
                shutil.copyfileobj(source, target)
            with open(new, "rb") as stored:
                digest = hashlib.file_digest(stored, "sha256").hexdigest()
            return {"mediaType": f"application/vnd.oci.image.{kind}", "digest": f"sha256:{digest}",
                    "size": os.path.getsize(new.rename(blobs / digest))}

        manifest = {"schemaVersion": 2, "config": store(self.config, "config.v1+json"),
                    "layers": [store(one, "layer.v1.tar+gzip" if compression else "layer.v1.tar")
                               for one in self.layers]}
        entry = store(json.dumps(manifest).encode(), "manifest.v1+json")
        entry["annotations"] = {"org.opencontainers.image.ref.name": "latest"}
        Path(path, "index.json").write_text(json.dumps({"schemaVersion": 2, "manifests": [entry]}))
        Path(path, "oci-layout").write_text('{"imageLayoutVersion": "1.0.0"}')
        return f"oci:{path}:latest"


def saved_together(*tagged: tuple[str, Image]) -> bytes:
    """As `docker save` writes several images."""
    files, listed = [], []
    for number, (tag, image) in enumerate(tagged):
        names = [f"{number}-{level}/layer.tar" for level in range(len(image.layers))]
        files += [*map(file, names, image.layers), file(f"{number}.json", image.config)]
        listed.append({"Config": f"{number}.json", "RepoTags": [tag], "Layers": names})
    return layer(*files, file("manifest.json", json.dumps(listed)))


def oci_archive(*tagged: tuple[str, Image]) -> bytes:
    """One OCI layout with these images, as a tar archive."""
    files, listed = [], []
    for tag, image in tagged:
        with tempfile.TemporaryDirectory() as top:
            image.oci(top)
            files += [file(f"./blobs/sha256/{blob.name}", blob.read_bytes()) for blob in Path(top).glob("blobs/*/*")]
            [entry] = json.loads(Path(top, "index.json").read_text())["manifests"]
        listed.append({**entry, "annotations": {"org.opencontainers.image.ref.name": tag.rpartition(":")[2]},
                       "platform": {"os": "linux", "architecture": json.loads(image.config)["architecture"]}})
    return layer(*files, file("./index.json", json.dumps({"schemaVersion": 2, "manifests": listed})))


def on_host_programs(files):
    """For a test that speaks to a shim: the release of an image with these files, and the `container` of its spec. That
    mounts the machine's /usr, and works in the volume `work`."""
    names = {"": ("d", ""), **{name: ("l", f"usr/{name}") for name in ("bin", "lib", "lib64")},
             **dict.fromkeys(files, ("f", ""))}
    table = "".join(f"{kind}\t755\t0\t0\t0\t{name}\t{target}\t\n" for name, (kind, target) in sorted(names.items()))
    release = {f".clusterctl-image/{ARCHITECTURE}.json": b'{"WorkingDir": "/work", "Env": ["PATH=/:/usr/bin"]}',
               ".clusterctl-image/tree": f"clusterctl-image 1\n{table}".encode(),
               **{f"content/{name}": content for name, (content, _) in files.items()}}
    return ({path: (content, False) for path, content in release.items()},
            {"volumes": {"work": "/work"}, "mounts": [{"host": "/usr", "inside": "/usr", "read_only": True}]})


IDLE = "trap exit TERM; while :; do sleep 1000 & wait; done"


def shell(*entries, **config):
    return Image([*base(), layer(*entries)], **{"Cmd": ["sh", "-c", IDLE], **config})


def redis():
    """Like the official image, it starts as root and changes to the user redis."""
    entrypoint = '#!/bin/sh -e\nchown redis:redis .\nexec setpriv --reuid redis --regid redis --clear-groups "$@"\n'
    top = layer(file("usr/bin/entrypoint", entrypoint, 0o755), file("data/seed", "seed", owner=101))
    return Image([*base(), programs("redis-server", "redis-cli"), top], Entrypoint=["entrypoint"], WorkingDir="/data",
                 Cmd=["redis-server", "--protected-mode", "no", "--appendonly", "yes", "--logfile", "/dev/stdout"],
                 Volumes={"/data": {}}, Healthcheck={"Test": ["CMD", "redis-cli", "ping"]})


NGINX_CONF = """
user nginx; pid /var/run/nginx.pid; error_log /dev/stderr notice; events {}
http {
  access_log off;
  include /etc/nginx/conf.d/*.conf;
  server {
    listen 80;
    location / { proxy_pass http://127.0.0.1:3000; }
    location /peer { return 200 '"$remote_addr"'; }
  }
}
"""


def nginx(version):
    """Port 80 answers with the version, from a second server on localhost:3000. It starts only if whiteouts apply."""
    lower = layer(directory("var/lib/nginx"), directory("var/log/nginx"), file("etc/nginx/nginx.conf", NGINX_CONF),
                  file("etc/nginx/conf.d/removed.conf", "invalid;"))
    site = f"server {{ listen 127.0.0.1:3000; return 200 '{json.dumps({'version': version})}'; }}"
    top = layer(file("etc/nginx/conf.d/.wh.removed.conf"), file("etc/nginx/conf.d/site.conf", site))
    return Image([*base(), programs("nginx"), lower, top], Cmd=["nginx", "-g", "daemon off;"], StopSignal="SIGQUIT")


POSTGRES_ENTRYPOINT = """#!/bin/sh -e
if [ "$(id -u)" = 0 ]; then
  mkdir -p "$PGDATA" && chown postgres "$PGDATA" && chmod 700 "$PGDATA"
  exec setpriv --reuid postgres --regid postgres --clear-groups "$0" "$@"
fi
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  initdb --no-sync --auth=trust --username="$POSTGRES_USER"
  echo "host all all all trust" >>"$PGDATA/pg_hba.conf"
  echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
  pg_ctl --wait -o "-c listen_addresses=''" start
  createdb -U "$POSTGRES_USER" "$POSTGRES_DB"
  for script in /docker-entrypoint-initdb.d/*.sql; do psql -U "$POSTGRES_USER" -d "$POSTGRES_DB" -f "$script"; done
  pg_ctl --wait stop
fi
exec "$@"
"""


def postgres(init_script, data="/var/lib/postgresql/data", binaries=None):
    """Like the official image, it creates POSTGRES_DB and runs init scripts. It needs the host's /usr."""
    binaries = binaries or max(Path("/usr/lib/postgresql").glob("*/bin"))
    files = layer(*(link(name, f"usr/{name}") for name in ("bin", "lib", "lib64")), directory("usr"),
                  directory("tmp", 0o1777), directory("var/run/postgresql", owner=999),
                  directory("var/lib/postgresql", 0o1777, 999),
                  file("etc/passwd", "root:x:0:0::/root:\npostgres:x:999:999::/tmp:\n"),
                  file("etc/group", "root:x:0:\npostgres:x:999:\n"), file("entrypoint", POSTGRES_ENTRYPOINT, 0o755),
                  file("docker-entrypoint-initdb.d/init.sql", init_script))
    return Image([files], Entrypoint=["/entrypoint"], Cmd=["postgres"], StopSignal="SIGINT",
                 Env=[f"PATH={binaries}:/usr/bin", f"PGDATA={data}"])
