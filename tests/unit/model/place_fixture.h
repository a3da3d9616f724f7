// A cluster for the rules of placement, without files.
#pragma once

#include <string>
#include <vector>

#include "model/place/rules.h"

namespace cctl::fixture {

inline constexpr uint64_t kGiB = uint64_t{1} << 30;

inline HostName hostAt(int number) { return HostName(fmt::format("h{}", number)); }

struct PlaceWorld {
  Inventory inventory;
  Placements placements;
  std::map<HostName, HostCondition> conditions;
  Occupancy occupancy;  // as of the last input()

  // Hosts h1, h2, ... with this many GiB, and as many CPUs. 0 is an unknown size.
  explicit PlaceWorld(const std::vector<int>& sizes) {
    for (const int size : sizes) {
      const HostName name = hostAt(static_cast<int>(inventory.hosts.size()) + 1);
      inventory.hosts[name].name = name;
      inventory.host_order.push_back(name);
      conditions[name].size = {static_cast<uint64_t>(size) * kGiB, size};
    }
  }

  HostCondition& host(int number) { return conditions.at(hostAt(number)); }

  // Its instances are on `hosts`. A limit of 0 is none.
  Manifest& service(const std::string& name, int count, double gibibytes = 0,
                    const std::vector<int>& hosts = {}) {
    Manifest& manifest = inventory.services[ServiceName(name)];
    manifest.service = ServiceName(name);
    manifest.place.group = "all";
    manifest.place.count = count;
    if (gibibytes > 0)
      manifest.limits.memory = static_cast<uint64_t>(gibibytes * static_cast<double>(kGiB));
    Placement& placement = placements[manifest.service] = {};
    for (const int host : hosts)
      placement.push_back({{manifest.service, static_cast<int>(placement.size())}, hostAt(host)});
    return manifest;
  }

  const Occupancy& refresh() {
    occupancy = Occupancy(footprintsOf(inventory.services), placements);
    for (const auto& [name, condition] : conditions) occupancy.conditionOf(name) = condition;
    return occupancy;
  }
  PlaceInput input(const Manifest& manifest) { return {inventory, manifest, refresh()}; }

  Result<Placing> deploy(const Manifest& manifest, const Placement& approved = {}) {
    Result<Placing> placing = placeAll({inventory, manifest, refresh(), {}, approved, true},
                                       placements[manifest.service]);
    if (placing) placements[manifest.service] = placing->placement;
    return placing;
  }
};

inline Manifest& withPort(Manifest& manifest, uint16_t number) {
  manifest.ports.push_back({.name = "main", .fixed = number});
  return manifest;
}

}  // namespace cctl::fixture
