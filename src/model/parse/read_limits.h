// Reads limits that are percentages.
#pragma once

#include "model/config/manifest.h"
#include "model/core/node.h"
#include "model/core/problem.h"

namespace cctl {

// From 1% to 99%.
[[nodiscard]] Result<int> parsePercentage(std::string_view text);

// `upgrade.errors`: off, PERCENT or {above: PERCENT, for: DURATION}
ErrorLimit readErrorLimit(const Node& node, Problems& problems);

}  // namespace cctl
