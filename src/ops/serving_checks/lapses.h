// Follows the lapses of instances that a plan has renewed. ops/serving_checks/lapse_verdict.h has
// the rules.
#pragma once

#include "ops/effects/execution.h"

namespace cctl::ops {

struct LastingLapses {
  std::vector<InstanceFailure> blamed{};  // caused by the change; they count as crashes
  // of unknown cause; before the end of the plan, only a warning
  std::vector<InstanceFailure> unexplained{};
};
// Returns the lapses that last. Short ones are routine, so it waits for their end while half of the
// instances serve.
[[nodiscard]] Result<LastingLapses> awaitEndOfLapses(const Execution& run, const Progress& progress,
                                                     bool is_end);

// Before a deploy is committed, asks each new instance whose check repeats once more. It waits
// while one fails, and returns the lapses that follow. As in the first batch, the change is to
// blame.
[[nodiscard]] Result<std::vector<InstanceFailure>> confirmReadiness(const Execution& run,
                                                                    const Progress& progress);

// Tells the operator what else is known about the failures of a first batch.
void explainWatchFailures(const Execution& run, const Progress& progress,
                          std::vector<InstanceFailure>& failures);

}  // namespace cctl::ops
