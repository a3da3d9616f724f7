// The inventory bundle of installed masters. Commands push it with the product's own code.
#pragma once

#include "sim/cluster/cluster.h"
#include "sim/ops/installed_masters.h"

namespace cctl::opsim {

// The inventory that the register names; null while the master reaches no host that has it. A
// bundle that lacks the route to a host is a violation.
// Without a master's name, any host will do.
std::shared_ptr<const Inventory> loadInstalledBundle(Cluster& cluster, const std::string& master);

}  // namespace cctl::opsim
