// Keeps a costly answer about placement. The model changes with every sample of a host, but such an
// answer only with the manifests, the services' records, and the hosts' states and sizes.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "model/place/occupancy.h"
#include "serve/core/cluster_model.h"

namespace cctl::serve {

// A host that is not up counts as down.
HostCondition conditionOf(const HostView& host);

// The parts of a snapshot that placement depends on.
class PlacementInputs {
 public:
  PlacementInputs() = default;
  explicit PlacementInputs(const ClusterSnapshot& cluster);

  bool areThoseOf(const ClusterSnapshot& cluster) const;

 private:
  std::shared_ptr<const Inventory> inventory_;
  std::map<ServiceName, std::shared_ptr<const ServiceView>> services_;
  std::map<ServiceName, std::shared_ptr<const Manifest>> manifests_;
  std::vector<HostCondition> hosts_;
};

// Computes on request, on the caller's thread, and again only after the inputs have changed.
// Thread-safe.
template <typename Answer>
class PlacementCache {
 public:
  template <typename Compute>
  std::shared_ptr<const Answer> of(const ClusterSnapshot& cluster, const Compute& compute) {
    const std::lock_guard lock(mutex_);
    if (!latest_ || !inputs_.areThoseOf(cluster)) {
      latest_ = std::make_shared<const Answer>(compute());
      inputs_ = PlacementInputs(cluster);
    }
    return latest_;
  }

 private:
  std::mutex mutex_;
  PlacementInputs inputs_;
  std::shared_ptr<const Answer> latest_;
};

}  // namespace cctl::serve
