// What clients get when a host has no heartbeat but is not down, on fixed schedules.
#pragma once

namespace cctl::opsim {

// Prints each rule, and returns how many do not hold.
int checkHungRules();

}  // namespace cctl::opsim
