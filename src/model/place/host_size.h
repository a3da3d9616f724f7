// What placement knows of a host's hardware. It knows nothing of momentary memory or CPU use.
#pragma once

#include <cstdint>

namespace cctl {

// Of the file system of the shim's root. A disk that was not measured has room.
enum class DiskSpace { kRoom, kNearlyFull, kFull };

struct HostSize {
  uint64_t memory = 0;  // bytes; 0: unknown
  int cpus = 0;         // 0: unknown
  DiskSpace disk = DiskSpace::kRoom;
  friend bool operator==(const HostSize&, const HostSize&) = default;
};

}  // namespace cctl
