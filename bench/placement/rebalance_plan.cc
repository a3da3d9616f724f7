// Plans a `rebalance` of ten fleets of 50 hosts, and of one of 500, with ten instances for each
// host. A third of the hosts are new. Each line has the mean CPU seconds and moves of both sizes.
//
// One small fleet would be no fair floor: it stays in the CPU's caches, and has its own share of
// moves.
#include <ctime>
#include <random>
#include <vector>

#include "model/place/rebalance.h"

namespace cctl {
namespace {

struct Fleet {
  Inventory inventory;
  Occupancy occupancy;
};

Fleet makeFleet(size_t hosts, unsigned seed) {
  Fleet fleet;
  Inventory& inventory = fleet.inventory;
  for (size_t i = 0; i < hosts; ++i) {
    const HostName name(fmt::format("host{}", i));
    inventory.hosts[name].labels["zone"] = std::to_string(i % 3);
    inventory.host_order.push_back(name);
  }
  std::mt19937 random(seed);
  Placements placements;
  for (size_t i = 0; i < hosts; ++i) {
    const ServiceName name(fmt::format("service{}", i));
    Manifest& manifest = inventory.services[name];
    manifest.service = name;
    manifest.place.group = "all";
    manifest.place.count = 10;
    manifest.place.spread = "zone";
    manifest.limits.memory = uint64_t{1 + i % 4} << 28U;
    const size_t first = random();
    for (int index = 0; index < 10; ++index)
      placements[name].push_back(
          {{name, index},
           inventory.host_order[(first + static_cast<size_t>(index)) % (hosts / 50 * 33)]});
  }
  fleet.occupancy = Occupancy(footprintsOf(inventory.services), placements);
  for (const HostName& name : inventory.host_order)
    fleet.occupancy.conditionOf(name).size = {uint64_t{12} << 30U, 8};
  return fleet;
}

void measure(const std::vector<Fleet>& fleets) {
  std::clock_t ticks = 0;
  size_t moves = 0;
  for (const Fleet& fleet : fleets) {
    std::vector<MovableService> services;
    for (const auto& [name, manifest] : fleet.inventory.services) services.push_back({&manifest});
    const std::clock_t began = std::clock();
    moves += planRebalance(fleet.inventory, services, fleet.occupancy).size();
    ticks += std::clock() - began;
  }
  const auto count = static_cast<double>(fleets.size());
  fmt::print("{} {} ", static_cast<double>(ticks) / CLOCKS_PER_SEC / count,
             static_cast<double>(moves) / count);
}

std::vector<Fleet> makeFleets(unsigned count, size_t hosts) {
  std::vector<Fleet> fleets;
  fleets.reserve(count);
  for (unsigned seed = 0; seed < count; ++seed) fleets.push_back(makeFleet(hosts, seed));
  return fleets;
}

}  // namespace
}  // namespace cctl

int main() {
  const std::vector<cctl::Fleet> tenths = cctl::makeFleets(10, 50);
  const std::vector<cctl::Fleet> whole = cctl::makeFleets(1, 500);
  for (int round = 0; round < 9; ++round) {
    cctl::measure(tenths);
    cctl::measure(whole);
    fmt::print("\n");
  }
}
