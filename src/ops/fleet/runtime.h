// Time and concurrency for operations. The simulator replaces both.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>

#include "base/cancel.h"
#include "base/clock.h"
#include "ops/fleet/safety_rules.h"

namespace cctl::ops {

// A repeating task. Destroying it stops the task and waits for a run in progress.
class Ticker {
 public:
  virtual ~Ticker() = default;
};

class Runtime : public Clock {
 public:
  // Unlike steady(), this keeps counting while the machine is suspended.
  virtual Millis sinceBoot() const = 0;
  // kCancelled if `cancel` (null: never) is set before the time is up.
  [[nodiscard]] virtual Result<void> sleep(Millis duration, const CancelToken* cancel) = 0;
  // Calls work(i) for each i below `count`, at most `at_once` at a time, and waits for all.
  virtual void forEach(size_t count, size_t at_once, const std::function<void(size_t)>& work) = 0;
  // Calls `task` every `interval`, until it returns false.
  virtual std::unique_ptr<Ticker> every(Millis interval, std::function<bool()> task) = 0;
  virtual SafetyRules rules() const { return {}; }
};

// Real time and threads.
Runtime& systemRuntime();

// Measures time on a given clock, for loops that wait. Blocking I/O takes a Deadline instead.
class Timer {
 public:
  explicit Timer(const Clock& clock, Millis limit = Millis(0))
      : clock_(&clock), begun_(clock.steady()), limit_(limit) {}

  Millis elapsed() const { return std::chrono::duration_cast<Millis>(clock_->steady() - begun_); }
  Millis left() const { return std::max(Millis(0), limit_ - elapsed()); }
  bool passed() const { return elapsed() >= limit_; }

 private:
  const Clock* clock_;
  SteadyTime begun_;
  Millis limit_;
};

}  // namespace cctl::ops
