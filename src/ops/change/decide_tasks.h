// What the scheduler must know of a proposal's groups. Pure.
#pragma once

#include "ops/change/proposal.h"
#include "ops/plan/tasks.h"

namespace cctl::ops {

// One for each group. A removal, a recovery and a change of existing routes run alone.
std::vector<Task> tasksOf(const Proposal& proposal);

}  // namespace cctl::ops
