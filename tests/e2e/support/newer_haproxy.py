"""Debian 13's HAProxy 3.0 for a test host that otherwise has this machine's programs."""

import shutil
import subprocess

import harness  # noqa: F401 (it puts tblib on the path)
from tblib import debian

PACKAGES = "haproxy_ libjemalloc liblua libopentracing"
LIBRARIES = "ld-linux libc. libm. libcrypt libssl libpcre2 libz libstdc++ libgcc_s libsystemd libcap."


def install_newer_haproxy(bed, host):
    """Replaces /usr/local/sbin/haproxy as a package update would."""
    system, root = debian.system(), bed.live_root(host)
    for prefix in PACKAGES.split():
        for package in (system / debian.REPOSITORY).glob(f"{prefix}*.deb"):
            subprocess.run(["dpkg-deb", "-x", package, root / "srv/haproxy"], check=True)
    [libraries] = root.glob("srv/haproxy/usr/lib/*-linux-gnu")
    for prefix in LIBRARIES.split():
        for library in (system / "usr/lib" / libraries.name).glob(f"{prefix}*"):
            shutil.copy(library, libraries)
    inside, script = f"/{libraries.relative_to(root)}", root / "usr/local/sbin/haproxy.new"
    script.write_text(f'#!/bin/sh\nexec {inside}/ld-linux* --library-path {inside} --argv0 "$0" '
                      '/srv/haproxy/usr/sbin/haproxy "$@"\n')
    script.chmod(0o755)
    script.rename(script.with_suffix(""))
