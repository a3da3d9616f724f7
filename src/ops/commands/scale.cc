#include "ops/commands/scale.h"

#include <algorithm>

#include "model/config/master_service.h"
#include "model/place/rules.h"
#include "ops/advice/remedies.h"
#include "ops/change/finish.h"
#include "ops/core/contacts.h"
#include "ops/core/observe.h"
#include "ops/engine/executor.h"
#include "ops/engine/predictions.h"
#include "ops/engine/reconcile.h"
#include "ops/placement/host_sizes.h"
#include "ops/placement/occupancy.h"
#include "ops/placement/scaling.h"
#include "ops/plan/ownership.h"
#include "ops/plan/pre_stops.h"
#include "ops/plan/targets.h"
#include "ops/rendering/deployed.h"
#include "ops/serving/availability.h"

namespace cctl::ops {
namespace {

constexpr char kScaleAction[] = "scale";

// A request that the deployed service allows.
struct Resizing {
  Desired desired;
  RunSetting deployed;
  std::optional<Scale> scale;  // nullopt: the count is the manifest's
  ScaleOutcome outcome;        // has the counts

  const Manifest& manifest() const { return *deployed.manifest; }
  const ServiceName& service() const { return manifest().service; }
};

// It waits for a running rollout, recovers from an interrupted move, and finishes an earlier
// `scale`.
Result<Desired> readAtRest(Operation& operation, const ScaleRequest& request,
                           std::vector<InstanceFailure>& failures) {
  const ServiceName& service = request.service;
  CCTL_TRY(Desired desired, readDesired(operation.registers, service));
  const bool lacks_added = std::ranges::any_of(
      desired.targets.behind, [&](int index) { return awaitsFirstStart(desired, index); });
  if (request.dry_run) {
    CCTL_CHECK(checkUnlocked(operation, {service}, request.lock_wait));
  } else if (!areTargetsKnown(desired) || lacks_added || !desired.left_on.empty()) {
    RepairPolicy policy = recoveryPolicy(kScaleAction, request.lock_wait);
    if (lacks_added) policy.scope.kinds.insert(Wrong::kMissing);
    CCTL_TRY(Reconciled reconciled, lockAndReconcile(operation, service, policy));
    failures = std::move(reconciled.failures);
    CCTL_TRY(desired, readDesired(operation.registers, service));
  }
  if (!areTargetsKnown(desired))
    return fail(Code::kRefused, "{}: nothing was changed: {}", service,
                withRemedies(openChangeText(desired),
                             forOpenChange({.service = service,
                                            .desired = desired,
                                            .inventory = &operation.inventory()})));
  if (desired.spec_digest.empty())
    return fail(Code::kUsage, "{} is not deployed; deploy it with '{}'", service,
                deployCommandFor(operation.inventory(), service));
  return desired;
}

Result<Resizing> resolveResizing(Operation& operation, const ScaleRequest& request) {
  const ServiceName& service = request.service;
  ScaleOutcome outcome;
  CCTL_TRY(Desired desired, readAtRest(operation, request, outcome.failures));
  CCTL_TRY(RunSetting deployed, deployedSetting(operation, service, deployedTarget(desired)));
  const Manifest& manifest = *deployed.manifest;
  outcome.before = static_cast<int>(desired.placement.size());
  outcome.base = manifest.place.count.value_or(outcome.before);
  outcome.count = request.count.value_or(outcome.base);
  if (const std::string why = whyNotScalable(*deployed.inventory, manifest, outcome.count);
      !why.empty())
    return fail(Code::kRefused,
                "{0} cannot be scaled to {1}, because {2}; edit its manifest, and run 'clusterctl "
                "apply {0}'",
                service, outcome.count, why);
  std::optional<Scale> scale;
  if (outcome.count != outcome.base)
    scale = {outcome.count, outcome.base, operation.identity.text()};
  return Resizing{std::move(desired), std::move(deployed), std::move(scale), std::move(outcome)};
}

// Under the lock.
Result<void> checkAsResolved(const Desired& resolved, const Snapshot& now) {
  const auto inputs = [](const Desired& of) {
    return std::tuple(of.placement, deployedTarget(of), areTargetsKnown(of));
  };
  if (inputs(now.desired) == inputs(resolved)) return {};
  return fail(Code::kStalePlan,
              "{}: nothing was changed: another command has changed it meanwhile; run the same "
              "command again",
              now.service);
}

// The `bad` hosts keep their instances, and get no further ones.
Result<Placement> placeAdded(Operation& operation, const Resizing& resizing,
                             const std::set<HostName>& bad) {
  const Inventory& inventory = *resizing.deployed.inventory;
  const Placement before = placementOf(resizing.service(), resizing.desired);
  CCTL_TRY(const AllDesired all, readAllDesired(operation.registers));
  CCTL_TRY(Occupancy occupancy, occupancyForMoves(operation, all, &resizing.manifest()));
  CCTL_CHECK(markUnreachable(operation, occupancy));
  CCTL_TRY(const auto without_secrets,
           findHostsWithoutSecrets(operation, inventory, resizing.manifest(), SecretsFrom::kHosts));
  Result<Placing> placing;
  chooseBySize(operation, inventory, resizing.manifest(), occupancy, [&] {
    placing = placeAll({.inventory = inventory,
                        .manifest = resizing.manifest(),
                        .occupancy = occupancy,
                        .avoided = bad,
                        .scaled = resizing.outcome.count,
                        .without_secrets = without_secrets},
                       before);
    return placing ? placing->chosenHosts() : std::vector<HostName>();
  });
  if (!placing)
    return fail(Code::kRefused, "{}{}", bad.empty() ? "nothing was changed: " : "",
                placing.error().message);
  for (const HostChoice& choice : placing->choices) reportChoice(operation, choice);
  Placement added = instancesNotIn(placing->placement, before);
  // An instance whose host has left the place keeps its index, which may lie above a gap.
  added.resize(static_cast<size_t>(resizing.outcome.count - resizing.outcome.before));
  return added;
}

Result<ScaleOutcome> grow(Operation& operation, const ScaleRequest& request,
                          const Resizing& resizing, const std::set<HostName>& bad) {
  ScaleOutcome outcome = resizing.outcome;
  CCTL_TRY(outcome.added, placeAdded(operation, resizing, bad));
  ServiceMoves additions(request.service, resizing.desired);
  additions.target = deployedTarget(resizing.desired);
  for (const auto& [id, host] : outcome.added) additions.moves.push_back({id, host, host});
  CCTL_TRY(WantedService wanted, resolveMoves(operation, {request, kScaleAction}, additions));
  wanted.kind = PlanKind::kAddition;
  wanted.scale = resizing.scale;
  wanted.approve = [&](const Planned& now) {
    return checkAsResolved(resizing.desired, now.snapshot);
  };
  CCTL_TRY(const DeployOutcomes done, rollOut(operation, withMoves(std::move(wanted), additions)));
  static_cast<ChangeOutcome&>(outcome) = done.front();
  outcome.held = done.front().plan.held;
  std::erase_if(outcome.added, [&](const Placed& one) {
    return outcome.error ||
           std::ranges::count(outcome.failures, one.instance, &InstanceFailure::id) > 0;
  });
  return outcome;
}

// Its plan moves the clients off the surplus instances. Those on an unreachable host are removed
// when it returns.
Result<Planned> planShrinking(Operation& operation, const ScaleRequest& request,
                              const Resizing& resizing) {
  CCTL_TRY(Snapshot snapshot, observeService(operation, request.service));
  CCTL_CHECK(checkAsResolved(resizing.desired, snapshot));
  CCTL_TRY(const ServiceMap* clients, servicesAsDeployed(operation));
  const Upgrade& upgrade = resizing.manifest().upgrade;
  Intent intent{.action = Action::kWithdraw,
                .setting = resizing.deployed,
                .kind = PlanKind::kShrink,
                .waivers = {.skip_unreachable = request.skip_unreachable}};
  const Placement before = placementOf(request.service, snapshot.desired);
  SurplusRules rules{resizing.manifest(), static_cast<size_t>(resizing.outcome.count), *clients};
  rules.spread = spreadValuesOf(operation.inventory(), resizing.manifest(), before);
  CCTL_TRY(intent.instances, chooseSurplus(snapshot, rules));
  for (const Placed& one : intent.instances)
    if (openChangeOf(snapshot.desired).isCanary(one.instance.index))
      return fail(
          Code::kRefused, "{}: nothing was changed: {}", request.service,
          withRemedies("this would remove a waiting canary", forOpenChange(factsOf(snapshot))));
  CCTL_CHECK(checkMaySpare(snapshot, resizing.manifest(),
                           dipOf(instancesOf(intent.instances), findServing(snapshot), "removing"),
                           true, operation.allows_degraded));
  const Placement after = instancesNotIn(before, intent.instances);
  if (const std::string text = crowdingAfter(before, after); !text.empty())
    operation.warnOnce(request.service.str(), text);
  CCTL_CHECK(warnOfUnmetRules(operation, *resizing.deployed.inventory, resizing.manifest(), after));
  for (const auto& [id, host] : intent.instances) {
    if (snapshot.hosts.contains(host)) continue;
    intent.skipped.push_back(host);
    warnOfUnreachable(operation, host, fmt::format("unreachable, so {} is not removed yet", id));
  }
  Plan plan = planOf({WithdrawStep{instancesOf(intent.instances)},
                      DrainStep{currentGenerations(intent.reachable()), upgrade.drain}});
  plan.pre_stops = findPreStops(snapshot);
  return Planned{std::move(intent), std::move(snapshot), std::move(plan)};
}

// Once the count is recorded, the reconciler would finish the removal.
Result<void> removeSurplus(Operation& operation, Lease& lease, const Resizing& resizing,
                           const Planned& planned, ScaleOutcome& outcome) {
  const Intent& intent = planned.intent;
  const PlanOutcome withdrawn = executeOrUndo({operation, lease, intent}, planned.plan);
  if (withdrawn.error) return fail(*withdrawn.error);
  if (const auto recorded =
          recordEdit(operation, resizing.service(), recordScale(resizing.scale, intent.instances));
      !recorded)
    return fail(Code::kPartial, "the registry was not updated: {}; run the same command again",
                recorded.error().message);
  Progress progress;
  executeUndo({operation, lease, intent.setting},
              planOf({ForgetStep{currentGenerations(intent.reachable())}}), progress);
  outcome.failures.append_range(progress.results.late_failures);
  return {};
}

Result<ScaleOutcome> shrink(Operation& operation, const ScaleRequest& request,
                            const Resizing& resizing) {
  ScaleOutcome outcome = resizing.outcome;
  if (request.dry_run) {
    CCTL_TRY(const Planned planned, planShrinking(operation, request, resizing));
    outcome.removed = planned.intent.instances;
    CCTL_CHECK(predictDependents(operation, planned, outcome.dependants));
    return outcome;
  }
  ChangeRequest wanted{kScaleAction, {request.service}, request.lock_wait, ""};
  wanted.hosts = namesOf(
      connectedOf(operation.fleet, hostsOf(placementOf(request.service, resizing.desired))));
  const auto work = [&](Change& change) -> Result<ChangeEnd> {
    change.dropSnapshot();
    CCTL_TRY(const Planned planned, planShrinking(operation, request, resizing));
    outcome.removed = planned.intent.instances;
    if (const Result<void> removed =
            removeSurplus(operation, change.lease(request.service), resizing, planned, outcome);
        !removed)
      outcome.error = removed.error();
    return ChangeEnd::of(outcome.error);
  };
  CCTL_TRY(outcome.propagation, runChange(operation, wanted, work));
  return outcome;
}

// The hosts are chosen before the lock, so a command that held it may have made them stale.
Result<ScaleOutcome> resize(Operation& operation, const ScaleRequest& request,
                            const std::set<HostName>& bad) {
  constexpr int kMostAttempts = 3;
  for (int attempt = 1;; ++attempt) {
    CCTL_TRY(const Resizing resizing, resolveResizing(operation, request));
    Result<ScaleOutcome> outcome = resizing.outcome.count > resizing.outcome.before
                                       ? grow(operation, request, resizing, bad)
                                       : shrink(operation, request, resizing);
    if (outcome || attempt == kMostAttempts ||
        (outcome.error().code != Code::kStalePlan && outcome.error().code != Code::kConflict))
      return outcome;
  }
}

// Places the additions that have failed on other hosts. A failure that a later round makes up for
// becomes a warning.
void growElsewhere(Operation& operation, const ScaleRequest& request, ScaleOutcome& all) {
  constexpr int kMostRounds = 3;
  std::set<HostName> bad;
  const auto may_go_on = [&] { return !all.error || all.error->code == Code::kRolledBack; };
  for (int round = 2; round <= kMostRounds && all.isShort() && may_go_on(); ++round) {
    const size_t known = bad.size();
    for (const InstanceFailure& one : all.failures) bad.insert(one.host);
    if (bad.size() == known) break;
    const Result<ScaleOutcome> more = resize(operation, request, bad);
    if (!more) {
      operation.events.warning(request.service.str(), more.error().message);
      break;
    }
    all.add(*more);
    all.added.append_range(more->added);
    all.error = more->error;
  }
  if (!may_go_on()) return;
  if (!all.added.empty())
    all.error.reset();
  else if (!all.error)
    all.error = {Code::kRolledBack, all.failures.front().text()};
  if (all.isShort()) return;
  for (const InstanceFailure& one : std::exchange(all.failures, {}))
    operation.events.warning(
        one.host.str(), fmt::format("skipped, because {} failed there: {}", one.id, one.problem));
  all.skipped.clear();
}

}  // namespace

Result<ScaleOutcome> scale(Operation& operation, const ScaleRequest& request) {
  const Timer timer(operation.runtime());
  CCTL_CHECK(operation.inventory().service(request.service.str()));
  connectForChange(operation, {request.service}, Need::kPlaced);
  CCTL_TRY(ScaleOutcome outcome, resize(operation, request, {}));
  if (outcome.isShort() && !outcome.failures.empty()) growElsewhere(operation, request, outcome);
  outcome.took = timer.elapsed();
  return outcome;
}

}  // namespace cctl::ops
