// Each rule of placement, the warnings, and the loss of a host.
#include <doctest/doctest.h>

#include "model/place/host_losses.h"
#include "model/place/relocation.h"
#include "model/place/shortages.h"
#include "unit/model/place_fixture.h"

namespace cctl::fixture {
namespace {

std::string hostsOf(const Result<Placing>& placing) {
  if (!placing) return placing.error().message;
  std::vector<HostName> hosts;
  for (const Placed& one : placing->placement) hosts.push_back(one.host);
  return fmt::format("{}", fmt::join(hosts, " "));
}

std::string firstChoice(PlaceWorld& world, const Manifest& manifest) {
  return placeAll(world.input(manifest)).value().choices.at(0).explain();
}

TEST_CASE("rules: uneven racks never put a fixed port on one host twice") {
  PlaceWorld world({4, 4, 4, 4});
  for (int i = 1; i <= 4; ++i) world.inventory.hosts[hostAt(i)].labels["rack"] = i == 1 ? "a" : "b";
  Manifest& rpc = withPort(world.service("rpc", 4), 7000);
  rpc.place.spread = "rack";
  CHECK(hostsOf(world.deploy(rpc)) == "h1 h2 h3 h4");
}

TEST_CASE("rules: instances that share a host part when they get a fixed port") {
  PlaceWorld world({4, 4});
  CHECK(hostsOf(world.deploy(withPort(world.service("rpc", 2, 0, {1, 1}), 7000))) == "h1 h2");
}

TEST_CASE("rules: a refusal lists the hosts by reason") {
  PlaceWorld world({4, 4, 4, 4, 4, 4});
  withPort(world.service("other", 1, 0, {3}), 80);
  const Manifest& web = withPort(world.service("web", 2, 0, {1, 2}), 80);
  world.host(4).is_down = world.host(5).is_down = world.host(6).is_drained = true;
  const std::string text =
      findNewHost(world.input(web), world.placements[web.service][0]).error().message;
  for (const char* part :
       {"h2: port 80 is taken by another instance of web", "h3: port 80 is taken by other",
        "h[4-5]: down", "h6: drained until 'clusterctl undrain h6'"})
    CHECK_MESSAGE(text.contains(part), text);
}

TEST_CASE("rules: a deploy takes a down host, and then another service's port, as last resorts") {
  PlaceWorld world({4, 4, 4});
  withPort(world.service("other", 1, 0, {1}), 80);
  world.host(2).is_down = true;
  CHECK(hostsOf(world.deploy(withPort(world.service("web", 3), 80))) == "h3 h2 h1");
}

TEST_CASE("rules: hosts fill in proportion to their memory, or else to their CPUs") {
  PlaceWorld world({2, 4, 10});
  bool by_cpu = false;
  SUBCASE("memory") {}
  SUBCASE("CPUs") { by_cpu = true; }
  for (int i = 0; i < 8; ++i) {
    Manifest& one = world.service(fmt::format("s{}", i), 1, by_cpu ? 0 : 1);
    if (by_cpu) one.limits.cpu = 1000;
    REQUIRE(world.deploy(one));
  }
  for (const auto& [host, instances] : {std::pair(1, 1), std::pair(2, 2), std::pair(3, 5)})
    CHECK(world.refresh().host(hostAt(host)).reserved.instances == instances);
}

TEST_CASE("rules: replicas spread before they fill a large host") {
  PlaceWorld world({4, 64});
  CHECK(hostsOf(world.deploy(world.service("web", 2, 1))) == "h2 h1");
}

TEST_CASE("rules: services without limits do not gather on the emptiest host") {
  PlaceWorld world({4, 64});
  world.service("limited", 2, 1, {1, 2});
  CHECK(hostsOf(world.deploy(world.service("a", 1))) == "h1");
  CHECK(hostsOf(world.deploy(world.service("b", 1))) == "h2");
}

TEST_CASE("rules: a neighbor without a limit counts as the median limit") {
  PlaceWorld world({8, 8});
  world.service("unlimited", 2, 0, {1, 1});
  world.service("limited", 1, 2, {2});
  CHECK(firstChoice(world, world.service("web", 1, 2)) ==
        "goes to h2: that host has the lowest reserved share");
}

TEST_CASE("rules: a host that is too small comes after one that is overcommitted") {
  PlaceWorld world({2, 16, 16});
  world.service("medium", 1, 15, {2});
  const Manifest& large = world.service("large", 1, 12, {3});
  const Placement lost = world.placements[large.service];
  const FailoverTargets targets = chooseFailoverTargets(world.input(large), lost, lost);
  CHECK(targets.choices.at(0).explain() == "goes to h2: that host's memory covers its limit");
  world.host(2).is_down = true;
  CHECK(chooseFailoverTargets(world.input(large), lost, lost).moves.at(0).to == hostAt(1));
}

TEST_CASE("rules: a full disk outweighs the spread, and a nearly full one only the share") {
  PlaceWorld world({64, 4});
  world.host(1).size.disk = DiskSpace::kNearlyFull;
  CHECK(hostsOf(world.deploy(world.service("a", 2, 1))) == "h2 h1");
  world.host(1).size.disk = DiskSpace::kFull;
  CHECK(hostsOf(world.deploy(world.service("b", 2))) == "h2 h2");
  world.host(2).is_drained = true;
  CHECK(hostsOf(world.deploy(world.service("c", 1))) == "h1");
}

TEST_CASE("rules: an unknown size is the median and large enough, and a silent host is last") {
  PlaceWorld world({2, 0, 8, 32});
  world.service("resident", 2, 4, {3, 4});
  CHECK(firstChoice(world, world.service("huge", 1, 40)).starts_with("goes to h2"));
  CHECK(firstChoice(world, world.service("small", 1, 2)).starts_with("goes to h4"));
  CHECK(firstChoice(world, world.service("small", 1, 1)).starts_with("goes to h2"));
  world.host(2).is_silent = true;
  CHECK(firstChoice(world, world.service("huge", 1, 40)).starts_with("goes to h4"));
}

TEST_CASE("rules: the approved host wins unless it is excluded") {
  PlaceWorld world({2, 64, 32});
  const Placement approved{{{ServiceName("web"), 0}, hostAt(1)}};
  CHECK(hostsOf(world.deploy(world.service("web", 1, 4), approved)) == "h1");
  world.host(1).is_down = true;
  CHECK(hostsOf(world.deploy(world.service("web", 1, 4), approved)) == "h2");
}

TEST_CASE("rules: the reason is the rule that beats the next best host") {
  PlaceWorld world({4, 4, 4});
  const Manifest& web = world.service("web", 1);
  world.host(3).size.disk = DiskSpace::kFull;
  CHECK(firstChoice(world, web) ==
        "goes to h1: of several equally good hosts, it is the first in the inventory");
  world.service("other", 1, 0, {1});
  CHECK(firstChoice(world, web) == "goes to h2: that host has the fewest instances");
  world.host(1).is_drained = world.host(2).is_drained = true;
  CHECK(firstChoice(world, web) == "goes to h3: it is the only host that fits");
}

TEST_CASE("rules: an overcommitted host only takes back its own instances, from a fuller host") {
  PlaceWorld world({4, 4});
  world.service("resident", 1, 3, {2});
  const Manifest& web = world.service("web", 2, 2, {1, 1});
  CHECK(movesTowards(world.input(web), hostAt(2), {.returning = {0, 1}}).empty());
  world.service("newcomer", 1, 2, {1});  // h1 has 6 GiB, and h2 would have 5
  CHECK(movesTowards(world.input(web), hostAt(2)).empty());
  CHECK(movesTowards(world.input(web), hostAt(2), {.returning = {0, 1}}).size() == 1);
}

std::vector<std::string> warningsOf(PlaceWorld& world, const Manifest& manifest, Footprint before) {
  const Placement& placement = world.placements[manifest.service];
  const FootprintChange change{manifest.service, placement, std::move(before), placement,
                               footprintOf(manifest)};
  std::vector<Shortage> shortages = findShortages(world.refresh(), change);
  addReliefs(world.inventory, world.occupancy, change, shortages);
  std::vector<std::string> texts;
  texts.reserve(shortages.size());
  for (const Shortage& one : shortages)
    texts.push_back(fmt::format("{} {}", one.host, one.explain(manifest.service)));
  return texts;
}

TEST_CASE("shortages: only a raised limit warns, and the advised moves fit together") {
  PlaceWorld world({2, 2, 8, 0});
  const Manifest& api = world.service("api", 2, 6, {1, 2});
  CHECK(warningsOf(world, api, {6 * kGiB}).empty());
  CHECK(warningsOf(world, api, {7 * kGiB}).empty());
  const std::vector<std::string> texts = warningsOf(world, api, {kGiB});
  REQUIRE(texts.size() == 2);
  CHECK(texts[0] ==
        "h1 has 2.0 GiB of memory, but with api its instances' `limits.memory` add up to 6.0 GiB; "
        "'clusterctl migrate api/0 --to h3' moves an instance to a host with room");
  CHECK(texts[1].ends_with("lower a limit, or add a host to `place`"));
}

TEST_CASE("shortages: a neighbor can make room for a pinned service") {
  PlaceWorld world({4, 4});
  world.service("small", 1, 0.5, {1});
  world.service("web", 1, 2, {1});
  Manifest& db = world.service("db", 1, 3, {1});
  db.place = {};
  db.place.hosts = {hostAt(1)};
  CHECK(warningsOf(world, db, {kGiB}).at(0).contains("migrate web/0 --to h2"));
}

TEST_CASE("shortages: CPU limits warn only if one exceeds the host") {
  PlaceWorld world({2, 3, 8});
  Manifest& api = world.service("api", 2, 0, {1, 1});
  api.limits.cpu = 2000;
  CHECK(warningsOf(world, api, {}).empty());
  api.limits.cpu = 3500;
  CHECK(
      warningsOf(world, api, {})
          .at(0)
          .starts_with(
              "h1 has 2 CPUs, but `limits.cpu` of api is 3.5; 'clusterctl migrate api/0 --to h3'"));
  CHECK(warningsOf(world, api, {.cpu = 3500}).empty());
}

std::string criticalHosts(PlaceWorld& world, const std::set<InstanceId>& stopped = {}) {
  LossInput input{world.inventory, {}, stopped};
  for (const auto& [name, manifest] : world.inventory.services)
    input.manifests.push_back(&manifest);
  std::string text;
  for (const auto& [host, outcome] : findCriticalHosts(input, world.refresh()))
    text += fmt::format("{} [{}] [{}];", host, fmt::join(outcome.stuck, " "),
                        fmt::join(outcome.overcommitted, " "));
  return text;
}

TEST_CASE("host losses: the instances of one host compete for the same room") {
  PlaceWorld world({8, 4});
  world.service("a", 1, 3, {1}).failover.emplace();
  Manifest& b = world.service("b", 1, 3, {1});
  CHECK(criticalHosts(world).empty());
  b.failover.emplace();
  CHECK(criticalHosts(world) == "h1 [] [b/0];");
  CHECK(criticalHosts(world, {{ServiceName("a"), 0}}).empty());
  world.host(2).is_drained = true;
  CHECK(criticalHosts(world) == "h1 [a/0 b/0] [];");
  world.host(1).is_down = true;
  CHECK(criticalHosts(world).empty());
}

TEST_CASE("host losses: a fixed port makes a small host critical") {
  PlaceWorld world({1, 64});
  withPort(world.service("proxy", 1, 0, {2}), 80);
  withPort(world.service("web", 1, 0, {1}), 80).failover.emplace();
  CHECK(criticalHosts(world) == "h1 [web/0] [];");
}

}  // namespace
}  // namespace cctl::fixture
