// What a deploy refuses, and what it warns of.
#pragma once

#include "ops/commands/deploy_scope.h"

namespace cctl::ops {

// The shims, and installed masters, must understand the manifest.
[[nodiscard]] Result<void> checkFeaturesFor(const Deployment& deployment, const Scope& scope);
// A deploy from an outdated checkout would silently undo what colleagues have changed.
[[nodiscard]] Result<void> checkOtherChanges(const Deployment& deployment, const Scope& scope);
// Under the lock: the plan is still the one that was approved.
[[nodiscard]] Result<void> checkApproved(const Deployment& deployment, const Scope& scope,
                                         const DeployOutcome& planned);
// `drain` marks the host before it reads placements, and a deploy writes its placement before it
// reads the marks. At least one sees the other.
[[nodiscard]] Result<void> checkNotDrained(const Deployment& deployment, const Scope& scope);

void warnOfHosts(const Deployment& deployment, const Scope& scope);
void warnOfData(const Deployment& deployment, const Scope& scope, const DeployOutcome& planned);
void warnAfterRollout(const Deployment& deployment, const Scope& scope, const Plan& plan);

}  // namespace cctl::ops
