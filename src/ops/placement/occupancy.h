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

// Those of the inventory. A limit that was edited counts with the higher of its values, since a
// command may deploy it next. That may take requests to hosts, so it is done only `with_limits`.
Footprints readFootprints(const Operation& operation, bool with_limits);

// Without the hosts' sizes: see host_sizes.h.
Occupancy occupancyOf(const Footprints& footprints, const Placements& placements,
                      const std::set<HostName>& drained, const std::set<HostName>& down = {});
// The same with the registry's placements, drained hosts and down hosts.
[[nodiscard]] Result<Occupancy> readOccupancy(Operation& operation, const Footprints& footprints);

// Each only once in a command. Choices are steps, which only --verbose shows.
void reportChoice(const Operation& operation, const HostChoice& choice);
void reportShortages(const Operation& operation, const ServiceName& service,
                     const std::vector<Shortage>& shortages);

}  // namespace cctl::ops
