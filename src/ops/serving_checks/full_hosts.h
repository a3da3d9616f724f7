// Finds the hosts on which a shim could not write a new generation.
#pragma once

#include "ops/core/operation.h"
#include "ops/core/snapshot.h"

namespace cctl::ops {

// Those of `hosts` with less than 1 MiB free. It asks only a host whose report suggests that.
HostErrors findFullHosts(Operation& operation, const Snapshot& snapshot,
                         const std::vector<HostName>& hosts);

}  // namespace cctl::ops
