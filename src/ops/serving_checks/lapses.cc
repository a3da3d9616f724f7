#include "ops/serving_checks/lapses.h"

#include <algorithm>

#include "model/core/node_set.h"
#include "ops/serving_checks/lapse_verdict.h"
#include "ops/serving_checks/peers.h"

namespace cctl::ops {
namespace {

constexpr Millis kLongestRoutineLapse{30'000};
constexpr Millis kJudgeLapsesEvery{1'000};

Result<LapseVerdict> observeLapses(const Execution& run, const Progress& progress) {
  CCTL_TRY(const ObservedPeers peers, observePeers(run, progress));
  return judgeLapses(peers.snapshot, progress);
}

}  // namespace

Result<LastingLapses> awaitEndOfLapses(const Execution& run, const Progress& progress,
                                       bool is_end) {
  Operation& operation = run.operation;
  const Timer end(operation.runtime(), kLongestRoutineLapse);
  for (bool has_reported = false;;) {
    CCTL_TRY(const LapseVerdict verdict, observeLapses(run, progress));
    if (verdict.lapsed.empty()) return LastingLapses();
    const std::string names = foldNames(instancesOf(verdict.lapsed));
    if (!verdict.blames_change && !is_end) {
      if (operation.reported->isNew("lapses of " + run.service().str()))
        operation.events.warning(
            names, fmt::format("fails its readiness check, but {}, so the command goes on",
                               verdict.old_lapse_too ? "old instances fail it too"
                                                     : "no old instance is left to compare with"));
      return LastingLapses();
    }
    if (end.passed() || !verdict.half_serve || awaitsFailover(run, progress))
      return verdict.blames_change ? LastingLapses{.blamed = verdict.lapsed}
                                   : LastingLapses{.unexplained = verdict.lapsed};
    if (!std::exchange(has_reported, true))
      operation.events.phase(fmt::format("waiting up to {}: {} fails its readiness check",
                                         humanDuration(kLongestRoutineLapse), names));
    CCTL_CHECK(operation.runtime().sleep(kJudgeLapsesEvery, operation.cancel));
  }
}

void explainWatchFailures(const Execution& run, const Progress& progress,
                          std::vector<InstanceFailure>& failures) {
  if (failures.empty()) return;
  const bool old_lapse_too = run.manifest().health.ready_interval &&
                             observeLapses(run, progress).value_or(LapseVerdict()).old_lapse_too;
  for (InstanceFailure& one : failures)
    if (one.exit && progress.before.crashed.contains(one.id))
      one.problem +=
          "; it crashed before this change too. If the cause is the same, `upgrade.observe: 0s` "
          "lets the change through";
    else if (!one.exit && old_lapse_too)
      one.problem +=
          "; old instances fail it too, so this change may have overloaded something that they "
          "share";
}

}  // namespace cctl::ops
