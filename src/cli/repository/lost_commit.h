// Keeps `deploy` without a version from dropping the running commit unnoticed.
#pragma once

#include <functional>
#include <optional>

#include "cli/context.h"
#include "cli/remote/master_client.h"
#include "cli/repository/commit_build.h"
#include "ops/checkout/outdated_code.h"

namespace cctl::cli {

// Who deploys now, and who has deployed before.
struct Deployers {
  ops::Deployer own;
  std::vector<ops::PastRollout> rollouts;
};
[[nodiscard]] Result<Deployers> readDeployers(ops::Operation& operation,
                                              const ServiceName& service);
[[nodiscard]] Result<Deployers> askForDeployers(Context& context, MasterClient& masters,
                                                const ServiceName& service);

// kStalePlan if the checkout is behind a commit that another operator has deployed. If a full clone
// only lacks the running commit, it warns: a squashed merge of a hotfix looks like its loss.
[[nodiscard]] Result<void> checkRunningCommitStays(
    Context& context, const CommitBuild& build, const std::optional<ops::GitCommit>& running,
    const std::function<Result<Deployers>()>& find_deployers);

}  // namespace cctl::cli
