#include "serve/core/capacity.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "model/config/master_service.h"
#include "model/core/node_set.h"
#include "ops/state/operator_state.h"
#include "ops/state/supervision.h"

namespace cctl::serve {
namespace {

Json instanceNamesJson(const std::vector<InstanceId>& ids) {
  Json names = Json::array();
  for (const InstanceId& id : ids) names.push_back(id.text());
  return names;
}

// A service without `failover` is down for as long as the host of all its instances is.
void addServicesWithoutFailover(const ClusterSnapshot& cluster,
                                std::map<HostName, LossOutcome>& critical) {
  for (const auto& [name, service] : cluster.services) {
    const Manifest* manifest = cluster.manifestOf(name);
    if (manifest == nullptr || manifest->failover || manifest->isJob() || manifest->isTask() ||
        name.str() == kMasterService || name.str() == kConsulService)
      continue;
    std::map<std::string, std::vector<InstanceId>> by_host;
    for (const auto& [index, host] : service->desired.placement)
      if (!ops::isStopped(service->desired, index) && cluster.stateOf(host) == HostState::kUp)
        by_host[host].push_back({name, index});
    if (by_host.size() == 1)
      critical[HostName(by_host.begin()->first)].without_failover.append_range(
          by_host.begin()->second);
  }
}

std::vector<ZoneRisk> findZoneRisks(const ClusterSnapshot& cluster, const LossInput& input,
                                    const Occupancy& occupancy) {
  std::set<HostName> drained;
  std::set<HostName> down;
  for (const auto& [name, host] : cluster.hosts) {
    if (host->drained) drained.insert(name);
    if (host->state == HostState::kDown) down.insert(name);
  }
  std::vector<ZoneRisk> risks;
  for (const ZoneLoss& loss : findZoneLosses(input, occupancy)) {
    std::set<HostName> lost = down;
    lost.insert_range(loss.hosts);
    risks.push_back({loss, !ops::brakeReason(lost, cluster.hosts.size(), {}, drained).empty()});
  }
  return risks;
}

}  // namespace

Occupancy occupancyOf(const ClusterSnapshot& cluster, const Footprints& footprints) {
  Placements placements;
  for (const auto& [name, service] : cluster.services)
    placements[name] = ops::placementOf(name, service->desired);
  Occupancy occupancy(footprints, placements);
  for (const auto& [name, host] : cluster.hosts) occupancy.conditionOf(name) = conditionOf(*host);
  return occupancy;
}

Capacity capacityOf(const ClusterSnapshot& cluster) {
  Footprints footprints;
  LossInput input{*cluster.inventory};
  for (const auto& [name, service] : cluster.services) {
    const Manifest* manifest = cluster.manifestOf(name);
    if (manifest == nullptr) continue;
    footprints[name] = footprintOf(*manifest);
    input.manifests.push_back(manifest);
    for (const int index : ops::stoppedIndexes(service->desired))
      input.stopped.insert({name, index});
  }
  Occupancy occupancy = occupancyOf(cluster, footprints);
  Capacity capacity;
  for (const auto& [name, host] : cluster.hosts)
    capacity.reserved[name] = occupancy.host(name).reserved;
  capacity.zones = findZoneRisks(cluster, input, occupancy);
  capacity.critical = findCriticalHosts(input, std::move(occupancy));
  addServicesWithoutFailover(cluster, capacity.critical);
  std::erase_if(capacity.critical,
                [&](const auto& one) { return !cluster.hosts.contains(one.first); });
  return capacity;
}

Json reservedJson(const Reserved& reserved) {
  return {{"memory_reserved", reserved.memory},
          {"cpus_reserved", static_cast<double>(reserved.cpu) / 1000},
          {"without_memory_limit", reserved.without_memory_limit},
          {"without_cpu_limit", reserved.without_cpu_limit}};
}

Json hostLossJson(const std::map<HostName, LossOutcome>& critical) {
  std::vector<std::string> names;
  names.reserve(critical.size());
  for (const auto& [host, outcome] : critical) names.push_back(host.str());
  std::ranges::sort(names, naturalLess);
  Json hosts = Json::array();
  for (const std::string& name : names) {
    const LossOutcome& outcome = critical.at(HostName(name));
    hosts.push_back({{"host", name},
                     {"stuck", instanceNamesJson(outcome.stuck)},
                     {"overcommitted", instanceNamesJson(outcome.overcommitted)}});
    if (!outcome.without_failover.empty())
      hosts.back()["without_failover"] = instanceNamesJson(outcome.without_failover);
  }
  return {{"can_lose_any_host", critical.empty()}, {"critical_hosts", hosts}};
}

Json zoneLossJson(const std::vector<ZoneRisk>& zones) {
  Json all = Json::array();
  for (const ZoneRisk& zone : zones)
    all.push_back({{"label", zone.label},
                   {"value", zone.value},
                   {"can_be_lost", zone.canBeLost()},
                   {"sets_brake", zone.sets_brake},
                   {"unplaced_memory", zone.unplaced},
                   {"stuck", instanceNamesJson(zone.outcome.stuck)},
                   {"overcommitted", instanceNamesJson(zone.outcome.overcommitted)},
                   {"without_failover", instanceNamesJson(zone.outcome.without_failover)}});
  return all;
}

std::shared_ptr<const Capacity> CapacityCache::of(const ClusterSnapshot& cluster) {
  return cache_.of(cluster, [&] { return capacityOf(cluster); });
}

}  // namespace cctl::serve
