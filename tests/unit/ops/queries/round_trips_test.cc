// A distant operator waits for each serial round trip. The budgets include the login.
#include <doctest/doctest.h>

#include <algorithm>
#include <cstdlib>

#include "ops/commands/prune.h"
#include "ops/data/data_copies.h"
#include "ops/queries/status_feed.h"
#include "ops/queries/status_snapshots.h"
#include "ops/state/history.h"
#include "protocol/listeners.h"
#include "protocol/releases.h"
#include "protocol/runs.h"
#include "protocol/traffic.h"
#include "protocol/visit.h"
#include "sim/ops/fake_release.h"
#include "sim/ops/installed_masters.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

constexpr size_t kRoundTripsOfLogin = 9;

// With `are_linked`, the other services have secrets, and depend on the first of them.
World distantWorld(int others, bool are_linked) {
  ::setenv("DISTANT_TOKEN", "some-token", 1);
  World world(3, "secrets: {token: {env: DISTANT_TOKEN}}\n");
  world.putService("web", "{group: all, count: 3}");
  mustRun(world, deploy("web", "1"));
  for (int i = 0; i < others; ++i) {
    const std::string name = fmt::format("other{}", i);
    world.putService(
        name, "{hosts: [host1]}",
        are_linked && i > 0 ? "depends_on: [other0]\nenv: {TOKEN: \"{{secret.token}}\"}\n" : "");
    mustRun(world, deploy(name, "1"));
  }
  // A drain then asks once, instead of polling for as long as it lasts anyway.
  for (auto& [name, host] : world.hosts) host.latency = Millis(600);
  return world;
}

Report readStatus(ops::Operation& operation) {
  const std::vector<HostName>& hosts = operation.inventory().host_order;
  operation.fleet.begin(hosts, ops::Need::kShim);
  const auto reports = ops::probeHosts(operation.fleet, hosts, "", nullptr);
  ops::WantedView wanted = ops::readWanted(operation);
  ops::addDetails(operation, reports, nullptr, wanted);
  return {wanted.error ? Verdict::kFailed : Verdict::kDone};
}

size_t countRoundTrips(World world, const Command& command, std::string& listed) {
  const Outcome outcome = run(world, command);
  REQUIRE(outcome.done());
  listed += fmt::format("\n{}: {}", command.text, fmt::join(outcome.round_trips, ", "));
  // A drain counts connections during its fixed wait.
  const auto delays = [](const std::string& request) {
    return !request.starts_with("connections");
  };
  return kRoundTripsOfLogin +
         static_cast<size_t>(std::ranges::count_if(outcome.round_trips, delays));
}

TEST_CASE("round trips: commands keep their budgets, whatever other services there are") {
  const std::vector<World> worlds = {distantWorld(0, false), distantWorld(9, false),
                                     distantWorld(2, true), distantWorld(9, true)};
  // The command line's `status` also asks the registry's members, which takes one more.
  // An upgrade reads the deployed services in each batch, to find a client that is new.
  const std::vector<std::pair<Command, size_t>> budgets = {{{"status", readStatus}, 15},
                                                           {apply(), 24},
                                                           {deploy("web", "1"), 34},
                                                           {restart("web"), 73},
                                                           {deploy("web", "2"), 68}};
  for (const auto& budget : budgets) {
    std::string listed;
    std::vector<size_t> counts;
    counts.reserve(worlds.size());
    for (const World& world : worlds)
      counts.push_back(countRoundTrips(world, budget.first, listed));
    INFO(listed);
    CHECK(counts[0] <= budget.second);
    CHECK(counts[1] == counts[0]);
    CHECK(counts[3] == counts[2]);
  }
}

Command listing(const char* text, const std::function<bool(ops::Operation&)>& list) {
  return {text, [list](ops::Operation& operation) {
            return Report{list(operation) ? Verdict::kDone : Verdict::kFailed};
          }};
}

TEST_CASE("round trips: a listing takes none for each service") {
  const auto services = [](ops::Operation& operation) {
    return ops::servicesWithHistory(operation.registers).value();
  };
  const std::vector<Command> listings = {
      listing("history",
              [&](ops::Operation& operation) {
                return ops::readHistories(operation.registers, services(operation), 20).has_value();
              }),
      listing("data list",
              [](ops::Operation& operation) { return ops::listData(operation, "").has_value(); }),
      listing("release prune --dry-run", [&](ops::Operation& operation) {
        std::vector<ops::PruneRequest> requests;
        for (const ServiceName& one : services(operation))
          requests.push_back({.service = one, .dry_run = true});
        return std::ranges::all_of(ops::prune(operation, requests),
                                   [](const auto& one) { return one.has_value(); });
      })};
  std::vector<World> worlds = {distantWorld(1, false), distantWorld(20, false)};
  for (World& world : worlds) {
    protocol::DataList data;
    for (const std::string& service : world.keysBelow("desired/"))
      data.copies.push_back({{service, 0}, "", protocol::DataInfo()});
    for (auto& [name, host] : world.hosts) {
      host.answerWith<protocol::DataListRequest>(
          [data](auto&, const auto&) { return Result<protocol::DataList>(data); });
      host.answerWith<protocol::PruneRequest>(
          [](auto&, const auto&) { return Result<protocol::PruneReply>(); });
    }
  }
  for (const Command& command : listings) {
    std::string listed;
    const size_t of_few = countRoundTrips(worlds[0], command, listed);
    const size_t of_many = countRoundTrips(worlds[1], command, listed);
    INFO(listed);
    CHECK(of_few <= 15);
    CHECK(of_many == of_few);
  }
}

TEST_CASE("round trips: the requests of a drain grow in proportion to its moves") {
  const auto cost_of = [](int services, bool is_dry) {
    World world(2);
    for (int i = 0; i < services; ++i) {
      world.putService(fmt::format("s{}", i), "{group: all, count: 2}");
      mustRun(world, deploy(fmt::format("s{}", i), "1"));
    }
    ops::DrainRequest request;
    request.host = HostName("host2");
    request.dry_run = is_dry;
    const Outcome outcome = run(world, drain(request));
    REQUIRE(outcome.done());
    return outcome.bytes_sent;
  };
  CHECK(cost_of(16, true) <= cost_of(4, true) * 9 / 2);
  CHECK(cost_of(60, false) <= cost_of(15, false) * 19 / 4);
}

struct WithImageReleases {
  WithImageReleases() { useImageReleases(); }
  ~WithImageReleases() { useImageReleases(false); }
};

TEST_CASE_FIXTURE(WithImageReleases,
                  "round trips: an image with a route, a migration and a master") {
  World world(1, "keep_releases: 10\ningress: {hosts: host1}\n");
  FakeHost& host = world.host(1);
  host.answerWith<protocol::VisitRequest>([](auto&, const auto&) {
    return Result<protocol::VisitReply>(protocol::VisitReply{{{.status = 200}}});
  });
  host.answerWith<protocol::TrafficRequest>(
      [](auto&, const auto&) { return Result<protocol::TrafficReply>(); });
  world.putService("guide", "{hosts: [host1]}",
                   "route: {host: shop.example.com}\n"
                   "hooks: {pre_deploy: [bin/server]}\n");
  world.editFile("services/guide.yaml", "{main: auto}",
                 "{main: {inside: 80}}\nimage: true\ninit: auto");
  const auto deploy_commit = [](const char* version) {
    return deploy("guide", version, [](auto& request) { request.orders_certificates = true; });
  };
  mustRun(world, deploy(kIngressService, kSystemVersion));
  mustRun(world, deploy_commit("1"));
  installBundle(world);
  host.watched = true;
  mustRun(world, deploy_commit("2"));
  host.latency = Millis(600);
  const std::vector<std::pair<Command, size_t>> budgets = {
      {deploy_commit("3"), 84}, {deploy_commit("2"), 41}, {rollback("guide"), 64}};
  for (const auto& budget : budgets) {
    std::string listed;
    const size_t count = countRoundTrips(world, budget.first, listed);
    INFO(listed);
    CHECK(count <= budget.second);
  }
}

TEST_CASE("round trips: the status requests of a rollout grow in proportion to its instances") {
  const auto requests_for = [](int hosts) {
    World world(hosts);
    world.putService("web", "{group: all}");
    mustRun(world, deploy("web", "1"));
    int requests = 0;
    const auto count = [&](Process&, const Effect& effect) {
      requests += effect.op == "status" ? 1 : 0;
    };
    REQUIRE(run(world, deploy("web", "2"), {.before_effect = count}).done());
    return requests;
  };
  const int of_few = requests_for(20);
  CHECK(of_few >= 20);
  CHECK(requests_for(40) <= of_few * 9 / 4);
}

}  // namespace
}  // namespace cctl::opsim
