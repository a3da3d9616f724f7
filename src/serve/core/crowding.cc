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

}  // namespace

ClusterProblems crowdingOf(const ClusterSummary& summary, const ServiceName& name) {
  const ClusterSnapshot& cluster = *summary.snapshot;
  const ServiceSummary& service = summary.services.at(name);
  const Manifest* manifest = cluster.manifestOf(name);
  if (manifest == nullptr || !manifest->failover || !manifest->place.count ||
      service.health != ServiceHealth::kHealthy || service.desired < 2 ||
      std::ranges::count(service.instances, service.instances.front().host, &InstanceRow::host) !=
          service.desired ||
      !service.view->desired.held.empty())
    return {};
  Placement staying = ops::placementOf(name, service.view->desired);
  const Placed last = staying.back();
  staying.pop_back();
  std::set<HostName> closed{last.host};
  for (const HostName& host : eligibleHosts(*cluster.inventory, *manifest))
    if (cluster.stateOf(host.str()) != HostState::kUp || cluster.hosts.at(host)->drained)
      closed.insert(host);
  const HostLoad load = loadBeside(cluster, name);
  const Placement moved =
      placeReplacements(*cluster.inventory, *manifest, staying, {last}, load, closed);
  if (moved.empty() || !load.fits(moved.front().host, *manifest, 1)) return {};
  return {{.kind = ProblemKind::kCrowded,
           .text = fmt::format("its {} instances are on the same host, {}, and would fail together",
                               service.desired, last.host),
           .service = name.str(),
           .next = ops::forCrowding(last.instance, moved.front().host),
           .alert = std::nullopt}};
}

}  // namespace cctl::serve
