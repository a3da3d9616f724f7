// Instances that start together, as after a boot, share the CPUs and can all miss their
// `start_timeout`. Each of them then retries in a turn, oldest first. Other starts neither wait nor
// count, so an instance that never becomes ready holds up the rest only for its timeout.
#pragma once

#include <vector>

#include "shim/decide/lifecycle.h"

namespace cctl::shim {

inline constexpr char kAwaitsStartTurn[] = "waits for its turn, while others on this host start";

// `others` are the host's other generations. `bound` of them may hold a turn at the same time.
bool hasFreeTurn(const StartTurn& own, const std::vector<const Lifecycle*>& others, size_t bound);
bool awaitsStartTurn(const Lifecycle& state);

}  // namespace cctl::shim
