#include <doctest/doctest.h>

#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

using RunningOn = std::vector<std::string>;

// Each host has 4 GiB.
Outcome deployLimited(World& world, const std::string& service, const std::string& place,
                      int gibibytes) {
  world.putService(service, place, fmt::format("limits: {{memory: {}G}}\n", gibibytes));
  Outcome outcome = run(world, deploy(service, "1"));
  REQUIRE(outcome.done());
  return outcome;
}

TEST_CASE("memory: new instances prefer a host where the limits fit, even to a better spread") {
  World world;
  deployLimited(world, "big", "{hosts: [host1, host2]}", 3);
  CHECK_FALSE(deployLimited(world, "svc", "{group: everywhere, count: 2}", 2).warned("memory"));
  CHECK(world.running("svc") == RunningOn{"host3 1", "host3 1"});

  world.editFile("services/svc.yaml", "count: 2", "count: 3");
  const Outcome scaled = run(world, apply());
  CHECK(scaled.done());
  CHECK(scaled.warned("host1: has 4.0 GiB of memory"));
  CHECK(world.running("svc") == RunningOn{"host1 1", "host3 1", "host3 1"});
}

TEST_CASE("memory: an instance that no longer fits stays where it runs") {
  World world;
  deployLimited(world, "svc", "{group: everywhere, count: 1}", 2);
  CHECK(deployLimited(world, "big", "{hosts: [host1]}", 3).warned("add up to 5.0 GiB"));
  mustRun(world, deploy("svc", "2"));
  CHECK(world.running("svc") == RunningOn{"host1 2"});
}

TEST_CASE("memory: a deployed limit counts although its manifest was edited") {
  World world(2);
  deployLimited(world, "big", "{hosts: [host1]}", 3);
  deployLimited(world, "small", "{hosts: [host2], per_host: 2}", 1);
  world.editFile("services/big.yaml", "3G", "1G");
  deployLimited(world, "svc", "{group: everywhere, count: 1}", 2);
  CHECK(world.running("svc") == RunningOn{"host2 1"});
}

TEST_CASE("memory: the services of a drained host do not all take the same room") {
  World world(4);
  world.host(2).memory = uint64_t{1} << 30;
  for (const std::string service : {"one", "two"}) {
    deployLimited(world, service, "{group: everywhere, count: 1}", 3);
    mustRun(world, migrate(service + "/0", "host1"));
  }
  mustRun(world, drain("host1"));
  CHECK(world.running("one") == RunningOn{"host3 1"});
  CHECK(world.running("two") == RunningOn{"host4 1"});
}

TEST_CASE("memory: a raised limit warns once, names a move that fits, and moves nothing") {
  World world(2);
  deployLimited(world, "svc", "{group: everywhere, count: 1}", 1);
  world.host(2).memory = uint64_t{16} << 30;
  world.editFile("services/svc.yaml", "1G", "6G");
  const Outcome raised = run(world, apply());
  CHECK(raised.done());
  CHECK(raised.warnings.size() == 1);
  CHECK(raised.warned("host1: has 4.0 GiB of memory"));
  CHECK(raised.warned("'clusterctl migrate svc/0 --to host2'"));
  CHECK(world.running("svc") == RunningOn{"host1 1"});
  CHECK_FALSE(run(world, deploy("svc", "2")).warned("memory"));

  world.editFile("services/svc.yaml", "6G", "5G");
  CHECK_FALSE(run(world, apply()).warned("memory"));
}

TEST_CASE("memory: apply keeps the hosts of a saved plan, which a new plan would not choose") {
  World world(2);
  world.host(2).memory = uint64_t{16} << 30;
  deployLimited(world, "svc", "{group: everywhere, count: 2}", 1);
  world.editFile("services/svc.yaml", "count: 2", "count: 3");
  World unsaved = world;
  mustRun(unsaved, apply());
  CHECK(unsaved.desired("svc").placement.at(2) == "host2");
  const ServiceName service("svc");
  mustRun(world, applyWith([&](ops::ApplyRequest& request) {
            request.approved[service] = {{{service, 2}, HostName("host1")}};
          }));
  CHECK(world.desired("svc").placement.at(2) == "host1");
}

TEST_CASE("disks: a service without limits avoids a full disk, and warns if it cannot") {
  World world;
  world.host(1).disk_free = world.host(2).disk_free = uint64_t{100} << 20;
  world.putService("svc", "{group: everywhere, count: 1}");
  CHECK_FALSE(run(world, deploy("svc", "1")).warned("disk"));
  CHECK(world.running("svc") == RunningOn{"host3 1"});
  const Outcome drained = run(world, drain("host3"));
  CHECK(drained.done());
  CHECK(drained.warned("host1: its disk is full"));
}

TEST_CASE("a drain, also one that is refused, keeps the list of what has to return") {
  World world;
  world.putService("svc", "{group: everywhere, count: 1}");
  world.putService("pinned", "{hosts: [host1]}");
  mustRun(world, deploy("svc", "1"));
  mustRun(world, drain("host1"));
  mustRun(world, undrain("host1"));
  mustRun(world, deploy("pinned", "1"));
  CHECK_FALSE(run(world, drain("host1")).done());
  mustRun(world, undrain("host1", true));
  CHECK(world.running("svc") == RunningOn{"host1 1"});
}

}  // namespace
}  // namespace cctl::opsim
