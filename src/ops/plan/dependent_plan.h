// Decides how a dependent service follows the endpoints of the services that it needs.
#pragma once

#include "model/core/node_set.h"
#include "ops/core/snapshot.h"
#include "ops/plan/progress.h"

namespace cctl::ops {

// How far the stale instances of one service have come.
struct FollowProgress {
  std::vector<StaleInstance> pending{};
  std::set<InstanceId> behind{};  // still have their old files
  std::set<InstanceId> down{};
  std::set<InstanceId>
      down_before{};        // they veto no proposed change, and hold up no other instance
  std::set<int> cleared{};  // no longer refuse any endpoints
  std::set<int> refusing{};
  Result<void> result{};   // the failure to report, once the others have followed
  bool has_begun = false;  // its first batch is over
};

// For dry runs: what a change of endpoints comes to for one dependent service.
struct DependantChange {
  ServiceName service;
  OnChange action = OnChange::kNone;
  size_t batch = 0;                        // instances at once
  std::map<InstanceId, size_t> instances;  // and how often each follows
  bool begins_with_one = false;            // see BatchRule
  size_t most_restarts = 0;  // of all instances, if the new endpoints are published one by one
};
void addForeseen(const std::vector<DependantChange>& more, std::vector<DependantChange>& all);

OnChange actionFor(const Manifest& manifest, const ServiceName& dependency);
// Without `on_change`, a process restarts only to get an address that it was not given.
bool restartsByDefault(const Manifest& manifest, const ServiceName& dependency);
// False if new files suffice for these `needs`, by that rule.
bool mustNotifyProcess(const Manifest& manifest, const protocol::GenerationSpec& running,
                       const std::vector<std::string>& needs);
// For when it is not known which dependency has changed.
OnChange strongestAction(const Manifest& manifest);
// Whether this error says nothing against the dependent service itself.
bool waitsForNext(Code code);
// The instances that take new endpoints now; see Reaction::returning.
Placement followersOf(const Snapshot& snapshot, const std::set<int>& returning = {});
// It gets its files, but is not started: an operator stopped it, or it waits since its host booted.
bool staysStopped(const Snapshot& snapshot, const Placed& placed);

// Of several instances, one is always left alone.
size_t batchSize(const Snapshot& snapshot, const Manifest& manifest, const BatchRule& rule,
                 OnChange action);
// Instances that serve come last, once the others are up or it is known that they cannot be.
std::vector<StaleInstance> takeBatch(std::vector<StaleInstance>& pending, const Desired& desired,
                                     size_t size);
// Fails if a restart would breach `upgrade.min_serving`, or if the batch has the last instance that
// serves while others do not start, perhaps because of these very endpoints. A reload considers
// only those that it has seen go `down`.
[[nodiscard]] Result<void> checkOthersServe(const Snapshot& snapshot, const Manifest& manifest,
                                            OnChange action,
                                            const std::vector<StaleInstance>& batch,
                                            std::set<InstanceId> down,
                                            const std::set<InstanceId>& down_before = {});
// Instances that restart are withdrawn meanwhile, unless clients have nowhere else to go.
Plan planReconfigure(const Snapshot& snapshot, const Upgrade& upgrade, const ReconfigureStep& step);
// What its own dependents would see of such restarts.
EndpointStages stagesOfRestart(const Snapshot& snapshot, const DependantChange& change);

}  // namespace cctl::ops
