#include "ops/plan/selection.h"

#include <doctest/doctest.h>

#include "ops/plan/desired_edits.h"

namespace cctl::ops {
namespace {

Inventory twoHostInventory() {
  Inventory inventory;
  for (const char* name : {"host1", "host2"}) inventory.hosts[HostName(name)] = {};
  return inventory;
}

}  // namespace

TEST_CASE("selection: a restart skips stopped instances and hosts that left the inventory") {
  const ServiceName web("web");
  Desired desired;
  desired.placement = {{0, "host1"}, {1, "host2"}, {2, "host9"}};
  desired.held[1] = {"alice", {}};
  const Selection restart = selectPlaced({{}, {}, true}, twoHostInventory(), web, desired);
  CHECK(restart.placed == Placement{{{web, 0}, HostName("host1")}});
  CHECK(restart.held == std::vector<InstanceId>{{web, 1}});
  CHECK(restart.homeless == Placement{{{web, 2}, HostName("host9")}});
  const Selection start =
      selectPlaced({{}, HostName("host2"), false}, twoHostInventory(), web, desired);
  CHECK(start.placed == Placement{{{web, 1}, HostName("host2")}});
}

TEST_CASE("removal: only hosts that were not cleared stay in the desired state") {
  Snapshot snapshot;
  snapshot.desired.placement = {{0, "host1"}, {1, "host9"}};
  snapshot.desired.left_on = {"host2"};
  CHECK(hostsWithInstances(twoHostInventory(), snapshot) ==
        std::vector{HostName("host1"), HostName("host2")});
  keepOnly({HostName("host2")}).apply(snapshot.desired);
  CHECK(snapshot.desired.left_on == std::set<std::string>{"host2"});
  CHECK(snapshot.desired.placement.empty());
  keepOnly({}).apply(snapshot.desired);
  CHECK(snapshot.desired.left_on.empty());
}

}  // namespace cctl::ops
