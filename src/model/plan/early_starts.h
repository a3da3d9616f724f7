// Which batches start while the previous one drains. Pure.
//
// 1. Both batches start first, and have the default sizes: a written `batch` is a limit.
// 2. No host gets more surplus processes, draining ones included, than BatchRule::mostByHost().
// 3. A canary, a watched batch, and the first batch of an unproven version end before the next
//    starts.
// 4. No port is a passed socket, at which a process has clients as soon as it starts.
#pragma once

#include "model/plan/plan.h"

namespace cctl {

// Sets Wave::starts_early.
void markEarlyStarts(const PlanInput& input, Plan& plan);

}  // namespace cctl
