// Commands on a service with a broken replica. The sweep `ops_sim serving` injects the losses at
// every step; these cases pin the order, the advice and the exit code of each situation.
#include <doctest/doctest.h>

#include "model/plan/first_batch.h"
#include "sim/ops/serving_sweep.h"

namespace cctl::opsim {
namespace {

using Serves = std::vector<std::string>;

struct Replicated {
  Replicated() {
    world.programs = [this](const protocol::GenerationSpec& spec, const std::string& host) {
      Program program = behaviorByName(spec, host);
      if (adjust) adjust(spec, program);
      return program;
    };
  }

  void begin(int count, const std::string& port = "9100", const std::string& upgrade = "") {
    putReplicated(world, fmt::format("{{hosts: \"host[1-{}]\"}}", count), port, upgrade);
    mustRun(world, deploy("svc", "1"));
  }

  void pass(Millis time) {
    for (const Millis end = world.now + time; world.now < end; world.now += Millis(500))
      world.supervise();
  }

  // What the command line would exit with.
  int exitOf(const Command& command, RunOptions options = {}) {
    options.wait_until = [this, meanwhile = options.wait_until](Millis until) {
      world.now = until;
      if (meanwhile) meanwhile(until);
      world.supervise();
    };
    const Millis begun = world.now;
    last = run(world, command, options);
    took = world.now - begun;
    CHECK(last.violations.empty());
    if (last.done()) return 0;
    if (last.verdict == Verdict::kRolledBack) return 3;
    if (!last.was_refused) return last.error ? 5 : 2;
    return last.error->code == Code::kRefused ? 77 : last.error->code == Code::kUnreachable ? 4 : 5;
  }

  bool said(const std::string& text) const { return (last.text() + last.failures).contains(text); }
  int pid(int host) { return world.host(host).currentGeneration({"svc", host - 1})->pid; }

  World world{5};
  std::function<void(const protocol::GenerationSpec&, Program&)> adjust;
  Outcome last;
  Millis took{0};
};

TEST_CASE_FIXTURE(Replicated,
                  "serving: a broken instance goes first, if nothing else would serve") {
  begin(2);
  breakDisk(world, world.host(2));
  const int good = pid(1);
  CHECK(exitOf(restart("svc")) == 2);
  CHECK(exitOf(deploy("svc", "2")) == 3);
  CHECK(pid(1) == good);
  CHECK(exitOf(allowingDegraded(restart("svc"))) == 2);
  CHECK(pid(1) != good);
}

TEST_CASE_FIXTURE(Replicated, "serving: one bad disk does not block the other restarts") {
  begin(3);
  breakDisk(world, world.host(3));
  const int first = pid(1);
  CHECK(exitOf(restart("svc")) == 2);
  CHECK(pid(1) != first);
  CHECK(last.warned("1 of 3 instances will serve meanwhile, because svc/2 on host3 is not ready"));
}

TEST_CASE_FIXTURE(Replicated, "serving: what worked in 0.9.0 still does") {
  SUBCASE("a single instance") { begin(1); }
  SUBCASE("batch: 100%") {
    begin(3, "9100", "batch: 100%, ");
    failChecks(world, world.host(3));
  }
  SUBCASE("a standby that fails its check on purpose") {
    adjust = [](const protocol::GenerationSpec& spec, Program& program) {
      if (spec.index == 1) program.lapses_after = Millis(0);
    };
    begin(2);
  }
  SUBCASE("a replica that an operator has stopped") {
    begin(2);
    mustRun(world, stop("svc/1"));
  }
  SUBCASE("a hotfix while all instances lapse") {
    begin(2);
    for (const int host : {1, 2}) failChecks(world, world.host(host));
  }
  SUBCASE("a hotfix while all instances crash") {
    begin(2);
    adjust = [](const protocol::GenerationSpec& spec, Program& program) {
      if (spec.version == "1") program = Behavior::kCrashes;
    };
    for (const int host : {1, 2}) breakDisk(world, world.host(host));
    world.heal();
  }
  pass(Millis(10'000));
  CHECK(exitOf(deploy("svc", "2")) == 0);
  pass(Millis(10'000));
  CHECK(exitOf(restart("svc")) == 0);
  CHECK_FALSE(said("waiting"));
}

TEST_CASE_FIXTURE(Replicated, "serving: batch: 100% stays one wave") {
  begin(2, "9100", "batch: 100%, ");
  breakDisk(world, world.host(2));
  world.heal();
  CHECK(exitOf(deploy("svc", "2")) == 0);
  CHECK(said("svc/[0-1] on host[1-2]: 1 → 2"));
}

TEST_CASE_FIXTURE(Replicated, "serving: the last replica survives the loss of the other's host") {
  begin(2);
  const auto power_off = [&](int host) {
    return atStep("watch", [this, host](Process&) { world.host(host).powerOff(); });
  };
  SUBCASE("the next step spares it") {
    CHECK(exitOf(deploy("svc", "2"), power_off(1)) == 5);
    CHECK(world.serving("svc").back() == "host2 1");
  }
  SUBCASE("the undo spares it") {
    CHECK(exitOf(deploy("svc", "2"), power_off(2)) == 5);
    CHECK(world.serving("svc").front() == "host1 2");
  }
  CHECK(said("would leave no instance serving"));
  CHECK_FALSE(said("waiting"));
}

TEST_CASE_FIXTURE(Replicated, "serving: a peer that SSH cannot reach counts while it answers") {
  begin(2);
  const auto freeze = [&](Process&) { world.host(2).frozen = true; };
  exitOf(restart("svc/0"), atStep("drain", freeze));
  CHECK(said("svc/0: ready on host1"));
}

TEST_CASE_FIXTURE(Replicated, "serving: a command waits for a peer that returns") {
  begin(2);
  RunOptions options;
  options.before_step = [&, drains = 0](Process&, std::string_view step) mutable {
    if (step == "drain" && ++drains == 1) failChecks(world, world.host(2));
    if (step == "undo withdraw")
      world.host(2).instances.at({"svc", 1}).generations.begin()->second.unready_pid = 0;
  };
  CHECK(exitOf(restart("svc/0"), options) == 0);
  CHECK(said("waiting: stopping svc/0 would leave no instance serving"));
}

TEST_CASE_FIXTURE(Replicated, "serving: upgrade.min_serving") {
  SUBCASE("shrinks batches that stop first") {
    begin(5, "9100", "min_serving: 3, batch: 100%, ");
    CHECK(exitOf(deploy("svc", "2"), {.least_working = {{"svc", 3}}}) == 0);
    CHECK(said("svc/[0-1] on host[1-2]: 1 → 2"));
  }
  SUBCASE("lets batches that start first pass") {
    begin(3, "auto", "min_serving: 2, batch: 100%, ");
    failChecks(world, world.host(3));
    CHECK(exitOf(deploy("svc", "2")) == 0);
    CHECK(said("on host[1-3]: 1 → 2"));
  }
  SUBCASE("waits for a live host, and then refuses") {
    begin(3, "9100", "min_serving: 2, ");
    failChecks(world, world.host(3));
    CHECK(exitOf(restart("svc/0")) == 77);
    CHECK(took >= Millis(20'000));
    CHECK(said("svc/2 on host3 fails its readiness check"));
    CHECK(exitOf(drain("host1", ops::OnStuck::kStop)) == 77);
    CHECK(exitOf(allowingDegraded(restart("svc/0"))) == 0);
    CHECK(last.warned("upgrade.min_serving is 2"));
    CHECK(exitOf(restart("svc"), {.least_working = {{"svc", 2}}}) == 0);
  }
  SUBCASE("does not wait for a dead host") {
    begin(4, "9100", "min_serving: 3, ");
    world.host(4).powerOff();
    const auto skips = [](ops::DeployRequest& request) { request.skip_unreachable = true; };
    CHECK(exitOf(deploy("svc", "2", skips)) == 77);
    CHECK(took < Millis(20'000));
    CHECK(world.desired("svc").rolling_to.empty());
  }
  SUBCASE("only warns of a stop") {
    begin(3, "9100", "min_serving: 2, ");
    mustRun(world, stop("svc/2"));
    CHECK(exitOf(stop("svc/1")) == 0);
    CHECK(last.warned("upgrade.min_serving is 2"));
  }
  SUBCASE("must be below the number of instances") {
    CHECK_THROWS_WITH(begin(2, "9100", "min_serving: 2, "), doctest::Contains("write at most 1"));
  }
}

TEST_CASE_FIXTURE(Replicated, "serving: a lapse after the watch") {
  Millis after{13'000};
  adjust = [&](const protocol::GenerationSpec& spec, Program& program) {
    program.startup = Millis(10'000);
    if (spec.version == "2") program.lapses_after = after;
  };
  // An early start of the last batch would keep its old instance until the lapse shows.
  begin(3, "auto", "batch: 1, ");
  SUBCASE("is a crash while old instances pass") {
    CHECK(exitOf(deploy("svc", "2")) == 3);
    CHECK(world.serving("svc") == Serves{"host1 1", "host2 1", "host3 1"});
  }
  SUBCASE("fails the command without a rollback, if none is left") {
    after = Millis(22'000);
    CHECK(exitOf(deploy("svc", "2")) == 2);
    CHECK(world.desired("svc").version == "2");
  }
  SUBCASE("passes if it is short") {
    adjust = {};
    RunOptions options = atStep("stop", [&](Process&) { failChecks(world, world.host(1)); }, 2);
    Millis heals_at = Millis::max();
    options.wait_until = [&](Millis until) {
      FakeGeneration& first = world.host(1).instances.at({"svc", 0}).generations.rbegin()->second;
      if (first.unready_pid != 0) heals_at = std::min(heals_at, until + Millis(8'000));
      if (until >= heals_at) first.unready_pid = 0;
    };
    CHECK(exitOf(deploy("svc", "2"), options) == 0);
    CHECK(said("waiting up to 30"));
  }
  SUBCASE("is no fault of the release if old instances lapse too") {
    adjust = {};
    const auto all_fail = [&](Process&) {
      for (const int host : {1, 2, 3}) failChecks(world, world.host(host));
    };
    CHECK(exitOf(deploy("svc", "2"), atStep("stop", all_fail, 2)) == 2);
    CHECK(last.warned("old instances fail it too"));
  }
}

TEST_CASE_FIXTURE(Replicated, "serving: every command watches its first batch") {
  begin(2, "auto");
  const int second = pid(2);
  adjust = [](const protocol::GenerationSpec&, Program& program) {
    program.lifetime = Millis(8'000);
  };
  SUBCASE("restart") { CHECK(exitOf(restart("svc")) == 2); }
  SUBCASE("deploy --force") {
    CHECK(exitOf(deploy("svc", "1", [](ops::DeployRequest& one) { one.force = true; })) == 3);
  }
  SUBCASE("a reload that ends the process") {
    adjust = [](const auto&, Program& program) { program.on_reload = OnReload::kEnds; };
    CHECK(exitOf(reload("svc")) == 2);
    CHECK(said("SIGHUP has ended it"));
  }
  SUBCASE("a reload that breaks the check") {
    adjust = [](const auto&, Program& program) { program.on_reload = OnReload::kFailsCheck; };
    CHECK(exitOf(reload("svc")) == 2);
    CHECK_FALSE(said("host2: signal"));
  }
  SUBCASE("but not a restart of one instance") {
    CHECK(exitOf(restart("svc/0")) == 0);
    CHECK(took < kFirstBatchWatch);
  }
  CHECK(pid(2) == second);
}

TEST_CASE_FIXTURE(Replicated, "serving: a rollout of reloads ends at an instance that is unready") {
  begin(2, "auto");
  world.putFile("templates/conf.mustache", "good");
  world.editFile("services/svc.yaml", "ready: {tcp: main, interval: 2s}", "ready: {tcp: main}");
  world.editFile(
      "services/svc.yaml", "upgrade:",
      "reload: {signal: HUP}\nconfig: [{template: conf.mustache, path: conf}]\nupgrade:");
  mustRun(world, apply());
  world.putFile("templates/conf.mustache", "bad");
  adjust = [](const auto&, Program& program) { program.on_reload = OnReload::kFailsCheck; };
  CHECK(exitOf(apply()) == 3);
  CHECK(said("fails its readiness check after its reload"));
  CHECK_FALSE(said("host2: reconfigure"));
}

TEST_CASE_FIXTURE(Replicated, "serving: a reload goes on past a stopped instance") {
  begin(3, "auto");
  mustRun(world, stop("svc/0"));
  CHECK(exitOf(reload("svc")) == 2);
  CHECK(said("svc/1: signalled on host2"));
  CHECK(said("svc/2: signalled on host3"));
}

TEST_CASE_FIXTURE(Replicated, "serving: one old crash does not turn the watch off") {
  begin(2, "auto");
  for (const int host : {1, 2}) breakDisk(world, world.host(host));
  world.heal();
  pass(Millis(15'000));
  adjust = [](const protocol::GenerationSpec& spec, Program& program) {
    if (spec.version == "2") program.lifetime = Millis(8'000);
  };
  CHECK(exitOf(deploy("svc", "2")) == 3);
  CHECK(said("it crashed before this change too"));
}

TEST_CASE_FIXTURE(Replicated, "serving: a rollout strands no living client") {
  begin(2, "auto");
  putDependent(world, "front", "{hosts: [host5]}", "svc", "reload");
  mustRun(world, deploy("front", "1"));
  world.host(5).frozen = true;
  CHECK(exitOf(deploy("svc", "2")) == 4);
  CHECK(said("front/0 would lose every address of svc"));
  CHECK(world.serving("svc") == Serves{"host1 1", "host2 1"});
  SUBCASE("a restart keeps the addresses") { CHECK(exitOf(restart("svc")) == 0); }
  SUBCASE("--skip-unreachable") {
    CHECK(exitOf(deploy("svc", "2", [](auto& one) { one.skip_unreachable = true; })) == 0);
  }
  SUBCASE("a host that is off has no clients") {
    world.host(5).powerOff();
    CHECK(exitOf(deploy("svc", "2")) == 0);
  }
}

TEST_CASE_FIXTURE(Replicated, "serving: a batch that has all but the stopped replica warns") {
  begin(3, "9100", "batch: 2, ");
  mustRun(world, stop("svc/2"));
  CHECK(exitOf(deploy("svc", "2")) == 0);
  CHECK(last.warned("0 of 3 instances will serve"));
}

TEST_CASE_FIXTURE(Replicated, "serving: a restart says that it begins with a broken replica") {
  begin(3, "9100", "min_serving: 2, ");
  breakDisk(world, world.host(3));
  CHECK(exitOf(restart("svc")) == 2);
  CHECK(said("restarting svc/2 first, because it is not serving"));
}

}  // namespace
}  // namespace cctl::opsim
