// What the hosts carry, as failover sees it: the instances that the registry places on them, those
// that they report, and the replacements that other failovers have just chosen them for.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <set>

#include "ops/engine/replacements.h"
#include "serve/core/cluster_model.h"

namespace cctl::serve {

// Thread-safe. The services of a lost host fail over together, so they choose one at a time. Each
// waits for those before it, so the occupancy is kept, and only what has changed is entered again.
class Reservations {
 public:
  explicit Reservations(const ClusterModel& model) : model_(model) {}

  // `drained` is the registry's, which is newer than the model's.
  void reserve(const std::shared_ptr<const ServiceMap>& deployed, const std::set<HostName>& drained,
               const ops::FailoverSetting::Choose& choose);
  void release(const ServiceName& service);

 private:
  // The instances that one entry of the model has added to the occupancy.
  struct Source {
    std::weak_ptr<const void> view;
    std::vector<Placed> instances;
  };

  void restart(const ClusterSnapshot& cluster, const std::shared_ptr<const ServiceMap>& deployed);
  void follow(const ClusterSnapshot& cluster, const std::set<HostName>& drained);
  void replace(Source& source, Source now);

  const ClusterModel& model_;
  std::mutex mutex_;
  std::set<Placed> reserved_;
  Occupancy occupancy_;
  std::shared_ptr<const Inventory> inventory_;  // of the occupancy's footprints
  std::shared_ptr<const ServiceMap> deployed_;  // the same
  std::map<HostName, Source> hosts_;
  std::map<ServiceName, Source> services_;
};

}  // namespace cctl::serve
