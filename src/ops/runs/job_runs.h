// Lets the runs of a job finish before the job is stopped, and reports those that did not.
#pragma once

#include "ops/effects/execution.h"

namespace cctl::ops {

// Waits for the jobs' runs up to `upgrade.drain`, or until an interrupt. Returns the instances that
// still have a run.
std::set<InstanceId> awaitJobRuns(const Execution& run, const std::vector<OldGeneration>& items);

void reportEndedRun(const Execution& run, const Placed& where, Results& results);

}  // namespace cctl::ops
