// Lets the runs of a job finish before the job is stopped, and reports those that did not.
#pragma once

#include "ops/effects/execution.h"

namespace cctl::ops {

// Waits for the jobs' runs up to longestRunWait(), or until an interrupt. Returns the instances
// that still have a run. In a handover, the jobs start no further run meanwhile.
std::set<InstanceId> awaitJobRuns(const Execution& run, const std::vector<OldGeneration>& items,
                                  bool in_handover = false);

// What the host that a job is leaving knows of its runs; empty if that host does not answer.
protocol::JobStatus runsBeforeMove(const Execution& run, const InstanceId& id);

void reportEndedRun(const Execution& run, const Placed& where, Results& results);

}  // namespace cctl::ops
