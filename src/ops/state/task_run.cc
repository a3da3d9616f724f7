#include "ops/state/task_run.h"

namespace cctl::ops {

Result<std::map<ServiceName, TaskRun>> readFirstTaskRuns(
    registry::Registers& registers, const Inventory& inventory,
    const std::map<ServiceName, Desired>& deployed) {
  std::map<ServiceName, TaskRun> runs;
  for (const auto& [service, manifest] : inventory.services) {
    if (!manifest.isTask() || deployed.contains(service)) continue;
    CCTL_TRY(const Desired desired, readDesired(registers, service));
    if (desired.task_run) runs.emplace(service, *desired.task_run);
  }
  return runs;
}

const TaskRun* currentTaskRun(const Desired& desired, const protocol::InstanceStatus* status) {
  if (!desired.task_run) return nullptr;
  const TaskRun& run = *desired.task_run;
  const bool is_repeated = status != nullptr && status->version == run.version && status->job &&
                           status->job->last_run && status->job->last_run->started > run.started;
  return !is_repeated && desired.version == (run.failure.empty() ? run.version : run.deployed)
             ? &run
             : nullptr;
}

protocol::JobStatus jobWithTaskRun(const protocol::InstanceStatus& status, const Desired* desired) {
  protocol::JobStatus job = *status.job;
  if (const TaskRun* run = desired != nullptr ? currentTaskRun(*desired, &status) : nullptr)
    job.last_run = {run->started, run->took, run->failure.empty(),
                    run->failure.empty()
                        ? "exit status 0"
                        : fmt::format("{} (version {})", run->failure, run->version)};
  return job;
}

}  // namespace cctl::ops
