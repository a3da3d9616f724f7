#include <doctest/doctest.h>

#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

World worldOfThreeMembers() {
  World world;
  world.putService("db", "{hosts: [host1, host2, host3]}");
  world.editFile("services/db.yaml", "order: start-first, drain: 1s}",
                 "drain: 1s}\nstateful: true");
  mustRun(world, deploy("db", "1"));
  return world;
}

TEST_CASE("members: a command warns if it ends the majority, unless it stops them all") {
  World world = worldOfThreeMembers();
  CHECK_FALSE(run(world, drain("host1", ops::OnStuck::kStop)).warned("majority"));
  for (const Command& command :
       {drain("host2", ops::OnStuck::kStop), stop("db/1"), restart("db/1")}) {
    World copy = world;
    CHECK_MESSAGE(run(copy, command).warned("no majority"), command.text);
  }
  CHECK_FALSE(run(world, stop("db")).warned("majority"));
}

TEST_CASE("members: a broken one goes first, so that the majority stays") {
  World world = worldOfThreeMembers();
  world.programs = [](const auto&, const auto&) { return Behavior::kNeverReady; };
  world.host(3).powerOff();
  world.heal();
  world.programs = behaviorByName;
  REQUIRE_FALSE(world.host(3).currentGeneration({"db", 2})->ready());
  for (const Command& command : {deploy("db", "2"), restart("db")}) {
    World copy = world;
    const Outcome outcome = run(copy, command);
    CHECK_MESSAGE(outcome.done(), outcome.text());
    CHECK_FALSE(outcome.warned("majority"));
  }
}

}  // namespace
}  // namespace cctl::opsim
