#include "model/place/rebalance.h"

#include <algorithm>
#include <cmath>
#include <flat_map>
#include <map>
#include <queue>
#include <string>
#include <tuple>
#include <unordered_map>
#include <utility>

#include "model/config/master_service.h"

namespace cctl {
namespace {

// Between two shares. Exactly ten points are tolerated.
constexpr double kToleratedGap = 0.1 + 1e-9;

// In this order, a move changes no load of an earlier kind.
enum class LoadKind { kMemory, kCpu, kInstances };

LoadKind loadKindOf(const Footprint& footprint) {
  if (footprint.memory > 0) return LoadKind::kMemory;
  return footprint.cpu > 0 ? LoadKind::kCpu : LoadKind::kInstances;
}

// With one more instance if `added` is set. nullopt if the host's size is unknown.
std::optional<double> loadOf(const OccupiedHost& host, LoadKind kind,
                             const Footprint* added = nullptr) {
  Reserved reserved = host.reserved;
  if (added != nullptr) reserved.add(*added, 1);
  if (kind == LoadKind::kInstances) return reserved.instances;
  const HostSize& size = host.condition.size;
  const bool of_memory = kind == LoadKind::kMemory;
  const double whole = of_memory ? static_cast<double>(size.memory) : size.cpus * 1000.0;
  if (whole == 0) return std::nullopt;
  return static_cast<double>(of_memory ? reserved.memory : reserved.cpu) / whole;
}

// Hosts by their load, and then by their position in the inventory.
using HostsByLoad = std::set<std::pair<double, size_t>>;

// The open hosts of a place that have one value of a `spread` label.
struct LabelHosts {
  size_t number = 0;  // among the values of its pool
  HostsByLoad listed{};
};

// The open hosts of one place, by their value of one `spread` label. Services share it, so a search
// for a target usually ends at the first host of each value.
struct TargetPool {
  LoadKind kind = LoadKind::kInstances;
  std::map<std::string, LabelHosts> by_value{};
  std::vector<const LabelHosts*> values{};  // by the host's position; null outside the place

  const LabelHosts* find(const std::string& value) const {
    const auto found = by_value.find(value);
    return found == by_value.end() ? nullptr : &found->second;
  }
};

// A value of `spread`, and a crowding there. Instances of one service that agree in both find the
// same targets, or fewer if their host has a lower load.
using TargetSearch = std::pair<const LabelHosts*, Crowding>;

// A sweep visits the services in no order, so their counts are compact.
struct BalancedService {
  const ServiceName& name;
  const Footprint& footprint;
  const TargetPool& pool;
  TargetCheck check;
  std::flat_map<size_t, int> on_host{};  // its instances, by the position of an open host
  std::vector<int> on_label{};           // and on all hosts, by the number of their value
  int round = 0;                         // of its latest move
  std::vector<TargetSearch> in_vain{};   // in this sweep

  int countOn(size_t host) const {
    const auto found = on_host.find(host);
    return found == on_host.end() ? 0 : found->second;
  }
};

struct BalancedInstance {
  size_t service = 0;
  int index = 0;
  int first_round = 0;  // in which it may move again
};

struct BalancedHost {
  HostName name;
  const OccupiedHost* occupied = nullptr;
  std::vector<BalancedInstance> movable{};  // those that have moved come last
  std::vector<std::pair<LoadKind, HostsByLoad*>> listed_in{};
  int first_round = 0;  // in which all that leaves it so far has left
};

class Rebalancer {
 public:
  Rebalancer(const Inventory& inventory, Occupancy occupancy)
      : inventory_(inventory), occupancy_(std::move(occupancy)) {
    for (const HostName& name : inventory.host_order) {
      const HostCondition& state = occupancy_.conditionOf(name);
      if (state.is_drained || state.is_down || state.is_silent) continue;
      positions_[name] = hosts_.size();
      hosts_.push_back({name, &occupancy_.host(name)});
    }
  }

  void add(const MovableService& movable) {
    const Manifest& manifest = *movable.manifest;
    const Footprint& footprint = occupancy_.footprint(manifest.service);
    const TargetPool& pool = poolFor(manifest, loadKindOf(footprint));
    TargetCheck check({.inventory = inventory_,
                       .manifest = manifest,
                       .occupancy = occupancy_,
                       .without_secrets = movable.without_secrets});
    BalancedService& service =
        services_.emplace_back(manifest.service, footprint, pool, std::move(check));
    service.on_label.resize(pool.by_value.size());
    for (const auto& [id, host] : occupancy_.placement(manifest.service)) {
      const LabelHosts* value = nullptr;
      if (const auto found = positions_.find(host); found != positions_.end()) {
        value = pool.values[found->second];
        ++service.on_host[found->second];
        if (!movable.staying.contains(id.index))
          hosts_[found->second].movable.push_back({services_.size() - 1, id.index});
      }
      // An instance on a closed host, or outside the place, counts for its label too.
      if (value == nullptr) value = pool.find(labelOf(inventory_, host, manifest.place.spread));
      if (value != nullptr) ++service.on_label[value->number];
    }
  }

  std::vector<RebalanceMove> plan() {
    for (size_t known = SIZE_MAX; known != moves_.size();) {
      known = moves_.size();
      for (const LoadKind kind : {LoadKind::kMemory, LoadKind::kCpu, LoadKind::kInstances}) {
        sweep(kind, Aim::kSpread);
        sweep(kind, Aim::kLoad);
      }
    }
    return std::move(moves_);
  }

 private:
  enum class Aim { kSpread, kLoad };

  TargetPool& poolFor(const Manifest& manifest, LoadKind kind) {
    const Place& place = manifest.place;
    const auto [found, is_new] = pools_.try_emplace({place.group, place.spread, kind});
    TargetPool& pool = found->second;
    if (!is_new) return pool;
    pool.kind = kind;
    pool.values.resize(hosts_.size());
    for (const HostName& name : eligibleHosts(inventory_, manifest)) {
      const auto position = positions_.find(name);
      if (position == positions_.end()) continue;
      BalancedHost& host = hosts_[position->second];
      LabelHosts& value =
          pool.by_value.try_emplace(labelOf(inventory_, name, place.spread), pool.by_value.size())
              .first->second;
      pool.values[position->second] = &value;
      if (const std::optional<double> load = loadOf(*host.occupied, kind)) {
        value.listed.emplace(*load, position->second);
        host.listed_in.emplace_back(kind, &value.listed);
      }
    }
    return pool;
  }

  // Moves instances off the fullest host first, so that few move twice.
  void sweep(LoadKind kind, Aim aim) {
    if (std::ranges::none_of(pools_, [&](const auto& one) { return one.second.kind == kind; }))
      return;
    std::priority_queue<std::pair<double, size_t>> fullest;
    const auto enqueue = [&](size_t host) {
      const std::optional<double> load = loadOf(*hosts_[host].occupied, kind);
      if (load || aim == Aim::kSpread) fullest.emplace(load.value_or(0), host);
    };
    for (size_t host = 0; host < hosts_.size(); ++host) enqueue(host);
    for (BalancedService& service : services_) service.in_vain.clear();
    while (!fullest.empty()) {
      const size_t host = fullest.top().second;
      fullest.pop();
      if (aim == Aim::kLoad && !hasLighterTarget(host, kind)) continue;
      if (moveOneOff(host, kind, aim)) enqueue(host);
    }
  }

  // Most hosts have none, so a sweep need not try their instances.
  bool hasLighterTarget(size_t from, LoadKind kind) const {
    const double own_load = loadOf(*hosts_[from].occupied, kind).value_or(0);
    const double ceiling = highestTargetLoad(from, kind, own_load);
    for (const auto& [key, pool] : pools_)
      if (pool.kind == kind && pool.values[from] != nullptr)
        for (const auto& [text, value] : pool.by_value)
          if (!value.listed.empty() && value.listed.begin()->first < ceiling) return true;
    return false;
  }

  bool moveOneOff(size_t from, LoadKind kind, Aim aim) {
    const BalancedHost& host = hosts_[from];
    for (size_t i = 0; i < host.movable.size(); ++i) {
      BalancedService& service = services_[host.movable[i].service];
      if (service.pool.kind != kind) continue;
      const LabelHosts* value = service.pool.values[from];
      if (value == nullptr) continue;  // `apply` moves it into its place
      const Crowding here{service.on_label[value->number] - 1, service.countOn(from) - 1,
                          service.check.countUnwanted(*host.occupied)};
      const TargetSearch search{value, here};
      if ((aim == Aim::kSpread && here == Crowding()) ||
          std::ranges::contains(service.in_vain, search))
        continue;
      if (const std::optional<size_t> to = findTarget(service, from, here, aim)) {
        move(from, i, *to, aim);
        return true;
      }
      service.in_vain.push_back(search);
    }
    return false;
  }

  // No crowding counts the instance that is to move.
  std::optional<size_t> findTarget(const BalancedService& service, size_t from,
                                   const Crowding& here, Aim aim) const {
    const LoadKind kind = service.pool.kind;
    const double own_load = loadOf(*hosts_[from].occupied, kind).value_or(0);
    const double ceiling = aim == Aim::kLoad ? highestTargetLoad(from, kind, own_load) : HUGE_VAL;
    std::optional<std::tuple<Crowding, double, size_t>> best;
    for (const auto& [text, value] : service.pool.by_value) {
      const Crowding least{.on_label = &value == service.pool.values[from]
                                           ? here.on_label
                                           : service.on_label[value.number]};
      if (aim == Aim::kSpread ? least >= here : least > here) continue;
      for (const auto& [load, to] : value.listed) {
        if (load >= ceiling || (kind == LoadKind::kMemory && load >= 1)) break;
        const BalancedHost& target = hosts_[to];
        const double after = loadOf(*target.occupied, kind, &service.footprint).value_or(0);
        if (to == from || (aim == Aim::kLoad && after >= own_load)) continue;
        const Crowding there{least.on_label, service.countOn(to),
                             service.check.countUnwanted(*target.occupied)};
        if ((aim == Aim::kSpread ? there >= here : there > here) || !fits(service, target, after) ||
            !service.check.accepts(target.name, *target.occupied, there.on_host))
          continue;
        if (const std::tuple found(there, after, to); !best || found < *best) best = found;
        if (aim == Aim::kLoad || there == least) break;
      }
    }
    return best.transform([](const auto& one) { return std::get<size_t>(one); });
  }

  double highestTargetLoad(size_t from, LoadKind kind, double own_load) const {
    if (kind == LoadKind::kInstances) return own_load - 1;
    return relieves(from, kind) ? own_load : own_load - kToleratedGap;
  }

  bool relieves(size_t from, LoadKind kind) const {
    return kind == LoadKind::kMemory && hosts_[from].occupied->isOvercommitted();
  }

  // The occupancy may count more memory for the service than its manifest, as after an edit.
  static bool fits(const BalancedService& service, const BalancedHost& target, double load_after) {
    const uint64_t cpu = static_cast<uint64_t>(target.occupied->condition.size.cpus) * 1000;
    return (service.pool.kind != LoadKind::kMemory || load_after <= 1) &&
           (cpu == 0 || service.footprint.cpu <= cpu);
  }

  MoveReason reasonOf(size_t from, LoadKind kind, Aim aim) const {
    if (aim == Aim::kSpread) return MoveReason::kSpread;
    if (kind == LoadKind::kInstances) return MoveReason::kInstances;
    return relieves(from, kind) ? MoveReason::kMemory : MoveReason::kShare;
  }

  void move(size_t from, size_t position, size_t to, Aim aim) {
    BalancedHost& source = hosts_[from];
    BalancedHost& target = hosts_[to];
    BalancedInstance instance = source.movable[position];
    BalancedService& service = services_[instance.service];
    service.round = std::max({service.round, instance.first_round, target.first_round});
    const Move step{{service.name, instance.index}, source.name, target.name};
    moves_.push_back({step, reasonOf(from, service.pool.kind, aim), service.round});
    instance.first_round = service.round + 1;
    source.first_round = std::max(source.first_round, service.round + 1);
    source.movable.erase(source.movable.begin() + static_cast<std::ptrdiff_t>(position));
    target.movable.push_back(instance);
    for (const size_t host : {from, to})
      for (const auto& [kind, listed] : hosts_[host].listed_in) listed->erase(entryOf(host, kind));
    occupancy_.move(step);
    --service.on_host[from];
    ++service.on_host[to];
    --service.on_label[service.pool.values[from]->number];
    ++service.on_label[service.pool.values[to]->number];
    for (const size_t host : {from, to})
      for (const auto& [kind, listed] : hosts_[host].listed_in) listed->insert(entryOf(host, kind));
  }

  std::pair<double, size_t> entryOf(size_t host, LoadKind kind) const {
    return {loadOf(*hosts_[host].occupied, kind).value_or(0), host};
  }

  const Inventory& inventory_;
  Occupancy occupancy_;
  std::vector<BalancedHost> hosts_;  // the open ones
  std::unordered_map<HostName, size_t> positions_;
  std::map<std::tuple<std::string, std::string, LoadKind>, TargetPool> pools_;
  std::vector<BalancedService> services_;
  std::vector<RebalanceMove> moves_;
};

}  // namespace

std::string_view whyImmovable(const Manifest& manifest) {
  if (manifest.isGuest()) return "it stays with the data of another service";
  if (manifest.stateful) return "it is stateful";
  if (!manifest.place.count || manifest.service.str() == kMasterService)
    return "its `place` pins it";
  return manifest.isTask() ? "it is a task" : "";
}

std::string_view moveReasonName(MoveReason reason) {
  switch (reason) {
    case MoveReason::kSpread:
      return "spread";
    case MoveReason::kMemory:
      return "memory";
    case MoveReason::kShare:
      return "share";
    case MoveReason::kInstances:
      return "instances";
  }
  return "";
}

std::vector<RebalanceMove> planRebalance(const Inventory& inventory,
                                         std::span<const MovableService> services,
                                         Occupancy occupancy) {
  Rebalancer rebalancer(inventory, std::move(occupancy));
  for (const MovableService& service : services)
    if (whyImmovable(*service.manifest).empty()) rebalancer.add(service);
  return rebalancer.plan();
}

}  // namespace cctl
