"""The service of installed masters, and their keys on a host."""

SERVICE = "clusterctl-master"


def keys_file(cluster, host, user="deploy"):
    return cluster.bed.live_root(host) / "home" / user / ".ssh/authorized_keys"
