#include "ops/commands/lifecycle.h"

#include <algorithm>
#include <csignal>

#include "model/config/master_service.h"
#include "model/core/node_set.h"
#include "model/core/signals.h"
#include "ops/artifacts/release_source.h"
#include "ops/change/finish.h"
#include "ops/core/contacts.h"
#include "ops/effects/effects.h"
#include "ops/effects/host_settings.h"
#include "ops/effects/stopped_links.h"
#include "ops/engine/execute_intent.h"
#include "ops/engine/scheduler.h"
#include "ops/rendering/deployed.h"
#include "ops/serving_checks/peers.h"

namespace cctl::ops {
namespace {

// One for each service that has something to act on, in the order of the work.
using Intents = std::vector<Intent>;

Error nothingSelected(const Inventory& inventory, const LifecycleRequest& request, bool is_deployed,
                      bool has_homeless) {
  const Target& target = request.targets.front();
  return {Code::kUsage,
          request.host   ? fmt::format("{} has no instance on {}", target, *request.host)
          : has_homeless ? fmt::format("{} has no instance on a host that is left", target)
          : is_deployed
              ? fmt::format("there is no {}; see 'clusterctl status {}'", target, target.service)
              : fmt::format("{} is not deployed; deploy it with '{}'", target,
                            deployCommandFor(inventory, target.service))};
}

// The targets that are deployed, but have left the inventory, as after a rename. They can only
// stop. The installed masters have no manifest there either, and can also start.
Result<std::vector<ServiceName>> findFormerServices(Operation& operation,
                                                    const LifecycleRequest& request) {
  std::set<ServiceName> former;
  for (const Target& target : request.targets) {
    const auto known = operation.inventory().service(target.service.str());
    if (known) continue;
    const bool starts_masters =
        request.action == Action::kStart && target.service.str() == kMasterService;
    if ((request.action != Action::kStop && !starts_masters) ||
        readDesired(operation.registers, target.service).value_or(Desired()).placement.empty())
      return fail(known.error());
    former.insert(target.service);
  }
  return std::vector(former.begin(), former.end());
}

// Selects the instances by the desired state of now. Dependent services stop first, and start last.
Result<Intents> selectInstances(Operation& operation, const LifecycleRequest& request,
                                LifecycleOutcome& outcome) {
  const Inventory& inventory = operation.inventory();
  std::set<ServiceName> services;
  CCTL_TRY(std::vector<ServiceName> order, findFormerServices(operation, request));
  for (const auto& [service, manifest] : inventory.services)
    if (request.selector().mentions(service)) services.insert(service);
  registry::ReadSet wanted;
  for (const ServiceName& service : services) wanted.keys.insert("desired/" + service.str());
  for (const ServiceName& service : order) wanted.keys.insert("desired/" + service.str());
  CCTL_TRY(auto batch, registry::RegisterSnapshot::take(operation.registers, wanted));
  Intents intents;
  bool is_deployed = false;
  bool has_homeless = false;
  outcome.selected.clear();
  outcome.held.clear();
  order.append_range(request.action == Action::kStop ? stopOrder(inventory.services, services)
                                                     : startOrder(inventory.services, services));
  for (const ServiceName& service : order) {
    CCTL_TRY(const Desired desired, readDesired(batch, service));
    const Selection chosen = selectPlaced(request.selector(), inventory, service, desired);
    is_deployed |= !desired.placement.empty();
    has_homeless |= !chosen.homeless.empty();
    for (const auto& [id, host] : chosen.homeless)
      operation.warnOnce(
          id.text(),
          fmt::format("skipped: {} is no host of this inventory; {}", host,
                      desired.held.contains(id.index)
                          ? fmt::format("'clusterctl migrate {}' starts it elsewhere", id)
                          : fmt::format("'clusterctl apply {}' gives it up or starts it elsewhere",
                                        service)));
    outcome.selected.append_range(chosen.placed);
    outcome.held.append_range(chosen.held);
    Intent& intent = intents.emplace_back(
        Intent{request.action, plainSetting(operation, service), chosen.placed});
    intent.signal = request.signal;
    intent.batch = request.batch;
    intent.without_data = request.without_data;
    if (request.action == Action::kRestart || request.action == Action::kReload ||
        request.action == Action::kDrain || request.action == Action::kStop)
      intent.other_hosts = hostsOf(placementOf(service, desired));
  }
  if (!outcome.selected.empty() || !outcome.held.empty()) return intents;
  if (!request.targets.empty())
    return fail(nothingSelected(inventory, request, is_deployed, has_homeless));
  // A playbook that goes from host to host goes on.
  operation.warnOnce(request.host.value_or(HostName()).str(),
                     "nothing of this cluster is placed there");
  return intents;
}

// A restart follows `upgrade`. It has nothing to go back to, so it ends where its budgets are
// spent.
Result<Intents> findIntents(Operation& operation, const LifecycleRequest& request,
                            LifecycleOutcome& outcome) {
  CCTL_TRY(Intents intents, selectInstances(operation, request, outcome));
  std::vector<ServiceName> services;
  for (const Intent& intent : intents)
    if (!intent.instances.empty()) services.push_back(intent.service());
  connectForChange(operation, services, Need::kStarted);
  const std::vector<HostName> hosts = hostsOf(outcome.selected);
  // An older shim is upgraded before it starts something, as for a deploy. It would also restart a
  // drained instance.
  if (request.action == Action::kStart || request.action == Action::kRestart ||
      request.action == Action::kDrain) {
    CCTL_TRY(const ConcernedHosts usable, awaitConcerned(operation, hosts, request.mayMiss()));
    operation.fleet.begin(namesOf(usable.connected), Need::kPlaced);
  }
  CCTL_TRY(const ConcernedHosts usable, awaitConcerned(operation, hosts, request.mayMiss()));
  outcome.skipped = usable.skipped;
  for (Intent& intent : intents) {
    if (request.action == Action::kRestart) intent.kind = PlanKind::kRestart;
    intent.waivers.skip_unreachable = request.skip_unreachable;
    intent.skipped = usable.skipped;
    if (request.action == Action::kRestart) intent.hosts = hostsOf(intent.reachable());
    if (request.action == Action::kStart) intent.other_hosts = hostsOf(intent.reachable());
  }
  // A stop and a drain are also recorded for skipped hosts.
  std::erase_if(intents, [](const Intent& one) {
    const bool is_recorded = one.action == Action::kStop || one.action == Action::kDrain;
    return (is_recorded ? one.instances : one.reachable()).empty();
  });
  return intents;
}

// An instance that a drain had stopped is now stopped by an operator, so `undrain` must leave it.
Result<void> keepFromUndrain(Operation& operation, const Placement& selected) {
  CCTL_TRY(const auto marks, readHostMarks(operation.registers));
  for (const Placed& one : selected)
    if (marks.contains(one.host) &&
        std::ranges::count(marks.at(one.host).stopped, one.instance) > 0)
      CCTL_CHECK(updateHostMark(operation.registers, one.host,
                                [&](HostMark& now) { std::erase(now.stopped, one.instance); }));
  return {};
}

// For the history of the service whose failures begin at `first`.
ChangeEnd endOfAction(const Intent& intent, const LifecycleOutcome& outcome, size_t first) {
  if (outcome.failures.size() > first) return {Ending::kFailed, outcome.failures.back().problem};
  if (outcome.error || intent.action != Action::kSignal) return ChangeEnd::of(outcome.error);
  return {Ending::kDone, fmt::format("SIG{} to {}", signalName(intent.signal),
                                     foldNames(instancesOf(intent.reachable())))};
}

// Each service is ready, or down, before the next begins.
Result<void> actInOrder(Operation& operation, const LifecycleRequest& request, Change& change,
                        const Intents& intents, LifecycleOutcome& outcome) {
  const bool starts = request.action == Action::kStart;
  const bool is_operators_stop = request.action == Action::kStop && !request.until_undrain;
  for (const Intent& intent : intents) {
    CCTL_TRY(const bool stays_down,
             starts ? keepDown(operation, intent.reachable(), outcome) : false);
    if (stays_down) continue;
    if (is_operators_stop) CCTL_CHECK(keepFromUndrain(operation, intent.instances));
    const size_t failures = outcome.failures.size();
    if (auto done = actOnService(operation, change, intent, request.renewal_action, outcome); !done)
      outcome.error = done.error();
    if (is_operators_stop && !outcome.error) pushStopToLinks(operation, intent.service());
    change.finish(intent.service(), endOfAction(intent, outcome, failures));
    if (outcome.error || (!outcome.failures.empty() && !starts)) break;
  }
  return {};
}

Task taskOfRestart(const Intent& intent) {
  const Placement instances = intent.reachable();
  const size_t batch =
      batchRuleOf(intent).sizeFor(intent.manifest(), instances.size(), UpgradeOrder::kStopFirst);
  Task task{.services = {intent.service()}};
  for (const Placed& one : instances)
    task.starts[one.host] = std::min(task.starts[one.host] + 1, batch);
  return task;
}

Result<void> restartAll(Operation& operation, const LifecycleRequest& request, Change& change,
                        const Intents& intents, LifecycleOutcome& outcome) {
  TaskList list{.parallel = request.parallel, .shares_locks = true};
  for (const Intent& intent : intents) list.tasks.push_back(taskOfRestart(intent));
  if (list.workers() > 1) change.dropSnapshot();
  std::vector<LifecycleOutcome> parts(intents.size());
  std::atomic<bool> is_taken = false;
  const auto restart = [&](size_t i, Operation& own) {
    LifecycleOutcome& part = parts[i];
    if (auto done = actOnService(own, change, intents[i], request.renewal_action, part); !done)
      part.error = done.error();
    const TaskTurn turn(own.runtime(), is_taken);
    change.finish(intents[i].service(), endOfAction(intents[i], part, 0));
    return TaskEnd{.has_failed = part.error || !part.failures.empty()};
  };
  CCTL_CHECK(runTasks(operation, std::move(list), restart));
  for (const LifecycleOutcome& part : parts) {
    outcome.done.append_range(part.done);
    outcome.failures.append_range(part.failures);
    if (outcome.error && part.error && part.error->code != Code::kCancelled)
      operation.warnOnce("", part.error->message);
    if (!outcome.error) outcome.error = part.error;
  }
  return {};
}

Result<ChangeEnd> actOnServices(Operation& operation, const LifecycleRequest& request,
                                Change& change, const Intents& intents, LifecycleOutcome& outcome) {
  const auto act = request.action == Action::kRestart ? restartAll : actInOrder;
  CCTL_CHECK(act(operation, request, change, intents, outcome));
  const bool nothing_done = outcome.done.empty() && outcome.failures.empty();
  if (outcome.error && outcome.error->code == Code::kCancelled)
    outcome.error->message =
        nothing_done
            ? "interrupted: the step in progress was rolled back, and no further step was started"
            : "interrupted: completed steps stay in effect; run the same command again for the "
              "rest";
  if (outcome.error && nothing_done) return fail(*outcome.error);
  return ChangeEnd{Ending::kFailed, "not begun: a service before it failed"};
}

// A refusal comes before any other service stops.
Result<void> checkAllMayBegin(Operation& operation, const Intents& intents) {
  for (const Intent& intent : intents) {
    const bool has_minimum =
        intent.action == Action::kRestart && intent.manifest().upgrade.min_serving > 0;
    if (!has_minimum && !intent.manifest().isReplicaSet()) continue;
    CCTL_TRY(const Planned planned, planIntent(operation, intent));
    if (has_minimum) CCTL_CHECK(requireMinServing(operation, planned, Patience::kAssumes));
  }
  return {};
}

Result<void> actOnAll(Operation& operation, const LifecycleRequest& request, ChangeRequest wanted,
                      LifecycleOutcome& outcome) {
  const bool only_signals = request.action == Action::kReload || request.action == Action::kSignal;
  const std::vector<HostName> viewing =
      inUseAmong(operation.fleet, operation.inventory().hostsWithViews());
  if (!only_signals) {
    wanted.hosts = namesOf(connectedOf(operation.fleet, hostsOf(outcome.selected)));
    operation.fleet.begin(viewing, Need::kPlaced);  // a shim that does not run updates no view
  }
  const auto work = [&](Change& change) -> Result<ChangeEnd> {
    // Another command may have moved, stopped or started them before the lock.
    for (const ServiceName& service : wanted.services)
      CCTL_CHECK(recoverBeforeAction(operation, change, service));
    CCTL_TRY(Intents intents, findIntents(change.observer(), request, outcome));
    std::erase_if(intents,
                  [&](const Intent& one) { return !wanted.services.contains(one.service()); });
    for (const ServiceName& service : wanted.services)
      if (std::ranges::count(intents, service, &Intent::service) == 0)
        change.finish(service, {Ending::kDone, "nothing was left to do once it had the lock"});
    // A view that was fixed in the inventory must not hold this back.
    if (!only_signals) pushHostSettings(change.observer(), viewing);
    return actOnServices(operation, request, change, intents, outcome);
  };
  CCTL_TRY(const Changed changed, runTransaction(operation, wanted, work));
  if (!only_signals || !changed.taken_over.empty())
    outcome.propagation = finishOrSync(operation, request, {.unsynced = changed});
  return {};
}

// `signal KILL` ends the stops that are in progress first, because the command that waits for them
// has the lock. Returns the other instances.
std::vector<Target> endStops(Operation& operation, const Intents& intents,
                             LifecycleOutcome& outcome) {
  Placement all;
  for (const Intent& intent : intents) all.append_range(intent.reachable());
  const auto ended = forEachOf<bool>(operation.fleet, all, [&](const Placed& one) -> Result<bool> {
    return endStop(operation, one);
  });
  std::vector<Target> others;
  for (size_t i = 0; i < all.size(); ++i) {
    const auto& [id, host] = all[i];
    if (ended[i].value_or(false)) {
      operation.events.step(id.text(), fmt::format("killed on {}, which ends its stop", host));
      outcome.done.push_back(id);
    } else {
      others.push_back({id.service, id.index});
    }
  }
  return others;
}

}  // namespace

Result<LifecycleOutcome> lifecycle(Operation& operation, const LifecycleRequest& request) {
  const Timer timer(operation.runtime());
  operation.fleet.begin(operation.inventory().registry_hosts, Need::kStarted);
  LifecycleOutcome outcome;
  CCTL_TRY(const Intents intents, findIntents(operation, request, outcome));
  if (request.action == Action::kSignal && request.signal == SIGKILL && !request.dry_run) {
    LifecycleRequest rest = request;
    rest.targets = endStops(operation, intents, outcome);
    if (!outcome.done.empty()) {
      if (!rest.targets.empty()) {
        CCTL_TRY(LifecycleOutcome others, lifecycle(operation, rest));
        others.done.append_range(outcome.done);
        others.selected = std::move(outcome.selected);
        outcome = std::move(others);
      }
      outcome.took = timer.elapsed();
      return outcome;
    }
  }
  ChangeRequest wanted{std::string(actionName(request.action)), {}, request.lock_wait, ""};
  for (const Intent& intent : intents) wanted.services.insert(intent.service());
  if (request.dry_run) CCTL_CHECK(checkUnlocked(operation, wanted.services, request.lock_wait));
  if (intents.size() > 1) CCTL_CHECK(checkAllMayBegin(operation, intents));
  CCTL_CHECK(request.dry_run ? predictActions(operation, intents, outcome)
                             : actOnAll(operation, request, wanted, outcome));
  outcome.took = timer.elapsed();
  return outcome;
}

Result<bool> keepDown(Operation& operation, const Placement& placed, ChangeOutcome& outcome) {
  const RunSetting setting = plainSetting(operation, placed.front().instance.service);
  const Manifest& manifest = *setting.manifest;
  for (const InstanceId& failed : instancesOf(outcome.failures)) {
    if (std::ranges::count(manifest.depends_on, failed.service) == 0) continue;
    CCTL_TRY(const ServiceEndpoints published, readEndpoints(operation.registers, failed.service));
    if (std::ranges::count(published.endpoints, EndpointState::kReady, &Endpoint::state) > 0)
      continue;
    for (const auto& [id, host] : placed)
      outcome.failures.push_back({id, host,
                                  fmt::format("not started: it needs {}, of which {} is not ready",
                                              failed.service, failed)});
    return true;
  }
  return false;
}

}  // namespace cctl::ops
