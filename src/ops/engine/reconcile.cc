#include "ops/engine/reconcile.h"

#include <algorithm>

#include "base/digest.h"
#include "ops/advice/remedies.h"
#include "ops/core/new_record.h"
#include "ops/core/observe.h"
#include "ops/effects/host_settings.h"
#include "ops/engine/executor.h"
#include "ops/engine/instance_repair.h"
#include "ops/engine/rendering_repair.h"
#include "ops/ingress/deployed_routes.h"
#include "ops/ports/reachability.h"
#include "ops/rendering/deployed.h"
#include "ops/serving_checks/view_checks.h"

namespace cctl::ops {
namespace {

// Most snapshots show nothing that depends on the manifest, which may have to be fetched.
Result<std::vector<Drift>> differencesOf(Operation& operation, const Snapshot& snapshot) {
  std::vector<Drift> found;
  if (!operation.deployed) found = findDifferences(snapshot, nullptr);
  const auto needs_manifest = [](const Drift& one) {
    return one.kind == Wrong::kMissing || one.kind == Wrong::kOutdated;
  };
  if (!operation.deployed && snapshot.lost.empty() && std::ranges::none_of(found, needs_manifest))
    return found;
  CCTL_TRY(const ServiceMap* services, servicesAsDeployed(operation));
  const auto manifest = services->find(snapshot.service);
  return findDifferences(snapshot, manifest == services->end() ? nullptr : &manifest->second);
}

// Health and settings need no manifest, which may have to be fetched.
Result<RunSetting> settingFor(Operation& operation, const ServiceName& service,
                              const RepairPolicy& policy) {
  if (!policy.details.needsManifest()) return plainSetting(operation, service);
  CCTL_TRY(const ServiceMap* services, servicesAsDeployed(operation));
  return plainSetting(operation, *services, service);
}

Result<Snapshot> observeFor(Operation& operation, const ServiceName& service,
                            const RepairPolicy& policy, bool took_over) {
  DetailScope scope = policy.details;
  scope.awaits_acceptance = !policy.dry_run;
  std::optional<std::vector<HostName>> hosts;
  if (!scope.renderings && scope.ingress == nullptr)
    hosts = policy.hosts && !took_over ? *policy.hosts : allHosts(operation.inventory());
  CCTL_TRY(Snapshot snapshot,
           service.empty() ? Snapshot() : observeService(operation, service, hosts));
  snapshot.lock = took_over ? LockStatus::kStale : LockStatus::kFree;
  if (policy.complete) policy.complete(snapshot);
  CCTL_TRY(const RunSetting setting, settingFor(operation, service, policy));
  CCTL_TRY(snapshot.details, observeDetails(operation, snapshot, *setting.manifest, scope));
  return snapshot;
}

// Another command may be restarting a dependent service for the same reason as this one. That ends
// by itself, however slowly the instances start, and they use the old endpoints until this follows.
Result<std::unique_ptr<Change>> lockForRepair(Operation& operation, const ServiceName& service,
                                              const RepairPolicy& policy) {
  ChangeRequest request{.action = policy.action,
                        .services = {service},
                        .lock_wait = policy.lock_wait,
                        .to = "",
                        .queues = false};
  if (policy.holder_wait == Millis(0)) return Change::begin(operation, request);
  for (bool has_reported = false;;) {
    CCTL_TRY(const auto lock, readLock(operation.registers, service.str()));
    const bool is_following = !lock || lock->holder.action == policy.action;
    const auto held = is_following ? Millis(0) : operation.runtime().wall() - lock->holder.began;
    request.lock_wait = std::clamp(policy.holder_wait - std::chrono::duration_cast<Millis>(held),
                                   Millis(0), policy.holder_wait);
    if (lock && is_following && !std::exchange(has_reported, true))
      operation.events.phase(
          fmt::format("waiting: {} is being restarted by {}", service, describeLock(*lock)));
    auto change = Change::begin(operation, request);
    if (change || change.error().code != Code::kLocked || !is_following) return change;
  }
}

void noteRepaired(Operation& operation, const Drift& one, Reconciled& result) {
  result.repaired.push_back(one);
  if (one.isWarning()) operation.events.warning(one.subject(), one.repaired);
}

// An endpoint keeps an address that works until the new one does.
void skipDeadAddresses(Operation& operation, const Snapshot& snapshot, RepairRound& round) {
  std::vector<Endpoint> moving;
  for (const Drift& one : round.differences)
    if (one.kind == Wrong::kAddress) moving.push_back(*one.endpoint);
  const auto problems = checkNewAddresses(operation, snapshot.published, moving);
  if (problems.empty()) return;
  for (const auto& [id, problem] : problems)
    operation.warnOnce(id.text(), "keeps its published address: " + problem);
  std::erase_if(round.differences, [&](const Drift& one) {
    return one.kind == Wrong::kAddress && problems.contains(one.id);
  });
  round.plan = planHealth(round.differences, snapshot);
}

Result<void> repairHealth(const Execution& run, const Snapshot& snapshot, RepairRound round,
                          Reconciled& result) {
  skipDeadAddresses(run.operation, snapshot, round);
  std::set<HostName> caught_up;
  for (const Drift& one : round.differences)
    if (one.kind == Wrong::kObsoleteSkip) caught_up.insert(one.host);
  if (!caught_up.empty())
    CCTL_CHECK(recordEdit(run.operation, snapshot.service,
                          forgetSkips(caught_up, snapshot.desired.revision)));
  const Progress progress = execute(run, round.plan);
  if (progress.error) return fail(*progress.error);
  for (const Drift& one : round.differences)
    if (one.endpoint && progress.results.has_swapped) result.repaired.push_back(one);
  return {};
}

// Endpoints first: once the desired state is written, the difference is no longer visible.
Result<void> recordRepairs(const Execution& run, const Snapshot& snapshot, const RepairRound& round,
                           Reconciled& result) {
  if (const Progress progress = execute(run, round.plan); progress.error)
    return fail(*progress.error);
  if (std::ranges::any_of(round.differences, [](const auto& one) {
        return one.kind != Wrong::kUnpublished && one.kind != Wrong::kStaleLock;
      }))
    CCTL_CHECK(recordEdit(run.operation, snapshot.service,
                          recordDifferences(round.differences, snapshot)));
  for (const Drift& one : round.differences) noteRepaired(run.operation, one, result);
  return {};
}

// Only the views of reachable hosts keep an orphan running.
Result<void> runRepairPlan(Operation& operation, Lease& lease, const RunSetting& setting,
                           const RepairRound& round, Reconciled& result) {
  std::vector<HostName> unreachable;
  for (const auto& [host, why] : unreachableViews(operation, setting.manifest->service))
    unreachable.push_back(host);
  const Execution run(operation, lease, setting, PlanKind::kCleanup, std::move(unreachable));
  const Progress progress = execute(run, round.plan);
  if (progress.error && progress.error->code != Code::kFailed) return fail(*progress.error);
  const std::vector<InstanceFailure> failures = outcomeOf(progress, run.policy).failures;
  result.failures.append_range(failures);
  for (const Drift& one : round.differences) {
    const auto failure = std::ranges::find_if(failures, [&](const auto& failed) {
      return failed.id == one.id && failed.host == one.host;
    });
    if (progress.error)
      operation.warnOnce(
          one.subject(),
          fmt::format("keeps running on {} until its proxies can be notified: {}", one.host,
                      progress.error->message.substr(0, progress.error->message.find('\n'))));
    else if (failure != failures.end())
      operation.events.warning(
          one.subject(), fmt::format("{} on {}: {}",
                                     round.stage == Stage::kResume ? "does not come up"
                                                                   : "could not be cleaned up",
                                     one.host, failure->problem));
    else
      noteRepaired(operation, one, result);
  }
  return {};
}

Result<void> noteEach(Operation& operation, const RepairRound& round,
                      const std::vector<Result<void>>& done, Reconciled& result) {
  for (size_t i = 0; i < done.size(); ++i) {
    const Drift& one = round.differences[i];
    if (done[i]) {
      noteRepaired(operation, one, result);
      continue;
    }
    const Error& error = done[i].error();
    if (error.code == Code::kCancelled || error.code == Code::kNoQuorum) return fail(error);
    result.failures.push_back(failureOf(one.id, one.host, error));
    operation.events.warning(one.subject(), fmt::format("was not brought up to date on {}: {}",
                                                        one.host, result.failures.back().problem));
  }
  return {};
}

Result<void> repairRenderings(const Execution& run, Snapshot snapshot, const RepairRound& round,
                              const RepairPolicy& policy, Reconciled& result) {
  FollowProgress& progress = result.followed.emplace(beginFollowing(run, snapshot));
  if (!progress.pending.empty() && result.locked_by && !policy.signals_unlocked) {
    progress.result = fail(*result.locked_by);
    progress.pending.clear();
  }
  while (!progress.pending.empty()) {
    followBatch(run, snapshot, progress);
    if (progress.pending.empty()) {
      CCTL_CHECK(endFollowing(run, snapshot, progress));
    } else if (snapshot.details.renderings.reaction.action == OnChange::kRestart ||
               !progress.down.empty()) {
      CCTL_TRY(snapshot,
               observeService(run.operation, run.service()));  // a host may have been lost
      snapshot.details = result.details;
    }
  }
  const auto has_followed = [&](const Drift& one) {
    return one.kind == Wrong::kStaleRendering && one.is_repairable &&
           !progress.behind.contains(one.id);
  };
  if (progress.result)
    std::ranges::copy_if(round.differences, std::back_inserter(result.repaired), has_followed);
  std::erase_if(result.remaining, has_followed);
  return {};
}

Result<void> repairSettings(Operation& operation, const RepairRound& round) {
  std::vector<HostName> hosts;
  hosts.reserve(round.differences.size());
  for (const Drift& one : round.differences) hosts.push_back(one.host);
  pushHostSettings(operation, hosts, CheckoutUse::kRestore);
  return {};
}

Result<void> repairRoutes(Operation& operation, const RepairRound& round, Reconciled& result) {
  CCTL_TRY(const IngressPush push, publishRoutes(operation));
  for (const Drift& one : round.differences)
    if (!push.unreachable.contains(one.host) && !push.record.faults.contains(one.host.str()) &&
        !push.record.unread.contains(one.id.service.str()))
      noteRepaired(operation, one, result);
  return {};
}

Result<void> repair(const Execution& run, const Snapshot& snapshot, const RepairRound& round,
                    const RepairPolicy& policy, Reconciled& result) {
  Operation& operation = run.operation;
  switch (round.stage) {
    case Stage::kRecord:
    case Stage::kClose:
      return recordRepairs(run, snapshot, round, result);
    case Stage::kStop:
    case Stage::kResume:
      return runRepairPlan(operation, *run.lease, run.setting, round, result);
    case Stage::kMove:
      return failOver(operation, *run.lease, snapshot, round.differences, policy.failover,
                      result.failover);
    case Stage::kRoll:
      return noteEach(operation, round,
                      rollEach(operation, *run.lease, snapshot, round.differences), result);
    case Stage::kStage:
      return noteEach(operation, round, stageEach(run.effects, snapshot, round.differences),
                      result);
    case Stage::kHealth:
      return repairHealth(run, snapshot, round, result);
    case Stage::kSettings:
      return repairSettings(operation, round);
    case Stage::kRoutes:
      return repairRoutes(operation, round, result);
    case Stage::kReconfigure:
      return repairRenderings(run, snapshot, round, policy, result);
  }
  return {};
}

ChangeEnd endOfRepairs(const Reconciled& result, bool was_recovery) {
  if (result.followed)
    return result.followed->result ? ChangeEnd() : ChangeEnd::of(result.followed->result.error());
  std::vector<std::string> parts = repairLines(result.repaired);
  if (was_recovery) parts.insert(parts.begin(), "recovered from an interrupted change");
  const FailoverOutcome& failover = result.failover;
  for (const Move& move : failover.moved)
    parts.push_back(fmt::format("{} moved from {}, {}, to {}", move.id, move.from,
                                failover.given_up.contains(move.id) ? "where it kept failing"
                                : failover.unanswered.contains(move.id)
                                    ? "where it answered no witness"
                                    : "which is down",
                                move.to));
  const bool did_something = !parts.empty();
  for (const auto* failures : {&failover.failures, &result.failures})
    for (const InstanceFailure& one : *failures)
      parts.push_back(fmt::format("{} failed on {}: {}", one.id, one.host, one.problem));
  const bool is_whole =
      failover.failures.empty() && failover.stuck.empty() && result.failures.empty();
  return {is_whole        ? Ending::kDone
          : did_something ? Ending::kPartial
                          : Ending::kFailed,
          fmt::format("{}", fmt::join(parts, "; "))};
}

}  // namespace

RepairPolicy syncPolicy() { return {{everyKindExcept({Wrong::kLost, Wrong::kGivenUp}), true}}; }

RepairPolicy recoveryPolicy(const std::string& action, Millis lock_wait) {
  return {
      {everyKindExcept({Wrong::kLost, Wrong::kGivenUp, Wrong::kMissing, Wrong::kOutdated}), true},
      action,
      lock_wait};
}

RepairPolicy stagingPolicy(std::vector<HostName> candidates) {
  return {.scope = {{Wrong::kUnstaged}},
          .hosts = std::vector<HostName>(),
          .details = {.candidates = std::move(candidates)}};
}

Result<Reconciled> reconcileLocked(Operation& operation, Lease& lease, const RepairPolicy& policy) {
  constexpr size_t kMostEndpointChanges = 5;
  const ServiceName service(lease.service());
  const bool took_over = lease.leftBehind().has_value() && policy.scope.recovers;
  Reconciled result;
  // Each difference is attempted once, so this ends.
  for (std::set<std::string> attempted, endpoints;;) {
    Operation& observer =
        policy.observer != nullptr && !result.has_acted ? *policy.observer : operation;
    CCTL_TRY(const Snapshot snapshot, observeFor(observer, service, policy, took_over));
    result.details = snapshot.details;
    // A command that has changed a dependency while this lock was held has left that to us.
    if (endpoints.size() < kMostEndpointChanges &&
        endpoints.insert(snapshot.details.renderings.digest).second)
      attempted.clear();
    CCTL_TRY(result.remaining, differencesOf(operation, snapshot));
    std::erase_if(result.remaining, [](const Drift& one) { return one.kind == Wrong::kStaleLock; });
    std::vector<Drift> due = dueRepairs(result.remaining, policy.scope, attempted);
    if (due.empty()) break;
    result.has_acted = true;
    if (operation.isCancelled()) return fail(Code::kCancelled, "interrupted");
    CCTL_TRY(const ServiceMap* services, servicesAsDeployed(operation));
    const Execution run(operation, lease, plainSetting(operation, *services, service));
    const RepairRound round = planRepair(std::move(due), snapshot, run.manifest().upgrade);
    for (const Drift& one : round.differences) attempted.insert(one.key());
    CCTL_CHECK(repair(run, snapshot, round, policy, result));
    if (result.followed &&
        (!result.followed->result || snapshot.details.renderings.reaction.why != Why::kLookedFor))
      break;
  }
  for (const Drift& one : result.remaining)
    if (one.kind == Wrong::kInterrupted && policy.scope.kinds.contains(one.kind))
      operation.warnOnce(one.subject(), withRemedies(one.problem, one.remedies));
  return result;
}

Result<Reconciled> lockAndReconcile(Operation& operation, const ServiceName& service,
                                    const RepairPolicy& policy) {
  if (Lease* ours =
          operation.registers.leaseOn(service)) {  // it gets an entry of its own in the history
    ChangeRecord part = newRecord(operation, policy.action, randomHex(8));
    Result<Reconciled> result = reconcileLocked(operation, *ours, policy);
    if (ours->held())
      addToHistory(operation, service, std::move(part),
                   result ? endOfRepairs(*result, false) : ChangeEnd::of(result.error()));
    return result;
  }
  CCTL_TRY(const auto change, lockForRepair(operation, service, policy));
  Lease& lease = change->lease(service);
  Result<Reconciled> result =
      (policy.on_locked ? policy.on_locked(operation, lease) : Result<void>()).and_then([&] {
        return reconcileLocked(operation, lease, policy);
      });
  if (!result) {
    change->finish(ChangeEnd::of(result.error()));
    return result;
  }
  const bool was_recovery =
      change->leftBehind(service) || std::ranges::any_of(result->repaired, [](const auto& one) {
        return one.is_from_interruption;
      });
  const ChangeEnd end = endOfRepairs(*result, was_recovery);
  if (end.detail.empty() && !result->followed) change->leaveUnrecorded(service);
  change->finish(end);
  return result;
}

Result<Reconciled> reconcile(Operation& operation, const Snapshot& snapshot,
                             const RepairPolicy& policy) {
  Reconciled result;
  result.details = snapshot.details;
  CCTL_TRY(result.remaining, differencesOf(operation, snapshot));
  std::vector<Drift> due = dueRepairs(result.remaining, policy.scope);
  if (policy.dry_run) result.repaired = due;
  if (due.empty() || policy.dry_run) return result;
  result.has_acted = true;
  if (policy.takes_lock && std::ranges::any_of(due, needsLock)) {
    RepairPolicy anew = policy;
    anew.observer = nullptr;
    Result<Reconciled> locked = lockAndReconcile(operation, snapshot.service, anew);
    if (locked) locked->has_acted = true;
    if (locked || locked.error().code != Code::kLocked) return locked;
    result.locked_by = locked.error();
  }
  std::map<Stage, std::vector<Drift>> rounds;
  for (Drift& one : due)
    if (one.kind == Wrong::kUnpublished && !result.locked_by)
      rounds[Stage::kHealth].push_back(std::move(one));
    else if (!needsLock(one) || one.signals)
      rounds[stageOf(one.kind)].push_back(std::move(one));
  CCTL_TRY(const RunSetting setting, settingFor(operation, snapshot.service, policy));
  for (const auto& [stage, differences] : rounds) {
    const bool is_health = stage == Stage::kHealth;
    Lease* const ours = is_health ? nullptr : operation.registers.leaseOn(snapshot.service);
    const Execution run =
        ours != nullptr
            ? Execution(operation, *ours, setting)
            : Execution(operation, is_health ? Unfenced::kHealthOnly : Unfenced::kConfigOnly,
                        setting);
    CCTL_CHECK(repair(run, snapshot,
                      {stage, differences, is_health ? planHealth(differences, snapshot) : Plan()},
                      policy, result));
  }
  return result;
}

Result<Reconciled> observeAndReconcile(Operation& operation, const ServiceName& service,
                                       const RepairPolicy& policy) {
  CCTL_TRY(const Snapshot snapshot,
           observeFor(policy.observer != nullptr ? *policy.observer : operation, service, policy,
                      false));
  return reconcile(operation, snapshot, policy);
}

std::vector<std::string> repairLines(const std::vector<Drift>& repaired) {
  std::vector<std::string> lines;
  for (const Drift& one : repaired)
    if (!one.repaired.empty() && !one.isWarning() && stageOf(one.kind) != Stage::kHealth)
      lines.push_back(one.repaired);
  return lines;
}

}  // namespace cctl::ops
