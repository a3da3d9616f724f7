#include "ops/commands/moves.h"

#include <algorithm>

#include "base/digest.h"
#include "ops/artifacts/release_source.h"
#include "ops/artifacts/specs.h"
#include "ops/core/observe.h"
#include "ops/engine/reconcile.h"

namespace cctl::ops {
namespace {

// The inventory with the service as it is deployed; nullopt: it says so itself. Its manifest may
// have been edited since, which is for a deploy or apply to bring.
Result<std::optional<Inventory>> asDeployed(Operation& operation, const ServiceMoves& moves) {
  const Inventory& inventory = operation.inventory();
  CCTL_CHECK(inventory.service(moves.service.str()));
  if (moves.spec.empty()) return std::nullopt;
  auto spec = fetchSpecIfEdited(operation, moves.service, moves.version, moves.spec);
  if (!spec)
    return fail(spec.error().context(
        fmt::format("{}: nothing was moved: its manifest was changed since {} was deployed, and "
                    "the deployed manifest is not available; 'clusterctl apply {}' first",
                    moves.service, moves.version, moves.service)));
  if (!*spec) return std::nullopt;
  return withSpec(inventory, std::move(**spec));
}

// One service's moves, as a roll-out of what is deployed to other places.
Result<DeployOutcome> moveOne(Operation& operation, const MoveSettings& settings,
                              const ServiceMoves& moves, const ReleaseSource& release,
                              const std::optional<Inventory>& as_deployed) {
  DeployRequest request;
  request.action = settings.action;
  request.service = moves.service;
  request.version = moves.version;
  request.lock_wait = settings.lock_wait;
  request.skip_unreachable = settings.skip_unreachable;
  request.dry_run = settings.dry_run;
  request.without_data = settings.without_data;
  if (as_deployed) request.inventory = &*as_deployed;
  for (const Move& move : moves.moves) request.moves[move.id.index] = move.to;
  return deploy(operation, request, release);
}

// Other hosts for what was to go to one that was drained since; false: there was none such.
Result<bool> redirect(Operation& operation, ServiceMoves& moves) {
  CCTL_TRY(const std::set<HostName> closed, closedHosts(operation));
  CCTL_TRY(const AllDesired all, readAllDesired(operation.registers));
  CCTL_TRY(const Manifest* manifest, operation.inventory().service(moves.service.str()));
  MoveInput input = moveInput(operation.inventory(), *manifest, all, closed);
  bool any = false;
  for (Move& move : moves.moves) {
    if (closed.contains(move.to)) {
      CCTL_TRY(move.to, findNewHost(input, {move.id, move.from}));
      any = true;
    }
    noteMove(input, move);
  }
  return any;
}

}  // namespace

MoveInput moveInput(const Inventory& inventory, const Manifest& manifest, const AllDesired& all,
                    std::set<HostName> closed) {
  MoveInput input;
  input.inventory = &inventory;
  input.manifest = &manifest;
  input.closed = std::move(closed);
  for (const auto& [service, desired] : all) {
    const Placement placement = placementOf(service, desired);
    if (service == manifest.service)
      input.placement = placement;
    else
      input.others.insert(input.others.end(), placement.begin(), placement.end());
  }
  return input;
}

void noteMove(MoveInput& input, const Move& move) {
  for (Placed& placed : input.placement)
    if (placed.instance == move.id) placed.host = move.to;
}

std::vector<InstanceId> instancesOf(const Placement& placement) {
  std::vector<InstanceId> ids;
  for (const Placed& placed : placement) ids.push_back(placed.instance);
  return ids;
}

bool isPlacedOn(const HostName& host, const Desired& desired, const InstanceId& id) {
  const auto placed = desired.placement.find(id.index);
  return placed != desired.placement.end() && placed->second == host.str();
}

void connectToAll(Operation& operation) {
  operation.fleet.begin(allHosts(operation.inventory()), Need::kPlaced);
}

Result<std::set<HostName>> closedHosts(Operation& operation) {
  CCTL_TRY(std::set<HostName> closed, readDrained(operation.registers));
  CCTL_TRY(const ConcernedHosts hosts,
           awaitConcerned(operation, allHosts(operation.inventory()), kAnyNumber));
  closed.insert(hosts.skipped.begin(), hosts.skipped.end());
  return closed;
}

Result<std::unique_ptr<Lease>> lockHost(Operation& operation, const HostName& host,
                                        const std::string& action, Millis wait, bool dry_run) {
  const std::string name = fmt::format("host {}", host);
  if (dry_run) {
    CCTL_CHECK(checkUnlocked(operation, {ServiceName(name)}, wait));
    return nullptr;
  }
  operation.reached("lock host");
  CCTL_TRY(auto lease, Lease::acquire(operation.registers,
                                      {name, newRecord(operation, action, randomHex(8)), wait,
                                       false, &operation.runtime()},
                                      operation.events, operation.cancel));
  CCTL_CHECK(lease->recordedLeftBehind());  // the host's mark tells
  return lease;
}

Result<MigrateOutcome> carryOutAll(Operation& operation, const MoveSettings& settings,
                                   std::vector<ServiceMoves> services) {
  const auto begun = operation.runtime().steady();
  std::vector<ReleaseSource> releases;
  std::vector<std::optional<Inventory>> as_deployed;
  for (const ServiceMoves& moves : services) {
    CCTL_TRY(as_deployed.emplace_back(), asDeployed(operation, moves));
    CCTL_TRY(releases.emplace_back(),
             bringRelease(operation, moves.service, moves.version, settings.dry_run));
  }
  for (const ServiceMoves& moves : services)
    if (settings.dry_run) CCTL_CHECK(checkUnlocked(operation, {moves.service}, settings.lock_wait));
  MigrateOutcome outcome;
  outcome.services = std::move(services);
  for (size_t i = 0; i < outcome.services.size() && !outcome.error; ++i) {
    ServiceMoves& moves = outcome.services[i];
    if (settings.only_from) {
      CCTL_TRY(const Desired now, readDesired(operation.registers, moves.service));
      std::erase_if(moves.moves,
                    [&](const Move& move) { return !isPlacedOn(move.from, now, move.id); });
      if (moves.moves.empty()) continue;
    }
    auto moved = moveOne(operation, settings, moves, releases[i], as_deployed[i]);
    while (!moved && moved.error().code == Code::kConflict && !settings.only_there) {
      const Result<bool> again = redirect(operation, moves);
      if (!again) moved = fail(again.error());  // services before it have moved
      if (!again || !*again) break;
      moved = moveOne(operation, settings, moves, releases[i], as_deployed[i]);
    }
    if (!moved) {
      outcome.error = moved.error();
    } else {
      outcome.error = moved->error;
      outcome.propagation.add(moved->propagation);
      moves.outcome = std::move(*moved);
    }
  }
  std::erase_if(outcome.services, [](const ServiceMoves& one) { return one.moves.empty(); });
  outcome.took = std::chrono::duration_cast<Millis>(operation.runtime().steady() - begun);
  return outcome;
}

Result<void> takeOffStrays(Operation& operation, const MoveSettings& settings, const HostName& name,
                           const std::string& only) {
  const auto host = operation.fleet.await(name);
  if (!host) return {};
  const auto report = probeHostStatus(**host, only, operation.cancel);
  if (!report) return {};
  CCTL_TRY(const AllDesired all, readAllDesired(operation.registers));
  RepairPolicy policy{{{}, false, {}, name}, settings.action, settings.lock_wait, settings.dry_run};
  policy.hosts = {name};
  for (const auto& [service, desired] : all) {
    if (ofService(report->instances, service).empty()) continue;
    CCTL_TRY(const Snapshot snapshot, observeService(operation, service, {name}));
    // If the service is locked, whoever is at work there removes them.
    CCTL_TRY(const Reconciled done, reconcile(operation, snapshot, policy));
    if (!done.failures.empty())
      return fail(Code::kFailed, "{}: {}", name, done.failures.front().problem);
    for (const StateDifference& one :
         settings.dry_run ? done.repaired : std::vector<StateDifference>())
      operation.events.warning(
          one.subject(),
          fmt::format("generation {} on {} would be stopped, as it does not belong there",
                      one.generation, name));
  }
  return {};
}

}  // namespace cctl::ops
