#include "shim/decide/backoff.h"

#include <algorithm>

namespace cctl::shim {

std::optional<Millis> Backoff::next(SteadyTime now) {
  const SteadyTime lived = now - waited_;
  while (!restarts_.empty() && lived - restarts_.front() >= policy_.limit_window)
    restarts_.pop_front();
  if (!policy_.unlimited && restarts_.size() >= static_cast<size_t>(policy_.limit_count))
    return std::nullopt;
  restarts_.push_back(lived);
  if (std::exchange(immediate_, false)) return Millis(0);
  return pause();
}

Millis Backoff::pause() {
  Millis delay = policy_.backoff_min;
  for (int i = 0; i < consecutive_ && delay < policy_.backoff_max; ++i) delay *= 2;
  ++consecutive_;
  delay = std::min(withJitter(std::min(delay, policy_.backoff_max)), policy_.backoff_max);
  waited_ += delay;
  return delay;
}

void Backoff::wasReadyFor(Millis lived) {
  // The first crash of a run that was ready is restarted at once, the next ones are not.
  if (lived >= kStable) consecutive_ = 0;
  immediate_ = consecutive_ == 0 && (lived >= kStable || restarts_.empty());
}

void Backoff::reset() {
  restarts_.clear();
  consecutive_ = 0;
  immediate_ = false;
}

void Backoff::resume(const BackoffMemory& memory) {
  restarts_.clear();
  for (const Millis at : memory.restarts) restarts_.emplace_back(at);
  waited_ = memory.waited;
  consecutive_ = memory.consecutive;
}

BackoffMemory Backoff::memory() const {
  BackoffMemory memory{{}, waited_, consecutive_};
  for (size_t i = restarts_.size() - std::min(restarts_.size(), kRemembered); i < restarts_.size();
       ++i)
    memory.restarts.push_back(std::chrono::floor<Millis>(restarts_[i].time_since_epoch()));
  return memory;
}

Millis Backoff::withJitter(Millis delay) {
  const int64_t fifth = delay.count() / 5;
  return delay + Millis(std::uniform_int_distribution<int64_t>(-fifth, fifth)(random_));
}

}  // namespace cctl::shim
