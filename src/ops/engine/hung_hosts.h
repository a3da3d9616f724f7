// Ends a command's wait for a shim that answers no ping. plan/failure_policy.h has the rule.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "ops/core/operation.h"

namespace cctl::ops {

// It acts until the result is destroyed. `is_recovery` is called on another thread.
inline std::unique_ptr<Ticker> watchForHungHosts(Operation& operation,
                                                 std::function<bool()> is_recovery) {
  static constexpr Millis kCheckEvery{1'000}, kPatienceOfRecovery{20'000};
  return operation.runtime().every(kCheckEvery, [&operation, hurries = std::move(is_recovery)] {
    operation.fleet.abandonHung(hurries() ? kPatienceOfRecovery : Millis::max());
    return true;
  });
}

}  // namespace cctl::ops
