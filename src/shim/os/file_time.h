// Converts the times that stat() reports.
#pragma once

#include <ctime>

#include "base/clock.h"

namespace cctl::shim {

inline WallTime wallTimeOf(const timespec& time) {
  return WallTime(std::chrono::seconds(time.tv_sec) + Millis(time.tv_nsec / 1'000'000));
}

}  // namespace cctl::shim
