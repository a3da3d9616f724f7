// restic skips a file whose times are unchanged, and only the first write to a mapped page changes
// them. Blocks.
#pragma once

#include <string>
#include "base/clock.h"

namespace cctl::shim {

// Advances the ctime of each file below `dir` that a process has mapped for writing, or that has
// changed since `since`. The next pass of restic then reads it again.
void touchMappedFiles(const std::string& dir, WallTime since = WallTime::max());

}  // namespace cctl::shim
