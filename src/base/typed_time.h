// Durations and times as people type them, in options and in parameters of the API. Files use the
// strict forms of clock.h, which every release can read.
#pragma once

#include "base/clock.h"

namespace cctl {

// "10m", "1h30m", "2w"
[[nodiscard]] Result<Millis> parseTypedDuration(std::string_view text);

// "2026-12-30", "2026-12-30 14:05", "2026-12-30T14:05:09.5+01:00". Without an offset it is UTC.
[[nodiscard]] Result<WallTime> parseTypedTime(std::string_view text);

}  // namespace cctl
