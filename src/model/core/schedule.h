// Cron expressions, and the times that they name. Pure: the caller supplies the time zone's rules.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"

namespace cctl {

// In each field, bit N is set if the value N matches.
struct CronSchedule {
  uint64_t seconds = 1;
  uint64_t minutes = 0;
  uint64_t hours = 0;
  uint64_t days = 0;        // from 1
  uint64_t months = 0;      // from 1
  uint64_t weekdays = 0;    // 0 is Sunday
  bool either_day = false;  // neither day field starts with '*', so one match is enough
  bool operator==(const CronSchedule&) const = default;
};

// The schedule of a task, which names no time: a deploy runs it.
inline constexpr std::string_view kAtDeploy = "@deploy";

// "MINUTE HOUR DAY MONTH WEEKDAY" as in crontab(5), optionally after a field for the second, or a
// shorthand such as "@daily". It accepts what Debian's crontab accepts, except "@reboot".
[[nodiscard]] Result<CronSchedule> parseCron(std::string_view text);
// What a valid expression says, but probably does not mean, such as February 30.
std::vector<std::string> cronDoubts(std::string_view text);

// Checks the form of an IANA name such as "Europe/Berlin". Only the host knows whether it exists.
[[nodiscard]] Result<void> checkTimeZoneName(std::string_view name);

// A time zone: how far its clocks are ahead of UTC at a given moment.
using UtcOffsetAt = std::function<std::chrono::seconds(std::chrono::sys_seconds)>;

// The first run later than `after`. A schedule for every hour follows the local clock through a
// daylight-saving change. For any other schedule, a skipped time runs at the moment of the change,
// and a repeated time runs only the first time.
std::optional<WallTime> nextCronRun(const CronSchedule& schedule, WallTime after,
                                    const UtcOffsetAt& offset_at);

}  // namespace cctl
