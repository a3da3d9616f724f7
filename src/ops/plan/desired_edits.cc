#include "ops/plan/desired_edits.h"

#include <algorithm>

#include "model/plan/first_batch.h"
#include "ops/plan/targets.h"

namespace cctl::ops {
namespace {

// Of an interrupted rollout, the earlier waves stay; of a move, nothing does.
bool isUndone(const Planned& planned, const PlanOutcome& outcome) {
  const Code code = outcome.error->code;
  const bool was_first = outcome.ended_as_before && planned.snapshot.desired.rolling_to.empty();
  return code == Code::kRolledBack ||
         (code == Code::kCancelled && (planned.intent.isMove() || was_first));
}

// A failure leaves an earlier, interrupted rollout open. Recovery decides whether that has ended.
void closeMarks(const Planned& planned, bool has_failed, Desired& desired) {
  const Desired& before = planned.snapshot.desired;
  const bool as_before = planned.leavesRolloutOpen() || has_failed;
  desired.rolling_to = as_before ? before.rolling_to : "";
  desired.rolling_by = as_before ? before.rolling_by : "";
  desired.rolling_back_to = as_before ? before.rolling_back_to : "";
  desired.canary = as_before ? before.canary : "";
  desired.targets.open = as_before ? before.targets.open : std::nullopt;
  if (as_before && isOpen(before)) desired.changes.begun = before.changes.begun;
}

ChangeMark changeMarkOf(const Planned& planned) {
  ChangeMark mark = planned.intent.change;
  mark.spec = planned.intent.setting.digest();
  mark.replaced = planned.snapshot.desired.spec_digest;
  mark.ends_at_canary = planned.intent.canary_only.has_value();
  if (const Desired& before = planned.snapshot.desired;
      planned.intent.is_recovery && !planned.intent.isRollback())
    mark.crashed = isUnprovenFix(before) ? before.changes.last->crashed : before.spec_digest;
  // A rollback that only repeats a finished one leaves the decision with whoever has made it.
  if (const std::optional<ChangeMark> done = finishedRollbackOf(planned.snapshot.desired);
      done && mark.isRollback() && done->spec == mark.spec) {
    mark.by = done->by;
    mark.at = done->at;
  }
  return mark;
}

void commitMarks(const Planned& planned, Desired& desired) {
  if (planned.intent.isMove()) return;
  desired.settings = planned.intent.settings;
  const ChangeMark mark = changeMarkOf(planned);
  if (planned.intent.is_undoable)
    desired.changes = {.last = mark};
  else if (mark.spec == mark.replaced &&
           planned.intent.setting.values != deployedTarget(planned.snapshot.desired).values)
    desired.changes.has_newer_values = true;
  desired.changes.begun = mark.isRollback() ? std::optional(mark) : std::nullopt;
}

void markCaughtUp(int index, Desired& desired) {
  desired.targets.behind.erase(index);
  desired.targets.failed.erase(index);
}

OpenRollout openRolloutOf(const Planned& planned) {
  const Desired& before = planned.snapshot.desired;
  const std::optional<OpenRollout>& earlier = before.targets.open;
  OpenRollout open{planned.intent.setting.target(), planned.intent.application};
  if (earlier && open.application.empty()) open.application = earlier->application;
  if (earlier && earlier->target == open.target)
    return {open.target, open.application, earlier->canaries, earlier->is_opaque};
  const bool changes_only_values =
      open.target.spec == before.spec_digest && open.target != deployedTarget(before);
  const bool hides_earlier =
      earlier && (earlier->is_opaque || earlier->target.version == before.version);
  open.is_opaque =
      !before.version.empty() && (planned.plan.empty() || changes_only_values || hides_earlier);
  return open;
}

// For each placed instance of which the rollout knows it: whether it has the rollout's target.
std::map<int, bool> findReached(const Planned& planned, const PlanOutcome& outcome,
                                const Desired& desired) {
  std::map<int, bool> reached;
  for (const ObservedInstance& one : planned.snapshot.compared)
    if (one.current && isPlacedOn(desired, one.id.index, one.host))
      reached[one.id.index] = one.up_to_date;
  for (const auto& [id, running] : outcome.results.started)
    if (isPlacedOn(desired, id.index, running.host))
      reached[id.index] = !outcome.lost.contains(running.host);
  return reached;
}

void commitCanaries(const Planned& planned, const PlanOutcome& outcome, Desired& desired) {
  desired.canary = desired.unfinished();
  if (!desired.targets.open) return;
  for (const auto& [index, is_reached] : findReached(planned, outcome, desired))
    if (is_reached || outcome.results.started.contains({planned.intent.service(), index}))
      desired.targets.open->canaries.insert(index);
}

void commitTargets(const Planned& planned, const PlanOutcome& outcome, Desired& desired) {
  const std::map<int, bool> reached = findReached(planned, outcome, desired);
  for (const auto& [index, is_reached] : reached)
    if (is_reached) markCaughtUp(index, desired);
  if (planned.intent.isMove()) return;
  const Desired& before = planned.snapshot.desired;
  const bool is_unchanged = before.targets.values && before.rolling_to.empty() &&
                            deployedTarget(before) == planned.intent.setting.target();
  desired.targets = {.values = planned.intent.setting.values, .open = desired.targets.open};
  for (const auto& [index, host] : desired.placement)
    if (reached.contains(index) ? !reached.at(index)
                                : !is_unchanged || before.targets.behind.contains(index))
      desired.targets.behind.insert(index);
  for (const InstanceFailure& one : outcome.failures)
    if (!one.unreachable && desired.targets.behind.contains(one.id.index))
      desired.targets.failed.insert(one.id.index);
  if (planned.intent.is_recovery && !desired.targets.behind.empty())
    desired.targets.recovery_keeps = planned.intent.manifest().upgrade.min_serving;
}

void removePlace(int index, Desired& desired) {
  desired.placement.erase(index);
  desired.held.erase(index);
  markCaughtUp(index, desired);
}

// What a rollout changes besides its spec and the hosts of its instances.
void recordCount(const Intent& intent, Desired& desired) {
  desired.held.insert(intent.stay_stopped.begin(), intent.stay_stopped.end());
  if (intent.isAddition()) desired.scale = intent.scale;
}

// A new place may have been written although the write reported an error.
void restorePlaces(const Planned& planned, const PlanOutcome& outcome, Desired& desired) {
  const std::map<int, std::string>& before = planned.snapshot.desired.placement;
  for (const Placed& one : outcome.results.relocated)
    if (before.contains(one.instance.index))
      desired.placement[one.instance.index] = before.at(one.instance.index);
  for (const Placed& one : planned.intent.instances)
    if (!before.contains(one.instance.index)) removePlace(one.instance.index, desired);
  desired.scale = planned.snapshot.desired.scale;
}

// Until its handover is recorded, an instance belongs where its data is.
const std::string& firstPlaceOf(const Intent& intent, const Placed& one) {
  const auto handover = intent.handovers.find(one.instance);
  return (handover == intent.handovers.end() ? one.host : handover->second.from).str();
}

// The recorded count is that of the instances that remain.
void dropFailedAdditions(const Intent& intent, const PlanOutcome& outcome, Desired& desired) {
  for (const Placed& one : intent.instances)
    if (outcome.failedAt(one)) removePlace(one.instance.index, desired);
  const int count = static_cast<int>(desired.placement.size());
  const int base = intent.manifest().place.count.value_or(count);
  desired.scale =
      count == base ? std::nullopt : std::optional(Scale{count, base, intent.change.by});
}

void commitPlaces(const Intent& intent, const PlanOutcome& outcome, Desired& desired) {
  std::set<int> placed;
  for (const Placed& one : intent.instances) {
    const int index = one.instance.index;
    placed.insert(index);
    // A handover records itself.
    const bool has_arrived = !intent.skips(one.host) && !outcome.failedAt(one) &&
                             !intent.handovers.contains(one.instance);
    if (has_arrived || !desired.placement.contains(index))
      desired.placement[index] = firstPlaceOf(intent, one);
  }
  for (const int index : intent.released) desired.held.erase(index);
  recordCount(intent, desired);
  if (intent.isAddition()) dropFailedAdditions(intent, outcome, desired);
  if (intent.isMove()) return;
  desired.scale = intent.scale;
  std::erase_if(desired.placement, [&](const auto& one) { return !placed.contains(one.first); });
  std::erase_if(desired.held, [&](const auto& one) { return !placed.contains(one.first); });
  desired.prefers_nat |= desired.version.empty();
  desired.version = intent.setting.version.str();
  desired.missed_version.clear();
  desired.data_of = intent.manifest().data_of.str();
  desired.spec_digest = intent.setting.digest();
  const ServiceName application = intent.setting.inventory->applicationOf(intent.service());
  desired.application = application == intent.service() ? "" : application.str();
}

// An instance that failed where it belongs has had its try, so its host is not recorded.
void commitSkips(const Planned& planned, const PlanOutcome& outcome, Desired& desired) {
  std::set<HostName> missed = outcome.lost;
  missed.insert(planned.intent.skipped.begin(), planned.intent.skipped.end());
  if (!planned.intent.isMove() && missed.empty())
    for (const auto& [host, state] : planned.snapshot.hosts) desired.left_on.erase(host.str());
  for (const InstanceFailure& one : outcome.failures)
    if (!isPlacedOn(desired, one.id.index, one.host)) missed.insert(one.host);
  for (const auto& [id, host] : placementOf(planned.intent.service(), planned.snapshot.desired))
    if (!planned.snapshot.hosts.contains(host) && !isPlacedOn(desired, id.index, host))
      missed.insert(host);  // this inventory lacks it
  recordSkips(missed).apply(desired);
  std::vector<std::string>& replaced = desired.replaced;
  const Desired& before = planned.snapshot.desired;
  for (const std::string& old : {before.spec_digest, before.rolling_to})
    if (!old.empty() && old != desired.spec_digest && old != desired.version)
      replaced.insert(replaced.begin(), old);
  replaced.resize(desired.left_on.empty() ? 0 : std::min(replaced.size(), kMostGood));
}

// Whether the rollout has replaced a fix whose watch had ended early, but which had then lasted.
bool replacesLastingFix(const Planned& planned) {
  const Snapshot& before = planned.snapshot;
  const auto has_lasted = [&](const auto& placed) {
    const HostName host(placed.second);
    const protocol::InstanceStatus* one = before.current(host, placed.first);
    return one != nullptr && one->spec_digest == before.desired.spec_digest &&
           one->state == protocol::InstanceState::kReady && one->restarts == 0 &&
           before.hosts.at(host).now - one->since >= watchOfRecovery(planned.intent.manifest());
  };
  return !planned.intent.isRollback() && isUnprovenFix(before.desired) &&
         planned.intent.setting.digest() != before.desired.spec_digest &&
         !before.desired.placement.empty() &&
         std::ranges::all_of(before.desired.placement, has_lasted);
}

void commitRollout(const Planned& planned, const PlanOutcome& outcome, WallTime now,
                   Desired& desired) {
  const auto was_asked = [&](const HostName& host) {
    return planned.snapshot.hosts.contains(host) && !outcome.lost.contains(host);
  };
  if (planned.intent.canary_only && !outcome.error) {
    if (!planned.leavesCanary()) return;
    commitCanaries(planned, outcome, desired);
    return endMoves(desired, was_asked);
  }
  const bool has_ended = !outcome.error || isUndone(planned, outcome);
  if (has_ended) closeMarks(planned, outcome.error.has_value(), desired);
  if (outcome.went_through) {
    commitPlaces(planned.intent, outcome, desired);
    commitSkips(planned, outcome, desired);
    commitTargets(planned, outcome, desired);
    commitMarks(planned, desired);
    if (const Desired& before = planned.snapshot.desired; replacesLastingFix(planned))
      recordGood(desired, {before.version, before.spec_digest, now});
    if (provesSpec(planned, outcome) &&
        (planned.intent.isRollback() || planned.watchAfterCommit() == Millis(0)))
      recordGood(desired, {desired.version, desired.spec_digest, now});
  } else if (has_ended) {
    restorePlaces(planned, outcome, desired);
  }
  endMoves(desired, was_asked);
  if (desired.version.empty() && desired.rolling_to.empty()) desired.placement.clear();
}

void moveTo(int index, const std::string& host, Desired& desired) {
  std::string& placed = desired.placement[index];
  if (!placed.empty() && placed != host) desired.left_on.insert(placed);
  placed = host;
}

}  // namespace

// A move proves a spec only if all of the service was stopped before.
bool provesSpec(const Planned& planned, const PlanOutcome& outcome) {
  const auto blames_host = [&](const InstanceFailure& one) {
    return one.unreachable || planned.intent.is_recovery || planned.intent.unfit.contains(one.host);
  };
  return !outcome.error && (countReady(planned, outcome) > 0 || planned.intent.instances.empty()) &&
         (!planned.intent.isMove() || planned.snapshot.published.empty()) &&
         std::ranges::all_of(outcome.failures, blames_host);
}

DesiredEdit beginRollout(const Planned& planned, std::string by) {
  return {[&planned, by = std::move(by)](Desired& desired) {
    const Intent& intent = planned.intent;
    if (!planned.leavesRolloutOpen()) {
      desired.rolling_to = intent.setting.version.str();
      desired.rolling_by = by;
      desired.canary.clear();
      desired.rolling_back_to = intent.isRollback() ? intent.setting.digest() : "";
    }
    if (!intent.isMove()) {
      desired.targets.open = openRolloutOf(planned);
      desired.targets.open->moves_data = std::ranges::any_of(
          intent.handovers, [](const auto& one) { return one.second.copies_data; });
      desired.changes.begun = changeMarkOf(planned);
    }
    desired.changes.restores = std::ranges::any_of(
        intent.handovers, [](const auto& one) { return one.second.restore.has_value(); });
    for (const Placed& one : intent.instances) {
      if (intent.isAddition())
        desired.targets.behind.insert(one.instance.index);
      else if (intent.isMove())
        desired.moving[one.instance.index] = one.host.str();
      desired.placement.try_emplace(one.instance.index, firstPlaceOf(intent, one));
    }
    recordCount(intent, desired);
  }};
}

std::optional<DesiredEdit> commitChange(const Planned& planned, const PlanOutcome& outcome,
                                        WallTime now) {
  const Intent& intent = planned.intent;
  if (intent.isRollout())
    return DesiredEdit{
        [&, now](Desired& desired) { commitRollout(planned, outcome, now, desired); }};
  if (intent.action == Action::kStop && !outcome.lost.empty()) return recordSkips(outcome.lost);
  if (intent.action != Action::kRemove || outcome.error) return std::nullopt;
  std::set<HostName> uncleared(intent.skipped.begin(), intent.skipped.end());
  for (const auto& [host, error] : planned.snapshot.failed) uncleared.insert(host);
  for (const InstanceFailure& one : outcome.failures) uncleared.insert(one.host);
  return keepOnly(std::move(uncleared));
}

DesiredEdit recordPlaces(Placement places) {
  return {[places = std::move(places)](Desired& desired) {
    for (const Placed& one : places) desired.placement[one.instance.index] = one.host.str();
  }};
}

DesiredEdit recordMoves(std::vector<Move> moves) {
  return {[moves = std::move(moves)](Desired& desired) {
    for (const Move& move : moves) {
      desired.placement[move.id.index] = move.to.str();
      if (move.from != move.to) desired.left_on.insert(move.from.str());
      markCaughtUp(move.id.index, desired);
    }
  }};
}

DesiredEdit recordScale(std::optional<Scale> scale, Placement removed) {
  return {[scale = std::move(scale), removed = std::move(removed)](Desired& desired) {
    desired.scale = scale;
    for (const auto& [id, host] : removed) {
      removePlace(id.index, desired);
      desired.left_on.insert(host.str());
    }
  }};
}

DesiredEdit recordRequest(MarkStep mark, Held held) {
  return {[mark = std::move(mark), held = std::move(held)](Desired& desired) {
    recordSkips(mark.unreached).apply(desired);
    // Without a spec, what is left of the service is to be removed, and never started.
    if (mark.as == MarkStep::As::kRetired) return desired.spec_digest.clear();
    for (const InstanceId& id : mark.items) {
      desired.held.erase(id.index);
      if (mark.as == MarkStep::As::kStopped) desired.held[id.index] = held;
    }
  }};
}

DesiredEdit recordRenewals(std::set<int> started, std::set<int> failed) {
  return {[started = std::move(started), failed = std::move(failed)](Desired& desired) {
    for (const int index : started) {
      markCaughtUp(index, desired);
      desired.held.erase(index);
    }
    for (const int index : failed)
      if (desired.targets.behind.contains(index)) desired.targets.failed.insert(index);
  }};
}

DesiredEdit recordTaskRun(std::optional<TaskRun> run) {
  return {[run = std::move(run)](Desired& desired) {
    desired.task_run = run;
    if (desired.task_run) desired.task_run->deployed = desired.version;
  }};
}

DesiredEdit recordProven(GoodSpec good) {
  return {[good = std::move(good)](Desired& desired) { recordGood(desired, good); }};
}

DesiredEdit adoptLostDeploy(GoodSpec deployed) {
  return {[deployed = std::move(deployed)](Desired& desired) {
    desired.version = deployed.version;
    desired.spec_digest = deployed.spec;
    desired.missed_version.clear();
    desired.targets = {};
    recordGood(desired, deployed);
  }};
}

DesiredEdit recordSkips(std::set<HostName> hosts) {
  return {[hosts = std::move(hosts)](Desired& desired) {
    for (const HostName& host : hosts) desired.left_on.insert(host.str());
  }};
}

DesiredEdit forgetSkips(std::set<HostName> hosts, uint64_t revision) {
  return {[hosts = std::move(hosts), revision](Desired& desired) {
    if (revision != 0 && desired.revision != revision) return;
    for (const HostName& host : hosts) desired.left_on.erase(host.str());
  }};
}

DesiredEdit recordMissedDeploy(std::string version, const Desired& seen) {
  return {[version = std::move(version), seen](Desired& desired) {
    if (desired.spec_digest == seen.spec_digest && desired.good == seen.good &&
        desired.rolling_to == seen.rolling_to)
      desired.missed_version = version;
  }};
}

DesiredEdit recordDeadAddress(bool is_dead) {
  return {[is_dead](Desired& desired) { desired.has_dead_address = is_dead; }};
}

DesiredEdit recordDifferences(std::vector<Drift> differences, const Snapshot& snapshot) {
  return {[differences = std::move(differences), &snapshot](Desired& desired) {
    for (const Drift& one : differences) {
      if (one.kind == Wrong::kUnrecordedStop) desired.held[one.id.index] = one.held;
      if (one.kind == Wrong::kUnrecordedStart) desired.held.erase(one.id.index);
      if (one.kind == Wrong::kUnrecordedMove) moveTo(one.id.index, one.host.str(), desired);
      if (one.kind == Wrong::kApart)
        recordMoves({{one.id, one.host, *snapshot.data_host}}).apply(desired);
      if (one.kind != Wrong::kInterrupted) continue;
      desired.rolling_to.clear();
      desired.rolling_by.clear();
      desired.targets.open.reset();
      endMoves(desired, [&](const HostName& host) { return snapshot.hosts.contains(host); });
      if (desired.version.empty()) desired.placement.clear();
    }
  }};
}

DesiredEdit recordArrivals(const Snapshot& snapshot) {
  return {[&snapshot](Desired& desired) {
    for (const Endpoint& one : snapshot.published)
      if (const auto to = desired.moving.find(one.instance.index);
          to != desired.moving.end() && to->second == one.host.str())
        moveTo(to->first, to->second, desired);
    endMoves(desired, [&](const HostName& host) { return snapshot.hosts.contains(host); });
  }};
}

DesiredEdit keepOnly(std::set<HostName> uncleared) {
  return {[uncleared = std::move(uncleared)](Desired& desired) {
    const auto is_cleared = [&](const std::string& host) {
      return !uncleared.contains(HostName(host));
    };
    desired.spec_digest.clear();
    desired.scale.reset();
    std::erase_if(desired.placement, [&](const auto& one) { return is_cleared(one.second); });
    std::erase_if(desired.left_on, is_cleared);
  }};
}

DesiredEdit forgetGoodExcept(std::set<std::string> versions) {
  return {[versions = std::move(versions)](Desired& desired) {
    std::erase_if(desired.good,
                  [&](const GoodSpec& good) { return !versions.contains(good.version); });
  }};
}

DesiredEdit recordAwaitsRestore(bool awaits) {
  return {[awaits](Desired& desired) { desired.awaits_restore = awaits; }};
}

DesiredEdit recordRefusals(std::set<int> cleared, std::set<int> refusing, std::string digest) {
  return {[cleared = std::move(cleared), refusing = std::move(refusing),
           digest = std::move(digest)](Desired& desired) {
    std::erase_if(desired.refused_by, [&](int index) {
      return cleared.contains(index) || desired.held.contains(index) ||
             !desired.placement.contains(index);
    });
    desired.refused_by.insert(refusing.begin(), refusing.end());
    if (!refusing.empty()) desired.refused_endpoints = digest;
    if (desired.refused_by.empty()) desired.refused_endpoints.clear();
  }};
}

}  // namespace cctl::ops
