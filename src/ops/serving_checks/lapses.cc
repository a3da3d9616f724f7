#include "ops/serving_checks/lapses.h"

#include <algorithm>
#include <utility>

#include "model/config/defaults.h"
#include "model/core/node_set.h"
#include "ops/serving_checks/lapse_verdict.h"
#include "ops/serving_checks/peers.h"
#include "ops/serving_checks/reload_checks.h"

namespace cctl::ops {
namespace {

constexpr Millis kLongestRoutineLapse{30'000};
constexpr Millis kLongestDoubt{60'000};
constexpr Millis kJudgeLapsesEvery{1'000};

Result<LapseVerdict> observeLapses(const Execution& run, const Progress& progress) {
  CCTL_TRY(const ObservedPeers peers, observePeers(run, progress));
  return judgeLapses(peers.snapshot, progress);
}

// The exceptions are those of the first batch's watch.
std::vector<InstanceId> instancesToConfirm(const Execution& run, const Progress& progress) {
  const Manifest& manifest = run.manifest();
  const ServiceState& before = progress.before;
  if (!progress.heeds_lapses || !manifest.health.ready_interval || before.serving.empty() ||
      run.policy.kind != PlanKind::kDeploy || run.policy.isRecovery() || manifest.stateful ||
      isBuiltIn(manifest.service))
    return {};
  const std::set<InstanceId> failed = progress.failed();
  std::vector<InstanceId> ids;
  for (const auto& [id, running] : progress.results.started)
    if (!running.is_reloaded && !running.is_job && !failed.contains(id) &&
        !before.lapsed.contains(id) && !before.crashing.contains(id) &&
        !run.operation.deaf.contains(running.host))
      ids.push_back(id);
  return ids;
}

std::vector<InstanceId> failingOf(const Execution& run, const std::vector<InstanceId>& ids,
                                  const Progress& progress) {
  const auto fails = forEachOf<bool>(run.operation.fleet, ids, [&](const InstanceId& id) {
    return Result<bool>(failedRecheck(run, id, progress.results.started.at(id)).has_value());
  });
  std::vector<InstanceId> failing;
  for (size_t i = 0; i < ids.size(); ++i)
    if (fails[i].value_or(false)) failing.push_back(ids[i]);
  return failing;
}

}  // namespace

Result<std::vector<InstanceFailure>> confirmReadiness(const Execution& run,
                                                      const Progress& progress) {
  Operation& operation = run.operation;
  const Timer end(operation.runtime(), kLongestDoubt);
  std::vector<InstanceId> ids = failingOf(run, instancesToConfirm(run, progress), progress);
  for (bool is_first = true; !ids.empty(); ids = failingOf(run, ids, progress)) {
    CCTL_TRY(const ObservedPeers peers, observePeers(run, progress));
    std::vector<InstanceFailure> lapsed = judgeLapses(peers.snapshot, progress).lapsed;
    if (!is_first && !lapsed.empty()) return lapsed;
    // The caller judges a crash, and a lapse from before this wait.
    std::erase_if(ids, [&](const InstanceId& id) {
      const auto* status = peers.snapshot.current(progress.results.started.at(id).host, id.index);
      return status == nullptr || status->state != protocol::InstanceState::kReady ||
             status->failsRepeatedCheck();
    });
    if (ids.empty() || !lapsed.empty()) break;
    if (end.passed() || awaitsFailover(run, progress)) {
      operation.events.warning(foldNames(ids), "fails its readiness check, but has not lapsed yet");
      break;
    }
    if (std::exchange(is_first, false))
      operation.events.phase(fmt::format("waiting up to {}: {} fails its readiness check",
                                         humanDuration(kLongestDoubt), foldNames(ids)));
    CCTL_CHECK(operation.runtime().sleep(kJudgeLapsesEvery, operation.cancel));
  }
  return std::vector<InstanceFailure>();
}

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
