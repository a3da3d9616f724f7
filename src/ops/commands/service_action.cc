#include "ops/commands/service_action.h"

#include <algorithm>

#include "model/config/master_service.h"
#include "model/core/node_set.h"
#include "ops/core/probe.h"
#include "ops/data/data_presence.h"
#include "ops/engine/dependants.h"
#include "ops/engine/execute_intent.h"
#include "ops/engine/executor.h"
#include "ops/engine/instance_repair.h"
#include "ops/engine/predictions.h"
#include "ops/engine/reconcile.h"
#include "ops/plan/dependent_plan.h"
#include "ops/plan/ownership.h"
#include "ops/plan/targets.h"
#include "ops/rendering/render_context.h"
#include "ops/serving/availability.h"
#include "ops/serving/instance_drain.h"
#include "ops/serving/serving.h"
#include "ops/serving_checks/peers.h"
#include "ops/serving_checks/view_checks.h"

namespace cctl::ops {
namespace {

bool keepsProcesses(Action action) {
  return action == Action::kReload || action == Action::kSignal || action == Action::kDrain ||
         action == Action::kUndrain;
}

// The dry run and the result list the instances by index.
void reportOrder(const Operation& operation, const Planned& restart) {
  if (restart.plan.waves.size() < 2) return;
  const std::set<InstanceId>& serving = restart.plan.before->serving;
  const std::vector<InstanceId> first = takenDownBy(restart.plan.waves.front());
  if (!serving.empty() && !first.empty() &&
      std::ranges::none_of(first, [&](const InstanceId& id) { return serving.contains(id); }))
    operation.events.phase(fmt::format(
        "restarting {} first, because {} not serving; if that fails, nothing else is restarted",
        foldNames(first), first.size() == 1 ? "it is" : "they are"));
}

Result<Planned> planAction(Operation& operation, Operation& observer, const Intent& intent,
                           Patience patience) {
  CCTL_TRY(Planned planned, planIntent(observer, intent));
  if (intent.action == Action::kDrain)
    CCTL_CHECK(checkMayDrain(planned.snapshot, intent.manifest(), intent.instances,
                             planned.plan.before->serving, operation.allows_degraded));
  if (intent.action != Action::kRestart) return planned;
  reportOrder(operation, planned);
  CCTL_CHECK(checkViewsFor(operation, planned));
  CCTL_CHECK(requireMinServing(operation, planned, patience));
  return planned;
}

// Takes the instances that must not start as they are out of a start.
Placement takeRenewals(Planned& planned) {
  const Snapshot& snapshot = planned.snapshot;
  Placement renewals;
  if (planned.intent.action != Action::kStart) return renewals;
  for (const Placed& one : planned.intent.reachable())
    if (snapshot.hosts.contains(one.host)
            ? needsRenewal(snapshot.desired, one.host,
                           snapshot.current(one.host, one.instance.index))
            : snapshot.desired.targets.behind.contains(one.instance.index))
      renewals.push_back(one);
  planned.intent.instances = instancesNotIn(planned.intent.instances, renewals);
  planned.plan = planChange(snapshot, planned.intent);
  return renewals;
}

void noteRenewal(Lease& lease, const Desired& desired, const std::string& action) {
  ChangeRecord record = lease.holder();
  record.action = action;
  record.from = record.to = desired.version;
  lease.note(record);
}

// A failed instance is reported as such, and not as an error.
Result<void> checkOnlyInstancesFailed(const PlanOutcome& done) {
  if (done.error && (done.failures.empty() || done.error->code != Code::kFailed))
    return fail(*done.error);
  return {};
}

void addResults(const PlanOutcome& done, LifecycleOutcome& outcome) {
  outcome.failures.append_range(done.failures);
  outcome.done.append_range(done.results.signalled);
  for (const auto& [id, running] : done.results.started)
    if (!done.failedAt({id, running.host})) outcome.done.push_back(id);
}

Result<Reconciled> reconcileAndWarn(Operation& operation, Lease& lease,
                                    const RepairPolicy& policy) {
  CCTL_TRY(Reconciled done, reconcileLocked(operation, lease, policy));
  for (const std::string& line : repairLines(done.repaired)) operation.events.warning("", line);
  return done;
}

// Removes the orphans of the selected instances. An interrupted rollout may have left them on any
// host. A stop itself ends every generation where the instance belongs.
Result<void> removeOrphans(Operation& operation, Change& change, const Intent& intent,
                           bool closes_rollout) {
  Lease& lease = change.lease(intent.service());
  Operation& observer = change.observerFor(operation);
  CCTL_TRY(const Desired desired, readDesired(observer.registers, intent.service()));
  RepairPolicy policy;
  policy.observer = &observer;
  if (closes_rollout && !lease.leftBehind()) policy.scope = {{Wrong::kInterrupted}, true};
  std::set<HostName> hosts;
  for (const auto& [id, host] : intent.reachable()) {
    policy.scope.confirmed.insert(id);
    if (intent.action != Action::kStop) hosts.insert(host);
  }
  for (const std::string& host : desired.left_on)
    if (operation.inventory().findHost(HostName(host)) != nullptr) hosts.emplace(host);
  if (desired.rolling_to.empty() && hosts.empty()) return {};
  if (desired.rolling_to.empty()) policy.hosts.emplace(hosts.begin(), hosts.end());
  CCTL_TRY(const Reconciled done, reconcileAndWarn(operation, lease, policy));
  if (done.has_acted) change.dropSnapshot();
  if (done.failures.empty() || done.failures.front().unreachable) return {};
  return fail(Code::kFailed, "{}: {}", done.failures.front().host, done.failures.front().problem);
}

// Before drained instances get traffic again, they get the endpoints that they have missed.
Result<void> updateDrained(Operation& operation, Change& change, const Intent& intent) {
  const bool is_restart = intent.action == Action::kRestart;
  if ((!is_restart && intent.action != Action::kUndrain) || intent.manifest().depends_on.empty())
    return {};
  CCTL_TRY(const auto published,
           readEndpoints(change.observerFor(operation).registers, intent.service()));
  Reaction reaction{is_restart ? OnChange::kNone : strongestAction(intent.manifest()),
                    Why::kChanged};
  for (const Placed& one : intent.reachable())
    if (isDrained(published.endpoints, one.instance.index))
      reaction.returning.insert(one.instance.index);
  if (reaction.returning.empty()) return {};
  change.dropSnapshot();
  CCTL_TRY(const Reconciled done,
           reconcileLocked(operation, change.lease(intent.service()), followPolicy(reaction)));
  return done.followed ? done.followed->result : Result<void>();
}

// While an instance was stopped, another process may have taken a port that its host had chosen.
// It gets a new generation, if that differs in nothing but its ports. Returns its failures.
Result<std::vector<InstanceFailure>> startOnOtherPorts(Operation& operation, Lease& lease,
                                                       const Planned& start,
                                                       InstanceFailure failure, Results& results) {
  const auto is_auto = [&](const std::string& name) {
    const Port* port = start.intent.manifest().findPort(name);
    return port != nullptr && port->isAuto();
  };
  if (std::ranges::none_of(failure.ports_taken, is_auto)) return std::vector{failure};
  const Placed where{failure.id, failure.host};
  Intent intent{Action::kMove, start.intent.setting, {where}, PlanKind::kBestEffort, {where.host}};
  intent.setting.version = Version(start.snapshot.desired.version);
  CCTL_TRY(const auto spec, generationOn(operation, where, 0));
  intent.setting.release_digest = spec.release_digest;
  intent.setting.values = deployedTarget(start.snapshot.desired).values;
  CCTL_TRY(intent.setting, withDeployedContext(operation, intent.setting, {where}));
  CCTL_TRY(const Planned again, planIntent(operation, intent));
  failure.problem += fmt::format("; 'clusterctl deploy {} {}' gives it another", intent.service(),
                                 intent.setting.version);
  if (std::ranges::none_of(again.snapshot.compared, &ObservedInstance::up_to_date))
    return std::vector{failure};
  Plan plan = planOf({StopStep{{{where.instance, where.host}}}});
  plan.waves.push_back({"on other ports: others have taken theirs",
                        {StartStep{{where}}, PublishStep{{where.instance}}}});
  PlanOutcome done = executeOrUndo({operation, lease, intent}, plan);
  if (done.error && done.failures.empty()) return fail(*done.error);
  results.started.merge(done.results.started);
  return done.failures;
}

Result<void> finishAction(Operation& operation, Change& change, const Planned& planned,
                          PlanOutcome& done, std::vector<HostName>& skipped) {
  Lease& lease = change.lease(planned.intent.service());
  const Action action = planned.intent.action;
  CCTL_CHECK(checkOnlyInstancesFailed(done));
  const std::vector<InstanceId> ids = instancesOf(planned.intent.instances);
  if (action == Action::kDrain) done.results.signalled = ids;
  if (action == Action::kUndrain) done.results.signalled = withoutDrained(planned.snapshot, ids);
  if (keepsProcesses(action)) return {};
  if (action == Action::kStart) {
    for (const InstanceFailure& failure : std::exchange(done.failures, {})) {
      CCTL_TRY(const auto rest,
               startOnOtherPorts(operation, lease, planned, failure, done.results));
      done.failures.append_range(rest);
    }
    // An interrupt ends the reconfiguring of dependent services without an error.
    if (operation.isCancelled()) return fail(Code::kCancelled, "interrupted");
  }
  // A host that missed an earlier change may still run the service.
  for (const std::string& name : planned.snapshot.desired.left_on)
    if (const HostName host(name); action == Action::kStop &&
                                   operation.inventory().findHost(host) != nullptr &&
                                   !done.lost.contains(host) && !operation.fleet.await(host) &&
                                   std::ranges::count(skipped, host) == 0)
      skipped.push_back(host);
  // An orphan may be all that serves in place of an instance that did not start.
  if ((action != Action::kStop && !done.failures.empty()) || operation.isCancelled()) return {};
  return removeOrphans(operation, change, planned.intent, true);
}

}  // namespace

Result<void> recoverBeforeAction(Operation& operation, Change& change, const ServiceName& service) {
  Lease& lease = change.lease(service);
  CCTL_TRY(const Desired desired, readDesired(change.observer().registers, service));
  if (lease.leftBehind() || !desired.rolling_to.empty()) change.dropSnapshot();
  if (lease.leftBehind())
    CCTL_CHECK(reconcileAndWarn(operation, lease, recoveryPolicy("sync")));
  else if (!desired.rolling_to.empty())
    CCTL_CHECK(reconcileLocked(operation, lease, {{{Wrong::kUnrecordedMove}, true}}));
  return {};
}

Result<void> actOnService(Operation& operation, Change& change, const Intent& intent,
                          const std::string& renewal_action, LifecycleOutcome& outcome) {
  Lease& lease = change.lease(intent.service());
  if (!keepsProcesses(intent.action)) CCTL_CHECK(removeOrphans(operation, change, intent, false));
  CCTL_CHECK(updateDrained(operation, change, intent));
  CCTL_TRY(Planned planned,
           planAction(operation, change.observerFor(operation), intent, Patience::kWaits));
  change.dropSnapshot();
  if (intent.action != Action::kRestart && !lease.held()) return fail(lease.lost());
  const Placement renewals = takeRenewals(planned);
  if (!renewals.empty()) noteRenewal(lease, planned.snapshot.desired, renewal_action);
  CCTL_CHECK(requireData(Effects(operation, lease), planned));
  CCTL_TRY(const PlanOutcome renewed,
           startRenewed(operation, lease, planned.snapshot.desired, renewals, intent.without_data));
  addResults(renewed, outcome);
  CCTL_CHECK(checkOnlyInstancesFailed(renewed));
  CCTL_TRY(PlanOutcome done, executeAndCommit(operation, change, planned));
  Result<void> finished = finishAction(operation, change, planned, done, outcome.skipped);
  addResults(done, outcome);
  if (finished || !done.results.is_marked || finished.error().code == Code::kCancelled)
    return finished;
  return fail(Code::kPartial, "{}: interrupted half-way: {}; run the same command again",
              intent.service(), finished.error().message);
}

Result<void> predictActions(Operation& operation, const std::vector<Intent>& intents,
                            LifecycleOutcome& outcome) {
  std::set<InstanceId> stopped_first;
  for (const Intent& intent : intents) {
    CCTL_TRY(const Planned planned, planAction(operation, operation, intent, Patience::kAssumes));
    CCTL_CHECK(checkDataPresent(operation, planned));
    for (const Placed& one : itemsOf<HoldStep>(planned.plan)) stopped_first.insert(one.instance);
    CCTL_CHECK(predictDependents(operation, planned, outcome.dependants, stopped_first));
    CCTL_CHECK(predictDowntime(operation, planned, outcome.downtime));
  }
  return {};
}

}  // namespace cctl::ops
