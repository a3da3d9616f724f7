// The simulator of a cluster with masters.
//
//   cluster_sim run [--seed N] [--schedules N] [--seconds N] [--shrink N]
//                               random schedules; shrinks and prints the first N failures (1)
//   cluster_sim play EVENTS     one schedule, with its trace; semicolons separate the events
//   cluster_sim mutants         checks that the schedules fail without any one row of the repairs
//   cluster_sim regressions     the fixed schedules of regressions.cc
#include <fmt/format.h>

#include <chrono>
#include <ctime>
#include <iostream>
#include <map>

#include "sim/cluster/regressions.h"
#include "sim/cluster/schedule.h"

namespace cctl::opsim {
namespace {

using Options = std::map<std::string, uint64_t>;

int runSchedules(const Options& options) {
  const auto end = std::chrono::steady_clock::now() + std::chrono::seconds(options.at("--seconds"));
  uint64_t played = 0;
  uint64_t failed = 0;
  for (; played < options.at("--schedules") && std::chrono::steady_clock::now() < end; ++played) {
    const uint64_t seed = options.at("--seed") + played;
    const Schedule schedule = randomSchedule(seed);
    const Violations found = playSchedule(schedule).violations;
    if (found.empty()) continue;
    std::cout << fmt::format("FAILED: --seed {}\n  {}\n", seed, fmt::join(found, "\n  "));
    if (failed++ < options.at("--shrink"))
      std::cout << fmt::format("  cluster_sim play '{}'\n",
                               fmt::join(shrink(schedule, found.front()), "; "));
    std::cout << std::flush;
  }
  std::cout << fmt::format("{} schedules, {} wrong, in {:.1f} CPU seconds\n", played, failed,
                           static_cast<double>(std::clock()) / CLOCKS_PER_SEC);
  return played > 0 && failed == 0 ? 0 : 1;
}

int catchMutants() {
  constexpr uint64_t kMostSchedules = 3'000;
  // Random schedules hardly ever leave an instance missing. This one stands in for seed 0.
  constexpr const char* kRareSchedule =
      "$ retire front; wait 5000; power-off host4; wait 4000; $ deploy front 1 --skip-unreachable; "
      "wait 20000; boot host4";
  using ops::Wrong;
  const std::map<std::string, Mutant> rows = {
      {"remove orphans", {{Wrong::kOrphan}}},
      {"stop what an operator stopped", {{Wrong::kRunsStopped}}},
      {"record stops and starts", {{Wrong::kUnrecordedStop, Wrong::kUnrecordedStart}}},
      {"start missing instances", {{Wrong::kMissing}}},
      {"replace outdated instances", {{Wrong::kOutdated}}},
      {"publish health", {{Wrong::kHealth}}},
      {"publish ready instances", {{Wrong::kUnpublished}}},
      {"fail over", {{Wrong::kLost}}},
      {"move what a shim gave up on", {{Wrong::kGivenUp}}},
      {"stage on candidates", {{Wrong::kUnstaged}}},
      {"reconfigure dependent services", {{Wrong::kStaleRendering}}},
      {"push endpoints", {{}, true}},
      {"recover",
       {{Wrong::kStaleLock, Wrong::kInterrupted, Wrong::kNotStarted, Wrong::kUnrecordedMove}}},
  };
  int missed = 0;
  for (const auto& [row, mutant] : rows) {
    Violations found;
    uint64_t seed = 0;
    Schedule schedule;
    for (; found.empty() && seed <= kMostSchedules; ++seed) {
      schedule = seed == 0 ? parseSchedule(kRareSchedule) : randomSchedule(seed);
      found = playSchedule(schedule, mutant).violations;
    }
    // The same schedule must pass with the row.
    const bool is_caught = !found.empty() && playSchedule(schedule).violations.empty();
    std::cout << fmt::format("{}: {}\n", row,
                             is_caught ? fmt::format("{} (--seed {})", found.front(), seed - 1)
                                       : "NOT CAUGHT")
              << std::flush;
    missed += is_caught ? 0 : 1;
  }
  return missed == 0 ? 0 : 1;
}

int playEvents(const std::string& text) {
  const Played played = playSchedule(parseSchedule(text));
  std::cout << fmt::format("{}\n{}\n", fmt::join(played.trace, "\n"),
                           fmt::join(played.violations, "\n"));
  return played.violations.empty() ? 0 : 1;
}

int simulateCluster(const std::vector<std::string>& words) {
  const std::string mode = words.empty() ? "" : words.front();
  if (mode == "play" && words.size() == 2) return playEvents(words[1]);
  if (mode == "mutants") return catchMutants();
  if (mode == "regressions") return runRegressions() == 0 ? 0 : 1;
  Options options = {
      {"--seed", 1}, {"--schedules", UINT32_MAX}, {"--seconds", UINT32_MAX}, {"--shrink", 1}};
  size_t at = 1;
  for (; at + 1 < words.size() && options.contains(words[at]); at += 2)
    options[words[at]] = std::stoull(words[at + 1]);
  if (mode == "run" && at == words.size()) return runSchedules(options);
  std::cerr << "usage: see the top of tests/sim/cluster/main.cc\n";
  return 64;
}

}  // namespace
}  // namespace cctl::opsim

int main(int argc, char** argv) {
  try {
    return cctl::opsim::simulateCluster({argv + 1, argv + argc});
  } catch (const std::exception& error) {
    std::cerr << "cluster_sim: " << error.what() << "\n";
    return 1;
  }
}
