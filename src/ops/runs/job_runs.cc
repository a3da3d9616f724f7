#include "ops/runs/job_runs.h"

#include "ops/core/probe.h"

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

std::set<InstanceId> awaitJobRuns(const Execution& run, const std::vector<OldGeneration>& items) {
  if (!run.manifest().isJob()) return {};
  Operation& operation = run.operation;
  const Millis most = run.manifest().upgrade.drain;
  const Timer end(operation.runtime(), most);
  std::set<InstanceId> busy = withRunInProgress(run, items);
  if (busy.empty()) return busy;
  operation.reached("wait for runs");
  for (const InstanceId& id : busy)
    operation.events.step(id.text(),
                          fmt::format("waiting up to {} for its run", formatDuration(most)));
  while (!busy.empty() && !end.passed() && operation.runtime().sleep(kRunPoll, operation.cancel))
    busy = withRunInProgress(run, items);
  if (!busy.empty()) operation.reached("stop runs");
  return busy;
}

void reportEndedRun(const Execution& run, const Placed& where, Results& results) {
  results.ended_runs.push_back(where.instance);
  run.operation.events.warning(
      where.instance.text(),
      fmt::format(
          "its run on {} was stopped before it had finished, and is not repeated; `upgrade.drain` "
          "is how long a change waits for a run, and 'clusterctl start {} --now' starts another",
          where.host, run.service()));
}

}  // namespace cctl::ops
