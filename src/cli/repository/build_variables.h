// The variables that become part of a build.
#pragma once

#include "cli/repository/commit_build.h"

namespace cctl::cli {

// The application's `build`, which also sets the values of `env` that bundlers write into
// their output, such as VITE_API_URL.
BuildSettings withBundledVariables(const Inventory& inventory, const ServiceName& name);

// Notes a mark of each environment variable that `build` names, beside the stored release.
[[nodiscard]] Result<void> recordBuildVariables(const CommitBuild& build);
// kRefused if one of them is now set to another value.
[[nodiscard]] Result<void> checkBuildVariables(const CommitBuild& build);

}  // namespace cctl::cli
