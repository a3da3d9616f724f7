// Several operators and pipelines on one cluster.
#include <doctest/doctest.h>

#include <cstdlib>

#include "ops/artifacts/release_commands.h"
#include "ops/checkout/digest_keys.h"
#include "ops/queries/status_snapshots.h"
#include "ops/state/cluster_release.h"
#include "ops/state/lock.h"
#include "ops/state/lock_queue.h"
#include "ops/state/release_order.h"
#include "ops/state/superseded.h"
#include "ops/state/template_history.h"
#include "protocol/runs.h"
#include "registry/refused_login.h"
#include "sim/ops/scenarios.h"
#include "sim/ops/sim_runtime.h"
#include "unit/ops/memory_registers.h"

namespace cctl::opsim {
namespace {

World teamWorld(const std::string& more = "") {
  ::setenv("TEAM_TOKEN", "first-token", 1);
  World world(3, "secrets: {token: {env: TEAM_TOKEN}}\nvars: {color: red}\n" + more);
  world.putService("web", "{group: all, count: 2}",
                   "env: {TOKEN: \"{{secret.token}}\", COLOR: \"{{vars.color}}\", MODE: old}\n");
  mustRun(world, deploy("web", "1"));
  return world;
}

std::string hostedVersions(World& world) {
  std::string versions;
  for (const auto& [key, digest] : world.host(1).releases) versions += key.second;
  return versions;
}

TEST_CASE("team: an old checkout restores alerts only with a command that is about them") {
  World world = teamWorld();
  const RunOptions old{.inventory = world.inventory()};
  world.editFile("cluster.yaml", "vars:", "alerts: [{on: [crash], host_exec: [/bin/page]}]\nvars:");
  mustRun(world, sync());
  for (const Command& command : {restart("web"), deploy("web", "2")}) {
    const Outcome outcome = run(world, command, old);
    CHECK(outcome.done());
    CHECK(outcome.warned("lacks the change of cluster.yaml by operator@"));
    CHECK(world.host(1).settings.hooks.size() == 1);
  }
  CHECK(run(world, sync(), old).warned("undoes the change of cluster.yaml by operator@"));
  CHECK(world.host(1).settings.hooks.empty());
  CHECK_FALSE(run(world, restart("web"), old).warned("checkout"));
}

TEST_CASE("team: the status of an outdated checkout reports no stale settings") {
  World world = teamWorld("alerts: [{on: [crash], host_exec: [/bin/old]}]\n");
  const RunOptions old{.inventory = world.inventory()};
  world.editFile("cluster.yaml", "/bin/old", "/bin/page");
  size_t stale = 0;
  const Command status{"status", [&](ops::Operation& operation) {
                         const std::vector<HostName> hosts = ops::allHosts(operation.inventory());
                         operation.fleet.begin(hosts, ops::Need::kShim);
                         ops::WantedView wanted = ops::readWanted(operation);
                         ops::addDetails(operation,
                                         ops::probeHosts(operation.fleet, hosts, "", nullptr),
                                         nullptr, wanted);
                         stale = static_cast<size_t>(std::ranges::count_if(
                             wanted.details[{}].stale_settings,
                             [](const auto& one) { return !one.second.empty(); }));
                         return Report();
                       }};
  run(world, status);
  CHECK(stale == 3);
  mustRun(world, sync());
  run(world, status, old);
  CHECK(stale == 0);
}

TEST_CASE("team: an operator may undo their own manifest, but an older shell undoes no secret") {
  World world = teamWorld();
  const RunOptions old{.inventory = world.inventory()};
  world.editFile("services/web.yaml", "MODE: old", "MODE: new");
  ::setenv("TEAM_TOKEN", "second-token", 1);
  CHECK_FALSE(run(world, deploy("web", "2")).warned("undoes"));
  ::setenv("TEAM_TOKEN", "first-token", 1);
  const Outcome outcome = run(world, deploy("web", "3"), old);
  CHECK(outcome.warned("undoes the change of services/web.yaml by operator@"));
  CHECK(outcome.warned("keeps the rotated secret token"));
  CHECK(world.answering(world.endpoints("web").front())->spec->env.at("TOKEN") == "second-token");
  CHECK_FALSE(run(world, deploy("web", "4"), old).warned("undoes"));
}

std::string runningValue(World& world, const char* name, const std::string& service = "web") {
  return world.answering(world.endpoints(service).front())->spec->env.at(name);
}

TEST_CASE("team: a deploy keeps a secret that somebody else has rotated, and apply goes back") {
  World world = teamWorld();
  const RunOptions other{.by_colleague = true};
  ::setenv("TEAM_TOKEN", "second-token", 1);
  mustRun(world, deploy("web", "1"));
  ::setenv("TEAM_TOKEN", "first-token", 1);
  world.putService("api", "{group: all, count: 1}", "env: {TOKEN: \"{{secret.token}}\"}\n");
  for (const char* service : {"web", "api", "web", "api"}) {
    const Outcome outcome = run(world, deploy(service, "2"), other);
    CHECK(outcome.done());
    CHECK(outcome.warned("keeps the rotated secret token"));
    CHECK(runningValue(world, "TOKEN", service) == "second-token");
  }
  REQUIRE(run(world, applyWith([](auto&) {}), other).done());
  CHECK(runningValue(world, "TOKEN") == "second-token");
  bool sets = false;
  bool asks = false;
  const auto name_web = [&](ops::ApplyRequest& request) {
    request.service = ServiceName("web");
    if (sets) request.versions[ServiceName("web")] = Version("2");
    request.asks_at_terminal = asks;
  };
  REQUIRE(run(world, applyWith(name_web), other).done());
  CHECK(runningValue(world, "TOKEN") == "second-token");
  SUBCASE("with --set") { sets = true; }
  SUBCASE("at a terminal") { asks = true; }
  REQUIRE(run(world, applyWith(name_web), other).done());
  CHECK(runningValue(world, "TOKEN") == "first-token");
}

TEST_CASE("team: a pipeline undoes its own changes, but not those of another") {
  World world = teamWorld();
  const auto old = world.inventory();
  world.editFile("services/web.yaml", "MODE: old", "MODE: new");
  ::setenv("TEAM_TOKEN", "second-token", 1);
  REQUIRE(run(world, deploy("web", "2"), {.pipeline = "shop"}).done());
  ::setenv("TEAM_TOKEN", "first-token", 1);
  CHECK(run(world, deploy("web", "3"), {.inventory = old, .pipeline = "blog"}).error.value().code ==
        Code::kStalePlan);
  REQUIRE(run(world, deploy("web", "3"), {.pipeline = "blog"}).done());
  CHECK(runningValue(world, "TOKEN") == "second-token");
  REQUIRE(run(world, deploy("web", "4"), {.inventory = old, .pipeline = "shop"}).done());
  CHECK(runningValue(world, "TOKEN") == "first-token");
  CHECK(runningValue(world, "MODE") == "old");
}

TEST_CASE("team: the variables of a CI job name its pipeline") {
  const auto identity_with = [](const std::map<std::string, std::string>& env) {
    return ops::currentIdentity([&](const char* name) {
      return env.contains(name) ? std::optional(env.at(name)) : std::nullopt;
    });
  };
  CHECK(identity_with({{"GITHUB_REPOSITORY", "a/b"}}).pipeline.empty());
  CHECK(identity_with({{"BUILD_NUMBER", "7"}}).pipeline.empty());
  CHECK(identity_with({{"CI_JOB_URL", "https://lab.test/a/b/-/jobs/7"}}).pipeline ==
        "https://lab.test/a/b");
  CHECK(identity_with({{"CI", "true"}, {"GIT_URL", "https://job:token@git.test/b"}}).pipeline ==
        "https://git.test/b");
  CHECK(identity_with({{"CIRCLE_PROJECT_ID", "4f1c"}}).pipeline.empty());
  CHECK(
      identity_with({{"CI", "true"}, {"CIRCLE_PROJECT_ID", "4f1c"}, {"CIRCLE_REPOSITORY_URL", ""}})
          .pipeline == "circleci:4f1c");
  const ops::Identity woodpecker =
      identity_with({{"CI_PIPELINE_URL", "https://ci.test/repos/7/pipeline/8"},
                     {"CI_REPO_URL", "https://git.test/b"}});
  CHECK(woodpecker.ci_job == "https://ci.test/repos/7/pipeline/8");
  CHECK(woodpecker.pipeline == "https://git.test/b");
  const auto job_of = [&](const char* name) {
    return identity_with({{"GITHUB_REPOSITORY", name}, {"GITHUB_RUN_ID", "7"}});
  };
  const ops::ContentHistory of_older_build{.by = job_of("a/shop").text()};
  CHECK(of_older_build.isByPipeline(job_of("a/shop")));
  CHECK_FALSE(of_older_build.isByPipeline(job_of("a/sho")));
}

TEST_CASE("team: a colleague's template counts only where it was deployed") {
  World world = teamWorld();
  world.putFile("templates/app", "old\n");
  for (const char* name : {"shop", "staging"}) {
    world.putService(name, "{group: all, count: 1}", "config: [{template: app, path: app}]\n");
    mustRun(world, deploy(name, "1"));
  }
  World branch = world;
  branch.putFile("templates/app", "new\n");
  REQUIRE(
      run(world, deploy("staging", "2"), {.inventory = branch.inventory(), .by_colleague = true})
          .done());
  world.editFile("services/shop.yaml", "config:", "limits: {nofile: 600}\nconfig:");
  mustRun(world, deploy("shop", "2"));
  CHECK(run(world, deploy("staging", "3")).error.value().code == Code::kStalePlan);
}

TEST_CASE("team: an older build's change of a template counts for the application that it sends") {
  const std::string file = "inventory/templates/app";
  const ServiceName shop("shop");
  const ServiceName staging("staging");
  const auto no_commit = [] { return std::string(); };
  const ops::ContentDigests first{{file, "old"}, {"spec/shop", "a"}, {"spec/staging", "b"}};
  ops::ContentMemory memory;
  ops::rememberContents(memory, first, {}, {}, no_commit);
  ops::rememberTemplates({}, memory, {{shop, {{file, "old"}}}, {staging, {{file, "old"}}}}, first,
                         {}, {}, no_commit);
  ops::rememberContents(memory, {{file, "new"}, {"spec/staging", "c"}}, {}, {}, no_commit);
  CHECK(ops::historyOfTemplate(memory, staging, file).digest == "new");
  CHECK(ops::historyOfTemplate(memory, shop, file).digest == "old");
  CHECK(ops::historyOfTemplate(memory, ServiceName("blog"), file).digest.empty());
}

TEST_CASE("team: overriding a colleague's file brings back no secret") {
  World world = teamWorld();
  const RunOptions old{.inventory = world.inventory(), .by_colleague = true};
  world.editFile("services/web.yaml", "MODE: old", "MODE: new");
  ::setenv("TEAM_TOKEN", "second-token", 1);
  mustRun(world, deploy("web", "1"));
  ::setenv("TEAM_TOKEN", "first-token", 1);
  const auto set = [](ops::ApplyRequest& request) {
    request.service = ServiceName("web");
    request.versions[ServiceName("web")] = Version("1");
  };
  REQUIRE(run(world, applyWith(set), old).done());
  CHECK(runningValue(world, "MODE") == "old");
  CHECK(runningValue(world, "TOKEN") == "second-token");
}

TEST_CASE("team: a first deploy with another secret asks a person, and warns a script") {
  World world = teamWorld();
  world.editFile("services/web.yaml", "env:", "build: {}\nenv:");
  ::setenv("TEAM_TOKEN", "development", 1);
  const auto says_no = [](ops::DeployRequest& request) {
    request.confirm = [](const std::string&) -> Result<void> {
      return fail(Code::kCancelled, "no");
    };
  };
  const auto run_as_newcomer = [&](const Command& command) {
    const auto outside_ci = [&](ops::Operation& operation) {
      operation.identity.ci_job.clear();
      return command.run(operation);
    };
    Command own = command;
    own.run = outside_ci;
    return run(world, own, {.by_colleague = true});
  };
  CHECK_FALSE(run_as_newcomer(deploy("web", "2", says_no)).done());
  CHECK(runningValue(world, "TOKEN") == "first-token");
  CHECK(run_as_newcomer(deploy("web", "2")).warned("with your values: token"));
  CHECK(runningValue(world, "TOKEN") == "development");
}

TEST_CASE("team: a token keeps a rollback of settings, but gives a fixed version its variable") {
  struct Row {
    const char* bad_version;
    bool job_has_reverted;
    const char* mode;
  };
  for (const Row& row : {Row{"1", false, "old"}, Row{"2", false, "new"}, Row{"2", true, "old"}}) {
    World world = teamWorld();
    const auto old = world.inventory();
    world.editFile("services/web.yaml", "MODE: old", "MODE: new");
    mustRun(world, deploy("web", row.bad_version));
    mustRun(world, rollback("web"));
    Command job = deploy("web", "3", [&](ops::DeployRequest& request) {
      request.job.manifest =
          manifestDigest(row.job_has_reverted ? *old : *world.inventory(), ServiceName("web"));
    });
    job.run = [as_person = job.run](ops::Operation& operation) {
      operation.secrets.runs_sources = false;
      return as_person(operation);
    };
    mustRun(world, job);
    CHECK(runningValue(world, "MODE") == row.mode);
  }
}

TEST_CASE("team: an apply that brings an edit keeps a secret that somebody else has rotated") {
  World world = teamWorld();
  ::setenv("TEAM_TOKEN", "second-token", 1);
  mustRun(world, deploy("web", "1"));
  ::setenv("TEAM_TOKEN", "first-token", 1);
  SUBCASE("in the manifest") { world.editFile("services/web.yaml", "MODE: old", "MODE: new"); }
  SUBCASE("in a variable") { world.editFile("cluster.yaml", "red", "blue"); }
  REQUIRE(run(world, applyWith([](auto&) {}), {.by_colleague = true}).done());
  CHECK(runningValue(world, "TOKEN") == "second-token");
}

TEST_CASE("team: an outdated checkout wins only with --set") {
  for (const std::string file : {"services/web.yaml", "cluster.yaml"}) {
    World world = teamWorld();
    const RunOptions old{.inventory = world.inventory(), .by_colleague = true};
    world.editFile(file, file == "cluster.yaml" ? "color: red" : "MODE: old",
                   file == "cluster.yaml" ? "color: blue" : "MODE: new");
    ::setenv("TEAM_TOKEN", "second-token", 1);
    mustRun(world, deploy("web", "1"));
    ::setenv("TEAM_TOKEN", "first-token", 1);
    REQUIRE(run(world, sync(), old).done());
    for (const Command& command : {applyWith([](auto&) {}), applyWith([](auto& request) {
                                     request.service = ServiceName("web");
                                   })})
      CHECK(run(world, command, old).error.value().code == Code::kStalePlan);
    CHECK(runningValue(world, "MODE") + runningValue(world, "COLOR") != "oldred");
    const auto set = [](ops::ApplyRequest& request) {
      request.versions[ServiceName("web")] = Version("1");
    };
    REQUIRE(run(world, applyWith(set), old).done());
    CHECK(runningValue(world, "MODE") + runningValue(world, "COLOR") == "oldred");
    CHECK(runningValue(world, "TOKEN") == "second-token");
    CHECK(run(world, applyWith([](auto&) {}), old).done());
  }
}

TEST_CASE("team: a deploy does not undo the settings of somebody else") {
  World world = teamWorld();
  const RunOptions old{.inventory = world.inventory(), .by_colleague = true};
  SUBCASE("in the manifest") { world.editFile("services/web.yaml", "MODE: old", "MODE: new"); }
  SUBCASE("in a variable") { world.editFile("cluster.yaml", "red", "blue"); }
  mustRun(world, deploy("web", "1"));
  CHECK(run(world, deploy("web", "2"), old).error.value().code == Code::kStalePlan);
  CHECK(world.desired("web").version == "1");
  const auto set = [](ops::ApplyRequest& request) {
    request.versions[ServiceName("web")] = Version("2");
  };
  CHECK(run(world, applyWith(set), old).done());
}

TEST_CASE("team: an outdated apply does not stop a stateful instance") {
  World world = teamWorld();
  world.putFile("services/db.yaml",
                "service: db\nplace: {hosts: [host1]}\nrun: [bin/server]\nstateful: true\nenv: "
                "{MODE: old}\n");
  mustRun(world, deploy("db", "1"));
  const RunOptions old{.inventory = world.inventory(), .by_colleague = true};
  world.editFile("services/db.yaml", "MODE: old", "MODE: new");
  mustRun(world, deploy("db", "1"));
  CHECK(run(world, applyWith([](auto&) {}), old).error.value().code == Code::kStalePlan);
  CHECK(run(world, applyWith([](auto&) {}), {.inventory = old.inventory}).done());
}

TEST_CASE("team: apply stores a secret that only a hook uses") {
  World world = teamWorld();
  world.putService("api", "{hosts: [host1]}",
                   "hooks: {pre_deploy: [bin/server, \"{{secret.token | raw}}\"]}\n");
  mustRun(world, deploy("api", "1"));
  ::setenv("TEAM_TOKEN", "second-token", 1);
  mustRun(world, applyWith([](auto&) {}));
  CHECK(world.host(1).secrets.at({"api", ""}).values.at("token") == "second-token");
}

TEST_CASE("team: a rollback names the variables and secrets that it keeps") {
  World world = teamWorld();
  ::setenv("TEAM_TOKEN", "mistyped", 1);
  mustRun(world, deploy("web", "2"));
  world.editFile("cluster.yaml", "red", "blue");
  mustRun(world, applyWith([](auto&) {}));
  const Outcome outcome = run(world, rollback("web"));
  CHECK(outcome.warned("does not undo the change of `vars`"));
  CHECK(outcome.warned("does not undo the change of secret token"));
  CHECK(world.desired("web").version == "1");
}

TEST_CASE("team: a rollback from an old checkout keeps the deployed variables") {
  World world = teamWorld();
  const RunOptions old{.inventory = world.inventory()};
  world.editFile("cluster.yaml", "red", "blue");
  mustRun(world, deploy("web", "2"));
  REQUIRE(run(world, rollback("web"), old).done());
  REQUIRE(run(world, migrate("web/0", "host3"), old).done());
  for (const Endpoint& one : world.endpoints("web")) {
    CHECK(one.version.str() == "1");
    CHECK(world.answering(one)->spec->env.at("COLOR") == "blue");
  }
}

TEST_CASE("team: a move does not fall back to a superseded secret") {
  World world = teamWorld();
  ::setenv("TEAM_TOKEN", "second-token", 1);
  mustRun(world, deploy("web", "1"));
  for (auto& [name, host] : world.hosts)
    std::erase_if(host.secrets, [](const auto& one) { return one.first.first == "web"; });
  ::setenv("TEAM_TOKEN", "first-token", 1);
  CHECK(run(world, migrate("web/0", "host3")).text().contains("lacks the change of secret token"));
}

TEST_CASE("team: the key of the digests is outside the registry, and its loss blocks nothing") {
  World world = teamWorld();
  const std::string key = world.host(1).secrets.at({ops::kDigestKeyOwner, ""}).values.at("key");
  for (const auto& [name, stored] : world.registers) CHECK(!stored.value.text.contains(key));
  const JsonText before = world.read("superseded/web").value;
  for (auto& [name, host] : world.hosts)
    std::erase_if(host.secrets,
                  [](const auto& one) { return one.first.first == ops::kDigestKeyOwner; });
  const Outcome outcome = run(world, deploy("web", "2"));
  CHECK(outcome.done());
  CHECK_FALSE(outcome.warned("checkout"));
  CHECK(!world.read("superseded/web")
             .value.text.contains(before.text.substr(before.text.find("\"digest\""), 22)));
}

TEST_CASE("team: keep_releases spares what a rollback or a later deploy needs") {
  World world = teamWorld("keep_releases: 1\n");
  mustRun(world, deploy("web", "2"));
  for (const char* version : {"3", "4", "5"})
    mustRun(world, {"release push", [&](ops::Operation& operation) {
                      CHECK(ops::pushAhead(operation, World::release("web", version),
                                           operation.inventory().host_order, false));
                      return Report();
                    }});
  mustRun(world, deploy("web", "3"));
  CHECK(hostedVersions(world) == "2345");
  CHECK_FALSE(run(world, deploy("web", "6-crash")).done());
  CHECK(hostedVersions(world) == "23456-crash");
  CHECK_FALSE(run(world, deploy("web", "6b-crash")).done());
  CHECK(hostedVersions(world) == "23456b-crash");
  mustRun(world, deploy("web", "7"));
  CHECK(hostedVersions(world) == "37");
  CHECK(world.desired("web").good.size() == 2);

  world.host(1).answerWith<protocol::ReleaseRemoveRequest>(
      [](FakeHost&, const auto&) -> Result<protocol::Empty> {
        return fail(Code::kError, "read-only");
      });
  const Outcome outcome = run(world, deploy("web", "8"));
  CHECK(outcome.done());
  CHECK(outcome.warned("were not pruned"));
}

TEST_CASE("team: ten releases stay by default, besides staged ones and those from before") {
  World world = teamWorld();
  mustRun(world,
          {"upgrade", [](ops::Operation& operation) {
             CHECK(operation.runtime().sleep(Millis(1'000), nullptr));
             CHECK(ops::raiseClusterRelease(operation.registers, operation.runtime().wall()));
             CHECK(operation.runtime().sleep(Millis(1'000), nullptr));
             CHECK(ops::pushAhead(operation, World::release("web", "2"),
                                  operation.inventory().host_order, false));
             return Report();
           }});
  for (const char version : std::string("abcdefghijkl"))
    mustRun(world, deploy("web", std::string(1, version)));
  CHECK(hostedVersions(world) == "12cdefghijkl");
}

TEST_CASE("team: numbers, then commits, then earlier runs tell an older release") {
  const auto is_older = [](const char* version, const char* running, int64_t commit_time = 0) {
    ops::Desired desired;
    desired.version = running;
    desired.good = {{running, "b"}, {"ran", "a"}};
    const ops::CommitLog log{
        {{.version = running, .source = ops::GitCommit{"", WallTime(Millis(5))}}}};
    return ops::isOlderRelease(
        version,
        commit_time == 0 ? std::nullopt
                         : std::optional(ops::GitCommit{"", WallTime(Millis(commit_time))}),
        desired, log);
  };
  CHECK(is_older("v1.9", "v1.10"));
  CHECK_FALSE(is_older("1.10", "1.9", 1));
  CHECK_FALSE(is_older("1a2b3c", "9f8e7d"));
  CHECK(is_older("9f8e7d", "1a2b3c", 1));
  CHECK_FALSE(is_older("1.0", "1.0-rc1", 9));
  CHECK(is_older("ran", "1a2b3c"));
}

TEST_CASE(
    "team: a free lock goes to the first waiter until that is dead, but a failover takes it") {
  struct : ops::EventSink {
    void onEvent(const ops::OpEvent& /*event*/) override {}
  } events;
  World world;
  SimRuntime runtime(world, 0);
  test::MemoryRegisters registers;  // without ages, so that the waiter has to measure
  ops::ChangeRecord first;
  first.id = first.identity.machine = "first";
  ops::LockQueue queue(registers, "web", first, runtime,
                       {ops::kHeartbeatEvery, [](const ops::Identity&, Millis) { return false; }});
  REQUIRE(queue.keepPlace());

  ops::LockRequest request{.service = "web", .holder = {}, .runtime = &runtime};
  request.holder.id = "second";
  CHECK(ops::Lease::acquire(registers, request, events, nullptr).error().code == Code::kLocked);
  request.queues = false;
  CHECK(ops::Lease::acquire(registers, request, events, nullptr));
  request.queues = true;
  request.wait = Millis(20'000);
  CHECK(ops::Lease::acquire(registers, request, events, nullptr));
  CHECK(world.now > ops::kLeaseDuration);
  CHECK(registers.read("queue/web")->value.isNull());
}

TEST_CASE("team: refused logins are no lost quorum, unless a majority is down") {
  const Error refused{Code::kUnreachable, "denied", Cause::kSshLoginFailed};
  const Error down{Code::kUnreachable, "no answer"};
  CHECK(registry::findRefusedLogin({{"a", refused}, {"b", down}}, 3));
  CHECK_FALSE(registry::findRefusedLogin({{"a", refused}, {"b", down}, {"c", down}}, 3));
  CHECK_FALSE(registry::findRefusedLogin({{"a", down}}, 3));
}

}  // namespace
}  // namespace cctl::opsim
