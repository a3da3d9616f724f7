// Whether a release is older than the deployed one. Pure.
#pragma once

#include <optional>
#include <string>

#include "ops/state/commits.h"
#include "ops/state/records.h"

namespace cctl::ops {

// Version numbers decide. For other names, such as hashes, the times of the commits do, and without
// those, whether it has run before. `source` counts if `commits` lacks the version.
bool isOlderRelease(const std::string& version, const std::optional<GitCommit>& source,
                    const Desired& desired, const CommitLog& commits);

}  // namespace cctl::ops
