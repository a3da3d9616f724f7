// Finds in the kernel's log whether the host ran out of memory and killed a process.
#pragma once

#include <string_view>

#include "base/clock.h"

namespace cctl::shim {

// `record` is one of /dev/kmsg. `since` is counted from the boot.
bool reportsOomKill(std::string_view record, int pid, Millis since);

// False if this user may not read the log.
bool wasOomKilled(int pid, uint64_t start_ticks);

}  // namespace cctl::shim
