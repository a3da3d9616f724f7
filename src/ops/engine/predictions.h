// What dependent services would do about a change. Nothing here changes anything.
#pragma once

#include "ops/plan/dependent_plan.h"
#include "ops/plan/intent.h"
#include "ops/serving/downtime.h"

namespace cctl::ops {

// For dry runs: adds what would follow from the plan, and from that in turn, to `all`. Unreachable
// hosts are passed over. `stopped_first`: instances that the same command stops before.
[[nodiscard]] Result<void> predictDependents(Operation& operation, const Planned& planned,
                                             std::vector<DependantChange>& all,
                                             const std::set<InstanceId>& stopped_first = {});

// Adds the service to `all` if the plan takes it down.
[[nodiscard]] Result<void> predictDowntime(Operation& operation, const Planned& planned,
                                           Downtime& all);

// kBadInput if the deploy drops a port that the config of a deployed dependent service names.
[[nodiscard]] Result<void> checkPortsKept(Operation& operation, const Planned& planned);

}  // namespace cctl::ops
