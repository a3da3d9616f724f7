// Observes a service and plans its deploy. Nothing here changes anything.
#pragma once

#include "ops/commands/deploy_scope.h"

namespace cctl::ops {

// An outcome with the plan, and with what is known before it runs.
[[nodiscard]] Result<DeployOutcome> planDeploy(const Deployment& deployment, const Scope& scope);

// A dry run: the plan, why a real run would refuse it, and what dependent services would do.
[[nodiscard]] Result<DeployOutcome> predictDeploy(const Deployment& deployment, const Scope& scope);

}  // namespace cctl::ops
