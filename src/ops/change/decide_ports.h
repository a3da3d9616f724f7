// Orders services that pass fixed ports to each other. Pure.
#pragma once

#include "ops/change/proposal.h"
#include "ops/engine/port_holders.h"

namespace cctl::ops {

// Those that its instances have now, and no longer after the plan.
PortsOnHosts givenUpPorts(const ServicePlan& plan);
// A service that gives up a port comes before the one that takes it. kBadInput for a cycle.
[[nodiscard]] Result<void> orderByPorts(std::vector<ServicePlan>& plans);

}  // namespace cctl::ops
