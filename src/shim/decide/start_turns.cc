#include "shim/decide/start_turns.h"

#include <algorithm>

namespace cctl::shim {

bool awaitsStartTurn(const Lifecycle& state) {
  return state.phase == Phase::kBackoff && state.turn.stage == StartTurn::Stage::kAwaited;
}

bool hasFreeTurn(const StartTurn& own, const std::vector<const Lifecycle*>& others, size_t bound) {
  const auto is_ahead = [&](const Lifecycle* other) {
    const bool starts = other->phase == Phase::kPreparing || other->phase == Phase::kPreStart ||
                        other->phase == Phase::kStarting;
    return (starts && other->turn.stage == StartTurn::Stage::kHeld) ||
           (awaitsStartTurn(*other) && other->turn.since < own.since);
  };
  return static_cast<size_t>(std::ranges::count_if(others, is_ahead)) < bound;
}

}  // namespace cctl::shim
