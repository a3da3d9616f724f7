// Decides which instances run `hooks.pre_stop`, and before which step. Pure.
//
// The hook lets an instance hand its role over to the others. So it is skipped for one that does
// not serve, when the whole service stops, and in a recovery, which must not wait. An undo has no
// hooks.
#pragma once

#include "ops/plan/intent.h"

namespace cctl::ops {

// For Plan::pre_stops: all that would run the hook if a step took them out of service.
std::vector<OldGeneration> findPreStops(const Snapshot& snapshot);
std::vector<OldGeneration> findPreStops(const Snapshot& snapshot, const Intent& intent);

// Whether the step withdraws, replaces or stops that generation.
bool takesOutOfService(const Step& step, const OldGeneration& old, const Results& so_far);

}  // namespace cctl::ops
