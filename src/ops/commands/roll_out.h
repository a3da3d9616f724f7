// `deploy`, and the stages of every other command that changes one group of services.
#pragma once

#include "ops/change/outcome.h"
#include "ops/change/resolve.h"

namespace cctl::ops {

// The four stages after `resolve`. The services succeed or roll back together. An error means that
// no instance was changed; what went wrong later is in the outcomes.
[[nodiscard]] Result<DeployOutcomes> rollOut(Operation& operation, const Wanted& wanted);
// What a dry run of it would refuse. It changes nothing.
[[nodiscard]] Result<void> checkRollout(Operation& operation, const Wanted& wanted);

[[nodiscard]] Result<DeployOutcomes> deploy(Operation& operation, const DeployRequest& request);

}  // namespace cctl::ops
