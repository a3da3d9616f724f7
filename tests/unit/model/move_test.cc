#include "model/place/relocation.h"

#include <doctest/doctest.h>

using namespace cctl;

namespace {

InstanceId id(int index) { return {ServiceName("s"), index}; }
Placed at(int index, const char* host) { return {id(index), HostName(host)}; }

struct World {
  Inventory inventory;
  Manifest manifest;
  Placement placement = {at(0, "a"), at(1, "b")};
  Placement others;
  std::set<HostName> drained;
  Occupancy occupancy;

  explicit World(std::optional<int> count) {
    for (const char* name : {"a", "b", "c"}) {
      inventory.hosts[HostName(name)].name = HostName(name);
      inventory.host_order.emplace_back(name);
    }
    manifest.service = ServiceName("s");
    manifest.place.where.file = "services/s.yaml";
    manifest.place.group = "all";
    manifest.place.count = count;
    inventory.services[manifest.service] = manifest;
  }

  PlaceInput input() {
    occupancy = Occupancy(footprintsOf(inventory.services),
                          {{manifest.service, placement}, {ServiceName("t"), others}});
    for (const HostName& host : drained) occupancy.conditionOf(host).is_drained = true;
    return {inventory, inventory.services.at(manifest.service), occupancy};
  }
  Result<HostName> newHost(const Placed& placed) {
    return findNewHost(input(), placed).transform([](const HostChoice& one) {
      return one.placed.host;
    });
  }
};

std::string refusal(const Result<HostName>& result) {
  REQUIRE_FALSE(result);
  CHECK(result.error().code == Code::kRefused);
  return result.error().message;
}

bool has(const std::string& text, const char* part) { return text.find(part) != std::string::npos; }

}  // namespace

TEST_CASE("an instance goes to the host with the fewest, never back to its own or a closed one") {
  World world(2);
  CHECK(world.newHost(at(0, "a")) == HostName("c"));
  world.drained = {HostName("c")};
  CHECK(world.newHost(at(0, "a")) == HostName("b"));
  world.drained = {HostName("b"), HostName("c")};
  CHECK(has(refusal(world.newHost(at(0, "a"))), "undrain"));
}

TEST_CASE("where each host has its own, nothing can leave, and what to do is said") {
  World world(std::nullopt);
  world.placement.push_back(at(2, "c"));
  const std::string text = refusal(world.newHost(at(0, "a")));
  CHECK(has(text, "services/s.yaml"));
  CHECK(has(text, "clusterctl apply s"));
  CHECK(checkNewHost(world.input(), at(0, "a"), HostName("b")).error().code == Code::kRefused);
}

TEST_CASE("an instance past the count is not moved but removed") {
  World world(1);
  CHECK(has(refusal(world.newHost(at(1, "b"))), "clusterctl apply s"));
}

TEST_CASE("instances whose numbers have a gap move as others do") {
  World world(2);
  world.placement = {at(1, "a"), at(2, "b")};
  CHECK(world.newHost(at(2, "b")) == HostName("c"));
  CHECK(checkNewHost(world.input(), at(2, "b"), HostName("c")));
  // Of one too many, which `apply` takes off, the others move all the same.
  world.placement = {at(0, "a"), at(1, "b"), at(2, "b")};
  CHECK(world.newHost(at(0, "a")) == HostName("c"));
  CHECK(has(refusal(world.newHost(at(2, "b"))), "clusterctl apply s"));
}

TEST_CASE("a fixed port that is taken keeps an instance away") {
  World world(2);
  Port port;
  port.name = "main";
  port.fixed = 80;
  world.inventory.services.at(ServiceName("s")).ports = {port};
  Manifest other;
  other.service = ServiceName("t");
  other.ports = {port};
  world.inventory.services[other.service] = other;
  world.others = {{{other.service, 0}, HostName("c")}};
  CHECK(has(refusal(world.newHost(at(0, "a"))), "port 80"));
  CHECK(checkNewHost(world.input(), at(0, "a"), HostName("c")).error().code == Code::kRefused);
}

TEST_CASE("a chosen host must be one of the place, and open") {
  World world(2);
  CHECK(checkNewHost(world.input(), at(0, "a"), HostName("c")));
  CHECK(checkNewHost(world.input(), at(0, "a"), HostName("z")).error().code == Code::kRefused);
  world.drained = {HostName("c")};
  CHECK(checkNewHost(world.input(), at(0, "a"), HostName("c")).error().message ==
        "c is drained; 'clusterctl undrain c' first");
}

TEST_CASE("a host that was away gets back what spreads a service better, from the fullest first") {
  World world(4);
  const HostName c("c");
  const auto moves = [&](const std::set<int>& but = {}) {
    return movesTowards(world.input(), c, {but});
  };
  world.placement = {at(0, "a"), at(1, "b"), at(2, "a"), at(3, "a")};
  CHECK(moves() == std::vector<Move>{{id(3), HostName("a"), c}});
  CHECK(moves({3}) == std::vector<Move>{{id(2), HostName("a"), c}});
  // As even as it can be: nothing moves for the sake of it.
  world.placement = {at(0, "a"), at(1, "b")};
  world.inventory.services.at(ServiceName("s")).place.count = 2;
  CHECK(moves().empty());
  // What a drain has moved returns all the same, unless that is worse.
  CHECK(movesTowards(world.input(), c, {{}, {0}}) == std::vector<Move>{{id(0), HostName("a"), c}});
  CHECK(movesTowards(world.input(), c, {{}, {0, 1}}).size() == 1);
  world.drained = {c};
  world.placement = {at(0, "a"), at(1, "a")};
  CHECK(moves().empty());
}

TEST_CASE("a rack that was away counts before its hosts") {
  World world(2);
  Manifest& manifest = world.inventory.services.at(ServiceName("s"));
  manifest.place.spread = "rack";
  for (const auto& [host, rack] : {std::pair("a", "1"), std::pair("b", "1"), std::pair("c", "2")})
    world.inventory.hosts.at(HostName(host)).labels["rack"] = rack;
  CHECK(movesTowards(world.input(), HostName("c"), {}) ==
        std::vector<Move>{{id(1), HostName("b"), HostName("c")}});
}
