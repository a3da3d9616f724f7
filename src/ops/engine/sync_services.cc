#include "ops/engine/sync_services.h"

#include <algorithm>

#include "ops/core/contacts.h"
#include "ops/core/observe.h"
#include "ops/engine/dependants.h"
#include "ops/engine/deployed.h"
#include "ops/state/supervision.h"

namespace cctl::ops {
namespace {

RepairPolicy policyFor(const Snapshot& snapshot, Extent extent, const Changed& changed) {
  RepairPolicy policy = syncPolicy();
  policy.dry_run = extent == Extent::kDrySync;
  if (extent != Extent::kCommand) return policy;
  if (snapshot.lock == LockStatus::kStale || changed.taken_over.contains(snapshot.service) ||
      (changed.services.contains(snapshot.service) && !snapshot.desired.rolling_to.empty()))
    return recoveryPolicy("sync");
  // A command does not lock the services of others.
  policy.scope = {{Wrong::kHealth, Wrong::kAddress, Wrong::kUnpublished, Wrong::kObsoleteSkip}};
  policy.takes_lock = false;
  return policy;
}

void warnOfRemaining(Operation& operation, const Snapshot& snapshot, const Reconciled& done,
                     const RepairPolicy& policy, Extent extent) {
  const Desired& desired = snapshot.desired;
  if (const std::string left = retiredInPart(snapshot.service, desired); !left.empty()) {
    if (extent != Extent::kCommand) operation.events.warning(snapshot.service.str(), left);
    return;
  }
  for (const StateDifference& one : done.remaining) {
    const bool is_left = one.kind == Wrong::kOrphan && desired.left_on.contains(one.host.str()) &&
                         extent != Extent::kDrySync;
    const bool is_news =
        one.kind == Wrong::kInterrupted
            ? extent == Extent::kCommand && policy.scope.recovers && !desired.waitsAfterCanary()
            : extent != Extent::kCommand;
    if (!one.problem.empty() && (is_left || (is_news && !one.is_repairable)))
      operation.warnOnce(one.subject(), one.problem);
  }
  for (const std::string& host : desired.left_on)
    if (extent != Extent::kDrySync && !snapshot.hosts.contains(HostName(host)) &&
        !inUseAmong(operation.fleet, {HostName(host)}).empty())
      operation.warnOnce(
          host,
          fmt::format("is unreachable, as it was when {} was changed: instances that were moved "
                      "or removed may still run there until 'clusterctl sync' reaches it",
                      snapshot.service));
  for (const StateDifference& one : done.repaired)
    if (one.kind == Wrong::kUnpublished && desired.rolling_to.empty() &&
        one.endpoint->version.str() != desired.version)
      operation.warnOnce(
          snapshot.service.str(),
          fmt::format(
              "{0} runs, and the registry knows of {1} only: it has missed a deploy. "
              "'clusterctl deploy {2} {0}' tells it; 'clusterctl apply {2}' goes back to {1}",
              one.endpoint->version, desired.version, snapshot.service));
}

void addToSynced(const Snapshot& snapshot, const Reconciled& done, Extent extent,
                 ServicesSynced& synced) {
  const auto is_recovery = [](const StateDifference& one) { return one.is_recovery; };
  for (std::string& line : repairLines(done.repaired)) synced.reconciled.push_back(std::move(line));
  for (const StateDifference& one : done.repaired)
    if (one.kind == Wrong::kHealth || one.kind == Wrong::kAddress)
      synced.changed.push_back(one.repaired);
  if (snapshot.lock == LockStatus::kStale && !done.was_locked)
    synced.taken_over.push_back(snapshot.service);
  if (snapshot.lock != LockStatus::kFree || snapshot.desired.rolling_to.empty() ||
      snapshot.desired.waitsAfterCanary())
    return;
  if (std::ranges::none_of(done.repaired, is_recovery))
    synced.unfinished[snapshot.service] = snapshot.desired.unfinished();
  else if (extent == Extent::kDrySync)
    synced.to_settle[snapshot.service] = snapshot.desired.unfinished();
}

// A master's verdict ends when anybody reaches the host's shim.
Result<void> clearDownMarks(Operation& operation, const Snapshot& any) {
  CCTL_TRY(const std::set<HostName> down, readDownHosts(operation.registers));
  for (const HostName& host : down)
    if (any.hosts.contains(host)) CCTL_CHECK(clearDown(operation.registers, host));
  return {};
}

}  // namespace

Result<void> reconcileServices(Operation& operation, const std::vector<HostConnection*>& hosts,
                               Extent extent, ServicesSynced& synced, const Changed& changed) {
  CCTL_TRY(auto snapshots, observeCluster(operation, hosts));
  if (!snapshots.empty() && extent != Extent::kDrySync)
    CCTL_CHECK(clearDownMarks(operation, snapshots.begin()->second));
  // Instances may be started, so what others depend on comes first.
  std::vector<ServiceName> order = startOrder(operation.inventory().services);
  for (const auto& [service, snapshot] : snapshots)
    if (operation.inventory().findService(service) == nullptr) order.push_back(service);
  for (const ServiceName& service : order) {
    const auto snapshot = snapshots.find(service);
    if (snapshot == snapshots.end()) continue;
    const RepairPolicy policy = policyFor(snapshot->second, extent, changed);
    CCTL_TRY(const Reconciled done, reconcile(operation, snapshot->second, policy));
    warnOfRemaining(operation, snapshot->second, done, policy, extent);
    addToSynced(snapshot->second, done, extent, synced);
  }
  return {};
}

Result<Reconciled> reconcileDeeply(Operation& operation, const ServiceName& service,
                                   const std::vector<HostName>& candidates, RepairPolicy policy,
                                   std::set<ServiceName>* unfit) {
  CCTL_TRY(const ServiceMap* services, servicesAsDeployed(operation));
  const RunSetting setting = plainSetting(operation, *services, service);
  const Manifest& manifest = *setting.manifest;
  Reconciled result;
  if (manifest.failover && !candidates.empty()) {
    CCTL_TRY(Snapshot snapshot, readService(operation, service));
    CCTL_TRY(snapshot.unstaged, findUnstaged(operation, snapshot, manifest, candidates));
    policy.hosts.emplace();
    policy.complete = [&](Snapshot& again) { again.unstaged = snapshot.unstaged; };
    CCTL_TRY(result, reconcile(operation, snapshot, policy));
    result.remaining.clear();
  }
  if (manifest.depends_on.empty()) return result;
  Reconfigured done = reconfigureDependent(operation, manifest, true);
  Snapshot snapshot;
  snapshot.stale_renderings = done.instances;
  const std::vector<StateDifference> stale = findDifferences(snapshot, &manifest);
  const bool is_due = !dueRepairs(stale, policy.scope).empty();
  if (is_due && !policy.dry_run) done = reconfigureDependent(operation, manifest, false);
  result.was_locked |= done.was_locked;
  if (done.is_unfit && unfit != nullptr) unfit->insert(service);
  for (const StateDifference& one : stale)
    if (!is_due || !done.instances.contains({one.id, one.host})) result.remaining.push_back(one);
  for (const Placed& one : done.instances)
    if (is_due) result.repaired.push_back({Wrong::kStaleRendering, one.instance});
  return result;
}

void reconcileAllDeeply(Operation& operation, const std::vector<HostConnection*>& hosts,
                        Extent extent, ServicesSynced& synced, const Changed& changed) {
  const auto candidates = extent == Extent::kCommand ? std::vector<HostName>() : namesOf(hosts);
  RepairPolicy policy{{{Wrong::kUnstaged, Wrong::kStaleRendering}}};
  policy.dry_run = extent == Extent::kDrySync;
  const auto deployed = servicesAsDeployed(operation);
  if (!deployed)
    return operation.events.warning(
        "", "dependent services were not checked: " + deployed.error().message);
  const ServiceMap& services = **deployed;
  std::set<ServiceName> affected = changed.services;
  for (const ServiceName& service : changed.services)
    for (const ServiceName& dependent : allDependants(services, service))
      affected.insert(dependent);
  const bool only_affected = reliesOnLeader(operation.fleet);
  for (const ServiceName& service : startOrder(services)) {
    if (only_affected && !affected.contains(service)) continue;
    const Manifest& manifest = services.at(service);
    if (operation.isCancelled()) break;
    if (manifest.depends_on.empty() && (!manifest.failover || candidates.empty())) continue;
    const auto done =
        reconcileDeeply(operation, service, candidates, policy, &synced.propagation.unfit);
    if (!done)
      operation.events.warning(service.str(),
                               "was not brought up to date: " + done.error().message);
    if (!done) continue;
    for (std::string& line : repairLines(done->repaired))
      synced.reconciled.push_back(std::move(line));
    for (const StateDifference& one : done->repaired)
      if (one.kind == Wrong::kStaleRendering) synced.dependants.push_back(one.id);
  }
}

}  // namespace cctl::ops
