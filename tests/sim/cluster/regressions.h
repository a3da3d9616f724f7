// Fixed schedules for faults that the check at the end of a random schedule cannot see, because
// they are about time or about a repair that must not happen.
#pragma once

namespace cctl::opsim {

// Prints one line for each, and returns how many failed.
int runRegressions();

}  // namespace cctl::opsim
