#include "ops/commands/zone_forecast.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "model/place/zone_losses.h"
#include "ops/placement/host_sizes.h"
#include "ops/placement/occupancy.h"
#include "ops/plan/handovers.h"
#include "ops/rendering/deployed.h"
#include "ops/state/supervision.h"

namespace cctl::ops {
namespace {

bool canRunOutOfRoom(const ServiceMap& services) {
  const auto manifests = std::views::values(services);
  return std::ranges::any_of(manifests,
                             [](const auto& one) { return !one.place.spread.empty(); }) &&
         std::ranges::any_of(manifests, [](const auto& one) {
           return one.failover && footprintOf(one).memory > 0;
         });
}

// Returns whether that has changed a placement or a reservation.
bool enterChange(const Wanted& wanted, const Seen& seen, ServiceMap& services,
                 Placements& placements) {
  bool is_changed = false;
  for (const WantedService& one : wanted.services) {
    if (one.goal == Goal::kRemove) is_changed |= placements.erase(one.service) > 0;
    const std::optional<SeenPlacement>& placed = seen.services.at(one.service).placement;
    if (one.goal != Goal::kRollOut || !placed) continue;
    const Placement& instances = placed->intent.instances;
    const Placement after = one.isMove() ? withMoved(placed->before, instances) : instances;
    is_changed |= std::exchange(placements[one.service], after) != after ||
                  footprintOf(services[one.service]).memory != footprintOf(one.manifest()).memory;
    services[one.service] = one.manifest();
  }
  return is_changed;
}

}  // namespace

Result<void> warnOfZoneLosses(Operation& operation, const Wanted& wanted, const Seen& seen) {
  if (!canRunOutOfRoom(operation.inventory().services)) return {};
  Operation reader = operation;
  CCTL_TRY(const ServiceMap* deployed, servicesAsDeployed(reader));
  CCTL_TRY(const auto all, readAllDesired(operation.registers));
  ServiceMap services = *deployed;
  Placements placements = placementsOf(all);
  if (!enterChange(wanted, seen, services, placements)) return {};
  CCTL_TRY(const std::set<HostName> drained, readDrained(operation.registers));
  CCTL_TRY(const std::set<HostName> down, readDownHosts(operation.registers));
  Occupancy occupancy = occupancyOf(footprintsOf(services), placements, drained, down);
  measureHosts(operation, allHosts(operation.inventory()), occupancy);
  LossInput input{operation.inventory()};
  for (const auto& [name, manifest] : services) input.manifests.push_back(&manifest);
  for (const auto& [name, desired] : all)
    for (const int index : stoppedIndexes(desired)) input.stopped.insert({name, index});
  for (const ZoneLoss& loss : findZoneLosses(input, occupancy))
    if (loss.unplaced > 0)
      operation.warnOnce("", fmt::format("after this change, losing {} leaves {} unplaced",
                                         loss.name(), humanSize(loss.unplaced)));
  return {};
}

}  // namespace cctl::ops
