#include "ops/runs/job_runs.h"

#include <algorithm>
#include <tuple>

#include "ops/core/probe.h"
#include "ops/runs/work_in_progress.h"
#include "ops/state/operator_state.h"

namespace cctl::ops {
namespace {

constexpr Millis kRunPoll{100};

std::set<InstanceId> withRunInProgress(const Execution& run,
                                       const std::vector<OldGeneration>& items) {
  std::set<InstanceId> busy;
  for (const OldGeneration& old : items) {
    const auto report = reportOf(run.operation.fleet, old.host, run.service().str(), nullptr);
    if (!report) continue;
    for (const protocol::InstanceStatus& status : report->instances)
      if (status.index == old.id.index && observedFrom(old.host, status).job_runs)
        busy.insert(old.id);
  }
  return busy;
}

}  // namespace

std::set<InstanceId> awaitJobRuns(const Execution& run, const std::vector<OldGeneration>& items,
                                  bool in_handover) {
  if (!run.manifest().isJob()) return {};
  Operation& operation = run.operation;
  const Millis most = longestRunWait(operation, run.manifest());
  const Timer end(operation.runtime(), most);
  std::set<InstanceId> busy = withRunInProgress(run, items);
  if (busy.empty()) return busy;
  operation.reached("wait for runs");
  for (const OldGeneration& old : items) {
    if (!busy.contains(old.id)) continue;
    operation.events.step(old.id.text(),
                          fmt::format("waiting up to {} for its run", formatDuration(most)));
    // The stop that follows the wait reports a host that fails.
    if (in_handover) std::ignore = run.effects.stopAfterRun(old.place(), old.generation, true);
  }
  while (!busy.empty() && !end.passed() && operation.runtime().sleep(kRunPoll, operation.cancel))
    busy = withRunInProgress(run, items);
  if (!busy.empty()) operation.reached("stop runs");
  return busy;
}

protocol::JobStatus runsBeforeMove(const Execution& run, const InstanceId& id) {
  const Result<Desired> desired = readDesired(run.operation.registers, id.service);
  if (!desired || !desired->placement.contains(id.index)) return {};
  const HostName from(desired->placement.at(id.index));
  const bool may_answer = run.last_job_reports == nullptr &&
                          run.operation.inventory().findHost(from) != nullptr &&
                          !std::ranges::contains(run.skipped, from);
  if (may_answer)
    if (const auto report = reportOf(run.operation.fleet, from, id.service.str(), nullptr)) {
      for (const protocol::InstanceStatus& status : report->instances)
        if (status.index == id.index && status.job) return *status.job;
      return {};
    }
  // The registry has the result of a task, and a stopped job has had no run to lose.
  if (run.manifest().isTask() || isStopped(*desired, id.index)) return {};
  const JobReports none;
  return runsOnLostHost(run.last_job_reports != nullptr ? *run.last_job_reports : none, {id, from},
                        run.operation.runtime().wall());
}

bool mayRunOnUnreachable(Operation& operation, const Manifest& manifest, const HostName& host) {
  if (!manifest.isJob() || manifest.isTask() || manifest.stateful || manifest.isGuest() ||
      operation.inventory().findHost(host) == nullptr)
    return false;
  const auto connection = operation.fleet.await(host);
  return !connection && connection.error().code != Code::kCancelled;
}

void reportEndedRun(const Execution& run, const Placed& where, Results& results) {
  results.ended_runs.push_back(where.instance);
  run.operation.events.warning(
      where.instance.text(),
      fmt::format(
          "its run on {} was stopped before it had finished, and is not repeated; {} "
          "is how long a change waits for a run, and 'clusterctl start {} --now' starts another",
          where.host, runWaitSetting(run.operation, run.manifest()),
          run.manifest().place.count > 1 ? where.instance.text() : run.service().str()));
}

}  // namespace cctl::ops
