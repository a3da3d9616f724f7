#include "model/plan/classify.h"

#include <map>
#include <set>

namespace cctl {

std::vector<Role> classify(const std::vector<ObservedInstance>& generations,
                           const Placement& placement, const std::vector<Endpoint>& published) {
  const std::set<Placed> placed(placement.begin(), placement.end());
  std::map<Placed, std::map<std::string, int>> published_ports;
  for (const Endpoint& one : published)
    published_ports[{one.instance, one.host}] = {one.ports.begin(), one.ports.end()};
  const auto isPublished = [&](const ObservedInstance& one) {
    const auto found = published_ports.find({one.id, one.host});
    return found != published_ports.end() && found->second == one.ports;
  };
  // Of generations that share a port, the current one counts as serving.
  std::map<Placed, const ObservedInstance*> serving;
  for (const ObservedInstance& one : generations)
    if (one.running && isPublished(one) && (one.current || !serving.contains({one.id, one.host})))
      serving[{one.id, one.host}] = &one;

  const auto roleOf = [&](const ObservedInstance& one) {
    const Placed place{one.id, one.host};
    // The source of a handover and its guests are stopped before they are removed, and must not
    // stay startable.
    const bool handed_over =
        (one.stateful || one.job || one.is_guest) && one.current && !placed.contains(place);
    if (!one.running && !one.wanted && !handed_over) return Role::kStopped;
    if (one.finishes_run && placed.contains(place)) return Role::kFinishing;
    if (!isPublished(one) && !placed.contains(place)) return Role::kMisplaced;
    if (!isPublished(one) && !one.current) return Role::kSuperseded;
    if (serving.contains(place) && serving.at(place) != &one) return Role::kShadowed;
    if (isPublished(one)) return Role::kServing;
    return one.ready ? Role::kUnpublished : Role::kStarting;
  };
  std::vector<Role> roles;
  roles.reserve(generations.size());
  for (const ObservedInstance& one : generations) roles.push_back(roleOf(one));
  return roles;
}

}  // namespace cctl
