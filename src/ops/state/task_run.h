// The result of a task. The registry has it, because a failed first run leaves no instance.
#pragma once

#include <map>

#include "model/config/inventory.h"
#include "ops/state/records.h"
#include "protocol/instances.h"

namespace cctl::ops {

// Of the inventory's tasks that are not in `deployed`, the result of readAllDesired().
[[nodiscard]] Result<std::map<ServiceName, TaskRun>> readFirstTaskRuns(
    registry::Registers& registers, const Inventory& inventory,
    const std::map<ServiceName, Desired>& deployed);

// Null if another version was deployed since, or if `start --now` has repeated it. `status` is that
// of the instance, or null.
const TaskRun* currentTaskRun(const Desired& desired, const protocol::InstanceStatus* status);

// With that run as the last one. `status` has a `job`, and `desired` may be null.
protocol::JobStatus jobWithTaskRun(const protocol::InstanceStatus& status, const Desired* desired);

}  // namespace cctl::ops
