#include "serve/core/crowding.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "model/place/rebalance.h"
#include "model/place/relocation.h"
#include "model/place/unmet.h"
#include "ops/advice/remedies.h"
#include "ops/placement/scaling.h"
#include "ops/state/operator_state.h"
#include "serve/core/capacity.h"

namespace cctl::serve {
namespace {

Occupancy occupancyOfAll(const ClusterSummary& summary, const Footprints& footprints) {
  Occupancy occupancy = occupancyOf(*summary.snapshot, footprints);
  for (const auto& [name, placement] : summary.placed_unobserved)
    for (const Placed& one : placement) occupancy.add(one);
  return occupancy;
}

// `migrate` goes by the inventory's manifests, and its hosts by the deployed ones, so both count.
std::shared_ptr<const Occupancy> occupancyForAdvice(const ClusterSummary& summary) {
  const ClusterSnapshot& cluster = *summary.snapshot;
  return summary.caches->occupancy_for_advice.of(cluster, [&] {
    Footprints footprints = footprintsOf(cluster.inventory->services);
    for (const auto& [name, deployed] : cluster.manifests)
      footprints[name] = combined(footprints[name], footprintOf(*deployed));
    return occupancyOfAll(summary, footprints);
  });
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
  const auto occupancy = occupancyForAdvice(summary);
  PlaceInput input = inputOfMove(summary, placed, manifest, *occupancy);
  input.avoided = crowd.hosts;
  const Result<HostChoice> choice = findNewHost(input, placed);
  const Manifest* today = inventory.findService(manifest.service);
  if (!choice || today == nullptr) return std::nullopt;
  const HostName& host = choice->placed.host;
  if (!HostChooser(input, {}).hasRoom(host) ||
      !checkNewHost(inputOfMove(summary, placed, *today, *occupancy), placed, host))
    return std::nullopt;
  return host;
}

// A first answer that costs no occupancy of the whole cluster.
bool mayHaveUnmetRule(const ClusterSummary& summary, const Manifest& manifest,
                      const Placement& placement) {
  const ClusterSnapshot& cluster = *summary.snapshot;
  Placements others;
  for (const ServiceName& other : manifest.place.apart)
    if (const auto view = cluster.services.find(other); view != cluster.services.end())
      others[other] = ops::placementOf(other, view->second->desired);
    else if (summary.placed_unobserved.contains(other))
      others[other] = summary.placed_unobserved.at(other);
  if (manifest.place.spread.empty() && others.empty()) return false;
  return !findUnmetRules({*cluster.inventory, manifest, Occupancy({}, others)}, placement).empty();
}

std::optional<ClusterProblem> problemOfUnmetRule(const ClusterSummary& summary,
                                                 const Manifest& manifest,
                                                 const Placement& placement) {
  if (!mayHaveUnmetRule(summary, manifest, placement)) return std::nullopt;
  const auto occupancy = occupancyForAdvice(summary);
  const PlaceInput input = inputOfMove(summary, placement.front(), manifest, *occupancy);
  std::optional<ClusterProblem> problem;
  for (const UnmetRule& unmet : findUnmetRules(input, placement)) {
    std::set<HostName> tried;
    for (const Placed& placed : std::views::reverse(unmet.misplaced)) {
      if (!tried.insert(placed.host).second) continue;
      const std::vector<HostName> better = hostsThatMeet(input, placement, unmet.rule, placed);
      if (better.empty()) continue;
      Crowd others;
      others.hosts.insert_range(input.inventory.host_order);
      for (const HostName& host : better) others.hosts.erase(host);
      const std::optional<HostName> host = findRoom(summary, manifest, placed, others);
      problem = {.kind = ProblemKind::kCrowded,
                 .text = unmet.text + (host ? "" : "; the hosts that would meet it lack room"),
                 .service = manifest.service.str(),
                 .next = host ? ops::forCrowding(placed.instance, *host) : ops::forLackOfRoom(),
                 .alert = std::nullopt};
      if (host) return problem;
      break;
    }
  }
  return problem;
}

// The hosts that `rebalance` would take reserved memory from.
std::set<HostName> findRelievedHosts(const ClusterSummary& summary, Occupancy occupancy) {
  const ClusterSnapshot& cluster = *summary.snapshot;
  std::vector<MovableService> movable;
  for (const ServiceName& name : occupancy.services()) {
    const Manifest* manifest = cluster.manifestOf(name);
    if (manifest == nullptr || occupancy.footprint(name).memory == 0) continue;
    MovableService& one = movable.emplace_back(manifest);
    if (const auto view = cluster.services.find(name); view != cluster.services.end())
      one.staying = ops::stoppedIndexes(view->second->desired);
  }
  std::set<HostName> relieved;
  for (const RebalanceMove& one : planRebalance(*cluster.inventory, movable, std::move(occupancy)))
    relieved.insert(one.move.from);
  return relieved;
}

ClusterProblems findOvercommitProblems(const ClusterSummary& summary) {
  const ClusterSnapshot& cluster = *summary.snapshot;
  Footprints footprints = footprintsOf(cluster.inventory->services);
  for (const auto& [name, deployed] : cluster.manifests) footprints[name] = footprintOf(*deployed);
  if (std::ranges::none_of(footprints, [](const auto& one) { return one.second.memory > 0; }))
    return {};
  const Occupancy occupancy = occupancyOfAll(summary, footprints);
  std::optional<std::set<HostName>> relieved;
  ClusterProblems problems;
  for (const auto& [name, view] : cluster.hosts) {
    const OccupiedHost& host = occupancy.host(name);
    if (host.condition.is_down || !host.isOvercommitted()) continue;
    if (!relieved) relieved = findRelievedHosts(summary, occupancy);
    if (host.reserved.promised == 0 && !relieved->contains(name)) continue;
    problems.push_back(
        {.kind = ProblemKind::kOvercommitted,
         .text =
             fmt::format("has {} of memory, but its instances reserve {}",
                         humanSize(host.condition.size.memory), humanSize(host.reserved.memory)),
         .host = name.str(),
         .next = relieved->contains(name) ? ops::forImbalance() : ops::forLackOfRoom(),
         .alert = std::nullopt});
  }
  return problems;
}

}  // namespace

bool hasOtherHost(const ClusterSummary& summary, const Placed& placed) {
  const Inventory& inventory = *summary.snapshot->inventory;
  const Manifest* manifest = inventory.findService(placed.instance.service);
  return manifest != nullptr &&
         findNewHost(inputOfMove(summary, placed, *manifest, *occupancyForAdvice(summary)), placed)
             .has_value();
}

ClusterProblems crowdingOf(const ClusterSummary& summary, const ServiceName& name) {
  const ClusterSnapshot& cluster = *summary.snapshot;
  const ServiceSummary& service = summary.services.at(name);
  const Manifest* manifest = cluster.manifestOf(name);
  if (manifest == nullptr || !manifest->place.count || service.health != ServiceHealth::kHealthy ||
      service.desired == 0 || std::cmp_less(service.desired, service.instances.size()))
    return {};
  const Placement placement = ops::placementOf(name, service.view->desired);
  const bool expects_copies = manifest->failover && service.desired > 1 && !manifest->isJob();
  for (const Crowd& crowd :
       expects_copies ? crowdsOf(*cluster.inventory, *manifest, placement) : std::vector<Crowd>())
    if (const auto host = findRoom(summary, *manifest, placement.back(), crowd))
      return {{.kind = ProblemKind::kCrowded,
               .text = fmt::format("its {} instances are {}, and would fail together",
                                   service.desired, crowd.where),
               .service = name.str(),
               .next = ops::forCrowding(placement.back().instance, *host),
               .alert = std::nullopt}};
  if (auto unmet = problemOfUnmetRule(summary, *manifest, placement)) return {std::move(*unmet)};
  return {};
}

ClusterProblems overcommitProblems(const ClusterSummary& summary) {
  return *summary.caches->overcommit.of(*summary.snapshot,
                                        [&] { return findOvercommitProblems(summary); });
}

}  // namespace cctl::serve
