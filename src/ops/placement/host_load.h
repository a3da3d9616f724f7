// Turns what the registry and the hosts report into the terms of placement.
#pragma once

#include <cstdint>
#include <map>

#include "model/place/host_size.h"
#include "ops/state/records.h"

namespace cctl::ops {

Placements placementsOf(const std::map<ServiceName, Desired>& all);

// A disk is full if it is nearly full, and has less than 1 GiB left.
DiskSpace diskSpaceOf(uint64_t free, uint64_t total);

}  // namespace cctl::ops
