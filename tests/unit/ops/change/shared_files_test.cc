// Rollouts of services that keep files.
#include <doctest/doctest.h>

#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

TEST_CASE("shared files: the owner serves at every moment of a deploy that overlaps") {
  World world = withGuests("host1");
  RunOptions options;
  options.before_effect = [&](Process&, const Effect&) {
    const std::vector<std::string> serving = world.serving("shop-web");
    CHECK((serving.size() == 1 && serving.front() != "host1 dead"));
  };
  CHECK(run(world, deploy("shop", "2"), options).done());
  CHECK(run(world, deploy("shop", "3-crash"), options).verdict == Verdict::kRolledBack);
}

TEST_CASE("shared files: the only instance is published before it is observed") {
  World world;
  world.putService("db", "{hosts: [host1]}", "stateful: true\n");
  world.editFile("services/db.yaml", "observe: 0s, batch: 1, order: start-first",
                 "observe: 1m, batch: 1");
  mustRun(world, deploy("db", "1"));
  const Millis begun = world.now;
  Millis last_gap{0};
  RunOptions options;
  options.before_effect = [&](Process&, const Effect&) {
    CHECK(world.running("db").size() <= 1);
    if (world.serving("db").empty()) last_gap = world.now;
  };
  CHECK(run(world, deploy("db", "2"), options).done());
  CHECK(last_gap > begun);
  CHECK(world.now - last_gap > Millis(59'000));
}

TEST_CASE("shared files: a drain takes the guests along") {
  World world = withGuests("host1");
  mustRun(world, drain("host1"));
  const std::string home = world.running("shop-web").at(0);
  CHECK(home != "host1 1");
  CHECK(world.running("shop-jobs") == std::vector{home, home});
}

}  // namespace
}  // namespace cctl::opsim
