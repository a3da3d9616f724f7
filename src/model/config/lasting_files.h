// The files of an instance that are meant to outlast its processes.
#pragma once

#include <string>
#include <vector>

#include "model/config/manifest.h"
#include "model/core/lasting_paths.h"

namespace cctl {

// The paths in the service's data directory whose files should be kept. "." stands for all.
inline std::vector<std::string> lastingPathsOf(const Manifest& manifest) {
  if (!manifest.container) {
    // Add the whole directory, because the program can also write beside its `shared` paths.
    std::vector<std::string> paths = lastingPaths(manifest.shared);
    if (manifest.stateful || !paths.empty()) paths.emplace_back(".");
    return paths;
  }
  std::vector<std::string> names;
  for (const auto& [name, inside] : manifest.container->volumes)
    if (!isDispensablePath(inside)) names.push_back(name);
  return names;
}

}  // namespace cctl
