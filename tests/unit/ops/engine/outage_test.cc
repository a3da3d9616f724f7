// Recoveries, and the undo in an outage. tests/sim/test_lasting_faults.py tries random days; these
// cases pin each rule.
#include <doctest/doctest.h>

#include "ops/advice/remedies.h"
#include "protocol/diagnostics.h"
#include "sim/ops/scenarios.h"
#include "sim/ops/serving_sweep.h"

namespace cctl::opsim {
namespace {

using Answers = std::vector<std::string>;

// `svc` on every host, at the versions 1 and then 2. With a fixed port, it stops first.
World replicatedAtTwo(const std::string& port = "auto", const std::string& upgrade = "",
                      int hosts = 3) {
  World world(hosts);
  putReplicated(world, "{group: everywhere, count: " + std::to_string(hosts) + "}", port,
                "observe: 0s, " + upgrade);
  for (const char* version : {"1", "2"}) mustRun(world, deploy("svc", version));
  return world;
}

// From now on, version 2 crashes on these hosts.
void crashVersionTwo(World& world, const std::set<std::string>& hosts) {
  world.programs = [hosts](const protocol::GenerationSpec& spec, const std::string& host) {
    return spec.version == "2" && hosts.contains(host) ? Behavior::kCrashes
                                                       : behaviorByName(spec, host);
  };
  for (const std::string& name : hosts)
    for (auto& [ref, instance] : world.hosts.at(name).instances)
      world.hosts.at(name).killProcess(instance.generations.at(instance.current), world.wall());
  world.now += Millis(2'000);
  world.supervise();
}

void crashEverywhere(World& world) { crashVersionTwo(world, {"host1", "host2", "host3"}); }

Answers liveAnswers(const World& world) {
  Answers answers = world.serving("svc");
  std::erase_if(answers, [](const std::string& one) { return one.ends_with("dead"); });
  return answers;
}

TEST_CASE("outage: a rollback and a hotfix go on past a bad host, and are recorded as good") {
  for (const char* port : {"auto", "9100"})
    for (const bool is_full : {false, true})
      for (const char* version : {"1", "3"}) {
        const Command command = *version == '1' ? rollback("svc") : deploy("svc", version);
        World world = replicatedAtTwo(port);
        if (is_full)
          fillDisk(world.host(1));
        else
          world.host(1).bad_disk = true;
        crashEverywhere(world);
        const Outcome outcome = run(world, command);
        const std::string text = outcome.text();
        INFO(text);
        CHECK_FALSE(outcome.error);
        CHECK(outcome.failures.starts_with("svc/0 on host1"));
        CHECK(liveAnswers(world) ==
              Answers{fmt::format("host2 {}", version), fmt::format("host3 {}", version)});
        CHECK(world.desired("svc").rolling_to.empty());
        CHECK(world.desired("svc").good.front().version == version);
      }
}

TEST_CASE(
    "outage: a hotfix that starts nowhere is undone, and a rollback still leaves the crashing "
    "version") {
  World world = replicatedAtTwo();
  crashEverywhere(world);
  CHECK(run(world, deploy("svc", "3-crash")).verdict == Verdict::kRolledBack);
  CHECK(world.desired("svc").good.front().version == "2");
  mustRun(world, rollback("svc"));
  CHECK(liveAnswers(world) == Answers{"host1 1", "host2 1", "host3 1"});
}

TEST_CASE(
    "outage: a hotfix whose watch was interrupted is a target of rollbacks once it has lasted") {
  World world(3);
  putReplicated(world, "{group: everywhere, count: 3}", "auto", "observe: 2s, ");
  for (const char* version : {"1", "2"}) mustRun(world, deploy("svc", version));
  crashEverywhere(world);
  CHECK_FALSE(
      run(world, deploy("svc", "3"), atStep("watch", [](Process& it) { it.interrupt(); })).done());
  REQUIRE(world.desired("svc").good.front().version == "2");
  world.now += Millis(60'000);
  mustRun(world, deploy("svc", "4"));
  mustRun(world, rollback("svc"));
  CHECK(liveAnswers(world) == Answers{"host1 3", "host2 3", "host3 3"});
}

TEST_CASE("outage: the advice to go back further names no version that came later") {
  World world = replicatedAtTwo();
  for (const char* version : {"3", "4"}) {
    mustRun(world, deploy("svc", version));
    mustRun(world, rollback("svc"));
  }
  const Outcome again = run(world, rollback("svc"));
  REQUIRE(again.error);
  CHECK(again.error->message.contains("rollback svc 1"));
  CHECK(!again.error->message.contains("rollback svc 3"));
}

TEST_CASE("outage: a rollback gives up after two hosts on which the program has served before") {
  World world = replicatedAtTwo("auto", "", 4);
  std::set<std::string> tried;
  world.programs = [&](const protocol::GenerationSpec& spec, const std::string& host) {
    if (spec.version == "1") tried.insert(host);
    return Program(spec.version == "1" ? Behavior::kCrashes : Behavior::kServes);
  };
  CHECK(run(world, rollback("svc")).verdict == Verdict::kRolledBack);
  CHECK(tried == std::set<std::string>{"host1", "host2"});
  CHECK(liveAnswers(world).size() == 4);
}

TEST_CASE("outage: instances that only fail their check are deployed batch by batch") {
  World world = replicatedAtTwo();
  for (auto& [name, host] : world.hosts) failChecks(world, host);
  world.host(1).bad_disk = true;
  const Outcome outcome = run(world, deploy("svc", "3"));
  CHECK(outcome.verdict == Verdict::kRolledBack);
  CHECK(!outcome.text().contains("svc/1 on host2: 2"));
}

TEST_CASE("outage: an undo keeps an instance that was down, and the advice is to finish") {
  World world = replicatedAtTwo();
  crashVersionTwo(world, {"host1"});
  world.host(3).bad_disk = true;
  const Outcome outcome = run(world, deploy("svc", "3"));
  REQUIRE(outcome.error);
  CHECK(outcome.error->code == Code::kPartial);
  CHECK(liveAnswers(world) == Answers{"host1 3", "host2 2", "host3 2"});
  const ops::Desired desired = world.desired("svc");
  CHECK(desired.rolling_to == "3");
  ops::ServiceFacts facts{ServiceName("svc"), desired};
  CHECK(ops::forOpenChange(facts).front().aim == ops::Aim::kUndo);
  facts.needs_open_version = ops::needsOpenVersion(desired, {Version("3")});
  CHECK(ops::forOpenChange(facts).front().aim == ops::Aim::kFinish);
}

TEST_CASE("outage: another deploy stops at a full disk, unless it may skip that host") {
  World world = replicatedAtTwo("9100");
  fillDisk(world.host(2));
  for (const char* version : {"1", "3"}) {
    const Outcome refused = run(world, deploy("svc", version));
    CHECK(refused.was_refused);
    CHECK(refused.text().contains("--skip-unreachable"));
  }
  run(world,
      deploy("svc", "3", [](ops::DeployRequest& request) { request.skip_unreachable = true; }));
  CHECK(liveAnswers(world) == Answers{"host1 3", "host2 2", "host3 3"});
}

TEST_CASE("outage: blocks that are reserved for root do not make a disk full") {
  World world = replicatedAtTwo();
  world.host(2).disk_free = 0;
  world.host(2).answerWith<protocol::DoctorRequest>(
      [](const FakeHost&, const protocol::DoctorRequest&) -> Result<protocol::DoctorReply> {
        protocol::DoctorReply reply;
        reply.disk_free = uint64_t{1} << 30;
        return reply;
      });
  mustRun(world, rollback("svc"));
  CHECK(liveAnswers(world) == Answers{"host1 1", "host2 1", "host3 1"});
}

TEST_CASE("outage: a refused hotfix is not the change that a rollback undoes") {
  World world = replicatedAtTwo("9100", "min_serving: 2, ");
  mustRun(world, stop("svc/2"));
  CHECK(run(world, deploy("svc", "3")).was_refused);
  mustRun(world, allowingDegraded(rollback("svc")));
  CHECK(liveAnswers(world) == Answers{"host1 1", "host2 1"});
}

TEST_CASE("outage: a lower count removes what does not serve, but never a shard") {
  World world;
  world.putService("svc", "{group: everywhere, count: 3}",
                   "vars: {shard: none}\nvars_for: [{instances: [0], vars: {shard: a}}]\nenv: "
                   "{SHARD: \"{{vars.shard}}\"}\n");
  mustRun(world, deploy("svc", "1"));
  mustRun(world, stop("svc/0"));
  mustRun(world, drainInstance("svc/1"));
  world.editFile("services/svc.yaml", "count: 3", "count: 2");
  mustRun(world, apply());
  CHECK(world.desired("svc").placement == std::map<int, std::string>{{0, "host1"}, {2, "host3"}});
  world.editFile("services/svc.yaml", "count: 2", "count: 1");
  CHECK(run(world, apply()).was_refused);
  CHECK(liveAnswers(world) == Answers{"host3 1"});
}

TEST_CASE("outage: a scale keeps what is ready, and places the rest on other hosts") {
  World world;
  world.putService("svc", "{group: everywhere, count: 2}");
  mustRun(world, deploy("svc", "1"));
  world.host(3).bad_disk = true;
  mustRun(world, scale("svc", 6));
  CHECK(liveAnswers(world).size() == 6);
  CHECK(world.host(3).instances.empty());
  for (auto& [name, host] : world.hosts) host.bad_disk = true;
  CHECK(run(world, scale("svc", 7)).verdict == Verdict::kRolledBack);
  CHECK(world.desired("svc").scale.value().count == 6);
}

TEST_CASE("outage: a deploy does not restart a dependent service below its minimum") {
  World world;
  world.putService("db", "{hosts: [host1]}");
  world.putService("svc", "{hosts: [host2, host3]}",
                   "depends_on: [db]\non_change: {db: restart}\nenv: {DB: "
                   "\"{{#services.db}}{{port.main}}{{/services.db}}\"}\n");
  world.editFile("services/svc.yaml", "upgrade: {", "upgrade: {min_serving: 1, ");
  for (const char* service : {"db", "svc"}) mustRun(world, deploy(service, "1"));
  mustRun(world, drainInstance("svc/1"));
  const Outcome refused = run(world, deploy("db", "2"));
  REQUIRE(refused.error);
  CHECK(refused.error->code == Code::kRefused);
  mustRun(world, allowingDegraded(deploy("db", "2")));
}

}  // namespace
}  // namespace cctl::opsim
