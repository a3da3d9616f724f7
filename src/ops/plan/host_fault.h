// Chooses the advice after a rollout in which instances have failed. Pure.
#pragma once

#include "ops/advice/next_step.h"
#include "ops/plan/intent.h"

namespace cctl::ops {

// `now` was observed afterwards. `is_recorded`: the rollout went on past the failures. It never
// advises stopping the last instance that serves.
Remedies adviseOnFailures(const Planned& planned, const Snapshot& now,
                          const std::vector<InstanceFailure>& failures, bool is_recorded);

}  // namespace cctl::ops
