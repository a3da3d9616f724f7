// Tells the `shared` paths with data from those that a program can do without.
#pragma once

#include <string>
#include <vector>

namespace cctl {

// Without those for logs, caches and temporary files.
std::vector<std::string> lastingPaths(std::vector<std::string> shared);

}  // namespace cctl
