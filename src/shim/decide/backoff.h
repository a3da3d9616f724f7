// When to start again what has died.
#pragma once

#include <deque>
#include <optional>
#include <random>
#include <vector>

#include "protocol/generation_spec.h"
#include "shim/persist/records.h"

namespace cctl::shim {

class Backoff {
 public:
  Backoff(protocol::RestartPolicy policy, unsigned seed) : policy_(policy), random_(seed) {}

  // How long to wait before the restart that is due now: nothing after the crash of what was
  // stable, then backoff_min, doubled each time, each with a fifth of jitter either way, and never
  // more than backoff_max. No value: more restarts than the limit within the window, in which these
  // waits do not count: else they alone would keep a crash loop below most limits.
  std::optional<Millis> next(SteadyTime now);
  // How long to wait where nothing crashed, as it could not even be begun: counts towards no limit.
  Millis pause();

  // It became ready and stayed so for `lived`: a long enough life starts the count anew.
  void wasReadyFor(Millis lived);
  void setPolicy(const protocol::RestartPolicy& policy) { policy_ = policy; }
  // An operator starts it: all is forgotten.
  void reset();

  // Of a supervisor before this one, on the same boot.
  void resume(const BackoffMemory& memory);
  BackoffMemory memory() const;

  static constexpr Millis kStable{10'000};
  static constexpr size_t kRemembered = 32;  // restarts: more than most limits

 private:
  Millis withJitter(Millis delay);

  protocol::RestartPolicy policy_;
  std::minstd_rand random_;          // one for each process: small
  std::deque<SteadyTime> restarts_;  // by a clock that stands still while it waits
  Millis waited_{0};
  int consecutive_ = 0;
  bool immediate_ = false;
};

}  // namespace cctl::shim
