// Carries out plans. Commands and the reconciler both use it.
//
// A plan is a list of *waves*, and a wave a list of *steps* for one batch of instances. A
// start-first wave starts, observes, publishes, withdraws, drains, stops and removes. A stop-first
// wave withdraws, drains and stops before it starts. The next wave may start during a drain
// (steps_early_start.h).
//
// 1. There is one function for each kind of step (steps.h). It reads the constant Execution and the
//    Progress, acts through Effects, and returns its results. Only the executor adds those to the
//    Progress.
// 2. An instance that fails is skipped by later steps. Within the failure budget, it is rolled back
//    alone, and the plan goes on.
// 3. Beyond the budget, the plan ends. Its undo is a plan too, made from the Progress.
// 4. An undo keeps a new instance that serves if the one that it replaced was down.
// 5. Endpoints are written, pushed to the hosts, and given to dependent services, in that order. If
//    a working dependent instance fails with them, the rollout is undone (dependants.h).
// 6. A *handover* moves a stateful instance or a job. Its point of no return is the write of the
//    new host to `desired/S`. Before that write, an undo restarts the source; after it, the source
//    is an orphan. Both shims have a durable mark meanwhile, so neither starts the instance by
//    itself.
// 7. Instances are removed from hosts last, and that is never undone.
#pragma once

#include "ops/effects/execution.h"

namespace cctl::ops {

// Runs the waves in order, until one fails. An instance that fails within the budget is rolled
// back alone, and the later steps skip it. `progress` continues an earlier plan.
Progress execute(const Execution& run, const Plan& plan, Progress progress = {});
// A started instance that has crashed since counts as failed. execute() does this after each wave.
void verifyStarted(const Execution& run, Progress& progress);
// Runs the rest of the last wave of a plan that execute() has been through.
void finishWave(const Execution& run, const Wave& rest, Progress& progress);
// Watches the started instances of a committed plan. Returns false if the watch has ended early.
// It undoes nothing: those that crash or are lost become late failures.
bool watchCommitted(const Execution& run, const Timer& watch, Progress& progress);
// Rolls back after an error, as far as the policy asks.
void undo(const Execution& run, Progress& progress);
// Runs the result of planUndo().
void executeUndo(const Execution& run, const Plan& plan, Progress& progress);

// execute(), undo() and outcomeOf().
PlanOutcome executeOrUndo(const Execution& run, const Plan& plan);

}  // namespace cctl::ops
