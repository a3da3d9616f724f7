// What comes between "no client is told of it any more" and "it is stopped".
#pragma once

#include <vector>

#include "model/plan/plan.h"
#include "ops/core/operation.h"
#include "ops/serving/drain_time.h"

namespace cctl::ops {

// Waits until nobody has been connected to these for half a second, as their hosts see it in
// /proc/net/tcp: within drainTimeOf(); a generation 0 is any. Says how many are left.
// Blocks; kCancelled when `cancel` (null: never) is set. A host that cannot tell counts as busy.
[[nodiscard]] Result<void> drainConnections(Operation& operation,
                                            const std::vector<OldGeneration>& items,
                                            const Manifest& manifest,
                                            const DrainSituation& situation,
                                            const CancelToken* cancel);

}  // namespace cctl::ops
