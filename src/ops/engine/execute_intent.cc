#include "ops/engine/execute_intent.h"

#include <algorithm>
#include <deque>

#include "model/config/spec.h"
#include "model/core/node_set.h"
#include "model/core/primary.h"
#include "ops/advice/remedies.h"
#include "ops/checkout/checkout.h"
#include "ops/core/difference.h"
#include "ops/core/observe.h"
#include "ops/engine/executor.h"
#include "ops/engine/recovery_watch.h"
#include "ops/plan/degraded_warning.h"
#include "ops/plan/ownership.h"
#include "ops/plan/targets.h"
#include "ops/plan/unfit_hosts.h"
#include "ops/runs/deploy_hooks.h"
#include "ops/runs/work_in_progress.h"
#include "ops/secrets/value_keepers.h"
#include "ops/serving_checks/full_hosts.h"
#include "ops/serving_checks/replica_set.h"

namespace cctl::ops {
namespace {

// Renders the config of new instances too, for the plan's diff. Nothing is known of an instance
// whose own host is skipped or unfit, so it stays as it is everywhere.
Result<void> compareWith(Operation& operation, const Intent& intent,
                         const EndpointsByService& endpoints, Snapshot& snapshot) {
  std::map<InstanceId, bool> is_reachable;
  for (const Placed& one : intent.instances) is_reachable[one.instance] = false;
  for (const Placed& one : intent.reachable()) is_reachable[one.instance] = true;
  snapshot.compared = snapshot.generations();
  std::erase_if(snapshot.compared, [&](const ObservedInstance& one) {
    return is_reachable.contains(one.id) ? !is_reachable.at(one.id) : intent.isMove();
  });
  CCTL_CHECK(compareWithToday(operation, intent.setting, endpoints, snapshot.compared));
  for (const auto& [id, host] : intent.peers)
    if (const protocol::InstanceStatus* status = snapshot.current(host, id.index))
      snapshot.peers.push_back(observedFrom(host, *status));
  CCTL_CHECK(compareWithToday(operation, intent.setting, endpoints, snapshot.peers));
  for (const auto& [id, name] : intent.reachable()) {
    if (snapshot.current(name, id.index) != nullptr) continue;
    CCTL_TRY(const HostConnection* host, operation.fleet.await(name));
    CCTL_TRY(const auto fresh, renderFirst(*host, intent.setting.inputFor(id, endpoints)));
    snapshot.new_files[id] = newFilesOf(fresh);
  }
  return {};
}

Result<void> compareInstances(Operation& operation, const Intent& intent,
                              const std::set<ServiceName>& earlier, Snapshot& snapshot) {
  CCTL_TRY(EndpointsByService endpoints, endpointsFor(operation.registers, intent.manifest()));
  EndpointsByService predicted = endpoints;
  std::vector<ServiceName> coming = addComingPorts(operation.inventory(), predicted);
  std::erase_if(coming, [&](const ServiceName& one) { return earlier.contains(one); });
  for (auto& [needed, list] : endpoints)
    if (earlier.contains(needed))
      list = predicted.at(needed);
    else if (const Manifest* other = operation.inventory().findService(needed);
             list.empty() && !intent.isMove() && (other == nullptr || !other->isTask()))
      operation.warnOnce(
          intent.service().str(),
          fmt::format("depends on {0}, of which nothing serves: see 'clusterctl status {0}'",
                      needed));
  Result<void> compared = compareWith(operation, intent, endpoints, snapshot);
  if (compared || compared.error().code != Code::kBadInput || coming.empty()) return compared;
  return fail(Code::kBadInput,
              "{0}\n  {1} has ports in the inventory that it does not run with yet: 'clusterctl "
              "apply {1}' first",
              compared.error().message, coming.front());
}

// Plans again without the hosts that have less than 1 MiB free. Such a host usually has the earlier
// release, so no push has failed there, but an instance that stops could not start again.
// checkUnfitHosts() then refuses a rollout that may not go on without the host. A rollout that
// stops nothing first cannot lose an instance, and so is simply tried.
void leaveOutFullHosts(Operation& operation, Planned& planned) {
  const auto stops_first = [](const Wave& wave) {
    return std::ranges::any_of(wave.steps, isStepOf<StartStep>) &&
           !isStepOf<StartStep>(wave.steps.front());
  };
  if (planned.intent.policy().unfit_host == FailurePolicy::UnfitHost::kRefuse &&
      std::ranges::none_of(planned.plan.waves, stops_first))
    return;
  const HostErrors full = findFullHosts(operation, planned.snapshot, hostsToChange(planned));
  if (!full.empty() && hasOtherHost(planned.intent, planned.snapshot.desired, full))
    leaveOut(full, planned);
}

bool mayStopMembers(const Intent& intent, const Snapshot& snapshot) {
  return (intent.manifest().isReplicaSet() || !primaryProbeOf(snapshot.published).empty()) &&
         (intent.isRollout() || intent.action == Action::kStop ||
          intent.action == Action::kRestart || intent.action == Action::kPause);
}

// Records that a replica set awaits a restore. That must precede the start of its members, so that
// nobody publishes an empty one.
Result<void> markAwaitedRestore(Operation& operation, const Planned& part) {
  const Intent& intent = part.intent;
  const bool awaits = intent.manifest().isReplicaSet() && !intent.awaiting_restore.empty();
  const bool decides =
      intent.action == Action::kDeploy || (intent.action == Action::kStart && intent.without_data);
  if (decides && awaits != part.snapshot.desired.awaits_restore)
    CCTL_CHECK(recordEdit(operation, intent.service(), recordAwaitsRestore(awaits)));
  return {};
}

// Refuses to place an instance on a host that is being drained. `drain` marks the host before it
// reads placements, and a rollout writes its placement before it reads the marks, so at least one
// sees the other.
Result<void> checkNotDrained(Operation& operation, const Planned& part) {
  Placement arriving = part.intent.instances;
  std::erase_if(arriving, [&](const Placed& one) {
    return isPlacedOn(part.snapshot.desired, one.instance.index, one.host);
  });
  if (arriving.empty()) return {};
  CCTL_TRY(const std::set<HostName> drained, readDrained(operation.registers));
  for (const auto& [id, host] : arriving)
    if (drained.contains(host))
      return fail(Code::kConflict,
                  "{}: nothing was changed: {} was drained meanwhile; run the same command again",
                  id.service, host);
  return {};
}

// Records the owners of data in data/S before their instances leave the placement, which has said
// that so far. A service that has left the inventory has no manifest to say whether it is stateful.
Result<void> keepOwners(Operation& operation, const Planned& part) {
  const Intent& intent = part.intent;
  const Placement leaving =
      instancesNotIn(placementOf(intent.service(), part.snapshot.desired), intent.instances);
  if (leaving.empty() || (intent.action != Action::kDeploy && intent.action != Action::kRemove))
    return {};
  CCTL_TRY(const DataOwners owners, readDataOwners(operation.registers, intent.service()));
  const bool is_stateful =
      intent.stateful || intent.manifest().stateful || !owners.empty() ||
      std::ranges::any_of(part.snapshot.generations(), &ObservedInstance::stateful);
  return is_stateful ? recordDataOwners(operation.registers, leaving, operation.runtime().wall())
                     : Result<void>();
}

// The secrets and variables to stage. A deploy brings those of its inventory, and a move takes the
// recorded ones along.
Result<ValueUpdate> valueUpdateOf(const Execution& run, const Planned& part) {
  const RunSetting& setting = run.setting;
  CCTL_TRY(RolloutValues values,
           part.intent.isMove()
               ? recordedValues(run.operation, setting, hostsOf(part.intent.instances))
               : valuesOfDeploy(setting));
  return ValueUpdate{setting, std::move(values),
                     secretKeepers(*setting.inventory, run.operation.secrets, run.manifest(),
                                   part.wholePlacement()),
                     stagedRevision(part.snapshot.desired), run.effects.caller()};
}

bool stagesValues(const Planned& part) {
  return part.opensRollout() &&
         part.intent.setting.values != deployedTarget(part.snapshot.desired).values;
}

std::string effectOnOpenRollout(const Planned& part) {
  if (part.leavesRolloutOpen())
    return fmt::format("a move does not resume it; see 'clusterctl plan {}'",
                       part.intent.service());
  const OpenChange open = openChangeOf(part.snapshot.desired);
  if (part.intent.setting.version != open.version)
    return fmt::format("this command replaces it with {}", part.intent.setting.version);
  if (open.record && open.record->target != part.intent.setting.target())
    return "this command replaces it with other settings";
  return part.plan.empty() ? "this command completes it: all runs as it should"
                           : "this command completes it";
}

// Stages and records the target, from which an interrupted command can be recovered.
Result<void> markBegun(const Execution& run, const Planned& part) {
  Operation& operation = run.operation;
  const ServiceName& service = part.intent.service();
  CCTL_CHECK(keepOwners(operation, part));
  CCTL_CHECK(markAwaitedRestore(operation, part));
  if (part.intent.action == Action::kRemove) {
    operation.reached("mark retired");
    const std::string application = part.snapshot.desired.application.value_or("");
    CCTL_TRY(const std::string sending,
             sendingMark(operation, application.empty() ? service : ServiceName(application)));
    return markRetired(operation.registers, service, !operation.inventory().hasService(service),
                       sending);
  }
  if (!part.intent.isRollout()) return {};
  if (const std::string unfinished = part.snapshot.desired.unfinished();
      !unfinished.empty() && openKindOf(part.snapshot.desired) != OpenKind::kCanary)
    operation.events.warning(service.str(), fmt::format("a rollout of {} is incomplete, and {}",
                                                        unfinished, effectOnOpenRollout(part)));
  if (stagesValues(part)) {
    CCTL_TRY(const ValueUpdate update, valueUpdateOf(run, part));
    CCTL_CHECK(stageValues(operation, update));
  }
  if (part.opensRollout()) {
    operation.reached("mark begun");
    CCTL_CHECK(recordEdit(operation, service, beginRollout(part, operation.identity.text())));
  }
  return checkNotDrained(operation, part);
}

// Corrects the outcome of an undo that has resumed an earlier run. The instances that the earlier
// run had replaced stay, so not all is as before.
void noteEarlierRun(const Planned& part, PlanOutcome& outcome) {
  std::optional<Error>& error = outcome.error;
  const std::vector<InstanceId>& kept = part.plan.kept;
  const Desired& before = part.snapshot.desired;
  const Version& version = part.intent.setting.version;
  if (!error || error->code != Code::kRolledBack || before.rolling_to.empty() || kept.empty() ||
      before.version == version.str())
    return;
  error = {Code::kPartial,
           fmt::format(
               "{}the changes of this run were undone, but {} {} at {} since the incomplete "
               "rollout of {}; {}",
               outcome.failures.empty() ? error->message + "\n" : "", fmt::join(kept, ", "),
               kept.size() == 1 ? "stays" : "stay", version, before.unfinished(),
               remediesText(forOpenChange(factsOf(part.snapshot, part.intent.setting.inventory))))};
}

// Whether the service has the same keepers as before, as far as its placement and spec show.
bool hasSameKeepers(const Execution& run, const Planned& part) {
  const Desired& before = part.snapshot.desired;
  return !run.manifest().failover &&
         hostsOf(part.wholePlacement()) == hostsOf(placementOf(run.service(), before)) &&
         isSpecOf(*run.setting.inventory, run.manifest(), Version(before.version),
                  before.spec_digest);
}

// Commits the staged values if the rollout has succeeded, and otherwise drops them. So a failover
// uses only proven values.
Result<void> keepValues(const Execution& run, const Planned& part, const PlanOutcome& outcome) {
  const Intent& intent = part.intent;
  const bool is_canary =
      intent.canary_only ||
      (intent.isMove() && run.setting.target() != deployedTarget(part.snapshot.desired));
  const bool is_undone =
      outcome.ended_as_before || (outcome.error && outcome.error->code == Code::kRolledBack);
  if (outcome.went_through ? is_canary : !is_undone || !stagesValues(part)) return {};
  CCTL_TRY(ValueUpdate update, valueUpdateOf(run, part));
  if (update.values.empty() && hasSameKeepers(run, part)) return {};
  if (outcome.went_through && !intent.isMove()) update.staying.clear();
  if (outcome.went_through) return commitValues(run.operation, update);
  dropStagedValues(run.operation, update);
  return {};
}

// Writes the outcome to desired/S. After a removal, that keeps only the instances that could not be
// removed.
Result<void> recordOutcome(const Execution& run, const Planned& part, const DesiredEdit& edit) {
  const bool removes = part.intent.action == Action::kRemove;
  run.operation.reached(removes ? "delete keys" : "record");
  if (removes) CCTL_CHECK(removeHooksAndSecrets(run.effects));
  CCTL_TRY(const Desired left, recordEdit(run.operation, run.service(), edit));
  if (const Desired& before = part.snapshot.desired; part.intent.stateful) {
    const Placement placed = placementOf(run.service(), left);
    CCTL_CHECK(recordDataOwners(run.operation.registers, placed, {},
                                before.version.empty()
                                    ? placed
                                    : instancesNotIn(placed, placementOf(run.service(), before))));
    if (!placed.empty())  // so that no command starts them empty
      CCTL_CHECK(recordDataUse(run.operation.registers, part.intent.awaiting_restore));
  }
  return removes && left.placement.empty() && left.left_on.empty() ? run.effects.deleteRecords()
                                                                   : Result<void>();
}

PlanOutcome commit(const Execution& run, const Planned& part, PlanOutcome outcome) {
  noteEarlierRun(part, outcome);
  if (!outcome.error)  // only a recovery succeeds although an undo has failed
    for (const Error& one : outcome.results.undo_errors)
      run.operation.events.warning("", one.message);
  Result<void> recorded = part.intent.isRollout() ? keepValues(run, part, outcome) : Result<void>();
  if (!recorded &&
      !(outcome.went_through && stagesValues(part)))  // the working values are still right
    run.operation.events.warning(
        run.service().str(),
        "its secrets were not stored on the hosts: " + std::exchange(recorded, {}).error().message);
  const auto edit = commitChange(part, outcome, run.operation.runtime().wall());
  if (recorded && edit) recorded = recordOutcome(run, part, *edit);
  outcome.unrecorded = !recorded && !outcome.error;
  if (outcome.unrecorded)
    outcome.error = {Code::kPartial, "the registry was not updated: " + recorded.error().message};
  return outcome;
}

// Takes the final removal out of a plan. It cannot be undone, so it runs after the later parts have
// succeeded.
Wave takeRemoval(Plan& plan) {
  if (plan.waves.empty() || plan.waves.back().steps.empty()) return {};
  std::vector<Step>& steps = plan.waves.back().steps;
  if (!std::holds_alternative<ForgetStep>(steps.back())) return {};
  Wave removal{"", {std::move(steps.back())}};
  steps.pop_back();
  return removal;
}

// Removes the new instances of a scale-up that have failed. Failed instances of other commands stay
// on their hosts, for the operator to inspect.
void removeFailedAdditions(const Execution& run, Progress& progress) {
  if (progress.lock_lost) return;
  const Placement failed = std::exchange(progress.discarded_alone, {});
  executeUndo(run, planOf({ForgetStep{currentGenerations(failed)}}), progress);
}

bool spansHosts(const Planned& part) { return hostsOf(part.intent.reachable()).size() > 1; }

Progress progressBefore(std::span<const Planned> parts, size_t index) {
  const auto& [intent, snapshot, plan] = parts[index];
  Progress start;
  start.results.late_failures = failuresOnUnfitHosts(parts[index]);
  for (const Planned& later : parts.subspan(index))
    start.to_start.append_range(renewedBy(later.plan));
  for (const Placed& one : renewedBy(plan)) start.renewed.insert(one.instance);
  for (const ObservedInstance& one : plan.kept_running)
    if (!start.renewed.contains(one.id)) start.proven_hosts.insert(one.host);
  for (const Endpoint& one : snapshot.published)
    if (intent.isAddition() && plan.before->serving.contains(one.instance))
      start.proven_hosts.insert(one.host);
  start.may_fail_wholly = !spansHosts(parts[index]) && std::ranges::any_of(parts, spansHosts);
  return start;
}

PlanOutcome notBegun() {
  return {
      Error{Code::kRolledBack, "not attempted, because a service before it failed"}, {}, {}, {}};
}

bool hasEndedEarly(const Progress& progress) { return progress.error || progress.spent; }

// If one part has not finished, commits none. The rollout then stays open, and `status` reports it.
void commitAllOrNone(std::span<const Planned> parts, std::vector<PlanOutcome>& outcomes) {
  const auto unfinished = std::ranges::find(outcomes, false, &PlanOutcome::went_through);
  if (unfinished == outcomes.end()) return;
  Error cause = *unfinished->error;
  if (cause.code == Code::kRolledBack) cause.code = Code::kPartial;
  for (size_t i = 0; i < outcomes.size(); ++i)
    if (std::exchange(outcomes[i].went_through, false))
      outcomes[i].error = parts[i].plan.empty() ? Error{Code::kRolledBack, cause.message} : cause;
}

}  // namespace

Result<Planned> planIntent(Operation& operation, Intent intent,
                           const std::set<ServiceName>& earlier) {
  if (intent.batch && intent.manifest().isReplicaSet())
    return fail(Code::kUsage, "{} has `primary`, so its members change one at a time; omit --batch",
                intent.service());
  std::set<HostName> hosts(intent.hosts.begin(), intent.hosts.end());
  for (const HostName& host : intent.other_hosts)
    if (!intent.skips(host)) hosts.insert(host);
  CCTL_TRY(Snapshot snapshot,
           observeService(operation, intent.service(), std::vector(hosts.begin(), hosts.end())));
  for (const HostName& host : hostsOf(placementOf(snapshot.service, snapshot.desired)))
    if (!hosts.contains(host) && !intent.skips(host)) snapshot.unasked.insert(host);
  for (const HostName& host : intent.hosts) CCTL_CHECK(checkAnswered(operation, snapshot, host));
  if (intent.isRollout()) CCTL_CHECK(compareInstances(operation, intent, earlier, snapshot));
  if (mayStopMembers(intent, snapshot)) {
    CCTL_TRY(intent.members, observeWithElectors(operation, intent.manifest()));
  }
  intent.allows_degraded = operation.allows_degraded;
  intent.is_recovery = isRecovery(snapshot, intent);
  Plan plan = planChange(snapshot, intent);
  Planned planned{std::move(intent), std::move(snapshot), std::move(plan)};
  if (planned.intent.is_recovery || planned.intent.action == Action::kDeploy)
    leaveOutFullHosts(operation, planned);
  for (const DisturbedWork& work : findDisturbedWork(planned.snapshot.generations(), planned.plan))
    operation.warnOnce(work.where.instance.text(),
                       disturbanceText(work, planned.intent.manifest(), operation));
  if (!planned.plan.uninformed.empty())
    operation.warnOnce(
        planned.intent.service().str(),
        fmt::format(
            "{} cannot reload the new `peers`, so the new member starts before they know it{}",
            foldNames(planned.plan.uninformed),
            planned.intent.manifest().reload ? "" : "; set `reload` if the program can"));
  // decide_checks.cc has the following checks for a rollout
  if (planned.intent.isRollout()) return planned;
  CCTL_CHECK(checkMembersAllow(planned));
  if (const std::string text = degradedWarning(planned); !text.empty())
    operation.warnOnce(planned.intent.service().str(), text);
  return planned;
}

Result<std::vector<PlanOutcome>> executeAndCommit(Operation& operation, const Change& change,
                                                  std::span<const Planned> parts,
                                                  const BeforeUndo& before_undo) {
  std::deque<Execution> runs;
  for (const Planned& part : parts) {
    const size_t index = runs.size();
    runs.emplace_back(operation, change.lease(part.intent.service()), part.intent);
    if (before_undo) runs.back().before_undo = std::bind_front(before_undo, index);
    const Result<void> marked = markBegun(runs.back(), part);
    if (marked) continue;
    const size_t with_marks = marked.error().code == Code::kConflict ? index + 1 : index;
    for (size_t i = 0; i < with_marks; ++i) commit(runs[i], parts[i], notBegun());
    return fail(marked.error());
  }
  std::vector<Progress> begun;
  std::optional<Error> cause;
  std::vector<Wave> removals(parts.size());
  for (size_t i = 0; i < parts.size(); ++i) {
    Plan plan = parts[i].plan;
    if (parts.size() > 1) removals[i] = takeRemoval(plan);
    if (hasEndedEarly(begun.emplace_back(execute(runs[i], plan, progressBefore(parts, i))))) break;
  }
  for (size_t i = 0; i + 1 < begun.size() && std::ranges::none_of(begun, hasEndedEarly); ++i)
    verifyStarted(runs[i], begun[i]);
  for (size_t i = 0; i < begun.size() && std::ranges::none_of(begun, hasEndedEarly); ++i)
    begun[i].error = whyProcessIsBlamed(runs[i].policy, begun, i);
  for (size_t i = 0; i < begun.size(); ++i)
    if (begun[i].error && undoesEverything(begun[i], runs[i].policy)) cause = begun[i].error;
  for (size_t i = 0; i < begun.size() && std::ranges::none_of(begun, hasEndedEarly); ++i)
    finishWave(runs[i], removals[i], begun[i]);
  for (size_t i = begun.size(); i-- > 0;) {
    if (!begun[i].error) begun[i].error = cause;
    undo(runs[i], begun[i]);
    if (parts[i].intent.isAddition()) removeFailedAdditions(runs[i], begun[i]);
  }
  std::vector<PlanOutcome> outcomes;
  for (size_t i = 0; i < parts.size(); ++i)
    outcomes.push_back(i < begun.size() ? outcomeOf(begun[i], runs[i].policy) : notBegun());
  commitAllOrNone(parts, outcomes);
  for (size_t i = 0; i < parts.size(); ++i)
    outcomes[i] = commit(runs[i], parts[i], std::move(outcomes[i]));
  watchRecovery(runs, parts, begun, outcomes);
  return outcomes;
}

}  // namespace cctl::ops
