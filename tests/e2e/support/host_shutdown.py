"""The command with which systemd stops the shim."""

SHIM = "/opt/clusterctl/shim/current"
# Test hosts have no systemd. This runs the unit's ExecStop with a systemctl that reports a shutdown.
EXEC_STOP = f"""
pkill -STOP -x cron  # it would start the shim again
printf '#!/bin/sh\\necho stopping\\n' >/opt/systemctl
chmod +x /opt/systemctl
PATH=/opt:$PATH {SHIM} stop-with-host --root /opt/clusterctl
"""
