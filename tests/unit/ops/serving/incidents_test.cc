// `scale`, the drain of an instance and `rollback --interrupt`. The sweep and `cluster_sim
// incidents` inject the faults; these cases pin what lasts, what is refused, and the advice.
#include <doctest/doctest.h>

#include "ops/serving/serving.h"
#include "sim/ops/invariants.h"
#include "sim/ops/scenarios.h"
#include "sim/ops/serving_sweep.h"

namespace cctl::opsim {
namespace {

void checkRefused(World& world, const Command& command, const std::string& advice) {
  const std::string before = world.read("desired/svc").value.text;
  const Outcome outcome = run(world, command);
  INFO(command.text, "\n", outcome.text());
  CHECK(outcome.was_refused);
  CHECK(outcome.text().contains(advice));
  CHECK(world.read("desired/svc").value.text == before);
}

World withCount(int count, const std::string& more = "") {
  World world;
  world.putService("svc", fmt::format("{{group: everywhere, count: {}}}", count), more);
  for (const char* version : {"2", "1"}) mustRun(world, deploy("svc", version));
  return world;
}

TEST_CASE("incidents: a count lasts through deploys and rollbacks, until a reset or an edit") {
  World world = withCount(2);
  const auto count = [&] { return world.serving("svc").size(); };
  mustRun(world, scale("svc", 4));
  for (const Command& command : {deploy("svc", "2"), rollback("svc"), apply(), sync()}) {
    mustRun(world, command);
    CHECK_MESSAGE(count() == 4, command.text);
  }
  CHECK(run(world, deploy("svc", "3-crash")).verdict == Verdict::kRolledBack);
  CHECK(count() == 4);
  mustRun(world, scale("svc", std::nullopt));
  CHECK(count() == 2);
  CHECK(!world.desired("svc").scale);

  mustRun(world, scale("svc", 5));
  world.editFile("services/svc.yaml", "count: 2", "count: 3");
  mustRun(world, apply());
  CHECK(count() == 3);
  CHECK(!world.desired("svc").scale);
  CHECK(checkConverged(world).empty());
}

TEST_CASE("incidents: scale leaves the other instances and the target of a rollback alone") {
  World world = withCount(2);
  const Endpoint first = world.endpoints("svc").front();
  const int pid = world.answering(first)->pid;
  world.editFile("services/svc.yaml", "health: {", "env: {UNAPPLIED: yes}\nhealth: {");
  mustRun(world, scale("svc", 3));
  CHECK(world.answering(first)->pid == pid);
  CHECK(!world.answering(world.endpoints("svc").back())->spec->env.contains("UNAPPLIED"));
  mustRun(world, rollback("svc"));
  CHECK(world.desired("svc").version == "2");
}

TEST_CASE("incidents: a lower count keeps the instances that serve") {
  World world = withCount(4);
  mustRun(world, stop("svc/0"));
  mustRun(world, scale("svc", 2));
  CHECK(world.serving("svc").size() == 2);
  for (const Command& command : {deploy("svc", "2"), scale("svc", std::nullopt)})
    mustRun(world, command);
  CHECK(world.serving("svc").size() == 4);
  CHECK(checkConverged(world).empty());
}

TEST_CASE("incidents: a stopped service stays stopped when its count rises") {
  World world = withCount(2);
  mustRun(world, stop("svc"));
  mustRun(world, scale("svc", 3));
  CHECK(world.running("svc").empty());
  world.editFile("services/svc.yaml", "count: 2", "count: 4");
  mustRun(world, deploy("svc", "2"));
  CHECK(world.running("svc").empty());
  mustRun(world, start("svc"));
  CHECK(world.serving("svc").size() == 4);
}

TEST_CASE("incidents: scale refuses what has no count, and keeps the stated minimum") {
  World listed = baseWorld();
  checkRefused(listed, scale("svc", 3), "'clusterctl apply svc'");
  World stateful = withCount(1, "stateful: true\n");
  checkRefused(stateful, scale("svc", 2), "'clusterctl apply svc'");
  World world;
  putReplicated(world, "{group: everywhere, count: 3}", "auto", "min_serving: 2,");
  checkRefused(world, scale("svc", 4), "'clusterctl deploy svc");
  mustRun(world, deploy("svc", "1"));
  checkRefused(world, scale("svc", 1), "min_serving");
}

TEST_CASE("incidents: a drained instance keeps its process, and the last one is not drained") {
  World world = withCount(2);
  const Endpoint first = world.endpoints("svc").front();
  const int pid = world.answering(first)->pid;
  mustRun(world, drainInstance("svc/0"));
  mustRun(world, sync());
  CHECK(ops::isDrained(world.endpoints("svc"), 0));
  checkRefused(world, drainInstance("svc/1"), "--allow-degraded");
  mustRun(world, undrainInstance("svc/0"));
  CHECK(world.endpoints("svc").front().state == EndpointState::kReady);
  CHECK(world.answering(first)->pid == pid);
}

TEST_CASE("incidents: a drained client follows its dependency only when it returns") {
  for (const std::string action : {"restart", "reload"})
    for (const Command& back : {undrainInstance("front/0"), restart("front/0")}) {
      INFO(action, ", ", back.text);
      World world = withCount(2);
      putDependent(world, "front", "{hosts: [host2, host3]}", "svc", action);
      mustRun(world, deploy("front", "1"));
      const Endpoint first = world.endpoints("front").front();
      const int pid = world.answering(first)->pid;
      mustRun(world, drainInstance("front/0"));
      mustRun(world, scale("svc", 3));
      mustRun(world, sync());
      CHECK(ops::isDrained(world.endpoints("front"), 0));
      CHECK(world.answering(first)->pid == pid);
      mustRun(world, back);
      CHECK(world.endpoints("front").front().state == EndpointState::kReady);
      CHECK(checkConverged(world) == Violations());
    }
}

TEST_CASE("incidents: an interruption at any step restores the version before the rollout") {
  World base = withCount(3);
  SUBCASE("without hooks") {}
  SUBCASE("with hooks") {
    base.editFile("services/svc.yaml", "health: {",
                  "hooks: {pre_deploy: [/bin/sh], post_deploy: [/bin/sh]}\nhealth: {");
  }
  checkRefused(base, interruptRollout("svc"), "no rollout is running");
  size_t interrupted = 0;
  size_t too_late = 0;  // the rollout had only its records left to write
  for (size_t at = 1;; ++at) {
    World world = base;
    size_t effects = 0;
    Outcome interruption;
    RunOptions options;
    options.before_effect = [&](Process& process, const Effect& effect) {
      if (effect.changes && ++effects == at)
        interruption = process.yieldTo(interruptRollout("svc"));
    };
    const Outcome rollout = run(world, deploy("svc", "3"), options);
    if (effects < at) break;
    INFO("effect ", at, "\n", rollout.text());
    CHECK(rollout.violations.empty());
    CHECK((interruption.done() || interruption.was_refused));
    CHECK((interruption.done() || rollout.done()));
    CHECK((rollout.done() || rollout.error.value_or(Error()).code == Code::kRolledBack));
    too_late += interruption.done() && rollout.done() ? 1U : 0U;
    interrupted += interruption.done() ? 1U : 0U;
    CHECK(world.desired("svc").version == (interruption.done() ? "1" : "3"));
    CHECK(checkConverged(world) == Violations());
  }
  CHECK(interrupted > 10);
  CHECK(too_late <= 3);
}

TEST_CASE("incidents: a rollback that meets a rollout names the option") {
  World world = withCount(2);
  Outcome waiting;
  const Outcome rollout =
      run(world, deploy("svc", "3"),
          atEffect("start", [&](Process& process) { waiting = process.yieldTo(rollback("svc")); }));
  CHECK(rollout.done());
  REQUIRE(waiting.error);
  CHECK(waiting.error->code == Code::kLocked);
  CHECK(waiting.error->message.contains("'clusterctl rollback svc --interrupt'"));
}

}  // namespace
}  // namespace cctl::opsim
