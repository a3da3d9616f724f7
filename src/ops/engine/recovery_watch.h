// Watches a recovery after its commit, and then records its spec as good. plan/failure_policy.h has
// the rule.
#pragma once

#include <deque>
#include <span>

#include "ops/effects/execution.h"

namespace cctl::ops {

// The lists are parallel, with an entry for each process of an application. It adds its findings to
// `outcomes`, and does nothing unless all parts are committed.
void watchRecovery(const std::deque<Execution>& runs, std::span<const Planned> parts,
                   std::span<Progress> progress, std::span<PlanOutcome> outcomes);

}  // namespace cctl::ops
