// Finds the dependent services whose `upgrade.min_serving` a change of endpoints could breach.
#pragma once

#include "ops/core/operation.h"
#include "ops/plan/intent.h"

namespace cctl::ops {

// Whether the service has a minimum, or one that restarts for it has, according to the inventory.
bool guardsServing(const Inventory& inventory, const Manifest& manifest);

// The deployed manifests of those that have a minimum, and that this plan would restart. Empty in
// an outage, because their instances then have nothing to lose.
[[nodiscard]] Result<std::vector<const Manifest*>> findGuardedRestarts(Operation& operation,
                                                                       const Planned& planned);

}  // namespace cctl::ops
