// Finds the links that do not fit the `primary` of their target.
#pragma once

#include "ops/change/seen.h"

namespace cctl::ops {

[[nodiscard]] Result<ReplicaSetLinks> observeReplicaSetLinks(Operation& operation,
                                                             const Planned& planned);

}  // namespace cctl::ops
