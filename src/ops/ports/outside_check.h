// Connects from the operator's machine to the ports that are meant for visitors: those of the
// ingress, and those with `all_addresses`.
#pragma once

#include "ops/fleet/host_pool.h"
#include "protocol/instances.h"

namespace cctl::ops {

bool hasVisitorPorts(const Inventory& inventory, const Manifest& manifest);

// Whether this machine's connection gets no answer at all. Blocks for a few seconds if so.
bool isBehindFirewall(const Inventory& inventory, HostConnection& host, int port,
                      const CancelToken* cancel);

// "PROBLEM; REMEDY" for each such port of `instances` that listens, but cannot be reached. If this
// machine cannot tell, it reports that as a step. Blocks for a few seconds.
std::vector<std::string> checkFromOutside(HostPool& fleet, HostConnection& host,
                                          const std::vector<protocol::InstanceStatus>& instances,
                                          const CancelToken* cancel);

}  // namespace cctl::ops
