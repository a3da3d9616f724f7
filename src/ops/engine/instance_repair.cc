#include "ops/engine/instance_repair.h"

#include <algorithm>

#include "model/render/secret_uses.h"
#include "ops/artifacts/release_source.h"
#include "ops/artifacts/stage.h"
#include "ops/data/data_presence.h"
#include "ops/engine/execute_intent.h"
#include "ops/engine/executor.h"
#include "ops/plan/targets.h"
#include "ops/rendering/deployed.h"
#include "ops/rendering/render_context.h"
#include "ops/secrets/value_keepers.h"
#include "ops/serving/availability.h"
#include "ops/serving_checks/full_hosts.h"
#include "ops/state/secret_record.h"
#include "protocol/staging.h"

namespace cctl::ops {
namespace {

// Whether each host has the release. Its content is not checked, because the shim verifies the
// program at each start.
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

// Copies the secrets and variables from their keepers to further hosts. It reads no secret's
// source.
Result<HostErrors> copyValues(const Effects& effects, const Desired& desired,
                              const RunSetting& deployed, const std::vector<HostName>& hosts) {
  Operation operation = effects.operation();
  operation.secrets.runs_sources = false;
  CCTL_TRY(RolloutValues values, recordedValues(operation, deployed, hosts));
  return addKeepers(operation, {deployed,
                                std::move(values),
                                {hosts.begin(), hosts.end()},
                                stagedRevision(desired),
                                effects.caller()});
}

// Gives instances their recorded target. `intent` has instances with the same target, and the
// kind of plan. A repair never applies an edit of a manifest. Instances that needed no new
// generation count as started.
Result<PlanOutcome> renew(Operation& operation, Lease& lease, const Desired& desired,
                          Intent intent) {
  const Effects effects(operation, lease);
  const RolloutTarget target = targetOf(desired, intent.instances.front().instance.index);
  CCTL_TRY(const RunSetting setting, deployedSetting(operation, effects.service(), target));
  intent.action = Action::kMove;
  intent.hosts = hostsOf(intent.instances);
  intent.stateful = setting.manifest->stateful;
  for (const Result<void>& staged : stageOn(operation, setting, intent.hosts)) CCTL_CHECK(staged);
  CCTL_TRY(intent.setting, withDeployedContext(operation, setting, intent.instances));
  CCTL_TRY(const Planned planned, planIntent(operation, intent));
  CCTL_CHECK(requireData(effects, planned));
  // An outdated instance that serves must not stop where its successor cannot start.
  if (findDeepestDip(planned.plan, findServing(planned.snapshot)))
    if (const HostErrors full = findFullHosts(operation, planned.snapshot, intent.hosts);
        !full.empty())
      return fail(full.begin()->second);
  PlanOutcome outcome = executeOrUndo({operation, lease, intent}, planned.plan);
  if (outcome.error) return outcome;
  for (const ObservedInstance& one : planned.plan.kept_running)
    outcome.results.started.try_emplace(one.id,
                                        Running{one.host, one.generation, one.version, one.ports});
  // Record the spec as good now. Its deploy could not, because all instances were stopped.
  if (target == deployedTarget(desired) && planned.snapshot.published.empty() &&
      outcome.failures.empty() && !outcome.results.started.empty() &&
      std::ranges::count(desired.good, target.spec, &GoodSpec::spec) == 0)
    CCTL_CHECK(recordEdit(operation, effects.service(),
                          recordProven({target.version, target.spec, operation.runtime().wall()})));
  // If this fails, `plan` reports the host that lacks the secrets.
  if (target == deployedTarget(desired)) (void)copyValues(effects, desired, setting, intent.hosts);
  return outcome;
}

}  // namespace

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
  CCTL_TRY(const RunSetting deployed,
           deployedSetting(operation, snapshot.service, deployedTarget(snapshot.desired)));
  CCTL_TRY(const auto keepers, readSecretHosts(operation.registers, snapshot.service));
  const bool has_values =
      keepers &&
      (!deployed.values.empty() || !neededSecrets(*deployed.inventory, *deployed.manifest).empty());
  const auto has = haveRelease(operation, deployed, candidates);
  for (size_t i = 0; i < candidates.size(); ++i)
    if (has[i] && (!*has[i] || (has_values && !keepers->contains(candidates[i]))))
      unstaged.insert(candidates[i]);
  return unstaged;
}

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

std::vector<Result<void>> stageEach(const Effects& effects, const Snapshot& snapshot,
                                    const std::vector<Drift>& differences) {
  std::vector<HostName> hosts;
  hosts.reserve(differences.size());
  for (const Drift& one : differences) hosts.push_back(one.host);
  const auto deployed =
      deployedSetting(effects.operation(), snapshot.service, deployedTarget(snapshot.desired));
  std::vector<Result<void>> results(hosts.size(), deployed.transform([](const RunSetting&) {}));
  if (!deployed) return results;
  results = stageOn(effects.operation(), *deployed, hosts);
  const auto errors = copyValues(effects, snapshot.desired, *deployed, hosts);
  for (size_t i = 0; i < hosts.size(); ++i)
    if (results[i] && (!errors || errors->contains(hosts[i])))
      results[i] = fail(errors ? errors->at(hosts[i]) : errors.error());
  return results;
}

std::vector<Result<void>> rollEach(Operation& operation, Lease& lease, const Snapshot& snapshot,
                                   const std::vector<Drift>& differences) {
  std::vector<Result<void>> results;
  std::set<int> started, failed;
  std::set<HostName> tried, untried;
  for (const Drift& one : differences) {
    const auto outcome = renew(operation, lease, snapshot.desired,
                               {.instances = {{one.id, one.host}}, .kind = PlanKind::kRenewal});
    const std::optional<Error> error = outcome ? outcome->error : outcome.error();
    results.push_back(error ? fail(*error) : Result<void>());
    const bool has_failed = error && error->code == Code::kRolledBack;
    if (has_failed) failed.insert(one.id.index);
    if (!error && outcome->results.started.contains(one.id)) started.insert(one.id.index);
    if (one.kind == Wrong::kOutdated) (!error || has_failed ? tried : untried).insert(one.host);
  }
  // Keep the record of a skipped host that was not tried. For a deploy by an older build, only that
  // record leads to another try.
  for (const HostName& host : untried) tried.erase(host);
  for (const DesiredEdit& edit : {recordRenewals(started, failed), forgetSkips(tried)})
    if (const auto recorded = recordEdit(operation, snapshot.service, edit); !recorded)
      results.back() = fail(recorded.error());
  return results;
}

Result<PlanOutcome> startRenewed(Operation& operation, Lease& lease, const Desired& desired,
                                 const Placement& instances, bool without_data) {
  std::map<RolloutTarget, Intent> intents;
  for (const Placed& one : instances) {
    Intent& intent = intents[targetOf(desired, one.instance.index)];
    intent.instances.push_back(one);
    intent.released.insert(one.instance.index);
    intent.without_data = without_data;
  }
  const ServiceName service(lease.service());
  PlanOutcome all;
  for (const auto& [target, intent] : intents) {
    CCTL_TRY(PlanOutcome outcome, renew(operation, lease, desired, intent));
    std::set<int> started;
    HoldStep hold;
    for (const Placed& one : intent.instances)
      if (outcome.results.started.contains(one.instance) && !outcome.failedAt(one))
        started.insert(one.instance.index);
      else if (isStopped(desired, one.instance.index))
        hold.items.push_back(one);
    Progress progress;
    executeUndo({operation, lease, plainSetting(operation, service)}, planOf({hold}), progress);
    if (const auto recorded = recordEdit(operation, service, recordRenewals(started, {}));
        !recorded)
      outcome.error =
          Error{Code::kPartial, "the registry was not updated: " + recorded.error().message};
    all.results.started.merge(outcome.results.started);
    all.failures.append_range(outcome.failures);
    if ((all.error = outcome.error)) break;
  }
  return all;
}

}  // namespace cctl::ops
