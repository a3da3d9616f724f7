#include "ops/plan/repair_plan.h"

#include <algorithm>

namespace cctl::ops {
namespace {

// The table of repairs.
const std::map<Wrong, Stage>& stages() {
  static const std::map<Wrong, Stage> table = {
      {Wrong::kStaleLock, Stage::kRecord},        // taking the lock over is the repair
      {Wrong::kUnrecordedStop, Stage::kRecord},   // withdraw, and record the stop
      {Wrong::kUnrecordedStart, Stage::kRecord},  // publish, and record the start
      {Wrong::kUnrecordedMove, Stage::kRecord},   // record the new host
      {Wrong::kApart, Stage::kRecord},            // withdraw, and record the owner's host
      {Wrong::kUnpublished, Stage::kRecord},      // publish
      {Wrong::kRunsStopped, Stage::kStop},        // withdraw, drain, stop
      {Wrong::kOrphan, Stage::kStop},             // withdraw, drain, remove
      {Wrong::kLost, Stage::kMove},               // start on another host, record, publish
      {Wrong::kGivenUp, Stage::kMove},            // the same, once
      {Wrong::kNotStarted, Stage::kResume},       // start, publish
      {Wrong::kMissing, Stage::kRoll},            // as a deploy of this instance
      {Wrong::kOutdated, Stage::kRoll},           // the same, once
      {Wrong::kInterrupted, Stage::kClose},       // clear the record of the rollout
      {Wrong::kHealth, Stage::kHealth},           // publish as ready or unhealthy
      {Wrong::kAddress, Stage::kHealth},          // publish the new address
      {Wrong::kObsoleteSkip, Stage::kHealth},     // clear the record
      {Wrong::kUnstaged, Stage::kStage},          // copy from a host that has it
      {Wrong::kStaleSettings, Stage::kSettings},  // push the inventory's
      {Wrong::kStaleRoutes, Stage::kRoutes},      // record the deployed ones, and push them
      {Wrong::kStaleRendering, Stage::kReconfigure},
  };
  return table;
}

Plan planStops(const std::vector<Drift>& differences, const Upgrade& upgrade) {
  WithdrawStep withdraw;
  DrainStep drain{{}, upgrade.drain, true};
  StopStep stop;
  ForgetStep forget;
  std::map<std::string, HoldStep> holds;  // by operator
  std::set<Placed> removed;
  for (const Drift& one : differences) {
    const OldGeneration old{one.id, one.host, one.generation};
    if (one.withdraws) withdraw.items.push_back(one.id);
    if (one.withdraws || one.kind == Wrong::kOrphan) drain.items.push_back(old);
    if (one.kind == Wrong::kRunsStopped && one.generation != 0)
      holds.try_emplace(one.held.by, HoldStep{{}, one.held.by})
          .first->second.items.push_back({one.id, one.host});
    else if (one.kind == Wrong::kOrphan && !one.removes)
      stop.items.push_back(old);
    else if (one.removes && removed.insert({one.id, one.host}).second)
      forget.items.push_back(old);
  }
  std::vector<Step> steps = {withdraw, drain, stop, forget};
  for (const auto& [by, hold] : holds) steps.emplace_back(hold);
  return planOf(std::move(steps));
}

Plan planResumes(const std::vector<Drift>& differences) {
  StartExistingStep start;
  for (const Drift& one : differences) start.items.push_back({one.id, one.host, one.generation});
  return planOf({start, PublishStep{instancesOf(start.items)}});
}

Plan planRecords(const std::vector<Drift>& differences) {
  RecordStep record;
  for (const Drift& one : differences)
    if (one.withdraws || one.endpoint) record.items.push_back(one.id);
  repairEndpoints(differences, record.entries);
  return planOf({record});
}

}  // namespace

std::set<Wrong> everyKindExcept(const std::set<Wrong>& excluded) {
  std::set<Wrong> kinds;
  for (const auto& [kind, stage] : stages())
    if (!excluded.contains(kind)) kinds.insert(kind);
  return kinds;
}

Stage stageOf(Wrong kind) { return stages().at(kind); }

bool needsLock(const Drift& difference) {
  const Stage stage = stageOf(difference.kind);
  return stage < Stage::kHealth || stage == Stage::kStage || difference.signals;
}

std::vector<Drift> dueRepairs(const std::vector<Drift>& differences, const RepairScope& scope,
                              const std::set<std::string>& attempted) {
  std::vector<Drift> due;
  for (const Drift& one : differences) {
    const bool is_confirmed = one.kind == Wrong::kOrphan && (scope.confirmed.contains(one.id) ||
                                                             one.host == scope.confirmed_host);
    const bool is_in_scope =
        scope.kinds.contains(one.kind) && (scope.recovers || !one.is_from_interruption);
    if ((is_confirmed || (is_in_scope && one.is_repairable)) && one.due_in == Millis(0) &&
        !attempted.contains(one.key()))
      due.push_back(one);
  }
  // The health of an entry that is about to be replaced says nothing about its successor.
  std::set<InstanceId> replaced;
  for (const Drift& one : due)
    if (one.kind == Wrong::kUnpublished) replaced.insert(one.id);
  std::erase_if(due, [&](const Drift& one) {
    return one.kind == Wrong::kHealth && replaced.contains(one.id);
  });
  return due;
}

Plan planHealth(const std::vector<Drift>& differences, const Snapshot& snapshot) {
  SwapStep swap{{}, {snapshot.endpoints_revision, snapshot.published}};
  for (const Drift& one : differences)
    if (one.endpoint) swap.items.push_back(one.id);
  repairEndpoints(differences, swap.list.endpoints);
  return planOf({std::move(swap)});
}

RepairRound planRepair(std::vector<Drift> due, const Snapshot& snapshot, const Upgrade& upgrade) {
  RepairRound round{Stage::kReconfigure, {}, {}};
  for (const Drift& one : due) round.stage = std::min(round.stage, stages().at(one.kind));
  std::erase_if(due, [&](const Drift& one) { return stages().at(one.kind) != round.stage; });
  if (round.stage == Stage::kRecord) round.plan = planRecords(due);
  if (round.stage == Stage::kHealth) round.plan = planHealth(due, snapshot);
  if (round.stage == Stage::kStop) round.plan = planStops(due, upgrade);
  if (round.stage == Stage::kResume) round.plan = planResumes(due);
  round.differences = std::move(due);
  return round;
}

void repairEndpoints(const std::vector<Drift>& differences, std::vector<Endpoint>& endpoints) {
  std::map<InstanceId, Endpoint> all;
  for (Endpoint& one : endpoints) all.emplace(one.instance, std::move(one));
  for (const Drift& one : differences) {
    if (one.withdraws) all.erase(one.id);
    if (!one.endpoint) continue;
    Endpoint& entry = all.try_emplace(one.id, *one.endpoint).first->second;
    if (one.kind == Wrong::kHealth) {
      entry.state = one.endpoint->state;
      entry.silent = one.endpoint->silent;
      entry.degraded = one.endpoint->degraded;
    } else if (one.kind == Wrong::kAddress) {
      entry.address = one.endpoint->address;
    } else {
      entry = *one.endpoint;
    }
  }
  endpoints.clear();
  for (auto& [id, one] : all) endpoints.push_back(std::move(one));
}

}  // namespace cctl::ops
