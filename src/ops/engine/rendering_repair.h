// The repair of stale renderings: rewrites their files, and reloads or restarts the instances in
// batches. The reconciler observes, takes the lock, and calls these in order.
#pragma once

#include "ops/effects/execution.h"
#include "ops/plan/dependent_plan.h"

namespace cctl::ops {

// Rewrites the files of the instances that need no signal or restart. The others become `pending`,
// unless the snapshot postpones them.
FollowProgress beginFollowing(const Execution& run, const Snapshot& snapshot);
// Reloads or restarts the next batch. If the new endpoints are to blame for a failure, it goes on
// only with instances whose old endpoints are all gone.
void followBatch(const Execution& run, const Snapshot& snapshot, FollowProgress& progress);
// Records which instances have refused the endpoints.
[[nodiscard]] Result<void> endFollowing(const Execution& run, const Snapshot& snapshot,
                                        FollowProgress& progress);

}  // namespace cctl::ops
