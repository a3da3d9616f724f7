// One seeded run: random requests and faults, and then a quiet period in which everything is
// stopped.
#pragma once

#include "sim/supervisor/machine.h"

namespace cctl::shim::sim {

std::optional<Violation> runSchedule(uint64_t seed, Mutant mutant, bool traces);

}  // namespace cctl::shim::sim
