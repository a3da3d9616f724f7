// Decides when a scheduled job runs next, given a wall clock that may jump.
#pragma once

#include <optional>

#include "protocol/generation_spec.h"
#include "protocol/instances.h"
#include "shim/persist/records.h"

namespace cctl::shim {

// kBadInput for a wrong cron expression, or a time zone that this host lacks.
[[nodiscard]] Result<void> checkSchedule(const protocol::JobSchedule& schedule);

// The first scheduled time later than `after`.
std::optional<WallTime> nextJobRun(const protocol::JobSchedule& schedule, WallTime after);

struct JobPlan {
  std::optional<WallTime> due;     // the next run: start it if this time has come
  std::optional<WallTime> missed;  // the first run that is too late to start
  WallTime handled_until;          // to be passed to the next call
};

// Every run that was scheduled up to `handled_until` has been started or skipped.
JobPlan planJob(const protocol::JobSchedule& schedule, WallTime handled_until, WallTime now);

// Whether a further attempt of the run in progress may begin then: within its timeout, and before
// the next run.
bool mayRetryAt(const protocol::JobSchedule& schedule, const JobRecord& job, WallTime at);
// When the attempt that has just failed is repeated; nullopt if it was the last.
std::optional<WallTime> nextAttempt(const protocol::GenerationSpec& spec, const JobRecord& job,
                                    WallTime now);

enum class RunOutcome { kSucceeded, kFailed, kStopped };
// Records the result of the run in progress. False if there is none.
bool finishRun(JobRecord& job, RunOutcome outcome, const std::string& result, WallTime now);

// Takes over the results of a job that moves here, unless this host has a later run.
void inheritRuns(JobRecord& job, const protocol::StartRequest& request);

}  // namespace cctl::shim
