#include "model/plan/placement.h"

#include <algorithm>
#include <tuple>

#include "model/core/node_set.h"

namespace cctl {
namespace {

// Fills hosts one instance at a time.
class Placer {
 public:
  Placer(const Inventory& inventory, const Manifest& manifest, const HostLoad& load,
         const std::set<HostName>& closed)
      : manifest_(manifest), load_(load) {
    // With a count, a host may hold any number; otherwise exactly per_host.
    room_ = manifest.place.count ? INT32_MAX : manifest.place.per_host;
    for (HostName& name : eligibleHosts(inventory, manifest)) {
      if (!positions_.emplace(name, hosts_.size()).second) continue;
      // Where every host gets its share, the order of the list says which is first.
      const auto known = manifest.place.count ? load.instances.find(name) : load.instances.end();
      int* label = &by_label_[labelOf(inventory, name, manifest.place.spread)];
      const bool is_closed = closed.contains(name);
      hosts_.push_back(
          {std::move(name), label, known == load.instances.end() ? 0 : known->second, is_closed});
      checkMemory(hosts_.back());
    }
  }

  // The lowest first: of too many, the highest go.
  void keep(Placement previous, int count) {
    std::sort(previous.begin(), previous.end());
    for (const Placed& old : previous) {
      if (isComplete(count)) return;
      const auto position = positions_.find(old.host);
      if (old.instance.index < 0 || position == positions_.end()) continue;
      Candidate& host = hosts_[position->second];
      if (host.placed < room_ && at_.count(old.instance.index) == 0) put(old.instance.index, host);
    }
  }

  Result<Placement> fill(int count) {
    for (int index = 0; !isComplete(count); ++index) {
      if (at_.count(index) != 0) continue;
      Candidate* host = bestHost(room_);
      if (host == nullptr)
        return fail(Code::kBadInput,
                    "{}: no host to place instance {} on; add hosts to its place{}",
                    manifest_.service, index, closedText());
      put(index, *host);
    }
    Placement placement;
    for (const auto& [index, host] : at_) placement.push_back({{manifest_.service, index}, host});
    return placement;
  }

  // nullptr if every open host has `room` instances.
  const HostName* add(int index, int room) {
    Candidate* host = bestHost(room);
    if (host == nullptr) return nullptr;
    put(index, *host);
    return &host->name;
  }

 private:
  struct Candidate {
    HostName name;
    int* on_label = nullptr;  // the instances on all hosts with its value of the spread label
    int load = 0;
    bool is_closed = false;
    int placed = 0;
    bool lacks_memory = false;  // for one more

    auto rank() const { return std::tie(lacks_memory, *on_label, placed, load); }
  };

  void checkMemory(Candidate& host) const {
    host.lacks_memory = manifest_.place.count && !load_.fits(host.name, manifest_, host.placed + 1);
  }

  bool isComplete(int count) const { return static_cast<int>(at_.size()) >= count; }

  void put(int index, Candidate& host) {
    at_[index] = host.name;
    ++host.placed;
    ++*host.on_label;
    checkMemory(host);
  }

  std::string closedText() const {
    std::vector<std::string> names;
    for (const Candidate& host : hosts_)
      if (host.is_closed) names.push_back(host.name.str());
    if (names.empty()) return {};
    return fmt::format(", or reopen {} with 'clusterctl undrain {}'", foldNodeSet(names),
                       names.front());
  }

  // The first of those with the lowest rank.
  Candidate* bestHost(int room) {
    Candidate* best = nullptr;
    for (Candidate& host : hosts_) {
      if (host.placed >= room || host.is_closed) continue;
      if (best == nullptr || host.rank() < best->rank()) best = &host;
    }
    return best;
  }

  const Manifest& manifest_;
  const HostLoad& load_;
  std::vector<Candidate> hosts_;
  std::map<HostName, size_t> positions_;
  int room_ = 0;
  std::map<int, HostName> at_;
  std::map<std::string, int> by_label_;
};

}  // namespace

std::string labelOf(const Inventory& inventory, const HostName& host, const std::string& label) {
  const Host* found = inventory.findHost(host);
  if (label.empty() || found == nullptr) return {};
  const auto value = found->labels.find(label);
  return value == found->labels.end() ? std::string() : value->second;
}

uint64_t HostLoad::reservedWith(const HostName& host, const Manifest& manifest, int count) const {
  const auto others = reserved.find(host);
  return (others == reserved.end() ? 0 : others->second) +
         manifest.limits.memory.value_or(0) * static_cast<uint64_t>(count);
}

bool HostLoad::fits(const HostName& host, const Manifest& manifest, int count) const {
  if (!manifest.limits.memory) return true;
  const auto total = memory.find(host);
  return total != memory.end() && reservedWith(host, manifest, count) <= total->second;
}

std::vector<HostName> eligibleHosts(const Inventory& inventory, const Manifest& manifest) {
  const Manifest* owner = inventory.findService(manifest.data_of);
  const Place& place = (owner != nullptr ? *owner : manifest).place;
  if (place.group.empty()) return place.hosts;
  if (place.group == "all") return inventory.host_order;
  const auto group = inventory.groups.find(place.group);
  return group == inventory.groups.end() ? std::vector<HostName>() : group->second;
}

int instanceCount(const Inventory& inventory, const Manifest& manifest) {
  const Place& place = manifest.place;
  if (place.count) return *place.count;
  return static_cast<int>(eligibleHosts(inventory, manifest).size()) * place.per_host;
}

Result<Placement> placeInstances(const Inventory& inventory, const Manifest& manifest,
                                 const Placement& previous, const HostLoad& load,
                                 const std::set<HostName>& closed) {
  const int count = instanceCount(inventory, manifest);
  Placer placer(inventory, manifest, load, closed);
  placer.keep(previous, count);
  return placer.fill(count);
}

Placement placeReplacements(const Inventory& inventory, const Manifest& manifest,
                            const Placement& staying, const Placement& lost, const HostLoad& load,
                            const std::set<HostName>& closed) {
  const bool has_fixed_port = std::any_of(manifest.ports.begin(), manifest.ports.end(),
                                          [](const Port& port) { return port.fixed.has_value(); });
  Placer placer(inventory, manifest, load, closed);
  placer.keep(staying, INT32_MAX);
  Placement placed;
  for (const Placed& one : lost)
    if (const HostName* host = placer.add(one.instance.index, has_fixed_port ? 1 : INT32_MAX))
      placed.push_back({one.instance, *host});
  return placed;
}

std::pair<int, int> crowdedness(const Inventory& inventory, const Manifest& manifest,
                                const Placement& others, const HostName& host) {
  const std::string& spread = manifest.place.spread;
  const std::string label = labelOf(inventory, host, spread);
  std::pair<int, int> crowd;
  for (const Placed& other : others) {
    crowd.first += !spread.empty() && labelOf(inventory, other.host, spread) == label ? 1 : 0;
    crowd.second += other.host == host ? 1 : 0;
  }
  return crowd;
}

std::vector<std::string> checkFixedPorts(const Inventory& inventory,
                                         const std::vector<Placed>& placed) {
  std::map<std::tuple<HostName, uint16_t, bool>, InstanceId> holders;
  std::vector<std::string> clashes;
  for (const Placed& one : placed) {
    const Manifest* manifest = inventory.findService(one.instance.service);
    if (manifest == nullptr) continue;
    for (const Port& port : manifest->ports) {
      if (port.isAuto()) continue;
      const auto [holder, fresh] =
          holders.emplace(std::tuple{one.host, *port.fixed, port.udp}, one.instance);
      if (fresh) continue;
      clashes.push_back(
          fmt::format("{}: {} and {} both want port {}; make one of them auto, or "
                      "place them on different hosts",
                      one.host, holder->second, one.instance, *port.fixed));
    }
  }
  return clashes;
}

}  // namespace cctl
