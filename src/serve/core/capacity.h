// What is reserved on each host, and whether the cluster can lose any one of them. The same for
// zones. That is information, and never a problem or an alert.
#pragma once

#include <map>
#include <memory>
#include <mutex>

#include "base/json.h"
#include "model/place/host_losses.h"
#include "model/place/zone_losses.h"
#include "serve/core/cluster_model.h"

namespace cctl::serve {

// A host that is not up counts as down.
HostCondition conditionOf(const HostView& host);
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

// Computes on request, on the caller's thread, and again only after a change that matters. It holds
// no lock that a failover needs. Thread-safe.
class CapacityCache {
 public:
  std::shared_ptr<const Capacity> of(const ClusterSnapshot& cluster);

 private:
  struct Inputs {
    std::shared_ptr<const Inventory> inventory;
    std::map<ServiceName, std::shared_ptr<const ServiceView>> services;
    std::map<ServiceName, std::shared_ptr<const Manifest>> manifests;
    std::vector<HostCondition> hosts{};
    bool operator==(const Inputs&) const = default;
  };

  std::mutex mutex_;
  Inputs inputs_;
  std::shared_ptr<const Capacity> latest_;
};

}  // namespace cctl::serve
