// Finds the releases that an emergency needs, and that `sign_off` no longer admits.
#pragma once

#include "ops/core/operation.h"

namespace cctl::ops {

// Checks the running and the last good release of each service. Only the signatures on the hosts
// count, because colleagues and masters have no others.
void warnOfLostSignOff(Operation& operation);

}  // namespace cctl::ops
