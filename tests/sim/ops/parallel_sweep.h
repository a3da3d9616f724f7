// The sweep in which the services of one command change side by side, each on a fiber.
#pragma once

#include <cstddef>

namespace cctl::opsim {

// Injects a lost reply, a Ctrl-C and a kill before every `step`-th effect of `apply`, `restart` and
// `drain`. Prints what is wrong, and returns the exit code.
int sweepParallel(size_t step);

}  // namespace cctl::opsim
