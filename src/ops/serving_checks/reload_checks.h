// The checks around a reload. The process stays, so its shim would not test its readiness again.
#pragma once

#include "ops/effects/execution.h"

namespace cctl::ops {

// The answer of the readiness check if the generation fails it now. Nullopt also if its shim is too
// old to tell, or does not answer.
std::optional<std::string> failedRecheck(const Execution& run, const InstanceId& id,
                                         const Running& running);

// Waits until the current generation has finished starting, because a signal could end it before
// that. Nullopt if it is not ready then.
[[nodiscard]] Result<std::optional<Running>> awaitReloadable(const Execution& run,
                                                             const Placed& where);

}  // namespace cctl::ops
