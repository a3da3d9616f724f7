// Decides how long an instance that keeps failing stays withdrawn.
#pragma once

#include <optional>

#include "base/clock.h"

namespace cctl::serve {

// Delays the return of an instance that failed. The delay doubles while it keeps failing.
class FlapDamper {
 public:
  static constexpr Millis kFirstHold{1'000};
  static constexpr Millis kLongestHold{30'000};
  static constexpr Millis kStableAfter{60'000};

  void onFailing(Millis now);
  void onReady(Millis now);
  Millis holdLeft(Millis now) const;

 private:
  Millis hold_{0};
  std::optional<Millis> ready_since_;
};

}  // namespace cctl::serve
