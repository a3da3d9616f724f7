// The manifest key `connect`.
#include "model/render/links.h"

#include <doctest/doctest.h>

#include "inventory_fixture.h"
#include "model/config/spec.h"
#include "model/place/occupancy.h"
#include "model/render/render.h"

namespace cctl::links_test {
namespace {

using namespace std::chrono_literals;

LoadedInventory loadWith(const std::string& lines) {
  MemoryFiles files({{"inv/cluster.yaml", std::string(fixture::kCluster)}});
  const auto add = [&](const std::string& name, const std::string& keys) {
    files.put("inv/services/" + name + ".yaml", "service: " + name + "\nrun: [/bin/x]\n" + keys);
  };
  add("db", "place: {group: solvers}\nstateful: true\nports: {sql: auto}");
  add("shards", "place: {group: solvers, count: 3}\nstateful: true\nports: {main: auto}");
  add("api", "place: {group: solvers}\nports: {http: auto, admin: auto, debug: {local: true}}");
  add("dns", "place: {group: solvers}\nports: {udp: {protocol: udp}, tcp: auto}");
  add("idle", "place: {group: solvers}");
  add("app", "place: {group: solvers}\n" + lines);
  return loadInventory(files, "inv");
}

const Manifest& appOf(const LoadedInventory& loaded) {
  REQUIRE(fixture::textOf(loaded.problems) == "");
  return loaded.inventory->services.at(ServiceName("app"));
}

TEST_CASE("links: both forms are read, imply depends_on, and survive in a spec") {
  const LoadedInventory loaded = loadWith(
      "depends_on: [db]\n"
      "connect: {db: db, shard: {service: shards, instance: 2, wait: 2m}, "
      "admin: {service: api, port: admin}}");
  const Spec spec =
      parseSpec(canonicalSpec(*loaded.inventory, appOf(loaded), Version("1"))).value();
  const std::vector<ServiceLink>& links = spec.manifest.links;
  REQUIRE(links.size() == 3);
  CHECK((links[0].name == "admin" && links[0].target.str() == "api" && links[0].port == "admin"));
  CHECK((links[1].name == "db" && !links[1].instance && links[1].wait == 30s));
  CHECK((links[2].instance == 2 && links[2].wait == 2min));
  CHECK(spec.manifest.depends_on ==
        std::vector{ServiceName("db"), ServiceName("api"), ServiceName("shards")});
}

TEST_CASE("links: a chosen port is a fixed port that the instances on one host share") {
  const LoadedInventory loaded = loadWith("connect: {x: {service: db, local_port: 81}}");
  const Footprint footprint = footprintOf(appOf(loaded));
  CHECK(footprint.ports == std::vector<FixedPort>{{81}});
  CHECK(footprint.shares_ports);
  CHECK_FALSE(combined(footprint, {.ports = {{82}}}).shares_ports);
}

TEST_CASE("links: a wrong one is one error on its line") {
  const std::pair<const char*, const char*> cases[] = {
      {"connect: [db]", "connect: a list where a map"},
      {"connect: {a.b: db}", "\"a.b\" is not a link's name"},
      {"connect: {x: {port: sql}}", "connect.x.service is missing"},
      {"connect: {x: {service: db, wait: 0s}}", "connect.x.wait"},
      {"connect: {x: {service: db, instance: -1}}", "connect.x.instance"},
      {"connect: {x: {service: db, prot: sql}}", "did you mean \"port\"?"},
      {"connect: {x: shard}", "did you mean \"shards\"?"},
      {"connect: {x: idle}", "idle has no TCP port"},
      {"connect: {x: api}", "api has several ports: http, admin, debug"},
      {"connect: {x: {service: api, port: admn}}", "did you mean \"admin\"?"},
      {"connect: {x: {service: api, port: debug}}", "listens only on loopback"},
      {"connect: {x: {service: dns, port: udp}}", "dns has no TCP port \"udp\""},
      {"connect: {x: shards}", "would fork its data"},
      {"connect: {x: app}\nports: {main: auto}", "connect has a cycle: app → app"},
      {"connect: {x: app}\nports: {main: auto}", "`ordered: false`"},
      {"connect: {x: {service: db, local_port: 0}}", "connect.x.local_port"},
      {"connect: {x: {service: db, local_port: 21000}}", "lies in the pool"},
      {"connect: {x: {service: db, local_port: 81}}\nports: {a: 81}", "the service's own port a"},
      {"connect: {x: {service: db, local_port: 81}, y: {service: db, local_port: 81}}",
       "is also that of connect.x"},
      {"env: {A: '{{connect.db.port}}'}", "name that link in connect"},
      {"env: {A: '{{^connect.db}}{{connect.db.port}}{{/connect.db}}'}", "name that link"},
      {"env: {A: '{{#connect.db.prot}}{{/connect.db.prot}}'}\nconnect: {db: db}", "did you mean"},
  };
  for (const auto& one : cases) {
    const LoadedInventory loaded = loadWith(one.first);
    const std::string text = fixture::textOf(loaded.problems);
    INFO(text);
    CHECK(loaded.problems.size() == 1);
    CHECK(text.starts_with("inv/services/app.yaml:4:"));
    CHECK(text.contains(one.second));
  }
}

TEST_CASE("urlhost puts only an IPv6 address in brackets") {
  const LoadedInventory loaded = loadWith("env: {URL: 'http://{{host.address | urlhost}}:80'}");
  RenderInput input = sampleInput(*loaded.inventory, appOf(loaded));
  input.host_address = "fd00::1";
  CHECK(renderInstance(input)->env.at("URL") == "http://[fd00::1]:80");
  input.host_address = "10.0.0.1";
  CHECK(renderInstance(input)->env.at("URL") == "http://10.0.0.1:80");
}

TEST_CASE("links: an instance beyond the count is a warning") {
  const LoadedInventory loaded = loadWith("connect: {x: {service: shards, instance: 3}}");
  CHECK(loaded.problems.empty());
  CHECK(fixture::textOf(loaded.warnings).contains("instance 3 may not exist"));
}

TEST_CASE("links: the only TCP port and the only stateful instance are made explicit") {
  const LoadedInventory loaded = loadWith("connect: {db: db, dns: dns}");
  const std::vector<ServiceLink>& links = appOf(loaded).links;
  const ServiceLink db = resolveLink(links[0], *loaded.inventory, {}).value();
  CHECK((db.port == "sql" && db.instance == 0));
  const ServiceLink dns = resolveLink(links[1], *loaded.inventory, {}).value();
  CHECK((dns.port == "tcp" && !dns.instance));

  std::vector<Endpoint> after_a_gap(1);
  after_a_gap[0].instance = {ServiceName("db"), 2};
  CHECK(resolveLink(links[0], *loaded.inventory, after_a_gap).value().instance == 2);
  CHECK(resolveLink({"old", ServiceName("api")}, *loaded.inventory, {}).error().message ==
        "connect.old names no port, and api now has 3 TCP ports; name one and apply it");
}

}  // namespace
}  // namespace cctl::links_test
