// Carries out plans. Commands and the reconciler both use it.
#pragma once

#include "ops/effects/execution.h"

namespace cctl::ops {

// Runs the waves in order, until one fails. An instance that fails within the limits is rolled
// back alone, and the later steps skip it. `progress` continues an earlier plan.
Progress execute(const Execution& run, const Plan& plan, Progress progress = {});
// A started instance that has crashed since counts as failed. execute() does this after each wave.
void verifyStarted(const Execution& run, Progress& progress);
// Runs the rest of the last wave of a plan that execute() has been through.
void finishWave(const Execution& run, const Wave& rest, Progress& progress);
// Rolls back after an error, as far as the limits ask.
void undo(const Execution& run, Progress& progress);
// Runs the result of planUndo().
void executeUndo(const Execution& run, const Plan& plan, Progress& progress);

// execute(), undo() and outcomeOf().
PlanOutcome executeOrUndo(const Execution& run, const Plan& plan);

}  // namespace cctl::ops
