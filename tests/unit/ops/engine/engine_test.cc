// Decisions of whole operations, in the simulator.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "protocol/names_patch.h"
#include "sim/ops/invariants.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

using Lines = std::vector<std::string>;

World deployedWorld(const std::string& place = "{hosts: [host1, host2]}",
                    const std::string& more = "") {
  World world;
  world.putService("svc", place, more);
  mustRun(world, deploy("svc", "1"));
  return world;
}

void killNow(Process& process) { process.kill(); }

}  // namespace

TEST_CASE("engine: sync removes an orphan with a fencing token") {
  World world = deployedWorld("{group: everywhere, count: 2}");
  world.host(2).cut = true;
  run(world, migrate("svc/1", "host3", [](auto& request) { request.skip_unreachable = true; }));
  world.heal();
  REQUIRE(world.running("svc") == Lines{"host1 1", "host2 1", "host3 1"});
  CHECK(run(world, sync()).violations == Lines{});
  CHECK(world.running("svc") == Lines{"host1 1", "host3 1"});
}

TEST_CASE("engine: the warning about instances left on a host names no other service") {
  World world = deployedWorld("{group: everywhere, count: 2}");
  world.putService("front", "{hosts: [host1]}");
  world.host(2).cut = true;
  run(world, migrate("svc/1", "host3", [](auto& request) { request.skip_unreachable = true; }));
  const Outcome outcome = run(world, deploy("front", "1"));
  INFO(outcome.text());
  CHECK(outcome.warned("old processes might still be running"));
  CHECK_FALSE(outcome.warned("svc"));
}

TEST_CASE("engine: a reload of a dependent service carries a fencing token") {
  World world = deployedWorld();
  putDependent(world, "front", "{hosts: [host3]}", "svc", "reload");
  mustRun(world, deploy("front", "1"));
  CHECK(run(world, deploy("svc", "2")).violations == Lines{});
  CHECK(checkConverged(world) == Lines{});
}

TEST_CASE("engine: a start that is interrupted before its dependents follow reports that") {
  World world = deployedWorld();
  putDependent(world, "front", "{hosts: [host3]}", "svc", "reload");
  mustRun(world, deploy("front", "1"));
  mustRun(world, stop("svc/0"));
  const auto interrupt = [](Process& process) { process.interrupt(); };
  CHECK_FALSE(run(world, start("svc/0"), atStep("dependants", interrupt)).done());
}

TEST_CASE("engine: a paused move cannot start its target after its lock was taken over") {
  World world = deployedWorld("{group: everywhere, count: 2}");
  const Outcome outcome =
      run(world, migrate("svc/1", "host3"),
          atEffect("start", [](Process& process) { process.pauseFor(sync()); }));
  CHECK_FALSE(outcome.done());
  CHECK(world.running("svc") == Lines{"host1 1", "host2 1"});
}

TEST_CASE("engine: sync restores what a killed stop-first deploy had stopped") {
  World world = deployedWorld();
  world.editFile("services/svc.yaml", "start-first", "stop-first");
  run(world, deploy("svc", "2"), atStep("start", killNow));
  REQUIRE(world.serving("svc") == Lines{"host2 1"});
  mustRun(world, sync());
  CHECK(world.serving("svc") == Lines{"host1 1", "host2 1"});
  CHECK(checkConverged(world) == Lines{});
}

TEST_CASE("engine: a loopback-only version is rolled back if the old one answered") {
  World world = deployedWorld();
  SUBCASE("start-first") {}
  SUBCASE("stop-first") { world.editFile("services/svc.yaml", "start-first", "stop-first"); }
  CHECK(run(world, deploy("svc", "2-loopback")).verdict == Verdict::kRolledBack);
  CHECK(world.serving("svc") == Lines{"host1 1", "host2 1"});
}

TEST_CASE("engine: a silent port is a warning on a first deploy, and fine if it is local") {
  World world;
  world.putService("svc", "{hosts: [host1]}");
  const Outcome first = run(world, deploy("svc", "1-loopback"));
  CHECK((first.done() && first.warned("published address")));
  mustRun(world, deploy("svc", "2"));
  world.editFile("services/svc.yaml", "main: auto", "main: {local: true}");
  const Outcome local = run(world, deploy("svc", "3-loopback"));
  CHECK((local.done() && !local.warned("published address")));
}

TEST_CASE("engine: deploy lists the changes besides the version") {
  World world = deployedWorld("{hosts: [host1, host2]}", "env: {A: b}\n");
  const auto version_only = [](auto& request) { request.version_only = true; };
  mustRun(world, deploy("svc", "2", version_only));
  world.putService("svc", "{hosts: [host1]}");
  CHECK(run(world, deploy("svc", "3", version_only)).error.value().code == Code::kStalePlan);
  CHECK(world.serving("svc") == Lines{"host1 2", "host2 2"});
  const Outcome outcome = run(world, deploy("svc", "3"));
  CHECK((outcome.done() && outcome.warned("`env` is removed") && outcome.warned("`place` was")));
}

TEST_CASE("engine: a deploy warns of a host without a boot hook") {
  World world = deployedWorld();
  world.host(2).boot_hook_problem = "cron refuses this user";
  CHECK(run(world, deploy("svc", "2")).warned("host2: services will not start after a reboot"));
}

TEST_CASE("engine: unbootstrap withdraws first, and publishes again if the host was not cleared") {
  World world = deployedWorld();
  Lines meanwhile;
  run(world, unbootstrap("host2", [&] {
        meanwhile = world.serving("svc");
        return false;
      }));
  CHECK(meanwhile == Lines{"host1 1"});
  CHECK(world.serving("svc") == Lines{"host1 1", "host2 1"});
}

TEST_CASE("engine: a restart does not send the endpoints of unrelated services") {
  World world(20);
  world.putService("svc", "{hosts: [host1, host2]}");
  mustRun(world, deploy("svc", "1"));
  const size_t alone = run(world, restart("svc/0")).bytes_sent;
  world.putService("other", "{group: everywhere, per_host: 10}");
  mustRun(world, deploy("other", "1"));
  REQUIRE(world.serving("other").size() == 200);
  CHECK(run(world, restart("svc/0")).bytes_sent <= alone * 12 / 10);
}

TEST_CASE("engine: a change to a large service reaches the hosts as a patch") {
  World world(10);
  world.putService("svc", "{group: everywhere, per_host: 10}");
  mustRun(world, deploy("svc", "1"));
  const auto pushedByRestart = [&] {
    size_t bytes = 0;
    RunOptions options;
    options.tamper = [&](Json& request) {
      if (request.value("op", "").starts_with("names-")) bytes += request.dump().size();
      return true;
    };
    REQUIRE(run(world, restart("svc/0"), options).done());
    return bytes;
  };
  const size_t list_for_all = world.host(1).names.at("svc").endpoints.text.size() * 10;
  CHECK(pushedByRestart() < list_for_all / 10);

  // The patch does not fit this list, so the host must get the whole one.
  std::string& list = world.host(3).names.at("svc").endpoints.text;
  list.replace(list.rfind("ready"), 5, "draining");
  mustRun(world, stop("svc/1"));
  CHECK(world.host(3).names.at("svc").endpoints == world.host(4).names.at("svc").endpoints);
  CHECK(world.host(3).names.at("svc").revision == world.registers.at("endpoints/svc").revision);
}

TEST_CASE("engine: a restart asks each host for its status, not each instance") {
  const auto statusRequests = [](int per_host) {
    World world(2);
    world.putService("svc", fmt::format("{{group: everywhere, per_host: {}}}", per_host));
    mustRun(world, deploy("svc", "1"));
    int count = 0;
    RunOptions options;
    options.tamper = [&](Json& request) {
      count += request.at("op") == "status" ? 1 : 0;
      return true;
    };
    REQUIRE(run(world, restart("svc/0"), options).done());
    return count;
  };
  CHECK(statusRequests(20) == statusRequests(2));
}

TEST_CASE("engine: nothing is deployed while the registry is older than the hosts") {
  World world = deployedWorld();
  const auto backup = world.registers.at("endpoints/svc");
  mustRun(world, restart("svc"));
  world.registers.at("endpoints/svc") = backup;
  const Outcome outcome = run(world, deploy("svc", "2"));
  CHECK(outcome.text().contains("registry recover"));
  CHECK_FALSE(outcome.done());
  CHECK(world.serving("svc") == Lines{"host1 1", "host2 1"});
}

}  // namespace cctl::opsim
