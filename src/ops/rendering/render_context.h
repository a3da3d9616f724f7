// Collects the secrets, variables and peers that a rendering needs from outside the inventory.
#pragma once

#include "ops/core/render.h"
#include "ops/secrets/secret_values.h"

namespace cctl::ops {

// The values of `peers` in the service's templates; empty unless they use it. `placement` must have
// all instances. kUnreachable if the address of a host is unknown.
[[nodiscard]] Result<std::vector<PeerInstance>> peersFor(Operation& operation,
                                                         const Inventory& inventory,
                                                         const Manifest& manifest,
                                                         const Placement& placement);

// Gives `setting` the context of deployed instances, whose hosts may be new to them: the secrets
// and variables that hosts keep, and the registry's placement with these instances there. It asks
// nothing for a service that uses none of these, or if `setting` has a context.
[[nodiscard]] Result<RunSetting> withDeployedContext(Operation& operation, RunSetting setting,
                                                     const Placement& instances);

}  // namespace cctl::ops
