// Asks the hosts what a new placement would do to the instances that run now.
#pragma once

#include "ops/core/operation.h"
#include "ops/plan/intent.h"

namespace cctl::ops {

// Whether the data directory of any of them has a file, as far as their hosts answer.
bool hasFilesAt(Operation& operation, const Placement& instances);

// Whether the only instance behind a route has files, and would share its visitors with empty ones.
bool wouldSplitData(Operation& operation, const Planned& planned);

// The hosts of its instances that have left the inventory, and may still run them.
std::set<HostName> findUnlistedHosts(Operation& operation, const Planned& planned);

// The instances that would move away from their `shared` files, because they are not stateful.
Placement findLeavingFiles(Operation& operation, const Planned& planned);

}  // namespace cctl::ops
