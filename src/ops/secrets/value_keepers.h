// Puts a rollout's variables and secrets on the hosts that keep them, and reads them back. New
// values are staged beside the working ones, and replace them only when the rollout is committed.
#pragma once

#include "ops/core/render.h"
#include "ops/secrets/kept_values.h"
#include "ops/secrets/secret_values.h"
#include "ops/state/records.h"

namespace cctl::ops {

// The values of a deploy: the secrets of `setting.context`, and its variables or else those of the
// inventory.
RolloutValues valuesOfDeploy(const RunSetting& setting);
// The values of the revision `setting.values`, with the variables for `hosts`. If no reachable host
// has that revision, they are the working secrets, and no variables.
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

// New values for a service. The functions that take it need the service's lock.
struct ValueUpdate {
  const RunSetting& setting;
  RolloutValues values;
  std::set<HostName> keepers;
  std::string staying;  // the staged revision that an open rollout still needs
  protocol::Caller caller;
};
// Stores the new values beside the working ones. Fails if no keeper has accepted them.
[[nodiscard]] Result<void> stageValues(Operation& operation, const ValueUpdate& update);
// Removes the staged values after a rollout was undone. The next rollout removes any that this
// misses.
void dropStagedValues(Operation& operation, const ValueUpdate& update);
// Makes them the working values, and removes all values from former keepers. Fails if no keeper has
// taken them; a host that fails causes a warning.
[[nodiscard]] Result<void> commitValues(Operation& operation, const ValueUpdate& update);
// Gives further keepers the working values. Returns those that failed.
[[nodiscard]] Result<HostErrors> addKeepers(Operation& operation, const ValueUpdate& update);

}  // namespace cctl::ops
