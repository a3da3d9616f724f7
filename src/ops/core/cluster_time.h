// The time by the cluster's clocks.
#pragma once

#include "ops/core/operation.h"

namespace cctl::ops {

// Masters decide when a pause, a silence or a token ends. A command must therefore not count from
// the clock of its own machine, which may be hours off. This is the time of the first host of the
// registry that answers, and this machine's only in a master, or if no host answers.
WallTime clusterTime(Operation& operation);

}  // namespace cctl::ops
