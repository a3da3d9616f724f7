#include "shim/decide/job_plan.h"

#include <algorithm>
#include <bit>

#include "base/time_zone.h"
#include "model/core/schedule.h"
#include "protocol/instances.h"

namespace cctl::shim {
namespace {

constexpr std::chrono::minutes kLatestJobStart{1};

// If the clock is set back by up to this much, runs are not repeated. After a larger step the job
// follows the new time, or else a clock that was far ahead would suspend it for that long.
Millis longestSetback(const protocol::JobSchedule& schedule) {
  const auto cron = parseCron(schedule.cron);
  const bool runs_every_hour = cron && std::popcount(cron->hours) == 24;
  return runs_every_hour ? Millis(std::chrono::minutes(1)) : Millis(std::chrono::hours(3));
}

}  // namespace

Result<void> checkSchedule(const protocol::JobSchedule& schedule) {
  CCTL_CHECK(parseCron(schedule.cron));
  const std::string& zone = schedule.time_zone;
  if (!zone.empty()) CCTL_CHECK(checkTimeZoneName(zone));
  if (hasTimeZone(zone)) return {};
  return fail(Code::kBadInput,
              "this host has no time zone {}: check the name, or install the package tzdata", zone);
}

std::optional<WallTime> nextJobRun(const protocol::JobSchedule& schedule, WallTime after) {
  const auto cron = parseCron(schedule.cron);
  if (!cron) return std::nullopt;
  const ScopedTimeZone zone(schedule.time_zone);
  return nextCronRun(*cron, after, [&](auto time) { return zone.utcOffsetAt(time); });
}

JobPlan planJob(const protocol::JobSchedule& schedule, WallTime handled_until, WallTime now) {
  if (handled_until == WallTime{} || handled_until > now + longestSetback(schedule))
    handled_until = now;
  const auto first = nextJobRun(schedule, handled_until);
  const WallTime too_late = now - kLatestJobStart;
  if (!first || *first > too_late) return {first, std::nullopt, handled_until};
  return {nextJobRun(schedule, too_late), first, too_late};
}

bool mayRetryAt(const protocol::JobSchedule& schedule, const JobRecord& job, WallTime at) {
  if (!job.running_since || (schedule.timeout && at >= *job.running_since + *schedule.timeout))
    return false;
  const std::optional<WallTime> next = nextJobRun(schedule, job.handled_until);
  return !next || at < *next;
}

std::optional<WallTime> nextAttempt(const protocol::GenerationSpec& spec, const JobRecord& job,
                                    WallTime now) {
  constexpr int kMostDoublings = 8;
  const WallTime at = now + Millis(1'000 << std::min(job.failed_attempts, kMostDoublings));
  if (job.failed_attempts >= spec.job_retries || !mayRetryAt(*spec.schedule, job, at))
    return std::nullopt;
  return at;
}

bool finishRun(JobRecord& job, RunOutcome outcome, const std::string& result, WallTime now) {
  if (!job.running_since) return false;
  const bool succeeded = outcome == RunOutcome::kSucceeded;
  const protocol::JobRun run{*job.running_since, std::max(Millis(0), now - *job.running_since),
                             succeeded, result, outcome == RunOutcome::kStopped};
  job = {.handled_until = job.handled_until,
         .running_since = std::nullopt,
         .last_run = {protocol::encodeReply(run)},
         .missed_run = succeeded ? std::nullopt : job.missed_run};
  return true;
}

void inheritRuns(JobRecord& job, const protocol::StartRequest& request) {
  const auto own = protocol::decodeReply<protocol::JobRun>(job.last_run.text);
  if (own && (!request.last_run || own->started > request.last_run->started)) return;
  if (request.last_run) job.last_run.text = protocol::encodeReply(*request.last_run);
  if (request.last_run || request.missed_run) job.missed_run = request.missed_run;
}

}  // namespace cctl::shim
