// Stands in for `serve --install` on fake hosts.
#pragma once

#include "sim/ops/scenarios.h"

namespace cctl::opsim {

// As that command leaves the register `masters` and the bundle on the hosts.
void installBundle(World& world);

}  // namespace cctl::opsim
