// What comes between "no client is told of it any more" and "it is stopped".
#pragma once

#include <vector>

#include "model/plan/plan.h"
#include "ops/core/operation.h"

namespace cctl::ops {

struct DrainTime {
  Millis least{0};  // a second, if it is shorter
  Millis most{0};
  Millis most_if_queued{0};      // while an accept queue has connections, which a stop would reset
  Millis most_if_unanswered{0};  // while a request, such as an upload, has no answer yet
};

// Waits until nobody has been connected to these for half a second, as their hosts see it in
// /proc/net/tcp: within `time`; a generation 0 is any. Says how many are left.
// Blocks; kCancelled when `cancel` (null: never) is set. A host that cannot tell counts as busy.
[[nodiscard]] Result<void> drainConnections(Operation& operation,
                                            const std::vector<OldGeneration>& items, DrainTime time,
                                            const CancelToken* cancel);

}  // namespace cctl::ops
