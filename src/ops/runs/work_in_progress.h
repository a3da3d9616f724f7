// Finds the runs of jobs, hooks and one-off commands that a plan would disturb.
#pragma once

#include "model/plan/plan.h"

namespace cctl::ops {

struct OperationShared;

struct DisturbedWork {
  Placed where;
  std::string run;  // the ID of a hook or one-off command; empty: the run of a job
};

// The work of the instances that the plan stops, restarts or removes.
std::vector<DisturbedWork> findDisturbedWork(const std::vector<ObservedInstance>& observed,
                                             const Plan& plan);
// How long the command waits for a run of the job before it stops that run.
Millis longestRunWait(const OperationShared& command, const Manifest& job);
// The option or the key that decides that time, for messages.
std::string_view runWaitSetting(const OperationShared& command, const Manifest& job);
std::string disturbanceText(const DisturbedWork& work, const Manifest& manifest,
                            const OperationShared& command);

// kRefused if a hook or a one-off command could write to the instance's data during a copy.
[[nodiscard]] Result<void> checkDataUnused(const std::vector<ObservedInstance>& observed,
                                           const Placed& where);

}  // namespace cctl::ops
