// Shows that the simulator's checks can fail: each mutant takes one mechanism away.
#pragma once

namespace cctl::opsim {

// Both print a line per mutant, and return how many were missed.
int catchRepairMutants();
int catchCommandMutants();

}  // namespace cctl::opsim
