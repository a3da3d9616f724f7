// Lets the jobs that use an instance's data finish their runs before that data is exported.
#pragma once

#include "model/place/placement.h"
#include "ops/core/operation.h"

namespace cctl::ops {

// Waits until no guest has a run, and no job that mounts the data by its path. The limit is each
// job's `upgrade.drain` if that is set, and otherwise ten minutes. A run that is still in progress
// then causes a warning.
[[nodiscard]] Result<void> awaitRunsOnData(Operation& operation, const Placed& data);

}  // namespace cctl::ops
