// `start JOB --now`: one run of a job, beside its schedule.
#pragma once

#include "ops/core/operation.h"
#include "protocol/instances.h"

namespace cctl::ops {

struct JobRunOutcome {
  Placed where;
  protocol::JobRun run{};
  std::vector<std::string> output{};  // its last lines, with secrets masked
};

// Blocks until the run has ended. It takes no lock, and the run goes on if this is interrupted.
// kRefused if the job is stopped, is being moved, or has a run in progress.
[[nodiscard]] Result<JobRunOutcome> runJobNow(Operation& operation, const Placed& where);

}  // namespace cctl::ops
