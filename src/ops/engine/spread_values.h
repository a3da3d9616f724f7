// Keeps Endpoint::spread current. A rollout writes it, but a host's label can change without one,
// and endpoints of 0.12.0 lack it.
#pragma once

#include <set>

#include "model/config/dependency_graph.h"
#include "ops/core/operation.h"

namespace cctl::ops {

// The services whose values the links of `clients` need, at both ends.
std::set<ServiceName> servicesInPreferringLinks(const ServiceMap& deployed,
                                                const std::set<ServiceName>& clients);

// Rewrites the outdated values of these services, and pushes them. It takes no lock, and leaves a
// list alone that somebody else changes meanwhile.
[[nodiscard]] Result<void> repairSpreadValues(Operation& operation, const ServiceMap& deployed,
                                              const std::set<ServiceName>& services,
                                              const std::vector<HostName>& hosts);

}  // namespace cctl::ops
