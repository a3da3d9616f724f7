#include "cli/since.h"

#include <algorithm>

#include "base/typed_time.h"

namespace cctl::cli {

Result<Since> parseSince(const std::string& text, const char* option) {
  if (text.empty()) return Since{};
  const WallTime now = SystemClock().wall();
  if (const auto ago = parseTypedDuration(text))
    return Since{now - std::min(*ago, now.time_since_epoch()), true};
  if (const auto time = parseTypedTime(text)) return Since{*time, false};
  return fail(Code::kUsage,
              "{}: \"{}\" is neither a duration like 10m or 1h30m nor a time like 2026-11-23 or "
              "2026-11-23T10:00+01:00",
              option, text);
}

}  // namespace cctl::cli
