// Answers "can we lose any one host?", by placing each host's `failover` instances as a failover
// would. Every host is tried, because groups and ports can make a small one critical.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "model/place/occupancy.h"

namespace cctl {

// The instances of a lost host that failover could not replace well.
struct LossOutcome {
  std::vector<InstanceId> stuck{};          // no host can take them
  std::vector<InstanceId> overcommitted{};  // their new host's memory would not cover its limits
  // All instances of a service that has no `failover`. findCriticalHosts() leaves it empty.
  std::vector<InstanceId> without_failover{};
  friend bool operator==(const LossOutcome&, const LossOutcome&) = default;
};

struct LossInput {
  const Inventory& inventory;
  std::vector<const Manifest*> manifests{};  // as deployed; only those with `failover` count
  std::set<InstanceId> stopped{};            // by an operator, so they would not be replaced
};

// Of the hosts that are not down, those whose loss has such instances.
std::map<HostName, LossOutcome> findCriticalHosts(const LossInput& input, Occupancy occupancy);

}  // namespace cctl
