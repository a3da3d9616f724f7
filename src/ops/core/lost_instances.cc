#include "ops/core/lost_instances.h"

#include <algorithm>

#include "ops/state/operator_state.h"

namespace cctl::ops {

Placement findLostInstances(const ServiceName& service, const Desired& desired,
                            const std::set<HostName>& down) {
  Placement lost = placementOf(service, desired);
  std::erase_if(lost, [&](const Placed& one) {
    return !down.contains(one.host) || isStopped(desired, one.instance.index);
  });
  return lost;
}

}  // namespace cctl::ops
