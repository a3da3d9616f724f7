"""Power cuts during the installation of a release."""

from pathlib import Path

from harness import wait_for

RECORDS = "/opt/clusterctl/shim/state/releases"


def installation_steps(service):
    """Each is a system call, its count, and the path that it must name."""
    top = f"/opt/clusterctl/services/{service}"
    return [("link(at)?", 100, ""), ("syncfs", 1, ""), ("fsync", 1, RECORDS), ("fsync", 1, top)]


def cut_power_at(cluster, step, *command):
    """Cuts the power in place of that system call of the shim, boots the host, and verifies it."""
    call, count, path = step
    log = Path(cluster.bed.live_root(1), "tmp/calls")
    log.write_text("")
    cluster.bed.exec(1, f"setsid -f strace -f -e 'trace=/^{call}$' {path and '-P'} {path} "
                        f"-e 'inject=/^{call}$:retval=0:signal=STOP:when={count}' "
                        "-p $(pgrep -of '^clusterctl-shim supervise') </dev/null >/tmp/calls 2>&1")
    wait_for(lambda: "attached" in log.read_text(), what="strace")
    with cluster.start(*command) as client:
        try:
            wait_for(lambda: "stopped by SIGSTOP" in log.read_text(), what=step)
            # This commits the journal, so that new names reach the disk without their data.
            cluster.bed.exec(1, "date >/opt/commit && sync /opt/commit")
            cluster.bed.kill(1)
        finally:
            client.kill()
    cluster.bed.boot(1)
    cluster.await_host(1)
    cluster.run("verify")
