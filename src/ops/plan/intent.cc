#include "ops/plan/intent.h"

#include <algorithm>

#include "model/config/unset_keys.h"
#include "model/plan/first_batch.h"
#include "ops/plan/find_drift.h"
#include "ops/plan/handovers.h"
#include "ops/plan/ownership.h"
#include "ops/plan/pre_stops.h"
#include "ops/serving/availability.h"
#include "ops/serving/instance_drain.h"

namespace cctl::ops {
namespace {

// Instances that are no longer wanted, on hosts that are unreachable or have left the inventory.
Placement findUnseen(const Snapshot& snapshot, const Intent& intent) {
  std::map<InstanceId, HostName> known;
  for (const Endpoint& one : snapshot.published) known.insert_or_assign(one.instance, one.host);
  for (const Placed& one : placementOf(snapshot.service, snapshot.desired))
    known.insert_or_assign(one.instance, one.host);
  for (const ObservedInstance& one : snapshot.compared) known.erase(one.id);
  for (const Placed& one : intent.instances) known.erase(one.instance);
  Placement unseen;
  for (const auto& [id, host] : known) unseen.push_back({id, host});
  return unseen;
}

// An instance on a skipped host is withdrawn now, and stopped when its host returns.
Plan planStop(const Snapshot& snapshot, const Intent& intent) {
  MarkStep mark{instancesOf(intent.instances), MarkStep::As::kStopped};
  for (const Placed& one : intent.instances)
    if (intent.skips(one.host)) mark.unreached.insert(one.host);
  const std::set<InstanceId> ids(mark.items.begin(), mark.items.end());
  WithdrawStep withdraw;
  DrainStep drain{{}, intent.manifest().upgrade.drain};
  for (const Endpoint& one : snapshot.published) {
    if (!ids.contains(one.instance)) continue;
    withdraw.items.push_back(one.instance);
    if (!mark.unreached.contains(one.host)) drain.items.push_back({one.instance, one.host});
  }
  return planOf({withdraw, drain, mark, HoldStep{intent.reachable()}});
}

ServiceState stateBefore(const Snapshot& snapshot, const Intent& intent) {
  std::set<HostName> silent(intent.skipped.begin(), intent.skipped.end());
  silent.insert(intent.other_hosts.begin(), intent.other_hosts.end());
  for (const auto& [host, error] : snapshot.failed) silent.insert(host);
  return stateOf(snapshot, silent);
}

// Whether all instances that serve are in a crash loop. A recovery need not keep one of those.
bool servesOnlyBetweenCrashes(const Snapshot& snapshot, const ServiceState& before) {
  std::set<InstanceId> looping;
  for (const auto& [id, host] : placementOf(snapshot.service, snapshot.desired))
    if (const protocol::InstanceStatus* status = snapshot.current(host, id.index);
        status != nullptr && status->restarts > 1 && before.crashing.contains(id))
      looping.insert(id);
  return !before.serving.empty() && std::ranges::includes(looping, before.serving);
}

// Clients can also go to a peer that has lapsed, as long as it is published.
RestartInput restartInputOf(const Snapshot& snapshot, const Intent& intent,
                            const Batching& batching) {
  const Placement selected = intent.reachable();
  RestartInput input{.manifest = &intent.manifest(),
                     .instances = {},
                     .total = static_cast<int>(snapshot.desired.placement.size()),
                     .published_beside = static_cast<int>(
                         countServing(snapshot, instancesOf(selected), Serving::kLapsed)),
                     .before = stateBefore(snapshot, intent),
                     .batching = batching,
                     .batch = batchRuleOf(intent)};
  if (const Inventory* inventory = intent.setting.inventory)
    input.spread = spreadValuesOf(*inventory, intent.manifest(), selected);
  for (const auto& [id, host] : selected) {
    const protocol::InstanceStatus* status = snapshot.current(host, id.index);
    ObservedInstance& one =
        input.instances.emplace_back(status ? observedFrom(host, *status) : ObservedInstance());
    one.id = id;
    one.host = host;
  }
  return input;
}

// It removes instances from every host that has them, also where the registry does not place them.
Plan planRemoval(const Snapshot& snapshot, Millis drain) {
  WithdrawStep withdraw;
  ForgetStep forget;
  std::set<Placed> seen;
  for (const Endpoint& endpoint : snapshot.published) withdraw.items.push_back(endpoint.instance);
  for (const ObservedInstance& one : snapshot.generations())
    if (seen.insert({one.id, one.host}).second)
      forget.items.push_back({one.id, one.host, one.generation, one.running});
  std::vector<Step> steps = {MarkStep{instancesOf(forget.items), MarkStep::As::kRetired}, forget};
  if (!withdraw.items.empty())
    steps.insert(steps.begin(), {withdraw, DrainStep{forget.items, drain}});
  std::erase_if(steps, isEmpty);
  return steps.empty() ? Plan() : planOf(steps, fmt::format("remove all of {}", snapshot.service));
}

Plan planPause(const Snapshot& snapshot, const Placement& instances, Millis drain) {
  StopStep stop{{}, true};
  for (const ObservedInstance& one : snapshot.generations())
    if (std::ranges::count(instances, Placed{one.id, one.host}) > 0 && (one.running || one.wanted))
      stop.items.push_back({one.id, one.host, one.generation, one.ready});
  if (stop.items.empty()) return {};
  WithdrawStep withdraw{{}, true};
  for (const InstanceId& id : instancesOf(instances))
    if (snapshot.endpointOf(id.index) != nullptr &&
        std::ranges::count(stop.items, id, &OldGeneration::id) > 0)
      withdraw.items.push_back(id);
  if (withdraw.items.empty()) return planOf({stop});
  return planOf({withdraw, DrainStep{stop.items, drain}, stop});
}

Plan planSteps(const Snapshot& snapshot, const Intent& intent, const Batching& batching) {
  const Placement reachable = intent.reachable();
  const std::vector<InstanceId> ids = instancesOf(reachable);
  const std::vector<OldGeneration> current = currentGenerations(reachable);
  const Millis drain = intent.manifest().upgrade.drain;
  switch (intent.action) {
    case Action::kStart:
      if (intent.without_quorum) return planOf({StartExistingStep{current}});
      return planOf({MarkStep{ids, MarkStep::As::kStarted}, StartExistingStep{current},
                     PublishStep{withoutDrained(snapshot, ids)}});
    case Action::kStop:
      return intent.without_quorum ? planOf({HoldStep{reachable}}) : planStop(snapshot, intent);
    case Action::kRestart:
      if (intent.without_quorum) return planOf({RestartStep{current}});
      return planRestart(restartInputOf(snapshot, intent, batching));
    case Action::kReload:
      return planReload(restartInputOf(snapshot, intent, batching));
    case Action::kSignal:
      return planOf({SignalStep{reachable, intent.signal}});
    case Action::kWithdraw:
      return planOf({WithdrawStep{ids}, DrainStep{current, drain}});
    case Action::kRemove:
      return planRemoval(snapshot, drain);
    case Action::kPause:
      return planPause(snapshot, reachable, drain);
    case Action::kDrain:
      return planInstanceDrain(snapshot, intent.instances, reachable, drain);
    case Action::kUndrain:
      return planInstanceUndrain(snapshot, reachable);
    case Action::kDeploy:
    case Action::kMove:
      break;
  }
  PlanInput input = planInputOf(snapshot, intent);
  input.batching = batching;
  return planRollout(input);
}

bool stopsWholeService(const Snapshot& snapshot, const Intent& intent) {
  if (intent.action == Action::kRemove) return true;
  if (intent.action != Action::kStop) return intent.isRollout() && intent.instances.empty();
  return std::ranges::all_of(snapshot.desired.placement, [&](const auto& one) {
    return isStopped(snapshot.desired, one.first) ||
           std::ranges::count(intent.instances, InstanceId{snapshot.service, one.first},
                              &Placed::instance) > 0;
  });
}

// A recovery must not wait. Without a quorum, nobody knows which instances serve.
bool runsPreStops(const Snapshot& snapshot, const Intent& intent) {
  return !intent.is_recovery && !intent.without_quorum && intent.action != Action::kDrain &&
         !stopsWholeService(snapshot, intent);
}

// A rollback and a move bring nothing that could be blamed, and `observe: 0s` asks for no checks.
bool heedsLapses(const Intent& intent) {
  const Manifest& manifest = intent.manifest();
  return (intent.action == Action::kDeploy || intent.action == Action::kRestart) &&
         !intent.isRollback() && !intent.members &&
         !(setsKey(manifest, "upgrade.observe") && manifest.upgrade.observe == Millis(0));
}

}  // namespace

std::string_view actionName(Action action) {
  constexpr std::string_view kNames[] = {"deploy",  "move",   "start",  "stop",
                                         "restart", "reload", "signal", "withdraw",
                                         "remove",  "pause",  "drain",  "undrain"};
  return kNames[static_cast<size_t>(action)];
}

bool Intent::skips(const HostName& host) const { return std::ranges::count(skipped, host) > 0; }

Placement Intent::withData() const {
  Placement all = reachable();
  for (const Placed& one : awaiting_restore) std::erase(all, one);
  return all;
}

Placement Intent::reachable() const {
  Placement rest = instances;
  std::erase_if(rest,
                [this](const Placed& one) { return skips(one.host) || unfit.contains(one.host); });
  return rest;
}

PlanInput planInputOf(const Snapshot& snapshot, const Intent& intent) {
  if (!intent.isRollout())
    return {nullptr, Version(snapshot.desired.version), {}, snapshot.generations(), {}};
  PlanInput input{&intent.manifest(),
                  intent.setting.version,
                  intent.reachable(),
                  snapshot.compared,
                  {},
                  intent.force,
                  snapshot.new_files,
                  {},
                  intent.stateful,
                  intent.handovers};
  for (const int index : stoppedIndexes(snapshot.desired)) input.held.push_back(index);
  for (const auto& [index, held] : intent.stay_stopped) input.held.push_back(index);
  // A stop without a quorum needs no lock, so it may have come since the transaction began.
  for (const Drift& one : findDifferences(snapshot, nullptr))
    if (one.kind == Wrong::kUnrecordedStop) input.held.push_back(one.id.index);
  std::erase_if(input.held, [&](int index) { return intent.released.contains(index); });
  if (!intent.manifest().isReplicaSet())
    for (const Placed& one : intent.awaiting_restore) std::erase(input.placement, one);
  if (!intent.isMove()) input.unseen = findUnseen(snapshot, intent);
  input.is_upgrade =
      !intent.isMove() && std::ranges::any_of(snapshot.compared, [](const auto& one) {
        return one.current && !one.up_to_date;
      });
  input.is_known_good = intent.isRollback();
  input.before = stateBefore(snapshot, intent);
  input.scale_out = intent.scale_out;
  input.only_adds = intent.isAddition();
  input.is_recovery = intent.is_recovery;
  if (!intent.isMove()) input.batch = batchRuleOf(intent);
  input.batch.grows &=
      std::ranges::none_of(snapshot.compared, &ObservedInstance::has_lasting_files);
  if (intent.setting.context && !intent.setting.context->peers.empty())
    for (const auto& [id, host] : input.placement)
      if (!isPlacedOn(snapshot.desired, id.index, host)) input.joining.insert(id);
  input.peers = snapshot.peers;
  if (const Inventory* inventory = intent.setting.inventory)
    input.spread = spreadValuesOf(*inventory, intent.manifest(), input.placement);
  input.canary_only = intent.canary_only;
  if (input.canary_only && !intent.force && !snapshot.desired.rolling_to.empty())
    for (const ObservedInstance& one : snapshot.compared)
      if (one.current && one.ready && one.up_to_date && *input.canary_only > 0)
        --*input.canary_only;
  return input;
}

bool isRecovery(const Snapshot& snapshot, const Intent& intent) {
  const Manifest& manifest = intent.manifest();
  if (intent.stateful || manifest.stateful || manifest.isGuest() || manifest.isJob() ||
      intent.canary_only || intent.waivers.no_rollback || !intent.handovers.empty() ||
      std::ranges::any_of(snapshot.generations(), &ObservedInstance::stateful))
    return false;
  if (intent.action != Action::kDeploy) return intent.isAddition();
  return intent.isRollback() || intent.joins_recovery || stateBefore(snapshot, intent).has_crashed;
}

BatchRule batchRuleOf(const Intent& intent) {
  const Inventory* inventory = intent.setting.inventory;
  return {.given = intent.batch,
          .grows = inventory != nullptr && !intent.stateful &&
                   mayGrowBatches(intent.manifest(), inventory->templates)};
}

Plan planChange(const Snapshot& snapshot, const Intent& intent) {
  const Manifest& manifest = intent.manifest();
  const ServiceState before = stateBefore(snapshot, intent);
  const auto plan_with = [&](const Batching& batching) {
    return planSteps(snapshot, intent, batching);
  };
  const bool is_guarded = (intent.isRollout() || intent.action == Action::kRestart) &&
                          !intent.allows_degraded && !intent.without_quorum;
  Plan plan = is_guarded && !intent.members
                  ? planInSafeOrder(manifest, before, !intent.canary_only, plan_with)
                  : plan_with({});
  if (intent.members) plan = forReplicaSet(std::move(plan), *intent.members);
  plan.before = before;
  plan.heeds_lapses = heedsLapses(intent);
  plan.resumes = intent.resumes;
  if (runsPreStops(snapshot, intent)) plan.pre_stops = findPreStops(snapshot);
  if (is_guarded && !(intent.is_recovery && servesOnlyBetweenCrashes(snapshot, before)))
    guardWaves(manifest, findServing(snapshot), plan);
  return plan;
}

Result<void> checkMembersAllow(const Planned& planned) {
  const Intent& intent = planned.intent;
  if (!intent.members || intent.allows_degraded) return {};
  return checkNotDegrading(planned.plan, *intent.members);
}

// Instances on a host that was skipped keep a service reachable only if that host returns.
Result<void> checkRemovalsSpare(const Planned& planned) {
  const Intent& intent = planned.intent;
  const Snapshot& snapshot = planned.snapshot;
  const Plan& plan = planned.plan;
  if (intent.action != Action::kDeploy || intent.instances.empty() || intent.manifest().isJob())
    return {};
  const Placement removed =
      instancesNotIn(placementOf(snapshot.service, snapshot.desired), intent.instances);
  std::set<InstanceId> serving = plan.before.value_or(ServiceState()).serving;
  for (const InstanceId& id : itemsOf<PublishStep>(plan)) serving.insert(id);
  Result<void> spared =
      checkMaySpare(snapshot, intent.manifest(), dipOf(instancesOf(removed), serving, "removing"),
                    true, intent.allows_degraded);
  if (!spared && std::ranges::all_of(intent.instances,
                                     [&](const Placed& one) { return intent.skips(one.host); }))
    spared.error().code = Code::kUnreachable;
  return spared;
}

bool Planned::opensRollout() const {
  if (!plan.empty()) return true;
  if (intent.isMove() || intent.canary_only) return leavesCanary();
  const Desired& desired = snapshot.desired;
  return desired.targets.values.value_or(intent.setting.values) != intent.setting.values ||
         (!intent.application.empty() && intent.setting.digest() != desired.spec_digest);
}

Millis Planned::watchAfterCommit() const {
  if (intent.action != Action::kDeploy || intent.canary_only) return Millis(0);
  const bool repeats_fix = !intent.isRollback() && isUnprovenFix(snapshot.desired) &&
                           snapshot.desired.spec_digest == intent.setting.digest();
  const bool has_work = !intent.isRollback() || !renewedBy(plan).empty();
  return repeats_fix || (intent.is_recovery && has_work) ? watchOfRecovery(intent.manifest())
                                                         : Millis(0);
}

std::vector<Move> Planned::moves() const {
  return movesBetween(placementOf(snapshot.service, snapshot.desired), intent.instances);
}

Placement Planned::wholePlacement() const {
  return withMoved(intent.isMove() ? placementOf(snapshot.service, snapshot.desired) : Placement(),
                   intent.instances);
}

EndpointStages predictEndpoints(const Planned& planned) {
  const auto& [intent, snapshot, plan] = planned;
  if (intent.isRollout() && intent.manifest().isJob()) return {};
  std::map<InstanceId, Endpoint> fresh;
  for (const auto& [id, host] : intent.instances)
    if (const protocol::InstanceStatus* status = snapshot.current(host, id.index))
      fresh[id] = snapshot.endpointFor(host, *status);
  // A new generation has its fixed ports, and the sockets that it takes over.
  for (const Placed& one : itemsOf<StartStep>(plan)) {
    const auto old = std::move(fresh[one.instance].ports);
    std::map<std::string, int> ports;
    for (const Port& port : intent.manifest().ports)
      ports[port.name] =
          port.fixed.value_or(port.socket && old.contains(port.name) ? old.at(port.name) : 0);
    fresh[one.instance] =
        readyEndpoint(one, snapshot.hosts.at(one.host).address, intent.setting.version, ports,
                      intent.manifest().primary_probe);
  }
  if (const Inventory* inventory = intent.setting.inventory)
    for (auto& [id, endpoint] : fresh)
      endpoint.spread = labelOf(*inventory, endpoint.host, intent.manifest().place.spread);
  Plan whole = planOf({PublishStep{withoutDrained(snapshot, instancesOf(plan.kept_running))}});
  whole.waves.insert(whole.waves.end(), plan.waves.begin(), plan.waves.end());
  std::vector<Endpoint> before = snapshot.published;
  std::erase_if(before, [](const Endpoint& one) { return isDrained(one); });
  return endpointStages(whole, std::move(before), fresh);
}

int countReady(const Planned& planned, const PlanOutcome& outcome) {
  const std::set<InstanceId> kept(planned.plan.kept.begin(), planned.plan.kept.end());
  const Placement reachable = planned.intent.reachable();
  return static_cast<int>(std::ranges::count_if(reachable, [&](const Placed& one) {
    return outcome.went_through && !outcome.failedAt(one) &&
           (kept.contains(one.instance) || outcome.results.started.contains(one.instance));
  }));
}

std::vector<HostName> hostsWithInstances(const Inventory& inventory, const Snapshot& snapshot) {
  std::set<HostName> hosts = recordedHosts(snapshot.desired, snapshot.published);
  std::erase_if(hosts, [&](const HostName& host) { return inventory.findHost(host) == nullptr; });
  return {hosts.begin(), hosts.end()};
}

}  // namespace cctl::ops
