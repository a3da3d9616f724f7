// Keeps a service serving while a plan stops its instances. Pure; serving_checks/peers.h asks the
// hosts.
//
// 1. If the usual order would leave nothing serving, or fewer than `upgrade.min_serving`, the
//    instances that do not serve go first. Otherwise the order stays, so that one bad disk does not
//    block the restart of nine other instances.
// 2. `upgrade.min_serving` shrinks the batches that stop first.
// 3. Each wave notes how many other instances must serve meanwhile: `upgrade.min_serving`, or else
//    one if the plan expects one. So a single instance, `batch: 100%` and a service that was down
//    from the start are never held up.
// 4. Stopping an instance that does not serve is always allowed.
#pragma once

#include <functional>

#include "model/plan/plan.h"
#include "ops/serving/serving.h"

namespace cctl::ops {

// Which instances serve, and which are down. An instance on a host that was not asked counts as
// serving, unless that host is `silent`.
ServiceState stateOf(const Snapshot& snapshot, const std::set<HostName>& silent);

// The instances that get no clients during a part of this wave. One that starts first is not among
// them.
std::vector<InstanceId> takenDownBy(const Wave& wave);

// A wave that takes serving instances down.
struct Dip {
  std::vector<InstanceId> stopped;
  std::set<InstanceId> left;  // serve meanwhile, given that the earlier waves have succeeded
  std::string_view verb = "stopping";  // for messages
};
// Takes `leaving` out of `serving`. Those that do not serve are no loss.
Dip dipOf(const std::vector<InstanceId>& leaving, std::set<InstanceId> serving,
          std::string_view verb = "stopping");
// The dip of the plan that leaves the fewest instances serving; the first, if several are equal.
std::optional<Dip> findDeepestDip(const Plan& plan, const std::set<InstanceId>& serving);

// How many instances must go on serving. The service `needs_one` if the loss lasts, as that of a
// drain or of a lower count does, or if a peer is expected to serve meanwhile.
size_t leastServing(const Manifest& manifest, bool needs_one);

// Rules 1 and 2. Calls `plan_with` once or twice.
Plan planInSafeOrder(const Manifest& manifest, const ServiceState& before, bool may_reorder,
                     const std::function<Plan(const Batching&)>& plan_with);
// Rule 3. `serving` were seen to serve.
void guardWaves(const Manifest& manifest, const std::set<InstanceId>& serving, Plan& plan);

// ", because api/2 on host3 fails its readiness check, and ..."; empty if no instance is missing.
std::string missingPeersText(const Snapshot& snapshot, const Dip& dip);

// Why a dip must not happen now.
struct Shortfall {
  std::string text;
  bool may_end = false;  // enough of the missing instances are on live hosts, and wanted there
};
// The one check of whether instances may go. Nullopt if at least `keeps` are left. Those that have
// `failed` in this command are not expected to return.
std::optional<Shortfall> findShortfall(const Snapshot& snapshot, const Manifest& manifest,
                                       const Dip& dip, size_t keeps,
                                       const std::set<InstanceId>& failed = {});
// The same as a refusal, before any change.
[[nodiscard]] Result<void> checkMaySpare(const Snapshot& snapshot, const Manifest& manifest,
                                         const Dip& dip, bool is_lasting, bool allows_degraded);

}  // namespace cctl::ops
