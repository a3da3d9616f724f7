// Counts the failures of a readiness check that a ready instance repeats. Pure.
#pragma once

#include <optional>
#include <string>

#include "protocol/instances.h"

namespace cctl::shim {

// What to report after one more failed check. A lapse keeps its answer, because later ones may
// differ only in a timestamp, and each change is sent to the masters.
protocol::FailingCheck afterFailedCheck(const std::optional<protocol::FailingCheck>& before,
                                        std::string answer, Millis interval, WallTime now);

}  // namespace cctl::shim
