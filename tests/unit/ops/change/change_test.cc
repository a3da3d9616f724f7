// The stages of a change: rules that hold for every command.
#include <doctest/doctest.h>

#include <cstdlib>

#include "model/config/pinned_inputs.h"
#include "ops/masters/bundle_merge.h"
#include "protocol/runs.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

World changeWorld(int hosts = 3, const std::string& more = "") { return World(hosts, more); }

Command applyVersion(const std::vector<std::string>& services, const std::string& version) {
  return applyWith([&](ops::ApplyRequest& request) {
    for (const std::string& name : services)
      request.versions[ServiceName(name)] = World::release(name, version).info.version;
  });
}

TEST_CASE("change: a repeated apply runs the hook that has failed") {
  for (const std::string hooked : {"web", "system"}) {
    World world = changeWorld();
    world.putService("web", "{hosts: [host1]}");
    world.putFile("services/system.yaml",
                  "service: system\nrelease: none\nplace: {hosts: [host1]}\nrun: [/bin/sh]\n");
    world.editFile("services/" + hooked + ".yaml", "run:", "hooks: {post_deploy: [/bin/sh]}\nrun:");
    world.host(1).failing_hook = "post_deploy";
    for (int i = 0; i < 2; ++i) CHECK_FALSE(run(world, applyVersion({"web"}, "1")).done());
    CHECK(run(world, apply()).warned("post_deploy has not succeeded"));
    world.host(1).failing_hook.clear();
    mustRun(world, applyVersion({"web"}, "1"));
    CHECK(run(world, applyVersion({"web"}, "1")).writes == 0);
    CHECK(world.host(1).runs.size() == 3);
  }
}

TEST_CASE("change: the refusal of a later service comes before the first change") {
  World world = changeWorld();
  for (const char* service : {"api", "web"}) world.putService(service, "{group: all, count: 1}");
  mustRun(world, applyVersion({"api", "web"}, "1"));
  for (const char* instance : {"api/0", "web/0"}) mustRun(world, migrate(instance, "host1"));
  world.registers["release/web/2"] =
      world.registers["release/web/1"] = {9, {R"({"format":1,"digest":"other"})"}, {}};
  for (const Command& command : {applyVersion({"api", "web"}, "2"), drain("host1")}) {
    CHECK(run(world, command).error.value().code == Code::kRefused);
    CHECK(world.serving("api") == std::vector<std::string>{"host1 1"});
  }
}

TEST_CASE("change: a new application does not run the release of a service with a similar name") {
  World world = changeWorld();
  world.putService("shop-prototype", "{hosts: [host1]}");
  mustRun(world, deploy("shop-prototype", "1"));
  world.removeFile("services/shop-prototype.yaml");
  world.putService("shop", "{hosts: [host1]}", "processes: {site: {}}\n");
  mustRun(world, apply());
  CHECK(world.running("shop-site").empty());

  mustRun(world, deploy("shop", "2"));
  world.editFile("services/shop.yaml", "site:", "front:");
  mustRun(world, apply());
  CHECK(world.serving("shop-front") == std::vector<std::string>{"host1 2"});
}

TEST_CASE("change: a rollback needs neither a dead host nor another observation") {
  World world = changeWorld(4);
  world.putService("shop", "{hosts: [host1]}",
                   "env: {MODE: one}\nprocesses: {site: {}, report: {place: {hosts: [host4]}}}\n");
  mustRun(world, deploy("shop", "1"));
  world.editFile("services/shop.yaml", "MODE: one", "MODE: two");
  world.editFile("services/shop.yaml", "observe: 0s, batch: 1", "canary: 1, observe: 2m");
  mustRun(world, deploy("shop", "2"));
  world.editFile("services/shop.yaml", "MODE: two", "MODE: three");
  world.host(4).powerOff();
  const Outcome outcome =
      run(world, rollback("shop", "", [](auto& request) { request.skip_unreachable = true; }));
  CHECK(world.serving("shop-site") == std::vector<std::string>{"host1 1"});
  CHECK(world.desired("shop-report").version == "1");
  CHECK(!outcome.text().contains("observing"));
}

TEST_CASE("change: a host that keeps a copy of the spec is checked before it gets an instance") {
  World world = changeWorld();
  // A fake host confirms every fact of an offer, but has no such user when it is probed.
  world.putFile("services/tool.yaml",
                "service: tool\nplace: {group: all, count: 1}\nrun: [/bin/sh]\nuser: absent\n");
  mustRun(world, deploy("tool", "1"));
  world.host(2).releases = world.host(1).releases;
  REQUIRE(world.host(2).specs.size() == 1);
  CHECK(run(world, migrate("tool/0", "host2")).text().contains("absent"));
}

TEST_CASE("change: a rollback keeps a password, and names the routes that it changes") {
  ::setenv("CHANGE_STAFF", fmt::format("staff:$2y$05${:a<53}", "").c_str(), 1);
  World world = changeWorld(3, "ingress: {hosts: host2}\n");
  world.putService("shop", "{hosts: [host1]}", "route: {host: a.test}\n");
  mustRun(world, applyVersion({"shop"}, "1"));
  world.putService("shop", "{hosts: [host1]}",
                   "secrets: {staff: {env: CHANGE_STAFF}}\nroute: [{host: [a.test, b.test]}, "
                   "{host: a.test, path: /admin, basic_auth: '{{secret.staff}}'}]\n");
  mustRun(world, deploy("shop", "2"));
  ::unsetenv("CHANGE_STAFF");
  const Outcome outcome = run(world, rollback("shop"));
  REQUIRE_MESSAGE(outcome.done(), outcome.text());
  CHECK(outcome.text().contains("route b.test/ is removed"));
  const auto& routes = world.host(2).ingress.routes;
  REQUIRE(routes.size() == 2);
  for (const auto& route : routes) CHECK(route.options.users.empty() == (route.path == "/"));
}

TEST_CASE("change: a rollback does not pass a protected address to a process without a password") {
  ::setenv("CHANGE_ADMINS", fmt::format("staff:$2y$05${:a<53}", "").c_str(), 1);
  for (const std::string processes :
       {"site: {route: {host: a.test}}, admin: {route: {host: a.test, path: /admin, ",
        "site: {}, admin: {route: {host: a.test, "}) {
    World world = changeWorld(3, "ingress: {hosts: host2}\n");
    world.putService("shop", "{hosts: [host1]}",
                     "processes: {site: {route: {host: a.test}}, admin: {}}\n");
    mustRun(world, applyVersion({"shop"}, "1"));
    world.putService("shop", "{hosts: [host1]}",
                     "secrets: {staff: {env: CHANGE_ADMINS}}\nprocesses: {" + processes +
                         "basic_auth: '{{secret.staff}}'}}}\n");
    mustRun(world, deploy("shop", "2"));
    const Outcome outcome = run(world, rollback("shop"));
    CHECK_MESSAGE(outcome.text().contains("would lose its password"), outcome.text());
    CHECK(world.serving("shop-site") == std::vector<std::string>{"host1 2"});
  }
}

TEST_CASE("change: a password survives a rollback to a version without routes") {
  ::setenv("CHANGE_ADMINS", fmt::format("staff:$2y$05${:a<53}", "").c_str(), 1);
  World world = changeWorld(3, "ingress: {hosts: host2}\n");
  int version = 0;
  for (const char* route : {"route: {host: a.test}\n", "",
                            "secrets: {staff: {env: CHANGE_ADMINS}}\n"
                            "route: {host: a.test, basic_auth: '{{secret.staff}}'}\n"}) {
    world.putService("shop", "{hosts: [host1]}", route);
    mustRun(world, applyVersion({"shop"}, std::to_string(++version)));
  }
  for (const char* earlier : {"2", "1"}) mustRun(world, rollback("shop", earlier));
  CHECK_FALSE(world.host(2).ingress.routes.at(0).options.users.empty());
}

TEST_CASE("change: a rollback without a readiness check is observed briefly") {
  for (const std::string upgrade : {"", "upgrade: {observe: 2m}\n"}) {
    World world = changeWorld();
    world.putFile("services/worker.yaml",
                  "service: worker\nplace: {hosts: [host1]}\nrun: [/bin/sh]\n" + upgrade);
    for (const char* version : {"1", "2"}) mustRun(world, deploy("worker", version));
    const Outcome outcome = run(world, rollback("worker"));
    CHECK_MESSAGE(outcome.text().contains("observing"), outcome.text());
  }
}

TEST_CASE("change: a rollback from an outdated checkout keeps the members of a group") {
  World world = changeWorld();
  world.editFile("cluster.yaml", "groups: {", "groups: {front: [host1], ");
  world.putService("web", "{group: front, per_host: 1}");
  mustRun(world, deploy("web", "1"));
  world.editFile("cluster.yaml", "front: [host1]", "front: [host1, host2]");
  mustRun(world, deploy("web", "2"));
  world.editFile("cluster.yaml", "front: [host1, host2]", "front: [host1]");
  mustRun(world, rollback("web"));
  CHECK(world.serving("web") == std::vector<std::string>{"host1 1", "host2 1"});
}

TEST_CASE("change: pins keep a variable hidden and a host in its group") {
  World world(2, "vars: {mode: confidential}\nsecrets: [mode]\n");
  world.editFile("cluster.yaml", "groups: {", "groups: {front: [host1, host2], ");
  world.putService("web", "{group: front}", "env: {MODE: '{{vars.mode}}'}\n");
  const Inventory before = *world.inventory();
  world.editFile("cluster.yaml", "confidential}\nsecrets: [mode]", "plain}");
  world.editFile("cluster.yaml", "front: [host1, host2]", "front: [host1]");
  Inventory shared = *world.inventory();
  const ServiceName web("web");
  shared.pinned[web] = findPins(before, shared, web);
  const Inventory seen = withPins(shared, web);
  CHECK(seen.secrets.contains("mode"));
  CHECK(seen.groups == before.groups);
}

TEST_CASE("change: the masters keep the variables and templates of the other services") {
  World world(2, "vars: {color: red}\n");
  world.putFile("templates/shared", "old {{vars.color}}");
  for (const char* service : {"api", "web"})
    world.putService(service, "{group: all}", "config: [{template: shared, path: c}]\n");
  ops::Bundle bundle = ops::makeBundle(*world.inventory(), {}).value();
  const auto send = [&](const ops::Sent& sent, std::set<std::string> kept = {}) {
    const Inventory& own = *world.inventory();
    bundle = ops::mergeBundles(bundle, {own, ops::makeBundle(own, {}).value(),
                                        ops::sentFiles(own, sent), std::move(kept)})
                 .value();
  };
  const auto inputs_of = [&](const char* service) {
    const Inventory seen = withPins(ops::inventoryOfBundle(bundle).value(), ServiceName(service));
    return fmt::format("{:.3} {} {}", seen.templates.at("shared").text,
                       seen.vars.at("color").text(), seen.hosts.at(HostName("host2")).vars.size());
  };
  const ServiceName api("api"), web("web");
  world.editFile("cluster.yaml", "red", "blue");
  world.editFile("cluster.yaml", "host2: {}", "host2: {vars: {color: green}}");
  world.editFile("templates/shared", "old", "new");
  send({.services = {api}});
  send({});
  send({ops::CheckoutUse::kRestore, {api}, std::set{web}});
  CHECK(inputs_of("api") == "new blue 1");
  CHECK(inputs_of("web") == "old red 0");

  world.editFile("cluster.yaml", "blue", "gray");
  send({.services = {web}}, {ops::kClusterFile});
  CHECK(inputs_of("api") == "new blue 1");
  CHECK(inputs_of("web") == "new gray 1");
  send(ops::wholeCheckout());
  CHECK(bundle == ops::makeBundle(*world.inventory(), {}).value());
}

}  // namespace
}  // namespace cctl::opsim
