#include "ops/placement/host_sizes.h"

#include <algorithm>
#include <mutex>

#include "model/config/master_service.h"
#include "model/core/start_bound.h"
#include "ops/core/contacts.h"
#include "ops/core/probe.h"
#include "ops/fleet/fleet.h"
#include "ops/placement/host_load.h"

namespace cctl::ops {
namespace {

using ProbedSizes = std::map<HostName, std::optional<HostSize>>;

// `Figures` is a HostStatus or a SizeReport.
template <typename Figures>
HostSize sizeFrom(const Figures& figures) {
  return {figures.memory_total, figures.cpus, diskSpaceOf(figures.disk_free, figures.disk_total)};
}

// Asks the hosts for their sizes. The result has an entry for each of `hosts`.
ProbedSizes probeSizes(Operation& operation, const std::vector<HostName>& hosts) {
  KnownSizes& known = *operation.sizes;
  std::vector<HostName> missing = hosts;
  std::unique_lock lock(known.mutex);
  std::erase_if(missing, [&](const HostName& host) { return known.probed.contains(host); });
  lock.unlock();
  ProbedSizes sizes;
  if (!missing.empty()) {
    operation.fleet.begin(missing, Need::kShim);
    HostErrors errors;
    const std::vector<HostConnection*> connected = connectedOf(operation.fleet, missing, errors);
    for (const auto& [host, error] : errors)
      sizes[host] = hasNoShim(error) ? std::optional(HostSize()) : std::nullopt;
    // Ask only about the masters' service, which has few instances, to keep the replies short.
    for (const auto& [host, report] : probeAll(operation, connected, kMasterService))
      sizes[host] = report ? std::optional(sizeFrom(report->status)) : std::nullopt;
  }
  lock.lock();
  // Do not cache an unknown size, because the host may get its shim later in the command.
  for (const auto& [host, size] : sizes)
    if (size != HostSize()) known.probed.emplace(host, size);
  for (const HostName& host : hosts)
    if (!sizes.contains(host)) sizes[host] = known.probed[host];
  return sizes;
}

// The sizes that the leader knows. Empty if no leader answers.
std::map<HostName, HostSize> sizesFromLeader(Operation& operation) {
  KnownSizes& known = *operation.sizes;
  std::unique_lock lock(known.mutex);
  if (known.from_leader) return *known.from_leader;
  lock.unlock();
  std::map<HostName, HostSize> sizes;
  if (const auto answer = sendToLeader(
          operation, {.cluster_digest = clusterDigest(operation.inventory()), .asks_sizes = true},
          operation.cancel))
    for (const protocol::SizeReport& one : answer->sizes) sizes[HostName(one.host)] = sizeFrom(one);
  lock.lock();
  known.from_leader = sizes;
  return sizes;
}

// Enters the sizes into the occupancy. Returns whether a host has turned out to be silent.
bool enterSizes(const ProbedSizes& sizes, Occupancy& occupancy) {
  bool is_any_silent = false;
  for (const auto& [host, size] : sizes) {
    HostCondition& condition = occupancy.conditionOf(host);
    is_any_silent |= !size && !condition.is_silent;
    condition.is_silent = !size;
    condition.size = size.value_or(HostSize());
  }
  return is_any_silent;
}

}  // namespace

void measureHosts(Operation& operation, const std::vector<HostName>& hosts, Occupancy& occupancy) {
  const std::vector<HostName> in_use = operation.fleet.inUse();
  std::set<HostName> need_login(hosts.begin(), hosts.end());
  for (const HostName& host : in_use) need_login.erase(host);
  std::vector<HostName> rest = hosts;
  if (!need_login.empty()) {
    const std::map<HostName, HostSize> reported = sizesFromLeader(operation);
    std::erase_if(rest, [&](const HostName& host) {
      if (!need_login.contains(host) || !reported.contains(host)) return false;
      occupancy.conditionOf(host).size = reported.at(host);
      return true;
    });
  }
  enterSizes(probeSizes(operation, rest), occupancy);
}

void chooseBySize(Operation& operation, const Inventory& inventory, const Manifest& manifest,
                  Occupancy& occupancy, const std::function<std::vector<HostName>()>& choose) {
  if (!manifest.place.count) {
    choose();
    return;
  }
  const auto has_room = [](const ProbedSizes::value_type& one) {
    return !one.second || one.second->disk == DiskSpace::kRoom;
  };
  if (!footprintOf(manifest).hasLimit() &&
      std::ranges::all_of(probeSizes(operation, choose()), has_room))
    return;
  measureHosts(operation, eligibleHosts(inventory, manifest), occupancy);
  // Choose again if a chosen host does not answer: the leader may reach a host that this command
  // cannot.
  for (bool is_outdated = true; is_outdated;)
    is_outdated = enterSizes(probeSizes(operation, choose()), occupancy);
}

StartBounds findStartBounds(Operation& operation, const std::map<HostName, size_t>& starts,
                            size_t parallel) {
  std::vector<HostName> hosts;
  for (const auto& [host, count] : starts)
    if (count > 1) hosts.push_back(host);
  StartBounds bounds;
  for (const HostName& host : hosts) bounds.by_host[host] = parallel;
  if (parallel > 0) return bounds;
  for (const auto& [host, size] : probeSizes(operation, hosts))
    bounds.by_host[host] = startsAtOnce(size.value_or(HostSize()).cpus);
  return bounds;
}

}  // namespace cctl::ops
