#include "ops/engine/replacements.h"

#include <algorithm>
#include <mutex>

#include "base/digest.h"
#include "model/render/secret_uses.h"
#include "ops/artifacts/release_source.h"
#include "ops/artifacts/specs.h"
#include "ops/artifacts/stage.h"
#include "ops/core/name_push.h"
#include "ops/core/probe.h"
#include "ops/core/render_context.h"
#include "ops/core/secret_values.h"
#include "ops/engine/dependants.h"
#include "ops/engine/executor.h"
#include "ops/engine/port_holders.h"
#include "ops/plan/failover_plan.h"
#include "ops/state/secret_record.h"
#include "ops/state/supervision.h"
#include "protocol/staging.h"

namespace cctl::ops {
namespace {

// A service as it was deployed, in today's inventory. A repair never applies an edit of a manifest.
struct Deployed {
  std::shared_ptr<const Inventory> edited;  // null: the inventory still matches
  RunSetting setting;
  std::string spec;
};

Result<Deployed> loadDeployed(Operation& operation, const ServiceName& service,
                              const LostVersion& version) {
  Deployed deployed;
  CCTL_TRY(std::optional<Spec> spec,
           fetchSpecIfEdited(operation, service, version.version, version.spec_digest));
  if (spec)
    deployed.edited =
        std::make_shared<const Inventory>(withSpec(operation.inventory(), std::move(*spec)));
  const Inventory& inventory = spec ? *deployed.edited : operation.inventory();
  CCTL_TRY(const auto digest, readReleaseDigest(operation.registers, service, version.version));
  deployed.setting = {&inventory, inventory.findService(service), version.version,
                      digest.value_or("")};
  deployed.spec = canonicalSpec(inventory, *deployed.setting.manifest, version.version);
  return deployed;
}

Result<Deployed> loadDeployed(Operation& operation, const Snapshot& snapshot) {
  return loadDeployed(operation, snapshot.service,
                      {Version(snapshot.desired.version), snapshot.desired.spec_digest});
}

// The shim verifies the program when it starts it.
Result<bool> hasRelease(Operation& operation, const HostName& name, const Deployed& deployed) {
  const RunSetting& setting = deployed.setting;
  CCTL_TRY(const HostConnection* host, operation.fleet.await(name));
  const protocol::OfferRequest offer{setting.manifest->service.str(), setting.version.str(),
                                     setting.manifest->has_release ? setting.release_digest : "",
                                     sha256Hex(deployed.spec)};
  const auto has = host->shim->call<protocol::OfferReply>(offer, Deadline::in(kRequestTimeout),
                                                          operation.cancel);
  if (!has && has.error().code == Code::kUnreachable) return fail(has.error());
  return has && has->has_spec && (has->has_release || offer.digest.empty());
}

// Deploys put the release on every candidate, but this one may have been unreachable or new.
std::vector<Result<void>> stageOn(Operation& operation, const Deployed& deployed,
                                  const std::vector<HostName>& hosts) {
  const Manifest& manifest = *deployed.setting.manifest;
  const auto has = forEachOf<bool>(operation.fleet, hosts, [&](const HostName& host) {
    return hasRelease(operation, host, deployed);
  });
  std::vector<Result<void>> results(hosts.size());
  std::optional<Result<ReleaseSource>> release;
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (!has[i]) results[i] = fail(has[i].error());
    if (has[i].value_or(true)) continue;
    if (!release)
      release = bringRelease(operation, manifest.service, deployed.setting.version, false);
    results[i] = [&]() -> Result<void> {
      if (!*release) return fail(release->error());
      CCTL_TRY(HostConnection * host, operation.fleet.await(hosts[i]));
      return stageRelease(operation, {**release, manifest, deployed.spec}, {host});
    }();
  }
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
  const auto report =
      probeHosts(operation.fleet, {move.to}, snapshot.service.str(), operation.cancel).at(move.to);
  if (report && (published == nullptr || published->host != move.to))
    for (const protocol::InstanceStatus& status : report->instances)
      if (status.index == move.id.index && status.wanted)
        earlier.items.push_back({move.id, move.to, status.generation});
  Plan plan;
  plan.waves = {{"", {earlier}}, {"", {StartStep{{{move.id, move.to}}}}}};
  return plan;
}

// Replacements that become ready during one commit share the next.
class Committer {
 public:
  Committer(const Execution& run, FailoverOutcome& outcome) : run_(run), outcome_(outcome) {}

  void fail(InstanceFailure failure) {
    const std::lock_guard lock(mutex_);
    outcome_.failures.push_back(std::move(failure));
  }

  void commit(const Move& move, const Running& running) {
    std::unique_lock lock(mutex_);
    waiting_.items.push_back(move);
    ready_.results.started[move.id] = running;
    if (std::exchange(is_busy_, true)) return;
    while (!waiting_.items.empty()) {
      const Plan plan = planOf({std::exchange(waiting_, {{}, false})});
      Progress batch = std::exchange(ready_, {});
      lock.unlock();
      batch = execute(run_, plan, std::move(batch));
      lock.lock();
      const Results& results = batch.results;
      if (batch.error) error = batch.error;
      if (!batch.error)
        outcome_.moved.insert(outcome_.moved.end(), results.handed_over.begin(),
                              results.handed_over.end());
      outcome_.failures.insert(outcome_.failures.end(), results.failures.begin(),
                               results.failures.end());
    }
    is_busy_ = false;
  }

  std::optional<Error> error;  // read it after the last commit()

 private:
  const Execution& run_;
  FailoverOutcome& outcome_;
  std::mutex mutex_;
  CommitMoveStep waiting_{{}, false};
  Progress ready_;
  bool is_busy_ = false;
};

void removeFrom(const Execution& run, const InstanceId& id, const HostName& host) {
  execute(run, planOf({ForgetStep{{{id, host}}}}));  // what stays is an orphan
}

Result<void> replaceAll(Operation& operation, Lease& lease, const Snapshot& snapshot,
                        const Deployed& deployed, const std::vector<Move>& moves,
                        const FailoverSetting& setting, FailoverOutcome& outcome) {
  Execution run(operation, lease, deployed.setting, bestEffort());
  run.push_moved = setting.on_published;
  std::set<HostName> distinct;
  for (const Move& move : moves) distinct.insert(move.to);
  const std::vector<HostName> targets(distinct.begin(), distinct.end());
  const std::vector<Result<void>> staged = stageOn(operation, deployed, targets);
  Committer committer(run, outcome);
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

Result<void> rollOne(Operation& operation, Lease& lease, const Deployed& deployed,
                     const StateDifference& one) {
  const Placed where{one.id, one.host};
  RunSetting setting = deployed.setting;
  const Manifest& manifest = *setting.manifest;
  CCTL_CHECK(stageOn(operation, deployed, {one.host}).front());
  CCTL_TRY(HostConnection * host, operation.fleet.await(one.host));
  CCTL_TRY(const RenderContext context,
           deployedContext(operation, *setting.inventory, manifest, where));
  setting.context = &context;
  CCTL_TRY(const EndpointsByService endpoints, endpointsFor(operation.registers, manifest));
  PlanInput input{&manifest, setting.version, {where}, {}, {}, false};
  input.stateful = manifest.stateful;
  CCTL_TRY(input.observed, observe(operation, {host}, *setting.inventory, manifest, setting.version,
                                   setting.release_digest, endpoints, &context));
  std::erase_if(input.observed, [&](const ObservedInstance& other) { return other.id != one.id; });
  const PlanOutcome outcome =
      carryOut({operation, lease, setting, {.tolerates_stale_views = true, .budgeted = false}},
               planRollout(input));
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
  CCTL_TRY(const Deployed current, loadDeployed(operation, snapshot));
  const Manifest& manifest = *current.setting.manifest;
  CCTL_TRY(std::set<HostName> clashing,
           hostsUsingFixedPorts(operation.registers, servicesAsDeployed(operation), manifest));
  closed.merge(clashing);
  closed.insert(setting.closed.begin(), setting.closed.end());
  for (const Placed& one : lost) closed.insert(one.host);
  FailoverTargets targets = chooseFailoverTargets(*current.setting.inventory, manifest,
                                                  placementOf(snapshot.service, snapshot.desired),
                                                  lost, closed, setting.load);
  outcome.stuck = std::move(targets.stuck);
  if (setting.on_planned) setting.on_planned(targets.moves);
  if (!targets.moves.empty())
    CCTL_CHECK(checkRegistryIsCurrent(operation, snapshot, targets.moves.front().to));
  std::map<LostVersion, std::vector<Move>> by_version;
  for (const Move& move : targets.moves) {
    by_version[versionToStart(snapshot, move.id.index, setting.seen_specs)].push_back(move);
    if (!snapshot.lost.contains(move.from)) outcome.given_up.insert(move.id);
  }
  for (const auto& [version, moves] : by_version) {
    CCTL_TRY(const Deployed deployed, version.spec_digest == snapshot.desired.spec_digest
                                          ? current
                                          : loadDeployed(operation, snapshot.service, version));
    CCTL_CHECK(replaceAll(operation, lease, snapshot, deployed, moves, setting, outcome));
  }
  if (!outcome.moved.empty()) refreshDependants(operation, snapshot.service);
  return {};
}

std::vector<Result<void>> rollEach(Operation& operation, Lease& lease, const Snapshot& snapshot,
                                   const std::vector<StateDifference>& differences) {
  const Result<Deployed> deployed = loadDeployed(operation, snapshot);
  std::vector<Result<void>> results;
  std::set<HostName> tried;
  std::set<HostName> untried;
  for (const StateDifference& one : differences) {
    const Result<void>& done = results.emplace_back(
        deployed.and_then([&](const Deployed& it) { return rollOne(operation, lease, it, one); }));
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
  CCTL_TRY(const Deployed deployed, loadDeployed(operation, snapshot));
  CCTL_TRY(const auto keepers, readSecretHosts(operation.registers, snapshot.service));
  const bool has_secrets =
      keepers && !neededSecrets(*deployed.setting.inventory, *deployed.setting.manifest).empty();
  const auto has = forEachOf<bool>(operation.fleet, candidates, [&](const HostName& host) {
    return hasRelease(operation, host, deployed);
  });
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
  const Result<Deployed> deployed = loadDeployed(operation, snapshot);
  std::vector<Result<void>> results(hosts.size(), deployed.map([](const Deployed&) {}));
  if (!deployed) return results;
  results = stageOn(operation, *deployed, hosts);
  const auto errors = copyStoredSecrets(operation, *deployed->setting.inventory,
                                        *deployed->setting.manifest, {hosts.begin(), hosts.end()},
                                        snapshot.desired.spec_digest, effects.caller());
  for (size_t i = 0; i < hosts.size(); ++i)
    if (results[i] && (!errors || errors->contains(hosts[i])))
      results[i] = fail(errors ? errors->at(hosts[i]) : errors.error());
  return results;
}

}  // namespace cctl::ops
