#include "serve/core/placement_cache.h"

#include <algorithm>

#include "ops/placement/host_load.h"

namespace cctl::serve {

HostCondition conditionOf(const HostView& host) {
  const HostFigures& figures = host.figures;
  return {.is_drained = host.drained,
          .is_down = host.state != HostState::kUp,
          .size = {figures.memory_total, host.cpus,
                   ops::diskSpaceOf(figures.diskFree(), figures.disk_total)}};
}

PlacementInputs::PlacementInputs(const ClusterSnapshot& cluster)
    : inventory_(cluster.inventory), services_(cluster.services), manifests_(cluster.manifests) {
  for (const auto& [name, host] : cluster.hosts) hosts_.push_back(conditionOf(*host));
}

bool PlacementInputs::areThoseOf(const ClusterSnapshot& cluster) const {
  return inventory_ == cluster.inventory && services_ == cluster.services &&
         manifests_ == cluster.manifests &&
         std::ranges::equal(hosts_, cluster.hosts,
                            [](const HostCondition& known, const auto& host) {
                              return known == conditionOf(*host.second);
                            });
}

}  // namespace cctl::serve
