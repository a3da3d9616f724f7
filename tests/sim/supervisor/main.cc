// Runs the real supervisor on fake processes, storage and time.
//
//   supervisor_sim run [--seed N] [--schedules N] [--trace]
//   supervisor_sim mutants [--seed N] [--schedules N]

#include <cstdlib>

#include "sim/supervisor/schedule.h"

namespace cctl::shim::sim {
namespace {

struct Options {
  uint64_t seed = 1;
  uint64_t schedules = 1;
  bool traces = false;
};

struct Expectation {
  Mutant mutant;
  Invariant broken;
  const char* name;
};

constexpr Expectation kExpectations[] = {
    {Mutant::kNoPidSlot, Invariant::kOneMain, "fills no PID slot"},
    {Mutant::kIgnoresStateful, Invariant::kOneStateful, "ignores `stateful`"},
    {Mutant::kIgnoresGuests, Invariant::kCurrentData, "ignores `data_of`"},
    {Mutant::kIgnoresDependencies, Invariant::kBootOrder, "starts all at once after a boot"},
    {Mutant::kIgnoresJournal, Invariant::kExitOnce, "does not search the journal for an exit"},
    {Mutant::kReapsFirst, Invariant::kExitKept, "reaps before it journals"},
    {Mutant::kTrustsPid, Invariant::kNoForeignSignal, "ignores start times"},
    {Mutant::kAnswersBeforeSync, Invariant::kStopLasts, "answers before the sync"},
    {Mutant::kNoStateInAnchor, Invariant::kNoRepeatedRun, "keeps no state in the anchor"},
    {Mutant::kRetriesEveryJob, Invariant::kNoRepeatedRun, "retries a job without `retries`"},
    {Mutant::kCommandsSurvive, Invariant::kCommandDeadline, "lets commands survive it"},
    {Mutant::kNoSigkill, Invariant::kAnswered, "does not kill after the grace period"},
    {Mutant::kNeverRestarts, Invariant::kProgress, "never restarts a crashed process"},
    {Mutant::kResumesNothing, Invariant::kProgress, "resumes nothing after a boot"},
    {Mutant::kRunsNoJob, Invariant::kProgress, "runs no job"},
    {Mutant::kIgnoresLiveness, Invariant::kProgress, "ignores liveness"},
    {Mutant::kSavesRunningFiles, Invariant::kBackupIsWhole, "does not stop for a backup of files"},
    {Mutant::kForgetsBackupRecord, Invariant::kBackupNotRefused,
     "does not record a snapshot's serial"},
    {Mutant::kIgnoresBackupSchedule, Invariant::kBackupsGoOn, "makes no scheduled backup"}};

int runSchedules(const Options& options) {
  int failed = 0;
  for (uint64_t seed = options.seed; seed < options.seed + options.schedules; ++seed)
    if (const auto violation = runSchedule(seed, Mutant::kNone, options.traces)) {
      fmt::print("{}: supervisor_sim run --seed {} --trace\n", violation->text, seed);
      ++failed;
    }
  fmt::print("{} of {} schedules failed\n", failed, options.schedules);
  return failed == 0 ? 0 : 1;
}

bool isCaught(const Expectation& expected, const Options& options) {
  for (uint64_t seed = options.seed; seed < options.seed + options.schedules; ++seed)
    if (const auto violation = runSchedule(seed, expected.mutant, false);
        violation && violation->invariant == expected.broken) {
      fmt::print("a supervisor that {}: {} (seed {})\n", expected.name, violation->text, seed);
      return true;
    }
  fmt::print("a supervisor that {}: NOT CAUGHT\n", expected.name);
  return false;
}

int runMutants(const Options& options) {
  bool all = true;
  for (const Expectation& expected : kExpectations) all = isCaught(expected, options) && all;
  return all ? 0 : 1;
}

int runCommandLine(const std::vector<std::string>& words) {
  Options options;
  bool valid = !words.empty() && (words[0] == "run" || words[0] == "mutants");
  for (size_t i = 1; valid && i < words.size(); ++i) {
    uint64_t& number = words[i] == "--seed" ? options.seed : options.schedules;
    if (words[i] == "--trace")
      options.traces = true;
    else if ((words[i] == "--seed" || words[i] == "--schedules") && ++i < words.size())
      number = std::strtoull(words[i].c_str(), nullptr, 10);
    else
      valid = false;
  }
  if (valid && options.schedules > 0)
    return words[0] == "run" ? runSchedules(options) : runMutants(options);
  fmt::print(stderr, "usage: supervisor_sim run|mutants [--seed N] [--schedules N] [--trace]\n");
  return 64;
}

}  // namespace

}  // namespace cctl::shim::sim

int main(int argc, char** argv) { return cctl::shim::sim::runCommandLine({argv + 1, argv + argc}); }
