#include "serve/core/crowding.h"

#include <algorithm>

#include "model/plan/placement.h"

namespace cctl::serve {
namespace {

HostLoad loadBeside(const ClusterSnapshot& cluster, const ServiceName& service) {
  HostLoad load;
  for (const auto& [name, host] : cluster.hosts)
    load.memory[name] = host->figures.memory_total > 0 ? host->figures.memory_total : UINT64_MAX;
  for (const auto& [name, other] : cluster.services) {
    const Manifest* manifest = cluster.manifestOf(name);
    if (name == service || manifest == nullptr) continue;
    for (const auto& [index, host] : other->desired.placement) {
      ++load.instances[HostName(host)];
      load.reserved[HostName(host)] += manifest->limits.memory.value_or(0);
    }
  }
  return load;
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

// A host outside `closed` that has room for the last instance.
std::optional<HostName> findRoom(const ClusterSnapshot& cluster, const Manifest& manifest,
                                 Placement staying, std::set<HostName> closed) {
  const Placed last = staying.back();
  staying.pop_back();
  for (const HostName& host : eligibleHosts(*cluster.inventory, manifest))
    if (cluster.stateOf(host.str()) != HostState::kUp || cluster.hosts.at(host)->drained)
      closed.insert(host);
  const HostLoad load = loadBeside(cluster, last.instance.service);
  const Placement moved =
      placeReplacements(*cluster.inventory, manifest, staying, {last}, load, closed);
  if (moved.empty() || !load.fits(moved.front().host, manifest, 1)) return std::nullopt;
  return moved.front().host;
}

}  // namespace

ClusterProblems crowdingOf(const ClusterSummary& summary, const ServiceName& name) {
  const ClusterSnapshot& cluster = *summary.snapshot;
  const ServiceSummary& service = summary.services.at(name);
  const Manifest* manifest = cluster.manifestOf(name);
  if (manifest == nullptr || !manifest->failover || !manifest->place.count ||
      service.health != ServiceHealth::kHealthy || service.desired < 2 ||
      !service.view->desired.held.empty())
    return {};
  const Placement placement = ops::placementOf(name, service.view->desired);
  for (const Crowd& crowd : crowdsOf(*cluster.inventory, *manifest, placement))
    if (const auto host = findRoom(cluster, *manifest, placement, crowd.hosts))
      return {{.kind = ProblemKind::kCrowded,
               .text = fmt::format("its {} instances are {}, and would fail together",
                                   service.desired, crowd.where),
               .service = name.str(),
               .next = ops::forCrowding(placement.back().instance, *host),
               .alert = std::nullopt}};
  return {};
}

}  // namespace cctl::serve
