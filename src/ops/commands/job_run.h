// `start JOB --now`: one run of each shard of a job, beside its schedule.
#pragma once

#include <functional>

#include "ops/core/operation.h"
#include "protocol/instances.h"

namespace cctl::ops {

struct JobRunOutcome {
  Placed where;
  protocol::JobRun run{};
  std::vector<std::string> output{};  // its last lines, with secrets masked
};

struct JobRunsRequest {
  Placement shards;
  std::vector<std::string> arguments{};  // are appended to the job's own
  std::function<void(const Placed&, const std::string& line)> on_line{};  // while it runs
};

// Starts the shards together, and blocks until all runs have ended. It takes no lock, and the runs
// go on if the command is interrupted. A shard that cannot start, or whose host is lost, counts as
// failed. Returns an error if no shard has started: kRefused if the job is stopped, is being moved,
// or has a run in progress.
[[nodiscard]] Result<std::vector<JobRunOutcome>> runJobNow(Operation& operation,
                                                           const JobRunsRequest& request);

}  // namespace cctl::ops
