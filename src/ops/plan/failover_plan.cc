#include "ops/plan/failover_plan.h"

#include <algorithm>

namespace cctl::ops {

Placement findLostInstances(const ServiceName& service, const Desired& desired,
                            const std::set<HostName>& down) {
  Placement lost = placementOf(service, desired);
  std::erase_if(lost, [&](const Placed& one) {
    return !down.contains(one.host) || desired.held.contains(one.instance.index);
  });
  return lost;
}

FailoverTargets chooseFailoverTargets(const Inventory& inventory, const Manifest& manifest,
                                      const Placement& placement, const Placement& lost,
                                      const std::set<HostName>& closed, const HostLoad& load) {
  const std::set<Placed> leaving(lost.begin(), lost.end());
  Placement staying = placement;
  std::erase_if(staying, [&](const Placed& one) { return leaving.contains(one); });
  const Placement placed = manifest.place.count
                               ? placeReplacements(inventory, manifest, staying, lost, load, closed)
                               : Placement();
  FailoverTargets targets;
  for (size_t i = 0; i < lost.size(); ++i)
    if (i < placed.size())
      targets.moves.push_back({lost[i].instance, lost[i].host, placed[i].host});
    else
      targets.stuck.push_back(lost[i]);
  return targets;
}

}  // namespace cctl::ops
