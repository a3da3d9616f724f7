// A deploy's checks of where services listen.
#pragma once

#include "ops/commands/deploy_request.h"
#include "ops/plan/intent.h"

namespace cctl::ops {

// The inventory keeps both ends of a link to a `local` port together. This refuses to move only one
// of them to their new hosts.
[[nodiscard]] Result<void> checkLocalLinksHold(const Deployment& d, const Intent& intent);

// About the service, and about those that it links to.
void warnOfExposedPorts(const Deployment& d, const Intent& intent);

}  // namespace cctl::ops
