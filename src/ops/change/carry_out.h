// The fourth stage: for each group, it locks, observes, decides again and executes.
#pragma once

#include "ops/change/finish.h"
#include "ops/change/outcome.h"
#include "ops/engine/scheduler.h"

namespace cctl::ops {

struct CarriedOut {
  std::vector<DeployOutcomes> groups{};  // those that were begun, in the order of the plan
  std::optional<Error> refusal{};        // why another group changed no instance
  bool needs_finish = false;

  // For `finish`. The operation knows the hosts and dependent services that the groups have lost.
  std::optional<Operation> operation{};
  CommandEnd end{};
};

// No group begins after one has failed. `list` has a task for each group. `sent` is what the
// command sends whatever the groups do.
CarriedOut carryOut(Operation& operation, const std::vector<Wanted>& groups, TaskList list,
                    const Sent& sent);
CarriedOut carryOut(Operation& operation, const Wanted& group);

}  // namespace cctl::ops
