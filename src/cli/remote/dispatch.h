// Decides where a command runs if CLUSTERCTL_SERVER is set: here, on a master, or not at all.
#pragma once

#include "cli/app.h"

namespace cctl::cli {

bool worksWithToken(const std::vector<std::string>& words);
[[nodiscard]] Result<int> runWithServer(Context& context, const ParsedLine& line);

}  // namespace cctl::cli
