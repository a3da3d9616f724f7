// Interrupts each kind of change at each of its steps, and follows every remedy, twice.
#pragma once

namespace cctl::opsim {

// Prints the rows, and returns how many fail. It needs databaseHasBackups().
int runRemedyTable();

}  // namespace cctl::opsim
