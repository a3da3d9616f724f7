// Properties of placement on seeded clusters. PLACE_SEEDS=N tries more of them.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdlib>
#include <random>
#include <tuple>

#include "model/place/host_losses.h"
#include "model/place/relocation.h"
#include "unit/model/place_fixture.h"

namespace cctl::fixture {
namespace {

int seedCount() {
  const char* text = std::getenv("PLACE_SEEDS");
  return text != nullptr ? std::stoi(text) : 500;
}

struct Dice {
  std::mt19937 engine;
  explicit Dice(int seed) : engine(static_cast<uint32_t>(seed)) {}
  int upTo(int most) { return static_cast<int>(engine() % static_cast<uint32_t>(most)) + 1; }
  bool oneIn(int sides) { return upTo(sides) == 1; }
};

int countOn(const Placement& placement, const HostName& host) {
  return static_cast<int>(std::ranges::count(placement, host, &Placed::host));
}

// The ranking of 0.9.0, for the instances that `placement` lacks. It is short if no host is left.
Placement placeAsOldRelease(PlaceWorld& world, const Manifest& manifest, Placement placement) {
  const Inventory& inventory = world.inventory;
  std::map<HostName, std::pair<int, uint64_t>> others;  // instances, and their limits
  for (const auto& [service, theirs] : world.placements)
    for (const Placed& one : service != manifest.service ? theirs : Placement()) {
      ++others[one.host].first;
      others[one.host].second += inventory.services.at(service).limits.memory.value_or(0);
    }
  struct Open {
    HostName name;
    bool is_down;
    int instances;  // of the other services
    int64_t room;   // for instances of this one
    int* on_label;
    int own;
    auto rank() const { return std::tuple(is_down, own >= room, *on_label, own, instances); }
  };
  std::map<std::string, int> by_label;
  for (const Placed& one : placement)
    ++by_label[labelOf(inventory, one.host, manifest.place.spread)];
  std::vector<Open> open;
  for (const HostName& host : eligibleHosts(inventory, manifest)) {
    const HostCondition& condition = world.conditions[host];
    const auto free = static_cast<int64_t>(condition.size.memory - others[host].second);
    const auto limit = static_cast<int64_t>(manifest.limits.memory.value_or(0));
    if (!condition.is_drained)
      open.push_back(
          {host, condition.is_down, others[host].first, limit > 0 ? free / limit : INT64_MAX,
           &by_label[labelOf(inventory, host, manifest.place.spread)], countOn(placement, host)});
  }
  for (int index = 0; !open.empty() && std::ssize(placement) < *manifest.place.count; ++index) {
    const InstanceId id{manifest.service, index};
    if (std::ranges::count(placement, id, &Placed::instance) > 0) continue;
    Open& best = *std::ranges::min_element(open, {}, &Open::rank);
    ++best.own;
    ++*best.on_label;
    placement.push_back({id, best.name});
  }
  std::ranges::sort(placement);
  return placement;
}

// No two instances share a fixed port, and no new one is on a drained or down host.
bool isValid(PlaceWorld& world, const Manifest& manifest, const Placement& before,
             const Placement& after) {
  std::vector<Placed> all = after;
  for (const auto& [service, placement] : world.placements)
    if (service != manifest.service) all.insert(all.end(), placement.begin(), placement.end());
  return checkFixedPorts(world.inventory, all).empty() &&
         std::ranges::all_of(after, [&](const Placed& one) {
           const HostCondition& host = world.conditions[one.host];
           return std::ranges::count(before, one) > 0 || !(host.is_drained || host.is_down);
         });
}

// Tries every way to add the missing instances.
bool canBeCompleted(PlaceWorld& world, const Manifest& manifest, const Placement& before,
                    const Placement& partial) {
  if (!isValid(world, manifest, before, partial)) return false;
  if (std::ssize(partial) == *manifest.place.count) return true;
  return std::ranges::any_of(eligibleHosts(world.inventory, manifest), [&](const HostName& host) {
    Placement longer = partial;
    longer.push_back({{manifest.service, static_cast<int>(partial.size())}, host});
    return canBeCompleted(world, manifest, before, longer);
  });
}

enum class Extras { kNone, kLimitsPortsAndDisks };

// Up to six hosts with up to five validly placed services. Then some hosts are drained or down.
PlaceWorld randomWorld(Dice& dice, Extras extras) {
  const bool has_extras = extras == Extras::kLimitsPortsAndDisks;
  std::vector<int> sizes(static_cast<size_t>(dice.upTo(6)));
  for (int& size : sizes) size = 1 << dice.upTo(4);
  PlaceWorld world(sizes);
  for (auto& [name, host] : world.inventory.hosts) {
    host.labels["rack"] = std::to_string(dice.upTo(3));
    if (name == hostAt(1) || !dice.oneIn(3)) world.inventory.groups["some"].push_back(name);
    if (has_extras && dice.oneIn(4))
      world.conditions[name].size.disk = dice.oneIn(2) ? DiskSpace::kFull : DiskSpace::kNearlyFull;
  }
  for (int left = dice.upTo(5); left > 0; --left) {
    const int count = dice.upTo(3);
    Manifest& manifest =
        world.service(fmt::format("s{}", left), count, has_extras ? dice.upTo(5) - 1 : 0);
    manifest.failover.emplace();
    if (dice.oneIn(2)) manifest.place.spread = "rack";
    if (dice.oneIn(3)) manifest.place.group = "some";
    if (has_extras && dice.oneIn(3)) manifest.limits.cpu = 500 * dice.upTo(4);
    if (has_extras && dice.oneIn(2)) withPort(manifest, static_cast<uint16_t>(dice.upTo(2)));
    const Result<Placing> placing = world.deploy(manifest);
    if (!placing || !isValid(world, manifest, {}, placing->placement))
      world.placements[manifest.service].clear();
  }
  for (auto& [name, condition] : world.conditions) {
    condition.is_drained = dice.oneIn(8);
    condition.is_down = dice.oneIn(8);
  }
  return world;
}

// Calls `check` with the service s1, after its count has grown by up to three.
template <typename Check>
void forEachScaledService(Extras extras, const Check& check) {
  for (int seed = 0; seed < seedCount(); ++seed) {
    CAPTURE(seed);
    Dice dice(seed);
    PlaceWorld world = randomWorld(dice, extras);
    Manifest& manifest = world.inventory.services.at(ServiceName("s1"));
    const Placement before = world.placements[manifest.service];
    manifest.place.count = std::max(1, static_cast<int>(before.size()) + dice.upTo(4) - 1);
    check(world, manifest, before);
  }
}

TEST_CASE("properties: a service is placed validly whenever that is possible, and nothing moves") {
  forEachScaledService(Extras::kLimitsPortsAndDisks, [](PlaceWorld& world, const Manifest& manifest,
                                                        const Placement& before) {
    const bool is_possible = canBeCompleted(world, manifest, before, before);
    const Result<Placing> placing = world.deploy(manifest);
    REQUIRE(is_possible == (placing && isValid(world, manifest, before, placing->placement)));
    if (placing) REQUIRE(std::ranges::includes(placing->placement, before));
  });
}

TEST_CASE("properties: a valid plan of 0.9.0 still applies") {
  int differing = 0;
  forEachScaledService(
      Extras::kLimitsPortsAndDisks,
      [&](PlaceWorld& world, const Manifest& manifest, const Placement& before) {
        const Placement saved = placeAsOldRelease(world, manifest, before);
        if (std::ssize(saved) < *manifest.place.count || !isValid(world, manifest, before, saved))
          return;
        differing += placeAll(world.input(manifest), before).value().placement != saved ? 1 : 0;
        REQUIRE(world.deploy(manifest, saved).value().placement == saved);
      });
  CHECK(differing > 0);
}

TEST_CASE(
    "properties: without limits, fixed ports and full disks, the choices are those of 0.9.0") {
  forEachScaledService(Extras::kNone,
                       [](PlaceWorld& world, const Manifest& manifest, const Placement& before) {
                         const Placement old = placeAsOldRelease(world, manifest, before);
                         const Result<Placing> placing = world.deploy(manifest);
                         REQUIRE(placing.has_value() == (std::ssize(old) == *manifest.place.count));
                         if (placing) REQUIRE(placing->placement == old);
                       });
}

TEST_CASE("properties: a move is proposed exactly if one is accepted, and it is valid") {
  for (int seed = 0; seed < seedCount(); ++seed) {
    CAPTURE(seed);
    Dice dice(seed);
    PlaceWorld world = randomWorld(dice, Extras::kLimitsPortsAndDisks);
    const Manifest& manifest = world.inventory.services.at(ServiceName("s1"));
    const PlaceInput input = world.input(manifest);
    const Placement before = world.placements[manifest.service];
    for (size_t i = 0; i < before.size(); ++i) {
      const Result<HostChoice> choice = findNewHost(input, before[i]);
      REQUIRE(choice.has_value() ==
              std::ranges::any_of(world.inventory.host_order, [&](const HostName& host) {
                return host != before[i].host && checkNewHost(input, before[i], host);
              }));
      if (!choice) continue;
      REQUIRE(checkNewHost(input, before[i], choice->placed.host));
      Placement after = before;
      after[i] = choice->placed;
      REQUIRE(isValid(world, manifest, before, after));
    }
  }
}

// Fails over one service after the other, as a master does.
LossOutcome failOver(PlaceWorld& world, const HostName& host, std::vector<Move>& moves) {
  LossOutcome outcome;
  world.conditions[host].is_down = true;
  for (const auto& [service, manifest] : world.inventory.services) {
    Placement& placement = world.placements[service];
    Placement lost = placement;
    std::erase_if(lost, [&](const Placed& one) { return one.host != host; });
    const FailoverTargets targets = chooseFailoverTargets(world.input(manifest), placement, lost);
    for (const Placed& one : targets.stuck) outcome.stuck.push_back(one.instance);
    for (const Move& move : targets.moves) {
      moves.push_back(move);
      placement.at(static_cast<size_t>(move.id.index)).host = move.to;
      const OccupiedHost& target = world.refresh().host(move.to);
      if (manifest.limits.memory && target.reserved.memory > target.condition.size.memory)
        outcome.overcommitted.push_back(move.id);
    }
  }
  return outcome;
}

TEST_CASE("properties: the loss of a host is predicted as failover plays it") {
  size_t critical = 0;
  for (int seed = 0; seed < seedCount(); ++seed) {
    CAPTURE(seed);
    Dice dice(seed);
    PlaceWorld world = randomWorld(dice, Extras::kLimitsPortsAndDisks);
    LossInput input{world.inventory};
    for (const auto& one : world.inventory.services) input.manifests.push_back(&one.second);
    std::map<HostName, LossOutcome> predicted = findCriticalHosts(input, world.refresh());
    critical += predicted.size();
    for (const HostName& host : world.inventory.host_order) {
      PlaceWorld copy = world;
      std::vector<Move> moves;
      if (!world.conditions[host].is_down) REQUIRE(failOver(copy, host, moves) == predicted[host]);
    }
  }
  CHECK(critical > 0);
}

// The sum of the squared numbers of instances: in each rack, then on each host. Less is more even.
std::pair<int, int> unevenness(const Inventory& inventory, const Manifest& manifest,
                               const Placement& placement) {
  std::pair<int, int> sums;
  for (const Placed& one : placement)
    for (const Placed& other : placement) {
      sums.first += labelOf(inventory, one.host, manifest.place.spread) ==
                            labelOf(inventory, other.host, manifest.place.spread)
                        ? 1
                        : 0;
      sums.second += one.host == other.host ? 1 : 0;
    }
  return sums;
}

// Whether the move would leave its target overcommitted, and fuller than its source is now.
bool wouldOverfill(const Occupancy& occupancy, const Move& move) {
  const uint64_t own = occupancy.footprint(move.id.service).memory;
  const auto share = [&](const HostName& name, uint64_t added) {
    const OccupiedHost& host = occupancy.host(name);
    return static_cast<double>(host.reserved.memory + added) /
           static_cast<double>(host.condition.size.memory);
  };
  return own > 0 && share(move.to, own) > std::max(1.0, share(move.from, 0));
}

// The service's placement after its way back to the host. Instances that stay away only for lack of
// memory count as returned where that is more even.
Placement placementAfterReturn(PlaceWorld& world, const Manifest& manifest, const HostName& host,
                               const ReturnRules& rules) {
  Occupancy occupancy = world.refresh();
  for (const Move& move : movesTowards(world.input(manifest), host, rules)) {
    REQUIRE_FALSE(wouldOverfill(occupancy, move));
    occupancy.move(move);
  }
  Placement after = occupancy.placement(manifest.service);
  for (size_t known = SIZE_MAX, returned = 0; known != returned;) {
    known = returned;
    for (size_t i = 0; i < after.size(); ++i) {
      const Move move{after[i].instance, after[i].host, host};
      if (move.from == host || !rules.returning.contains(move.id.index) ||
          !wouldOverfill(occupancy, move))
        continue;
      Placement other = after;
      other[i].host = host;
      if (unevenness(world.inventory, manifest, other) >
          unevenness(world.inventory, manifest, after))
        continue;
      after = other;
      ++returned;
    }
  }
  return after;
}

TEST_CASE("properties: the way back after a failover restores each spread, as memory allows") {
  for (int seed = 0; seed < seedCount(); ++seed) {
    CAPTURE(seed);
    Dice dice(seed);
    PlaceWorld world = randomWorld(dice, Extras::kLimitsPortsAndDisks);
    const Placements before = world.placements;
    const HostName host = hostAt(1);
    std::vector<Move> moves;
    failOver(world, host, moves);
    world.host(1).is_down = world.host(1).is_drained = false;
    for (const auto& [service, manifest] : world.inventory.services) {
      ReturnRules rules;
      for (const Move& move : moves)
        if (move.id.service == service) rules.returning.insert(move.id.index);
      const Placement after = placementAfterReturn(world, manifest, host, rules);
      REQUIRE(unevenness(world.inventory, manifest, after) <=
              unevenness(world.inventory, manifest, before.at(service)));
    }
  }
}

// 30 services on 40 hosts reserve half of the memory. Returns the fullest host's share, relative to
// the fleet's.
template <typename Deploy>
double fullestShare(int seed, const Deploy& deploy) {
  Dice dice(seed);
  std::vector<int> sizes(40);
  double total = 0;
  for (int& size : sizes) total += size = 4 << dice.upTo(4);
  PlaceWorld world(sizes);
  std::vector<Manifest*> services;
  services.reserve(30);
  for (int i = 0; i < 30; ++i)
    services.push_back(&world.service(fmt::format("s{}", i), 0, 0.5 * dice.upTo(8)));
  double reserved = 0;
  for (size_t i = 0; reserved < total / 2; ++i) {
    Manifest& one = *services[i < services.size() ? i : static_cast<size_t>(dice.upTo(30) - 1)];
    ++*one.place.count;
    reserved += static_cast<double>(*one.limits.memory) / kGiB;
  }
  for (const Manifest* one : services) deploy(world, *one);
  const Occupancy& occupancy = world.refresh();
  double fullest = 0;
  for (const auto& [host, condition] : world.conditions)
    fullest = std::max(fullest, static_cast<double>(occupancy.host(host).reserved.memory) /
                                    static_cast<double>(condition.size.memory));
  return fullest / (reserved / total);
}

TEST_CASE("properties: on unequal hosts, the fullest has at most 1.3 times the fleet's share") {
  constexpr int kSeeds = 100;
  double now = 0;
  double old = 0;
  for (int seed = 0; seed < kSeeds; ++seed) {
    now += fullestShare(
        seed, [](PlaceWorld& world, const Manifest& manifest) { REQUIRE(world.deploy(manifest)); });
    old += fullestShare(seed, [](PlaceWorld& world, const Manifest& manifest) {
      world.placements[manifest.service] = placeAsOldRelease(world, manifest, {});
    });
  }
  MESSAGE(fmt::format("the fullest host: {:.2f}; with the ranking of 0.9.0: {:.2f}", now / kSeeds,
                      old / kSeeds));
  CHECK(now / kSeeds <= 1.3);
  CHECK(old / kSeeds > 1.3);
}

}  // namespace
}  // namespace cctl::fixture
