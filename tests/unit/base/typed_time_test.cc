#include "base/typed_time.h"

#include <doctest/doctest.h>

namespace cctl {
namespace {

TEST_CASE("typed durations: units add up") {
  CHECK(parseTypedDuration("1h30m").value() == std::chrono::minutes(90));
  CHECK(parseTypedDuration("1h 30m").value() == std::chrono::minutes(90));
  CHECK(parseTypedDuration("2w").value() == std::chrono::days(14));
  CHECK(parseTypedDuration("1s500ms").value() == Millis(1'500));
  for (const std::string bad : {"", "5", "h", "1h30", "-1h", "1.5h", " 1h", "1y", "1ww",
                                "2026-12-30", "99999999999w", "106751991167d106751991167d"})
    CHECK_MESSAGE(!parseTypedDuration(bad), bad);
}

TEST_CASE("typed times: a date, a time and an offset") {
  const auto in_utc = [](const char* text) { return formatTime(parseTypedTime(text).value()); };
  CHECK(in_utc("2026-12-30") == "2026-12-30T00:00:00Z");
  CHECK(in_utc("2026-12-30 14:05") == "2026-12-30T14:05:00Z");
  CHECK(in_utc("2026-12-30 14:05:09 UTC") == "2026-12-30T14:05:09Z");
  CHECK(in_utc("2026-12-30T00:30:09.5+01:00") == "2026-12-29T23:30:09.500Z");
  CHECK(in_utc("2026-12-30T10:00:00.123456-0530") == "2026-12-30T15:30:00.123Z");
  CHECK(in_utc("2026-12-30 10:00 +02") == "2026-12-30T08:00:00Z");
  for (const std::string bad : {"", "2026-02-30", "2026-12", "30.12.2026", "2026-12-30T25:00",
                                "2026-12-30T10", "2026-12-30T10:00+", "2026-12-30T10:00 CET"})
    CHECK_MESSAGE(!parseTypedTime(bad), bad);
}

}  // namespace
}  // namespace cctl
