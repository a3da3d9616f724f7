// Where a rollout comes from: its checkout and its commits, against those of earlier rollouts.
#pragma once

#include "model/config/spec_difference.h"
#include "ops/change/wanted.h"

namespace cctl::ops {

// What the checkout changes besides the version, one text for each change.
[[nodiscard]] Result<std::vector<std::string>> changesBesideVersion(Operation& operation,
                                                                    const WantedService& wanted,
                                                                    const Intent& intent);
[[nodiscard]] Result<bool> isOlderThanDeployed(Operation& operation, const WantedService& wanted,
                                               const Desired& desired);

// The values that the release was built with, and that the manifest does not have. Empty if this
// cluster has run the version before.
BundledValues findForeignValues(Operation& operation, const WantedService& wanted,
                                const Desired& desired);

// Against the deployed spec.
struct SpecEdit {
  std::vector<std::string> settings{};  // empty also if no reachable host has that spec
  bool is_undoable = true;              // false: a rollback would keep all that differs
  SettingValues values{};               // of those settings
  std::string spec{};                   // the digest of the new one
};
SpecEdit findSpecEdit(Operation& operation, const Intent& intent, const Desired& desired);

// Whether a CI job brings edited settings. Their record holds up an operator's `apply`
// (other_commit.h), so it waits until no guard can refuse the job any more.
bool hasJobEdits(const Operation& operation, const WantedService& wanted, const SpecEdit& edit);

// Before the rollout, so that the history of a failed one has them too. A failure is a warning.
void recordDeployCommits(Operation& operation, const WantedService& wanted, const Desired& desired,
                         const std::string& operation_id, const SpecEdit& edit);
// After the rollout. A failure is a warning.
void recordDeployedSecrets(Operation& operation, const WantedService& wanted,
                           const Planned& planned);

// Empty unless the version stays, and the manifest's `image` differs from the deployed one.
std::string findFormerRepository(Operation& operation, const WantedService& wanted,
                                 const Desired& desired);

}  // namespace cctl::ops
