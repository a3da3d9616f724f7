#include "ops/engine/start_turns.h"

namespace cctl::ops {

bool StartTurns::tryToBegin(const Placed& start) {
  const std::lock_guard lock(mutex_);
  std::map<ServiceName, size_t>& by_service = starting_[start.host];
  size_t all = 0;
  for (const auto& [service, count] : by_service) all += count;
  size_t& own = by_service[start.instance.service];
  if (all > own && all >= bounds_.of(start.host)) return false;
  ++own;
  return true;
}

void StartTurns::end(const Placed& start) {
  const std::lock_guard lock(mutex_);
  --starting_[start.host][start.instance.service];
}

StartTurn::StartTurn(const Operation& operation, const Placed& start)
    : turns_(operation.start_turns), start_(start) {
  constexpr Millis kAskForTurnEvery{20};
  while (turns_ != nullptr && !turns_->tryToBegin(start_))
    if (!operation.runtime().sleep(kAskForTurnEvery, operation.cancel)) turns_ = nullptr;
}

StartTurn::~StartTurn() {
  if (turns_ != nullptr) turns_->end(start_);
}

}  // namespace cctl::ops
