// Finds the hosts that a change leaves short of memory, CPUs or disk. These are warnings,
// unless the service has a written `limits.reserve`.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "model/place/occupancy.h"

namespace cctl {

// One service, before and after a change.
struct FootprintChange {
  ServiceName service;
  Placement before{};
  Footprint old_footprint{};
  Placement after{};
  Footprint footprint{};

  // The hosts that get more instances, or a higher limit.
  std::vector<HostName> burdenedHosts() const;
};

struct Shortage {
  enum class Kind { kMemory, kCpus, kDisk };

  Kind kind = Kind::kMemory;
  HostName host;
  uint64_t size = 0;      // in the unit of a Footprint
  uint64_t reserved = 0;  // memory: the sum of the limits; CPUs: the service's limit
  std::optional<Move> relief{};
  bool is_promised = false;  // memory: the service has a written `limits.reserve`

  std::string explain(const ServiceName& service) const;  // without the host's name
};

// Only what the change causes or worsens. What `occupancy` has of the service is ignored.
std::vector<Shortage> findShortages(const Occupancy& occupancy, const FootprintChange& change);

// Gives each shortage of memory or CPUs a move to a host with room, if there is one. The moves fit
// together. An instance of the changed service comes first, and then a neighbor that frees enough.
void addReliefs(const Inventory& inventory, Occupancy occupancy, const FootprintChange& change,
                std::vector<Shortage>& shortages);

}  // namespace cctl
