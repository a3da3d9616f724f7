// A command succeeds only if what it was asked for holds.
#include <doctest/doctest.h>

#include <cstdlib>
#include <nlohmann/json.hpp>

#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

World worldWithToken() {
  ::setenv("RESULTS_TOKEN", "first-token", 1);
  World world(3, "secrets: {token: {env: RESULTS_TOKEN}}\n");
  world.putService("web", "{group: all, count: 2}", "env: {TOKEN: \"{{secret.token}}\"}\n");
  mustRun(world, deploy("web", "1"));
  return world;
}

std::string versionAndToken(const World& world, size_t index) {
  const FakeGeneration* now = world.answering(world.endpoints("web").at(index));
  return now == nullptr ? "" : now->spec->version + " " + now->spec->env.at("TOKEN");
}

void deployCanary(World& world) {
  REQUIRE(run(world, deploy("web", "2", [](auto& request) { request.canary_only = true; })).done());
}

TEST_CASE("results: stop, deploy and start run the new version and secret") {
  World world = worldWithToken();
  mustRun(world, stop("web"));
  ::setenv("RESULTS_TOKEN", "second-token", 1);
  mustRun(world, deploy("web", "2"));
  ::setenv("RESULTS_TOKEN", "never-deployed", 1);
  mustRun(world, start("web"));
  CHECK(versionAndToken(world, 0) == "2 second-token");
  CHECK(versionAndToken(world, 1) == "2 second-token");
}

TEST_CASE("results: moves keep a canary and the others at their own targets") {
  World world = worldWithToken();
  ::setenv("RESULTS_TOKEN", "second-token", 1);
  deployCanary(world);
  for (const char* instance : {"web/0", "web/1"})
    REQUIRE(run(world, migrate(instance, "host3")).done());
  CHECK(versionAndToken(world, 0) == "2 second-token");
  CHECK(versionAndToken(world, 1) == "1 first-token");
}

TEST_CASE("results: the recorded revision does not follow from a secret's value") {
  const World one = worldWithToken();
  CHECK(one.desired("web").targets.values != worldWithToken().desired("web").targets.values);
  for (const auto& [key, stored] : one.registers) CHECK(!stored.value.text.contains("first-token"));
}

TEST_CASE("results: an apply that a canary keeps from changing a secret fails") {
  World world = worldWithToken();
  deployCanary(world);
  CHECK(run(world, apply()).done());
  ::setenv("RESULTS_TOKEN", "second-token", 1);
  CHECK_FALSE(run(world, apply()).done());
  CHECK(versionAndToken(world, 1) == "1 first-token");
}

TEST_CASE("results: the record is void once an older build has changed the spec") {
  World world = worldWithToken();
  REQUIRE(world.desired("web").targets.values);
  const Json record = Json::parse(world.read("desired/web").value.text).at("targets");
  mustRun(world, deploy("web", "2"));
  Json desired = Json::parse(world.read("desired/web").value.text);
  desired["targets"] = record;
  world.registers.at("desired/web").value.text = dumpJson(desired);
  CHECK_FALSE(world.desired("web").targets.values);
  CHECK(run(world, sync()).writes == 0);
}

TEST_CASE("results: an upgrade without a check or `observe` notices a crash after 3 seconds") {
  World world;
  world.programs = [](const protocol::GenerationSpec& spec, const std::string&) {
    Program program;
    if (spec.version == "2") program.lifetime = Millis(3'000);
    return program;
  };
  world.putFile("services/worker.yaml",
                "service: worker\nplace: {hosts: [host1]}\nrun: [bin/server]\n");
  mustRun(world, deploy("worker", "1"));
  const RunOptions supervised{.before_effect = [&](Process&, const Effect&) { world.supervise(); }};
  CHECK(run(world, deploy("worker", "2"), supervised).verdict == Verdict::kRolledBack);
  CHECK(world.desired("worker").version == "1");
}

TEST_CASE("results: scaling avoids a host that is down") {
  World world;
  world.putService("web", "{group: all, count: 2}");
  mustRun(world, deploy("web", "1"));
  SUBCASE("up") {
    world.host(3).powerOff();
    world.editFile("services/web.yaml", "count: 2", "count: 3");
    run(world, apply(true));
    CHECK(world.serving("web").size() == 3);
  }
  SUBCASE("down") {
    world.host(1).powerOff();
    world.editFile("services/web.yaml", "count: 2", "count: 1");
    run(world, apply(true));
    CHECK(world.desired("web").placement == std::map<int, std::string>{{1, "host2"}});
  }
}

}  // namespace
}  // namespace cctl::opsim
