#include "ops/commands/deploy.h"

#include <algorithm>
#include <deque>

#include "ops/commands/deploy_checks.h"
#include "ops/commands/deploy_plan.h"
#include "ops/core/host_settings.h"
#include "ops/core/secret_values.h"
#include "ops/engine/deploy_hooks.h"
#include "ops/engine/evidence.h"
#include "ops/engine/executor.h"
#include "ops/engine/port_holders.h"
#include "ops/engine/reconcile.h"
#include "ops/engine/sync.h"
#include "ops/engine/view_checks.h"

namespace cctl::ops {
namespace {

// One service's part of the command.
struct DeployPart {
  Deployment deployment;
  Scope scope{};
  DeployOutcome outcome{};
  RolloutIntent intent{};
  std::optional<Execution> run{};
};

// What is refused before the lock leaves nothing in the history.
Result<Scope> pushBeforeLock(const Deployment& d, Scope scope) {
  CCTL_CHECK(checkFeaturesFor(d, scope));
  d.operation.reached("fix digest");
  CCTL_CHECK(fixReleaseDigest(d.operation.registers, d.request.service, d.request.version,
                              d.release.info.digest));
  if (!d.request.skip_unreachable && !unreachableViews(d.operation, d.request.service).empty()) {
    CCTL_TRY(const DeployOutcome planned, planDeploy(d, scope));
    CCTL_CHECK(checkViewsFor(d.operation, d.request.service, limitsOf(d, scope), planned.plan));
  }
  return pushRelease(d, std::move(scope));
}

// A rollout continues an interrupted one. A move first recovers from any other interrupted move,
// and from an interrupted handover, which starts over.
Result<void> recoverMoves(const Deployment& d, const Scope& scope, Lease& lease) {
  CCTL_TRY(const Desired desired, readDesired(d.operation.registers, d.request.service));
  const auto is_other = [&](const auto& one) {
    return !d.concerns(one.first) || !scope.handovers.empty();
  };
  if (!d.isMove() && !desired.rolling_to.empty())
    CCTL_CHECK(reconcileLocked(d.operation, lease, {{{Wrong::kUnrecordedMove}, true}}));
  if (d.isMove() && std::any_of(desired.moving.begin(), desired.moving.end(), is_other))
    CCTL_CHECK(reconcileLocked(d.operation, lease, recoveryPolicy(d.request.action)));
  return {};
}

Result<RolloutIntent> intentOf(const Deployment& d, const Scope& scope, const PlanInput& planned) {
  const DeployRequest& request = d.request;
  RolloutIntent intent{scope.desired,
                       request.version.str(),
                       specDigest(d.inventory, d.manifest, request.version),
                       d.operation.identity.text(),
                       request.action == "rollback",
                       d.isMove(),
                       scope.placement,
                       scope.released};
  for (const auto& [id, handover] : scope.handovers) intent.handovers.insert(id);
  intent.skipped.insert(scope.skipped.begin(), scope.skipped.end());
  intent.observed = scope.observed;
  for (const ObservedInstance& one : planned.observed)
    intent.was_mixed |= !scope.desired.rolling_to.empty() && one.current && one.running &&
                        one.version.str() != scope.desired.version;
  CCTL_TRY(const ServiceEndpoints published, readEndpoints(d.operation.registers, request.service));
  intent.was_silent = published.endpoints.empty();
  return intent;
}

// Places and pushes again, because a move or a prune may have come before the lock.
Result<void> planUnderLock(DeployPart& part, Change& change) {
  const Deployment& d = part.deployment;
  Lease& lease = change.lease(d.request.service);
  CCTL_CHECK(recoverMoves(d, part.scope, lease));
  CCTL_TRY(Scope scope, findScope(d));
  scope.pushed = part.scope.pushed;
  change.note(d.request.service,
              {scope.desired.version, d.request.version.str(), d.release.signers});
  CCTL_CHECK(checkOtherChanges(d, scope));
  CCTL_TRY(part.scope, pushRelease(d, std::move(scope)));
  d.operation.reached("plan");
  CCTL_TRY(part.outcome, planDeploy(d, part.scope));
  CCTL_CHECK(checkPortsFree(d.operation, d.manifest, part.outcome.plan));
  CCTL_CHECK(checkApproved(d, part.scope, part.outcome));
  // Otherwise views would use the previous ports, and crashes the previous alerts.
  std::set<HostName> hosts = d.operation.inventory().hostsWithViews();
  for (const HostConnection* host : part.scope.hosts) hosts.insert(host->name);
  if (!part.outcome.plan.empty()) pushHostSettings(d.operation, {hosts.begin(), hosts.end()});
  part.run.emplace(d.operation, lease, settingOf(d, part.scope), limitsOf(d, part.scope));
  CCTL_TRY(part.intent, intentOf(d, part.scope, part.outcome.planned));
  return checkViewsFor(d.operation, d.request.service, part.run->limits, part.outcome.plan);
}

// Runs `check` on each new rendering, and then pre_deploy. Returns their failures.
Result<std::vector<InstanceFailure>> runCommandsBefore(const DeployPart& part) {
  const Execution& run = *part.run;
  const PlanInput& planned = part.outcome.planned;
  std::vector<InstanceFailure> failures;
  // If nothing runs, the shim's own check before each start comes early enough.
  if (std::any_of(planned.observed.begin(), planned.observed.end(),
                  [](const auto& one) { return one.running; })) {
    CCTL_TRY(failures, checkRenderings(run.effects, run.setting, renewedBy(part.outcome.plan)));
  }
  if (!failures.empty() || !part.deployment.hasHooks() || part.scope.placement.empty())
    return failures;
  if (planned.placement.empty())
    return fail(Code::kUnreachable,
                "{}: nothing was changed: no host of it can be reached to run its hooks",
                run.service());
  CCTL_TRY(const auto failure, runPreDeploy(run.effects, run.setting, planned.placement.front()));
  if (failure) failures.push_back(*failure);
  return failures;
}

Result<void> markBegun(const DeployPart& part) {
  const Deployment& d = part.deployment;
  const DeployOutcome& outcome = part.outcome;
  if (part.intent.leavesRolloutOpen())
    d.operation.events.warning(d.request.service.str(),
                               fmt::format("a roll-out of {} is incomplete, and a move does not "
                                           "resume it; see 'clusterctl plan {}'",
                                           outcome.unfinished, d.request.service));
  else if (!outcome.unfinished.empty())
    d.operation.events.warning(
        d.request.service.str(),
        fmt::format("a roll-out of {} is incomplete, and this command completes it{}",
                    outcome.unfinished, outcome.plan.empty() ? ": all runs as it should" : ""));
  if (!outcome.plan.empty()) {
    d.operation.reached("mark begun");
    CCTL_CHECK(recordEdit(d.operation, d.request.service, beginRollout(part.intent)));
  }
  return checkNotDrained(d, part.scope);
}

void keepEvidence(DeployPart& part, const Timeline& timeline, WallTime begun,
                  const Progress& progress, const Error& cause) {
  const Deployment& d = part.deployment;
  if (d.request.evidence.empty()) return;
  EvidenceInput input{d.request.service,
                      d.request.version,
                      part.outcome.previous_version,
                      begun,
                      cause,
                      &timeline,
                      progress.results.failures,
                      {},
                      {}};
  for (const auto& [id, running] : progress.results.started) input.fresh[id] = running.generation;
  for (const Wave& wave : part.outcome.plan.waves)
    for (const Step& step : wave.steps)
      if (const auto* stop = std::get_if<StopStep>(&step))
        for (const OldGeneration& old : stop->items) input.old[old.id] = old.generation;
  for (const auto& [name, value] : part.scope.context.secrets) input.secrets.push_back(value);
  if (const auto written = writeEvidence(d.operation, input, d.request.evidence))
    part.outcome.evidence.push_back(*written);
  else
    d.operation.events.warning("", "no evidence was kept: " + written.error().message);
}

int countReady(const DeployOutcome& outcome, const PlanOutcome& done) {
  std::set<InstanceId> ready(outcome.plan.kept.begin(), outcome.plan.kept.end());
  for (const auto& [id, running] : done.results.started) ready.insert(id);
  std::set<Placed> failed;
  for (const InstanceFailure& one : done.failures) failed.insert({one.id, one.host});
  const Placement& placement = outcome.planned.placement;
  return static_cast<int>(std::count_if(placement.begin(), placement.end(), [&](const Placed& one) {
    return done.went_through && ready.contains(one.instance) && !failed.contains(one);
  }));
}

// What an earlier run of the same rollout had done is not undone, so not all is as before it.
std::optional<Error> errorOf(const DeployRequest& request, const DeployOutcome& outcome,
                             const PlanOutcome& done) {
  const std::vector<InstanceId>& kept = outcome.plan.kept;
  const std::string& before = outcome.previous_version;
  if (!done.error || done.error->code != Code::kRolledBack || outcome.unfinished.empty() ||
      kept.empty() || before == request.version.str())
    return done.error;
  return Error{
      Code::kPartial,
      fmt::format("the changes of this run were undone, but {} {} at {} since the incomplete "
                  "roll-out of {}; {}",
                  fmt::join(kept, ", "), kept.size() == 1 ? "stays" : "stay", request.version,
                  outcome.unfinished,
                  before.empty() ? std::string("deploy another version")
                                 : fmt::format("'clusterctl deploy {} {}' rolls everything back",
                                               request.service, before))};
}

void commit(DeployPart& part, PlanOutcome done) {
  const Deployment& d = part.deployment;
  DeployOutcome& outcome = part.outcome;
  outcome.error = done.error = errorOf(d.request, outcome, done);
  outcome.failures = done.failures;
  outcome.interrupted_as_before = done.ended_as_before && outcome.unfinished.empty();
  outcome.ready = countReady(outcome, done);
  outcome.skipped.insert(outcome.skipped.end(), done.lost.begin(), done.lost.end());
  // Only values that a rollout has proven replace those that a failover would use.
  if (done.went_through)
    if (const auto stored = storeSecrets(
            d.operation,
            {d.inventory, d.manifest, part.scope.wholePlacement(d), part.scope.context.secrets},
            part.intent.spec_digest, part.run->effects.caller());
        !stored)
      d.operation.events.warning(
          d.request.service.str(),
          "its secrets were not stored on the hosts: " + stored.error().message);
  d.operation.reached("record");
  const auto recorded =
      recordEdit(d.operation, d.request.service,
                 commitRollout(part.intent, done, outcome.ready, d.operation.runtime().wall()));
  if (!recorded && !outcome.error) {
    outcome.unrecorded = true;
    outcome.error =
        Error{Code::kPartial, "the registry was not updated: " + recorded.error().message};
  }
  if (done.went_through) warnAfterRollout(d, part.scope, outcome.plan);
  if (!d.hasHooks() || outcome.error || !outcome.failures.empty() ||
      outcome.planned.placement.empty())
    return;
  const Placed& where = outcome.planned.placement.front();
  const HookResult result = runPostDeploy(part.run->effects, part.run->setting, where);
  outcome.post_deploy = result ? *result : failureOf(where.instance, where.host, result.error());
}

PlanOutcome notBegun(const std::string& why) { return {Error{Code::kRolledBack, why}, {}, {}, {}}; }

Result<void> rollOut(std::deque<DeployPart>& parts, Change& change, const Timeline& timeline,
                     WallTime begun) {
  for (DeployPart& part : parts) CCTL_CHECK(planUnderLock(part, change));
  for (DeployPart& part : parts) {
    CCTL_TRY(part.outcome.failures, runCommandsBefore(part));
    if (part.outcome.failures.empty()) continue;
    const InstanceFailure& first = part.outcome.failures.front();
    for (DeployPart& any : parts) {
      any.outcome.error =
          notBegun(fmt::format("{} on {}: {}", first.id, first.host, first.problem)).error;
      any.outcome.not_begun = true;
    }
    return {};
  }
  std::vector<std::pair<const Execution*, const Plan*>> plans;
  for (DeployPart& part : parts) {
    Result<void> marked = markBegun(part);
    for (size_t i = 0; !marked && marked.error().code == Code::kConflict && i <= plans.size(); ++i)
      commit(parts[i], notBegun(""));
    if (!marked) return marked;
    part.run->before_undo = [&](const Progress& progress, const Error& cause) {
      keepEvidence(part, timeline, begun, progress, cause);
    };
    plans.emplace_back(&*part.run, &part.outcome.plan);
  }
  const std::vector<PlanOutcome> done = carryOutTogether(plans);
  for (size_t i = 0; i < parts.size(); ++i)
    commit(parts[i],
           i < done.size() ? done[i] : notBegun("not begun, because a service before it failed"));
  return {};
}

}  // namespace

ChangeEnd endOf(const DeployOutcome& outcome) {
  if (outcome.error) return ChangeEnd::of(outcome.error);
  std::vector<std::string> parts;
  for (const InstanceFailure& one : outcome.failures)
    parts.push_back(fmt::format("{} on {}: {}", one.id, one.host, one.problem));
  if (outcome.post_deploy) parts.push_back(outcome.post_deploy->problem);
  for (const HostName& host : outcome.skipped) parts.push_back(fmt::format("left out: {}", host));
  return parts.empty() ? ChangeEnd()
                       : ChangeEnd{Ending::kPartial, fmt::format("{}", fmt::join(parts, "; "))};
}

Result<std::vector<DeployOutcome>> deployTogether(Operation& caller,
                                                  const std::vector<ServiceRelease>& services) {
  const Timer timer(caller.runtime());
  const WallTime begun = caller.runtime().wall();
  const DeployRequest& first = *services.front().request;
  Timeline timeline(caller.events);
  Operation operation = caller.with(timeline, signedOffText(*services.front().release));
  ChangeRequest request{first.action, {}, first.lock_wait, first.version.str()};
  std::deque<DeployPart> parts;
  for (const auto& [wanted, release] : services) {
    const Inventory& inventory =
        wanted->inventory != nullptr ? *wanted->inventory : operation.inventory();
    CCTL_TRY(const Manifest* manifest, inventory.service(wanted->service.str()));
    DeployPart& part =
        parts.emplace_back(DeployPart{{operation, *wanted, *release, inventory, *manifest}});
    CCTL_CHECK(connectForDeploy(part.deployment));
    CCTL_TRY(part.scope, findScope(part.deployment));
    if (!release->isDigestOnly()) warnOfHosts(part.deployment, part.scope);
    if (first.dry_run) {
      CCTL_TRY(part.outcome, predictDeploy(part.deployment, part.scope));
      continue;
    }
    CCTL_TRY(part.scope, pushBeforeLock(part.deployment, std::move(part.scope)));
    request.services.insert(wanted->service);
    request.hosts.insert(request.hosts.end(), part.scope.hosts.begin(), part.scope.hosts.end());
  }
  Propagation propagation;
  if (!first.dry_run) {
    operation.reached("lock");
    CCTL_TRY(propagation, runChange(operation, request, [&](Change& change) -> Result<ChangeEnd> {
               CCTL_CHECK(rollOut(parts, change, timeline, begun));
               for (const DeployPart& part : parts)
                 change.finish(part.deployment.request.service, endOf(part.outcome));
               return ChangeEnd();
             }));
  }
  std::vector<DeployOutcome> outcomes;
  for (DeployPart& part : parts) {
    part.outcome.propagation = propagation;
    part.outcome.took = timer.elapsed();
    outcomes.push_back(std::move(part.outcome));
  }
  return outcomes;
}

Result<DeployOutcome> deploy(Operation& operation, const DeployRequest& request,
                             const ReleaseSource& release) {
  CCTL_TRY(std::vector<DeployOutcome> outcomes, deployTogether(operation, {{&request, &release}}));
  return std::move(outcomes.front());
}

}  // namespace cctl::ops
