#include "ops/plan/orphans.h"

#include "model/plan/classify.h"

namespace cctl::ops {

std::vector<Orphan> findOrphans(const Snapshot& snapshot, Keep keep) {
  const std::vector<ObservedInstance> generations = snapshot.generations();
  const std::vector<Role> roles =
      classify(generations, placementOf(snapshot.service, snapshot.desired),
               keep == Keep::kCurrentOnly ? std::vector<Endpoint>() : snapshot.published);
  std::vector<Orphan> orphans;
  for (size_t i = 0; i < generations.size(); ++i) {
    const ObservedInstance& one = generations[i];
    // A host that missed a removal keeps nothing that could be started again.
    const bool is_left = roles[i] == Role::kStopped && one.current &&
                         snapshot.desired.left_on.contains(one.host.str()) &&
                         !isPlacedOn(snapshot.desired, one.id.index, one.host);
    if (is_left || isOrphan(roles[i]) || (keep == Keep::kServing && roles[i] == Role::kShadowed))
      orphans.push_back({one.id, one.host, one.generation, one.version.str(),
                         is_left || roles[i] == Role::kMisplaced});
  }
  return orphans;
}

}  // namespace cctl::ops
