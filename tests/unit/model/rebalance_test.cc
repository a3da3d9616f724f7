// The planner of `rebalance`, and the rules for tight clusters and zones.
#include "model/place/rebalance.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <random>

#include "model/place/relocation.h"
#include "model/place/unmet.h"
#include "model/place/zone_losses.h"
#include "place_fixture.h"

namespace cctl {
namespace {

using fixture::hostAt;
using fixture::PlaceWorld;

void labelZones(PlaceWorld& world, const std::string& zones) {
  for (size_t i = 0; i < zones.size(); ++i)
    world.inventory.hosts.at(hostAt(static_cast<int>(i) + 1)).labels["zone"] = zones.substr(i, 1);
}

std::vector<RebalanceMove> planFor(const PlaceWorld& world, const Occupancy& occupancy) {
  std::vector<MovableService> services;
  for (const auto& [name, manifest] : world.inventory.services) services.push_back({&manifest});
  return planRebalance(world.inventory, services, occupancy);
}

PlaceWorld generateFleet(unsigned seed) {
  std::mt19937 random(seed);
  const auto below = [&](int end) {
    return static_cast<int>(random() % static_cast<unsigned>(end));
  };
  std::vector<int> sizes(static_cast<size_t>(2 + below(9)));
  std::string zones;
  for (int& size : sizes) {
    size = below(12) == 0 ? 0 : 4 << below(3);
    zones += static_cast<char>('a' + below(3));
  }
  PlaceWorld world(sizes);
  labelZones(world, zones);
  const int hosts = static_cast<int>(sizes.size());
  world.host(1 + below(hosts)).is_drained = below(4) == 0;
  const int used = 1 + below(hosts);
  for (int i = 0, services = 1 + below(7); i < services; ++i) {
    std::vector<int> placed(static_cast<size_t>(1 + below(5)));
    for (int& host : placed) host = 1 + below(used);
    Manifest& manifest = world.service(fmt::format("s{}", i), static_cast<int>(placed.size()),
                                       0.5 * below(6), placed);
    if (below(2) == 0) manifest.place.spread = "zone";
    if (below(4) == 0) manifest.limits.cpu = 500;
    if (i > 0 && below(4) == 0) manifest.place.apart = {ServiceName(fmt::format("s{}", below(i)))};
    manifest.stateful = below(8) == 0;
  }
  return world;
}

// The pairs of the service's instances that share a zone, and that share a host.
std::pair<int, int> countPairs(const PlaceWorld& world, const Occupancy& occupancy,
                               const Manifest& manifest) {
  const auto zone = [&](const Placed& one) {
    return labelOf(world.inventory, one.host, manifest.place.spread);
  };
  std::pair<int, int> pairs;
  const Placement placement = occupancy.placement(manifest.service);
  for (const Placed& one : placement)
    for (const Placed& other : placement) {
      pairs.first += static_cast<int>(zone(one) == zone(other));
      pairs.second += static_cast<int>(one.host == other.host);
    }
  return pairs;
}

TEST_CASE("rebalance: no move worsens a spread or overcommits, and a second run moves nothing") {
  size_t moved = 0;
  for (unsigned seed = 0; seed < 1'000; ++seed) {
    CAPTURE(seed);
    PlaceWorld world = generateFleet(seed);
    Occupancy occupancy = world.refresh();
    std::vector<RebalanceMove> moves = planFor(world, occupancy);
    std::ranges::stable_sort(moves, {}, &RebalanceMove::round);  // as the command runs them
    for (const RebalanceMove& one : moves) {
      const Manifest& manifest = world.inventory.services.at(one.move.id.service);
      const std::pair<int, int> before = countPairs(world, occupancy, manifest);
      REQUIRE(std::ranges::contains(occupancy.placement(manifest.service),
                                    Placed{one.move.id, one.move.from}));
      occupancy.move(one.move);
      const OccupiedHost& target = occupancy.host(one.move.to);
      REQUIRE((countPairs(world, occupancy, manifest) <= before));
      REQUIRE_FALSE((manifest.limits.memory && target.isOvercommitted()));
      REQUIRE_FALSE((manifest.stateful || target.condition.is_drained));
    }
    REQUIRE(planFor(world, occupancy).empty());
    moved += moves.size();
  }
  CHECK(moved > 2'000);
}

TEST_CASE("rebalance: three new hosts come within ten points of six full ones") {
  PlaceWorld world(std::vector<int>(9, 8));
  labelZones(world, "abcabcabc");
  for (int i = 0; i < 15; ++i)
    world.service(fmt::format("s{}", i), 6, 0.5, {1, 2, 3, 4, 5, 6}).place.spread = "zone";
  Occupancy occupancy = world.refresh();
  const std::vector<RebalanceMove> moves = planFor(world, occupancy);
  for (const RebalanceMove& one : moves) occupancy.move(one.move);
  CHECK(moves.size() <= 30);
  for (int host = 1; host <= 9; ++host) {
    CHECK(occupancy.host(hostAt(host)).reserved.instances >= 9);
    CHECK(occupancy.host(hostAt(host)).reserved.instances <= 11);
  }
}

TEST_CASE(
    "placement: an excess that cannot be avoided is shared if it is reserved, and else spread") {
  PlaceWorld world({8, 8, 8});
  labelZones(world, "aab");
  world.service("big", 3, 7, {1, 2, 3});
  world.service("more", 1, 3, {3});
  Manifest& web = world.service("web", 2, 2);
  web.place.spread = "zone";
  const Placement spread{{{web.service, 0}, hostAt(1)}, {{web.service, 1}, hostAt(3)}};
  CHECK((world.deploy(web).value().placement == spread));
  world.placements[web.service].clear();  // a deploy would leave them where they are
  web.limits.reserve = web.limits.memory;
  const Placement shared{{{web.service, 0}, hostAt(1)}, {{web.service, 1}, hostAt(2)}};
  CHECK((world.deploy(web).value().placement == shared));
}

TEST_CASE("placement: apart binds both ways, and excludes no host") {
  PlaceWorld world({8, 8});
  world.service("orders", 1, 0, {1}).place.apart = {ServiceName("search")};
  world.service("others", 3, 0, {2, 2, 2});
  CHECK(world.deploy(world.service("search", 1)).value().placement[0].host == hostAt(2));
  const Manifest& search = world.service("search", 2);
  const Placement both = world.deploy(search).value().placement;
  const std::vector<UnmetRule> unmet = findUnmetRules(world.input(search), both);
  REQUIRE(unmet.size() == 1);
  CHECK(unmet[0].text == "`apart` is unmet: it shares h1 with orders");
}

TEST_CASE("placement: an instance does not return to a host that it would overcommit") {
  PlaceWorld world({4, 8});
  const Manifest& web = world.service("web", 1, 3, {2});
  const ReturnRules rules{.returning = {0}};
  CHECK(movesTowards(world.input(web), hostAt(1), rules).size() == 1);
  world.service("new", 1, 2, {1});
  CHECK(movesTowards(world.input(web), hostAt(1), rules).empty());
  world.service("huge", 1, 12, {2});
  CHECK(movesTowards(world.input(web), hostAt(1), rules).size() == 1);
}

TEST_CASE("placement: the loss of a zone leaves unplaced what the others have no room for") {
  PlaceWorld world({8, 4});
  labelZones(world, "ab");
  Manifest& web = world.service("web", 2, 3, {1, 2});
  web.place.spread = "zone";
  web.failover.emplace();
  const std::vector<ZoneLoss> losses = findZoneLosses({world.inventory, {&web}}, world.refresh());
  REQUIRE(losses.size() == 2);
  CHECK(losses[0].name() == "zone a");
  CHECK(losses[0].unplaced == 3 * fixture::kGiB);
  CHECK(losses[1].unplaced == 0);
}

}  // namespace
}  // namespace cctl
