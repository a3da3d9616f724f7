// Runs the StartStep of the next wave while the current one drains and stops (Wave::starts_early).
//
// The result stays out of the Progress until that wave's turn has come. So the current wave fails,
// and is undone, as if it ran alone, and the early instances get no clients before it has ended.
#pragma once

#include <functional>
#include <optional>

#include "ops/effects/execution.h"

namespace cctl::ops {

class EarlyStart {
 public:
  // `run`, and each wave that it is given, must outlive it.
  explicit EarlyStart(const Execution& run) : run_(run) {}

  // Call it before each wave, with the one that follows; null if there is none.
  void setNext(const Wave* next) { due_ = next != nullptr && next->starts_early ? next : nullptr; }
  bool isDue() const { return due_ != nullptr; }
  // Starts the next wave's instances beside `rest`, which may change `progress`. If `rest` returns
  // false, the plan ends, and so does the wait for them.
  void runBeside(const Progress& progress, const std::function<bool()>& rest);

  bool hasStarted(const Wave& wave) const { return started_ == &wave; }
  // The result of the wave's StartStep, if that has run early.
  std::optional<StepResult> take(const Wave& wave);
  // Returns the plan that undoes a start that was not taken. It may be empty.
  Plan abandon(Progress& progress);

 private:
  const Execution& run_;
  const Wave* due_ = nullptr;
  const Wave* started_ = nullptr;
  StepResult result_;  // of started_
};

// Reports that a wave begins.
void reportWave(const Execution& run, const Wave& wave);

}  // namespace cctl::ops
