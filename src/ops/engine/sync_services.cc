#include "ops/engine/sync_services.h"

#include <algorithm>
#include <ranges>

#include "ops/advice/remedies.h"
#include "ops/core/contacts.h"
#include "ops/core/observe.h"
#include "ops/core/operation.h"
#include "ops/effects/effects.h"
#include "ops/engine/dependants.h"
#include "ops/engine/spread_values.h"
#include "ops/plan/desired_edits.h"
#include "ops/rendering/deployed.h"
#include "ops/rendering/unrecorded_version.h"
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

// The version of a deploy that the registry has missed, or "". If the registry knows the release,
// such a deploy shows only as an unpublished instance whose version is not recorded as deployed.
std::string findMissedDeploy(Operation& operation, const Snapshot& snapshot, const Reconciled& done,
                             Extent extent) {
  const Desired& desired = snapshot.desired;
  for (const Drift& one : done.repaired) {
    if (one.kind != Wrong::kUnpublished || !one.endpoint || !desired.rolling_to.empty()) continue;
    const std::string& version = one.endpoint->version.str();
    if (version != desired.version && !desired.left_on.contains(one.host.str()) &&
        !desired.targets.behind.contains(one.id.index) &&
        !std::ranges::contains(desired.good, version, &GoodSpec::version))
      return version;
  }
  return extent == Extent::kCommand ? "" : findUnrecordedVersion(operation, snapshot).value_or("");
}

void warnOfRemaining(Operation& operation, const Snapshot& snapshot, const Reconciled& done,
                     const RepairPolicy& policy, Extent extent, const std::string& missed) {
  const Desired& desired = snapshot.desired;
  if (const std::string left = retiredInPart(snapshot.service, desired); !left.empty()) {
    if (extent != Extent::kCommand) operation.events.warning(snapshot.service.str(), left);
    return;
  }
  if (!missed.empty())
    operation.warnOnce(snapshot.service.str(),
                       describeUnrecordedVersion(operation.inventory(), snapshot, missed));
  for (const Drift& one : done.remaining) {
    if (one.kind == Wrong::kOutdated && !missed.empty()) continue;
    const bool is_left = one.kind == Wrong::kOrphan && desired.left_on.contains(one.host.str()) &&
                         extent != Extent::kDrySync;
    const bool is_news = one.kind == Wrong::kInterrupted
                             ? extent == Extent::kCommand && policy.scope.recovers &&
                                   openKindOf(desired) != OpenKind::kCanary
                             : extent != Extent::kCommand;
    if (!one.problem.empty() && (is_left || (is_news && !one.is_repairable)))
      operation.warnOnce(one.subject(), withRemedies(one.problem, one.remedies));
  }
  for (const std::string& host : desired.left_on)
    if (extent != Extent::kDrySync && !snapshot.hosts.contains(HostName(host)) &&
        !inUseAmong(operation.fleet, {HostName(host)}).empty())
      warnOfUnreachable(operation, HostName(host),
                        "unreachable, so old processes might still be running there; a master or "
                        "'clusterctl sync' cleans up when the host is back");
}

void addToSynced(const Snapshot& snapshot, const Reconciled& done, Extent extent,
                 ServicesSynced& synced) {
  const auto is_from_interruption = [](const Drift& one) { return one.is_from_interruption; };
  for (std::string& line : repairLines(done.repaired)) synced.reconciled.push_back(std::move(line));
  for (const Drift& one : done.repaired)
    if (one.kind == Wrong::kHealth || one.kind == Wrong::kAddress)
      synced.changed.push_back(one.repaired);
  if (snapshot.lock == LockStatus::kStale && !done.locked_by)
    synced.taken_over.push_back(snapshot.service);
  if (snapshot.lock != LockStatus::kFree || snapshot.desired.rolling_to.empty() ||
      openKindOf(snapshot.desired) == OpenKind::kCanary)
    return;
  if (std::ranges::none_of(done.repaired, is_from_interruption)) {
    synced.unfinished[snapshot.service] = snapshot.desired.unfinished();
    synced.advice[snapshot.service] =
        withRemedies(openChangeText(snapshot.desired), forOpenChange(factsOf(snapshot)));
  } else if (extent == Extent::kDrySync) {
    synced.to_settle[snapshot.service] = snapshot.desired.unfinished();
  }
}

std::vector<RepairPolicy> detailPolicies(const Manifest& manifest,
                                         const std::vector<HostName>& candidates,
                                         const IngressRecord& ingress) {
  std::vector<RepairPolicy> policies;
  if (manifest.failover && !candidates.empty()) policies.push_back(stagingPolicy(candidates));
  if (!ingress.keepers.empty() &&
      (!manifest.routes.empty() || manifest.service.str() == kIngressService))
    policies.push_back({.scope = {{Wrong::kStaleRoutes}}, .details = {.ingress = &ingress}});
  if (!manifest.depends_on.empty()) policies.push_back(followPolicy({strongestAction(manifest)}));
  return policies;
}

// Returns whether it may have changed anything.
bool reconcileDetail(Operation& operation, const ServiceName& service, const RepairPolicy& policy,
                     ServicesSynced& synced) {
  const Result<Reconciled> done = observeAndReconcile(operation, service, policy);
  if (policy.details.renderings && reportFollowing(operation, service, Why::kLookedFor, done))
    synced.propagation.unfit.insert(service);
  if (!done && !policy.details.renderings)
    operation.events.warning(service.str(), "was not brought up to date: " + done.error().message);
  if (!done) return true;
  synced.reconciled.append_range(repairLines(done->repaired));
  for (const Drift& one : done->repaired)
    if (one.kind == Wrong::kStaleRendering && std::ranges::count(synced.dependants, one.id) == 0)
      synced.dependants.push_back(one.id);
  return done->has_acted;
}

// A master's verdict ends when anybody reaches the host's shim.
Result<void> clearDownMarks(Operation& operation, const ObservedCluster& cluster) {
  const Snapshot& any = cluster.services.begin()->second;
  CCTL_TRY(const std::set<HostName> down, readDownHosts(cluster.whole->operation().registers));
  for (const HostName& host : down)
    if (any.hosts.contains(host)) CCTL_CHECK(clearDown(operation.registers, host));
  return {};
}

}  // namespace

Result<void> reconcileServices(Operation& operation, ObservedCluster& cluster, Extent extent,
                               ServicesSynced& synced, const Changed& changed) {
  const auto& snapshots = cluster.services;
  if (!snapshots.empty() && extent != Extent::kDrySync)
    CCTL_CHECK(clearDownMarks(operation, cluster));
  // Instances may be started, so what others depend on comes first.
  std::vector<ServiceName> order = startOrder(operation.inventory().services);
  for (const auto& [service, snapshot] : snapshots)
    if (operation.inventory().findService(service) == nullptr) order.push_back(service);
  for (const ServiceName& service : order) {
    const auto snapshot = snapshots.find(service);
    if (snapshot == snapshots.end() || changed.busy.contains(service)) continue;
    const RepairPolicy policy = policyFor(snapshot->second, extent, changed);
    Result<Reconciled> reconciled = reconcile(operation, snapshot->second, policy);
    if (!reconciled || reconciled->has_acted) cluster.whole.reset();
    CCTL_TRY(const Reconciled done, std::move(reconciled));
    const std::string missed = findMissedDeploy(operation, snapshot->second, done, extent);
    if (extent != Extent::kDrySync && !missed.empty() &&
        missed != snapshot->second.desired.missed_version)
      CCTL_CHECK(
          recordEdit(operation, service, recordMissedDeploy(missed, snapshot->second.desired)));
    warnOfRemaining(operation, snapshot->second, done, policy, extent, missed);
    addToSynced(snapshot->second, done, extent, synced);
  }
  return {};
}

std::map<HostName, std::vector<std::string>> reconcileSettings(Operation& operation,
                                                               const std::vector<HostName>& hosts,
                                                               Extent extent) {
  const RepairPolicy policy{.scope = {{Wrong::kStaleSettings}},
                            .dry_run = extent == Extent::kDrySync,
                            .details = {.settings = hosts, .settings_use = CheckoutUse::kRestore}};
  // All that can fail here is a warning.
  auto lacked = observeAndReconcile(operation, {}, policy).value().details.stale_settings;
  std::erase_if(lacked, [](const auto& one) { return one.second.empty(); });
  return lacked;
}

void reconcileDetails(Operation& operation, const std::vector<HostConnection*>& hosts,
                      Extent extent, ServicesSynced& synced, CommandSnapshot* snapshot,
                      const Changed& changed) {
  if (operation.isCancelled()) return;
  const bool is_sync = extent != Extent::kCommand;
  Operation* observer = snapshot != nullptr ? &snapshot->operation() : &operation;
  observer->deployed = operation.deployed;
  const auto deployed = servicesAsDeployed(*observer);
  operation.deployed = observer->deployed;
  const auto ingress = is_sync && operation.inventory().ingress
                           ? readIngressRecord(operation.registers)
                           : IngressRecord();
  if (!deployed || !ingress)
    return operation.events.warning("",
                                    "dependent services were not checked: " +
                                        (deployed ? ingress.error() : deployed.error()).message);
  const ServiceMap& services = **deployed;
  const auto candidates = is_sync ? namesOf(hosts) : std::vector<HostName>();
  std::set<ServiceName> spread = servicesInPreferringLinks(services, changed.services);
  if (extent == Extent::kSync) spread.insert_range(std::views::keys(services));
  if (const auto repaired = repairSpreadValues(operation, services, spread, namesOf(hosts));
      !repaired)
    operation.events.warning("", "endpoints may have outdated zones: " + repaired.error().message);
  std::set<ServiceName> affected = changed.services;
  for (const ServiceName& service : changed.services)
    for (const ServiceName& dependent : allDependants(services, service))
      affected.insert(dependent);
  const bool only_affected = reliesOnLeader(operation.fleet);
  std::set<ServiceName> dependents;
  for (const auto& [service, manifest] : services)
    if (!manifest.depends_on.empty() && (!only_affected || affected.contains(service)))
      dependents.insert(service);
  if (snapshot != nullptr) snapshot->askGenerations(dependents);
  for (const ServiceName& service : startOrder(services)) {
    if ((only_affected && !affected.contains(service)) || changed.busy.contains(service)) continue;
    for (RepairPolicy& policy : detailPolicies(services.at(service), candidates, *ingress)) {
      policy.dry_run = extent == Extent::kDrySync;
      policy.observer = observer;
      if (!operation.isCancelled() && reconcileDetail(operation, service, policy, synced))
        observer = &operation;
    }
  }
}

}  // namespace cctl::ops
