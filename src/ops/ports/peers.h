// Gives the shims the addresses of the cluster's hosts, so that internal ports of containers can
// keep all others out. See protocol::PeersRequest.
#pragma once

#include "ops/core/operation.h"

namespace cctl::ops {

// It does nothing unless the inventory has such a port, and one of `concerned` has a public
// address. It then contacts all hosts, and only warns of a failure.
void pushPeers(Operation& operation, const std::vector<HostName>& concerned);

}  // namespace cctl::ops
