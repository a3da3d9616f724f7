// The fourth stage: for each group, it locks, observes, decides again and executes.
#pragma once

#include "ops/change/finish.h"
#include "ops/change/outcome.h"

namespace cctl::ops {

struct CarriedOut {
  std::vector<DeployOutcomes> groups{};  // those that were begun; the last one may have failed
  std::optional<Error> refusal{};        // why the next group changed no instance
  bool needs_finish = false;

  // For `finish`. The last group's operation knows the hosts and dependent services that it has
  // lost.
  std::optional<Operation> operation{};
  CommandEnd end{};
};

// Stops at the first group that fails. `sent` is what the command sends whatever the groups do.
CarriedOut carryOut(Operation& operation, const std::vector<Wanted>& groups, const Sent& sent);

}  // namespace cctl::ops
