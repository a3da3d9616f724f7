// How full the file systems of a host are, and what takes their room.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/declare.h"

namespace cctl::protocol {

// A file system is nearly full once this share of its bytes or inodes is not available.
constexpr uint64_t kNearlyFullPercent = 90;

inline uint64_t percentUsed(uint64_t free, uint64_t total) {
  return free >= total ? 0 : (total - free) * 100 / total;
}

struct DiskUse {
  std::string path{};  // its mount point; empty for the file system of ROOT
  uint64_t total = 0;
  uint64_t free = 0;  // for a user other than root
  uint64_t inodes_total = 0;
  uint64_t inodes_free = 0;
  std::string unwritable{};  // why a test write has failed

  bool lacksBytes() const { return percentUsed(free, total) >= kNearlyFullPercent; }
  bool lacksInodes() const { return percentUsed(inodes_free, inodes_total) >= kNearlyFullPercent; }
  bool isNearlyFull() const { return lacksBytes() || lacksInodes(); }
  bool operator==(const DiskUse&) const = default;
};

// A SQLite database that a container has written outside its volumes.
struct LayerDatabase {
  std::string path{};        // in the container
  bool fits_volume = false;  // a volume at its directory would hide none of the program's files
  bool operator==(const LayerDatabase&) const = default;
};
using LayerDatabases = std::vector<LayerDatabase>;

// Needs the feature `storage`.
struct DiskRoomRequest {
  std::string path;  // of a DiskUse
};
struct RoomUse {
  std::string what;  // "data of db/0"
  uint64_t bytes = 0;
  uint64_t files = 0;
  bool partial = false;  // there is more
};
struct DiskRoom {
  std::vector<RoomUse> uses;  // the largest by bytes, and by files
};

CCTL_DECLARE_REQUEST(DiskRoomRequest);
CCTL_DECLARE_REPLY(DiskRoom);

}  // namespace cctl::protocol
