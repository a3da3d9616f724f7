#include "ops/plan/selection.h"

#include <algorithm>

namespace cctl::ops {

bool Selector::mentions(const ServiceName& service) const {
  return targets.empty() || std::ranges::any_of(targets, [&](const Target& target) {
           return target.service == service;
         });
}

bool Selector::covers(const Placed& placed) const {
  if (host && placed.host != *host) return false;
  return targets.empty() || std::ranges::any_of(targets, [&](const Target& target) {
           return target.covers(placed.instance);
         });
}

Selection selectPlaced(const Selector& selector, const Inventory& inventory,
                       const ServiceName& service, const Desired& desired) {
  Selection selection;
  for (const Placed& placed : placementOf(service, desired)) {
    if (!selector.covers(placed)) continue;
    if (inventory.findHost(placed.host) == nullptr)
      selection.homeless.push_back(placed);
    else if (selector.skips_stopped && isStopped(desired, placed.instance.index))
      selection.held.push_back(placed.instance);
    else
      selection.placed.push_back(placed);
  }
  return selection;
}

Selection selectReported(const Selector& selector,
                         const std::map<HostName, std::vector<protocol::InstanceStatus>>& reports) {
  Selection selection;
  std::set<InstanceId> seen;
  for (const auto& [host, instances] : reports)
    for (const protocol::InstanceStatus& status : instances) {
      const Placed placed{{ServiceName(status.service), status.index}, host};
      if (!status.current || !selector.covers(placed)) continue;
      if ((status.stateful || status.job) && !seen.insert(placed.instance).second)
        selection.ambiguous.insert(placed.instance);
      if (selector.skips_stopped && heldBy(status))
        selection.held.push_back(placed.instance);
      else
        selection.placed.push_back(placed);
    }
  return selection;
}

}  // namespace cctl::ops
