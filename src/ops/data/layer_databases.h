// Looks for databases in the writable layers that a plan discards.
#pragma once

#include "ops/core/operation.h"
#include "ops/plan/intent.h"

namespace cctl::ops {

// Warns of each database in a layer that the plan discards, and says where the host sets it aside.
// kRefused if a new volume is meant to keep one, and would start without it.
[[nodiscard]] Result<void> checkLayerDatabases(Operation& operation, const Planned& planned);

}  // namespace cctl::ops
