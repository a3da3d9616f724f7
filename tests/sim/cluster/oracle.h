// Checks the rule "converge or report". It reads the fake hosts and the registers directly, and
// uses none of the product's decisions.
#pragma once

#include "sim/cluster/events.h"

namespace cctl::opsim {

// Without a master, nothing is repaired before `sync`.
enum class Expected { kReport, kRepair };

// Call it once a leader and a quorum have been stable for a minute. Each violation starts with the
// name of its kind and a colon.
Violations checkConvergedOrReported(Stage& stage, Expected expected);

}  // namespace cctl::opsim
