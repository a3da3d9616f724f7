#include "ops/commands/deploy.h"

#include <algorithm>

#include "base/append.h"
#include "base/text.h"
#include "model/core/auto_account.h"
#include "ops/artifacts/stage.h"
#include "ops/artifacts/store_use.h"
#include "ops/commands/deploy_checks.h"
#include "ops/commands/deploy_origin.h"
#include "ops/commands/first_deploy.h"
#include "ops/commands/retention.h"
#include "ops/core/contacts.h"
#include "ops/core/host_settings.h"
#include "ops/core/value_keepers.h"
#include "ops/engine/data_presence.h"
#include "ops/engine/deploy_hooks.h"
#include "ops/engine/evidence.h"
#include "ops/engine/intents.h"
#include "ops/engine/predictions.h"
#include "ops/engine/sync.h"
#include "ops/engine/view_checks.h"
#include "ops/ingress/ingress_steps.h"
#include "ops/plan/targets.h"
#include "ops/state/read_sets.h"

namespace cctl::ops {
namespace {

// One service's part of the command.
struct DeployPart {
  Deployment deployment;
  std::optional<std::vector<HostConnection*>> pushed{};  // the hosts that were given the release
  DeployOutcome outcome{};
};

// A host that is lost meanwhile is skipped if the limits allow that, which changes the intent.
Result<void> pushRelease(DeployPart& part, Intent& intent) {
  const Deployment& d = part.deployment;
  const std::string spec = intent.setting.spec();
  for (;;) {
    const std::vector<HostConnection*> hosts = connectedOf(d.operation.fleet, intent.hosts);
    const std::vector<HostConnection*> targets = d.targets(intent);
    const bool again = std::exchange(part.pushed, targets) == targets;
    if (!again && !targets.empty())
      d.operation.events.phase(fmt::format("pushing {} {} to {}", d.request.service,
                                           d.request.version, counted(targets.size(), "host")));
    d.operation.reached("push");
    Result<void> pushed = stageRelease(d.operation, {d.release, d.manifest, spec, again}, targets);
    if (pushed && !again && !d.isMove() && !intent.instances.empty())
      stageOnStandbys(d.operation, {d.release, d.manifest, spec}, targets);
    const bool may_skip = d.request.skip_unreachable || intent.limits.most_unreachable > 0;
    if (pushed || !may_skip || !d.operation.fleet.noteLost(hosts)) return pushed;
    CCTL_TRY(intent, findIntent(d));
  }
}

// What is refused before the lock leaves nothing in the history.
Result<void> prepareBeforeLock(DeployPart& part, const Deployment& d, Intent& intent) {
  CCTL_CHECK(checkFeaturesFor(d, intent));
  d.operation.reached("fix digest");
  CCTL_CHECK(fixReleaseDigest(d.operation.registers, d.request.service, d.request.version,
                              d.release.info.digest));
  if (!d.request.skip_unreachable && !unreachableViews(d.operation, d.request.service).empty()) {
    CCTL_TRY(const Planned planned, planIntent(d.operation, intent));
    CCTL_CHECK(checkViewsFor(d.operation, planned));
  }
  return pushRelease(part, intent);
}

// A rollout continues an interrupted one. A move first recovers from any other interrupted move,
// and from an interrupted handover, which starts over.
Result<void> recoverMoves(const Deployment& d, const Desired& desired, Lease& lease) {
  const auto is_other = [&](const auto& one) {
    return !d.request.moves.contains(one.first) || d.isStateful() || d.manifest.isJob();
  };
  if (!d.isMove() && !desired.rolling_to.empty())
    CCTL_CHECK(reconcileLocked(d.operation, lease, {{{Wrong::kUnrecordedMove}, true}}));
  if (d.isMove() && std::any_of(desired.moving.begin(), desired.moving.end(), is_other))
    CCTL_CHECK(reconcileLocked(d.operation, lease, recoveryPolicy(d.request.action)));
  return {};
}

// A config may not render, and a program may not start, without a dependency.
Result<Planned> planWithAdvice(const Deployment& d, const Intent& intent, DeployOutcome& outcome) {
  Result<Planned> planned = planIntent(d.operation, intent);
  if (planned ? !planned->snapshot.desired.version.empty()
              : planned.error().code != Code::kBadInput)
    return planned;
  CCTL_TRY(outcome.advice, adviseOnDependencies(d.operation, d.request));
  if (!planned && !outcome.advice.empty()) planned.error().message += "\n" + outcome.advice;
  return planned;
}

// Places and pushes again, because a move or a prune may have come before the lock.
Result<Intent> prepareUnderLock(DeployPart& part, Change& change) {
  constexpr Millis kSnapshotLasts{3'000};
  const Deployment& live = part.deployment;
  const ServiceName& service = live.request.service;
  CCTL_TRY(const Desired desired, readDesired(change.observer().registers, service));
  change.note(service, {desired.version, live.request.version.str(), live.release.signers});
  recordStoreUse(live.operation, service, desired, live.request.version);
  if (!desired.rolling_to.empty() || !desired.moving.empty()) change.dropSnapshot();
  CCTL_CHECK(recoverMoves(live, desired, change.lease(service)));
  const Deployment d = live.seenBy(change.observer());
  const Timer timer(d.operation.runtime(), kSnapshotLasts);
  CCTL_TRY(Intent intent, findIntent(d));
  CCTL_CHECK(checkOtherChanges(d, intent));
  Result<void> pushed;
  runTogether(d.operation, {[&] { pushed = pushRelease(part, intent); },
                            [&] { recordDeployCommits(d, change.lease(service).holder().id); }});
  CCTL_CHECK(pushed);
  if (timer.passed()) change.dropSnapshot();  // it has uploaded the release, or waited for a host
  return intent;
}

Result<Planned> planUnderLock(DeployPart& part, Change& change) {
  CCTL_TRY(Intent intent, prepareUnderLock(part, change));
  Operation& live = part.deployment.operation;
  const Deployment d = part.deployment.seenBy(change.observer());
  const ServiceName& service = d.request.service;
  if (!d.isMove()) {
    CCTL_TRY(const Desired desired, readDesired(d.operation.registers, service));
    CCTL_TRY(const ValueSurvey survey,
             surveyValues(d.operation, intent.setting, intent.instances, desired));
    intent.setting.values = survey.revision;
  }
  d.operation.reached("plan");
  CCTL_TRY(Planned planned, planWithAdvice(d, intent, part.outcome));
  CCTL_CHECK(checkPlanned(d, planned));
  if (d.request.approve) CCTL_CHECK(d.request.approve(planned));
  // Otherwise views would use the previous ports, and crashes the previous alerts.
  std::set<HostName> hosts = d.operation.inventory().hostsWithViews();
  hosts.insert(intent.hosts.begin(), intent.hosts.end());
  if (!planned.plan.empty()) pushHostSettings(d.operation, inUseAmong(d.operation.fleet, hosts));
  CCTL_CHECK(checkViewsFor(live, planned));
  CCTL_CHECK(requireData(Effects(live, change.lease(service)), planned));
  if (!d.isMove()) {
    CCTL_CHECK(reserveRoutes(live, d.inventory, service));
    CCTL_CHECK(
        guardRoutes(live, d.manifest, intent.setting.context->secrets, d.request.skip_unreachable));
  }
  CCTL_CHECK(prepareProxies(live, service, namesOf(d.targets(intent))));
  part.outcome.takePlan(planned);
  return planned;
}

// Runs `check` on each new rendering, and then pre_deploy. Returns their failures.
Result<std::vector<InstanceFailure>> runCommandsBefore(const Deployment& d, const Planned& planned,
                                                       const Effects& effects) {
  const Intent& intent = planned.intent;
  std::vector<InstanceFailure> failures;
  // If nothing runs, the shim's own check before each start comes early enough. A new user cannot
  // enter the data directory before that.
  const std::vector<ObservedInstance>& observed = planned.snapshot.compared;
  const auto changes_user = [&](const ObservedInstance& one) {
    return one.current && !d.manifest.container && !matchesUser(one.user, d.manifest.user);
  };
  if (std::ranges::any_of(observed, &ObservedInstance::running) &&
      std::ranges::none_of(observed, changes_user)) {
    CCTL_TRY(failures, checkRenderings(effects, intent.setting, renewedBy(planned.plan)));
  }
  if (!failures.empty() || !d.hasHooks() || intent.instances.empty()) return failures;
  if (intent.reachable().empty())
    return fail(Code::kUnreachable,
                "{}: nothing was changed: no host of it can be reached to run its hooks",
                intent.service());
  CCTL_TRY(const auto failure, runPreDeploy(effects, planned, d.request.repeat_hooks));
  if (failure) failures.push_back(*failure);
  return failures;
}

void runCommandsAfter(DeployPart& part, const Planned& planned, const Effects& effects) {
  DeployOutcome& outcome = part.outcome;
  if (!part.deployment.hasHooks() || planned.intent.canary_only ||
      outcome.planned.placement.empty())
    return;
  const Placed& where = outcome.planned.placement.front();
  const HookResult result = runPostDeploy(effects, planned.intent.setting, where);
  outcome.post_deploy = result ? *result : failureOf(where.instance, where.host, result.error());
}

Result<void> rollOut(Operation& operation, std::vector<DeployPart>& parts, Change& change,
                     const Timeline& timeline) {
  std::vector<Planned> plans;
  for (DeployPart& part : parts) {
    CCTL_TRY(plans.emplace_back(), planUnderLock(part, change));
  }
  change.dropSnapshot();
  const auto effects_of = [&](size_t i) {
    return Effects(operation, change.lease(plans[i].intent.service()));
  };
  for (size_t i = 0; i < parts.size(); ++i) {
    CCTL_TRY(parts[i].outcome.failures,
             runCommandsBefore(parts[i].deployment, plans[i], effects_of(i)));
    if (parts[i].outcome.failures.empty()) continue;
    for (DeployPart& any : parts) {
      any.outcome.error = {Code::kRolledBack, parts[i].outcome.failures.front().text()};
      any.outcome.not_begun = true;
    }
    return {};
  }
  const auto keep_evidence = [&](size_t i, const Progress& progress, const Error& cause) {
    const std::string& parent = parts[i].deployment.request.evidence;
    if (parent.empty()) return;
    if (const auto written =
            writeEvidence(operation, plans[i], progress.results, cause, timeline, parent))
      parts[i].outcome.evidence.push_back(*written);
    else
      operation.events.warning("", "no evidence was kept: " + written.error().message);
  };
  CCTL_TRY(const auto done, carryOutIntents(operation, change, plans, keep_evidence));
  for (size_t i = 0; i < parts.size(); ++i) {
    parts[i].outcome.takeResult(plans[i], done[i]);
    if (!done[i].went_through) continue;
    warnAfterRollout(parts[i].deployment, plans[i]);
    recordDeployedSecrets(parts[i].deployment, plans[i]);
  }
  if (std::ranges::any_of(done, [](const auto& one) { return one.error || !one.failures.empty(); }))
    return {};
  for (size_t i = 0; i < parts.size(); ++i) runCommandsAfter(parts[i], plans[i], effects_of(i));
  for (size_t i = 0; i < parts.size(); ++i)
    if (parts[i].deployment.request.purpose == Purpose::kRelease && !plans[i].intent.canary_only &&
        !parts[i].outcome.post_deploy)
      pruneAfterDeploy(effects_of(i));
  return {};
}

// A dry run: the plan, why a real run would refuse it, and what dependent services would do.
Result<void> predict(const Deployment& d, const Intent& intent, DeployOutcome& outcome) {
  const bool only_plans = d.release.isDigestOnly();
  if (!only_plans) {
    CCTL_CHECK(checkReleaseDigest(d.operation.registers, d.request.service, d.request.version,
                                  d.release.info.digest));
    CCTL_CHECK(checkHostsFit(d.operation, d.release.info, d.manifest, d.targets(intent)));
  }
  CCTL_CHECK(checkOtherChanges(d, intent));
  CCTL_TRY(const Planned planned, planWithAdvice(d, intent, outcome));
  CCTL_CHECK(checkPlanned(d, planned));
  CCTL_CHECK(checkDataPresent(d.operation, planned));
  outcome.takePlan(planned);
  outcome.ready = static_cast<int>(planned.plan.kept.size());
  if (d.hasHooks()) CCTL_CHECK(predictHooks(d.operation, planned, d.request.repeat_hooks));
  if (const Desired& desired = planned.snapshot.desired;
      only_plans && (planned.plan.empty() || desired.waitsAfterCanary())) {
    CCTL_TRY(const ValueSurvey survey,
             surveyValues(d.operation, intent.setting, intent.instances, desired));
    // Only a skipped host may know the variables that it runs with.
    const bool may_differ =
        !intent.limits.skipped.empty() && survey.revision != deployedTarget(desired).values;
    outcome.changes_values = survey.is_changed;
    outcome.secrets_behind = survey.is_changed || survey.is_lacking || may_differ;
  }
  const Result<void> views = checkViewsFor(d.operation, planned);
  if (!views && !only_plans) return fail(views.error());
  if (!views)
    d.operation.events.warning("",
                               "'clusterctl apply' would refuse this: " + views.error().message);
  CCTL_CHECK(predictDowntime(d.operation, planned, outcome.downtime));
  return predictDependents(d.operation, planned, outcome.dependants);
}

// All that precedes the lock. It adds the service to `change`, and returns its placement.
Result<Placement> prepareOrPredict(DeployPart& part, ChangeRequest& change) {
  const DeployRequest& request = part.deployment.request;
  CCTL_CHECK(connectForDeploy(part.deployment));
  registry::ReadSet wanted = serviceRegisters(part.deployment.inventory, request.service);
  wanted.keys.insert(releaseKey(request.service, request.version));
  CCTL_TRY(const auto snapshot, CommandSnapshot::read(part.deployment.operation, wanted));
  const Deployment d = part.deployment.seenBy(snapshot->operation());
  CCTL_TRY(Intent intent, findIntent(d));
  CCTL_CHECK(request.dry_run ? predict(d, intent, part.outcome)
                             : prepareBeforeLock(part, d, intent));
  CCTL_TRY(const Desired desired, readDesired(d.operation.registers, request.service));
  change.services.insert(request.service);
  change.rollouts[request.service] = {desired.version, request.version.str(), d.release.signers};
  appendTo(change.hosts, intent.hosts);
  appendTo(change.other_hosts, intent.other_hosts);
  return intent.instances;
}

}  // namespace

void DeployOutcome::takePlan(const Planned& of) {
  service = of.intent.service();
  planned = planInputOf(of.snapshot, of.intent);
  plan = of.plan;
  previous_version = of.snapshot.desired.version;
  unfinished = of.snapshot.desired.unfinished();
  canary_waits = of.leavesCanary();
  instances = static_cast<int>(of.intent.instances.size());
  skipped = of.intent.limits.skipped;
}

void DeployOutcome::takeResult(const Planned& of, const PlanOutcome& done) {
  error = done.error;
  failures = done.failures;
  unrecorded = done.unrecorded;
  ended_runs = done.results.ended_runs;
  interrupted_as_before = done.ended_as_before && unfinished.empty();
  ready = countReady(of, done);
  skipped.insert(skipped.end(), done.lost.begin(), done.lost.end());
}

ChangeEnd DeployOutcome::end() const {
  if (error) return ChangeEnd::of(error);
  std::vector<std::string> parts;
  for (const InstanceFailure& one : failures) parts.push_back(one.text());
  if (planned.canary_only) parts.emplace_back("stopped after the canary");
  if (post_deploy) parts.push_back(post_deploy->problem);
  for (const HostName& host : skipped) parts.push_back(fmt::format("left out: {}", host));
  return parts.empty() ? ChangeEnd()
                       : ChangeEnd{Ending::kPartial, fmt::format("{}", fmt::join(parts, "; "))};
}

Result<std::vector<DeployOutcome>> deployTogether(Operation& caller,
                                                  const std::vector<ServiceRelease>& services) {
  const Timer timer(caller.runtime());
  const DeployRequest& first = *services.front().request;
  Timeline timeline(caller.events, caller.runtime().wall());
  Operation operation = caller.with(timeline, signedOffText(*services.front().release));
  ChangeRequest request{first.action, {}, first.lock_wait, first.version.str()};
  std::vector<DeployPart> parts;
  Placements earlier;
  for (const auto& [wanted, release] : services) {
    const Inventory& inventory =
        wanted->inventory != nullptr ? *wanted->inventory : operation.inventory();
    CCTL_TRY(const Manifest* manifest, inventory.service(wanted->service.str()));
    DeployPart& part = parts.emplace_back(DeployPart{
        {operation, *wanted, *release, inventory, *manifest, earlier, services.size() > 1}});
    CCTL_TRY(earlier[wanted->service], prepareOrPredict(part, request));
  }
  std::ranges::sort(request.hosts);
  request.hosts.erase(std::unique(request.hosts.begin(), request.hosts.end()), request.hosts.end());
  const auto work = [&](Change& change) -> Result<ChangeEnd> {
    CCTL_CHECK(rollOut(operation, parts, change, timeline));
    for (const DeployPart& part : parts)
      change.finish(part.deployment.request.service, part.outcome.end());
    return ChangeEnd();
  };
  CCTL_TRY(const Propagation propagation,
           first.dry_run ? Propagation() : runChange(operation, request, work));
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
