#include "ops/plan/pre_stops.h"

#include <algorithm>

#include "ops/serving/serving.h"

namespace cctl::ops {
namespace {

bool stopsWholeService(const Snapshot& snapshot, const Intent& intent) {
  if (intent.action == Action::kRemove) return true;
  if (intent.action != Action::kStop) return intent.isRollout() && intent.instances.empty();
  return std::ranges::all_of(snapshot.desired.placement, [&](const auto& one) {
    return isStopped(snapshot.desired, one.first) ||
           std::ranges::count(intent.instances, InstanceId{snapshot.service, one.first},
                              &Placed::instance) > 0;
  });
}

template <typename Kind>
bool actsOn(const Step& step, const OldGeneration& old) {
  const auto* kind = std::get_if<Kind>(&step);
  return kind != nullptr && std::ranges::count(kind->items, old.place(), &OldGeneration::place) > 0;
}

}  // namespace

std::vector<OldGeneration> findPreStops(const Snapshot& snapshot) {
  std::vector<OldGeneration> found;
  for (const Replica& one : replicasOf(snapshot))
    if (one.serves() && one.status != nullptr && one.status->has_pre_stop)
      found.push_back({one.id(), one.endpoint->host, one.status->generation, true});
  return found;
}

// Without a quorum, nobody knows which instances serve, or whether others stay.
std::vector<OldGeneration> findPreStops(const Snapshot& snapshot, const Intent& intent) {
  if (intent.is_recovery || intent.without_quorum || intent.action == Action::kDrain ||
      stopsWholeService(snapshot, intent))
    return {};
  return findPreStops(snapshot);
}

bool takesOutOfService(const Step& step, const OldGeneration& old, const Results& so_far) {
  if (const auto* withdraw = std::get_if<WithdrawStep>(&step))
    return std::ranges::count(withdraw->items, old.id) > 0;
  if (const auto* hold = std::get_if<HoldStep>(&step))
    return std::ranges::count(hold->items, old.place()) > 0;
  if (const auto* publish = std::get_if<PublishStep>(&step)) {
    const auto fresh = so_far.started.find(old.id);
    return std::ranges::count(publish->items, old.id) > 0 && fresh != so_far.started.end() &&
           (fresh->second.host != old.host || fresh->second.generation != old.generation);
  }
  if (const auto* follow = std::get_if<ReconfigureStep>(&step))
    return follow->action == OnChange::kRestart && actsOn<ReconfigureStep>(step, old);
  return actsOn<DrainStep>(step, old) || actsOn<StopStep>(step, old) ||
         actsOn<RestartStep>(step, old) || actsOn<ForgetStep>(step, old);
}

}  // namespace cctl::ops
