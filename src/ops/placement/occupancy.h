// A command's side of placement: reads what the hosts carry, and reports what the rules have found.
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
