#include "sim/ops/parallel_sweep.h"

#include <algorithm>
#include <iostream>
#include <nlohmann/json.hpp>

#include "ops/state/lock.h"
#include "sim/cluster/fibers.h"
#include "sim/ops/installed_masters.h"
#include "sim/ops/invariants.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

using Names = std::vector<std::string>;

constexpr size_t kAtOnce = 3;
constexpr size_t kStartsOfHost = 2;  // a fake host has four CPUs

// `front` renders the endpoints of `left` and `right`. `back` depends on `base`. The rest is
// independent.
Names allServices() { return {"base", "left", "one", "right", "two", "back", "front"}; }

// Written out, so that the check does not share the rules that it checks.
std::vector<Names> conflictingSets() { return {{"left", "right", "front"}, {"base", "back"}}; }

World fleetOfServices() {
  World world(4, "vars: {level: one}\n");
  world.programs = [](const protocol::GenerationSpec& spec, const std::string& host) {
    Program program = behaviorByName(spec, host);
    program.startup = Millis(400) * std::ssize(spec.service);
    return program;
  };
  world.putFile("templates/front.mustache",
                "{{#services.left}}{{address}}:{{port.main}}{{/services.left}}\n"
                "{{#services.right}}{{address}}:{{port.main}}{{/services.right}}\n");
  world.putFile("templates/back.mustache",
                "{{#services.base}}{{address}}:{{port.main}}{{/services.base}}\n");
  const std::map<std::string, std::string> needs = {
      {"back", "depends_on: [base]\nconfig: [{template: back.mustache, path: peers}]\n"},
      {"front",
       "depends_on: [left, right]\non_change: {left: restart, right: restart}\n"
       "config: [{template: front.mustache, path: peers}]\n"}};
  for (const std::string& service : allServices()) {
    world.putService(
        service, "{group: everywhere, count: 2}",
        "env: {LEVEL: \"{{vars.level}}\"}\n" + (needs.contains(service) ? needs.at(service) : ""));
    mustRun(world, deploy(service, "1"));
  }
  installBundle(world);
  return world;
}

struct ParallelCommand {
  std::string action;
  std::function<Command(size_t parallel)> make;
  size_t parallel = kAtOnce;  // 0: the default
};

std::vector<ParallelCommand> parallelCommands() {
  const auto apply_all = [](size_t parallel) {
    return applyWith([&](ops::ApplyRequest& request) { request.parallel = parallel; });
  };
  const auto restart_host = [](size_t parallel) {
    return lifecycle({{.parallel = parallel}, ops::Action::kRestart, {}, HostName("host2")});
  };
  const auto drain_host = [](size_t parallel) {
    return drain({{.parallel = parallel}, HostName("host2")});
  };
  return {{"apply", apply_all},
          {"apply", apply_all, 0},
          {"restart", restart_host},
          {"drain", drain_host, 0}};
}

// The services that the command itself is changing. A restart holds all locks from its start.
std::set<std::string> changingServices(const World& world, const std::string& action) {
  std::set<std::string> changing;
  for (const std::string& service : allServices()) {
    const JsonText lock = world.read("lock/" + service).value;
    if (lock.isNull() || ops::decodeLock(lock).value().holder.action != action) continue;
    // `front` also restarts for others.
    if (action != "restart" || (world.endpoints(service).size() < 2 && service != "front"))
      changing.insert(service);
  }
  return changing;
}

size_t countStarting(const FakeHost& host) {
  size_t count = 0;
  for (const auto& [ref, instance] : host.instances)
    for (const auto& [number, one] : instance.generations)
      count += one.state == protocol::InstanceState::kStarting && ref.service != "front" ? 1 : 0;
  return count;
}

// `needs` has "SERVICE ADDRESS main=PORT" for each endpoint in the files of a process.
bool listsRunningProcess(const World& world, const Names& needs, const std::string& service) {
  for (const auto& [name, host] : world.hosts)
    for (const auto& [ref, instance] : host.instances)
      for (const auto& [number, one] : instance.generations)
        if (ref.service == service && one.pid != 0 &&
            std::ranges::count(needs, fmt::format("{} {} main={}", service, host.address,
                                                  one.ports.at("main"))) > 0)
          return true;
  return false;
}

Violations checkDependantHasServers(const World& world) {
  Violations found;
  for (const Endpoint& endpoint : world.endpoints("front"))
    if (const FakeGeneration* one = world.answering(endpoint))
      for (const char* needed : {"left", "right"})
        if (!listsRunningProcess(world, one->launched->needs, needed))
          found.push_back(
              fmt::format("{} lists only stopped instances of {}", endpoint.instance, needed));
  return found;
}

Violations checkSideBySide(const World& world, const ParallelCommand& command,
                           size_t& most_changing) {
  Violations found;
  const std::set<std::string> changing = changingServices(world, command.action);
  most_changing = std::max(most_changing, changing.size());
  if (command.parallel > 0 && changing.size() > command.parallel)
    found.push_back(fmt::format("too many at once: {}", fmt::join(changing, ", ")));
  for (const Names& set : conflictingSets())
    if (std::ranges::count_if(set, [&](const auto& one) { return changing.contains(one); }) > 1)
      found.push_back(fmt::format("conflicting services overlap: {}", fmt::join(changing, ", ")));
  for (const auto& [name, host] : world.hosts)
    if (countStarting(host) > (command.parallel > 0 ? command.parallel : kStartsOfHost))
      found.push_back(fmt::format("{} starts {} instances at once", name, countStarting(host)));
  return found;
}

// The placement, the deployed specs and the masters' inventory.
std::string resultOf(const World& world) {
  std::string text = Json::parse(world.read("masters").value.text).at("bundle");
  for (const std::string& service : allServices()) {
    const ops::Desired desired = world.desired(service);
    text += fmt::format("\n{} {} {}:", service, desired.version, desired.spec_digest);
    for (const auto& [index, host] : desired.placement) text += fmt::format(" {}@{}", index, host);
  }
  return text;
}

enum class Mishap { kNone, kLostReply, kInterrupt, kKill };

struct ParallelRound {
  Outcome outcome{};
  size_t effects = 0;
  size_t most_changing = 0;
};

void inject(Mishap mishap, Process& process) {
  if (mishap == Mishap::kInterrupt) process.interrupt();
  if (mishap == Mishap::kKill) process.kill();
  if (mishap == Mishap::kLostReply) process.loseReply();
}

ParallelRound runOnFibers(World& world, const ParallelCommand& command, Mishap mishap, size_t at) {
  ParallelRound round;
  Fibers fibers(world);
  std::set<std::string> violations;
  RunOptions options;
  options.wait_until = [&](Millis time) { fibers.waitUntil(time); };
  options.interleave = [&](size_t count, size_t at_once, const std::function<void(size_t)>& work) {
    if (fibers.current() || count < 2 || at_once < count) return false;
    for (size_t i = 0; i < count; ++i) fibers.spawn(nullptr, [&work, i] { work(i); });
    while (fibers.alive() > 0) fibers.wait(Millis(10));
    return true;
  };
  options.before_effect = [&](Process& process, const Effect& effect) {
    if (!effect.changes) return;
    if (++round.effects == at) inject(mishap, process);
    Violations found = checkSideBySide(world, command, round.most_changing);
    found.append_range(checkDependantHasServers(world));
    violations.insert(found.begin(), found.end());
  };
  round.outcome = run(world, command.make(command.parallel), options);
  round.outcome.violations.append_range(Violations(violations.begin(), violations.end()));
  return round;
}

// Repeats the command as an operator would, and compares the result with that of a serial run.
Violations checkRepeated(World& world, const ParallelCommand& command, const Outcome& first,
                         const std::string& expected) {
  Violations found;
  if (!first.done()) {
    const Outcome again = runOnFibers(world, command, Mishap::kNone, 0).outcome;
    found = again.violations;
    if (!again.done()) found.push_back("the repetition fails:\n" + again.text());
  }
  // What a fault has left on other services is for `sync` or a master.
  if (!first.done() || !first.warnings.empty()) found.append_range(run(world, sync()).violations);
  found.append_range(checkConverged(world));
  // A repeated drain may choose other hosts.
  if ((first.done() || command.action != "drain") && resultOf(world) != expected)
    found.push_back(fmt::format("it ends with\n{}\ninstead of\n{}", resultOf(world), expected));
  return found;
}

// Returns the number of wrong rounds.
size_t sweepCommand(World before, const ParallelCommand& command, size_t step) {
  if (command.action == "apply") before.editFile("cluster.yaml", "level: one", "level: two");
  World serial = before;
  mustRun(serial, command.make(1));
  size_t rounds = 0;
  size_t wrong = 0;
  const auto play = [&](Mishap mishap, size_t at) {
    World world = before;
    const ParallelRound round = runOnFibers(world, command, mishap, at);
    Violations found = round.outcome.violations;
    if (mishap == Mishap::kNone && (!round.outcome.done() || round.most_changing < 2))
      found.emplace_back("it does not change services side by side");
    if (mishap == Mishap::kLostReply) world.now += ops::kLeaseDuration * 2;  // it may have a lock
    found.append_range(checkRepeated(world, command, round.outcome, resultOf(serial)));
    ++rounds;
    if (found.empty()) return round.effects;
    std::cout << fmt::format("FAILED: {}, mishap {} at effect {}\n  ! {}\n", command.action,
                             static_cast<int>(mishap), at, fmt::join(found, "\n  ! "));
    if (wrong++ == 0) std::cout << round.outcome.text();
    return round.effects;
  };
  const size_t effects = play(Mishap::kNone, 0);
  for (const Mishap mishap : {Mishap::kLostReply, Mishap::kInterrupt, Mishap::kKill})
    for (auto at = static_cast<size_t>(mishap) % step + 1; at <= effects; at += step)
      play(mishap, at);
  std::cout << fmt::format("{}: {} rounds, {} wrong\n", command.action, rounds, wrong)
            << std::flush;
  return wrong;
}

}  // namespace

int sweepParallel(size_t step) {
  const World world = fleetOfServices();
  size_t wrong = 0;
  for (const ParallelCommand& command : parallelCommands())
    wrong += sweepCommand(world, command, step);
  return wrong == 0 ? 0 : 1;
}

}  // namespace cctl::opsim
