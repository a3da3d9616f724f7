#include "ops/plan/ownership.h"

#include <doctest/doctest.h>

#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

std::string ownerAmong(const ops::DataCopies& copies) {
  const auto owner = ops::findDataOwner({ServiceName("db"), 0}, copies);
  return owner ? owner->value_or(HostName("none")).str() : "refused";
}

TEST_CASE("ownership: a copy that was written after the record makes the owner uncertain") {
  const HostName a("a");
  const HostName b("b");
  const WallTime early{Millis(1)};
  const WallTime late{Millis(2)};
  const ops::DataOwner last_known{a};
  CHECK(ownerAmong({.unreachable = {b}}) == "none");
  CHECK(ownerAmong({.unreachable = {b}, .may_have_data = true}) == "refused");
  CHECK(ownerAmong({.written = {{a, early}}}) == "a");
  CHECK(ownerAmong({.written = {{a, early}}, .unreachable = {b}}) == "refused");
  CHECK(ownerAmong({.written = {{a, early}, {b, late}}}) == "refused");
  CHECK(ownerAmong({last_known, {{a, late}, {b, early}}}) == "a");
  CHECK(ownerAmong({last_known, {{a, early}, {b, late}}}) == "refused");
  CHECK(ownerAmong({ops::DataOwner{a, late}, {{a, early}, {b, late}}}) == "a");
  CHECK(ownerAmong({ops::DataOwner{a, early}, {{a, early}, {b, late}}}) == "refused");
}

World worldWithDatabase(const std::string& place) {
  World world;
  world.putService("db", place);
  world.editFile("services/db.yaml", "order: start-first, drain: 1s}",
                 "drain: 1s}\nstateful: true");
  mustRun(world, deploy("db", "1"));
  return world;
}

TEST_CASE("ownership: a retired instance returns to its data, or the deploy is refused") {
  World world = worldWithDatabase("{group: all, count: 1}");
  mustRun(world, migrate("db/0", "host3"));
  mustRun(world, retire("db"));
  world.hosts.at("host3").cut = true;
  CHECK(run(world, deploy("db", "1")).error.value_or(Error{}).code == Code::kRefused);
  world.hosts.at("host3").cut = false;
  mustRun(world, deploy("db", "1"));
  CHECK(world.serving("db") == std::vector<std::string>{"host3 1"});

  mustRun(world, retire("db"));
  world.hosts.at("host3").cut = true;
  run(world, deploy("db", "1", [](ops::DeployRequest& request) { request.without_data = true; }));
  CHECK(world.serving("db") == std::vector<std::string>{"host1 1"});
}

TEST_CASE("ownership: a host that returns to `place` gets the instance whose data it has") {
  World world = worldWithDatabase("{hosts: [host1, host2, host3]}");
  world.editFile("services/db.yaml", "[host1, host2, host3]", "[host1]");
  mustRun(world, apply());
  world.editFile("services/db.yaml", "[host1]", "[host1, host3]");
  mustRun(world, apply());
  CHECK(world.desired("db").placement == std::map<int, std::string>{{0, "host1"}, {2, "host3"}});
}

}  // namespace
}  // namespace cctl::opsim
