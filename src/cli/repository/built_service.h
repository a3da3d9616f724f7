// Chooses the application for `deploy` or `release build` without SERVICE.
#pragma once

#include <filesystem>
#include <string>

#include "cli/context.h"

namespace cctl::cli {

// Among the manifests with `build`, it prefers those of the token, then those of the current
// repository, then that of the nearest directory. kUsage unless that leaves exactly one.
[[nodiscard]] Result<std::string> chooseBuiltService(Context& context);

// The top of its work tree. Empty if the directory is missing, or in no repository.
std::filesystem::path repositoryAround(std::filesystem::path dir);

// Where `build.context` leads. If that is another repository than the inventory's, and the command
// runs in a further checkout of it that no manifest names, that checkout counts.
std::filesystem::path directoryToBuild(const Inventory& inventory, const BuildSettings& settings,
                                       const CancelToken& cancel);

}  // namespace cctl::cli
