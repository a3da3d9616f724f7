// Names what a rollback does not undo: newer tags, variables, secrets, `place`, `upgrade`,
// `failover` and `backup`. Restoring them could revive a revoked secret, or take capacity away.
#pragma once

#include <string>
#include <vector>

#include "model/config/spec.h"
#include "ops/core/operation.h"

namespace cctl::ops {

// Warns of them, and adds their names to `kept`. `recorded` is the spec of `target`, and `merged`
// is what the rollback deploys for it.
void reportKept(Operation& operation, const Desired& desired, const GoodSpec& target,
                const Spec& recorded, const Spec& merged, std::vector<std::string>& kept);

}  // namespace cctl::ops
