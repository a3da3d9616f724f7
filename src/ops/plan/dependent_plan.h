// Decides how a dependent service follows the endpoints of the services that it needs.
#pragma once

#include "model/core/node_set.h"
#include "ops/plan/progress.h"
#include "ops/plan/snapshot.h"

namespace cctl::ops {

// Why dependent services are reconfigured.
enum class Why {
  kProposed,   // a change that is rolled back if a dependent service fails with it
  kChanged,    // a change that stays
  kRestored,   // the earlier endpoints are back
  kLookedFor,  // no change: catching up on one that an earlier command did not finish
};

// A generation whose files have old endpoints.
struct StaleInstance : OldGeneration {
  bool is_lost = false;                // none of its endpoints serves, so it has nothing to keep
  std::vector<ServiceName> emptied{};  // dependencies whose last endpoint leaves its config
};

// For dry runs: what a change of endpoints comes to for one dependent service.
struct DependantChange {
  ServiceName service;
  OnChange action = OnChange::kNone;
  size_t batch = 0;                        // instances at once
  std::map<InstanceId, size_t> instances;  // and how often each follows
};
void addForeseen(const std::vector<DependantChange>& more, std::vector<DependantChange>& all);

OnChange actionFor(const Manifest& manifest, const ServiceName& dependency);
// Whether this error says nothing against the dependent service itself.
bool waitsForNext(Code code);
// It gets its files, but is not started: an operator stopped it, or it waits since its host booted.
bool staysStopped(const Snapshot& snapshot, const Placed& placed);

// Of several instances, one is always left alone.
size_t batchSize(const Snapshot& snapshot, const Manifest& manifest, OnChange action);
// Instances that serve come last, once the others are up or it is known that they cannot be.
std::vector<StaleInstance> takeBatch(std::vector<StaleInstance>& pending, const Desired& desired,
                                     size_t size);
// Fails if the batch has the last instance that serves, while others do not start, perhaps because
// of these very endpoints. A reload considers only those that it has seen go `down`.
[[nodiscard]] Result<void> checkOthersServe(const Snapshot& snapshot, OnChange action,
                                            const std::vector<StaleInstance>& batch,
                                            std::set<InstanceId> down);
// Instances that restart are withdrawn meanwhile, unless clients have nowhere else to go.
Plan planReconfigure(const Snapshot& snapshot, const Upgrade& upgrade, const ReconfigureStep& step);
// What its own dependents would see of such restarts.
EndpointStages stagesOfRestart(const Snapshot& snapshot, const DependantChange& change);

}  // namespace cctl::ops
