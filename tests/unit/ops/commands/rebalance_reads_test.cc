#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include "ops/commands/rebalance.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

// How often a dry run reads a pinned service, while it plans to move one instance of each other.
int readsOfBystander(size_t moved_services) {
  World world(2);
  mustRun(world, drain("host2"));
  world.putService("bystander", "{hosts: [host1]}");
  mustRun(world, deploy("bystander", "1"));
  for (size_t i = 0; i < moved_services; ++i) {
    const std::string name = fmt::format("moved{}", i);
    world.putService(name, "{group: everywhere, count: 2}");
    mustRun(world, deploy(name, "1"));
  }
  mustRun(world, undrain("host2"));
  const Command dry_run{
      "rebalance --dry-run", [&](ops::Operation& operation) {
        ops::RebalanceRequest request;
        request.dry_run = true;
        CHECK(ops::rebalance(operation, request).value().planned.size() >= moved_services);
        return Report();
      }};
  int reads = 0;
  RunOptions options;
  options.before_effect = [&](Process&, const Effect& effect) {
    if (effect.op == "read" && effect.subject == "desired/bystander") ++reads;
  };
  run(world, dry_run, options);
  return reads;
}

TEST_CASE("rebalance: the checks of a round share one read of all services") {
  const int with_two = readsOfBystander(2);
  CHECK(with_two > 0);
  CHECK(readsOfBystander(8) == with_two);
}

}  // namespace
}  // namespace cctl::opsim
