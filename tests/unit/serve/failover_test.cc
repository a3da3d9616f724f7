// Failover as a whole operation, in the simulator.
#include "ops/engine/reconcile.h"

#include <doctest/doctest.h>

#include "model/place/relocation.h"
#include "ops/core/lost_instances.h"
#include "ops/queries/outages.h"
#include "sim/ops/invariants.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

using Texts = std::vector<std::string>;

Command onRegisters(const std::function<Result<void>(registry::Registers&)>& work) {
  return {"registers", [work](ops::Operation& operation) -> Report {
            const Result<void> done = work(operation.registers);
            return done ? Report{} : Report{Verdict::kFailed, done.error()};
          }};
}

void loseHost(World& world, int number) {
  world.host(number).powerOff();
  mustRun(world, onRegisters([&](registry::Registers& registers) {
            return ops::markDown(registers, HostName(world.host(number).name), {},
                                 [] { return true; })
                .transform([](bool) {});
          }));
}

// As the leader of `term` runs it.
Command failOverAs(uint64_t term, const World& world, ops::FailoverOutcome* result = nullptr) {
  ops::RepairPolicy policy{
      {{ops::Wrong::kLost, ops::Wrong::kOrphan, ops::Wrong::kUnpublished}, true}, "failover"};
  std::map<HostName, ops::Loss> lost;
  for (const auto& [name, host] : world.hosts) {
    if (!host.powered) lost[HostName(name)].silence = Millis(60'000);
    for (const auto& [ref, instance] : host.instances)
      for (const auto& [number, generation] : instance.generations)
        if (generation.spec)
          policy.failover.seen_specs[generation.spec->version] = generation.spec->spec_digest;
  }
  policy.complete = [lost](ops::Snapshot& snapshot) { snapshot.lost = lost; };
  return {"failover", [=](ops::Operation& operation) -> Report {
            operation.identity.term = term;
            operation.fleet.begin(ops::allHosts(operation.inventory()), ops::Need::kShim);
            const auto outcome = ops::lockAndReconcile(operation, ServiceName("svc"), policy);
            if (outcome && result != nullptr) *result = outcome->failover;
            return outcome ? Report{} : Report{Verdict::kFailed, outcome.error()};
          }};
}

// svc/0 runs on host4 and svc/1 on host5. The registry is on other hosts.
World failoverWorld(const std::string& more = "failover: true\n") {
  World world(7);
  world.editFile("cluster.yaml", "groups: {",
                 "groups: {old: [host4, host5, host6], new: [host4, host5, host7], ");
  world.putService("svc", "{group: old, count: 2}", more);
  mustRun(world, deploy("svc", "1"));
  return world;
}

TEST_CASE(
    "failover: the replacement is published, dependants follow, and the old copy is removed") {
  World world = failoverWorld();
  putDependent(world, "front", "{hosts: [host1]}", "svc", "reload");
  mustRun(world, deploy("front", "1"));
  loseHost(world, 5);
  CHECK(run(world, failOverAs(1, world)).violations == Texts{});
  CHECK(world.serving("svc") == Texts{"host4 1", "host6 1"});
  for (const auto& [key, stored] : world.registers)  // 0.1.0 would report it as tampering
    if (key.starts_with("history/")) CHECK(!stored.value.text.contains("\"term\""));
  world.heal();
  REQUIRE(world.running("svc") == Texts{"host4 1", "host5 1", "host6 1"});
  mustRun(world, sync());
  CHECK(world.running("svc") == Texts{"host4 1", "host6 1"});
  CHECK(world.keysBelow("down/").empty());
  CHECK(checkConverged(world) == Texts{});
}

TEST_CASE("failover: a successor finishes a failover that was killed at any effect") {
  World lost = failoverWorld();
  loseHost(lost, 5);
  for (int at = 1, seen = 1; at <= seen; ++at) {
    CAPTURE(at);
    World world = lost;
    seen = 0;
    RunOptions options;
    options.before_effect = [&](Process& process, const Effect& effect) {
      if (effect.changes && ++seen == at) process.kill(false);
    };
    CHECK(run(world, failOverAs(1, world), options).violations == Texts{});
    if (seen >= at) seen = at + 1;
    const Millis killed = world.now;
    const Outcome successor = run(world, failOverAs(2, world));
    INFO(successor.text());
    CHECK(successor.done());
    CHECK(successor.violations == Texts{});
    CHECK(world.now - killed < ops::kLeaseDuration);
    world.heal();
    mustRun(world, sync());
    CHECK(world.serving("svc") == Texts{"host4 1", "host6 1"});
    CHECK(checkConverged(world) == Texts{});
  }
}

TEST_CASE("failover: a live lock is never broken, and a command waits for the leader's") {
  World world = failoverWorld();
  loseHost(world, 5);
  run(world, restart("svc/0"), atEffect("restart", [](Process& process) { process.kill(false); }));
  const Outcome blocked = run(world, failOverAs(1, world));
  CHECK(blocked.error.value_or(Error{}).code == Code::kLocked);
  world.now += ops::kLeaseDuration * 2;
  run(world, failOverAs(1, world),
      atEffect("start", [](Process& process) { process.kill(false); }));
  CHECK(run(world, restart("svc/0")).done());
}

TEST_CASE("failover: nothing moves without the key, the verdict or the operator's consent") {
  World world = failoverWorld();
  SUBCASE("the key is only in the inventory") {
    world = failoverWorld("");
    world.putService("svc", "{group: old, count: 2}", "failover: true\n");
    loseHost(world, 5);
  }
  SUBCASE("the registry has no verdict") { world.host(5).powerOff(); }
  SUBCASE("an operator stopped the instance") {
    mustRun(world, stop("svc/1"));
    loseHost(world, 5);
  }
  SUBCASE("failover is paused") {
    loseHost(world, 5);
    mustRun(world, onRegisters([](registry::Registers& registers) {
              return ops::updateFailoverSwitch(registers,
                                               [](auto& state) { state.paused_by = "me"; });
            }));
  }
  SUBCASE("the brake is on") {
    for (const int number : {3, 5, 7}) loseHost(world, number);
  }
  CHECK(run(world, failOverAs(1, world)).done());
  CHECK(world.running("svc") == Texts{"host4 1"});
}

TEST_CASE("failover: edits of the manifest are not applied") {
  World world = failoverWorld();
  world.putService("svc", "{group: new, count: 2}", "env: {CRASH: '1'}\n");
  loseHost(world, 5);
  mustRun(world, failOverAs(1, world));
  CHECK(world.serving("svc") == Texts{"host4 1", "host6 1"});
}

TEST_CASE("failover: during an unfinished rollout an instance keeps its published version") {
  World world = failoverWorld();
  run(world, deploy("svc", "2"), atStep("start", [](Process& process) { process.kill(); }, 2));
  REQUIRE(world.serving("svc") == Texts{"host4 2", "host5 1"});
  loseHost(world, 4);
  mustRun(world, failOverAs(1, world));
  CHECK(world.serving("svc") == Texts{"host6 2", "host5 1"});
}

TEST_CASE("failover: a replacement that fails is removed, and the placement stays") {
  World world = failoverWorld();
  loseHost(world, 5);
  world.programs = [](const auto&, const std::string&) { return Behavior::kCrashes; };
  ops::FailoverOutcome outcome;
  mustRun(world, failOverAs(1, world, &outcome));
  CHECK(outcome.failures.size() == 1);
  CHECK(world.host(6).instances.empty());
  CHECK(world.desired("svc").placement.at(1) == "host5");
}

TEST_CASE("failover: two instances with a fixed port never get the same host") {
  World world(4);
  world.putService("svc", "{group: everywhere, count: 3}");
  Manifest manifest = *world.inventory()->findService(ServiceName("svc"));
  manifest.ports.front().fixed = 8080;
  const Placement placement = examplePlacement(*world.inventory(), manifest);
  const Placement lost(placement.begin() + 1, placement.end());
  const Occupancy empty;
  const FailoverTargets targets =
      chooseFailoverTargets({*world.inventory(), manifest, empty}, placement, lost);
  REQUIRE(targets.moves.size() == 1);
  CHECK(targets.moves.front().to.str() == "host4");
  CHECK(targets.stuck == Placement{lost.back()});
}

TEST_CASE(
    "failover: the brake needs three hosts and more than 40%, and a release covers only those") {
  const std::set<HostName> three = {HostName("a"), HostName("b"), HostName("c")};
  CHECK(ops::brakeReason({HostName("a"), HostName("b")}, 3, {}).empty());
  CHECK(ops::brakeReason(three, 8, {}).empty());
  CHECK_FALSE(ops::brakeReason(three, 7, {}).empty());
  CHECK(ops::brakeReason(three, 7, {"", {}, three}).empty());
  CHECK_FALSE(
      ops::brakeReason({HostName("a"), HostName("b"), HostName("d")}, 7, {"", {}, three}).empty());
}

TEST_CASE("failover: drained hosts do not count for the brake") {
  const std::set<HostName> three = {HostName("a"), HostName("b"), HostName("c")};
  CHECK_FALSE(ops::brakeReason(three, 6, {}).empty());
  CHECK(ops::brakeReason(three, 6, {}, {HostName("a")}).empty());
}

TEST_CASE("failover: a leader whose lease ends during the write leaves no host marked") {
  for (const int checks_that_pass : {0, 1, 2}) {
    World world;
    int checks = 0;
    mustRun(world, onRegisters([&](registry::Registers& registers) {
              return ops::markDown(registers, HostName("host3"), {},
                                   [&] { return checks++ < checks_that_pass; })
                  .transform([](bool) {});
            }));
    CHECK(world.keysBelow("down/").size() == (checks_that_pass == 2 ? 1 : 0));
  }
}

TEST_CASE("failover: without a leader, an outage names the command that moves the instances") {
  const World world = failoverWorld();
  const auto outages =
      ops::describeOutages(*world.inventory(), {}, {{ServiceName("svc"), world.desired("svc")}},
                           {HostName("host5"), HostName("host7")});
  REQUIRE(outages.size() == 1);
  CHECK(outages.front().notes == Texts{"svc/1: to move svc off host5, run 'clusterctl migrate svc "
                                       "--from host5 --skip-unreachable'"});
}

}  // namespace
}  // namespace cctl::opsim
