#include "ops/commands/retire.h"

#include <algorithm>
#include <set>

#include "model/config/dependency_graph.h"
#include "model/plan/plan.h"
#include "ops/core/observe.h"
#include "ops/core/probe.h"
#include "ops/engine/deploy_hooks.h"
#include "ops/engine/executor.h"
#include "ops/engine/sync.h"
#include "ops/plan/removal.h"
#include "ops/state/supervision.h"

namespace cctl::ops {
namespace {

Result<std::vector<HostName>> connectForRetire(Operation& operation, const RetireRequest& request) {
  operation.fleet.begin(allHosts(operation.inventory()), Need::kStarted);
  CCTL_TRY(const Desired desired, readDesired(operation.registers, request.service));
  const auto concerned =
      hostsWithInstances(operation.inventory(), {request.service, desired, {}, {}, {}});
  CCTL_TRY(ConcernedHosts usable,
           awaitConcerned(operation, concerned, request.skip_unreachable ? kAnyNumber : 0));
  return std::move(usable.skipped);
}

// It removes instances from every host, also where the registry does not place them.
Plan planRetirement(const Snapshot& snapshot, const Manifest& manifest) {
  Plan plan = planRemoval(snapshot, manifest.upgrade.drain);
  for (Wave& wave : plan.waves) {
    wave.title = fmt::format("removing {}", snapshot.service);
    const auto* forget = std::get_if<ForgetStep>(&wave.steps.back());
    if (forget == nullptr) continue;
    MarkStep mark{{}, MarkStep::As::kRetired};
    for (const OldGeneration& one : forget->items) mark.items.push_back(one.id);
    wave.steps.insert(wave.steps.end() - 1, std::move(mark));
  }
  return plan;
}

// A host that this inventory lacks counts as gone, unless the leader still sees it up.
HostErrors unknownButUp(Operation& operation, const Desired& desired) {
  HostErrors unknown;
  for (const auto& [index, host] : desired.placement)
    if (operation.inventory().findHost(HostName(host)) == nullptr)
      unknown[HostName(host)] = {
          Code::kUnreachable,
          fmt::format("{}: is not in this inventory; the master removes what runs there", host)};
  if (unknown.empty()) return unknown;
  const Result<Supervision> supervision = readSupervision(operation.registers);
  std::erase_if(unknown, [&](const auto& one) {
    return supervision && (!supervision->has_leader || supervision->down.contains(one.first));
  });
  return unknown;
}

// What stays in the registry is what could not be removed.
Result<void> deleteRecordsOf(const Execution& run, const RetireOutcome& outcome) {
  run.operation.reached("delete keys");
  CCTL_CHECK(removeHooksAndSecrets(run.effects));
  std::set<HostName> uncleared(outcome.skipped.begin(), outcome.skipped.end());
  for (const auto& [host, error] : outcome.failed) uncleared.insert(host);
  CCTL_TRY(const Desired left, recordEdit(run.operation, run.service(), keepOnly(uncleared)));
  return left.placement.empty() && left.left_on.empty() ? publisherOf(run.effects).deleteRecords()
                                                        : Result<void>();
}

Result<void> removeEverywhere(Operation& operation, Lease& lease, const Snapshot& snapshot,
                              RetireOutcome& outcome) {
  const Manifest manifest = manifestOrStandIn(operation.inventory(), snapshot.service);
  const Execution run(operation, lease, {&operation.inventory(), &manifest}, bestEffort());
  const PlanOutcome done = carryOut(run, planRetirement(snapshot, manifest));
  outcome.removed = done.results.removed;
  outcome.failed = snapshot.failed;
  outcome.failed.merge(unknownButUp(operation, snapshot.desired));
  for (const InstanceFailure& one : done.failures)
    outcome.failed.emplace(one.host, Error{one.unreachable ? Code::kUnreachable : Code::kFailed,
                                           fmt::format("{}: {}", one.host, one.problem)});
  if (done.error && done.error->code == Code::kCancelled)
    return fail(Code::kCancelled, "interrupted: {} goes on as before", snapshot.service);
  if (done.error) return fail(*done.error);
  if (!lease.held()) return fail(lease.lost());
  return deleteRecordsOf(run, outcome);
}

Result<ChangeEnd> retireLocked(Operation& operation, Change& change, const ServiceName& service,
                               RetireOutcome& outcome) {
  CCTL_TRY(const Snapshot snapshot,
           observeService(operation, service, allHosts(operation.inventory())));
  change.note(service, {snapshot.desired.version, "", {}});
  // The mark makes later pushes reach the hosts that miss this one.
  operation.reached("mark retired");
  CCTL_CHECK(markRetired(operation.registers, service));
  const Result<void> removed =
      removeEverywhere(operation, change.lease(service), snapshot, outcome);
  const std::string failed =
      outcome.failed.empty() ? "" : describeHostErrors(outcome.failed).message;
  if (!removed && removed.error().code == Code::kCancelled) return fail(removed.error());
  if (!removed)
    return fail(Code::kPartial, "{} is retired in part; run the same command again: {}{}", service,
                removed.error().message, failed.empty() ? "" : "\n" + failed);
  if (!failed.empty()) return ChangeEnd{Ending::kPartial, failed};
  if (outcome.skipped.empty()) return ChangeEnd();
  return ChangeEnd{Ending::kPartial, fmt::format("left out: {}", fmt::join(outcome.skipped, ", "))};
}

}  // namespace

Result<RetireView> examineRetire(Operation& operation, const ServiceName& service) {
  operation.fleet.begin(allHosts(operation.inventory()), Need::kStarted);
  CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
  CCTL_TRY(const ServiceEndpoints endpoints, readEndpoints(operation.registers, service));
  CCTL_TRY(const bool retired, isRetired(operation.registers, service));
  RetireView view;
  view.version = desired.version;
  view.placement = placementOf(service, desired);
  view.endpoints = endpoints.endpoints.size();
  view.retired = retired;
  view.dependants = directDependants(operation.inventory().services, service);
  CCTL_TRY(view.clients, findClients(operation, {service, Millis(0)}));
  return view;
}

Result<RetireOutcome> retire(Operation& operation, const RetireRequest& request) {
  const Timer timer(operation.runtime());
  const ServiceName& service = request.service;
  RetireOutcome outcome;
  CCTL_TRY(outcome.skipped, connectForRetire(operation, request));
  if (request.dry_run) {
    CCTL_CHECK(checkUnlocked(operation, {service}, request.lock_wait));
    CCTL_TRY(const ServiceEndpoints now, readEndpoints(operation.registers, service));
    if (!now.endpoints.empty())
      CCTL_CHECK(foreseeDependants(operation, service, {{}}, outcome.dependants));
    return outcome;
  }
  operation.reached("lock");
  CCTL_TRY(outcome.propagation,
           runChange(operation, {"retire", {service}, request.lock_wait, ""}, [&](Change& change) {
             return retireLocked(operation, change, service, outcome);
           }));
  outcome.took = timer.elapsed();
  return outcome;
}

}  // namespace cctl::ops
