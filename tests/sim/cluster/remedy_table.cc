#include "sim/cluster/remedy_table.h"

#include <iostream>

#include "ops/state/supervision.h"
#include "sim/cluster/events.h"
#include "sim/cluster/first_remedy.h"
#include "sim/cluster/twin_runs.h"

namespace cctl::opsim {
namespace {

struct RemedyRow {
  const char* earlier;  // a command that has succeeded; may be empty
  const char* interrupted;
  const char* lost;  // the host that is down in the row's second round
  int setting = 0;   // of the checkout
};

constexpr RemedyRow kRemedyRows[] = {
    {"retire front", "deploy front 2", "host4"},
    {"retire shop", "deploy shop 2", "host3"},
    {"", "deploy web 2", "host4"},
    {"", "deploy shop 2", "host3"},
    {"", "apply web", "host4", 2},
    {"", "apply shop", "host3", 2},
    {"deploy web 2", "rollback web", "host4"},
    {"deploy shop 2", "rollback shop", "host3"},
    {"apply web", "rollback web", "host4", 2},
    {"apply shop", "rollback shop", "host3", 2},
    {"", "deploy web 2 --canary-only", "host4"},
    {"", "deploy shop 2 --canary-only", "host4"},
    {"", "migrate web/0 host5", "host4"},
    {"", "migrate db/0 host3", "host4"},
    {"", "data restore db/0", "host4"},
    {"", "data restore db/0 host3", "host4"},
};

// What is deployed, and what runs on the other hosts than `lost`.
std::set<std::string> visibleState(const World& world, const std::string& lost) {
  std::set<std::string> state;
  for (const std::string& service : world.keysBelow("desired/"))
    if (const ops::Desired desired = world.desired(service); !desired.spec_digest.empty())
      state.insert(fmt::format("{} {:.8} {}", service, desired.spec_digest, desired.rolling_to));
  for (const auto& [name, host] : world.hosts)
    for (const auto& [ref, instance] : host.instances)
      for (const auto& [number, one] : instance.generations)
        if (name != lost && one.pid != 0)
          state.insert(
              fmt::format("{}/{} {} {} {}", ref.service, ref.index, name, one.spec->version,
                          one.spec->env.contains("SETTING") ? one.spec->env.at("SETTING") : ""));
  return state;
}

class RemedyTrial {
 public:
  explicit RemedyTrial(const RemedyRow& row)
      : row_(row), inventory_(inventoryOf({.setting = row.setting}, true)) {
    if (const CommandLine earlier(row.earlier); earlier.word(0) == "retire")
      for (const ServiceName& process : inventory_->processesOf(ServiceName(earlier.word(1))))
        mustFollow(before_, "retire " + process.str());
    else if (!earlier.words.empty())
      mustFollow(before_, row.earlier);
    after_ = before_;
    mustFollow(after_, row.interrupted);
  }

  bool holds() {
    for (int step = 0; interruptAt(step); ++step) {
    }
    std::cout << fmt::format("{} {}; {}: {} remedies\n{}", failures_.empty() ? "ok  " : "FAIL",
                             row_.earlier, row_.interrupted, followed_, failures_)
              << std::flush;
    return failures_.empty() && followed_ > 0;
  }

 private:
  Outcome follow(World& world, const std::string& line, RunOptions options = {}) const {
    options.inventory = inventory_;
    return run(world, CommandLine(line).command().value(), options);
  }

  void mustFollow(World& world, const std::string& line) const {
    if (const Outcome outcome = follow(world, line); !outcome.done())
      throw std::runtime_error(outcome.text());
  }

  // False if the command has fewer steps.
  bool interruptAt(int step) {
    World world = before_;
    std::string name;
    follow(world, row_.interrupted,
           {.before_step = [&](Process& process, std::string_view reached) {
             if (step-- != 0) return;
             name = reached;
             process.kill();
           }});
    if (name.empty()) return false;
    std::set<std::string> state = visibleState(world, "");
    for (const std::string& service : world.keysBelow("desired/"))
      state.insert(fmt::format("{} {}", service, world.read("desired/" + service).revision));
    if (!tried_.insert(std::move(state)).second) return true;
    followAll(world, name, "");
    world.hosts.at(row_.lost).powerOff();
    followAll(world, name, row_.lost);
    return true;
  }

  // Each process of an application has its own problem.
  void followAll(const World& world, const std::string& step, const std::string& lost) {
    std::map<ops::Aim, std::set<std::string>> commands;
    const serve::ClusterProblems problems = problemsWithoutMaster(world, inventory_);
    for (const serve::ClusterProblem& problem : problems)
      if (const std::string other = findOtherFirstRemedy(*inventory_, problem); !other.empty())
        failures_ += fmt::format("  killed at '{}' without [{}]: {}\n", step, lost, other);
    for (const serve::ClusterProblem& problem : problems)
      for (const ops::NextStep& one : problem.next)
        if (one.aim != ops::Aim::kInspect &&
            (problem.kind == serve::ProblemKind::kRollout ||
             (problem.kind == serve::ProblemKind::kCanary && one.aim == ops::Aim::kUndo)))
          commands[one.aim].insert(one.command.substr(one.command.find(' ') + 1));
    for (const auto& [aim, lines] : commands) {
      World copy = world;
      ++followed_;
      for (const char* who : {"first", "second"}) {
        std::string error;
        for (const std::string& line : lines)
          error += follow(copy, line).error.value_or(Error()).message;
        if (const std::string wrong = findWrong(copy, aim, lost); !wrong.empty()) {
          failures_ += fmt::format("  killed at '{}' without [{}]: after the {} '{}': {} {}\n",
                                   step, lost, who, fmt::join(lines, "; "), wrong, error);
          break;
        }
      }
    }
  }

  // A recovery may end either way.
  std::string findWrong(const World& world, ops::Aim aim, const std::string& lost) const {
    const std::set<std::string> now = visibleState(world, lost);
    if (aim == ops::Aim::kRepair && now == visibleState(before_, lost)) return "";
    std::vector<std::string> differing;
    std::ranges::set_symmetric_difference(
        now, visibleState(aim == ops::Aim::kUndo ? before_ : after_, lost),
        std::back_inserter(differing));
    return fmt::format("{}", fmt::join(differing, ", "));
  }

  const RemedyRow& row_;
  std::shared_ptr<const Inventory> inventory_;
  World before_ = deployedWorld(true);
  World after_;
  std::set<std::set<std::string>> tried_;  // many steps leave the same processes and records
  int followed_ = 0;
  std::string failures_;
};

bool refusesWhatTheLeaderReaches() {
  Stage stage;
  World view = copyWithoutFaults(stage.cluster().world);
  view.hosts.at(view.desired("db").placement.at(0)).cut = true;
  const auto renew_lease = [&](Process&, const Effect&) {
    view.registers.at(ops::kLeaderKey).written = view.now;
  };
  const Outcome outcome =
      run(view, CommandLine("data restore db/0 --if-lost --skip-unreachable").command().value(),
          {.before_effect = renew_lease});
  const bool holds = outcome.error && outcome.error->code == Code::kRefused && outcome.writes == 0;
  std::cout << (holds ? "ok  " : "FAIL")
            << " no restore for a host that only the operator has lost\n";
  return holds;
}

}  // namespace

int runRemedyTable() {
  return (refusesWhatTheLeaderReaches() ? 0 : 1) +
         static_cast<int>(std::ranges::count_if(
             kRemedyRows, [](const RemedyRow& row) { return !RemedyTrial(row).holds(); }));
}

}  // namespace cctl::opsim
