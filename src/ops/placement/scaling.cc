#include "ops/placement/scaling.h"

#include <algorithm>

#include "model/config/limits.h"
#include "model/core/node_set.h"
#include "model/render/render.h"
#include "ops/advice/remedies.h"
#include "ops/plan/ownership.h"
#include "ops/serving/availability.h"
#include "ops/serving/serving.h"

namespace cctl::ops {
namespace {

Result<void> checkNoLinkNames(const Placement& surplus, const ServiceMap& clients) {
  for (const auto& [client, manifest] : clients)
    for (const ServiceLink& link : manifest.links)
      if (const InstanceId id{link.target, link.instance.value_or(-1)};
          std::ranges::count(surplus, id, &Placed::instance) > 0)
        return fail(Code::kRefused,
                    "{}: nothing was changed: this would remove {}, to which {} links; change and "
                    "apply that link first",
                    link.target, id, client);
  return {};
}

Result<void> checkEnoughRemain(const Snapshot& snapshot, const Placement& surplus, size_t least) {
  Dip dip{instancesOf(surplus), findServing(snapshot)};
  const size_t serving = dip.left.size();
  for (const InstanceId& id : dip.stopped) dip.left.erase(id);
  if (dip.left.size() == serving || dip.left.size() >= least) return {};
  return fail(Code::kRefused,
              "{}: nothing was changed: removing {} would leave {} serving{}; --allow-degraded "
              "accepts that",
              snapshot.service, foldNames(dip.stopped), servingText(dip),
              missingPeersText(snapshot, dip));
}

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

bool isWhollyStopped(const Desired& desired) {
  return !desired.placement.empty() && std::ranges::all_of(desired.placement, [&](const auto& one) {
    return desired.held.contains(one.first);
  });
}

Result<Placement> chooseSurplus(const Snapshot& snapshot, size_t count, size_t least,
                                const ServiceMap& clients) {
  Placement surplus = placementOf(snapshot.service, snapshot.desired);
  const size_t excess = surplus.size() - count;
  const OpenChange open = openChangeOf(snapshot.desired);
  std::erase_if(surplus, [&](const Placed& one) { return open.isCanary(one.instance.index); });
  if (surplus.size() < excess)
    return fail(
        Code::kRefused, "{}: nothing was changed: {}", snapshot.service,
        withRemedies("this would remove a waiting canary", forOpenChange(factsOf(snapshot))));
  const std::set<InstanceId> serving = findServing(snapshot);
  // Somebody may be examining a drained instance.
  std::ranges::stable_sort(surplus, {}, [&](const Placed& one) {
    return std::pair(
        !snapshot.hosts.contains(one.host),
        !serving.contains(one.instance) && !isDrained(snapshot.published, one.instance.index));
  });
  surplus.erase(surplus.begin(), surplus.end() - static_cast<std::ptrdiff_t>(excess));
  std::ranges::sort(surplus);
  CCTL_CHECK(checkNoLinkNames(surplus, clients));
  CCTL_CHECK(checkEnoughRemain(snapshot, surplus, least));
  return surplus;
}

Placement withoutSurplusOn(const std::set<HostName>& down, Placement placed, size_t count) {
  for (auto one = placed.end(); one != placed.begin() && placed.size() > count;)
    if (down.contains((--one)->host)) one = placed.erase(one);
  return placed;
}

Result<void> checkAnyStaysUp(const ServiceName& service, const Desired& before,
                             const Placement& after, const std::set<HostName>& down) {
  const auto is_down = [&](const Placed& one) { return down.contains(one.host); };
  if (after.empty() || !std::ranges::all_of(after, is_down)) return {};
  for (const Placed& dropped : instancesNotIn(placementOf(service, before), after))
    if (!is_down(dropped) && !before.held.contains(dropped.instance.index))
      return fail(Code::kUnreachable,
                  "{}: nothing was changed: this would remove {}, and leave only instances on {}, "
                  "which cannot be reached; bring that back first",
                  service, dropped.instance, fmt::join(hostsOf(after), ", "));
  return {};
}

}  // namespace cctl::ops
