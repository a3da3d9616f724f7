// Runs a probe, a reload command or `run --inside` inside a live container.
#pragma once

#include "base/result.h"
#include "shim/container/order.h"

namespace cctl::shim {

// Joins the runner's mounts. The caller's next child is in the runner's PID namespace.
[[nodiscard]] Result<void> joinRunnerOf(int holder);

// For that child. SIGTERM kills the command. Returns a status as wait(2) gives it.
[[nodiscard]] Result<int> runInside(const ContainerOrder& order);

}  // namespace cctl::shim
