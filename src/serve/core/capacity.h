// What is reserved on each host, and whether the cluster can lose any one of them. The same for
// zones. That is information, and never a problem or an alert.
#pragma once

#include <map>
#include <memory>

#include "base/json.h"
#include "model/place/host_losses.h"
#include "model/place/zone_losses.h"
#include "serve/core/cluster_model.h"
#include "serve/core/placement_cache.h"

namespace cctl::serve {

// With the placements of the registry.
Occupancy occupancyOf(const ClusterSnapshot& cluster, const Footprints& footprints);

struct ZoneRisk : ZoneLoss {
  bool sets_brake = false;  // so no instance would move until an operator confirms the loss

  bool canBeLost() const { return outcome == LossOutcome(); }
};

// By the deployed manifests.
struct Capacity {
  std::map<HostName, Reserved> reserved{};  // has every host
  std::map<HostName, LossOutcome> critical{};
  std::vector<ZoneRisk> zones{};
};
Capacity capacityOf(const ClusterSnapshot& cluster);

// The keys that `top` and the API add to a host, and to their whole answer.
Json reservedJson(const Reserved& reserved);
Json hostLossJson(const std::map<HostName, LossOutcome>& critical);
Json zoneLossJson(const std::vector<ZoneRisk>& zones);

// It holds no lock that a failover needs. Thread-safe.
class CapacityCache {
 public:
  std::shared_ptr<const Capacity> of(const ClusterSnapshot& cluster);

 private:
  PlacementCache<Capacity> cache_;
};

}  // namespace cctl::serve
