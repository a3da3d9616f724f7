// What `deploy` and `rollback` print, and their exit code.
#pragma once

#include "cli/context.h"
#include "cli/format/job_times.h"
#include "cli/format/timings.h"
#include "ops/commands/rollback.h"

namespace cctl::cli {

// `request` names the service or the application. Returns the exit code.
int showDeploy(Context& context, const ops::DeployRequest& request,
               const ops::DeployOutcomes& processes, const JobTimes* jobs = nullptr,
               const Timings* timings = nullptr);

int showRollback(Context& context, const ops::DeployRequest& request,
                 const ops::RollbackOutcome& outcome);

}  // namespace cctl::cli
