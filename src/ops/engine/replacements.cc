#include "ops/engine/replacements.h"

#include <algorithm>
#include <mutex>

#include "base/append.h"
#include "model/render/secret_uses.h"
#include "ops/artifacts/release_source.h"
#include "ops/artifacts/stage.h"
#include "ops/core/name_push.h"
#include "ops/core/probe.h"
#include "ops/core/render_context.h"
#include "ops/core/secret_values.h"
#include "ops/engine/deployed.h"
#include "ops/engine/executor.h"
#include "ops/engine/host_memory.h"
#include "ops/engine/intents.h"
#include "ops/engine/port_holders.h"
#include "ops/plan/failover_plan.h"
#include "ops/plan/handovers.h"
#include "ops/state/secret_record.h"
#include "ops/state/supervision.h"
#include "protocol/staging.h"

namespace cctl::ops {
namespace {

// A repair never applies an edit of a manifest.
Result<RunSetting> settingOf(Operation& operation, const Snapshot& snapshot) {
  return deployedSetting(operation, snapshot.service, Version(snapshot.desired.version),
                         snapshot.desired.spec_digest);
}

// The shim verifies the program when it starts it.
std::vector<Result<bool>> haveRelease(Operation& operation, const RunSetting& setting,
                                      const std::vector<HostName>& hosts) {
  const protocol::OfferRequest offer{setting.manifest->service.str(), setting.version.str(),
                                     setting.manifest->has_release ? setting.release_digest : "",
                                     setting.digest()};
  return forEachOf<bool>(operation.fleet, hosts, [&](const HostName& name) -> Result<bool> {
    CCTL_TRY(const HostConnection* host, operation.fleet.await(name));
    const auto has = host->shim->call<protocol::OfferReply>(offer, Deadline::in(kRequestTimeout),
                                                            operation.cancel);
    if (!has && has.error().code == Code::kUnreachable) return fail(has.error());
    return has && has->has_spec && (has->has_release || offer.digest.empty());
  });
}

// Deploys put the release on every candidate, but this one may have been unreachable or new.
std::vector<Result<void>> stageOn(Operation& operation, const RunSetting& setting,
                                  const std::vector<HostName>& hosts) {
  std::optional<Result<ReleaseSource>> release;
  std::vector<Result<void>> results;
  for (const Result<bool>& has : haveRelease(operation, setting, hosts))
    results.push_back(has.and_then([&](bool is_there) -> Result<void> {
      if (is_there) return {};
      if (!release)
        release = bringRelease(operation, setting.manifest->service, setting.version, false);
      if (!*release) return fail(release->error());
      CCTL_TRY(HostConnection * host, operation.fleet.await(hosts[results.size()]));
      return stageRelease(operation, {**release, *setting.manifest, setting.spec()}, {host});
    }));
  return results;
}

// ---- failover ----

// The registry must confirm each loss, and neither the pause nor the brake may be on.
Result<Placement> confirmedLosses(Operation& operation,
                                  const std::vector<StateDifference>& differences,
                                  const FailoverSetting& setting,
                                  const std::set<HostName>& drained) {
  CCTL_TRY(const std::set<HostName> down, readDownHosts(operation.registers));
  CCTL_TRY(const FailoverSwitch state, readFailoverSwitch(operation.registers));
  Placement lost;
  if (!state.paused_by.empty() ||
      !brakeReason(down, operation.inventory().hosts.size(), state, drained).empty())
    return lost;
  for (const StateDifference& one : differences)
    if (one.kind == Wrong::kLost ? down.contains(one.host) : !setting.tried.contains(one.id))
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
  Committer(const Execution& run, size_t count, FailoverOutcome& outcome)
      : run_(run), outcome_(outcome), starting_(count) {}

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
      lock.lock();
      const Results& results = batch.results;
      if (batch.error) error = batch.error;
      if (!batch.error) appendTo(outcome_.moved, results.handed_over);
      appendTo(outcome_.failures, results.failures);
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
  Execution run(operation, lease, deployed, bestEffort());
  run.push_moved = setting.on_published;
  std::set<HostName> distinct;
  for (const Move& move : moves) distinct.insert(move.to);
  const std::vector<HostName> targets(distinct.begin(), distinct.end());
  const std::vector<Result<void>> staged = stageOn(operation, deployed, targets);
  Committer committer(run, moves.size(), outcome);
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

// ---- on the same host ----

Result<void> rollOne(Operation& operation, Lease& lease, const RunSetting& deployed,
                     const Placed& where) {
  CCTL_CHECK(stageOn(operation, deployed, {where.host}).front());
  CCTL_TRY(const RunSetting setting, withDeployedContext(operation, deployed, where));
  Intent intent{Action::kMove,
                setting,
                {where},
                {.tolerates_stale_views = true, .budgeted = false, .vetoable = false},
                {where.host}};
  intent.stateful = setting.manifest->stateful;
  CCTL_TRY(const Planned planned, planIntent(operation, intent));
  const PlanOutcome outcome = carryOut({operation, lease, setting, intent.limits}, planned.plan);
  if (outcome.error) return fail(*outcome.error);
  return {};
}

}  // namespace

Result<void> failOver(Operation& operation, Lease& lease, const Snapshot& snapshot,
                      const std::vector<StateDifference>& differences,
                      const FailoverSetting& setting, FailoverOutcome& outcome) {
  CCTL_TRY(std::set<HostName> closed, readDrained(operation.registers));
  CCTL_TRY(const Placement lost, confirmedLosses(operation, differences, setting, closed));
  if (lost.empty()) return {};
  CCTL_TRY(const RunSetting current, settingOf(operation, snapshot));
  const Manifest& manifest = *current.manifest;
  CCTL_TRY(const ServiceMap* services, servicesAsDeployed(operation));
  CCTL_TRY(std::set<HostName> clashing,
           hostsUsingFixedPorts(operation.registers, *services, manifest));
  closed.merge(clashing);
  closed.insert(setting.closed.begin(), setting.closed.end());
  for (const Placed& one : lost) closed.insert(one.host);
  const Placement placement = placementOf(snapshot.service, snapshot.desired);
  FailoverTargets targets;
  setting.reserve([&](const HostLoad& load) {
    targets = chooseFailoverTargets(*current.inventory, manifest, placement, lost, closed, load);
    Placement moved;
    for (const Move& move : targets.moves) moved.push_back({move.id, move.to});
    warnOfMemory(operation, manifest, placement, withMoved(placement, moved), load);
    return targets.moves;
  });
  outcome.stuck = std::move(targets.stuck);
  if (!targets.moves.empty())
    CCTL_CHECK(checkRegistryIsCurrent(operation, snapshot, targets.moves.front().to));
  std::map<LostVersion, std::vector<Move>> by_version;
  for (const Move& move : targets.moves) {
    by_version[versionToStart(snapshot, move.id.index, setting.seen_specs)].push_back(move);
    if (!snapshot.lost.contains(move.from)) outcome.given_up.insert(move.id);
  }
  for (const auto& [version, moves] : by_version) {
    CCTL_TRY(
        const RunSetting deployed,
        version.spec_digest == snapshot.desired.spec_digest
            ? current
            : deployedSetting(operation, snapshot.service, version.version, version.spec_digest));
    CCTL_CHECK(replaceAll(operation, lease, snapshot, deployed, moves, setting, outcome));
  }
  return {};
}

std::vector<Result<void>> rollEach(Operation& operation, Lease& lease, const Snapshot& snapshot,
                                   const std::vector<StateDifference>& differences) {
  const Result<RunSetting> deployed = settingOf(operation, snapshot);
  std::vector<Result<void>> results;
  std::set<HostName> tried;
  std::set<HostName> untried;
  for (const StateDifference& one : differences) {
    const Result<void>& done = results.emplace_back(deployed.and_then([&](const RunSetting& it) {
      return rollOne(operation, lease, it, {one.id, one.host});
    }));
    const bool had_its_try = done || done.error().code == Code::kRolledBack;
    if (one.kind == Wrong::kOutdated) (had_its_try ? tried : untried).insert(one.host);
  }
  // Without the record of the skip, what is still outdated is only reported.
  for (const HostName& host : untried) tried.erase(host);
  if (!tried.empty())
    if (const auto recorded = recordEdit(operation, snapshot.service, forgetSkips(tried));
        !recorded)
      results.back() = fail(recorded.error());
  return results;
}

Result<std::set<HostName>> findUnstaged(Operation& operation, const Snapshot& snapshot,
                                        const Manifest& manifest,
                                        std::vector<HostName> candidates) {
  std::set<HostName> unstaged;
  if (!manifest.failover || snapshot.desired.spec_digest.empty() ||
      !snapshot.desired.rolling_to.empty())
    return unstaged;
  const std::vector<HostName> eligible = eligibleHosts(operation.inventory(), manifest);
  const std::set<HostName> is_eligible(eligible.begin(), eligible.end());
  std::erase_if(candidates, [&](const HostName& host) { return !is_eligible.contains(host); });
  if (candidates.empty()) return unstaged;
  CCTL_TRY(const RunSetting deployed, settingOf(operation, snapshot));
  CCTL_TRY(const auto keepers, readSecretHosts(operation.registers, snapshot.service));
  const bool has_secrets =
      keepers && !neededSecrets(*deployed.inventory, *deployed.manifest).empty();
  const auto has = haveRelease(operation, deployed, candidates);
  for (size_t i = 0; i < candidates.size(); ++i)
    if (has[i] && (!*has[i] || (has_secrets && !keepers->contains(candidates[i]))))
      unstaged.insert(candidates[i]);
  return unstaged;
}

std::vector<Result<void>> stageEach(const Effects& effects, const Snapshot& snapshot,
                                    const std::vector<StateDifference>& differences) {
  Operation& operation = effects.operation();
  std::vector<HostName> hosts;
  hosts.reserve(differences.size());
  for (const StateDifference& one : differences) hosts.push_back(one.host);
  const Result<RunSetting> deployed = settingOf(operation, snapshot);
  std::vector<Result<void>> results(hosts.size(), deployed.map([](const RunSetting&) {}));
  if (!deployed) return results;
  results = stageOn(operation, *deployed, hosts);
  const auto errors = copyStoredSecrets(operation, *deployed->inventory, *deployed->manifest,
                                        {hosts.begin(), hosts.end()}, snapshot.desired.spec_digest,
                                        effects.caller());
  for (size_t i = 0; i < hosts.size(); ++i)
    if (results[i] && (!errors || errors->contains(hosts[i])))
      results[i] = fail(errors ? errors->at(hosts[i]) : errors.error());
  return results;
}

}  // namespace cctl::ops
