"""Ports for tests that must know a port before something binds it. tests/unit/reserved_port.h is the same in C++."""

import random
import socket

# Below the kernel's range for outgoing connections and bind(0), and below the shims' pools.
PORTS = range(14000, 20000)
_claims = []


def reserved_port():
    """A port that is free, and that no other test gets while this process lives."""
    for port in random.SystemRandom().sample(PORTS, len(PORTS)):
        # Like a port, an abstract name belongs to the network namespace, and ends with its process.
        claim = socket.socket(socket.AF_UNIX)
        try:
            claim.bind(f"\0clusterctl-test-port-{port}")
            for kind in socket.SOCK_STREAM, socket.SOCK_DGRAM:
                with socket.socket(type=kind) as probe:
                    probe.bind(("0.0.0.0", port))
        except OSError:
            claim.close()
            continue
        _claims.append(claim)
        return port
    raise AssertionError(f"no port from {PORTS[0]} to {PORTS[-1]} is free")
