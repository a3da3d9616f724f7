#include <doctest/doctest.h>

#include "ops/commands/roll_out.h"
#include "sim/ops/invariants.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

using Processes = std::vector<std::string>;

World worldOfTwoServices() {
  World world;
  for (const char* service : {"api", "web"}) {
    world.putService(service, "{hosts: [host1, host2]}");
    mustRun(world, deploy(service, "1"));
  }
  return world;
}

Command deployBoth(const std::string& api, const std::string& web) {
  return {"deploy both", [=](ops::Operation& operation) -> Report {
            ops::Wanted both;
            for (const auto& [name, version] : {std::pair{"api", api}, {"web", web}}) {
              World::release(name, version);
              const ops::DeployRequest request{{}, ServiceName(name), Version(version)};
              both.add(ops::resolve(operation, request).value().services.front());
            }
            const auto outcomes = ops::rollOut(operation, both);
            const std::optional<Error> error =
                outcomes ? outcomes->front().error : outcomes.error();
            return {error ? Verdict::kFailed : Verdict::kDone, error};
          }};
}

TEST_CASE("executor: several services succeed or roll back together") {
  World world = worldOfTwoServices();
  const Outcome failed = run(world, deployBoth("2", "2-crash1"));
  CHECK(failed.error.value_or(Error{}).code == Code::kRolledBack);
  CHECK(failed.violations == Processes{});
  CHECK(world.serving("api") == Processes{"host1 1", "host2 1"});
  CHECK(checkConverged(world) == Processes{});
  mustRun(world, deployBoth("2", "2"));
  CHECK(world.serving("api") == Processes{"host1 2", "host2 2"});
  CHECK(world.serving("web") == Processes{"host1 2", "host2 2"});
}

TEST_CASE("executor: retire reconfigures dependent services before it drains") {
  World world = worldOfTwoServices();
  putDependent(world, "front", "{hosts: [host3]}", "web", "reload");
  mustRun(world, deploy("front", "1"));
  std::vector<std::string> order;
  RunOptions options;
  options.before_effect = [&](Process&, const Effect& effect) {
    if ((effect.op == "reconfigure" || effect.op == "connections" || effect.op == "forget") &&
        (order.empty() || order.back() != effect.op))
      order.push_back(effect.op);
  };
  CHECK(run(world, retire("web"), options).done());
  CHECK(order == Processes{"reconfigure", "connections", "forget"});
}

TEST_CASE("executor: dependent services keep their rendering while the only instance is replaced") {
  World world;
  world.putService("db", "{hosts: [host1]}");
  world.editFile("services/db.yaml", "start-first", "stop-first");
  world.editFile("services/db.yaml", "main: auto}", "main: 7000}");
  mustRun(world, deploy("db", "1"));
  putDependent(world, "front", "{hosts: [host3]}", "db", "restart");
  mustRun(world, deploy("front", "1"));
  const auto restarts = [&](const Command& command) {
    int count = 0;
    RunOptions options;
    options.before_effect = [&](Process&, const Effect& effect) {
      count += effect.op == "restart" ? 1 : 0;
    };
    CHECK(run(world, command, options).violations == Processes{});
    return count;
  };
  CHECK(restarts(deploy("db", "2")) == 0);
  CHECK(restarts(deploy("db", "3-crash")) == 0);
  CHECK(restarts(stop("db")) == 1);
  CHECK(restarts(start("db")) == 1);
  CHECK(checkConverged(world) == Processes{});
}

TEST_CASE("executor: a drain lasts min_drain, which tags raise to drain") {
  const auto deploy_time = [](const std::string& upgrade) {
    World world = worldOfTwoServices();
    world.editFile("services/web.yaml", "drain: 1s}", upgrade);
    const Millis before = world.now;
    mustRun(world, deploy("web", "2"));
    return std::chrono::floor<std::chrono::seconds>(world.now - before).count();
  };
  CHECK(deploy_time("drain: 20s}") == 2);
  CHECK(deploy_time("drain: 20s, min_drain: 5s}") == 10);
  CHECK(deploy_time("drain: 20s}\ntags: [traefik.enable=true]") == 40);
}

}  // namespace
}  // namespace cctl::opsim
