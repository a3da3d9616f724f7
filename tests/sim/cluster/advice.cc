#include "sim/cluster/advice.h"

#include "sim/cluster/twin_runs.h"

namespace cctl::opsim {
namespace {

constexpr std::string_view kProgram = "clusterctl ";
constexpr int kMostCommands = 16;
constexpr int kMostErrorsFollowed = 3;
constexpr Millis kLeaderRetriesWithin{35'000};
constexpr Millis kProblemShowsWithin{7'000};

// An operator does not deploy a version that is known to crash, and gives up only lost data.
bool wouldRun(const Cluster& cluster, const std::string& text) {
  const CommandLine line(text);
  return !line.word(2).ends_with("-crash") &&
         ((!line.has("--without-data") && line.word(0) != "restore") ||
          cluster.wasLogged("EVENT wipe")) &&
         line.command();
}

std::vector<std::string> quotedIn(const Cluster& cluster, std::string text) {
  constexpr std::string_view kUnquoted = "do that first: ";  // the command ends the text
  if (const size_t at = text.find(kUnquoted); at != std::string::npos)
    text.insert(at + kUnquoted.size(), "'");
  std::vector<std::string> commands;
  const std::string start = fmt::format("'{}", kProgram);
  for (size_t at = 0; (at = text.find(start, at)) != std::string::npos;) {
    at += start.size();
    std::string command = text.substr(at, text.find('\'', at) - at);
    if (command.ends_with("VERSION"))
      command.replace(command.rfind("VERSION"), std::string::npos, "1");
    // The simulated operator has no other checkout to run a command in.
    const bool needs_checkout = text.find(command + "' there", at) == at;
    if (!needs_checkout && wouldRun(cluster, command)) commands.push_back(std::move(command));
  }
  return commands;
}

std::vector<std::string> recommendedBy(const Cluster& cluster,
                                       const serve::ClusterProblem& problem) {
  std::string text;
  for (const serve::NextStep& step : problem.next) text += fmt::format(" '{}'", step.command);
  return quotedIn(cluster, text);
}

std::string deployedSpecs(const World& world) {
  std::string specs;
  for (const std::string& service : world.keysBelow("desired/"))
    specs += world.desired(service).spec_digest;
  return specs;
}

// A second operator has had the same page.
void followAgain(Stage& stage, const std::string& command) {
  Cluster& cluster = stage.cluster();
  const std::string specs = deployedSpecs(cluster.world);
  World copy = copyWithoutFaults(cluster.world);
  const Outcome second = run(copy, CommandLine(command).command().value(),
                             {.inventory = cluster.inventoryWith(cluster.checkout)});
  if (deployedSpecs(copy) != specs || (command.starts_with("data ") && second.writes > 0))
    cluster.reportOnce("advice", fmt::format("a second '{}' does harm", command));
}

// If the command fails, the advice of its error counts. A second try takes the error's alternative.
void follow(Stage& stage, std::string command, bool is_second_try = false) {
  for (int i = 0; i < kMostErrorsFollowed; ++i) {
    const Outcome outcome = stage.runToEnd(command);
    if (outcome.done()) return followAgain(stage, command);
    const auto next =
        quotedIn(stage.cluster(), outcome.error ? outcome.error->message : outcome.failures);
    if (next.empty()) return;
    command = is_second_try ? next.back() : next.front();
  }
}

// A crashing version becomes the deployed one if every instance was skipped or stopped.
// On a wiped host, it can neither start nor load a snapshot.
void replaceCrashingVersions(Stage& stage) {
  const World& world = stage.cluster().world;
  for (const std::string& service : world.keysBelow("desired/"))
    for (int i = 0; i < 3 && world.desired(service).version.ends_with("-crash"); ++i)
      follow(stage, fmt::format("deploy {} 1{}", service.starts_with("shop-") ? "shop" : service,
                                i == 2 ? " --without-data" : ""));
}

}  // namespace

Violations checkAdvice(Stage& stage, size_t choice) {
  Cluster& cluster = stage.cluster();
  for (const auto& [name, host] : cluster.world.hosts)
    for (const char* verb : {"heal ", "boot "}) stage.play(verb + name);
  stage.settle(kLeaderRetriesWithin);
  replaceCrashingVersions(stage);
  // One cause can hide another with the same subject, or get in the way of its command.
  std::map<std::string, int> tries;
  serve::ClusterProblems problems = stage.problems();
  for (int i = 0; i < kMostCommands && !problems.empty(); ++i) {
    const auto tries_of = [&](const serve::ClusterProblem& one) -> int& {
      return tries[one.id() + one.text];
    };
    const serve::ClusterProblem& problem = *std::ranges::min_element(problems, {}, tries_of);
    if (tries_of(problem)++ == 2) break;
    cluster.log(fmt::format("PROBLEM {}: {}", problem.id(), problem.text));
    if (const auto commands = recommendedBy(cluster, problem); !commands.empty())
      follow(stage, commands[choice % commands.size()], tries_of(problem) == 2);
    // A change that touches no host reaches the leader only with its next read of all registers.
    stage.settle(tries_of(problem) == 1 ? kProblemShowsWithin : kLeaderRetriesWithin);
    problems = stage.problems();
  }
  Violations found;
  for (const serve::ClusterProblem& one : problems)
    found.push_back(fmt::format("advice: {} lasts: {}", one.id(), one.text));
  return found;
}

}  // namespace cctl::opsim
