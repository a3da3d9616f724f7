// Follows the lapses of instances that a plan has renewed. ops/serving_checks/lapse_verdict.h has
// the rules.
#pragma once

#include "ops/effects/execution.h"

namespace cctl::ops {

struct LastingLapses {
  std::vector<InstanceFailure> blamed{};       // on the change; they count as crashes
  std::vector<InstanceFailure> unexplained{};  // only at the end of the plan; earlier, a warning
};
// Short lapses are routine, so this waits for their end while half of the instances serve.
[[nodiscard]] Result<LastingLapses> awaitEndOfLapses(const Execution& run, const Progress& progress,
                                                     bool is_end);

// Tells the operator what else is known about the failures of a first batch.
void explainWatchFailures(const Execution& run, const Progress& progress,
                          std::vector<InstanceFailure>& failures);

}  // namespace cctl::ops
