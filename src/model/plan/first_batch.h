// The watch of a command's first batch. A deploy, a restart and a reload can each pass a failure to
// every replica, so the first batch must keep running for a while before the next one begins. Pure.
//
// 1. The watch lasts 10 s, or 5 s without a readiness check. `upgrade.observe` takes its place.
// 2. An instance that was crashing or failing its check already proves nothing, so the watch passes
//    to the next batch.
// 3. A last batch is watched only in an upgrade, which can still be rolled back.
#pragma once

#include "model/plan/plan.h"

namespace cctl {

constexpr Millis kFirstBatchWatch{10'000};
constexpr Millis kUncheckedObserve{5'000};  // without a readiness check

// For how long a recovery is watched after its commit, in place of its first batch.
Millis watchOfRecovery(const Manifest& manifest);

// `is_upgrade`: the plan replaces instances with different ones.
void watchFirstBatch(const Manifest& manifest, const ServiceState& before, bool is_upgrade,
                     Plan& plan);

// For an upgrade without a readiness check, whose instances count as ready once they have started.
void observeFirstBatch(const Manifest& manifest, Plan& plan);

}  // namespace cctl
