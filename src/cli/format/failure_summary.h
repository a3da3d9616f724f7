// What a failed command shows of its failures. It fits one screen, however many instances failed.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "ops/advice/next_step.h"
#include "ops/plan/progress.h"

namespace cctl::cli {

// The first failure with its last lines of output, and one line for each other cause. With
// `is_verbose`, all failures in full.
std::string failureSummary(const std::vector<ops::InstanceFailure>& failures, bool is_verbose);

// The part of `error` that does not repeat one of the failures, as lines. May be empty.
std::string errorBeyond(const std::vector<ops::InstanceFailure>& failures, const Error& error);

// The failure to show first: a program's own says more than a lost host. `failures` is not empty.
const ops::InstanceFailure& mainFailure(const std::vector<ops::InstanceFailure>& failures);

// The line that says what to type next. A new instance that fails is removed with its log.
std::string nextStepAfter(const ops::InstanceFailure& failure, bool has_log);
std::string examineHostText(const HostName& host);  // such a line

// The line that says how many instances of each version serve.
std::string servingText(const ServiceName& service, const std::map<Version, size_t>& serving);

// One line for each way round the failures of a rollout.
std::string waysRoundText(const ops::Remedies& remedies);

}  // namespace cctl::cli
