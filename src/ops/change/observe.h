// The second stage: reads the registry and asks the hosts. It changes nothing.
#pragma once

#include "ops/artifacts/stage.h"
#include "ops/change/seen.h"
#include "ops/core/command_snapshot.h"
#include "ops/teams/team_admission.h"

namespace cctl::ops {

// Connects, and reads the services' registers in one batch. Observe through the result's operation.
// The snapshot also has `registers`.
[[nodiscard]] Result<std::unique_ptr<CommandSnapshot>> connectFor(Operation& operation,
                                                                  const Wanted& wanted,
                                                                  registry::ReadSet registers = {});

// Each has the parts of the one before it.
enum class Depth {
  kPlacement,  // enough to push releases before the lock
  kPlan,       // under the lock
  kPreview,    // without a lock, for the operator
};
// Adds what `known` lacks up to this depth.
[[nodiscard]] Result<Seen> observe(Operation& operation, const Wanted& wanted, Depth depth,
                                   Seen known = {});
// The further questions about a service that is about to change. It needs its release.
SeenReadiness observeReadiness(Operation& operation, const WantedService& wanted,
                               const SeenService& seen);

// What its target hosts need. The result refers to `wanted` and `spec`.
Staging stagingOf(const WantedService& wanted, const SeenPlacement& placement,
                  const std::string& spec);

// What each service would take of its team's quota. `seen` must have the placements.
TeamNeeds teamNeedsOf(const Wanted& wanted, const Seen& seen);

}  // namespace cctl::ops
