// Which services conflict, and how new instances are grouped. `ops_sim parallel` interleaves them.
#include "ops/plan/tasks.h"

#include <doctest/doctest.h>

#include "ops/engine/start_turns.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

using ops::NextTask;
using ops::TaskState;

constexpr char kOneHost[] = "{hosts: [host1]}";

bool areInConflict(const World& world, const std::string& first, const std::string& second,
                   const ServiceMap& deployed = {}) {
  std::vector<ops::Task> tasks = {{{ServiceName(first)}}, {{ServiceName(second)}}};
  ops::relateTasks(*world.inventory(), deployed, tasks);
  return !tasks.back().follows.empty();
}

TEST_CASE("tasks: services conflict through dependencies, and dependants that render them") {
  World world;
  for (const char* service : {"a", "b", "c"}) world.putService(service, kOneHost);
  world.putService("linked", kOneHost, "connect: {a: a, b: b}\n");
  world.putService("top", kOneHost, "depends_on: [linked]\n");
  CHECK_FALSE(areInConflict(world, "a", "b"));
  CHECK(areInConflict(world, "a", "top"));
  CHECK(areInConflict(world, "top", "a"));
  CHECK_FALSE(areInConflict(world, "c", "top"));

  // `edge` renders `c`, and `relay`, which restarts for `a`.
  putDependent(world, "relay", kOneHost, "a", "restart");
  world.putService("edge", kOneHost,
                   "depends_on: [relay, c]\non_change: {relay: restart, c: restart}\n");
  CHECK(areInConflict(world, "a", "c"));
  CHECK_FALSE(areInConflict(world, "b", "c"));

  const ServiceMap deployed = world.inventory()->services;
  world.removeFile("services/edge.yaml");
  CHECK_FALSE(areInConflict(world, "a", "c"));
  CHECK(areInConflict(world, "a", "c", deployed));
}

TEST_CASE("tasks: a fixed port conflicts only on its host, and a lone task with everything") {
  const World world;
  std::vector<ops::Task> tasks;
  for (const char* name : {"a", "b", "c", "d"}) tasks.push_back({{ServiceName(name)}});
  tasks[0].claimPort(HostName("host1"), 80);
  tasks[1].claimPort(HostName("host2"), 80);
  tasks[2].claimPort(HostName("host1"), 80);
  tasks[3].runs_alone = true;
  ops::relateTasks(*world.inventory(), {}, tasks);
  CHECK(tasks[1].follows.empty());
  CHECK(tasks[2].follows == std::vector<size_t>{0});
  CHECK(tasks[3].follows.size() == 3);
}

TEST_CASE("tasks: a sync comes only before a successor, and a host's bound holds others back") {
  const HostName host("host1");
  std::vector<ops::Task> tasks = {
      {.starts = {{host, 3}}}, {.starts = {{host, 1}}}, {.follows = {0}}};
  const auto next = [&](const std::vector<TaskState>& states, size_t bound) {
    const NextTask one = ops::decideNextTask(tasks, states, {{{host, bound}}});
    return std::pair(one.kind, one.index);
  };
  using enum TaskState;
  using enum NextTask::Kind;
  CHECK(next({kWaiting, kWaiting, kWaiting}, 1) == std::pair(kBegin, size_t{0}));
  CHECK(next({kRunning, kWaiting, kWaiting}, 3).first == kWait);
  CHECK(next({kRunning, kWaiting, kWaiting}, 4) == std::pair(kBegin, size_t{1}));
  CHECK(next({kUnsynced, kWaiting, kWaiting}, 1) == std::pair(kBegin, size_t{1}));
  CHECK(next({kUnsynced, kRunning, kWaiting}, 1).first == kSync);
  CHECK(next({kDone, kUnsynced, kWaiting}, 1) == std::pair(kBegin, size_t{2}));
  CHECK(next({kDone, kRunning, kRunning}, 1).first == kNone);
  tasks[1].changes_routes = true;
  CHECK(next({kDone, kUnsynced, kWaiting}, 1).first == kSync);
}

TEST_CASE("tasks: with caution, a delicate task runs alone, and any link keeps two in order") {
  World world;
  for (const char* service : {"a", "b", "c"}) world.putService(service, kOneHost);
  world.putService("d", kOneHost, "connect: {b: {service: b, ordered: false}}\n");
  std::vector<ops::Task> tasks;
  for (const char* name : {"a", "b", "c", "d"}) tasks.push_back({{ServiceName(name)}});
  tasks[0].is_delicate = true;
  ops::relateTasks(*world.inventory(), {}, tasks);
  CHECK(tasks[3].follows.empty());
  ops::addCautiousConflicts(*world.inventory(), {}, tasks);
  CHECK(tasks[3].follows == std::vector<size_t>{1});
  const auto after = [&](TaskState first) {
    const ops::FreeMemory free;
    std::vector states(tasks.size(), TaskState::kWaiting);
    states[0] = first;
    return ops::decideNextTask(tasks, states, {}, &free).kind;
  };
  CHECK(after(TaskState::kRunning) == NextTask::Kind::kWait);
  CHECK(after(TaskState::kUnsynced) == NextTask::Kind::kBegin);
  CHECK(ops::mayOverlap(tasks));
  CHECK_FALSE(ops::mayOverlap({tasks[0], tasks[1]}));
}

TEST_CASE("tasks: with caution, they overlap on a host only within its free memory") {
  const HostName host("host1");
  const std::vector<ops::Task> tasks(2, {.starts = {{host, 1}}, .memory = {{host, 600}}});
  const auto next = [&](TaskState first, uint64_t bytes) {
    const ops::FreeMemory free = {{host, bytes}};
    return ops::decideNextTask(tasks, {first, TaskState::kWaiting}, {}, &free).kind;
  };
  CHECK(next(TaskState::kRunning, 1'200) == NextTask::Kind::kBegin);
  CHECK(next(TaskState::kRunning, 1'199) == NextTask::Kind::kWait);
  CHECK(next(TaskState::kDone, 0) == NextTask::Kind::kBegin);
}

TEST_CASE("start turns: only a service that starts alone on a host may exceed its bound") {
  const auto start = [](const char* service, const char* host) {
    return Placed{{ServiceName(service), 0}, HostName(host)};
  };
  const StartBounds bounds;
  ops::StartTurns turns(bounds);
  CHECK(turns.tryToBegin(start("a", "host1")));
  CHECK(turns.tryToBegin(start("a", "host1")));
  CHECK(turns.tryToBegin(start("b", "host2")));
  turns.end(start("a", "host1"));
  CHECK_FALSE(turns.tryToBegin(start("b", "host1")));
  turns.end(start("a", "host1"));
  CHECK(turns.tryToBegin(start("b", "host1")));
}

TEST_CASE("scale-out: more instances start together, unless something asks for batches") {
  const auto waves_with = [](const std::string& more, size_t parallel = 0,
                             const std::string& edit = "") {
    World world(2);
    const auto put = [&](int count, const std::string& keys) {
      world.putFile(
          "services/svc.yaml",
          fmt::format("service: svc\nplace: {{group: everywhere, count: {}}}\nrun: [bin/server]\n"
                      "ports: {{main: auto}}\nhealth: {{ready: {{tcp: main}}}}\n{}",
                      count, keys));
    };
    put(2, more);
    mustRun(world, deploy("svc", "1"));
    put(8, more + edit);
    const Outcome outcome =
        run(world, applyWith([&](ops::ApplyRequest& request) { request.parallel = parallel; }));
    CHECK(outcome.done());
    CHECK(world.serving("svc").size() == 8);
    return std::ranges::count_if(outcome.trace, [](const std::string& line) {
      return line.starts_with("# svc/") &&
             (line.ends_with(": start version 1") || line.ends_with(", keeping version 1"));
    });
  };
  CHECK(waves_with("") == 2);  // a fake host has four CPUs, and so two starts at a time
  CHECK(waves_with("", 3) == 1);
  CHECK(waves_with("upgrade: {batch: 1}\n") == 6);
  CHECK(waves_with("", 0, "env: {NEW: value}\n") == 5);  // one, and then two at a time
}

TEST_CASE("apply: independent services are followed by one sync") {
  World world;
  for (const char* service : {"a", "b", "c"}) {
    world.putService(service, kOneHost, "env: {LEVEL: one}\n");
    mustRun(world, deploy(service, "1"));
    world.editFile(fmt::format("services/{}.yaml", service), "one", "two");
  }
  int syncs = 0;
  RunOptions options;
  options.before_step = [&](Process&, std::string_view step) { syncs += step == "tell hosts"; };
  CHECK(run(world, apply(), options).done());
  CHECK(syncs == 1);
}

}  // namespace
}  // namespace cctl::opsim
