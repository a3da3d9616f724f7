// The last lines of a command that has failed on instances: what to type next, and what serves.
// A rollout has its own, because it observes the service while it still holds the lock.
#pragma once

#include <string>
#include <vector>

#include "ops/core/operation.h"
#include "ops/plan/progress.h"

namespace cctl::cli {

// The new instances of a move or a scale are removed if they fail, and their host is the suspect.
enum class FailedInstances { kStay, kAreRemoved };

// Asks the hosts of the failed services, except the `skipped` and the lost ones. Empty without a
// failure, and after Ctrl-C.
std::string describeAfterFailure(const ops::Operation& operation,
                                 const std::vector<ops::InstanceFailure>& failures,
                                 const std::vector<HostName>& skipped, FailedInstances fate);

}  // namespace cctl::cli
