#include "shim/decide/job_plan.h"

#include <cstdlib>
#include <string>
#include <vector>

#include "model/core/schedule.h"
#include "support.h"

namespace cctl::shim {
namespace {

using RunTimes = std::vector<std::string>;

WallTime jobTime(const std::string& text) { return parseTime(text).value(); }

RunTimes runsAfter(const protocol::JobSchedule& schedule, const std::string& start, size_t count) {
  const auto checked = checkSchedule(schedule);
  REQUIRE_MESSAGE(checked, checked.error().message);
  RunTimes runs;
  for (WallTime time = jobTime(start); runs.size() < count; runs.push_back(formatTime(time)))
    time = nextJobRun(schedule, time).value();
  return runs;
}

TEST_CASE("schedule: lists, ranges, steps, names and shorthands") {
  const std::string friday = "2026-01-02T10:00:00Z";
  CHECK(runsAfter({"0 10 * * *"}, friday, 1) == RunTimes{"2026-01-03T10:00:00Z"});
  CHECK(runsAfter({"10-30/15,59 10 * * *"}, friday, 3) ==
        RunTimes{"2026-01-02T10:10:00Z", "2026-01-02T10:25:00Z", "2026-01-02T10:59:00Z"});
  CHECK(runsAfter({"0 9 * * MON-fri"}, friday, 1) == RunTimes{"2026-01-05T09:00:00Z"});
  CHECK(runsAfter({"*/20 * * * * *"}, friday, 1) == RunTimes{"2026-01-02T10:00:20Z"});
  CHECK(runsAfter({"0 0 29 feb *"}, friday, 1) == RunTimes{"2028-02-29T00:00:00Z"});
  CHECK(runsAfter({"@monthly"}, friday, 1) == RunTimes{"2026-02-01T00:00:00Z"});
  CHECK(parseCron("0 0 * * 7").value() == parseCron(" 0\t0  * * sun ").value());
  CHECK(parseCron("0 0 * * sat-sun").value() == parseCron("0 0 * * 0,6").value());
}

TEST_CASE("schedule: the odd expressions of Debian's crontab mean what they mean there") {
  CHECK(parseCron("*/60 */24 * * *").value() == parseCron("@daily").value());
  CHECK(parseCron("5-9/99999999999 22-2,3 * * 5#2").value() == parseCron("5 3 * * 5").value());
  for (const char* never : {"5-1 * * * *", "0 0 30 2 *"}) CHECK_FALSE(nextJobRun({never}, {}));
}

TEST_CASE("schedule: if both day fields are restricted, either may match") {
  CHECK(runsAfter({"0 0 7 * mon"}, "2026-01-02T10:00:00Z", 3) ==
        RunTimes{"2026-01-05T00:00:00Z", "2026-01-07T00:00:00Z", "2026-01-12T00:00:00Z"});
}

TEST_CASE("schedule: wrong expressions and zones are rejected") {
  for (const char* cron :
       {"", "* * * *", "* * * * * * *", "60 * * * *", "* 24 * * *", "* * 0 * *", "* * * 13 *",
        "* * * * 8", "*/0 * * * *", "1, * * * *", "-1 * * * *", "* * * * monday", "@reboot"}) {
    CAPTURE(cron);
    CHECK_FALSE(checkSchedule({cron}));
  }
  CHECK(parseCron("0 25 * * *").error().message == "the hour must be between 0 and 23, not \"25\"");
  for (const char* zone : {"Europe/Atlantis", "Europe", "../../etc/passwd", "/etc/localtime"})
    CHECK_FALSE(checkSchedule({"@daily", zone}));
}

// In 2026, Berlin's clocks change at 01:00 UTC on March 29 and on October 25.
TEST_CASE("schedule: a time that daylight saving skips runs once, at the change") {
  CHECK(runsAfter({"15,30 2 * * *", "Europe/Berlin"}, "2026-03-28T01:20:00Z", 3) ==
        RunTimes{"2026-03-28T01:30:00Z", "2026-03-29T01:00:00Z", "2026-03-30T00:15:00Z"});
  CHECK(runsAfter({"30 2 * * *", "Europe/Berlin"}, "2026-03-29T00:59:59.500Z", 1) ==
        RunTimes{"2026-03-29T01:00:00Z"});
  // Lord Howe Island moves its clocks by half an hour.
  CHECK(runsAfter({"15 2 * * *", "Australia/Lord_Howe"}, "2026-10-03T00:00:00Z", 2) ==
        RunTimes{"2026-10-03T15:30:00Z", "2026-10-04T15:15:00Z"});
}

TEST_CASE("schedule: a time that daylight saving repeats runs only the first time") {
  const protocol::JobSchedule nightly{"30 2 * * *", "Europe/Berlin"};
  CHECK(runsAfter(nightly, "2026-10-24T12:00:00Z", 2) ==
        RunTimes{"2026-10-25T00:30:00Z", "2026-10-26T01:30:00Z"});
  CHECK(runsAfter(nightly, "2026-10-25T01:10:00Z", 1) == RunTimes{"2026-10-26T01:30:00Z"});
}

TEST_CASE("schedule: an hourly job keeps its interval through both changes") {
  const protocol::JobSchedule hourly{"30 * * * *", "Europe/Berlin"};
  CHECK(runsAfter(hourly, "2026-03-29T00:00:00Z", 2) ==
        RunTimes{"2026-03-29T00:30:00Z", "2026-03-29T01:30:00Z"});
  CHECK(runsAfter(hourly, "2026-10-25T00:00:00Z", 3) ==
        RunTimes{"2026-10-25T00:30:00Z", "2026-10-25T01:30:00Z", "2026-10-25T02:30:00Z"});
}

TEST_CASE("schedule: a distant run uses the offset of its own date, and TZ is left unchanged") {
  const bool had_zone = std::getenv("TZ") != nullptr;
  CHECK(runsAfter({"0 12 1 1,7 *", "America/New_York"}, "2050-01-02T00:00:00Z", 2) ==
        RunTimes{"2050-07-01T16:00:00Z", "2051-01-01T17:00:00Z"});
  CHECK((std::getenv("TZ") != nullptr) == had_zone);
}

TEST_CASE("job plan: a run may start up to a minute late") {
  const JobPlan plan =
      planJob({"30 2 * * *"}, jobTime("2026-01-01T02:30:00Z"), jobTime("2026-01-02T02:30:59Z"));
  CHECK(plan.due == jobTime("2026-01-02T02:30:00Z"));
  CHECK_FALSE(plan.missed);
}

TEST_CASE("job plan: runs that a forward jump or an outage passes are skipped and reported once") {
  const WallTime now = jobTime("2026-01-09T12:00:00Z");
  const JobPlan plan = planJob({"30 2 * * *"}, jobTime("2026-01-01T02:30:00Z"), now);
  CHECK(plan.missed == jobTime("2026-01-02T02:30:00Z"));
  CHECK(plan.due == jobTime("2026-01-10T02:30:00Z"));
  CHECK_FALSE(planJob({"30 2 * * *"}, plan.handled_until, now).missed);
}

TEST_CASE("job plan: a small backward jump repeats no run") {
  const WallTime ran = jobTime("2026-01-02T02:30:00Z");
  CHECK(planJob({"30 2 * * *"}, ran, ran - std::chrono::hours(2)).due ==
        jobTime("2026-01-03T02:30:00Z"));
  CHECK(planJob({"* * * * *"}, ran, ran - std::chrono::seconds(5)).due ==
        jobTime("2026-01-02T02:31:00Z"));
}

TEST_CASE("job plan: a large backward jump does not suspend the job") {
  const WallTime now = jobTime("2026-01-02T00:00:30Z");
  const JobPlan plan = planJob({"30 2 * * *"}, jobTime("2036-01-01T02:30:00Z"), now);
  CHECK(plan.due == jobTime("2026-01-02T02:30:00Z"));
  CHECK(plan.handled_until == now);
  CHECK(planJob({"* * * * *"}, now + std::chrono::hours(1), now).due ==
        jobTime("2026-01-02T00:01:00Z"));
}

TEST_CASE("job plan: a job whose record was lost has missed nothing") {
  const JobPlan plan = planJob({"@daily"}, {}, jobTime("2026-01-02T00:00:30Z"));
  CHECK_FALSE(plan.missed);
  CHECK(plan.due == jobTime("2026-01-03T00:00:00Z"));
}

}  // namespace
}  // namespace cctl::shim
