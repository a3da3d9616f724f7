// What a `load` was seen to do. It passes from the process that ran it to the next step.
#pragma once

#include <string>
#include <vector>

#include "base/clock.h"

namespace cctl::shim {

struct LoadOutcome {
  bool is_empty = false;  // the input was the dump of an empty instance
  WallTime began{};
  std::vector<std::string> databases{};  // the SQLite files that it wrote
  std::vector<std::string> warnings{};   // of a built-in `load`
};

std::string encodeLoadOutcome(const LoadOutcome& outcome);
[[nodiscard]] Result<LoadOutcome> decodeLoadOutcome(const std::string& text);

}  // namespace cctl::shim
