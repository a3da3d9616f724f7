// `deploy SERVICE VERSION`: from the store of releases to running, ready and published.
#pragma once

#include "ops/artifacts/push.h"
#include "ops/commands/deploy_request.h"
#include "ops/state/change_record.h"

namespace cctl::ops {

// `release` is of the local store, checked. An error means that nothing was changed; what went
// wrong later is in the outcome. Blocks until the outcome is known.
[[nodiscard]] Result<DeployOutcome> deploy(Operation& operation, const DeployRequest& request,
                                           const ReleaseSource& release);

struct ServiceRelease {
  const DeployRequest* request = nullptr;
  const ReleaseSource* release = nullptr;
};
// Several services, in this order, which succeed or roll back together. The first request gives the
// action and the lock wait, and says whether it is a dry run.
[[nodiscard]] Result<std::vector<DeployOutcome>> deployTogether(
    Operation& caller, const std::vector<ServiceRelease>& services);

// For the history. What the budgets of `upgrade` let pass is not all that was asked for.
ChangeEnd endOf(const DeployOutcome& outcome);

}  // namespace cctl::ops
