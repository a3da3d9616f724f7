#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include "ops/advice/remedies.h"
#include "ops/artifacts/retention.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

struct TwoProcesses {
  TwoProcesses() {
    world.putService("app", "{hosts: [host1]}",
                     "tags: [t0]\nprocesses: {web: {env: {W: a}}, worker: {env: {K: a}}}\n");
    for (const char* version : {"1", "2"}) mustRun(world, deploy("app", version));
  }

  void change(const std::string& from, const std::string& to) {
    world.editFile("services/app.yaml", from, to);
    mustRun(world, apply());
  }

  std::string running() {
    const auto web = world.host(1).currentGeneration({"app-web", 0})->spec;
    return web->version + web->env.at("W") +
           world.host(1).currentGeneration({"app-worker", 0})->spec->env.at("K");
  }

  ops::Remedies advice() const {
    const ops::Desired web = world.desired("app-web");
    const ops::Desired worker = world.desired("app-worker");
    return ops::forBadChange(
        {.service = ServiceName("app-web"), .desired = web, .siblings = {&worker}});
  }

  Command advised() const {
    return rollback("app", "", {}, advice().at(0).parameters.at("change"));
  }

  World world;
};

TEST_CASE_FIXTURE(TwoProcesses, "a rollback leaves the earlier change of another process alone") {
  change("W: a", "W: b");
  change("K: a", "K: b");
  mustRun(world, rollback("app"));
  CHECK(running() == "2ba");
  CHECK(run(world, rollback("app")).error.value().code == Code::kRefused);
  CHECK(running() == "2ba");
}

TEST_CASE_FIXTURE(TwoProcesses, "changes that a rollback keeps do not crowd out its target") {
  for (const bool of_setting : {false, true}) {
    if (of_setting) change("W: a", "W: b");
    for (size_t i = 0; i < ops::kMostGood + 2; ++i) change("tags: [t", "tags: [tt");
    CHECK(ops::versionsToKeep(world.desired("app-web"), {}, 1).contains("1"));
    mustRun(world, advised());
    CHECK(running() == "1aa");
  }
}

TEST_CASE_FIXTURE(TwoProcesses, "a named rollback acts once, and is refused after a newer change") {
  const Command page = advised();
  mustRun(world, page);
  CHECK(running() == "1aa");
  CHECK(advice().empty());
  const Outcome second = run(world, page);
  CHECK(second.done());
  CHECK(second.writes == 0);
  mustRun(world, deploy("app", "2"));
  CHECK(run(world, page).error.value().code == Code::kRefused);
  CHECK(running() == "2aa");
}

TEST_CASE_FIXTURE(TwoProcesses, "a failed fix does not stand in the way of a named rollback") {
  const Command page = advised();
  CHECK(run(world, deploy("app", "3-crash")).verdict == Verdict::kRolledBack);
  mustRun(world, page);
  CHECK(running() == "1aa");
}

TEST_CASE_FIXTURE(TwoProcesses, "a change records the names of its settings, and no value") {
  change("W: a", "W: confidential");
  CHECK(world.read("commits/app-web").value.text.contains(R"(["env.W"])"));
  for (const auto& stored : world.registers)
    CHECK_MESSAGE(!stored.second.value.text.contains("confidential"), stored.first);
}

TEST_CASE_FIXTURE(TwoProcesses, "the change of an older build can be undone, but is no advice") {
  for (const char* key : {"desired/app-web", "desired/app-worker"}) {
    Json stored = Json::parse(world.registers.at(key).value.text);
    stored["changes"]["seal"] = "of an earlier spec";
    world.registers.at(key).value = {stored.dump()};
  }
  CHECK(advice().empty());
  mustRun(world, rollback("app"));
  CHECK(running() == "1aa");
}

TEST_CASE_FIXTURE(TwoProcesses, "a change is not undone while one process still has it") {
  const Command page = advised();
  mustRun(world, rollback("app-web"));
  mustRun(world, page);
  CHECK(running() == "1aa");
  CHECK(world.desired("app-worker").version == "1");
  CHECK(run(world, page).writes == 0);
}

TEST_CASE_FIXTURE(TwoProcesses, "no rollback is advised for what it would not undo") {
  SUBCASE("the change of another process") { change("K: a", "K: b"); }
  SUBCASE("a variable of cluster.yaml") {
    world.editFile("cluster.yaml", "groups:", "vars: {mode: good}\ngroups:");
    change("W: a", "W: '{{vars.mode}}'");
    world.editFile("cluster.yaml", "good", "bad");
    mustRun(world, apply());
  }
  CHECK(advice().empty());
}

TEST_CASE_FIXTURE(TwoProcesses, "a rollback says when a hidden variable gets its earlier value") {
  change("W: a}", "W: revoked}, secrets: [W]");
  change("revoked", "rotated");
  CHECK(run(world, rollback("app")).warned("hidden variable W"));
}

TEST_CASE_FIXTURE(TwoProcesses, "a named rollback that has missed an instance can be repeated") {
  change("[host1]", "[host1, host2]");
  change("W: a", "W: b");
  const Command page = rollback(
      "app", "", [](auto& request) { request.skip_unreachable = true; },
      advice().at(0).parameters.at("change"));
  world.host(1).cut = true;
  CHECK_FALSE(run(world, page).done());
  world.heal();
  mustRun(world, page);
  CHECK(running() == "2aa");
  CHECK(run(world, page).writes == 0);
}

TEST_CASE("the marks of a closed rollout do not count") {
  ops::Desired desired;
  desired.version = "1";
  desired.rolling_by = "ann";
  desired.canary = "2 by ann";
  CHECK(ops::openKindOf(desired) == ops::OpenKind::kNone);
  desired.rolling_to = "2";
  CHECK(ops::openKindOf(desired) == ops::OpenKind::kCanary);
  desired.rolling_to = "1";
  CHECK(ops::openKindOf(desired) == ops::OpenKind::kDeploy);
  desired.moving[0] = "host2";
  CHECK(ops::openKindOf(desired) == ops::OpenKind::kMove);
  desired.rolling_back_to = "digest";
  CHECK(ops::openChangeOf(desired).spec == "digest");
  CHECK(ops::openChangeOf(desired).moves.size() == 1);
}

}  // namespace
}  // namespace cctl::opsim
