#include "ops/engine/replacements.h"

#include <algorithm>
#include <mutex>

#include "model/place/relocation.h"
#include "ops/core/probe.h"
#include "ops/effects/name_push.h"
#include "ops/engine/executor.h"
#include "ops/engine/instance_repair.h"
#include "ops/placement/occupancy.h"
#include "ops/plan/handovers.h"
#include "ops/plan/targets.h"
#include "ops/rendering/deployed.h"
#include "ops/secrets/secret_values.h"
#include "ops/state/supervision.h"

namespace cctl::ops {
namespace {

// The registry must confirm that a host is down, and neither the pause nor the brake may be on. The
// findings of witnesses were renewed under the lock.
Result<Placement> confirmedLosses(Operation& operation, const Snapshot& snapshot,
                                  const std::vector<Drift>& differences,
                                  const FailoverSetting& setting,
                                  const std::set<HostName>& drained) {
  CCTL_TRY(const std::set<HostName> down, readDownHosts(operation.registers));
  CCTL_TRY(const FailoverSwitch state, readFailoverSwitch(operation.registers));
  Placement lost;
  if (!state.paused_by.empty() ||
      !brakeReason(down, operation.inventory().hosts.size(), state, drained).empty())
    return lost;
  for (const Drift& one : differences)
    if (one.kind == Wrong::kLost ? down.contains(one.host) || !snapshot.lost.contains(one.host)
                                 : !setting.tried.contains(one.id))
      lost.push_back({one.id, one.host});
  return lost;
}

// An earlier copy on the new host may hold the instance's ports and data.
Plan planReplacement(Operation& operation, const Snapshot& snapshot, const Move& move) {
  StopStep earlier;
  const Endpoint* published = snapshot.endpointOf(move.id.index);
  const auto report = reportOf(operation.fleet, move.to, snapshot.service.str(), operation.cancel);
  if (report && (published == nullptr || published->host != move.to))
    for (const protocol::InstanceStatus& status : report->instances)
      if (status.index == move.id.index && status.wanted)
        earlier.items.push_back({move.id, move.to, status.generation});
  Plan plan;
  plan.waves = {{"", {earlier}}, {"", {StartStep{{{move.id, move.to}}}}}};
  return plan;
}

// Each commit rewrites two registers and is pushed to every host. Replacements that become ready
// within a moment of each other, or during a commit, therefore share one.
class Committer {
 public:
  Committer(const Execution& run, const FailoverSetting& setting, size_t count,
            FailoverOutcome& outcome)
      : run_(run), setting_(setting), outcome_(outcome), starting_(count) {}

  void fail(InstanceFailure failure) {
    const std::lock_guard lock(mutex_);
    --starting_;
    outcome_.failures.push_back(std::move(failure));
  }

  void commit(const Move& move, const Running& running) {
    std::unique_lock lock(mutex_);
    --starting_;
    waiting_.items.push_back(move);
    ready_.results.started[move.id] = running;
    if (std::exchange(is_busy_, true)) return;
    while (!waiting_.items.empty()) {
      gather(lock);
      const Plan plan = planOf({std::exchange(waiting_, {{}, false})});
      Progress batch = std::exchange(ready_, {});
      lock.unlock();
      batch = execute(run_, plan, std::move(batch));
      for (const Move& done : batch.results.handed_over)
        if (!batch.error && !outcome_.given_up.contains(done.id)) setting_.on_replaced(done);
      lock.lock();
      const Results& results = batch.results;
      if (batch.error) error = batch.error;
      if (!batch.error) outcome_.moved.append_range(results.handed_over);
      outcome_.failures.append_range(results.failures);
    }
    is_busy_ = false;
  }

  std::optional<Error> error;  // read it after the last commit()

 private:
  void gather(std::unique_lock<std::mutex>& lock) const {
    constexpr int kMostPauses = 10;
    for (int i = 0; i < kMostPauses && starting_ > 0; ++i) {
      lock.unlock();
      (void)run_.operation.runtime().sleep(Millis(10), nullptr);
      lock.lock();
    }
  }

  const Execution& run_;
  const FailoverSetting& setting_;
  FailoverOutcome& outcome_;
  std::mutex mutex_;
  size_t starting_;
  CommitMoveStep waiting_{{}, false};
  Progress ready_;
  bool is_busy_ = false;
};

void removeFrom(const Execution& run, const InstanceId& id, const HostName& host) {
  execute(run, planOf({ForgetStep{{{id, host}}}}));  // what stays is an orphan
}

Result<void> replaceAll(Operation& operation, Lease& lease, const Snapshot& snapshot,
                        const RunSetting& deployed, const std::vector<Move>& moves,
                        const FailoverSetting& setting, FailoverOutcome& outcome) {
  Execution run(operation, lease, deployed);
  run.push_moved = setting.on_published;
  run.last_job_reports = &setting.job_reports;
  std::set<HostName> distinct;
  for (const Move& move : moves) distinct.insert(move.to);
  const std::vector<HostName> targets(distinct.begin(), distinct.end());
  const std::vector<Result<void>> staged = stageOn(operation, deployed, targets);
  Committer committer(run, setting, moves.size(), outcome);
  operation.runtime().forEach(moves.size(), operation.fleet.forks(), [&](size_t i) {
    const Move& move = moves[i];
    const Result<void>& has_release = staged[static_cast<size_t>(
        std::lower_bound(targets.begin(), targets.end(), move.to) - targets.begin())];
    if (!has_release) return committer.fail(failureOf(move.id, move.to, has_release.error()));
    const Progress progress = execute(run, planReplacement(operation, snapshot, move));
    if (!progress.error && progress.results.failures.empty())
      return committer.commit(move, progress.results.started.at(move.id));
    const InstanceFailure failure = progress.error ? failureOf(move.id, move.to, *progress.error)
                                                   : progress.results.failures.front();
    if (!failure.unreachable) removeFrom(run, move.id, move.to);
    committer.fail(failure);
  });
  if (committer.error) return fail(*committer.error);
  if (operation.isCancelled()) return fail(Code::kCancelled, "interrupted");
  // A target that was lost may have started its replacement.
  std::set<HostName> lost;
  for (const InstanceFailure& one : outcome.failures)
    if (one.unreachable) lost.insert(one.host);
  if (!lost.empty()) CCTL_CHECK(recordEdit(operation, snapshot.service, recordSkips(lost)));
  for (const Move& move : outcome.moved)
    if (outcome.given_up.contains(move.id)) removeFrom(run, move.id, move.from);
  return {};
}

Result<FailoverTargets> reserveTargets(Operation& operation, const RunSetting& current,
                                       const Placement& placement, const Placement& lost,
                                       const FailoverSetting& setting,
                                       const std::set<HostName>& drained) {
  const Manifest& manifest = *current.manifest;
  const Footprint footprint = footprintOf(manifest);
  CCTL_TRY(const auto without_secrets,
           findHostsWithoutSecrets(operation, *current.inventory, manifest, SecretsFrom::kHosts));
  FailoverTargets targets;
  std::vector<Shortage> shortages;
  const auto choose = [&](const Occupancy& occupancy) {
    targets = chooseFailoverTargets({.inventory = *current.inventory,
                                     .manifest = manifest,
                                     .occupancy = occupancy,
                                     .avoided = setting.failed_on,
                                     .without_secrets = without_secrets},
                                    placement, lost);
    Placement moved;
    for (const HostChoice& choice : targets.choices) moved.push_back(choice.placed);
    shortages = findShortages(occupancy, {manifest.service, placement, footprint,
                                          withMoved(placement, moved), footprint});
    return targets.moves;
  };
  if (setting.reserve) {
    setting.reserve(drained, choose);
  } else {
    CCTL_TRY(const ServiceMap* services, servicesAsDeployed(operation));
    CCTL_TRY(const Occupancy occupancy, readOccupancy(operation, footprintsOf(*services)));
    choose(occupancy);
  }
  for (const HostChoice& choice : targets.choices) reportChoice(operation, choice);
  reportShortages(operation, manifest.service, shortages);
  return targets;
}

}  // namespace

Result<void> failOver(Operation& operation, Lease& lease, const Snapshot& snapshot,
                      const std::vector<Drift>& differences, const FailoverSetting& setting,
                      FailoverOutcome& outcome) {
  CCTL_TRY(const std::set<HostName> drained, readDrained(operation.registers));
  CCTL_TRY(const Placement lost,
           confirmedLosses(operation, snapshot, differences, setting, drained));
  if (lost.empty()) return {};
  CCTL_TRY(const RunSetting current,
           deployedSetting(operation, snapshot.service, deployedTarget(snapshot.desired)));
  CCTL_TRY(const FailoverTargets targets,
           reserveTargets(operation, current, placementOf(snapshot.service, snapshot.desired), lost,
                          setting, drained));
  outcome.stuck = targets.stuck;
  outcome.why_stuck = targets.why_stuck;
  if (!targets.moves.empty())
    CCTL_CHECK(checkRegistryIsCurrent(operation, snapshot, targets.moves.front().to));
  std::map<RolloutTarget, std::vector<Move>> by_target;
  for (const Move& move : targets.moves) {
    by_target[targetAfterLoss(snapshot, move.id.index, setting.seen_specs)].push_back(move);
    if (snapshot.lossOf({move.id, move.from}) == nullptr)
      outcome.given_up.insert(move.id);
    else if (!snapshot.lost.contains(move.from))
      outcome.unanswered.insert(move.id);
  }
  for (const auto& [target, moves] : by_target) {
    CCTL_TRY(const RunSetting deployed, target == deployedTarget(snapshot.desired)
                                            ? current
                                            : deployedSetting(operation, snapshot.service, target));
    CCTL_CHECK(replaceAll(operation, lease, snapshot, deployed, moves, setting, outcome));
  }
  return {};
}

}  // namespace cctl::ops
