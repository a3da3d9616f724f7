#include <doctest/doctest.h>

#include <random>

#include "sim/ops/election.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

struct ThreeMembers {
  ThreeMembers() {
    putReplicaSet(world, "db", "{hosts: [host1, host2, host3]}",
                  "backup: {dump: [bin/server], load: [bin/server]}\n");
    mustRun(world, deploy("db", "1"));
  }

  FakeGeneration& member(int host) {
    FakeInstance& instance = world.host(host).instances.begin()->second;
    return instance.generations.at(instance.current);
  }
  void lag(int host) { member(host).lagging_pid = member(host).pid; }
  int epoch(int host) {
    return world.host(host).lineages[world.host(host).instances.begin()->first].epoch;
  }

  World world{4, "backups: {repository: /b, env: {RESTIC_PASSWORD_FILE: /p}}\n"};
};

TEST_CASE("replica set: the primary goes last, also if it changes during the rollout") {
  const ThreeMembers deployed;
  for (unsigned seed = 0; seed < 12; ++seed) {
    CAPTURE(seed);
    ThreeMembers replica_set = deployed;
    std::mt19937 random(seed);
    std::set<std::string> left{"host1", "host2", "host3"};
    if (seed % 3 == 0) replica_set.lag(3);
    RunOptions options;
    options.before_step = [&](Process&, std::string_view step) {
      if (step == "publish")
        for (auto turns = random() % 3; turns > 0; --turns) switchOver(replica_set.world);
    };
    options.before_effect = [&](Process&, const Effect& effect) {
      if (effect.op != "stop" && effect.op != "restart") return;
      if (seed % 3 == 0 && left.size() == 3) CHECK(effect.host == "host3");
      left.erase(effect.host);
      CHECK((left.empty() || effect.host != hostOfPrimary(replica_set.world, "db")));
      CHECK(replica_set.world.endpoints("db").size() == 3);
    };
    const Outcome outcome =
        run(replica_set.world, seed % 2 == 0 ? deploy("db", "2") : restart("db"), options);
    CHECK_MESSAGE(outcome.done(), outcome.text());
    CHECK(left.empty());
  }
}

TEST_CASE_FIXTURE(ThreeMembers,
                  "replica set: a former primary's late report does not decide the order") {
  REQUIRE(hostOfPrimary(world, "db") == "host1");
  member(3).primary_pid = member(3).pid;
  const Millis noticed_at = world.now + Millis(3'000);
  std::vector<std::string> order;
  RunOptions options;
  options.before_effect = [&](Process&, const Effect& effect) {
    if (world.now >= noticed_at) member(3).primary_pid = 0;
    if (effect.op == "stop" || effect.op == "restart") order.push_back(effect.host);
  };
  CHECK(run(world, restart("db"), options).done());
  CHECK(order == std::vector<std::string>{"host2", "host3", "host1"});
}

TEST_CASE_FIXTURE(ThreeMembers, "replica set: no command stops a member that the others need") {
  mustRun(world, stop("db/2"));
  for (const Command& command :
       {stop("db/1"), restart("db/0"), deploy("db", "2"), drain("host2", ops::OnStuck::kStop)}) {
    CAPTURE(command.text);
    World copy = world;
    CHECK(run(copy, command).error.value().code == Code::kRefused);
    CHECK(copy.running("db") == world.running("db"));
    mustRun(copy, {command.text, [&](ops::Operation& operation) {
                     operation.allows_degraded = true;
                     return command.run(operation);
                   }});
  }
  mustRun(world, stop("db"));
  CHECK(world.running("db").empty());
}

TEST_CASE_FIXTURE(ThreeMembers,
                  "replica set: a rollout stays open if a member fails in the middle") {
  const Outcome outcome =
      run(world, deploy("db", "2"), atStep("publish", [&](Process&) { lag(2); }));
  CHECK(outcome.error.value().code == Code::kPartial);
  CHECK(world.serving("db") == std::vector<std::string>{"host1 1", "host2 2", "host3 1"});
  mustRun(world, rollback("db"));
  CHECK(world.serving("db") == std::vector<std::string>{"host1 1", "host2 1", "host3 1"});
}

TEST_CASE_FIXTURE(
    ThreeMembers,
    "replica set: a new member starts without a restore, and can continue the backups") {
  for (auto& [name, host] : world.hosts) host.reaches_snapshot = true;
  world.editFile("services/db.yaml", "host3]", "host3, host4]");
  mustRun(world, apply());
  CHECK(epoch(4) == 1);
  world.host(4).cut = true;
  run(world, restoreData("db", "", [](auto&) {}));
  CHECK(std::pair(epoch(2), epoch(4)) == std::pair(3, 1));
  world.heal();
  mustRun(world, sync());
  CHECK(epoch(4) == 3);
}

TEST_CASE_FIXTURE(ThreeMembers,
                  "replica set: an empty one stays unpublished, wherever its deploy is killed") {
  putReplicaSet(world, "new", "{hosts: [host1, host2]}",
                "backup: {dump: [bin/server], load: [bin/server]}\n");
  for (auto& [name, host] : world.hosts) host.reaches_snapshot = true;
  for (const char* step : {"start", "publish", "record"}) {
    World copy = world;
    run(copy, deploy("new", "1"), atStep(step, [](Process& process) { process.kill(); }));
    run(copy, sync());
    run(copy, deploy("new", "1"));
    CHECK_MESSAGE(copy.endpoints("new").empty(), step);
    mustRun(copy, restoreData("new", "", [](auto&) {}));
    CHECK(copy.endpoints("new").size() == 2);
  }
}

TEST_CASE_FIXTURE(ThreeMembers,
                  "replica set: a start publishes the members before it waits for any") {
  mustRun(world, stop("db"));
  size_t published = 0;
  CHECK(run(world, start("db"),
            atEffect("start", [&](Process&) { published = world.endpoints("db").size(); }))
            .done());
  CHECK(published == 3);
}

constexpr const char* kWrongOnPrimary = "env: {REFUSE_STANDBYS: '1'}\nrun:";
constexpr Millis kLongStart{600'000};

void writeWrongSetting(World& world) {
  world.editFile("services/db.yaml", "start_timeout: 8s", "start_timeout: 10m");
  mustRun(world, apply());
  world.editFile("services/db.yaml", "run:", kWrongOnPrimary);
}

void checkReplicates(ThreeMembers& replica_set) {
  for (const int host : {1, 2, 3}) {
    CHECK(replica_set.member(host).ready());
    CHECK_FALSE(replica_set.member(host).spec->env.contains("REFUSE_STANDBYS"));
  }
  CHECK(replica_set.world.endpoints("db").size() == 3);
}

TEST_CASE_FIXTURE(ThreeMembers,
                  "replica set: an undo reaches a primary that refuses its standbys") {
  writeWrongSetting(world);
  const Millis began = world.now;
  const Outcome outcome = run(world, apply());
  CHECK_MESSAGE(outcome.error.value().code == Code::kRolledBack, outcome.text());
  CHECK(world.now - began < 2 * kLongStart);
  checkReplicates(*this);
}

TEST_CASE_FIXTURE(ThreeMembers,
                  "replica set: a rollout fails if its standbys lapse after the last start") {
  RunOptions options;
  options.before_step = [&, left = 3](Process&, std::string_view step) mutable {
    if (step != "publish" || --left != 0) return;
    for (const int host : {1, 2, 3})
      if (!member(host).isPrimary()) lag(host);
  };
  CHECK(run(world, deploy("db", "2"), options).error.value().code == Code::kRolledBack);
  CHECK(world.serving("db") == std::vector<std::string>{"host1 1", "host2 1", "host3 1"});
}

TEST_CASE("replica set: --allow-degraded reaches such a primary, wherever its rollout was killed") {
  ThreeMembers edited;
  writeWrongSetting(edited.world);
  for (int steps = 1; steps <= 13; ++steps)
    for (const Command& repair : {apply(), rollback("db")}) {
      CAPTURE(steps);
      CAPTURE(repair.text);
      ThreeMembers replica_set = edited;
      RunOptions options;
      options.before_effect = [left = steps](Process& process, const Effect& effect) mutable {
        if ((effect.op == "stop" || effect.op == "start" || effect.op == "prepare") && --left == 0)
          process.kill();
      };
      run(replica_set.world, apply(), options);
      replica_set.world.editFile("services/db.yaml", kWrongOnPrimary, "run:");
      const Millis began = replica_set.world.now;
      mustRun(replica_set.world, {repair.text, [&](ops::Operation& operation) {
                                    operation.allows_degraded = true;
                                    return repair.run(operation);
                                  }});
      CHECK(replica_set.world.now - began < kLongStart);
      checkReplicates(replica_set);
    }
}

TEST_CASE_FIXTURE(ThreeMembers,
                  "replica set: with a ready standby, an undo stops the primary last") {
  switchOver(world);
  REQUIRE(hostOfPrimary(world, "db") == "host2");
  std::vector<std::string> stopped;
  RunOptions options;
  options.before_effect = [&](Process&, const Effect& effect) {
    if (effect.op == "stop") stopped.push_back(effect.host);
    if (effect.op == "stop" && stopped.size() == 4)
      while (hostOfPrimary(world, "db") != "host3") switchOver(world);
  };
  CHECK(run(world, deploy("db", "2-crash1"), options).error.value().code == Code::kRolledBack);
  CHECK(stopped == std::vector<std::string>{"host1", "host3", "host2", "host2", "host1", "host3"});
}

TEST_CASE_FIXTURE(ThreeMembers, "replica set: two members may restart, but not become one") {
  world.editFile("services/db.yaml", ", host3]", "]");
  mustRun(world, apply());
  mustRun(world, restart("db"));
  world.editFile("services/db.yaml", ", host2]", "]");
  CHECK(run(world, apply()).error.value().code == Code::kRefused);
}

TEST_CASE_FIXTURE(ThreeMembers,
                  "replica set: no member stops while its dependency has no majority") {
  putReplicaSet(world, "etcd", "{hosts: [host1, host2, host3]}");
  world.editFile("services/etcd.yaml", "primary:", "#");
  world.editFile("services/db.yaml", "run:", "depends_on: [etcd]\nrun:");
  for (const Command& command :
       {deploy("etcd", "1"), apply(), stop("etcd/0"), restart("db"), stop("etcd/1")})
    mustRun(world, command);
  CHECK(run(world, stop("db/2")).error.value().code == Code::kRefused);
  mustRun(world, stop("db"));
}

}  // namespace
}  // namespace cctl::opsim
