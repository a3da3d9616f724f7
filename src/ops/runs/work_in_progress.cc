#include "ops/runs/work_in_progress.h"

#include "model/config/unset_keys.h"
#include "ops/core/operation_shared.h"

#include <set>

namespace cctl::ops {
namespace {

// The value of --run-wait, or its default. nullopt if `upgrade.drain` applies.
std::optional<Millis> runWaitOfCommand(const OperationShared& command, const Manifest& job) {
  constexpr Millis kWaitOfMoves = std::chrono::minutes(10);
  if (command.run_wait) return command.run_wait;
  if (command.vacates_hosts && !setsKey(job, "upgrade.drain")) return kWaitOfMoves;
  return std::nullopt;
}

}  // namespace

std::vector<DisturbedWork> findDisturbedWork(const std::vector<ObservedInstance>& observed,
                                             const Plan& plan) {
  const Placement held = itemsOf<HoldStep>(plan);
  std::set<Placed> ended(held.begin(), held.end());
  for (const auto& items : {plan.strays, itemsOf<StopStep>(plan), itemsOf<RestartStep>(plan),
                            itemsOf<ForgetStep>(plan)})
    for (const OldGeneration& one : items) ended.insert(one.place());
  std::set<Placed> spared_runs;
  for (const Wave& wave : plan.waves)
    for (const Step& step : wave.steps)
      if (const auto* stop = std::get_if<StopStep>(&step); stop != nullptr && stop->after_runs)
        for (const OldGeneration& one : stop->items) spared_runs.insert(one.place());
  std::vector<DisturbedWork> work;
  for (const ObservedInstance& one : observed) {
    const Placed where{one.id, one.host};
    if (!ended.contains(where)) continue;
    if (one.job_runs && !spared_runs.contains(where)) work.push_back({where, ""});
    for (const std::string& run : one.runs)
      if (one.current) work.push_back({where, run});
  }
  return work;
}

Millis longestRunWait(const OperationShared& command, const Manifest& job) {
  return runWaitOfCommand(command, job).value_or(job.upgrade.drain);
}

std::string_view runWaitSetting(const OperationShared& command, const Manifest& job) {
  return runWaitOfCommand(command, job) ? "--run-wait" : "`upgrade.drain`";
}

std::string disturbanceText(const DisturbedWork& work, const Manifest& manifest,
                            const OperationShared& command) {
  if (!work.run.empty())
    return fmt::format("{} is in progress on {}; it continues, but this stops the instance there",
                       work.run, work.where.host);
  if (!manifest.isJob())
    return fmt::format("a run is in progress on {}, and this stops it", work.where.host);
  return fmt::format(
      "a run is in progress on {}, and this stops it unless it finishes within {} ({})",
      work.where.host, formatDuration(longestRunWait(command, manifest)),
      runWaitSetting(command, manifest));
}

Result<void> checkDataUnused(const std::vector<ObservedInstance>& observed, const Placed& where) {
  for (const ObservedInstance& one : observed)
    if (Placed{one.id, one.host} == where && !one.runs.empty())
      return fail(
          Code::kRefused,
          "{}: nothing was changed: {} is in progress on {}, and what it writes to the data "
          "directory could be lost; run this command again when it has ended",
          one.id, one.runs.front(), one.host);
  return {};
}

}  // namespace cctl::ops
