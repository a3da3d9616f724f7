#include "ops/placement/scaling.h"

#include <algorithm>
#include <tuple>

#include "base/text.h"
#include "model/config/limits.h"
#include "model/core/node_set.h"
#include "model/render/render.h"
#include "ops/advice/remedies.h"
#include "ops/serving/serving.h"

namespace cctl::ops {
namespace {

// Why each index must stay. An entry of `vars_for` beyond the manifest's count is for instances
// that only a scale adds.
std::map<int, std::string> findNamedIndexes(const SurplusRules& rules) {
  std::map<int, std::string> named;
  for (const SelectedVars& entry : rules.manifest.vars_for)
    for (const int index : entry.instances)
      if (index < rules.manifest.place.count.value_or(0))
        named[index] = "which `vars_for` names; change and apply that first";
  for (const auto& [client, manifest] : rules.clients)
    for (const ServiceLink& link : manifest.links)
      if (link.target == rules.manifest.service && link.instance)
        named[*link.instance] =
            fmt::format("to which {} links; change and apply that link first", client);
  return named;
}

// Ranks an instance for removal; the highest goes first. A drained one outlasts a broken one,
// because somebody may be examining it.
int uselessnessOf(const Standing& standing) {
  if (standing.obstacle >= Obstacle::kHostSilent) return 3;
  if (standing.isDrained()) return 1;
  return standing.serves() ? 0 : 2;
}

struct RemovalCandidate {
  Placed placed;
  std::tuple<bool, bool, bool, int> own_rank;
  int* on_value;  // the instances that remain with its value of `spread`
  int* on_host;
  bool is_preferred;

  // The highest goes first.
  auto rank() const {
    return std::tuple(own_rank, *on_value, *on_host, is_preferred, placed.instance.index);
  }
};

}  // namespace

std::optional<Scale> scaleFor(const Desired& desired, const Manifest& manifest) {
  return desired.scale && manifest.place.count == desired.scale->base ? desired.scale
                                                                      : std::nullopt;
}

std::optional<int> scaledCount(const Desired& desired, const Manifest& manifest) {
  const std::optional<Scale> scale = scaleFor(desired, manifest);
  return scale ? std::optional(scale->count) : std::nullopt;
}

std::string whyNotScalable(const Inventory& inventory, const Manifest& manifest, int count) {
  if (manifest.isJob()) return "it is a job";
  if (manifest.stateful) return "it is stateful";
  if (manifest.isGuest()) return fmt::format("it runs with the data of {}", manifest.data_of);
  if (!manifest.place.count) return "its `place` has no `count`";
  if (usesPeers(manifest, inventory.templates)) return "its config lists its `peers`";
  if (count <= manifest.upgrade.min_serving)
    return fmt::format("`upgrade.min_serving` is {}, so no instance would be free to restart",
                       manifest.upgrade.min_serving);
  Manifest scaled = manifest;
  scaled.place.count = count;
  Problems problems;
  checkServiceLimits(inventory, scaled, problems);
  return problems.empty() ? "" : problems.sorted().front().message;
}

Result<Placement> chooseSurplus(const Snapshot& snapshot, const SurplusRules& rules) {
  const std::map<int, std::string> named = findNamedIndexes(rules);
  const OpenChange open = openChangeOf(snapshot.desired);
  std::map<std::string, int> on_value;
  std::map<HostName, int> on_host;
  std::vector<RemovalCandidate> candidates;
  for (const Placed& one : placementOf(snapshot.service, snapshot.desired)) {
    const int index = one.instance.index;
    const auto value = rules.spread.find(one.host);
    const bool is_spread = value != rules.spread.end();
    // Without `spread`, all instances share both counters, which then decide nothing.
    candidates.push_back(
        {one,
         {!named.contains(index), !open.isCanary(index), rules.must_leave.contains(index),
          uselessnessOf(standingOf(snapshot, one))},
         &++on_value[is_spread ? value->second : ""],
         &++on_host[is_spread ? one.host : HostName()],
         rules.preferred.contains(index)});
  }
  Placement surplus;
  while (candidates.size() > rules.count) {
    const auto next = std::ranges::max_element(candidates, {}, &RemovalCandidate::rank);
    --*next->on_value;
    --*next->on_host;
    surplus.push_back(next->placed);
    std::swap(*next, candidates.back());
    candidates.pop_back();
  }
  std::ranges::sort(surplus);
  for (const auto& [id, host] : surplus)
    if (named.contains(id.index))
      return fail(Code::kRefused, "{}: nothing was changed: this would remove {}, {}", id.service,
                  id, named.at(id.index));
  return surplus;
}

std::string crowdingAfter(const Placement& before, const Placement& after) {
  const std::vector<HostName> used = hostsOf(after);
  if (used.size() == after.size() || used.size() == hostsOf(before).size()) return "";
  return fmt::format("its {} will run on only {}", counted(after.size(), "instance"),
                     foldNames(used));
}

}  // namespace cctl::ops
