// What installed masters of older releases are not sent.
#include <doctest/doctest.h>

#include "model/config/master_service.h"
#include "model/reference/key_versions.h"
#include "sim/ops/installed_masters.h"

namespace cctl::opsim {
namespace {

TEST_CASE("version gate: each key, filter and value needs the release that brought it") {
  struct Row {
    std::string lines, what, too_old, since;
  };
  const std::vector<Row> rows = {
      {"connect: {db: db}", "connect", "0.2.0", "0.3.0"},
      {"processes: {one: {}}", "processes", "0.2.0", "0.3.0"},
      {"connect: {db: {service: db, ordered: false}}", "connect.db.ordered", "0.3.0", "0.4.0"},
      {"secrets_from: {env: ALL, format: yaml}", "secrets_from.format", "0.3.0", "0.4.0"},
      {"route: [{host: a.test}, {host: b.test, sticky: false}]", "route.sticky", "0.3.0", "0.4.0"},
      {"user: auto", "`user: auto`", "0.3.0", "0.4.0"},
      {"env: {URL: \"{{host.address | urlhost}}\"}", "urlhost", "0.3.0", "0.4.0"},
      {"image: true\nnetwork: host", "image", "0.3.0", "0.4.0"},
      {"image: true\nnetwork: host\nsetuid: true", "setuid", "0.4.0", "0.5.0"},
      {"stop: {signal: SIGRTMIN+3}", "name of a real-time signal", "0.4.0", "0.5.0"},
      {"env: {TMPDIR: \"{{tmp_dir}}\"}", "variable `tmp_dir`", "0.9.0", "0.10.0"},
  };
  for (const Row& row : rows) {
    INFO(row.lines);
    World world(1, "ingress: {hosts: host1}\n");
    world.putService("db", "{hosts: [host1]}");
    world.putService("web", "{hosts: [host1]}", row.lines + "\n");
    const auto inventory = world.inventory();
    const VersionedUses uses = versionedUsesOf(*inventory, inventory->services.rbegin()->second);
    CHECK(checkMastersAccept("", uses));
    CHECK(checkMastersAccept(row.since + "-0123456789ab", uses));
    const Result<void> refused = checkMastersAccept(row.too_old + "-0123456789ab", uses);
    REQUIRE_FALSE(refused);
    CHECK(refused.error().message.ends_with(row.what + "; run 'clusterctl serve --install' first"));
  }
}

TEST_CASE("version gate: masters are newer only by their release") {
  CHECK(areMastersNewer("0.10.0-0123456789ab", "0.9.0-ba9876543210"));
  for (const char* masters : {"", "0.8.0-ffffffffffff", "0.9.0-ffffffffffff"})
    CHECK_FALSE(areMastersNewer(masters, "0.9.0-0123456789ab"));
}

TEST_CASE("version gate: masters of 0.4.0 know only two networks") {
  for (const std::string network : {"private", "nat", "pasta"}) {
    World world(1, "");
    world.putFile("services/web.yaml",
                  "service: web\nimage: true\nplace: {hosts: [host1]}\nnetwork: " + network);
    const auto inventory = world.inventory();
    const VersionedUses uses = versionedUsesOf(*inventory, inventory->services.rbegin()->second);
    CHECK(checkMastersAccept("0.4.0", uses).has_value() == (network == "private"));
  }
}

TEST_CASE("version gate: the settings for visitors and deploy alerts need 0.5.0") {
  World world(1, "alerts: [{on: [deploy-failed], exec: [/bin/page]}]\n");
  world.putService("web", "{hosts: [host1]}");
  world.editFile("services/web.yaml", "drain: 1s", "errors: off");
  const auto inventory = world.inventory();
  for (const VersionedUses& uses :
       {versionedUsesOf(*inventory, inventory->services.begin()->second),
        versionedUsesOfCluster(*inventory)}) {
    CHECK_FALSE(checkMastersAccept("0.4.0-0123456789ab", uses));
    CHECK(checkMastersAccept("0.5.0-0123456789ab", uses));
  }
}

TEST_CASE("version gate: a key of cluster.yaml stops a deploy before its first change") {
  World world(1, "keep_releases: 3\n");
  world.putService("web", "{hosts: [host1]}");
  ops::Desired masters;
  masters.version = "0.3.0-0123456789ab";
  world.registers[std::string("desired/") + kMasterService] = {1, ops::encodeDesired(masters), {}};
  const Outcome outcome = run(world, deploy("web", "1"));
  CHECK(outcome.error.value().message.find("reject its keep_releases") != std::string::npos);
  CHECK(outcome.writes == 0);
}

TEST_CASE("version gate: masters that would ignore a pinned variable get a warning") {
  for (const std::string version : {"0.4.0", "0.5.0"}) {
    World world(1, "vars: {color: red}\n");
    world.host(1).features = currentFeatures();
    for (const char* service : {"web", "api"}) {
      world.putService(service, "{hosts: [host1]}", "env: {COLOR: \"{{vars.color}}\"}\n");
      mustRun(world, deploy(service, "1"));
    }
    installBundle(world);
    ops::Desired masters;
    masters.version = version + "-0123456789ab";
    world.registers[std::string("desired/") + kMasterService] = {
        1, ops::encodeDesired(masters), {}};
    world.editFile("cluster.yaml", "red", "blue");
    CHECK(run(world, deploy("web", "1")).warned("too old to keep") == (version == "0.4.0"));
  }
}

}  // namespace
}  // namespace cctl::opsim
