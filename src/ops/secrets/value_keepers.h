// Puts a rollout's variables and secrets on the hosts that keep them, and reads them back. New
// values are staged beside the working ones, and replace them only when the rollout is committed.
#pragma once

#include "ops/core/render.h"
#include "ops/secrets/kept_values.h"
#include "ops/secrets/secret_values.h"
#include "ops/state/records.h"

namespace cctl::ops {

// With the secrets of `setting.context`, and its variables or else those of the inventory.
RolloutValues valuesOfDeploy(const RunSetting& setting);
// Those of `setting.values`, with the variables for `hosts`. Without that revision on a reachable
// host, they are the working secrets, and no variables.
[[nodiscard]] Result<RolloutValues> recordedValues(Operation& operation, const RunSetting& setting,
                                                   const std::vector<HostName>& hosts,
                                                   DeployHooks hooks = DeployHooks::kSkip);
// The same with only what hosts have of that revision, so secrets may be missing.
[[nodiscard]] Result<RolloutValues> valuesOnHosts(Operation& operation, const RunSetting& setting,
                                                  const std::vector<HostName>& hosts);

struct ValueSurvey {
  std::string revision{};   // for the deploy: a recorded one with the same values, or a new one
  bool is_changed = false;  // they differ from the deployed values, or from the open rollout's
  bool is_lacking = false;  // a keeper that answers does not have the secrets
};
[[nodiscard]] Result<ValueSurvey> surveyValues(Operation& operation, const RunSetting& setting,
                                               const Placement& placement, const Desired& desired);

// These need the service's lock.
struct ValueUpdate {
  const RunSetting& setting;
  RolloutValues values;
  std::set<HostName> keepers;
  std::string staying;  // the staged revision that an open rollout still needs
  protocol::Caller caller;
};
// Fails if no keeper has taken them.
[[nodiscard]] Result<void> stageValues(Operation& operation, const ValueUpdate& update);
// After a rollout that was undone. The next rollout removes what this leaves.
void dropStagedValues(Operation& operation, const ValueUpdate& update);
// Makes them the working values, and removes all values from former keepers. Fails if no keeper has
// taken them; a host that fails causes a warning.
[[nodiscard]] Result<void> commitValues(Operation& operation, const ValueUpdate& update);
// Gives further keepers the working values. Returns those that failed.
[[nodiscard]] Result<HostErrors> addKeepers(Operation& operation, const ValueUpdate& update);

}  // namespace cctl::ops
