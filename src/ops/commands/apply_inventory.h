// `plan` and `apply`: the inventory against what runs, for one service or all.
#pragma once

#include "ops/change/outcome.h"
#include "ops/change/resolve.h"

namespace cctl::ops {

// Changes nothing, and fetches no release. What `apply` would refuse is a warning, unless there is
// no valid plan.
[[nodiscard]] Result<Proposal> planCluster(Operation& operation, const ApplyRequest& request);

// An error of either ends the command before its first change.
struct ApplyQuestions {
  using Ask = std::function<Result<void>(const Proposal&)>;
  Ask verify{};   // once the plan is known
  Ask confirm{};  // once it has passed all checks, if there is work
};

struct AppliedService {
  ServiceName service;
  Version version;
  bool gone = false;
  DeployOutcome outcome;
};

struct ApplyOutcome : ChangeOutcome {
  Proposal proposal;
  std::vector<AppliedService> services;  // those that were begun, in the order of the plan
  bool any_applied = false;              // a service was changed, and its change has ended
  bool changes_owners = false;           // a name passes to a team, or back
};

// An error means that no instance was changed.
[[nodiscard]] Result<ApplyOutcome> applyInventory(Operation& operation, const ApplyRequest& request,
                                                  const ApplyQuestions& questions = {});

}  // namespace cctl::ops
