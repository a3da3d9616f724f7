// The repair of stale renderings: rewrites their files, and reloads or restarts the instances in
// batches. The reconciler observes, takes the lock, and calls these in order.
#pragma once

#include "ops/effects/execution.h"
#include "ops/plan/dependent_plan.h"

namespace cctl::ops {

// Rewrites what needs no signal. The rest is pending, unless the snapshot says that it must wait.
FollowProgress beginFollowing(const Execution& run, const Snapshot& snapshot);
// After a failure that speaks against the endpoints, only instances with nothing to keep stay
// pending.
void followBatch(const Execution& run, const Snapshot& snapshot, FollowProgress& progress);
// Records which instances have refused the endpoints.
[[nodiscard]] Result<void> endFollowing(const Execution& run, const Snapshot& snapshot,
                                        FollowProgress& progress);

}  // namespace cctl::ops
