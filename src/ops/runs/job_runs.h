// Lets the runs of a job finish before the job is stopped, and reports those that did not.
#pragma once

#include "ops/effects/execution.h"

namespace cctl::ops {

// Waits for the jobs' runs up to longestRunWait(), or until an interrupt. Returns the instances
// that still have a run. In a handover, the jobs start no further run meanwhile.
std::set<InstanceId> awaitJobRuns(const Execution& run, const std::vector<OldGeneration>& items,
                                  bool in_handover = false);

// The results of a job's runs on the host that it is leaving. See core/lost_runs.h for a host that
// does not answer.
protocol::JobStatus runsBeforeMove(const Execution& run, const InstanceId& id);

// Whether this is a job that would run twice if it left the host now. A host that is only cut off
// goes on running the job, and starts it again after a boot. The guards of data cover stateful jobs
// and guests.
bool mayRunOnUnreachable(Operation& operation, const Manifest& manifest, const HostName& host);

void reportEndedRun(const Execution& run, const Placed& where, Results& results);

}  // namespace cctl::ops
