#include "ops/commands/migrate.h"

#include "ops/change/finish.h"
#include "ops/core/contacts.h"
#include "ops/guests/start_guests.h"

namespace cctl::ops {
namespace {

Result<std::vector<Placed>> chooseInstances(Operation& operation, const MigrateRequest& request,
                                            const Desired& desired) {
  const ServiceName& service = request.target.service;
  std::vector<Placed> chosen, arrived;
  for (const Placed& placed : placementOf(service, desired)) {
    if (!request.target.covers(placed.instance)) continue;
    if (request.from && placed.host != *request.from) {
      if (placed.host == request.to)
        arrived.push_back(placed);
      else if (request.target.index)
        return fail(Code::kUsage, "{} is on {}, not on {}", placed.instance, placed.host,
                    *request.from);
      continue;
    }
    // But where its host is gone it could not be started any more.
    if (desired.held.count(placed.instance.index) != 0 &&
        operation.inventory().findHost(placed.host) && operation.fleet.await(placed.host))
      return fail(Code::kRefused, "{} is stopped; 'clusterctl start {}' first", placed.instance,
                  placed.instance);
    chosen.push_back(placed);
  }
  if (chosen.empty()) chosen = std::move(arrived);  // the same command again
  if (chosen.empty() && desired.version.empty())
    return fail(Code::kUsage, "{} is not deployed", service);
  if (chosen.empty() && request.target.index)
    return fail(Code::kUsage, "there is no {}; see 'clusterctl status {}'", request.target,
                service);
  if (chosen.empty())
    return fail(Code::kUsage, "{} has no instance{}", service,
                request.from ? fmt::format(" on {}", *request.from) : "");
  return chosen;
}

}  // namespace

Result<MigrateOutcome> migrate(Operation& operation, const MigrateRequest& request) {
  const Inventory& inventory = operation.inventory();
  CCTL_TRY(const Manifest* manifest, inventory.service(request.target.service.str()));
  connectForChange(operation, {manifest->service}, Need::kPlaced);
  CCTL_TRY(Desired desired, readDesired(operation.registers, manifest->service));
  // Where a move that was killed leaves them is known once it is ended.
  if (!desired.moving.empty() && !request.dry_run) {
    CCTL_CHECK(lockAndReconcile(operation, manifest->service,
                                recoveryPolicy("migrate", request.lock_wait)));
    CCTL_TRY(desired, readDesired(operation.registers, manifest->service));
  }
  CCTL_TRY(const AllDesired all, readAllDesired(operation.registers));
  CCTL_TRY(Occupancy occupancy, occupancyForMoves(operation, all, manifest));
  if (!request.to) CCTL_CHECK(markUnreachable(operation, occupancy));
  if (!request.from && !request.target.index && desired.placement.size() > 1)
    return fail(Code::kUsage, "say which: {}/INDEX, or --from HOST for all of it there",
                request.target.service);
  CCTL_TRY(const std::vector<Placed> chosen, chooseInstances(operation, request, desired));
  ServiceMoves moves(manifest->service, desired);
  for (const Placed& placed : chosen) {
    if (placed.host == request.to) {  // a move that was killed late may have brought it there
      operation.events.step(placed.instance.text(), fmt::format("is on {} already", placed.host));
      continue;
    }
    CCTL_TRY(const Move move,
             planMove(operation, occupancy, *manifest, desired, placed, request.to));
    moves.moves.push_back(move);
  }
  const MoveSettings settings{request, "migrate"};
  MigrateOutcome outcome;
  if (moves.moves.empty()) {
    for (const std::string& host : desired.left_on)
      if (inventory.findHost(HostName(host)))
        CCTL_CHECK(removeOrphansOn(operation, settings, HostName(host), manifest->service.str()));
    if (manifest->stateful && !request.dry_run)
      CCTL_CHECK(startGuests(operation, manifest->service));
    if (!request.dry_run) outcome.propagation = finish(operation);
    return outcome;
  }
  outcome.services = {moves};
  CCTL_CHECK(carryOutMoves(operation, settings, outcome));
  if (outcome.error && !outcome.services.front().outcome) return fail(*outcome.error);
  if (!request.dry_run)
    outcome.propagation = finish(operation, {outcome.propagation, std::nullopt});
  return outcome;
}

}  // namespace cctl::ops
