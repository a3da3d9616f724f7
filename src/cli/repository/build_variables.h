// Keeps one environment from deploying a build that has the values of another.
#pragma once

#include "cli/repository/commit_build.h"

namespace cctl::cli {

// Notes a mark of each environment variable that `build` names, beside the stored release.
[[nodiscard]] Result<void> recordBuildVariables(const CommitBuild& build);
// kRefused if one of them is now set to another value.
[[nodiscard]] Result<void> checkBuildVariables(const CommitBuild& build);

}  // namespace cctl::cli
