#include "ops/engine/steps_early_start.h"

#include <utility>
#include <variant>

#include "ops/engine/steps.h"

namespace cctl::ops {

void EarlyStart::runBeside(const Progress& progress, const std::function<bool()>& rest) {
  const Wave& wave = *std::exchange(due_, nullptr);
  CancelToken cancel(run_.operation.cancel);
  Operation operation = run_.operation;
  operation.cancel = &cancel;
  const Execution beside(run_, operation, run_.setting);
  const auto finish = [&] {
    if (!rest()) cancel.cancel();
  };
  const auto start = [&, before = progress] {
    if (cancel.cancelled()) return;
    const Step step = without(wave.steps.front(), before.failed());
    reportWave(beside, wave);
    operation.reached(stepName(step));
    if (cancel.cancelled() || !run_.lease->held()) return;
    result_ = perform(beside, std::get<StartStep>(step), before);
    started_ = &wave;
  };
  runTogether(run_.operation, {finish, start});
}

std::optional<StepResult> EarlyStart::take(const Wave& wave) {
  if (!hasStarted(wave)) return std::nullopt;
  started_ = nullptr;
  return std::move(result_);
}

// The wave at which the plan has ended stays the current one, which an interrupt undoes.
Plan EarlyStart::abandon(Progress& progress) {
  if (started_ == nullptr) return {};
  const Wave& wave = *std::exchange(started_, nullptr);
  const size_t ended_at = progress.wave_start;
  beginWave(progress, wave);
  progress.done.push_back(wave.steps.front());
  advance(progress, {.results = {.started = std::move(result_.results.started)}});
  return planUndo(progress, std::exchange(progress.wave_start, ended_at));
}

void reportWave(const Execution& run, const Wave& wave) {
  if (!wave.title.empty()) run.operation.events.phase((wave.canary ? "canary: " : "") + wave.title);
}

}  // namespace cctl::ops
