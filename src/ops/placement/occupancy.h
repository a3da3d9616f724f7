// A command's side of placement. model/place/rules.h has the rules; this folder supplies their
// facts, and reports what they have found.
//
// *Occupancy* is what each host carries: its instances, their limits and their fixed ports.
//
// 1. Read the placements of all services from the registry (this file).
// 2. Add the size of each host (host_sizes.h) and the state of its disk (host_load.h).
// 3. Place the instances by the rules. Those that have a place keep it.
// 4. Ask the hosts what the new placement would do to the instances that run (placement_risks.h).
//
// scaling.h decides how the number of instances changes, and which of them go when it falls.
#pragma once

#include <set>
#include <vector>

#include "model/place/rules.h"
#include "model/place/shortages.h"
#include "ops/core/operation.h"

namespace cctl::ops {

// The limits and ports of the inventory's services. An edited limit counts with the higher of its
// two values, since a command may deploy it next. Reading the deployed value may ask hosts, so that
// is done only `with_limits`.
Footprints readFootprints(const Operation& operation, bool with_limits);

// What each host carries. host_sizes.h adds the hosts' sizes.
Occupancy occupancyOf(const Footprints& footprints, const Placements& placements,
                      const std::set<HostName>& drained, const std::set<HostName>& down = {});
// The same with the registry's placements, drained hosts and down hosts.
[[nodiscard]] Result<Occupancy> readOccupancy(Operation& operation, const Footprints& footprints);

// Reports why a host was chosen, once in a command. Only --verbose shows that.
void reportChoice(const Operation& operation, const HostChoice& choice);
void reportShortages(const Operation& operation, const ServiceName& service,
                     const std::vector<Shortage>& shortages);
// kRefused if one of them exceeds a written `limits.reserve`, unless the operator allows that.
[[nodiscard]] Result<void> checkReservations(const Operation& operation, const ServiceName& service,
                                             const std::vector<Shortage>& shortages);
// Warns if the service's `spread` or `apart` is unmet once it has this placement. `earlier` has the
// services that the same command places before it.
[[nodiscard]] Result<void> warnOfUnmetRules(Operation& operation, const Inventory& inventory,
                                            const Manifest& manifest, const Placement& placement,
                                            const Placements& earlier = {});

}  // namespace cctl::ops
