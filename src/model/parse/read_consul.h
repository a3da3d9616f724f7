// Reads and checks `consul` in cluster.yaml.
#pragma once

#include "model/config/inventory.h"

namespace cctl {

// The inventory's hosts and groups must have been read.
ConsulSettings readConsul(const Node& node, const Inventory& inventory, Problems& problems);

// Once all services have been read. It warns of names that lead nowhere.
void checkConsulNames(const Inventory& inventory, Problems& warnings);

}  // namespace cctl
