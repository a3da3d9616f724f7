#include "ops/plan/degraded_warning.h"

#include <algorithm>
#include <utility>

#include "model/core/node_set.h"
#include "ops/serving/availability.h"

namespace cctl::ops {
namespace {

std::set<InstanceId> servingBefore(const Planned& planned) {
  return planned.plan.before.value_or(ServiceState()).serving;
}

// The instances that the service has both before and after the command.
Placement lastingInstances(const Planned& planned) {
  const Intent& intent = planned.intent;
  Placement all = placementOf(intent.service(), planned.snapshot.desired);
  const std::vector<InstanceId> ids = instancesOf(intent.instances);
  const std::set<InstanceId> wanted(ids.begin(), ids.end());
  if (intent.action == Action::kDeploy)
    std::erase_if(all, [&](const Placed& one) { return !wanted.contains(one.instance); });
  return all;
}

}  // namespace

std::string degradedWarning(const Planned& planned) {
  const auto& [intent, snapshot, plan] = planned;
  const Placement members = lastingInstances(planned);
  const bool ends_service =
      intent.action == Action::kRemove ||
      (intent.action == Action::kStop && intent.instances.size() == members.size());
  const std::optional<Dip> dip = findDeepestDip(plan, servingBefore(planned));
  if (!dip || ends_service) return {};
  // An operator who has stopped a replica knows that, but may not expect an outage.
  const bool stops_all_others = dip->left.empty() && intent.action != Action::kStop;
  size_t left = 0;
  bool is_degraded = false;
  for (const auto& [id, host] : members)
    if (dip->left.contains(id))
      ++left;
    else if (std::ranges::count(dip->stopped, id) == 0)
      is_degraded |= !isStopped(snapshot.desired, id.index) || stops_all_others;
  const int least = intent.manifest().upgrade.min_serving;
  const bool is_below_minimum = std::cmp_less(dip->left.size(), least);
  const bool loses_majority = (intent.stateful || intent.manifest().stateful) &&
                              members.size() >= 3 && left * 2 <= members.size();
  // Unless --allow-degraded is given, the minimum has a refusal of its own.
  if (is_below_minimum ? std::ranges::any_of(plan.waves, &Wave::keeps)
                       : !is_degraded && !loses_majority)
    return {};
  return fmt::format("this command takes {} down; {}{} of {} instances will serve meanwhile{}{}{}",
                     foldNames(dip->stopped), left > 0 ? "only " : "", left, members.size(),
                     is_below_minimum ? fmt::format(" (upgrade.min_serving is {})", least) : "",
                     missingPeersText(snapshot, *dip),
                     loses_majority ? "; that is no majority, so a service that needs a quorum is "
                                      "down"
                                    : "");
}

// If no instance serves, clients depend on those that have lapsed.
bool hasDowntime(const Planned& planned) {
  std::set<InstanceId> serving = servingBefore(planned);
  if (serving.empty()) serving = findServing(planned.snapshot, Serving::kLapsed);
  const std::optional<Dip> dip = findDeepestDip(planned.plan, serving);
  return dip && dip->left.empty();
}

}  // namespace cctl::ops
