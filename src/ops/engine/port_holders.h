// Who has the fixed ports that something is to be started with: asked before anything is stopped.
#pragma once

#include <set>
#include <utility>

#include "model/plan/plan.h"
#include "ops/core/operation.h"

namespace cctl::ops {

using PortsOnHosts = std::set<std::pair<HostName, int>>;

// The fixed ports of the plan's new instances and of their links that another service has, running
// or stopped, or that another process listens on. Each error says who has the port, and what helps.
using TakenPorts = std::map<std::pair<HostName, int>, Error>;
[[nodiscard]] Result<TakenPorts> findTakenPorts(Operation& operation, const Manifest& manifest,
                                                const Plan& plan);

}  // namespace cctl::ops
