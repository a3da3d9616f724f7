// Finds out whether a probe would reach a process other than the service.
#pragma once

#include <cstdint>

namespace cctl::shim {

// Whether a process listens on the TCP port, and none in the session of `pid` does. False if that
// cannot be known.
bool listensOutsideSession(int pid, uint64_t start_ticks, int port);

}  // namespace cctl::shim
