"""A whole Debian system with PostgreSQL as an image. Its large layer is built once, with mmdebstrap."""

import os
import platform
import subprocess
import tempfile

from harness import BUILD_DIR
from images import Image, directory, file, layer

# As in the official image, clients on the loopback address need no password.
ENTRYPOINT = """#!/bin/bash -e
PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
if [ "$(id -u)" = 0 ]; then
  install -d -o postgres -m 700 "$PGDATA" /run/postgresql
  exec setpriv --reuid postgres --regid postgres --init-groups "$0" "$@"
fi
if [ ! -e "$PGDATA/PG_VERSION" ]; then
  initdb --auth=trust --pwfile=<(echo "$POSTGRES_PASSWORD")
  echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
fi
exec "$@"
"""
DATA = "/var/lib/postgresql/data"


def system_layer():
    path = os.path.join(BUILD_DIR, "debian-postgresql.tar")
    if os.path.exists(path):
        return path
    no_cluster = ('mkdir -p "$1/etc/postgresql-common"; '
                  'echo create_main_cluster=false >"$1/etc/postgresql-common/createcluster.conf"')
    with tempfile.TemporaryDirectory(dir=BUILD_DIR) as scratch:
        subprocess.run(["mmdebstrap", "--quiet", "--variant=minbase", "--include=postgresql,iputils-ping",
                        f"--setup-hook={no_cluster}", platform.freedesktop_os_release()["VERSION_CODENAME"],
                        f"{scratch}/layer.tar"], check=True, stdin=subprocess.DEVNULL)
        os.rename(f"{scratch}/layer.tar", path)
    return path


def postgresql(system=None):
    top = layer(file("usr/share/.wh.man"), directory("usr/share/doc"), file("usr/share/doc/.wh..wh..opq"),
                file("usr/share/doc/README", "kept"), file("bin/entrypoint", ENTRYPOINT, 0o755), directory(DATA[1:]))
    return Image([system or system_layer(), top], Entrypoint=["entrypoint"],
                 Cmd=["postgres", "-c", "listen_addresses=*"],
                 Env=[f"PGDATA={DATA}"], Volumes={DATA: {}}, StopSignal="SIGINT")
