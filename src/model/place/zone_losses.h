// Answers "can we lose a zone?", for each value of each label that a service spreads over. It
// places the zone's `failover` instances as a failover would.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "model/place/host_losses.h"

namespace cctl {

struct ZoneLoss {
  std::string label;
  std::string value;
  std::set<HostName> hosts{};
  LossOutcome outcome{};  // `without_failover` has the services that run nowhere else
  uint64_t unplaced = 0;  // the memory that the stuck and the overcommitted instances reserve

  std::string name() const { return label + " " + value; }
};

// One entry for each value of each `place.spread` label that has several values, sorted by both.
std::vector<ZoneLoss> findZoneLosses(const LossInput& input, const Occupancy& occupancy);

}  // namespace cctl
