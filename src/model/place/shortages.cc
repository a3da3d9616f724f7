#include "model/place/shortages.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/clock.h"
#include "model/place/relocation.h"

namespace cctl {
namespace {

std::map<HostName, uint64_t> countByHost(const Placement& placement) {
  std::map<HostName, uint64_t> counts;
  for (const Placed& one : placement) ++counts[one.host];
  return counts;
}

// Finds moves that end shortages, and enters each into the occupancy.
class ReliefFinder {
 public:
  ReliefFinder(const Inventory& inventory, Occupancy occupancy)
      : inventory_(inventory), occupancy_(std::move(occupancy)) {}

  std::optional<Move> relieve(const Shortage& shortage, const ServiceName& changed) {
    if (std::optional<Move> move = moveAway(changed, shortage)) return move;
    if (shortage.kind != Shortage::Kind::kMemory) return std::nullopt;
    for (const ServiceName& service : occupancy_.services())
      if (!isStateful(service) &&
          occupancy_.footprint(service).memory >= shortage.reserved - shortage.size)
        if (std::optional<Move> move = moveAway(service, shortage)) return move;
    return std::nullopt;
  }

 private:
  // Its move stops it and copies its data, which is too much to advise for another service's sake.
  bool isStateful(const ServiceName& service) const {
    const Manifest* manifest = inventory_.findService(service);
    return manifest != nullptr && manifest->stateful;
  }

  std::optional<Move> moveAway(const ServiceName& service, const Shortage& shortage) {
    const Manifest* manifest = inventory_.findService(service);
    if (manifest == nullptr || without_room_.contains(service)) return std::nullopt;
    const Placement placement = occupancy_.placement(service);
    const auto placed = std::ranges::find(placement, shortage.host, &Placed::host);
    if (placed == placement.end()) return std::nullopt;
    PlaceInput input{inventory_, *manifest, occupancy_};
    input.avoided = hostsWithoutRoom(input, placement);
    const Result<HostChoice> choice = findNewHost(input, *placed);
    if (!choice) {
      without_room_.insert(service);
      return std::nullopt;
    }
    Move move{placed->instance, placed->host, choice->placed.host};
    occupancy_.move(move);
    return move;
  }

  // Advice rests on facts, so a host of unknown size has no room here.
  static std::set<HostName> hostsWithoutRoom(const PlaceInput& input, const Placement& placement) {
    const HostChooser chooser(input, placement);
    const uint64_t cpu = footprintOf(input.manifest).cpu;
    std::set<HostName> hosts;
    for (const HostName& host : eligibleHosts(input.inventory, input.manifest)) {
      const HostSize& size = input.occupancy.host(host).condition.size;
      if (size.memory == 0 || cpu > static_cast<uint64_t>(size.cpus) * 1000 ||
          !chooser.hasRoom(host))
        hosts.insert(host);
    }
    return hosts;
  }

  const Inventory& inventory_;
  Occupancy occupancy_;
  std::set<ServiceName> without_room_;
};

}  // namespace

std::vector<HostName> FootprintChange::burdenedHosts() const {
  const bool is_raised =
      footprint.memory > old_footprint.memory || footprint.cpu > old_footprint.cpu;
  std::map<HostName, uint64_t> had = countByHost(before);
  std::vector<HostName> hosts;
  for (const auto& [host, count] : countByHost(after))
    if (is_raised || count > had[host]) hosts.push_back(host);
  return hosts;
}

std::string Shortage::explain(const ServiceName& service) const {
  if (kind == Kind::kDisk)
    return fmt::format("its disk is full, but it gets an instance of {}; free space there",
                       service);
  const std::string advice =
      relief ? fmt::format("'clusterctl migrate {} --to {}' moves an instance to a host with room",
                           relief->id, relief->to)
             : "lower a limit, or add a host to `place`";
  if (kind == Kind::kCpus)
    return fmt::format("has {} CPU{}, but `limits.cpu` of {} is {:g}; {}", size / 1000,
                       size == 1000 ? "" : "s", service, static_cast<double>(reserved) / 1000,
                       advice);
  return fmt::format("has {} of memory, but with {} its instances' {} add up to {}; {}",
                     humanSize(size), service, is_promised ? "reservations" : "`limits.memory`",
                     humanSize(reserved), advice);
}

std::vector<Shortage> findShortages(const Occupancy& occupancy, const FootprintChange& change) {
  std::map<HostName, uint64_t> had = countByHost(change.before);
  std::map<HostName, uint64_t> recorded = countByHost(occupancy.placement(change.service));
  const Footprint& before = change.old_footprint;
  const Footprint& now = change.footprint;
  std::vector<Shortage> shortages;
  for (const auto& [name, count] : countByHost(change.after)) {
    const OccupiedHost& host = occupancy.host(name);
    const HostSize& size = host.condition.size;
    const uint64_t memory = host.reserved.memory + now.memory * count -
                            occupancy.footprint(change.service).memory * recorded[name];
    if (now.memory * count > before.memory * had[name] && size.memory > 0 && memory > size.memory)
      shortages.push_back(
          {Shortage::Kind::kMemory, name, size.memory, memory, std::nullopt, now.is_promised});
    const uint64_t cpu = static_cast<uint64_t>(size.cpus) * 1000;
    if ((had[name] == 0 || now.cpu > before.cpu) && cpu > 0 && now.cpu > cpu)
      shortages.push_back({Shortage::Kind::kCpus, name, cpu, now.cpu});
    if (count > had[name] && size.disk == DiskSpace::kFull)
      shortages.push_back({Shortage::Kind::kDisk, name});
  }
  return shortages;
}

void addReliefs(const Inventory& inventory, Occupancy occupancy, const FootprintChange& change,
                std::vector<Shortage>& shortages) {
  for (const Placed& one : occupancy.placement(change.service)) occupancy.remove(one);
  for (const Placed& one : change.after) occupancy.add(one);
  ReliefFinder finder(inventory, std::move(occupancy));
  for (Shortage& shortage : shortages)
    if (shortage.kind != Shortage::Kind::kDisk)
      shortage.relief = finder.relieve(shortage, change.service);
}

}  // namespace cctl
