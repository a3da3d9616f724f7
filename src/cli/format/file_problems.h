// Findings in the user's files, as JSON.
#pragma once

#include <vector>

#include "base/json.h"
#include "model/core/problem.h"

namespace cctl::cli {

Json problemsJson(const std::vector<Problem>& problems);

}  // namespace cctl::cli
