// Finds the clients that a plan would cut off from a service. A dependent instance is stranded if:
//
// 1. every address at which it knows the service goes away,
// 2. neither the command nor a leader can give its host the new ones, and
// 3. another host finds that host alive. A host that is silent to all counts as powered off.
#pragma once

#include "ops/core/operation.h"
#include "ops/plan/intent.h"

namespace cctl::ops {

[[nodiscard]] Result<Placement> findStrandedClients(Operation& operation, const Planned& planned);

}  // namespace cctl::ops
