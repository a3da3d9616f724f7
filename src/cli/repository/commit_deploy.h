// `deploy` without a version. Two builds of a commit may differ, so the first one that reaches the
// cluster counts, and every other command deploys that one.
#pragma once

#include "cli/repository/commit_build.h"
#include "ops/change/resolve.h"

namespace cctl::cli {

// Deploys a version, and prints the result.
using DeployVersion = std::function<Result<int>(const ops::DeployRequest&)>;

// Also deploys a missing ingress, and orders certificates.
[[nodiscard]] Result<int> deployCommit(Context& context, const CommitBuild& build,
                                       ops::DeployRequest request, const DeployVersion& deploy);

[[nodiscard]] Result<int> deployCommitThroughMaster(Context& context, const CommitBuild& build,
                                                    const ServiceName& service);

}  // namespace cctl::cli
