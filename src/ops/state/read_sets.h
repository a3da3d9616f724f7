// The registers that the phases of a command read in one batch each. A register that a set lacks
// costs a round trip of its own, which tests/unit/ops/queries/round_trips_test.cc notices.
#pragma once

#include <string>
#include <vector>

#include "model/config/inventory.h"
#include "registry/register.h"

namespace cctl::ops {

void addRegisters(registry::ReadSet& set, const registry::ReadSet& more);

// PREFIX + SERVICE, for each of both.
registry::ReadSet registersOfServices(const std::vector<std::string>& prefixes,
                                      const std::vector<ServiceName>& services);

// What readAllDesired() and readAllEndpoints() read.
registry::ReadSet allDesiredRegisters(const Inventory& inventory);
registry::ReadSet allEndpointRegisters(const Inventory& inventory);

// Both of those, the locks, the marks of hosts, and the records of the masters and the ingress.
registry::ReadSet clusterRegisters(const Inventory& inventory);

// What the plan for one service depends on, except the digests of releases.
registry::ReadSet serviceRegisters(const Inventory& inventory, const ServiceName& service);

}  // namespace cctl::ops
