// Finds the files that a guard names when a change would leave them behind.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"

namespace cctl::shim {

enum class Debris { kCounts, kIgnored };  // see isDebris()

// One file for each of `tops` that has any, outside the directories for logs and caches. All paths
// are relative to `dir`. It follows no link, and what it cannot open counts as a file.
[[nodiscard]] Result<std::vector<std::string>> findLastingFiles(
    const std::string& dir, const std::vector<std::string>& tops,
    const std::vector<std::string>& skipped, Debris debris = Debris::kCounts);

}  // namespace cctl::shim
