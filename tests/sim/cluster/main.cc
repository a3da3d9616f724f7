// The simulator of a cluster with masters.
//
//   cluster_sim run [--seed N] [--schedules N] [--seconds N] [--shrink N]
//                               random schedules; shrinks and prints the first N failures (1)
//   cluster_sim play EVENTS     one schedule, with its trace; semicolons separate the events
//   cluster_sim mutants         checks that the schedules fail without any one row of the repairs
//   cluster_sim regressions     the fixed schedules of regressions.cc, and the mutants of commands
//   cluster_sim images ...      any of these, with every service as a container image
//   cluster_sim backups ...     `run` or `play`, with backups of `db` and with restores
//   cluster_sim replica-set ...       the same, with a service whose primary changes
//   cluster_sim health ...      `run` or `play`, with lapses, leaks, shards, `rebalance` and
//                               `undrain --back`
//   cluster_sim incidents ...   the same, with `scale`, drained instances and `--interrupt`
//   cluster_sim batches ...     the same, with up to 12 instances of `web` in default batches
//   cluster_sim paging ...      the same, with receivers of alerts that fail
//   cluster_sim hung ...        the same, with hosts that hang, lock-outs and firewalls
//   cluster_sim hung rules      the fixed schedules of hung_rules.cc
//   cluster_sim health-rules    the fixed schedules of health_rules.cc
//   cluster_sim backups remedies   the table of remedy_table.cc
#include <fmt/format.h>

#include <chrono>
#include <ctime>
#include <iostream>
#include <map>

#include "sim/cluster/checkout.h"
#include "sim/cluster/health_rules.h"
#include "sim/cluster/hung_rules.h"
#include "sim/cluster/mutants.h"
#include "sim/cluster/regressions.h"
#include "sim/cluster/remedy_table.h"
#include "sim/cluster/schedule.h"
#include "sim/ops/fake_release.h"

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
      std::cout << fmt::format("  cluster_sim {}{}play '{}'\n",
                               releasesAreImages() ? "images " : "",
                               clusterHasReplicaSet()     ? "replica-set "
                               : databaseHasBackups()     ? "backups "
                               : webHasHealthRules()      ? "health "
                               : webHasLargeBatches()     ? "batches "
                               : schedulesHaveIncidents() ? "incidents "
                               : hostsMayHang()           ? "hung "
                                                          : "",
                               fmt::join(shrink(schedule, found.front()), "; "));
    std::cout << std::flush;
  }
  std::cout << fmt::format("{} schedules, {} wrong, in {:.1f} CPU seconds\n", played, failed,
                           static_cast<double>(std::clock()) / CLOCKS_PER_SEC);
  return played > 0 && failed == 0 ? 0 : 1;
}

int playEvents(const std::string& text) {
  const Played played = playSchedule(parseSchedule(text));
  std::cout << fmt::format("{}\n{}\n", fmt::join(played.trace, "\n"),
                           fmt::join(played.violations, "\n"));
  return played.violations.empty() ? 0 : 1;
}

int simulateCluster(std::vector<std::string> words) {
  if (!words.empty() && words.front() == "images") {
    useImageReleases();
    words.erase(words.begin());
  }
  clusterHasReplicaSet() = !words.empty() && words.front() == "replica-set";
  databaseHasBackups() = clusterHasReplicaSet() || (!words.empty() && words.front() == "backups");
  if (databaseHasBackups()) words.erase(words.begin());
  webHasHealthRules() = !words.empty() && words.front() == "health";
  schedulesHaveIncidents() = !words.empty() && words.front() == "incidents";
  schedulesHaveReceivers() = !words.empty() && words.front() == "paging";
  hostsMayHang() = !words.empty() && words.front() == "hung";
  webHasLargeBatches() = !words.empty() && words.front() == "batches";
  if (webHasHealthRules() || webHasLargeBatches() || schedulesHaveIncidents() ||
      schedulesHaveReceivers() || hostsMayHang())
    words.erase(words.begin());
  const std::string mode = words.empty() ? "" : words.front();
  if (mode == "play" && words.size() == 2) return playEvents(words[1]);
  if (mode == "remedies") return runRemedyTable() == 0 ? 0 : 1;
  if (mode == "health-rules") return checkHealthRules() == 0 ? 0 : 1;
  if (mode == "rules" && hostsMayHang()) return checkHungRules() == 0 ? 0 : 1;
  if (mode == "mutants") return catchRepairMutants() == 0 ? 0 : 1;
  if (mode == "regressions") return runRegressions() + catchCommandMutants() == 0 ? 0 : 1;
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
