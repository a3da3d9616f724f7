// Learns the sizes of hosts for placement. A command asks each host at most once, and takes the
// leader's figures in place of a login.
#pragma once

#include <functional>
#include <vector>

#include "model/place/occupancy.h"
#include "model/plan/plan.h"
#include "ops/core/operation.h"

namespace cctl::ops {

// Enters the sizes of `hosts` into the occupancy, and marks those that do not answer as silent. In
// a dry run, the size of a host without a shim stays unknown.
void measureHosts(Operation& operation, const std::vector<HostName>& hosts, Occupancy& occupancy);

// Calls `choose`, which returns the hosts that it has chosen, and measures those, until its choice
// no longer changes. For a service with limits, all hosts of its place are measured. Otherwise only
// disks matter, so the other hosts are measured only if a chosen one is short of space.
void chooseBySize(Operation& operation, const Inventory& inventory, const Manifest& manifest,
                  Occupancy& occupancy, const std::function<std::vector<HostName>()>& choose);

// How many instances each host may start at once, for the hosts that have more than one of
// `starts`. `parallel` is the operator's limit, or 0 to derive it from each host's CPUs.
StartBounds findStartBounds(Operation& operation, const std::map<HostName, size_t>& starts,
                            size_t parallel);

}  // namespace cctl::ops
