// Chooses the application for `deploy` or `release build` without SERVICE.
#pragma once

#include <string>

#include "cli/context.h"

namespace cctl::cli {

// Among the manifests with `build`, it prefers those of the token, then those of the current
// repository, then that of the nearest directory. kUsage unless that leaves exactly one.
[[nodiscard]] Result<std::string> chooseBuiltService(Context& context);

}  // namespace cctl::cli
