// Completes an inventory that lacks the services whose manifests have errors, so that an emergency
// command need not wait for somebody to correct them.
#pragma once

#include "ops/core/operation.h"

namespace cctl::ops {

// The operation's inventory, with the deployed manifest of each service that it lacks. Their
// routes, links and guards then count as they are deployed. It stays partial, so none of it takes
// effect or goes to the masters. A manifest that cannot be fetched causes a warning.
Inventory withDeployedStandIns(Operation& operation);

}  // namespace cctl::ops
