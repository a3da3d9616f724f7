// `undrain`: starts the instances that a drain stopped and opens the host again.
#include <algorithm>

#include "model/config/dependency_graph.h"
#include "ops/commands/migrate.h"
#include "ops/core/serving.h"
#include "ops/engine/sync.h"

namespace cctl::ops {
namespace {

// Whether an undrain that was broken off had let go of it, and not come to start or publish it. One
// that was started and did not become ready is not tried again: it must not keep the host closed.
Result<bool> isHalfBack(Operation& operation, const HostName& host, const InstanceId& id) {
  CCTL_TRY(const ServiceEndpoints published, readEndpoints(operation.registers, id.service));
  if (std::any_of(published.endpoints.begin(), published.endpoints.end(),
                  [&](const Endpoint& one) { return one.instance == id; }))
    return false;
  CCTL_TRY(HostConnection * connection, operation.fleet.await(host));
  CCTL_TRY(const HostReport report,
           probeHostStatus(*connection, id.service.str(), operation.cancel));
  return std::any_of(report.instances.begin(), report.instances.end(), [&](const auto& status) {
    using S = protocol::InstanceState;
    return status.index == id.index && status.current &&
           (heldBy(status) || status.state == S::kReady ||
            (status.state == S::kStarting && status.restarts == 0));
  });
}

// Of what the drain stopped: what was not brought back, and still belongs there. In start order.
Result<std::vector<Target>> stillStopped(Operation& operation, const HostName& host,
                                         const HostMark& mark) {
  std::vector<Target> targets;
  for (const ServiceName& service : startOrder(operation.inventory().services)) {
    std::vector<InstanceId> stopped = mark.stopped;
    std::erase_if(stopped, [&](const InstanceId& id) { return id.service != service; });
    if (stopped.empty()) continue;
    CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
    for (const InstanceId& id : stopped) {
      if (!isPlacedOn(host, desired, id)) continue;
      const bool held = desired.held.count(id.index) != 0;
      CCTL_TRY(const bool is_due, held ? Result<bool>(true) : isHalfBack(operation, host, id));
      if (is_due) targets.push_back({service, id.index});
    }
  }
  return targets;
}

// Whether another version or manifest was deployed while it was stopped.
Result<bool> isOutdated(Operation& operation, const HostName& host, const Target& target) {
  CCTL_TRY(const Desired desired, readDesired(operation.registers, target.service));
  CCTL_TRY(HostConnection * connection, operation.fleet.await(host));
  const protocol::InstanceRef ref{target.service.str(), *target.index};
  const auto there = connection->shim->call<protocol::GenerationSpec>(
      protocol::GenerationRequest{ref, 0}, Deadline::in(kRequestTimeout), operation.cancel);
  if (!there && there.error().code == Code::kNotFound) return false;
  if (!there) return fail(there.error());
  // An undrain that was killed had begun to bring just that.
  const bool is_settled = desired.rolling_to.empty() || desired.rolling_to == desired.version;
  return is_settled && there->spec_digest != desired.spec_digest;
}

Result<void> startAsTheyAre(Operation& operation, const UndrainRequest& request,
                            const std::vector<Target>& targets, UndrainOutcome& outcome) {
  if (targets.empty()) return {};
  LifecycleRequest start;
  start.action = Action::kStart;
  start.targets = targets;
  start.lock_wait = request.lock_wait;
  start.dry_run = request.dry_run;
  CCTL_TRY(LifecycleOutcome started, lifecycle(operation, start));
  std::vector<InstanceId> done =
      request.dry_run ? instancesOf(started.selected) : std::move(started.done);
  outcome.started.insert(outcome.started.end(), done.begin(), done.end());
  outcome.failures.insert(outcome.failures.end(), started.failures.begin(), started.failures.end());
  addForeseen(started.dependants, outcome.dependants);
  outcome.propagation.add(std::move(started.propagation));
  if (started.error) return fail(*started.error);
  return {};
}

// Clients never see what was there before: what is deployed is rolled out to where it stands.
Result<void> startAsDeployed(Operation& operation, const UndrainRequest& request,
                             const Target& target, UndrainOutcome& outcome) {
  const InstanceId id{target.service, *target.index};
  CCTL_TRY(const Desired desired, readDesired(operation.registers, id.service));
  const ServiceMoves moves{id.service,
                           Version(desired.version),
                           desired.spec_digest,
                           {{id, request.host, request.host}},
                           std::nullopt};
  const MoveSettings settings{"undrain", request.lock_wait, false, request.dry_run, true};
  CCTL_TRY(MigrateOutcome brought, carryOutAll(operation, settings, {moves}));
  outcome.propagation.add(std::move(brought.propagation));
  const auto& done = brought.services.front().outcome;
  if (done) addForeseen(done->dependants, outcome.dependants);
  const bool has_failed = done && !done->failures.empty();
  if (has_failed)
    outcome.failures.insert(outcome.failures.end(), done->failures.begin(), done->failures.end());
  if (!brought.error)
    outcome.started.push_back(id);
  else if (!has_failed || brought.error->code == Code::kCancelled)
    return fail(*brought.error);
  return {};
}

// Of one service; of a dry run all at once, since what follows is told together.
Result<void> startStopped(Operation& operation, const UndrainRequest& request,
                          const std::vector<Target>& targets, UndrainOutcome& outcome) {
  std::vector<Target> outdated, as_they_were;
  for (const Target& target : targets) {
    CCTL_TRY(const bool is_outdated, isOutdated(operation, request.host, target));
    (is_outdated ? outdated : as_they_were).push_back(target);
  }
  for (const Target& target : outdated)
    CCTL_CHECK(startAsDeployed(operation, request, target, outcome));
  return startAsTheyAre(operation, request, as_they_were, outcome);
}

// Those that were begun before and are not ready: they keep the host closed no longer than
// something that needs them is stopped.
std::vector<InstanceFailure> findDown(Operation& operation, const HostName& host,
                                      const HostMark& mark, const std::vector<Target>& targets) {
  std::vector<InstanceFailure> down;
  for (const InstanceId& id : mark.stopped) {
    const auto desired = readDesired(operation.registers, id.service);
    const bool is_due = std::any_of(targets.begin(), targets.end(),
                                    [&](const Target& target) { return target.covers(id); });
    if (is_due || !desired || !isPlacedOn(host, *desired, id) ||
        serves(operation.fleet, id, host, 0))
      continue;
    down.push_back(
        {id,
         host,
         fmt::format("is not ready; fix that, then run 'clusterctl apply {}'", id.service),
         "",
         {},
         false});
  }
  return down;
}

// One service, after all that it needs.
Result<void> startService(Operation& operation, const UndrainRequest& request,
                          const std::vector<Target>& targets, UndrainOutcome& outcome) {
  std::vector<Placed> placed;
  for (const Target& target : targets)
    placed.push_back({{target.service, *target.index}, request.host});
  CCTL_TRY(const auto down, keptDown(operation, targets.front().service, placed, outcome.failures));
  outcome.failures.insert(outcome.failures.end(), down.begin(), down.end());
  return down.empty() ? startStopped(operation, request, targets, outcome) : Result<void>();
}

// What was stopped is kept until it runs again: an undrain that is killed can be repeated.
Result<void> openHost(Operation& operation, const UndrainRequest& request, const HostMark& mark,
                      UndrainOutcome& outcome) {
  CCTL_TRY(const std::vector<Target> targets, stillStopped(operation, request.host, mark));
  if (request.dry_run) return startStopped(operation, request, targets, outcome);
  outcome.failures = findDown(operation, request.host, mark, targets);
  const size_t down = outcome.failures.size();
  std::set<ServiceName>& starting = operation.starting;
  for (const Target& target : targets) starting.insert(target.service);
  for (auto first = targets.begin(); first != targets.end() && !outcome.error;) {
    const auto last = std::find_if(
        first, targets.end(), [&](const Target& one) { return one.service != first->service; });
    starting.erase(first->service);
    const auto started = startService(operation, request, {first, last}, outcome);
    const bool nothing_done = !started && started.error().code != Code::kCancelled &&
                              outcome.started.empty() && outcome.failures.size() == down;
    if (nothing_done) return fail(started.error());
    if (!started) outcome.error = started.error();
    first = last;
  }
  starting.clear();
  if (outcome.error || outcome.failures.size() > down) return {};
  operation.reached("unmark host");
  const auto opened =
      updateHostMark(operation.registers, request.host, [](HostMark& now) { now = HostMark{}; });
  if (!opened && outcome.started.empty()) return fail(opened.error());
  if (!opened) outcome.error = opened.error();
  outcome.opened = opened.has_value();
  if (targets.empty()) outcome.propagation = syncAfterChange(operation);
  return {};
}

// Of each service that is spread over hosts by number. What a person stopped is left alone.
Result<std::vector<ServiceMoves>> couldComeBack(Operation& operation, const HostName& host) {
  const Inventory& inventory = operation.inventory();
  CCTL_TRY(std::set<HostName> closed, readDrained(operation.registers));
  closed.erase(host);
  CCTL_TRY(const AllDesired all, readAllDesired(operation.registers));
  std::vector<ServiceMoves> services;
  for (const ServiceName& service : startOrder(inventory.services)) {
    const auto found = all.find(service);
    if (found == all.end() || found->second.version.empty()) continue;
    const Desired& desired = found->second;
    std::set<int> held;
    for (const auto& [index, hold] : desired.held) held.insert(index);
    ServiceMoves moves{service, Version(desired.version), desired.spec_digest, {}, std::nullopt};
    moves.moves =
        movesTowards(moveInput(inventory, inventory.services.at(service), all, closed), host, held);
    if (!moves.moves.empty()) services.push_back(std::move(moves));
  }
  return services;
}

}  // namespace

Result<UndrainOutcome> undrain(Operation& operation, const UndrainRequest& request) {
  connectToAll(operation);
  CCTL_TRY(const auto lease,
           lockHost(operation, request.host, "undrain", request.lock_wait, request.dry_run));
  CCTL_TRY(const HostMark mark, readHostMark(operation.registers, request.host));
  UndrainOutcome outcome;
  outcome.was_drained = mark.drained;
  if (mark.drained) CCTL_CHECK(openHost(operation, request, mark, outcome));
  if (outcome.error || !outcome.failures.empty() || !(mark.drained || request.back)) return outcome;
  const auto could = couldComeBack(operation, request.host);
  if (could) outcome.back.services = *could;
  if (!request.back) return outcome;  // they are only named
  const MoveSettings settings{"undrain", request.lock_wait, false, request.dry_run, true};
  auto back = could ? carryOutAll(operation, settings, *could)
                    : Result<MigrateOutcome>(fail(could.error()));
  if (!back && !mark.drained) return fail(back.error());
  if (back)
    outcome.back = std::move(*back);
  else
    outcome.back.error = back.error();
  return outcome;
}

}  // namespace cctl::ops
