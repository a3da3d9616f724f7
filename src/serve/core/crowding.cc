#include "serve/core/crowding.h"

#include <algorithm>
#include <utility>

#include "model/place/relocation.h"
#include "ops/placement/scaling.h"
#include "serve/core/capacity.h"

namespace cctl::serve {
namespace {

// `migrate` goes by the inventory's manifests, and its hosts by the deployed ones, so both count.
Occupancy occupancyForAdvice(const ClusterSummary& summary) {
  const ClusterSnapshot& cluster = *summary.snapshot;
  Footprints footprints = footprintsOf(cluster.inventory->services);
  for (const auto& [name, deployed] : cluster.manifests)
    footprints[name] = combined(footprints[name], footprintOf(*deployed));
  Occupancy occupancy = occupancyOf(cluster, footprints);
  for (const auto& [name, placement] : summary.placed_unobserved)
    for (const Placed& one : placement) occupancy.add(one);
  return occupancy;
}

PlaceInput inputOfMove(const ClusterSummary& summary, const Placed& placed,
                       const Manifest& manifest, const Occupancy& occupancy) {
  const ServiceView* view = summary.services.at(placed.instance.service).view;
  return {.inventory = *summary.snapshot->inventory,
          .manifest = manifest,
          .occupancy = occupancy,
          .scaled = view != nullptr ? ops::scaledCount(view->desired, manifest) : std::nullopt};
}

// Hosts that fail together, and that have all instances of a service.
struct Crowd {
  std::set<HostName> hosts;
  std::string where;  // "on the same host, host1"
};

// The narrowest first.
std::vector<Crowd> crowdsOf(const Inventory& inventory, const Manifest& manifest,
                            const Placement& placement) {
  const HostName& first = placement.front().host;
  std::vector<Crowd> crowds = {{{first}, fmt::format("on the same host, {}", first)}};
  const std::string& label = manifest.place.spread;
  if (const std::string value = labelOf(inventory, first, label); !value.empty()) {
    Crowd& crowd = crowds.emplace_back(Crowd{{}, fmt::format("all in {} {}", label, value)});
    for (const HostName& host : eligibleHosts(inventory, manifest))
      if (labelOf(inventory, host, label) == value) crowd.hosts.insert(host);
  }
  std::erase_if(crowds, [&](const Crowd& crowd) {
    return std::ranges::any_of(placement,
                               [&](const Placed& one) { return !crowd.hosts.contains(one.host); });
  });
  return crowds;
}

// A host outside the crowd that has room for the instance, and that `migrate` accepts.
std::optional<HostName> findRoom(const ClusterSummary& summary, const Manifest& manifest,
                                 const Placed& placed, const Crowd& crowd) {
  const Inventory& inventory = *summary.snapshot->inventory;
  const Occupancy occupancy = occupancyForAdvice(summary);
  PlaceInput input = inputOfMove(summary, placed, manifest, occupancy);
  input.avoided = crowd.hosts;
  const Result<HostChoice> choice = findNewHost(input, placed);
  const Manifest* today = inventory.findService(manifest.service);
  if (!choice || today == nullptr) return std::nullopt;
  const HostName& host = choice->placed.host;
  if (!HostChooser(input, {}).hasRoom(host) ||
      !checkNewHost(inputOfMove(summary, placed, *today, occupancy), placed, host))
    return std::nullopt;
  return host;
}

}  // namespace

bool hasOtherHost(const ClusterSummary& summary, const Placed& placed) {
  const Inventory& inventory = *summary.snapshot->inventory;
  const Manifest* manifest = inventory.findService(placed.instance.service);
  return manifest != nullptr &&
         findNewHost(inputOfMove(summary, placed, *manifest, occupancyForAdvice(summary)), placed)
             .has_value();
}

ClusterProblems crowdingOf(const ClusterSummary& summary, const ServiceName& name) {
  const ClusterSnapshot& cluster = *summary.snapshot;
  const ServiceSummary& service = summary.services.at(name);
  const Manifest* manifest = cluster.manifestOf(name);
  if (manifest == nullptr || !manifest->failover || !manifest->place.count ||
      service.health != ServiceHealth::kHealthy || service.desired < 2 ||
      std::cmp_less(service.desired, service.instances.size()))
    return {};
  const Placement placement = ops::placementOf(name, service.view->desired);
  for (const Crowd& crowd : crowdsOf(*cluster.inventory, *manifest, placement))
    if (const auto host = findRoom(summary, *manifest, placement.back(), crowd))
      return {{.kind = ProblemKind::kCrowded,
               .text = fmt::format("its {} instances are {}, and would fail together",
                                   service.desired, crowd.where),
               .service = name.str(),
               .next = ops::forCrowding(placement.back().instance, *host),
               .alert = std::nullopt}};
  return {};
}

}  // namespace cctl::serve
