#include "cli/format/job_times.h"

#include "base/time_zone.h"
#include "model/core/schedule.h"

namespace cctl::cli {
namespace {

constexpr size_t kShownRuns = 3;

// "2026-11-23 02:30", with the seconds unless they are 0.
std::string localTimeText(WallTime time, const ScopedTimeZone& zone) {
  const auto offset = zone.utcOffsetAt(std::chrono::floor<std::chrono::seconds>(time));
  std::string text = formatTimeFixed(time + offset).substr(0, 19);
  text[10] = ' ';
  return text.ends_with(":00") ? text.substr(0, 16) : text;
}

void addJobTimes(const ServiceName& job, const JobSchedule& schedule, WallTime now, JobTimes& all) {
  if (schedule.cron == kAtDeploy) {
    all.utc[job.str()] = {};
    all.text += fmt::format("{}: runs once for each deployed version\n", job);
    return;
  }
  const Result<CronSchedule> cron = parseCron(schedule.cron);
  if (!cron || !hasTimeZone(schedule.timezone)) {
    all.text += fmt::format("{}: its next runs are not known: this machine has no time zone {}\n",
                            job, schedule.timezone);
    return;
  }
  const ScopedTimeZone zone(schedule.timezone);
  std::vector<std::string> texts;
  std::vector<std::string>& times = all.utc[job.str()];
  while (texts.size() < kShownRuns) {
    const auto next = nextCronRun(*cron, now, [&](auto time) { return zone.utcOffsetAt(time); });
    if (!next) break;
    now = *next;
    times.push_back(formatTime(now));
    texts.push_back(localTimeText(now, zone));
  }
  all.text += texts.empty() ? fmt::format("{}: never runs\n", job)
                            : fmt::format("{}: next runs at {} ({})\n", job, fmt::join(texts, ", "),
                                          schedule.timezone);
}

}  // namespace

JobTimes nextJobTimes(const Inventory& inventory, const std::vector<ServiceName>& services,
                      WallTime now) {
  JobTimes all;
  for (const ServiceName& service : services)
    if (const auto& schedule = inventory.services.at(service).schedule)
      addJobTimes(service, *schedule, now, all);
  return all;
}

}  // namespace cctl::cli
