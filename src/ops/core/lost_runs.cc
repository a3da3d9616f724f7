#include "ops/core/lost_runs.h"

#include <fmt/format.h>

#include <algorithm>

namespace cctl::ops {

protocol::JobStatus runsOnLostHost(const JobReports& reports, const Placed& shard, WallTime now) {
  const auto report = reports.find(shard);
  if (report == reports.end())
    return {.last_run = protocol::JobRun{
                .started = now,
                .result = fmt::format("not known, because {} did not answer", shard.host),
                .is_unknown = true}};
  // The generations share their results, but only one has the run, and only one the schedule.
  protocol::JobStatus runs{.last_run = report->second.front().last_run};
  for (const protocol::JobStatus& job : report->second) {
    if (job.running_since)
      runs.last_run = {.started = *job.running_since,
                       .took = std::max(Millis(0), now - *job.running_since),
                       .result = fmt::format("lost with {}", shard.host),
                       .was_stopped = true};
    if (job.missed_run) runs.missed_run = job.missed_run;
    if (!runs.missed_run && job.next_run && *job.next_run <= now) runs.missed_run = job.next_run;
  }
  return runs;
}

}  // namespace cctl::ops
