// The value of an option such as --since.
#pragma once

#include <optional>
#include <string>

#include "base/clock.h"

namespace cctl::cli {

struct Since {
  std::optional<WallTime> time;  // nullopt: the option is empty
  bool is_ago = false;           // it was a duration, which counts by each host's own clock
};

// A duration before now, or a time.
[[nodiscard]] Result<Since> parseSince(const std::string& text, const char* option = "--since");

}  // namespace cctl::cli
