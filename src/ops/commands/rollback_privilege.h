// Keeps a token's rollback from bringing back a privilege, such as `user: root`, that an operator
// has taken from the service since.
#pragma once

#include <optional>

#include "model/config/spec.h"
#include "ops/change/wanted.h"

namespace cctl::ops {

// kRefused if `wanted` has a privilege that the `deployed` spec lacks. If that spec is lost, any
// privilege counts. It also extends `wanted.approve`, because an operator may take the privilege
// away while the rollback waits for its lock.
[[nodiscard]] Result<void> refuseGainedPrivilege(Operation& operation, const Desired& desired,
                                                 const std::optional<Spec>& deployed,
                                                 WantedService& wanted);

}  // namespace cctl::ops
