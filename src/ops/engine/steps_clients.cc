// The steps that move clients: they publish, withdraw and drain.
#include <algorithm>

#include "model/core/primary.h"
#include "ops/core/contacts.h"
#include "ops/core/probe.h"
#include "ops/effects/host_settings.h"
#include "ops/effects/name_push.h"
#include "ops/engine/dependants.h"
#include "ops/engine/drain_connections.h"
#include "ops/engine/steps.h"
#include "ops/ports/reachability.h"
#include "ops/rendering/deployed.h"
#include "ops/serving_checks/view_checks.h"
#include "ops/state/data_owners.h"

namespace cctl::ops {
namespace {

Why reasonOf(const Execution& run) {
  if (!run.policy.is_supervised) return Why::kChanged;
  return run.policy.kind == PlanKind::kRollback ? Why::kRollback : Why::kProposed;
}

// Pushes the endpoints to the hosts, and has dependent services reconfigured. An empty list that
// `is_temporary` is of no use to a dependent service, which would have to follow twice.
Result<void> announce(const Execution& run, Why why, const EndpointChange* change = nullptr,
                      bool is_temporary = false) {
  Operation& operation = run.operation;
  const bool was_interrupted = operation.isCancelled();
  operation.reached("names");
  std::vector<HostName> hosts = hostsToPush(operation, {run.service()});
  std::erase_if(hosts, [&](const HostName& host) { return operation.deaf.contains(host); });
  CCTL_TRY(const HostErrors missed, pushNames(operation, run.service(), hosts, change));
  // A host that reports an error, such as a full disk, has still notified its clients.
  for (const auto& [host, error] : missed)
    if (error.code == Code::kUnreachable || error.code == Code::kTimeout)
      operation.deaf.insert(host);
  if (is_temporary && change != nullptr && change->after.endpoints.empty()) return {};
  if (run.defers_dependents) return {};
  operation.reached("dependants");
  Operation notifier = operation;  // the callers keep pointers into `operation.deployed`
  // The rollback that serves an interrupt must include the dependent services.
  if (was_interrupted) notifier.cancel = nullptr;
  // A colleague may have deployed a client since the last batch.
  if (run.policy.is_supervised) notifier.deployed.reset();
  if (operation.deployed && !servicesAsDeployed(notifier)) notifier.deployed = operation.deployed;
  Result<void> followed = reconfigureDependents(notifier, run.service(), why);
  if (operation.deployed) notifier.deployed = operation.deployed;
  operation.takeFindings(notifier);
  return followed;
}

// The members of a replica set that waits for a restore run, but get no clients.
Result<void> publishEntries(const Execution& run, std::vector<Endpoint> entries, Why why,
                            const std::vector<InstanceId>& withdrawn = {},
                            bool is_temporary = false) {
  if (!primaryProbeOf(entries).empty()) {
    CCTL_TRY(const Desired desired, readDesired(run.operation.registers, run.service()));
    if (desired.awaits_restore) entries.clear();
  }
  if (entries.empty() && withdrawn.empty()) return {};
  CCTL_TRY(const EndpointChange change, run.effects.changeEndpoints(withdrawn, entries));
  return announce(run, why, &change, is_temporary);
}

Endpoint withSpreadValue(const Execution& run, Endpoint endpoint) {
  endpoint.spread = labelOf(run.operation.inventory(), endpoint.host, run.manifest().place.spread);
  return endpoint;
}

// A repair makes its entries from what the hosts report, and they know no labels.
std::vector<Endpoint> withSpreadValues(const Execution& run, std::vector<Endpoint> endpoints,
                                       const std::vector<InstanceId>& repaired) {
  for (Endpoint& one : endpoints)
    if (one.spread.empty() && std::ranges::contains(repaired, one.instance))
      one = withSpreadValue(run, one);
  return endpoints;
}

Result<Endpoint> endpointOf(const Execution& run, const InstanceId& id, const Running& running) {
  CCTL_TRY(const HostConnection* host, run.operation.fleet.await(running.host));
  const std::string& address =
      running.bound_address.empty() ? host->published_address : running.bound_address;
  return withSpreadValue(run, readyEndpoint({id, running.host}, address, running.version,
                                            running.ports, running.primary_probe));
}

// Of those that were started. A job has none.
Result<std::vector<Endpoint>> endpointsOf(const Execution& run, const std::vector<InstanceId>& ids,
                                          const Progress& progress) {
  std::vector<Endpoint> endpoints;
  for (const InstanceId& id : ids)
    if (const auto running = progress.results.started.find(id);
        running != progress.results.started.end() && !running->second.is_job) {
      CCTL_TRY(endpoints.emplace_back(), endpointOf(run, id, running->second));
    }
  return withWorkingAddresses(run.operation, progress.published, std::move(endpoints));
}

Result<void> awaitViewsOf(const Execution& run, StaleViews stale, const Progress& progress,
                          const CancelToken* cancel) {
  stale.merge(staleViews(run.operation, run.service(), cancel));
  if (cancel != nullptr && cancel->cancelled()) return fail(Code::kCancelled, "interrupted");
  std::set<HostName> lost = progress.lostHosts();
  lost.insert(run.skipped.begin(), run.skipped.end());
  const size_t most_lost =
      run.policy.tolerates_stale_views ? kAnyNumber : mostLostHosts(run.policy, run.skipped.size());
  return tolerateStaleViews(run.operation, most_lost, std::move(lost), stale);
}

DrainSituation situationOf(const Execution& run, const DrainStep& step, const Progress& progress) {
  const auto has_successor = [&](const OldGeneration& old) {
    return progress.results.started.contains(old.id);
  };
  const auto still_serves = [&](const Endpoint& one) {
    return (progress.before.serving.contains(one.instance) ||
            progress.results.started.contains(one.instance)) &&
           std::ranges::count(step.items, one.instance, &OldGeneration::id) == 0;
  };
  // The last step of `done` is this drain.
  const size_t steps = progress.done.size();
  const auto* withdrawal =
      steps < 2 ? nullptr : std::get_if<WithdrawStep>(&progress.done[steps - 2]);
  return {.planned = step.most,
          .others_serve = std::ranges::all_of(step.items, has_successor) ||
                          std::ranges::any_of(progress.published, still_serves),
          .comes_back = withdrawal != nullptr && withdrawal->is_temporary,
          .is_rollback = run.policy.kind == PlanKind::kRollback};
}

// If its host is lost now, the reconciler ends the handover there later.
Result<void> endHandover(const Execution& run, const Move& move, const Progress& progress) {
  if (run.manifest().stateful)
    CCTL_CHECK(recordDataOwners(run.operation.registers, {{move.id, move.to}}));
  if (const auto started = progress.results.started.find(move.id);
      started != progress.results.started.end())
    CCTL_CHECK(run.effects.start({move.id, move.to}, started->second.generation));
  return {};
}

// One write to the desired state is the point of no return. A write that reports an error may have
// happened, so the undo is given up before it. Recovery then follows whatever the registry says.
Result<void> commitMoves(const Execution& run, const CommitMoveStep& step, const Progress& progress,
                         StepResult& result) {
  result.results.handed_over = step.items;
  result.committed = instancesOf(step.items);
  result.committed.append_range(step.informed);
  CCTL_CHECK(recordEdit(run.operation, run.service(), recordMoves(step.items)));
  for (const Move& move : step.items)
    if (step.source_is_stopped) CCTL_CHECK(endHandover(run, move, progress));
  CCTL_TRY(const std::vector<Endpoint> endpoints,
           endpointsOf(run, instancesOf(step.items), progress));
  if (endpoints.empty()) return {};
  run.operation.reached("publish");
  if (!run.push_moved) return publishEntries(run, endpoints, Why::kChanged);
  CCTL_CHECK(run.effects.changeEndpoints({}, endpoints));
  run.push_moved();
  return {};
}

// If a kept instance has failed its observation, the older generation beside it stays instead.
Result<std::vector<Endpoint>> endpointsToKeep(const Execution& run, const Plan& plan,
                                              const Progress& progress,
                                              std::vector<OldGeneration>& orphans) {
  const std::set<InstanceId> failed = progress.failed();
  const std::set<HostName> lost = progress.lostHosts();
  std::erase_if(orphans, [&](const OldGeneration& one) { return lost.contains(one.host); });
  std::vector<Endpoint> endpoints;
  for (const ObservedInstance& one : plan.kept_running) {
    if (lost.contains(one.host)) continue;
    // An operator has drained it, or a master has withdrawn it and publishes it again.
    const bool stays_withdrawn =
        !failed.contains(one.id) &&
        std::ranges::any_of(progress.published, [&](const Endpoint& entry) {
          return entry.instance == one.id && entry.host == one.host &&
                 entry.version == one.version &&
                 (isDrained(entry) ||
                  (entry.state == EndpointState::kUnhealthy && one.is_impaired));
        });
    if (stays_withdrawn) continue;
    Running running{one.host, one.generation, one.version, one.ports};
    running.bound_address = one.bound_address;
    running.primary_probe = one.primary_probe;
    if (failed.contains(one.id)) {
      const auto older = std::ranges::find_if(orphans, [&](const OldGeneration& old) {
        return old.id == one.id && old.host == one.host;
      });
      if (older == orphans.end()) continue;
      CCTL_TRY(const auto spec, generationOn(run.operation, {one.id, one.host}, older->generation));
      running = {one.host, std::exchange(older->generation, one.generation), Version(spec.version),
                 spec.ports};
      if (spec.container) running.bound_address = spec.container->address;
    }
    CCTL_TRY(Endpoint endpoint, endpointOf(run, one.id, running));
    if (!one.job) endpoints.push_back(std::move(endpoint));
  }
  endpoints = withWorkingAddresses(run.operation, progress.published, std::move(endpoints));
  std::erase_if(endpoints, [&](const Endpoint& one) {
    return std::ranges::contains(progress.published, one);
  });
  return endpoints;
}

Result<void> adopt(const Execution& run, const Plan& plan, const Progress& progress,
                   StepResult& result) {
  Operation& operation = run.operation;
  std::vector<OldGeneration> orphans = plan.strays;
  CCTL_TRY(result.adopted, endpointsToKeep(run, plan, progress, orphans));
  CCTL_CHECK(publishEntries(run, result.adopted, Why::kChanged));
  if (orphans.empty()) return {};
  if (const StepResult drained =
          perform(run, DrainStep{orphans, run.manifest().upgrade.drain, true}, progress);
      drained.error)
    return fail(*drained.error);
  for (const OldGeneration& one : orphans) {
    operation.events.warning(
        one.id.text(),
        fmt::format("stopping generation {} on {}, left over from a rollout that was not finished",
                    one.generation, one.host));
    CCTL_CHECK(run.effects.stop(one.place(), one.generation));
  }
  return {};
}

// The new generations lose their clients as gently as the old ones would have.
Result<void> restore(const Execution& run, const RestoreStep& step, const Progress& progress) {
  const std::set<InstanceId> ids(step.items.begin(), step.items.end());
  std::vector<Endpoint> entries = progress.published;
  std::erase_if(entries, [&](const Endpoint& one) {
    return !ids.contains(one.instance) || progress.results.down.contains(one.instance) ||
           step.withheld.contains(one.instance);
  });
  CCTL_CHECK(publishEntries(run, entries, Why::kRestored, step.items, !step.withheld.empty()));
  if (!step.drains_new || run.manifest().isReplicaSet()) return {};
  // Unreachable hosts never got the new endpoints.
  CCTL_CHECK(awaitViewsOf(run, {}, progress, nullptr));
  std::vector<OldGeneration> fresh;
  for (const auto& [id, running] : progress.results.started)
    if (ids.contains(id)) fresh.push_back({id, running.host, running.generation, true});
  return drainConnections(run.operation, fresh, run.manifest(),
                          {.planned = run.manifest().upgrade.drain,
                           .others_serve = progress.published.size() > step.withheld.size(),
                           .comes_back = !step.withheld.empty(),
                           .is_rollback = true},
                          nullptr);
}

}  // namespace

StepResult perform(const Execution& run, const PublishStep& step, const Progress& progress) {
  return {.error = errorOf(endpointsOf(run, step.items, progress).and_then([&](const auto& fresh) {
            return publishEntries(run, fresh, step.is_return ? Why::kRestored : reasonOf(run));
          }))};
}

StepResult perform(const Execution& run, const WithdrawStep& step, const Progress& /*progress*/) {
  const auto change = run.effects.changeEndpoints(step.items, {});
  if (change) return {.error = errorOf(announce(run, reasonOf(run), &*change, step.is_temporary))};
  StepResult result{.error = change.error()};
  // Without a quorum nothing was written, so there is nothing to undo.
  if (change.error().code == Code::kNoQuorum && !run.policy.is_supervised)
    result.committed = step.items;
  return result;
}

StepResult perform(const Execution& run, const DrainStep& step, const Progress& progress) {
  if (step.announces)
    if (const Result<void> announced = announce(run, Why::kChanged); !announced)
      return {.error = announced.error()};
  const StaleViews unreachable = unreachableViews(run.operation, run.service());
  StepResult result;
  result.error = errorOf(awaitViewsOf(run, unreachable, progress, run.operation.cancel));
  result.results.views_unreachable = result.error && !unreachable.empty();
  if (!result.error)
    result.error =
        errorOf(drainConnections(run.operation, step.items, run.manifest(),
                                 situationOf(run, step, progress), run.operation.cancel));
  return result;
}

// An instance that cannot be withdrawn must keep running, because clients may be sent to it.
StepResult perform(const Execution& run, const RestoreStep& step, const Progress& progress) {
  StepResult result{.error = errorOf(restore(run, step, progress))};
  if (!result.error || !step.drains_new) return result;
  for (const InstanceId& id : step.items) {
    result.results.pinned.insert(id);
    result.results.undo_errors.push_back(
        {Code::kPartial, fmt::format("{} goes on as it is, for clients may be sent to it", id)});
  }
  return result;
}

StepResult perform(const Execution& run, const CommitMoveStep& step, const Progress& progress) {
  StepResult result;
  result.error = errorOf(commitMoves(run, step, progress, result));
  return result;
}

StepResult perform(const Execution& run, const RecordStep& step, const Progress& /*progress*/) {
  return {.error = errorOf(run.effects.changeEndpoints(
              step.items, withSpreadValues(run, step.entries, step.items)))};
}

StepResult perform(const Execution& run, const SwapStep& step, const Progress& /*progress*/) {
  const Result<bool> swapped = run.effects.swapEndpoints(
      {step.list.revision, withSpreadValues(run, step.list.endpoints, step.items)});
  return {.results = {.has_swapped = swapped.value_or(false)}, .error = errorOf(swapped)};
}

Result<void> publishAhead(const Execution& run, const std::vector<OldGeneration>& members,
                          const Progress& progress) {
  std::vector<Endpoint> entries;
  for (const OldGeneration& one : members) {
    if (std::ranges::count(progress.published, one.id, &Endpoint::instance) > 0) continue;
    const auto spec = generationOn(run.operation, one.place(), one.generation);
    if (!spec || spec->primary_probe.empty()) continue;  // its start reports an error
    Running running{one.host, spec->generation, Version(spec->version), spec->ports};
    running.primary_probe = spec->primary_probe;
    CCTL_TRY(entries.emplace_back(), endpointOf(run, one.id, running));
    entries.back().state = EndpointState::kUnhealthy;
  }
  return publishEntries(run, entries, Why::kChanged);
}

StepResult adoptKept(const Execution& run, const Plan& plan, const Progress& progress) {
  StepResult result;
  result.error = errorOf(adopt(run, plan, progress, result));
  return result;
}

}  // namespace cctl::ops
