// `undrain`: starts the instances that a drain stopped and opens the host again.
#include <algorithm>
#include <utility>

#include "model/place/relocation.h"
#include "ops/change/finish.h"
#include "ops/commands/migrate.h"
#include "ops/core/observe.h"
#include "ops/placement/host_sizes.h"
#include "ops/placement/scaling.h"
#include "ops/plan/handovers.h"

namespace cctl::ops {
namespace {

// One service's instances that the drain stopped, and that are not back.
struct Returning {
  Placement due{};
  Placement down{};  // were started and did not become ready; they are not tried again
};

// An interrupted undrain may have released an instance, and not started or published it.
void addReturning(const Snapshot& snapshot, const Placed& one, Returning& returning) {
  using S = protocol::InstanceState;
  const Desired& desired = snapshot.desired;
  const int index = one.instance.index;
  const protocol::InstanceStatus* status = snapshot.current(one.host, index);
  const bool is_ready = status != nullptr && status->state == S::kReady;
  const bool is_half_back =
      snapshot.endpointOf(index) == nullptr && status != nullptr &&
      (heldBy(*status) || is_ready || (status->state == S::kStarting && status->restarts == 0));
  if (isStopped(desired, index) || is_half_back)
    returning.due.push_back(one);
  else if (!is_ready)
    returning.down.push_back(one);
}

// In start order. A dry run has them all in one, because what follows is predicted together.
Result<std::vector<Returning>> findReturning(Operation& operation, const UndrainRequest& request,
                                             const HostMark& mark) {
  std::vector<Returning> all;
  for (const ServiceName& service : startOrder(operation.inventory().services)) {
    if (std::ranges::count(mark.stopped, service, &InstanceId::service) == 0) continue;
    CCTL_TRY(const Snapshot snapshot,
             observeService(operation, service, std::vector{request.host}));
    if (all.empty() || !request.dry_run) all.emplace_back();
    for (const InstanceId& id : mark.stopped) {
      if (id.service != service || !isPlacedOn(snapshot.desired, id.index, request.host)) continue;
      CCTL_CHECK(checkAnswered(operation, snapshot, request.host));
      addReturning(snapshot, {id, request.host}, all.back());
    }
  }
  return all;
}

Result<void> startReturning(Operation& operation, const MoveSettings& settings,
                            const Returning& returning, UndrainOutcome& outcome) {
  const Placement& all = returning.due;
  if (all.empty()) return {};
  operation.starting.erase(all.front().instance.service);
  CCTL_TRY(const bool stays_down, keepDown(operation, all, outcome));
  if (stays_down) return {};
  LifecycleRequest start{settings, Action::kStart};
  start.renewal_action = "undrain";
  start.is_step = true;
  for (const auto& [id, host] : all) start.targets.push_back({id.service, id.index});
  CCTL_TRY(const LifecycleOutcome started, lifecycle(operation, start));
  for (const InstanceId& id : settings.dry_run ? instancesOf(started.selected) : started.done)
    outcome.started.push_back(id);
  outcome.add(started);
  if (started.error) return fail(*started.error);
  return {};
}

// The mark stays until all runs again, so that an interrupted undrain can be repeated. Instances
// that are down keep the host closed only while something that needs them is stopped.
Result<void> openHost(Operation& operation, const UndrainRequest& request,
                      const MoveSettings& settings, const HostMark& mark, UndrainOutcome& outcome) {
  CCTL_TRY(const std::vector<Returning> all, findReturning(operation, request, mark));
  if (request.dry_run)
    return all.empty() ? Result<void>() : startReturning(operation, settings, all.front(), outcome);
  for (const Returning& returning : all) {
    for (const auto& [id, host] : returning.down)
      outcome.failures.push_back(
          {id, host,
           fmt::format("is not ready; fix that, then run 'clusterctl apply {}'", id.service)});
    if (!returning.due.empty()) operation.starting.insert(returning.due.front().instance.service);
  }
  const bool starts_any = !operation.starting.empty();
  const size_t down = outcome.failures.size();
  for (auto one = all.begin(); one != all.end() && !outcome.error; ++one)
    if (const auto started = startReturning(operation, settings, *one, outcome); !started)
      outcome.error = started.error();
  operation.starting.clear();
  if (!outcome.error && outcome.failures.size() == down) {
    operation.reached("unmark host");
    const auto opened = updateHostMark(operation.registers, request.host, [](HostMark& now) {
      now.moved = std::exchange(now, {}).moved;
    });
    outcome.opened = opened.has_value();
    if (!opened) outcome.error = opened.error();
    if (opened && !starts_any)
      outcome.propagation = syncAfterChange(operation, {}, CheckoutUse::kIfCurrent);
  }
  const bool nothing_done = outcome.started.empty() && outcome.failures.size() == down;
  if (outcome.error && outcome.error->code != Code::kCancelled && nothing_done)
    return fail(*outcome.error);
  return {};
}

// Of each service that is spread over hosts by number. What an operator stopped is left alone.
Result<void> findMovesBack(Operation& operation, const UndrainRequest& request,
                           const HostMark& mark, MigrateOutcome& back) {
  const HostName& host = request.host;
  const Inventory& inventory = operation.inventory();
  CCTL_TRY(const AllDesired all, readAllDesired(operation.registers));
  CCTL_TRY(Occupancy occupancy, occupancyForMoves(operation, all));
  std::set<HostName> compared{host};
  for (const InstanceId& id : mark.moved)
    for (const Placed& one : occupancy.placement(id.service))
      if (one.instance == id && occupancy.footprint(id.service).memory > 0 &&
          inventory.findHost(one.host) != nullptr)
        compared.insert(one.host);
  measureHosts(operation, {compared.begin(), compared.end()}, occupancy);
  std::set<ServiceName> awaited;  // by the hosts that follow
  for (const HostName& later : request.later) {
    CCTL_TRY(const HostMark theirs, readHostMark(operation.registers, later));
    for (const InstanceId& id : theirs.moved) awaited.insert(id.service);
  }
  occupancy.conditionOf(host).is_drained = false;  // in a dry run, it still is
  occupancy.conditionOf(host).is_silent = false;   // the first move reports that
  for (const ServiceName& service : startOrder(inventory.services)) {
    if (!all.contains(service) || all.at(service).version.empty()) continue;
    if (request.keep_data && inventory.services.at(service).stateful) continue;
    ReturnRules rules;
    rules.staying.merge(stoppedIndexes(all.at(service)));
    for (const InstanceId& id : mark.moved)
      if (id.service == service) rules.returning.insert(id.index);
    for (const auto& [index, place] : all.at(service).placement)
      if (awaited.contains(service) && !rules.returning.contains(index))
        rules.staying.insert(index);
    const Manifest& manifest = inventory.services.at(service);
    auto moves = movesTowards({.inventory = inventory,
                               .manifest = manifest,
                               .occupancy = occupancy,
                               .scaled = scaledCount(all.at(service), manifest)},
                              host, rules);
    for (const Move& move : moves) occupancy.move(move);
    if (!moves.empty()) back.services.emplace_back(service, all.at(service), std::move(moves));
  }
  return {};
}

Result<UndrainOutcome> openAndRefill(Operation& operation, const UndrainRequest& request) {
  const MoveSettings settings{request, "undrain", true};
  operation.allows_overcommit = true;  // an instance may return from a host that is even fuller
  operation.fleet.begin(allHosts(operation.inventory()), Need::kPlaced);
  CCTL_TRY(const auto lease, lockHost(operation, request.host, settings));
  CCTL_TRY(const HostMark mark, readHostMark(operation.registers, request.host));
  UndrainOutcome outcome;
  outcome.was_drained = mark.drained;
  if (mark.drained) CCTL_CHECK(openHost(operation, request, settings, mark, outcome));
  if (outcome.error || !outcome.failures.empty() || !(mark.drained || request.back)) return outcome;
  Result<void> back = findMovesBack(operation, request, mark, outcome.back);
  if (!request.back) return outcome;  // they are only named
  if (back) back = carryOutMoves(operation, settings, outcome.back);
  if (!back && !mark.drained) return fail(back.error());
  if (!back) outcome.back.error = back.error();
  if (outcome.back.error || mark.moved.empty() || request.dry_run) return outcome;
  const auto ended = updateHostMark(operation.registers, request.host,
                                    [&](HostMark& now) { now.removeMoved(mark.moved); });
  if (!ended) outcome.back.error = ended.error();
  return outcome;
}

}  // namespace

Result<UndrainOutcome> undrain(Operation& operation, const UndrainRequest& request) {
  CCTL_TRY(UndrainOutcome outcome, openAndRefill(operation, request));
  outcome.propagation.routed.merge(outcome.back.propagation.routed);
  if (!request.dry_run && (outcome.was_drained || !outcome.back.services.empty()))
    outcome.propagation = finish(operation, {outcome.propagation, std::nullopt});
  return outcome;
}

}  // namespace cctl::ops
