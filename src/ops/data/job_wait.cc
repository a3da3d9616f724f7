#include "ops/data/job_wait.h"

#include <chrono>
#include <set>
#include <utility>
#include <vector>

#include "model/config/unset_keys.h"
#include "ops/core/probe.h"
#include "ops/data/guests.h"
#include "ops/engine/deployed.h"

namespace cctl::ops {
namespace {

constexpr Millis kDefaultRunWait = std::chrono::minutes(10);
constexpr Millis kAskForRunsEvery{250};

using RunStarts = std::set<std::pair<int, WallTime>>;  // the instance's index, and since when

Result<RunStarts> runsInProgress(Operation& operation, const HostName& host,
                                 const ServiceName& job) {
  CCTL_TRY(const auto report, reportOf(operation.fleet, host, job.str(), operation.cancel));
  RunStarts runs;
  for (const protocol::InstanceStatus& one : report.instances)
    if (one.job && one.job->running_since) runs.emplace(one.index, *one.job->running_since);
  return runs;
}

// A job that runs often may begin its next run at once, so only those of `runs` count.
Result<void> awaitRunsOfJob(Operation& operation, const Placed& data, const Manifest& job,
                            RunStarts runs, const Timer& waited) {
  const Millis most = setsKey(job, "upgrade.drain") ? job.upgrade.drain : kDefaultRunWait;
  if (most > Millis(0))
    operation.events.phase(fmt::format("waiting up to {} for the run of {}, which uses the data",
                                       formatDuration(most), job.service));
  for (;;) {
    CCTL_TRY(const RunStarts now, runsInProgress(operation, data.host, job.service));
    std::erase_if(runs, [&](const auto& one) { return !now.contains(one); });
    if (runs.empty()) return {};
    if (waited.elapsed() >= most) break;
    CCTL_CHECK(operation.runtime().sleep(kAskForRunsEvery, operation.cancel));
  }
  operation.events.warning(
      job.service.str(),
      fmt::format("its run has not ended, and {}; its `upgrade.drain` sets the wait",
                  job.data_of == data.instance.service
                      ? "stops with the owner of the data"
                      : "goes on, so the archive may have only a part of what it writes"));
  return {};
}

}  // namespace

Result<void> awaitRunsOnData(Operation& operation, const Placed& data) {
  CCTL_TRY(const ServiceMap* services, servicesAsDeployed(operation));
  CCTL_TRY(const HostConnection* host, operation.fleet.await(data.host));
  std::vector<std::pair<const Manifest*, RunStarts>> busy;
  for (const auto& [service, manifest] : *services) {
    const bool is_guest = manifest.data_of == data.instance.service && data.instance.index == 0;
    if (!manifest.isJob() ||
        (!is_guest && linesInPlaceOfMounts(manifest, data.instance, host->root).empty()))
      continue;
    CCTL_TRY(RunStarts runs, runsInProgress(operation, data.host, service));
    if (!runs.empty()) busy.emplace_back(&manifest, std::move(runs));
  }
  const Timer waited(operation.runtime());
  for (const auto& [job, runs] : busy)
    CCTL_CHECK(awaitRunsOfJob(operation, data, *job, runs, waited));
  return {};
}

}  // namespace cctl::ops
