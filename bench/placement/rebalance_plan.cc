// Plans a `rebalance` of 50 and of 500 hosts in turn, with ten instances for each host. A third of
// the hosts are new. Each line has the CPU seconds and the moves of both plans.
#include <ctime>
#include <random>

#include "model/place/rebalance.h"

namespace cctl {
namespace {

struct Fleet {
  Inventory inventory;
  Occupancy occupancy;
};

Fleet makeFleet(size_t hosts) {
  Fleet fleet;
  Inventory& inventory = fleet.inventory;
  for (size_t i = 0; i < hosts; ++i) {
    const HostName name(fmt::format("host{}", i));
    inventory.hosts[name].labels["zone"] = std::to_string(i % 3);
    inventory.host_order.push_back(name);
  }
  std::mt19937 random(static_cast<unsigned>(hosts));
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
           inventory.host_order[(first + static_cast<size_t>(index)) % (hosts * 2 / 3)]});
  }
  fleet.occupancy = Occupancy(footprintsOf(inventory.services), placements);
  for (const HostName& name : inventory.host_order)
    fleet.occupancy.conditionOf(name).size = {uint64_t{12} << 30U, 8};
  return fleet;
}

void measure(const Fleet& fleet) {
  std::vector<MovableService> services;
  for (const auto& [name, manifest] : fleet.inventory.services) services.push_back({&manifest});
  const std::clock_t began = std::clock();
  const size_t moves = planRebalance(fleet.inventory, services, fleet.occupancy).size();
  fmt::print("{} {} ", static_cast<double>(std::clock() - began) / CLOCKS_PER_SEC, moves);
}

}  // namespace
}  // namespace cctl

int main() {
  const cctl::Fleet tenth = cctl::makeFleet(50);
  const cctl::Fleet whole = cctl::makeFleet(500);
  for (int round = 0; round < 9; ++round) {
    cctl::measure(tenth);
    cctl::measure(whole);
    fmt::print("\n");
  }
}
