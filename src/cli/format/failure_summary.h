// What a failed rollout shows of its failures. It fits one screen, however many instances failed.
#pragma once

#include <string>
#include <vector>

#include "ops/advice/next_step.h"
#include "ops/plan/progress.h"

namespace cctl::cli {

// The first failure with its last lines of output, and one line for each other cause. With
// `is_verbose`, all failures in full.
std::string failureSummary(const std::vector<ops::InstanceFailure>& failures, bool is_verbose);

// One line for each way round the failures of a rollout.
std::string waysRoundText(const ops::Remedies& remedies);

}  // namespace cctl::cli
