// The key `alerts` of cluster.yaml.
#pragma once

#include "model/config/inventory.h"
#include "model/core/node.h"

namespace cctl {

// Fills `alerts` and `leader_alerts`. The inventory must hold its secret sources already.
void readAlerts(const Node& node, Inventory& inventory, Problems& problems);

// The arguments of `exec` and `host_exec` are no templates.
void warnOfSecretsInAlertPrograms(const Inventory& inventory, Problems& warnings);

}  // namespace cctl
