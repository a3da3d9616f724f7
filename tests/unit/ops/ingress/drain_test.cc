// How long a rollout waits for a client that never leaves, in simulated time.
#include <doctest/doctest.h>

#include "ops/ingress/proxy_counts.h"
#include "protocol/diagnostics.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

struct DrainExample {
  std::string upgrade;
  protocol::OpenRequests open;
  int seconds;
  Command command = deploy("web", "3");
  std::string hosts = "host1";
};

World worldWithLastingClient(const DrainExample& example) {
  World world(2, "ingress: {hosts: host1}\n");
  world.putService("web", "{hosts: [" + example.hosts + "]}", "route: {host: web.example.com}\n");
  world.editFile("services/web.yaml", "order: start-first, drain: 1s", example.upgrade);
  mustRun(world, deploy(kIngressService, kSystemVersion));
  for (const char* version : {"1", "2"}) mustRun(world, deploy("web", version));
  const Endpoint old = world.endpoints("web").front();
  protocol::TrafficReply traffic;
  traffic.open[ops::serverAddress(old.address, old.ports.at("main"))] = example.open;
  traffic.open["192.0.2.1:80"].requests = 1;
  world.host(1).answerWith<protocol::TrafficRequest>(
      [traffic](auto&, const auto&) { return Result<protocol::TrafficReply>(traffic); });
  world.host(1).answerWith<protocol::ConnectionsRequest>([](auto&, const auto&) {
    return Result<protocol::ConnectionsReply>(
        protocol::ConnectionsReply{.total = 1, .unanswered = 1});
  });
  return world;
}

TEST_CASE("drain: its length depends on what is open, and on who waits meanwhile") {
  const std::vector<DrainExample> examples = {
      {"order: start-first", {.requests = 1}, 60},
      {"order: start-first", {.streams = 1}, 5},
      {"order: start-first", {.requests = 1}, 5, rollback("web")},
      {"order: start-first, drain: 20s", {.requests = 1}, 20},
      {"order: start-first, drain: 20s", {.streams = 1}, 20},
      {"order: stop-first", {.requests = 1}, 5},
      {"order: stop-first", {.requests = 1}, 60, deploy("web", "3"), "host1, host2"},
      {"order: stop-first, drain: 1m, min_drain: 1m", {.streams = 1}, 10},
      {"order: stop-first, drain: 1m", {.streams = 1}, 60, restart("web"), "host1, host2"},
      {"order: stop-first, drain: 1m", {.streams = 1}, 60, stop("web")}};
  for (const DrainExample& example : examples) {
    INFO(example.command.text, " on ", example.hosts, " with ", example.upgrade);
    World world = worldWithLastingClient(example);
    const Millis before = world.now;
    REQUIRE(run(world, example.command).done());
    CHECK((world.now - before).count() >= example.seconds * 1000);
    CHECK((world.now - before).count() < (example.seconds + 4) * 1000);
  }
}

TEST_CASE("drain: one that lasts over five seconds says what it waits for") {
  const std::vector<std::pair<DrainExample, std::string>> rows = {
      {{"order: start-first", {.requests = 1}, 60}, "web: waiting up to 1m for 1 open request"},
      {{"order: start-first, drain: 20s", {}, 20}, "web: waiting up to 20s for 1 open connection"},
      {{"order: start-first, min_drain: 8s", {}, 8}, "web: waiting 8s for clients that poll"},
      {{"order: start-first", {.streams = 1}, 5}, ""}};
  for (const auto& [example, line] : rows) {
    World world = worldWithLastingClient(example);
    const std::string said = run(world, example.command).text();
    INFO(said);
    CHECK(said.find("web: waiting") == (line.empty() ? std::string::npos : said.rfind(line)));
    CHECK(said.contains(line));
  }
}

TEST_CASE("drain: it waits for a request that has come through a link") {
  for (const DrainExample& example : std::vector<DrainExample>{
           {"order: start-first", {}, 60}, {"order: start-first", {.streams = 1}, 5}}) {
    World world = worldWithLastingClient(example);
    world.putService("front", "{hosts: [host2]}", "connect: {api: web}\n");
    const Millis before = world.now;
    REQUIRE(run(world, example.command).done());
    CHECK((world.now - before).count() / 5'000 == example.seconds / 5);
  }
}

}  // namespace
}  // namespace cctl::opsim
