#include "shim/decide/job_plan.h"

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

bool finishRun(JobRecord& job, bool succeeded, const std::string& result, WallTime now) {
  const std::optional<WallTime> started = std::exchange(job.running_since, std::nullopt);
  if (!started) return false;
  job.last_run.text = protocol::encodeReply(
      protocol::JobRun{*started, std::max(Millis(0), now - *started), succeeded, result});
  if (succeeded) job.missed_run.reset();
  return true;
}

}  // namespace cctl::shim
