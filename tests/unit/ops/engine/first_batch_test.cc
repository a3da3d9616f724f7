// The watch of an upgrade's first batch, for a service with a readiness check and no `observe`.
#include <doctest/doctest.h>

#include "model/plan/first_batch.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

struct WatchedService {
  WatchedService() {
    world.programs = [this](const protocol::GenerationSpec& spec, const std::string& host) {
      Program program;
      if (ending.contains(spec.version) && host != spared_host) program.lifetime = Millis(8'000);
      program.exit_status = exit_status;
      return program;
    };
    world.putService("web", "{hosts: [host1, host2]}");
    world.editFile("services/web.yaml", "observe: 0s, ", "");
  }

  Verdict verdictOf(const Command& command) {
    const Millis begun = world.now;
    const Outcome outcome =
        run(world, command, {.before_effect = [&](Process&, const Effect&) { world.supervise(); }});
    took = world.now - begun;
    return outcome.verdict;
  }

  World world;
  std::set<std::string> ending;  // versions that exit after 8 s
  std::string spared_host;
  int exit_status = 3;
  Millis took{0};
};

TEST_CASE_FIXTURE(WatchedService, "first batch: a crash after 8 s reaches no second instance") {
  ending = {"2"};
  mustRun(world, deploy("web", "1"));
  const int pid = world.host(2).currentGeneration({"web", 1})->pid;
  CHECK(verdictOf(deploy("web", "2")) == Verdict::kRolledBack);
  CHECK(world.serving("web") == std::vector<std::string>{"host1 1", "host2 1"});
  CHECK(world.host(2).currentGeneration({"web", 1})->pid == pid);
}

TEST_CASE_FIXTURE(WatchedService, "first batch: what is no fault of the upgrade passes") {
  ending = {"2"};
  SUBCASE("a clean exit") { exit_status = 0; }
  SUBCASE("`observe: 0s`") { world.editFile("services/web.yaml", "batch", "observe: 0s, batch"); }
  mustRun(world, deploy("web", "1"));
  world.now += Millis(9'000);
  world.supervise();
  CHECK(verdictOf(deploy("web", "2")) == Verdict::kDone);
}

// If every instance had crashed, the deploy would be a recovery.
TEST_CASE_FIXTURE(WatchedService,
                  "first batch: the next one is watched in place of a crashing one") {
  ending = {"1"};
  spared_host = "host2";
  mustRun(world, deploy("web", "1"));
  world.now += Millis(9'000);
  world.supervise();
  const Outcome outcome = run(world, deploy("web", "2"));
  CHECK(outcome.done());
  const std::string text = outcome.text();
  CHECK(text.find("not watching this batch") < text.find("web/1 on host2"));
  CHECK(text.substr(text.find("web/1 on host2")).contains("watching the first batch"));
}

TEST_CASE_FIXTURE(WatchedService, "first batch: only an upgrade waits, and beside its drain") {
  world.editFile("services/web.yaml", "drain: 1s", "drain: 4s, min_drain: 4s");
  CHECK(verdictOf(deploy("web", "1")) == Verdict::kDone);
  CHECK(took < Millis(1'000));
  CHECK(verdictOf(deploy("web", "2")) == Verdict::kDone);
  CHECK(took >= kFirstBatchWatch + Millis(4'000));
  CHECK(took < kFirstBatchWatch + Millis(5'000));
  CHECK(verdictOf(rollback("web")) == Verdict::kDone);
  CHECK(took < Millis(9'000) + kFirstBatchWatch);  // two drains, and the watch after its commit
}

}  // namespace
}  // namespace cctl::opsim
