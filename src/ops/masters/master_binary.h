// Runs the installed masters' binary on their hosts, for what only it can find out.
#pragma once

#include "ops/core/operation.h"

namespace cctl::ops {

// Begins each line with which the binary answers --show-key, --try-bundle or --test-alerts.
inline constexpr std::string_view kMasterAnswer = "clusterctl-master: ";

// Returns the standard output.
[[nodiscard]] Result<std::string> runAsShimUser(Operation& operation, HostConnection& host,
                                                std::vector<std::string> argv);

// Returns the lines of its answer.
[[nodiscard]] Result<std::vector<std::string>> askMasterBinary(Operation& operation,
                                                               HostConnection& host,
                                                               const Version& version,
                                                               const std::string& option);

// For the lines "SUBJECT ok" and "SUBJECT REASON": the reason, "" for ok, or nullopt.
std::optional<std::string> problemInAnswers(const std::vector<std::string>& answers,
                                            const std::string& subject);

}  // namespace cctl::ops
