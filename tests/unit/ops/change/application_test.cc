#include <doctest/doctest.h>

#include "sim/ops/invariants.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

using Serving = std::vector<std::string>;

// Both processes have two instances, and have run version 1 and then version 2.
World worldOfApplication() {
  World world;
  world.putService("app", "{hosts: [host1, host2]}", "processes: {web: {}, worker: {}}\n");
  for (const char* version : {"1", "2"}) mustRun(world, deploy("app", version));
  return world;
}

std::string versionsOfApplication(const World& world) {
  std::string versions;
  for (const char* service : {"app-web", "app-worker"})
    for (const std::string& one : world.serving(service)) versions += one.back();
  return versions;
}

Command canaryOf(const std::string& version) {
  return deploy("app", version, [](auto& request) { request.canary_only = true; });
}

TEST_CASE("application: a rollback undoes the last change, whichever process it was about") {
  World world = worldOfApplication();
  const std::string before = world.desired("app-worker").spec_digest;
  world.editFile("services/app.yaml", "worker: {}", "worker: {env: {A: b}}");
  mustRun(world, apply());
  mustRun(world, rollback("app"));
  CHECK(versionsOfApplication(world) == "2222");
  CHECK(world.desired("app-worker").spec_digest == before);
  mustRun(world, deploy("app", "3"));
  mustRun(world, rollback("app"));
  CHECK(versionsOfApplication(world) == "2222");
  mustRun(world, rollback("app", "1"));
  CHECK(versionsOfApplication(world) == "1111");
}

TEST_CASE("application: no instance is removed until the later processes have succeeded") {
  World world = worldOfApplication();
  world.editFile("services/app.yaml", "web: {}", "web: {place: {hosts: [host1]}}");
  CHECK(run(world, deploy("app", "3-crash1")).verdict == Verdict::kRolledBack);
  CHECK(versionsOfApplication(world) == "2222");
  CHECK(checkConverged(world) == Serving{});
  mustRun(world, deploy("app", "3"));
  CHECK(world.running("app-web") == Serving{"host1 3"});
  CHECK(checkConverged(world) == Serving{});
}

TEST_CASE("application: a canary stays until a deploy finishes it or a rollback ends it") {
  World world = worldOfApplication();
  for (const Command& command :
       {canaryOf("3"), sync(), apply(), restart("app-web"), canaryOf("3")}) {
    mustRun(world, command);
    CHECK_MESSAGE(versionsOfApplication(world) == "3222", command.text);
    CHECK(ops::openKindOf(world.desired("app-web")) == ops::OpenKind::kCanary);
  }
  World ended = world;
  mustRun(ended, rollback("app"));
  CHECK(versionsOfApplication(ended) == "2222");
  mustRun(world, deploy("app", "3"));
  CHECK(versionsOfApplication(world) == "3333");
  for (const World* one : {&world, &ended}) {
    CHECK(one->desired("app-web").rolling_to.empty());
    CHECK(checkConverged(*one) == Serving{});
  }
}

}  // namespace
}  // namespace cctl::opsim
