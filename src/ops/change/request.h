// What the requests and the outcomes of all changing commands have in common.
#pragma once

#include "ops/core/operation.h"
#include "ops/plan/dependent_plan.h"
#include "ops/serving/downtime.h"

namespace cctl::ops {

struct ChangeOptions {
  Millis lock_wait{0};
  bool skip_unreachable = false;
  bool dry_run = false;          // ends after the plan: installs, pushes and locks nothing
  bool without_data = false;     // a stateful instance may leave a host that is unreachable
  std::string evidence{};        // the directory for the evidence of a failure; empty: none is kept
  bool accept_links = false;     // move a data directory even if symbolic links lead out of it
  bool is_step = false;          // it is a part of a larger command, which runs `finish` itself
  bool only_if_lost = false;     // a restore leaves an instance alone that has its data
  size_t parallel = 0;           // services at once; 0: the command's default
  std::optional<Batch> batch{};  // takes the place of `upgrade.batch`

  size_t mayMiss() const { return skip_unreachable ? kAnyNumber : 0; }  // hosts
};

struct ChangeOutcome {
  std::vector<InstanceFailure> failures{};
  std::vector<HostName> skipped{};  // unreachable from the start, or lost on the way
  // of a dry run: the dependent services that would change
  std::vector<DependantChange> dependants{};
  Downtime downtime{};  // of a dry run: the services that would be down
  Propagation propagation{};
  std::optional<Error> error{};  // why it ended early
  Millis took{0};

  // Adds the outcome of a later step, for a command that consists of several.
  void add(const ChangeOutcome& later) {
    failures.append_range(later.failures);
    addForeseen(later.dependants, dependants);
    downtime.insert(later.downtime.begin(), later.downtime.end());
    propagation.add(later.propagation);
  }
};

}  // namespace cctl::ops
