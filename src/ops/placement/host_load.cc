#include "ops/placement/host_load.h"

#include "protocol/disks.h"

namespace cctl::ops {

Placements placementsOf(const std::map<ServiceName, Desired>& all) {
  Placements placements;
  for (const auto& [service, desired] : all) placements[service] = placementOf(service, desired);
  return placements;
}

DiskSpace diskSpaceOf(uint64_t free, uint64_t total) {
  constexpr uint64_t kFullBelow = uint64_t{1} << 30;
  if (!protocol::DiskUse{.total = total, .free = free}.isNearlyFull()) return DiskSpace::kRoom;
  return free < kFullBelow ? DiskSpace::kFull : DiskSpace::kNearlyFull;
}

}  // namespace cctl::ops
