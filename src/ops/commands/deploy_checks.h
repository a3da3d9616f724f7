// What a deploy refuses, and what it warns of.
#pragma once

#include "ops/commands/deploy_intent.h"

namespace cctl::ops {

// The shims, and installed masters, must understand the manifest.
[[nodiscard]] Result<void> checkFeaturesFor(const Deployment& d, const Intent& intent);
// A deploy from an outdated checkout would silently undo what colleagues have changed.
[[nodiscard]] Result<void> checkOtherChanges(const Deployment& d, const Intent& intent);
// Refuses ports that are taken or still needed, and warns of hosts and of data that is at risk.
[[nodiscard]] Result<void> checkPlanned(const Deployment& d, const Planned& planned);
void warnAfterRollout(const Deployment& d, const Planned& planned);

}  // namespace cctl::ops
