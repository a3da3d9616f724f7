// Whether a release is older than the deployed one. Pure.
#pragma once

#include <optional>
#include <string>

#include "ops/state/commits.h"
#include "ops/state/records.h"

namespace cctl::ops {

// Whether `version` is older than the deployed release. Version numbers are compared first. For
// other names, such as hashes, the times of their commits are, and without those, whether `version`
// has run before. `source` is its commit if `commits` lacks it.
bool isOlderRelease(const std::string& version, const std::optional<GitCommit>& source,
                    const Desired& desired, const CommitLog& commits);

}  // namespace cctl::ops
