#include "ops/core/lost_instances.h"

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

}  // namespace cctl::ops
