#include "ops/guests/job_wait.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <vector>

#include "model/config/unset_keys.h"
#include "ops/core/probe.h"
#include "ops/guests/guests.h"
#include "ops/rendering/deployed.h"

namespace cctl::ops {
namespace {

constexpr Millis kDefaultRunWait = std::chrono::minutes(10);
constexpr Millis kAskForRunsEvery{250};

Result<std::vector<const Manifest*>> findRunning(Operation& operation, const HostName& host,
                                                 const std::vector<const Manifest*>& jobs) {
  const auto has_run = [](const protocol::InstanceStatus& one) {
    return one.job && one.job->running_since;
  };
  std::vector<const Manifest*> running;
  for (const Manifest* job : jobs) {
    CCTL_TRY(const auto report,
             reportOf(operation.fleet, host, job->service.str(), operation.cancel));
    if (std::ranges::any_of(report.instances, has_run)) running.push_back(job);
  }
  return running;
}

Millis longestWaitFor(const Manifest& job) {
  return setsKey(job, "upgrade.drain") ? job.upgrade.drain : kDefaultRunWait;
}

void warnOfRun(Operation& operation, const Placed& data, const Manifest& job) {
  operation.events.warning(
      job.service.str(),
      fmt::format("its run has not ended, and {}; its `upgrade.drain` sets the wait",
                  job.data_of == data.instance.service
                      ? "stops with the owner of the data"
                      : "goes on, so its files in the archive may be incomplete"));
}

}  // namespace

// Each round asks about all jobs again, because another run may begin during the wait.
Result<void> awaitRunsOnData(Operation& operation, const Placed& data) {
  CCTL_TRY(const ServiceMap* services, servicesAsDeployed(operation));
  CCTL_TRY(const HostConnection* host, operation.fleet.await(data.host));
  std::vector<const Manifest*> jobs;
  for (const auto& [service, manifest] : *services) {
    const bool is_guest = manifest.data_of == data.instance.service && data.instance.index == 0;
    if (manifest.isJob() &&
        (is_guest || !linesInPlaceOfMounts(manifest, data.instance, host->root).empty()))
      jobs.push_back(&manifest);
  }
  std::set<ServiceName> announced;
  for (const Timer waited(operation.runtime());;) {
    CCTL_TRY(const auto running, findRunning(operation, data.host, jobs));
    bool waits = false;
    for (const Manifest* job : running) {
      if (waited.elapsed() >= longestWaitFor(*job)) continue;
      waits = true;
      if (announced.insert(job->service).second)
        operation.events.phase(
            fmt::format("waiting up to {} for the run of {}, which uses the data",
                        formatDuration(longestWaitFor(*job)), job->service));
    }
    if (!waits) {
      for (const Manifest* job : running) warnOfRun(operation, data, *job);
      return {};
    }
    CCTL_CHECK(operation.runtime().sleep(kAskForRunsEvery, operation.cancel));
  }
}

}  // namespace cctl::ops
