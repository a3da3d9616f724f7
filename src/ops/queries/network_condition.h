// The `tcp` and `http` conditions of a playbook.
#pragma once

#include "model/config/playbook.h"
#include "ops/core/operation.h"

namespace cctl::ops {

// Empty if the condition holds.
[[nodiscard]] Result<std::string> networkProblem(Operation& operation,
                                                 const PlayCondition& condition);

}  // namespace cctl::ops
