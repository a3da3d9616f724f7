// Decides which instances run `hooks.pre_stop`, and before which step. Pure.
//
// The hook lets an instance hand its role over to the others. So it is skipped for one that does
// not serve. An undo has no hooks, and planChange() omits them where nobody can take over or wait.
#pragma once

#include "ops/core/snapshot.h"
#include "ops/plan/progress.h"

namespace cctl::ops {

// For Plan::pre_stops: all that would run the hook if a step took them out of service.
std::vector<OldGeneration> findPreStops(const Snapshot& snapshot);

// Whether the step withdraws, replaces or stops that generation.
bool takesOutOfService(const Step& step, const OldGeneration& old, const Results& so_far);

}  // namespace cctl::ops
