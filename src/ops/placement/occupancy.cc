#include "ops/placement/occupancy.h"

#include <algorithm>

#include "model/place/rebalance.h"
#include "model/place/unmet.h"
#include "ops/placement/host_load.h"
#include "ops/rendering/deployed.h"
#include "ops/state/supervision.h"

namespace cctl::ops {

Footprints readFootprints(const Operation& operation, bool with_limits) {
  const ServiceMap* today = &operation.inventory().services;
  Footprints footprints = footprintsOf(*today);
  if (!with_limits) return footprints;
  Operation reader = operation;  // the caller must not cache manifests that it is about to replace
  // Limits are only a preference, so today's will do if the deployed ones cannot be read.
  for (auto& [service, deployed] : footprintsOf(*servicesAsDeployed(reader).value_or(today))) {
    deployed.ports.clear();  // this command may take them over, and a later check finds the holder
    footprints[service] = combined(footprints[service], deployed);
  }
  return footprints;
}

Occupancy occupancyOf(const Footprints& footprints, const Placements& placements,
                      const std::set<HostName>& drained, const std::set<HostName>& down) {
  Occupancy occupancy(footprints, placements);
  for (const HostName& host : drained) occupancy.conditionOf(host).is_drained = true;
  for (const HostName& host : down) occupancy.conditionOf(host).is_down = true;
  return occupancy;
}

Result<Occupancy> readOccupancy(Operation& operation, const Footprints& footprints) {
  CCTL_TRY(const auto all, readAllDesired(operation.registers));
  CCTL_TRY(const std::set<HostName> drained, readDrained(operation.registers));
  CCTL_TRY(const std::set<HostName> down, readDownHosts(operation.registers));
  return occupancyOf(footprints, placementsOf(all), drained, down);
}

void reportChoice(const Operation& operation, const HostChoice& choice) {
  const auto& [id, host] = choice.placed;
  if (operation.reported->isNew(fmt::format("choice {} {}", id, host)))
    operation.events.step(id.text(), choice.explain());
}

// Warns once for each host and kind. The text cannot serve as the key, because the sums may differ
// under the lock.
void reportShortages(const Operation& operation, const ServiceName& service,
                     const std::vector<Shortage>& shortages) {
  for (const Shortage& one : shortages)
    if (operation.reported->isNew(
            fmt::format("shortage {} {} {}", service, one.host, static_cast<int>(one.kind))))
      operation.events.warning(one.host.str(), one.explain(service));
}

Result<void> checkReservations(const Operation& operation, const ServiceName& service,
                               const std::vector<Shortage>& shortages) {
  uint64_t missing = 0;
  std::string hosts;
  for (const Shortage& one : shortages) {
    if (!one.is_promised) continue;
    missing += one.reserved - one.size;
    hosts += fmt::format("\n  {} lacks {}: it has {}, and {} would be reserved", one.host,
                         humanSize(one.reserved - one.size), humanSize(one.size),
                         humanSize(one.reserved));
  }
  if (missing == 0 || operation.allows_overcommit) return {};
  return fail(
      Code::kRefused,
      "{}: nothing was changed: {} of memory is missing for its `limits.reserve`:{}\nadd a "
      "host, lower a reservation, make room with 'clusterctl rebalance', or pass --overcommit",
      service, humanSize(missing), hosts);
}

Result<void> warnOfUnmetRules(Operation& operation, const Inventory& inventory,
                              const Manifest& manifest, const Placement& placement,
                              const Placements& earlier) {
  Occupancy occupancy(footprintsOf(inventory.services), {});
  const PlaceInput input{inventory, manifest, occupancy};
  const std::vector<ServiceName> unwanted = unwantedNeighbors(manifest, occupancy);
  if (unwanted.empty() && findUnmetRules(input, placement).empty()) return {};
  for (const ServiceName& other : unwanted) {
    CCTL_TRY(const Desired desired, readDesired(operation.registers, other));
    for (const Placed& one :
         earlier.contains(other) ? earlier.at(other) : placementOf(other, desired))
      occupancy.add(one);
  }
  CCTL_TRY(std::set<HostName> drained, readDrained(operation.registers));
  drained.insert_range(operation.draining);
  for (const HostName& host : drained) occupancy.conditionOf(host).is_drained = true;
  const std::string advice =
      whyImmovable(manifest).empty()
          ? fmt::format("; 'clusterctl rebalance {}' moves instances if a better host has room",
                        manifest.service)
          : "";
  for (const UnmetRule& unmet : findUnmetRules(input, placement))
    operation.warnOnce(manifest.service.str(), unmet.text + advice);
  return {};
}

}  // namespace cctl::ops
