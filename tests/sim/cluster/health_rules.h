// Fixed schedules for lapses, turns to restart, the watch of a first batch, spread, and the last
// endpoint of a dead host.
#pragma once

namespace cctl::opsim {

// Prints each rule, and returns how many are broken.
int checkHealthRules();

}  // namespace cctl::opsim
