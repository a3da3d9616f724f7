#include "ops/engine/reconcile.h"

#include <algorithm>

#include "base/append.h"
#include "ops/core/observe.h"
#include "ops/engine/deployed.h"
#include "ops/engine/executor.h"
#include "ops/engine/view_checks.h"

namespace cctl::ops {
namespace {

// Most snapshots show nothing that depends on the manifest, which may have to be fetched.
Result<std::vector<StateDifference>> differencesOf(Operation& operation, const Snapshot& snapshot) {
  std::vector<StateDifference> found;
  if (!operation.deployed) found = findDifferences(snapshot, nullptr);
  const auto needs_manifest = [](const StateDifference& one) {
    return one.kind == Wrong::kMissing || one.kind == Wrong::kOutdated;
  };
  if (!operation.deployed && snapshot.lost.empty() && std::ranges::none_of(found, needs_manifest))
    return found;
  CCTL_TRY(const ServiceMap* services, servicesAsDeployed(operation));
  const auto manifest = services->find(snapshot.service);
  return findDifferences(snapshot, manifest == services->end() ? nullptr : &manifest->second);
}

void noteRepaired(Operation& operation, const StateDifference& one, Reconciled& result) {
  result.repaired.push_back(one);
  if (one.isWarning()) operation.events.warning(one.subject(), one.repaired);
}

Result<void> repairHealth(const Execution& run, const Snapshot& snapshot, const RepairRound& round,
                          Reconciled& result) {
  std::set<HostName> caught_up;
  for (const StateDifference& one : round.differences)
    if (one.kind == Wrong::kObsoleteSkip) caught_up.insert(one.host);
  if (!caught_up.empty())
    CCTL_CHECK(recordEdit(run.operation, snapshot.service,
                          forgetSkips(caught_up, snapshot.desired.revision)));
  const Progress progress = execute(run, round.plan);
  if (progress.error) return fail(*progress.error);
  for (const StateDifference& one : round.differences)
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
  for (const StateDifference& one : round.differences) noteRepaired(run.operation, one, result);
  return {};
}

// Only the views of reachable hosts keep an orphan running.
Result<void> runRepairPlan(Operation& operation, Lease& lease, const RunSetting& setting,
                           const RepairRound& round, Reconciled& result) {
  Limits limits = bestEffort();
  limits.tolerates_stale_views = false;
  limits.most_unreachable = unreachableViews(operation, setting.manifest->service).size();
  const Progress progress = execute({operation, lease, setting, limits}, round.plan);
  if (progress.error && progress.error->code != Code::kFailed) return fail(*progress.error);
  const std::vector<InstanceFailure> failures = outcomeOf(progress, limits).failures;
  appendTo(result.failures, failures);
  for (const StateDifference& one : round.differences) {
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
          one.subject(),
          fmt::format("{} on {}: {}",
                      round.stage == Stage::kResume ? "does not come up" : "was not stopped",
                      one.host, failure->problem));
    else
      noteRepaired(operation, one, result);
  }
  return {};
}

Result<void> noteEach(Operation& operation, const RepairRound& round,
                      const std::vector<Result<void>>& done, Reconciled& result) {
  for (size_t i = 0; i < done.size(); ++i) {
    const StateDifference& one = round.differences[i];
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
    case Stage::kReconfigure:  // see reconcileDeeply()
      break;
  }
  return {};
}

ChangeEnd endOfRepairs(const Reconciled& result, bool was_recovery) {
  std::vector<std::string> parts = repairLines(result.repaired);
  if (was_recovery) parts.insert(parts.begin(), "looked after what had not ended");
  const FailoverOutcome& failover = result.failover;
  for (const Move& move : failover.moved)
    parts.push_back(fmt::format(
        "{} moved from {}, {}, to {}", move.id, move.from,
        failover.given_up.contains(move.id) ? "where it kept failing" : "which is down", move.to));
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

Result<Reconciled> reconcileLocked(Operation& operation, Lease& lease, const RepairPolicy& policy) {
  const ServiceName service(lease.service());
  const bool took_over = lease.leftBehind().has_value() && policy.scope.recovers;
  const std::vector<HostName> hosts =
      policy.hosts && !took_over ? *policy.hosts : allHosts(operation.inventory());
  Reconciled result;
  // Each difference is attempted once, so this ends.
  for (std::set<std::string> attempted;;) {
    CCTL_TRY(Snapshot snapshot, observeService(operation, service, hosts));
    snapshot.lock = took_over ? LockStatus::kStale : LockStatus::kFree;
    if (policy.complete) policy.complete(snapshot);
    CCTL_TRY(result.remaining, differencesOf(operation, snapshot));
    std::erase_if(result.remaining,
                  [](const StateDifference& one) { return one.kind == Wrong::kStaleLock; });
    std::vector<StateDifference> due = dueRepairs(result.remaining, policy.scope, attempted);
    if (due.empty()) break;
    if (operation.isCancelled()) return fail(Code::kCancelled, "interrupted");
    CCTL_TRY(const ServiceMap* services, servicesAsDeployed(operation));
    const Execution run(operation, lease, plainSetting(operation, *services, service),
                        bestEffort());
    const RepairRound round = planRepair(std::move(due), snapshot, run.manifest().upgrade);
    for (const StateDifference& one : round.differences) attempted.insert(one.key());
    CCTL_CHECK(repair(run, snapshot, round, policy, result));
  }
  for (const StateDifference& one : result.remaining)
    if (one.kind == Wrong::kInterrupted && policy.scope.kinds.contains(one.kind))
      operation.warnOnce(one.subject(), one.problem);
  return result;
}

Result<Reconciled> lockAndReconcile(Operation& operation, const ServiceName& service,
                                    const RepairPolicy& policy) {
  CCTL_TRY(const auto change,
           Change::begin(operation, {policy.action, {service}, policy.lock_wait, ""}));
  Result<Reconciled> result = reconcileLocked(operation, change->lease(service), policy);
  if (!result) {
    change->finish(ChangeEnd::of(result.error()));
    return result;
  }
  const bool was_recovery =
      change->leftBehind(service) ||
      std::ranges::any_of(result->repaired, [](const auto& one) { return one.is_recovery; });
  const ChangeEnd end = endOfRepairs(*result, was_recovery);
  if (end.detail.empty()) change->leaveUnrecorded(service);
  change->finish(end);
  return result;
}

Result<Reconciled> reconcile(Operation& operation, const Snapshot& snapshot,
                             const RepairPolicy& policy) {
  Reconciled result;
  CCTL_TRY(result.remaining, differencesOf(operation, snapshot));
  std::vector<StateDifference> due = dueRepairs(result.remaining, policy.scope);
  if (policy.dry_run) result.repaired = due;
  if (due.empty() || policy.dry_run) return result;
  if (policy.takes_lock &&
      std::ranges::any_of(due, [](const auto& one) { return needsLock(one.kind); })) {
    Result<Reconciled> locked = lockAndReconcile(operation, snapshot.service, policy);
    if (locked || locked.error().code != Code::kLocked) return locked;
    result.was_locked = true;
  }
  std::erase_if(due, [&](const StateDifference& one) {
    return needsLock(one.kind) && (one.kind != Wrong::kUnpublished || result.was_locked);
  });
  const Execution run(operation, Unfenced::kHealthOnly, plainSetting(operation, snapshot.service));
  CCTL_CHECK(repairHealth(run, snapshot, {Stage::kHealth, due, planHealth(due, snapshot)}, result));
  return result;
}

std::vector<std::string> repairLines(const std::vector<StateDifference>& repaired) {
  std::vector<std::string> lines;
  for (const StateDifference& one : repaired)
    if (!one.repaired.empty() && !one.isWarning() && needsLock(one.kind))
      lines.push_back(one.repaired);
  return lines;
}

}  // namespace cctl::ops
