// Reads and checks `consul` in cluster.yaml.
#pragma once

#include "model/config/inventory.h"

namespace cctl {

// The inventory's hosts and groups must have been read.
ConsulSettings readConsul(const Node& node, const Inventory& inventory, Problems& problems);

// Once all services have been read. It warns of names that lead nowhere, and of programs that may
// run on a host without an agent.
void checkConsul(const Inventory& inventory, Problems& warnings);

}  // namespace cctl
