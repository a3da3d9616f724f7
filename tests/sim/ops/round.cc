#include "sim/ops/round.h"

namespace cctl::opsim {
namespace {

class RoundRunner {
 public:
  RoundRunner(const Scenario& scenario, const RoundOptions& options, size_t at)
      : scenario_(scenario), options_(options), world_(scenario.world), seed_(options.seed + at) {}

  Round run(const Fault* fault, size_t at) {
    const Outcome first = faulted(fault, at);
    checkVerdict(first, fault);
    world_.heal();
    add("after the faults", checkDataIsCurrent(world_));
    world_.now += ops::kLeaseDuration + Millis(1'000);
    if (fault != nullptr && fault->end) fault->end(world_);
    // Either way must work: `sync` first, or the same command at once.
    if (seed_ / 2 % 2 == 0) {
      expectDone(sync());
      add("after sync", checkEndpointsAnswer(world_));
    }
    expectDone(scenario_.repair.value_or(scenario_.command));
    add("after the repair", checkGoal());
    const size_t writes = expectDone(sync()).writes;
    add("after the repair", checkConverged(world_));
    if (writes != 0 && expectDone(sync()).writes != 0) add("a second sync", {"it wrote something"});
    return std::move(round_);
  }

 private:
  Outcome faulted(const Fault* fault, size_t at) {
    RunOptions options{seed_, {}, {}, options_.tamper, scenario_.most_down};
    options.least_working = scenario_.least_working;
    options.before_effect = [&](Process& process, const Effect& effect) {
      if (!effect.changes && !options_.every_request) return;
      if (++round_.effects == at && fault) fault->inject(process, scenario_, seed_);
    };
    return execute(scenario_.command, options);
  }

  Outcome execute(const Command& command, const RunOptions& options) {
    Outcome outcome = opsim::run(world_, command, options);
    ++round_.operations;
    round_.trace += "$ " + command.text + "\n" + outcome.text();
    add(command.text, outcome.violations);
    return outcome;
  }

  Outcome expectDone(const Command& command) {
    Outcome outcome = execute(command, {seed_, {}, {}, options_.tamper});
    if (!outcome.done()) add(command.text, {"it failed although nothing is wrong"});
    return outcome;
  }

  static std::vector<std::string> published(const World& world, const std::string& service) {
    std::vector<std::string> all;
    for (const Endpoint& one : world.endpoints(service))
      all.push_back(fmt::format("{} {}", one.host, one.version));
    return all;
  }

  static void compare(const std::string& service, const std::vector<std::string>& actual,
                      const std::vector<std::string>& expected, Violations& found) {
    if (actual != expected)
      found.push_back(fmt::format("{} is [{}], not [{}]", service, fmt::join(actual, ", "),
                                  fmt::join(expected, ", ")));
  }

  Violations checkGoal() const {
    Violations found;
    for (const auto& [service, goal] : scenario_.goal) {
      compare(service, world_.serving(service), goal, found);
      compare(service + " (running)", world_.running(service), goal, found);
    }
    for (const Endpoint& one : world_.endpoints("svc"))
      if ((one.state == EndpointState::kDraining) != scenario_.drained.contains(one.instance.index))
        found.push_back(one.instance.text() + " has the wrong state of its drain");
    return found;
  }

  // A host can be lost after its part is done, so this compares with the registry.
  void checkVerdict(const Outcome& outcome, const Fault* fault) {
    Violations found;
    const Verdict expected = scenario_.repair ? Verdict::kRolledBack : Verdict::kDone;
    if (!fault && outcome.verdict != expected) found.emplace_back("it is wrong without any fault");
    // The command's own services come last.
    const Inventory& inventory = *world_.inventory();
    for (const ServiceName& name : inventory.processesOf(
             inventory.applicationOf(ServiceName(scenario_.goal.rbegin()->first)))) {
      const std::string& service = name.str();
      if (outcome.done())
        compare(service, published(world_, service), scenario_.goal.at(service), found);
      if (outcome.verdict == Verdict::kRolledBack ||
          (outcome.verdict == Verdict::kNoQuorum && scenario_.name != "sync"))
        compare(service, published(world_, service), published(scenario_.world, service), found);
    }
    add("the verdict", found);
  }

  void add(const std::string& when, const Violations& violations) {
    for (const std::string& one : violations) round_.violations.push_back(when + ": " + one);
  }

  const Scenario& scenario_;
  const RoundOptions& options_;
  World world_;
  uint64_t seed_;
  Round round_;
};

}  // namespace

Round runRound(const Scenario& scenario, const Fault* fault, size_t at,
               const RoundOptions& options) {
  return RoundRunner(scenario, options, at).run(fault, at);
}

}  // namespace cctl::opsim
