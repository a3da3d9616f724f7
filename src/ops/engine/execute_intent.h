// Carries out intents: observe and plan; then mark, execute, undo and commit. Every changing
// command takes this path, inside a transaction. A dry run ends after the plan.
#pragma once

#include <span>

#include "ops/engine/change.h"
#include "ops/plan/intent.h"

namespace cctl::ops {

// Observes the service and plans the intent. It changes nothing. The same command changes the
// `earlier` services first, so their endpoints are predicted.
[[nodiscard]] Result<Planned> planIntent(Operation& operation, Intent intent,
                                         const std::set<ServiceName>& earlier = {});

// Called with the index of a part before anything of it is undone.
using BeforeUndo = std::function<void(size_t, const Progress&, const Error&)>;

// The parts run in order. If one is rolled back, so are those before it, and the later ones do not
// begin. An error means that no instance was changed.
[[nodiscard]] Result<std::vector<PlanOutcome>> executeAndCommit(Operation& operation,
                                                                const Change& change,
                                                                std::span<const Planned> parts,
                                                                const BeforeUndo& before_undo = {});

[[nodiscard]] inline Result<PlanOutcome> executeAndCommit(Operation& operation,
                                                          const Change& change,
                                                          const Planned& planned) {
  return executeAndCommit(operation, change, {&planned, 1}).transform([](auto all) {
    return all.front();
  });
}

}  // namespace cctl::ops
